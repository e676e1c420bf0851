//! Returns what print commands show, so that `expect` can compare it.

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::printed;
use splitbrain_orchestrator::{RunError, SimulatedCluster};
use splitbrain_script::PrintedPart;
use splitbrain_system::Inspected;

use crate::state::Experiment;

/// Returns what the print command of a part shows for a server.
pub fn printed_lines(
    experiment: &mut Experiment,
    part: PrintedPart,
    server: NodeName,
) -> Result<Inspected<Vec<String>>, RunError> {
    Ok(match part {
        PrintedPart::Role => experiment
            .system_mut()
            .inspect(server, |cluster, server| Ok(cluster.reported_status(server).role))?
            .map(|role| as_lines([role])),
        PrintedPart::Term => experiment
            .system_mut()
            .inspect(server, |cluster, server| Ok(cluster.reported_status(server).term))?
            .map(|term| as_lines([term])),
        PrintedPart::Leader => Inspected::Shown(vec![printed_leader(experiment)]),
        PrintedPart::Store => experiment
            .client()
            .read_store(server)?
            .map(|store| printed::store(store.iter().map(|(key, value)| (key, value)))),
        PrintedPart::Chain => experiment.client().read_chain(server)?.map(as_lines),
        PrintedPart::ChainLength => experiment.client().read_chain_length(server)?.map(|length| as_lines([length])),
        PrintedPart::Log => experiment.system_mut().inspect(server, SimulatedCluster::inspect_log)?.map(as_lines),
        PrintedPart::Queue => experiment.system_mut().inspect(server, SimulatedCluster::inspect_queue)?.map(as_lines),
    })
}

/// Returns what `printLeader` prints.
pub fn printed_leader(experiment: &Experiment) -> String {
    match experiment.cluster().leader() {
        Some(leader) => experiment.render(leader),
        None => "none".to_owned(),
    }
}

fn as_lines(items: impl IntoIterator<Item: ToString>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}
