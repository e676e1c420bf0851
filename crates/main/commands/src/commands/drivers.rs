//! `driver` and `route`: give clients a program that uses the system's own client library, and choose who gets requests.

use splitbrain_orchestrator::RunError;
use splitbrain_script::{Choice, Choices, CommandInfo, CommandLine, Diagnostic, SourceSpan, arguments};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::placeholders::check_placeholder_spelling;
use crate::state::Experiment;

arguments! {
    /// `driver "COMMAND"`
    pub struct DescribeDriver { command: CommandLine }
}

impl Command for DescribeDriver {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "driver",
            summary: "Perform operations and workloads in one lasting process on each client, with your client library.",
            details: "The line follows `run`. COMMAND reads requests and writes replies as an adapter does, but chooses \
                      its servers itself, for example from `{servers:NAME}`. It gets each request once, and is never \
                      replaced. If it exits, the run fails. `pause`, `kill` and `restart` also take such clients. See \
                      `master help manual drivers`.",
            example: "driver \"python3 client.py {servers:NAME}\"",
            describes_system: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let spec = experiment.settings_mut().server_program.spec_mut().expect("it follows a `run` line");
        spec.describe_driver(&self.command);
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.has_driver_line = true;
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        check_placeholder_spelling(&self.command, place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            driver: Some(&self.command),
            needs_own_line: Some("driver"),
            ..CommandFacts::default()
        }
    }
}

arguments! {
    /// `route drivers|servers`
    pub struct ChooseRoute { to: Route }
}

/// Who gets the requests of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    Drivers,
    Servers,
}

impl Choices for Route {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("drivers", Self::Drivers), Choice::word("servers", Self::Servers)]
    }
}

impl Command for ChooseRoute {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "route",
            summary: "Choose whether later operations and workloads go to the drivers of clients, or to the servers.",
            details: "If the system has a `driver` line, they go to the drivers by default, and `route drivers` \
                      requires such a line. With `route servers`, they are performed as without a driver, so that a \
                      script can aim them at one server.",
            example: "route servers",
            describes_system: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.settings_mut().bypasses_drivers = self.to == Route::Servers;
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        let uses_drivers = self.to == Route::Drivers;
        CommandFacts {
            needs: if uses_drivers { NodeNeeds::NETWORK } else { NodeNeeds::NONE },
            routes_to_drivers: Some(uses_drivers),
            ..CommandFacts::default()
        }
    }
}
