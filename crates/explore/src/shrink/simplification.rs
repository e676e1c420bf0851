//! Proposes simpler forms of the actions of a schedule. The [shrinker](crate::shrink) tries them.
//!
//! A proposal removes something or reduces a number, so that shrinking terminates. There are two exceptions:
//! [`with_leader`] adds actions, and `verify all` is expanded once. The shrinker takes the first proposal that still
//! fails, so their order is part of what a seed finds.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::DiskFault;

use crate::action::{
    Action, CheckAction, ClientAction, ClusterSetup, CrashTrigger, KeyOperation, KeyRequest, LinkAction, SelectedLinks,
    SelectedMessages, SelectedNodes, SelectedServers, ServerAction, SetupAction, WorkloadSetup,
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
        Action::Setup(SetupAction::Cluster(cluster)) => {
            each_alone(simpler_clusters(*cluster).map(SetupAction::Cluster))
        }
        Action::Setup(SetupAction::Workload(workload)) => {
            each_alone(simpler_workloads(workload).map(SetupAction::Workload))
        }
        Action::Wait(time) => each_alone(shorter(*time).map(Action::Wait)),
        Action::Client(action) => each_alone(simpler_client_actions(*action)),
        Action::Link(action) => each_alone(simpler_link_actions(action)),
        Action::Server(action) => each_alone(simpler_server_actions(action)),
        // `verify all` also heals faults and lets time pass. A script that needs no more than that should say so.
        Action::Check(CheckAction::VerifyAll) => vec![vec![
            Action::RESET_NETWORK,
            ServerAction::Restart(SelectedServers::All).into(),
            Action::Wait(Span::seconds(1)),
        ]],
        Action::Setup(SetupAction::Seed(_) | SetupAction::Nodes(_) | SetupAction::Stall(_))
        | Action::Setup(SetupAction::BeginPeriod | SetupAction::EndPeriod)
        | Action::Check(CheckAction::Verify(_) | CheckAction::Stabilize)
        | Action::User(_) => Vec::new(),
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
fn simpler_client_actions(action: ClientAction) -> Vec<ClientAction> {
    let as_put = |operation: KeyOperation| match operation.request {
        KeyRequest::Cas { to, .. } => Some(KeyOperation { request: KeyRequest::Put(to), ..operation }),
        KeyRequest::Get | KeyRequest::Put(_) => None,
    };
    match action {
        ClientAction::Call(operation) => Vec::from_iter(as_put(operation).map(ClientAction::Call)),
        ClientAction::Async { number, operation } => {
            let put = as_put(operation).map(|operation| ClientAction::Async { number, operation });
            [ClientAction::Call(operation)].into_iter().chain(put).collect()
        }
        ClientAction::Join { .. } | ClientAction::Connect { .. } => Vec::new(),
    }
}

fn simpler_link_actions(action: &LinkAction) -> Vec<LinkAction> {
    use LinkAction::{
        Cut, Delay, Deliver, DeliverNext, Drop, DropNext, Duplicate, DuplicateNext, Hold, HoldNext, Loss, Mend,
        Release, Reset, ResetConnections,
    };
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
        Loss { .. } | Reset => Vec::new(),
    }
}

