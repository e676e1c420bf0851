//! Checks whether a majority of servers without faults answers clients in time, whatever the other servers do.
//!
//! All faults stay in force. Each client is checked by itself, if it can reach all servers of such a majority, and
//! these can reach each other. A delay of a link is no fault, because the time limit grows with the largest delay.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeKind, NodeName, Time, counted};
use splitbrain_core::fault::LinkFault;
use splitbrain_core::trace::FailureKind;
use splitbrain_protocols::Consistency;

use crate::commands::verification::recovery::{FailedProbe, ask_clients, limit_of_elections};
use crate::commands::verification::{Judgment, PropertyViolation};
use crate::excuses::has_late_messages;
use crate::inspection::names;
use crate::state::{Evidence, Experiment};
use splitbrain_orchestrator::{RequestKinds, RunError};
use splitbrain_proxy::{LinkEnds, both_ways};

/// The most servers among which the search for a majority is complete. Among more servers it takes a shortcut, and may
/// miss one.
const ALL_TRIED: usize = 25;

pub(super) fn judge_availability(experiment: &mut Experiment, _evidence: &Evidence) -> Result<Judgment, RunError> {
    if experiment.consistency() != Consistency::Consensus {
        return Ok(Judgment::NotApplicable("this check applies only to servers that use consensus".to_owned()));
    }
    if !experiment.conditions.is_empty() {
        return Ok(Judgment::no_evidence("a `when` command is still pending and may inject another fault"));
    }
    if has_late_messages(experiment) {
        return Ok(Judgment::no_evidence("messages are still in flight on slow links"));
    }
    let groups = groups_of_clients(experiment);
    if groups.is_empty() {
        return Ok(Judgment::no_evidence("no idle, connected client can reach a fault-free majority of the servers"));
    }
    let (begin, limit) = (experiment.cluster.now(), limit_of_elections(experiment));
    for (client, group) in &groups {
        let deadline = experiment.cluster.now() + limit;
        if let Some(FailedProbe { operation, text: violation, .. }) = ask_clients(experiment, &[*client], deadline)? {
            let group = names(group);
            let text =
                format!("{violation} (time limit: {limit}), although a majority ({group}) is running and connected");
            return Ok(PropertyViolation::of_kind(text, |reason| FailureKind::FailedProbe { reason, operation }).into());
        }
    }
    let (clients, took) = (counted(groups.len() as u64, "client"), Time(0) + (experiment.cluster.now() - begin));
    let description = format!("{clients} with a majority that has no faults answered within {took} s");
    Ok(Judgment::held_for(groups.len(), "client").described_as(description))
}

/// Returns the clients that can be checked, each with a majority that must answer it.
fn groups_of_clients(experiment: &Experiment) -> Vec<(NodeName, Vec<NodeName>)> {
    let cluster = &experiment.cluster;
    let is_fault = |fault: &LinkFault| !matches!(fault, LinkFault::Delay(_));
    let links = cluster.link_states().into_iter();
    let faulty = links.filter(|(_, state)| state.faults.iter().any(|rule| is_fault(&rule.fault)));
    let faulty: BTreeSet<_> = faulty.map(|(ends, _)| ends).collect();
    let is_well = |server: &NodeName| {
        let has_sound_disk = !cluster.has_disk_fault(*server) && !cluster.has_damaged_disk(*server);
        let runs = cluster.is_running(*server);
        runs && has_sound_disk && !cluster.has_pending_fault(*server)
    };
    let servers: Vec<_> = experiment.servers_taking(RequestKinds::NodeProtocol).into_iter().filter(is_well).collect();
    let least = experiment.members().len() / 2 + 1;
    let group_of = |client: NodeName| {
        let reached = servers.iter().copied().filter(|server| !is_faulty(&faulty, client, *server)).collect();
        Some((client, faultless_group(reached, least, &faulty)?))
    };
    let may_ask = |client: &NodeName| {
        let has_server = client.kind == NodeKind::Client && !experiment.servers_of(*client).is_empty();
        // A busy client would execute the new operation only after its current one.
        has_server && !cluster.has_pending_fault(*client) && !experiment.operations.is_busy(*client)
    };
    cluster.node_names().into_iter().filter(may_ask).filter_map(group_of).collect()
}

/// Returns whether the link between two nodes has a fault in either direction.
fn is_faulty(links: &BTreeSet<LinkEnds>, one: NodeName, other: NodeName) -> bool {
    both_ways(one, other).iter().any(|ends| links.contains(ends))
}

/// Returns at least `least` of these servers between which no link is faulty, or `None` if it finds none.
///
/// Takes the server with the most faulty links, and leaves out either this server, or all servers at the other ends of
/// these links. The rest is searched in the same way.
fn faultless_group(servers: Vec<NodeName>, least: usize, faulty: &BTreeSet<LinkEnds>) -> Option<Vec<NodeName>> {
    if servers.len() < least {
        return None;
    }
    let cut_off =
        |one: NodeName| -> Vec<_> { servers.iter().copied().filter(|other| is_faulty(faulty, one, *other)).collect() };
    let (worst, others) = servers.iter().map(|server| (*server, cut_off(*server))).max_by_key(|(_, cut)| cut.len())?;
    let without = |left_out: &[NodeName]| {
        let rest = servers.iter().copied().filter(|server| !left_out.contains(server)).collect();
        faultless_group(rest, least, faulty)
    };
    match others.len() {
        0 => Some(servers),
        // No server has more than one faulty link. So it makes no difference which end of the link is left out.
        1 => without(&[worst]),
        _ if servers.len() > ALL_TRIED => without(&[worst]),
        _ => without(&[worst]).or_else(|| without(&others)),
    }
}
