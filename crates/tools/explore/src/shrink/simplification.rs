//! Proposes simpler forms of the actions of a schedule. The [shrinker](crate::shrink) tries them.
//!
//! A proposal removes something or reduces a number, so that shrinking terminates. There are two exceptions:
//! [`with_leader`] adds actions, and `verify all` is expanded once. The shrinker takes the first proposal that still
//! fails, so their order is part of what a seed finds.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Span};

use crate::action::simpler::{absent_or, shorter, smaller};
use crate::action::{
    Action, ClusterSetup, KeyOperation, KeyRequest, ProcessAfter, SelectedNodes, ServerAction, WorkloadSetup,
};

/// How many faults of a program's schedule are tried alone.
const MAX_SINGLE_FAULTS: usize = 8;
/// A wait that is long enough for a few round trips, such as those of an election.
const SHORT_WAIT: Action = Action::Wait(Span::milliseconds(10));

/// Returns what may replace an action, the simplest first.
pub fn simpler_actions(action: &Action) -> Vec<Vec<Action>> {
    fn each_alone(actions: impl IntoIterator<Item: Into<Action>>) -> Vec<Vec<Action>> {
        actions.into_iter().map(|action| vec![action.into()]).collect()
    }
    match action {
        Action::Cluster(cluster) => each_alone(simpler_clusters(*cluster).into_iter().map(Action::Cluster)),
        Action::Workload(workload) => each_alone(simpler_workloads(workload).map(Action::Workload)),
        Action::Wait(time) => each_alone(shorter(*time).map(Action::Wait)),
        Action::Operation(operation) => each_alone(simpler_operations(*operation).into_iter().map(Action::Operation)),
        Action::Link(action) => each_alone(action.simpler()),
        Action::Server(action) => each_alone(action.simpler()),
        // `verify all` also heals faults and lets time pass. A script that needs no more than that should say so.
        Action::VerifyAll => vec![vec![
            Action::RESET_NETWORK,
            ServerAction::Restart(SelectedNodes::All).into(),
            Action::Wait(Span::seconds(1)),
        ]],
        _ => Vec::new(),
    }
}

fn simpler_clusters(cluster: ClusterSetup) -> Vec<ClusterSetup> {
    let mut simpler = Vec::new();
    for servers in smaller(cluster.servers) {
        simpler.push(ClusterSetup { servers, ..cluster });
    }
    for clients in smaller(cluster.clients.unwrap_or(0)) {
        simpler.push(ClusterSetup { clients: Some(clients), ..cluster });
    }
    if cluster.reads_by_index {
        simpler.push(ClusterSetup { reads_by_index: false, ..cluster });
    }
    if cluster.lacks_prevotes {
        simpler.push(ClusterSetup { lacks_prevotes: false, ..cluster });
    }
    simpler
}

/// The time stays, because it is computed from the faults.
fn simpler_workloads(workload: &WorkloadSetup) -> impl Iterator<Item = WorkloadSetup> {
    let clients = absent_or(workload.clients, smaller);
    smaller(workload.rate)
        .map(|rate| WorkloadSetup { rate, ..workload.clone() })
        .chain(clients.map(|clients| WorkloadSetup { clients, ..workload.clone() }))
}

/// Proposes an operation that is awaited, and a `put` in place of a `cas`.
fn simpler_operations(operation: KeyOperation) -> Vec<KeyOperation> {
    let mut simpler = Vec::new();
    if operation.async_id.is_some() {
        simpler.push(KeyOperation { async_id: None, ..operation });
    }
    if let KeyRequest::Cas { to, .. } = operation.request {
        simpler.push(KeyOperation { request: KeyRequest::Put(to), ..operation });
    }
    simpler
}

/// Returns the actions that make each server the leader. There are none if the first action starts no cluster.
fn nominations(actions: &[Action]) -> Vec<[Action; 2]> {
    let Some(Action::Cluster(cluster)) = actions.first() else { return Vec::new() };
    (1..=cluster.servers).map(|server| [ServerAction::Nominate(NodeName::server(server)).into(), SHORT_WAIT]).collect()
}

/// Returns the schedules in which a nomination replaces more than two of the first actions, the shortest first.
pub fn without_beginning(actions: &[Action]) -> Vec<Vec<Action>> {
    let nominations = nominations(actions);
    let mut schedules = Vec::new();
    for first_kept in (4..actions.len()).rev() {
        for nomination in &nominations {
            // The first action starts the cluster.
            schedules.push([&actions[..1], nomination, &actions[first_kept..]].concat());
        }
    }
    schedules
}

/// Returns the schedules without all actions that time the delivery of messages, or without all actions of one command.
/// Such actions often need each other, and a wait may have to replace them.
pub fn without_commands(actions: &[Action], kept: usize) -> Vec<Vec<Action>> {
    let (head, rest) = actions.split_at(kept);
    let without = |is_removed: &dyn Fn(&Action) -> bool| {
        let shorter: Vec<_> = head.iter().chain(rest.iter().filter(|action| !is_removed(action))).cloned().collect();
        let mut with_wait = shorter.clone();
        // The last action is usually the check that fails.
        let before_last = shorter.len().saturating_sub(1).max(kept);
        with_wait.insert(before_last, SHORT_WAIT);
        [shorter, with_wait]
    };
    let commands: BTreeSet<_> = rest.iter().map(Action::command).collect();
    let mut schedules = Vec::from(without(&times_delivery));
    for command in commands {
        schedules.extend(without(&|action| action.command() == command));
    }
    schedules.retain(|schedule| schedule.len() < actions.len());
    schedules
}

