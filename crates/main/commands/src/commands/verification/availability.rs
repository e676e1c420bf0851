//! Checks whether a majority of servers without faults answers clients in time, whatever the other servers do.
//!
//! All faults stay in force. Each client is checked by itself, if it can reach all servers of such a majority, and
//! these can reach each other. A delay of a link is not a fault, because the time limit grows with the largest delay.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Time, counted};
use splitbrain_core::fault::LinkFault;
use splitbrain_core::trace::FailureKind;
use splitbrain_protocols::Consistency;
use splitbrain_system::{Evidence, names};

use crate::commands::verification::recovery::{FailedProbe, can_probe, probe_clients, progress_limit};
use crate::commands::verification::{PropertyOutcome, PropertyViolation};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;
use splitbrain_proxy::{LinkEnds, both_ways};

/// The most servers among which the search for a majority is complete. Among more servers it takes a shortcut, and may
/// miss one.
const MAX_SERVERS_FOR_FULL_SEARCH: usize = 25;

pub(super) fn check_availability(
    experiment: &mut Experiment,
    _evidence: &Evidence,
) -> Result<PropertyOutcome, RunError> {
    if experiment.consistency() != Consistency::Consensus {
        return Ok(PropertyOutcome::NotApplicable("this check applies only to servers that use consensus".to_owned()));
    }
    if !experiment.conditions().is_empty() {
        return Ok(PropertyOutcome::no_evidence("a `when` command is still pending and may inject another fault"));
    }
    if experiment.active_faults().has_late_messages {
        return Ok(PropertyOutcome::no_evidence("messages are still in flight on slow links"));
    }
    let groups = groups_of_clients(experiment);
    if groups.is_empty() {
        return Ok(PropertyOutcome::no_evidence(
            "no idle, connected client can reach a fault-free majority of the servers",
        ));
    }
    let begin = experiment.cluster().now();
    let limit = progress_limit(experiment);
    for (client, group) in &groups {
        let deadline = experiment.cluster().now() + limit;
        if let Some(FailedProbe { operation, text: violation, .. }) = probe_clients(experiment, &[*client], deadline)? {
            let group = names(group);
            let text =
                format!("{violation} (time limit: {limit}), although a majority ({group}) is running and connected");
            return Ok(PropertyViolation::of_kind(text, |reason| FailureKind::FailedProbe { reason, operation }).into());
        }
    }
    let clients = counted(groups.len() as u64, "client");
    let took = Time(0) + (experiment.cluster().now() - begin);
    let description = format!("{clients} with a majority that has no faults answered within {took} s");
    Ok(PropertyOutcome::held_for(groups.len(), "client").described_as(description))
}

/// Returns the clients that can be checked, each with a majority that must answer it.
fn groups_of_clients(experiment: &Experiment) -> Vec<(NodeName, Vec<NodeName>)> {
    let cluster = experiment.cluster();
    let is_fault = |fault: &LinkFault| !matches!(fault, LinkFault::Delay(_));
    let links = cluster.link_states().into_iter();
    let faulty = links.filter(|(_, state)| state.faults.iter().any(|rule| is_fault(&rule.fault)));
    let faulty: BTreeSet<_> = faulty.map(|(ends, _)| ends).collect();
    let is_healthy = |server: &NodeName| {
        let has_sound_disk = !cluster.has_disk_fault(*server) && !cluster.has_damaged_disk(*server);
        let runs = cluster.is_running(*server) && cluster.runs_program(*server);
        runs && has_sound_disk && !cluster.has_pending_fault(*server)
    };
    let servers: Vec<_> = experiment.system().replicas().into_iter().filter(is_healthy).collect();
    let majority = experiment.system().majority();
    let group_of = |client: NodeName| {
        let reached = servers.iter().copied().filter(|server| !is_faulty(&faulty, client, *server)).collect();
        Some((client, faultless_group(reached, majority, &faulty)?))
    };
    let may_ask = |client: &NodeName| {
        let has_server = can_probe(experiment, *client) && !experiment.system().servers_of(*client).is_empty();
        // A busy client would execute the new operation only after its current one.
        has_server && !cluster.has_pending_fault(*client) && !experiment.system().operations().is_busy(*client)
    };
    cluster.node_names().into_iter().filter(may_ask).filter_map(group_of).collect()
}

/// Returns whether the link between two nodes has a fault in either direction.
fn is_faulty(links: &BTreeSet<LinkEnds>, one: NodeName, other: NodeName) -> bool {
    both_ways(one, other).iter().any(|ends| links.contains(ends))
}

/// Returns at least `majority` of these servers between which no link is faulty, or `None` if it finds none.
///
/// Takes the server with the most faulty links, and leaves out either this server, or all servers at the other ends of
/// these links. The rest is searched in the same way.
fn faultless_group(servers: Vec<NodeName>, majority: usize, faulty: &BTreeSet<LinkEnds>) -> Option<Vec<NodeName>> {
    if servers.len() < majority {
        return None;
    }
    let faulty_peers = |server: NodeName| -> Vec<_> {
        servers.iter().copied().filter(|other| is_faulty(faulty, server, *other)).collect()
    };
    let candidates = servers.iter().map(|server| (*server, faulty_peers(*server)));
    let (worst, others) = candidates.max_by_key(|(_, peers)| peers.len())?;
    let without = |left_out: &[NodeName]| {
        let rest = servers.iter().copied().filter(|server| !left_out.contains(server)).collect();
        faultless_group(rest, majority, faulty)
    };
    match others.len() {
        0 => Some(servers),
        // No server has more than one faulty link. So it makes no difference which end of the link is left out.
        1 => without(&[worst]),
        _ if servers.len() > MAX_SERVERS_FOR_FULL_SEARCH => without(&[worst]),
        _ => without(&[worst]).or_else(|| without(&others)),
    }
}
