//! Tells which servers the requests of a workload can reach.

use splitbrain_core::base::NodeName;

use crate::state::{Experiment, WorkloadRun};
use splitbrain_orchestrator::RequestKinds;

/// Returns the servers that a workload with these requests can address. Adapters at client nodes reach only hosts.
pub(super) fn addressed_servers(
    experiment: &Experiment,
    kinds: RequestKinds,
    at_clients: bool,
    targets: Option<&[NodeName]>,
) -> Vec<NodeName> {
    let mut servers = experiment.servers_taking(kinds);
    if let Some(targets) = targets {
        servers.retain(|server| targets.contains(server));
    }
    if at_clients {
        servers.retain(|server| experiment.cluster.capabilities(*server).network);
    }
    servers
}

/// Returns whether a server of the workload has changed to a program that its requests do not reach.
pub(super) fn has_lost_access(experiment: &Experiment, run: &WorkloadRun, server: NodeName) -> bool {
    run.client_nodes.is_empty() && !experiment.takes(server, run.request_kinds)
}