fn simpler_server_actions(action: &ServerAction) -> Vec<ServerAction> {
    use ServerAction::{
        CancelCrash, Clock, Crash, CrashAt, Disk, Kill, Nominate, Pause, Restart, RestartWithoutWait, Resume,
    };
    match action {
        Crash(servers) => fewer_servers(servers).map(Crash).collect(),
        CancelCrash(servers) => fewer_servers(servers).map(CancelCrash).collect(),
        Kill(servers) => fewer_servers(servers).map(Kill).collect(),
        Restart(servers) => fewer_servers(servers).map(Restart).collect(),
        RestartWithoutWait(servers) => fewer_servers(servers).map(RestartWithoutWait).collect(),
        Pause(servers) => fewer_servers(servers).map(Pause).collect(),
        Resume(servers) => fewer_servers(servers).map(Resume).collect(),
        CrashAt(server, trigger) => {
            let mut simpler = vec![Crash((*server).into())];
            if let CrashTrigger::Sends { kind, to, is_before: true } = trigger {
                let after = CrashTrigger::Sends { kind: kind.clone(), to: to.clone(), is_before: false };
                simpler.push(CrashAt(*server, after));
            }
            simpler
        }
        Disk(servers, fault) => match fault {
            DiskFault::Slow { by } => shorter(*by).map(|by| Disk(servers.clone(), DiskFault::Slow { by })).collect(),
            DiskFault::Lie
            | DiskFault::Torn
            | DiskFault::Flip { .. }
            | DiskFault::Fail(_)
            | DiskFault::Full
            | DiskFault::Wipe
            | DiskFault::Heal => Vec::new(),
        },
        Nominate(_) | Clock(..) => Vec::new(),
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
    let fewer = |end: &SelectedNodes| match end {
        SelectedNodes::Any => Vec::new(),
        SelectedNodes::Only(nodes) => without_each(nodes).map(SelectedNodes::Only).collect(),
    };
    let senders = fewer(&links.from).into_iter().map(|from| SelectedLinks { from, ..links.clone() });
    senders.chain(fewer(&links.to).into_iter().map(|to| SelectedLinks { to, ..links.clone() }))
}

fn fewer_servers(servers: &SelectedServers) -> impl Iterator<Item = SelectedServers> {
    let listed: &[NodeName] = match servers {
        SelectedServers::All => &[],
        SelectedServers::Only(servers) => servers,
    };
    without_each(listed).map(SelectedServers::Only)
}

/// Returns the lists that lack one node each. A single node stays.
fn without_each(nodes: &[NodeName]) -> impl Iterator<Item = Vec<NodeName>> {
    let removable = if nodes.len() > 1 { nodes.len() } else { 0 };
    (0..removable).map(|index| [&nodes[..index], &nodes[index + 1..]].concat())
}

/// Returns the actions that make each server the leader. There are none if the first action starts no cluster.
fn nominations(actions: &[Action]) -> Vec<[Action; 2]> {
    let Some(Action::Setup(SetupAction::Cluster(cluster))) = actions.first() else { return Vec::new() };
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
    use LinkAction::{
        Cut, Delay, Deliver, DeliverNext, Drop, DropNext, Duplicate, DuplicateNext, Hold, HoldNext, Loss, Mend,
        Release, Reset, ResetConnections,
    };
    let Action::Link(action) = action else { return false };
    match action {
        Delay { .. } | Hold(_) | HoldNext(_) | Deliver(_) | DeliverNext { .. } | Release(_) => true,
        Cut(_)
        | Mend(_)
        | Drop(_)
        | DropNext(_)
        | Loss { .. }
        | Duplicate { .. }
        | DuplicateNext { .. }
        | ResetConnections(_)
        | Reset => false,
    }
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
    let alone = |fault: &Action| {
        let is_instant = matches!(fault, Action::Server(ServerAction::Kill(_) | ServerAction::Crash(_)));
        let duration = (!is_instant).then_some(Action::Wait(Span::seconds(2)));
        [Action::Wait(Span::seconds(1)), fault.clone()].into_iter().chain(duration).collect::<Vec<_>>()
    };
    faults.into_iter().map(alone).filter(|single| single.len() < actions.len()).collect()
}

/// Returns whether the command of an action can inject a fault. Its values are ignored, so `loss * * 0%` counts. The
/// disk faults of programs matter only together with a crash.
fn may_be_fault(action: &Action) -> bool {
    use LinkAction::{
        Cut, Delay, Deliver, DeliverNext, Drop, DropNext, Duplicate, DuplicateNext, Hold, HoldNext, Loss, Mend,
        Release, Reset, ResetConnections,
    };
    use ServerAction::{
        CancelCrash, Clock, Crash, CrashAt, Disk, Kill, Nominate, Pause, Restart, RestartWithoutWait, Resume,
    };
    match action {
        Action::Link(Cut(_) | Drop(_) | DropNext(_) | Hold(_) | HoldNext(_) | ResetConnections(_))
        | Action::Link(Loss { .. } | Duplicate { .. } | DuplicateNext { .. } | Delay { .. })
        | Action::Server(Crash(_) | CrashAt(..) | Kill(_) | Pause(_) | Nominate(_) | Clock(..)) => true,
        Action::Link(Mend(_) | Deliver(_) | DeliverNext { .. } | Release(_) | Reset)
        | Action::Server(CancelCrash(_) | Restart(_) | RestartWithoutWait(_) | Resume(_) | Disk(..))
        | Action::Setup(_)
        | Action::Wait(_)
        | Action::Client(_)
        | Action::Check(_)
        | Action::User(_) => false,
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
        let Action::Client(action) = action else { continue };
        let operation = match action {
            ClientAction::Call(operation) => operation,
            ClientAction::Async { number, operation } => {
                renumber(number, &mut operations);
                operation
            }
            ClientAction::Join { .. } | ClientAction::Connect { .. } => continue,
        };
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

    fn simpler(line: &str) -> Vec<String> {
        simpler_actions(&Action::parse(line)).concat().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn options_numbers_and_nodes_are_taken_away() {
        assert_eq!(simpler("cluster servers=2 prevote=off"), ["cluster servers=1 prevote=off", "cluster servers=2"]);
        assert_eq!(simpler("cut s1 -> s2,s3"), ["cut s1 -> s3", "cut s1 -> s2"]);
        assert_eq!(simpler("wait 4ms"), ["wait 1ms", "wait 2ms"]);
        assert_eq!(simpler("duplicate * * 30% after 2ms"), ["duplicate * * 30%", "duplicate * * 30% after 1ms"]);
        assert_eq!(simpler("crash s1 when sends a to * before"), ["crash s1", "crash s1 when sends a to *"]);
        assert_eq!(simpler("async o2 = cas c1 x v1 v2"), ["cas c1 x v1 v2", "async o2 = put c1 x v2"]);
        assert_eq!(simpler("workload lin-kv rate=1 time=16s"), [""; 0], "the time follows the faults");
    }

    #[test]
    fn operations_and_values_are_numbered_from_one() {
        let actions =
            Action::parse_script("async o7 = put c1 x v7\ncas c2 x v7 v12\nasync o13 = get c1 x\ndrop v9 * *\n");
        assert_eq!(
            script_of(&renumbered(&actions)),
            "async o1 = put c1 x v1\ncas c2 x v1 v2\nasync o2 = get c1 x\ndrop v9 * *\n"
        );
    }
}
