//! Proposes simpler forms of the actions of a schedule. The [shrinker](crate::shrink) tries them.
//!
//! A proposal removes something or reduces a number, so that shrinking terminates. There are two exceptions:
//! [`with_leader`] adds actions, and `verify all` is expanded once. The shrinker takes the first proposal that still
//! fails, so their order is part of what a seed finds.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::DiskFault;

use crate::action::{
    Action, ClusterSetup, CrashTrigger, KeyOperation, KeyRequest, LinkAction, SelectedLinks, SelectedMessages,
    SelectedNodes, ServerAction, WorkloadSetup,
};

/// The numbers that are tried in place of greater ones, the simplest first.
const SIMPLE_NUMBERS: [u32; 4] = [1, 2, 3, 10];
/// The durations that are tried in place of longer ones.
const SIMPLE_TIMES_MS: [u64; 6] = [1, 2, 10, 100, 500, 1_000];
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
        Action::Cluster(cluster) => each_alone(simpler_clusters(*cluster).map(Action::Cluster)),
        Action::Workload(workload) => each_alone(simpler_workloads(workload).map(Action::Workload)),
        Action::Wait(time) => each_alone(shorter(*time).map(Action::Wait)),
        Action::Operation(operation) => each_alone(simpler_operations(*operation).into_iter().map(Action::Operation)),
        Action::Link(action) => each_alone(simpler_link_actions(action)),
        Action::Server(action) => each_alone(simpler_server_actions(action)),
        // `verify all` also heals faults and lets time pass. A script that needs no more than that should say so.
        Action::VerifyAll => vec![vec![
            Action::RESET_NETWORK,
            ServerAction::Restart(SelectedNodes::All).into(),
            Action::Wait(Span::seconds(1)),
        ]],
        _ => Vec::new(),
    }
}