/// Returns whether an action decides when messages arrive.
fn times_delivery(action: &Action) -> bool {
    matches!(action, Action::Link(action) if action.facts().times_delivery)
}

/// Returns schedules of one fault each for a program, made of the last faults of a longer one. Many bugs need no more,
/// and such a script runs in a fraction of the time.
pub fn single_faults(actions: &[Action]) -> Vec<Vec<Action>> {
    let mut faults = Vec::new();
    for action in actions.iter().rev().filter(|action| action.is_tried_alone()) {
        if faults.len() < MAX_SINGLE_FAULTS && !faults.contains(&action) {
            faults.push(action);
        }
    }
    let before = Action::Wait(Span::seconds(1));
    let after = Action::Wait(Span::seconds(2));
    let alone = |fault: &Action| match fault {
        // The server has lost its state at once, so the restart need not wait.
        Action::Server(action) if action.facts().process == ProcessAfter::Dead => vec![before.clone(), fault.clone()],
        _ => vec![before.clone(), fault.clone(), after.clone()],
    };
    faults.into_iter().map(alone).filter(|single| single.len() < actions.len()).collect()
}

/// Returns the schedules with one more nomination, which may make them fail with any seed.
pub fn with_leader(actions: &[Action]) -> impl Iterator<Item = Vec<Action>> {
    let nominations = nominations(actions);
    // A nomination is tried first without its wait, and then with it.
    let insertions = [1, 2].into_iter().flat_map(|length| (1..actions.len()).map(move |at| (length, at)));
    insertions.flat_map(move |(length, at)| {
        nominations.iter().map(|new| [&actions[..at], &new[..length], &actions[at..]].concat()).collect::<Vec<_>>()
    })
}

/// Numbers operations and values, `o7` and `v7`, from 1 in the order in which they occur.
pub fn renumbered(actions: &[Action]) -> Vec<Action> {
    let mut actions = actions.to_vec();
    let mut operations = Vec::new();
    let mut values = Vec::new();
    for action in &mut actions {
        let Action::Operation(operation) = action else { continue };
        if let Some(id) = &mut operation.async_id {
            renumber(id, &mut operations);
        }
        match &mut operation.request {
            KeyRequest::Get => {}
            KeyRequest::Put(value) => renumber(value, &mut values),
            KeyRequest::Cas { from, to } => {
                renumber(from, &mut values);
                renumber(to, &mut values);
            }
        }
    }
    actions
}

/// Replaces a number by its position in `seen`, from 1. A new number is appended.
fn renumber(number: &mut u64, seen: &mut Vec<u64>) {
    let index = seen.iter().position(|old| old == number).unwrap_or(seen.len());
    if index == seen.len() {
        seen.push(*number);
    }
    *number = index as u64 + 1;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::tests::{servers, wait_ms};
    use crate::action::{CrashTrigger, LinkAction, SelectedLinks, script_of};

    fn simpler(action: impl Into<Action>) -> Vec<String> {
        simpler_actions(&action.into()).concat().iter().map(ToString::to_string).collect()
    }

    fn operation(async_id: Option<u64>, request: KeyRequest) -> Action {
        Action::Operation(KeyOperation { client: NodeName::client(1), key: 'x', request, async_id })
    }

    #[test]
    fn simpler_actions_have_fewer_options_and_nodes_and_smaller_numbers() {
        let cluster = ClusterSetup { servers: 2, lacks_prevotes: true, ..Default::default() };
        assert_eq!(simpler(Action::Cluster(cluster)), ["cluster servers=1 prevote=off", "cluster servers=2"]);
        let links = SelectedLinks::one_way(servers(&[1]), servers(&[2, 3]));
        assert_eq!(simpler(LinkAction::Cut(links)), ["cut s1 -> s3", "cut s1 -> s2"]);
        assert_eq!(simpler(wait_ms(4)), ["wait 1ms", "wait 2ms"]);
        let duplicate = LinkAction::Duplicate { percent: 30, lag: Some(Span::milliseconds(2)) };
        assert_eq!(simpler(duplicate), ["duplicate * * 30%", "duplicate * * 30% after 1ms"]);
        let sends = CrashTrigger::Sends { kind: "a".into(), to: SelectedNodes::All, is_before: true };
        let crash = ServerAction::CrashAt(NodeName::server(1), sends);
        assert_eq!(simpler(crash), ["crash s1", "crash s1 when sends a to *"]);
        let cas = operation(Some(2), KeyRequest::Cas { from: 1, to: 2 });
        assert_eq!(simpler(cas), ["cas c1 x v1 v2", "async o2 = put c1 x v2"]);
        let workload = WorkloadSetup { name: "lin-kv".to_owned(), rate: 1, time: Span::seconds(16), clients: None };
        assert_eq!(simpler(Action::Workload(workload)), [""; 0], "the time follows the faults");
    }

    #[test]
    fn operations_and_values_are_numbered_from_one() {
        let cas = operation(None, KeyRequest::Cas { from: 7, to: 12 });
        let actions = [operation(Some(7), KeyRequest::Put(7)), cas, operation(Some(13), KeyRequest::Get)];
        assert_eq!(script_of(&renumbered(&actions)), "async o1 = put c1 x v1\ncas c1 x v1 v2\nasync o2 = get c1 x\n");
    }
}
