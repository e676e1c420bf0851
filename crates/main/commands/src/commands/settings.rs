//! Commands for a whole run: `protocol`, `seed` and `exit`.

use splitbrain_protocols::{PROTOCOLS, Protocol};
use splitbrain_script::{Choice, Choices, CommandInfo, List, Phase, Seed, arguments};

use crate::command::{Command, CommandFacts, Statement};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

arguments! {
    /// `protocol NAME...`
    pub struct ChooseProtocols { name: List<ProtocolChoice, ' '> }
}

/// The words for a [`Protocol`].
pub struct ProtocolChoice;

impl Choices for ProtocolChoice {
    type Chosen = &'static Protocol;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        PROTOCOLS.iter().map(|protocol| Choice::word(protocol.name, protocol)).collect()
    }
}

impl Command for ChooseProtocols {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "protocol",
            phase: Phase::Setting,
            summary: "Declare which built-in protocols the script supports.",
            details: "The default is gossip. If several protocols are listed, the script must be valid for each of \
                      them. A single run uses the first protocol listed. `master test` runs the script once per \
                      protocol, and compares each run's output with the golden file for that protocol. The \
                      command-line option --protocol overrides this setting, and may name a protocol that the script \
                      does not list.",
            glossary: PROTOCOLS.iter().map(|protocol| (protocol.name, protocol.summary)).collect(),
            example: "protocol raft multi-paxos",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.settings_mut().set_protocols(&self.name);
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { protocols: &self.name, ..CommandFacts::default() }
    }
}

arguments! {
    /// `seed NUMBER`
    pub struct SetSeed { number: Seed }
}

impl Command for SetSeed {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "seed",
            phase: Phase::Setting,
            summary: "Set the seed for all random choices, such as message loss, delays and a client's choice of \
                      server.",
            details: "The default is 1. The seed also determines which server `random` selects in a command such as \
                      `kill random`. The same script with the same seed produces byte-identical output. The \
                      command-line option --seed overrides this setting.",
            example: "seed 7",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.set_seed(self.number);
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { seed: Some(self.number), ..CommandFacts::default() }
    }
}

arguments! {
    /// `exit`
    pub struct Exit {}
}

impl Command for Exit {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "exit",
            aliases: &["quit", "done"],
            phase: Phase::End,
            summary: "End the script and ignore the remaining lines.",
            example: "exit",
            ..CommandInfo::default()
        }
    }

    fn run(&self, _experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        Ok(())
    }
}