fn simpler_clusters(cluster: ClusterSetup) -> impl Iterator<Item = ClusterSetup> {
    let clients = cluster.clients.into_iter().flat_map(smaller);
    smaller(cluster.servers)
        .map(move |servers| ClusterSetup { servers, ..cluster })
        .chain(clients.map(move |clients| ClusterSetup { clients: Some(clients), ..cluster }))
        .chain(cluster.reads_by_index.then_some(ClusterSetup { reads_by_index: false, ..cluster }))
        .chain(cluster.lacks_prevotes.then_some(ClusterSetup { lacks_prevotes: false, ..cluster }))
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

fn simpler_link_actions(action: &LinkAction) -> Vec<LinkAction> {
    use LinkAction::*;
    match action {
        Cut(links) => fewer_links(links).map(Cut).collect(),
        Mend(links) => fewer_links(links).map(Mend).collect(),
        ResetConnections(links) => fewer_links(links).map(ResetConnections).collect(),
        Drop(messages) => fewer_messages(messages).map(Drop).collect(),
        Deliver(messages) => fewer_messages(messages).map(Deliver).collect(),
        Hold(messages) => fewer_messages(messages).map(Hold).collect(),
        Release(messages) => fewer_messages(messages).map(Release).collect(),
        // Each of these names at most one node at either end.
        DropNext(_) | HoldNext(_) | DeliverNext { .. } => Vec::new(),
        DuplicateNext { messages, lag } => {
            absent_or(*lag, shorter).map(|lag| DuplicateNext { messages: messages.clone(), lag }).collect()
        }
        Duplicate { percent, lag } => {
            absent_or(*lag, shorter).map(|lag| Duplicate { percent: *percent, lag }).collect()
        }
        Delay { nodes, delay, jitter } => {
            let with = |delay, jitter| Delay { nodes: nodes.clone(), delay, jitter };
            let less_jitter = jitter.iter().copied().flat_map(shorter).map(|jitter| with(*delay, Some(jitter)));
            shorter(*delay).map(|delay| with(delay, *jitter)).chain(less_jitter).collect()
        }
        Loss { .. } | Rate { .. } | Reset => Vec::new(),
    }
}

fn simpler_server_actions(action: &ServerAction) -> Vec<ServerAction> {
    use ServerAction::*;
    match action {
        Crash(servers) => fewer_nodes(servers).map(Crash).collect(),
        CancelCrash(servers) => fewer_nodes(servers).map(CancelCrash).collect(),
        Kill(servers) => fewer_nodes(servers).map(Kill).collect(),
        Restart(servers) => fewer_nodes(servers).map(Restart).collect(),
        RestartWithoutWait(servers) => fewer_nodes(servers).map(RestartWithoutWait).collect(),
        Pause(servers) => fewer_nodes(servers).map(Pause).collect(),
        Resume(servers) => fewer_nodes(servers).map(Resume).collect(),
        CrashAt(server, trigger) => {
            let mut simpler = vec![Crash((*server).into())];
            if let CrashTrigger::Sends { kind, to, is_before: true } = trigger {
                let after = CrashTrigger::Sends { kind: kind.clone(), to: to.clone(), is_before: false };
                simpler.push(CrashAt(*server, after));
            }
            simpler
        }
        Disk(servers, DiskFault::Slow { by }) => {
            shorter(*by).map(|by| Disk(servers.clone(), DiskFault::Slow { by })).collect()
        }
        Disk(..) | FailFiles(..) | Nominate(_) | Clock(..) | Stop { .. } | RestartWithin(_) => Vec::new(),
    }
}

fn smaller(number: u32) -> impl Iterator<Item = u32> {
    SIMPLE_NUMBERS.into_iter().take_while(move |simple| *simple < number)
}

fn shorter(time: Span) -> impl Iterator<Item = Span> {
    SIMPLE_TIMES_MS.into_iter().map(Span::milliseconds).take_while(move |simple| *simple < time)
}

/// Returns the simpler forms of an option that is set: first its absence, then its simpler values.
fn absent_or<T, I: Iterator<Item = T>>(option: Option<T>, simpler: fn(T) -> I) -> impl Iterator<Item = Option<T>> {
    option.into_iter().flat_map(move |value| [None].into_iter().chain(simpler(value).map(Some)))
}

fn fewer_messages(messages: &SelectedMessages) -> impl Iterator<Item = SelectedMessages> {
    fewer_links(&messages.links).map(|links| SelectedMessages { kind: messages.kind.clone(), links })
}

fn fewer_links(links: &SelectedLinks) -> impl Iterator<Item = SelectedLinks> {
    let senders = fewer_nodes(&links.from).map(|from| SelectedLinks { from, ..links.clone() });
    senders.chain(fewer_nodes(&links.to).map(|to| SelectedLinks { to, ..links.clone() }))
}

/// Returns the lists that lack one node each. A single node stays.
fn fewer_nodes(selected: &SelectedNodes) -> impl Iterator<Item = SelectedNodes> {
    let nodes: &[NodeName] = match selected {
        SelectedNodes::Only(nodes) if nodes.len() > 1 => nodes,
        _ => &[],
    };
    (0..nodes.len()).map(|index| [&nodes[..index], &nodes[index + 1..]].concat().into())
}

/// Returns the actions that make each server the leader. There are none if the first action starts no cluster.
fn nominations(actions: &[Action]) -> Vec<[Action; 2]> {
    let Some(Action::Cluster(cluster)) = actions.first() else { return Vec::new() };
    (1..=cluster.servers).map(|server| [ServerAction::Nominate(NodeName::server(server)).into(), SHORT_WAIT]).collect()
}

/// Returns the schedules in which a nomination replaces more than two of the first actions, the shortest first.
pub fn without_beginning(actions: &[Action]) -> Vec<Vec<Action>> {
    let nominations = nominations(actions);
    let with_rest = |rest: usize| nominations.iter().map(move |new| [&actions[..1], new, &actions[rest..]].concat());
    (4..actions.len()).rev().flat_map(with_rest).collect()
}

/// Returns the schedules without all actions that time the delivery of messages, or without all actions of one command.
/// Such actions often need each other, and a wait may have to replace them.
pub fn without_commands(actions: &[Action], kept: usize) -> Vec<Vec<Action>> {
    let (head, rest) = actions.split_at(kept);
    let without = |is_removed: &dyn Fn(&Action) -> bool| {
        let shorter: Vec<_> = head.iter().chain(rest.iter().filter(|action| !is_removed(action))).cloned().collect();
        let mut with_wait = shorter.clone();
        with_wait.insert(shorter.len().saturating_sub(1).max(kept), SHORT_WAIT);
        [shorter, with_wait]
    };
    let commands: BTreeSet<_> = rest.iter().map(Action::command).collect();
    let without_one = commands.into_iter().flat_map(|command| without(&|action| action.command() == command));
    without(&times_delivery).into_iter().chain(without_one).filter(|shorter| shorter.len() < actions.len()).collect()
}

/// Returns whether an action decides when messages arrive.
fn times_delivery(action: &Action) -> bool {
    use LinkAction::*;
    matches!(action, Action::Link(Delay { .. } | Hold(_) | HoldNext(_) | Deliver(_) | DeliverNext { .. } | Release(_)))
}

/// Returns schedules of one fault each for a program, made of the last faults of a longer one. Many bugs need no more,
/// and such a script runs in a fraction of the time.
pub fn single_faults(actions: &[Action]) -> Vec<Vec<Action>> {
    let mut faults = Vec::new();
    for action in actions.iter().rev().filter(|action| may_be_fault(action)) {
        if faults.len() < MAX_SINGLE_FAULTS && !faults.contains(&action) {
            faults.push(action);
        }
    }
    let [before, after] = [1, 2].map(|seconds| Action::Wait(Span::seconds(seconds)));
    let alone = |fault: &Action| match fault {
        Action::Server(ServerAction::Kill(_) | ServerAction::Crash(_)) => vec![before.clone(), fault.clone()],
        _ => vec![before.clone(), fault.clone(), after.clone()],
    };
    faults.into_iter().map(alone).filter(|single| single.len() < actions.len()).collect()
}

/// Returns whether the command of an action can inject a fault. Its values are ignored, so `loss * * 0%` counts. The
/// disk faults of programs matter only together with a crash.
fn may_be_fault(action: &Action) -> bool {
    use LinkAction::*;
    use ServerAction::*;
    match action {
        Action::Link(Mend(_) | Deliver(_) | DeliverNext { .. } | Release(_) | Reset) => false,
        Action::Server(CancelCrash(_) | Restart(_) | RestartWithoutWait(_) | Resume(_) | Disk(..)) => false,
        _ => matches!(action, Action::Link(_) | Action::Server(_)),
    }
}

/// Returns the schedules with one more nomination, which may make them fail with any seed.
pub fn with_leader(actions: &[Action]) -> impl Iterator<Item = Vec<Action>> {
    let nominations = nominations(actions);
    let insertions = [1, 2].into_iter().flat_map(|length| (1..actions.len()).map(move |at| (length, at)));
    insertions.flat_map(move |(length, at)| {
        nominations.iter().map(|new| [&actions[..at], &new[..length], &actions[at..]].concat()).collect::<Vec<_>>()
    })
}

/// Numbers operations and values, `o7` and `v7`, from 1 in the order in which they occur.
pub fn renumbered(actions: &[Action]) -> Vec<Action> {
    let (mut actions, mut operations, mut values) = (actions.to_vec(), Vec::new(), Vec::new());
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
    use crate::action::script_of;
    use crate::action::tests::{servers, wait_ms};

    fn simpler(action: impl Into<Action>) -> Vec<String> {
        simpler_actions(&action.into()).concat().iter().map(ToString::to_string).collect()
    }

    fn operation(async_id: Option<u64>, request: KeyRequest) -> Action {
        Action::Operation(KeyOperation { client: NodeName::client(1), key: 'x', request, async_id })
    }

    #[test]
    fn options_numbers_and_nodes_are_taken_away() {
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
