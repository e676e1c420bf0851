//! `partition`: divides nodes into groups that cannot reach each other.

use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{Choice, Choices, CommandInfo, Grouping, Groups, Target, arguments};

use crate::command::{Command, CommandFacts, Statement};
use crate::roles::resolve_groups;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;
use splitbrain_proxy::Partition;

arguments! {
    /// `partition NODES | NODES ...`, or `halves`, `one`, `bridge`, `majorities-ring`
    pub struct PartitionNodes { groups: Groups<PartitionShape> }
}

/// A partition that is chosen by its shape, without naming nodes. The function divides the servers, possibly at random.
#[derive(Clone, Copy, Debug)]
pub struct PartitionShape(fn(&[NodeName], Draw) -> Partition);

impl Choices for PartitionShape {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::word("halves", Self(|servers, _| Partition::halves(servers))),
            Choice::word("one", Self(Partition::one)),
            Choice::word("bridge", Self(|servers, _| Partition::bridge(servers))),
            Choice::word("majorities-ring", Self(|servers, _| Partition::majorities_ring(servers))),
        ]
    }
}

impl Command for PartitionNodes {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "partition",
            summary: "Partition the network: cut the links between groups, and restore the links within each group.",
            details: "Separate groups with `|`. If a server is not listed in any group, it is isolated and a note \
                      is printed. A client that is not listed in any group keeps its links. Under a consensus \
                      protocol, such a client can reach the servers of every group. To confine a client to one group, \
                      list the client in that group: `partition s1 c1 | s2 s3 c2`. Instead of listing groups, you can \
                      name a predefined partition. `halves` separates the first half of the servers from the rest. \
                      `one` separates one random server from the rest. `bridge` splits the servers into two halves, \
                      but leaves one server connected to both halves. `majorities-ring` lets each server reach a \
                      different majority. The partition lasts until `heal` or the next `partition`. A server that \
                      joins during the partition is isolated.",
            example: "partition s1 | s2 s3",
            scripts: &[
                "network/a-partition-has-groups-and-heal-joins-them",
                "network/a-partition-into-halves",
                "network/a-partition-of-one-is-drawn",
                "network/a-partition-with-a-bridge",
                "network/a-partition-into-a-ring-of-majorities",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let fault_id = experiment.fault_id(statement);
        let mut servers = experiment.cluster().node_names();
        servers.retain(|node| node.is_server() && experiment.settings().has_role(*node));
        if servers.is_empty() {
            return experiment.refuse(&RunWarning::PartitionWithoutServers);
        }
        let partition = match &self.groups {
            Grouping::Named(groups) => partition_into_groups(experiment, statement, groups)?,
            Grouping::Shape(PartitionShape(divide)) => divide(&servers, fault_id.draw),
        };
        // The partition is in force even if it cuts no link yet: it isolates servers that join later.
        experiment.cluster_mut().partition(&partition, fault_id)?;
        if partition.cuts.is_empty() {
            return experiment.refuse_fault(fault_id, &RunWarning::PartitionCutsNothing);
        }
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { divides_servers: matches!(self.groups, Grouping::Shape(_)), ..CommandFacts::default() }
    }
}

/// Returns the partition into the groups that a command names. A server in no group is isolated, with a warning.
fn partition_into_groups(
    experiment: &mut Experiment,
    statement: &Statement,
    groups: &[Vec<Target>],
) -> Result<Partition, RunError> {
    let roles = resolve_groups(experiment, statement, groups)?;
    let members = |group: &Vec<Target>| group.iter().flat_map(|member| roles.nodes_of(member)).collect();
    let groups: Vec<Vec<NodeName>> = groups.iter().map(members).collect();
    let names = experiment.cluster().node_names();
    let is_named = |node: &NodeName| groups.iter().any(|group| group.contains(node));
    let unnamed: Vec<_> = names.iter().filter(|node| node.is_server() && !is_named(node)).copied().collect();
    if !unnamed.is_empty() {
        experiment.warn(&RunWarning::InNoGroup(unnamed))?;
    }
    let mut partition = Partition::into_groups(&groups, &names);
    partition.cuts.retain(|(from, to)| experiment.cluster().have_link(*from, *to));
    Ok(partition)
}
