//! `lookups`: makes the name lookups of nodes fail, or take time.

use splitbrain_core::fault::LookupFault;
use splitbrain_orchestrator::RunError;
use splitbrain_script::{Choice, Choices, CommandInfo, Duration, Nodes, arguments};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement, SystemNeed};
use crate::roles::resolve_targets;
use crate::state::Experiment;

arguments! {
    /// `lookups NODES (fail | slow TIME | heal)`
    pub struct Lookups { nodes: Nodes, fault: LookupFaultChoice }
}

/// The words for a [`LookupFault`].
pub struct LookupFaultChoice;

impl Choices for LookupFaultChoice {
    type Chosen = LookupFault;

    fn choices() -> Vec<Choice<LookupFault>> {
        vec![
            Choice::word("fail", LookupFault::Fail),
            Choice::with::<Duration>("slow", "TIME", LookupFault::Slow),
            Choice::word("heal", LookupFault::Heal),
        ]
    }
}

impl Command for Lookups {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "lookups",
            summary: "Make a node's lookups of other nodes' names fail, or take TIME.",
            details: "With `fail`, the name server reports a temporary failure. The node's own names still resolve, and \
                      so do names that a program has cached. The fault outlasts a restart, until `lookups NODES heal` \
                      or `heal`. It needs `network=ip`, and virtual time.",
            example: "lookups s1 slow 2s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for node in resolve_targets(experiment, statement, &self.nodes, |_, _| true)? {
            experiment.system().require_supervisor(node, "change the lookups of")?;
            experiment.cluster_mut().set_lookup_fault(node, self.fault, statement.place.line)?;
        }
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs: NodeNeeds::NETWORK, ..SystemNeed::OwnAddresses.facts() }
    }
}
