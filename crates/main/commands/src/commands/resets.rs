//! `reset`: aborts the TCP connections between nodes, whose programs keep running.

use splitbrain_core::base::NodeName;
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{BothWays, CommandInfo, arguments};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::roles::resolve_roles;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

arguments! {
    /// `reset A B`
    pub struct ResetConnections { links: BothWays }
}

impl Command for ResetConnections {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "reset",
            summary: "Reset the open TCP connections between nodes. Their programs keep running.",
            details: "The nodes must have been started with `run \"…\" network=ip`. A and B may each be a \
                      comma-separated list of nodes, or `*` for all nodes that have joined. Both ends of each \
                      connection get `ECONNRESET` immediately, even if the link is cut or held, and packets in flight \
                      are lost. A `connect` in progress fails with `ECONNREFUSED`. New connections are not affected. \
                      To clear network faults, use `network reset` instead.",
            example: "reset s1 s2",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let roles = resolve_roles(experiment, statement, |_, _| true)?;
        let cluster = experiment.cluster_mut();
        let mut links = self.links.directed(&cluster.node_names(), |target| roles.nodes_of(target));
        links.retain(|(from, to)| cluster.have_link(*from, *to));
        if links.is_empty() {
            return experiment.refuse(&RunWarning::NoSuchLink);
        }
        if cluster.reset_connections(&links)? {
            return Ok(());
        }
        let started = cluster.node_names();
        let lacks_network = |node: &NodeName| {
            !started.contains(node) || cluster.is_alive(*node) && !cluster.capabilities(*node).network
        };
        match links.iter().map(|(from, _)| *from).find(lacks_network) {
            Some(node) => experiment.refuse(&RunWarning::ExecWithoutNetwork(node)),
            None => experiment.refuse(&RunWarning::NothingToReset),
        }
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs: NodeNeeds::NETWORK, ..CommandFacts::default() }
    }
}
