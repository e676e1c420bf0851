//! The faults that a nemesis draws. Each is one action, or a few, and aims at what is happening when it is drawn.
//!
//! No fault knows a protocol: message types come from the run.
//!
//! Each public function has a row in [the table](super::table). A fault that lasts until it is healed uses
//! [`Testbed::inject`].
//!
//! Deliberately missing: disks that lie, after which no check could blame the servers.

use std::sync::Arc;

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::{ClockFault, DiskFault};
use splitbrain_orchestrator::SimulatedCluster;
use splitbrain_proxy::is_between_clients;

use crate::action::{CrashTrigger, LinkAction, SelectedLinks, SelectedMessages, SelectedNodes, ServerAction};
use crate::nemesis::testbed::{MAX_DELAY, Testbed};
use crate::run::live::RunEnd;
use crate::run::traffic::{MessageHeader, TypeIndex};
use crate::switches::ScheduleFault::{
    Crashes, Delays, Duplicates, FullDisks, Losses, Nominations, TornWrites, WipedDisks,
};

/// The longest delay of a link between programs that talk TCP or UDP.
const PACKET_DELAY: Span = Span::milliseconds(300);

const SLOW_CLOCK: ClockFault = ClockFault::Rate { rate: ClockRate(ClockRate::TRUE.0 / 10) };
pub const FAST_CLOCK: ClockFault = ClockFault::Rate { rate: ClockRate(ClockRate::TRUE.0 * 4) };

/// Messages that will probably be sent soon. `None` stands for any.
struct Aim {
    kind: Option<Arc<str>>,
    from: Option<NodeName>,
    to: Option<NodeName>,
}

impl From<Aim> for SelectedMessages {
    fn from(Aim { kind, from, to }: Aim) -> Self {
        Self { kind, links: SelectedLinks::one_way(one_or_all(from), one_or_all(to)) }
    }
}

fn one_or_all(node: Option<NodeName>) -> SelectedNodes {
    node.map_or(SelectedNodes::All, SelectedNodes::from)
}

/// Draws the messages that a fault aims at.
fn aim(testbed: &mut Testbed<'_>) -> Aim {
    type Way = fn(&mut Testbed<'_>) -> Aim;
    let ways: [(u64, Way); 4] = [(4, reaction), (3, like_focus), (3, any_type), (2, answers)];
    testbed.rng.weighted(&ways)(testbed)
}

/// Aims at what the recipient of the focus will probably send in its step.
fn reaction(testbed: &mut Testbed<'_>) -> Aim {
    let Some(focus) = testbed.focus.filter(|focus| focus.to.is_server()) else { return any_type(testbed) };
    let reaction = testbed.rng.any_of(&testbed.traffic.reactions(focus.kind));
    let is_answer = reaction.is_none_or(|reaction| reaction.is_answer);
    let to = if is_answer { focus.from } else { testbed.other_server(focus.to) };
    around_link(testbed, reaction.map(|reaction| reaction.kind), focus.to, to)
}

fn like_focus(testbed: &mut Testbed<'_>) -> Aim {
    let Some(MessageHeader { from, to, kind }) = testbed.focus else { return any_type(testbed) };
    around_link(testbed, Some(kind), from, to)
}

/// Aims at any type that the run has seen, however rare its messages are.
fn any_type(testbed: &mut Testbed<'_>) -> Aim {
    let (from, types) = (testbed.draw_target_server(), testbed.traffic.types());
    let kind = if types > 0 { Some(testbed.rng.index(types)) } else { None };
    let to = testbed.other_server(from);
    around_link(testbed, kind, from, to)
}

/// Aims at a type on a link, on all links of its sender, or on all links of its recipient.
fn around_link(testbed: &mut Testbed<'_>, kind: Option<TypeIndex>, from: NodeName, to: NodeName) -> Aim {
    let (from, to) =
        testbed.rng.weighted(&[(2, (Some(from), Some(to))), (2, (Some(from), None)), (1, (None, Some(to)))]);
    Aim { kind: kind.and_then(|kind| testbed.type_name(kind)), from, to }
}

/// Aims at a type that has been an answer, to a server that will probably ask for one.
fn answers(testbed: &mut Testbed<'_>) -> Aim {
    let kinds: Vec<_> =
        (0..testbed.traffic.types()).filter(|kind| !testbed.traffic.questions(*kind).is_empty()).collect();
    let (kind, to) = (testbed.rng.any_of(&kinds), testbed.draw_target_server());
    let other = testbed.other_server(to);
    let from = if testbed.rng.one_in(2) { Some(other) } else { None };
    Aim { kind: kind.and_then(|kind| testbed.type_name(kind)), from, to: Some(to) }
}

pub fn drop_messages(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let messages = aim(testbed).into();
    let fault = if testbed.rng.one_in(2) { LinkAction::DropNext(messages) } else { LinkAction::Drop(messages) };
    testbed.inject(fault)
}

/// A single message that is held stays so until the nemesis releases it, at another moment.
pub fn hold_messages(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let messages = aim(testbed).into();
    let fault = if testbed.rng.one_in(2) { LinkAction::HoldNext(messages) } else { LinkAction::Hold(messages) };
    testbed.inject(fault)
}

/// The copy arrives within the round of its message, some rounds later, or after timeouts.
pub fn duplicate_message(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let (aim, timeout) = (aim(testbed), testbed.timeout);
    let longest = testbed.rng.one_of(&[4, 30, 3 * timeout.0 / 1_000]);
    let lag = Span::milliseconds(1 + testbed.rng.below(longest));
    testbed.perform(LinkAction::DuplicateNext { messages: aim.into(), lag: Some(lag) })
}

/// Separates a server, or up to half of them, from all or some others, in both directions or in one.
pub fn partition(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    // Healing first moves the partition, so that consecutive majorities have few servers in common.
    if testbed.rng.one_in(2) {
        heal_active_faults(testbed)?;
    }
    let first = testbed.draw_target_server();
    partition_around(testbed, first)
}

pub(super) fn heal_active_faults(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    for heal in std::mem::take(&mut testbed.pending_heals) {
        testbed.perform(heal)?;
    }
    Ok(())
}

fn partition_around(testbed: &mut Testbed<'_>, first: NodeName) -> Result<(), RunEnd> {
    let mut side = vec![first];
    while (side.len() + 1) * 2 <= testbed.target.servers.len() && testbed.rng.one_in(2) {
        let more = testbed.servers_with(|_, server| !side.contains(&server));
        side.push(testbed.rng.one_of(&more));
    }
    let mut rest = testbed.servers_with(|_, server| !side.contains(&server));
    if testbed.rng.one_in(5) {
        rest = vec![testbed.rng.one_of(&rest)];
    }
    // A client that stays with a deposed leader keeps giving it work.
    for client in testbed.target.client_hosts.clone() {
        match testbed.rng.below(4) {
            0 => side.push(client),
            1 => rest.push(client),
            _ => {}
        }
    }
    let (from, to, is_one_way) =
        testbed.rng.weighted(&[(4, (&side, &rest, false)), (1, (&side, &rest, true)), (1, (&rest, &side, true))]);
    let links = SelectedLinks { from: from.clone().into(), to: to.clone().into(), is_one_way };
    // A cut loses what is in flight, and a hold keeps it for later, as a connection of TCP does.
    let has_late_messages = testbed.cluster().held_messages().any(|message| message.to == first);
    if may_hold(testbed) && (testbed.rng.one_in(3) || has_late_messages && !testbed.rng.one_in(4)) {
        testbed.inject(LinkAction::Hold(links.into()))
    } else {
        testbed.inject(LinkAction::Cut(links))
    }
}

fn may_hold(testbed: &Testbed<'_>) -> bool {
    !testbed.target.has_packets && testbed.draws(Delays)
}

/// Lets all links between servers lose, repeat or reorder messages at random, or slows down some.
pub fn disturb_links(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let kinds = if testbed.target.has_packets { 2 } else { 4 };
    let (kind, fault) = match testbed.rng.below(kinds) {
        0 => (Losses, LinkAction::Loss { percent: testbed.rng.one_of(&[5, 30]) }),
        1 => {
            // Programs that talk TCP are told of no timeouts.
            let delay = if testbed.target.has_packets { PACKET_DELAY } else { MAX_DELAY };
            let delay = testbed.rng.one_of(&[Span::milliseconds(5), delay]);
            (Delays, LinkAction::Delay { nodes: server.into(), delay, jitter: None })
        }
        2 => {
            let (delay, jitter) = (Span::milliseconds(5), Some(Span::milliseconds(4)));
            (Delays, LinkAction::Delay { nodes: SelectedNodes::All, delay, jitter })
        }
        _ => {
            let lag = Span::milliseconds(testbed.rng.one_of(&[3, 50]));
            (Duplicates, LinkAction::Duplicate { percent: 30, lag: Some(lag) })
        }
    };
    if testbed.draws(kind) { testbed.inject(fault) } else { Ok(()) }
}

/// Cuts a client off from one server or from all, or slows down its links. A cut towards the client loses only the
/// responses, so that it repeats requests which have taken effect.
pub fn disturb_client(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let hosts = &testbed.target.client_hosts;
    let busy = testbed.focus.and_then(|focus| [focus.from, focus.to].into_iter().find(|node| hosts.contains(node)));
    let client = busy.unwrap_or_else(|| testbed.rng.one_of(hosts));
    let servers =
        if testbed.rng.one_in(2) { vec![testbed.draw_target_server()] } else { testbed.target.servers.clone() };
    let fault = match testbed.rng.below(6) {
        0 => LinkAction::Delay { nodes: client.into(), delay: PACKET_DELAY, jitter: None },
        1 => LinkAction::Cut(SelectedLinks::one_way(client, servers)),
        2 | 3 => LinkAction::Cut(SelectedLinks::one_way(servers, client)),
        _ => LinkAction::Cut(SelectedLinks::both_ways(client, servers)),
    };
    testbed.inject(fault)
}

/// Resets the connections between two nodes. A packet in flight is mostly the target: its sender cannot tell whether it
/// has arrived, and it may be the only acknowledgment of a request.
pub fn reset_connections(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let mut pairs = Vec::from_iter(testbed.cluster().connected_nodes());
    // A search targets the links of servers.
    pairs.retain(|pair| pair.0 != pair.1 && !is_between_clients(*pair));
    let busy = testbed.focus.map(|focus| (focus.from.min(focus.to), focus.from.max(focus.to)));
    let busy = busy.filter(|pair| pairs.contains(pair) && !testbed.rng.one_in(4));
    let Some((one, other)) = busy.or_else(|| testbed.rng.any_of(&pairs)) else { return Ok(()) };
    testbed.perform(LinkAction::ResetConnections(SelectedLinks::both_ways(one, other)))
}

/// Draws the action that ends servers at once. Only the disks of state machines know what a crash loses.
fn draw_crash_or_kill(testbed: &mut Testbed<'_>) -> fn(SelectedNodes) -> ServerAction {
    if testbed.target.machines.is_some() && !testbed.rng.one_in(8) { ServerAction::Crash } else { ServerAction::Kill }
}

/// The crash is not [injected](Testbed::inject): the nemesis finds dead servers in the cluster, however they died.
pub fn crash_server(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let (crash, server) = (draw_crash_or_kill(testbed), testbed.draw_target_server());
    if testbed.cluster().is_alive(server) {
        testbed.perform(crash(server.into()))?;
    }
    if testbed.rng.one_in(2) { testbed.restart(server.into()) } else { Ok(()) }
}

/// Crashes all servers at once. One of them may stay down, so that the others go on without what it knows.
pub fn crash_all_servers(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let (crash, last) = (draw_crash_or_kill(testbed), testbed.draw_target_server());
    let others = testbed.servers_with(|_, server| server != last);
    let restarted =
        if others.is_empty() || testbed.rng.one_in(2) { SelectedNodes::All } else { SelectedNodes::Only(others) };
    testbed.perform(crash(SelectedNodes::All))?;
    testbed.restart(restarted)
}

pub fn pause(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.inject(ServerAction::Pause(server.into()))
}

/// Lets a server lose its power between two outputs: at a message, or between a write and its sync.
pub fn crash_within_step(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let Aim { kind, from, to } = aim(testbed);
    let server = from.filter(|from| from.is_server()).unwrap_or_else(|| testbed.draw_target_server());
    let trigger = match kind {
        Some(kind) if !testbed.rng.one_in(3) => {
            let to = one_or_all(to.filter(|to| *to != server));
            CrashTrigger::Sends { kind, to, is_before: testbed.rng.one_in(4) }
        }
        Some(_) | None => CrashTrigger::AfterOutputs(1 + testbed.rng.below(4)),
    };
    testbed.perform(ServerAction::CrashAt(server, trigger))
}

pub fn change_clock(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let ahead = ClockFault::Jump { offset: Offset::Ahead(Span::seconds(1)) };
    let back = ClockFault::Jump { offset: Offset::Back(Span::seconds(5)) };
    let fault = testbed.rng.one_of(&[ahead, ahead, back, SLOW_CLOCK, SLOW_CLOCK, SLOW_CLOCK, FAST_CLOCK]);
    let action = ServerAction::Clock(server, fault);
    match fault {
        ClockFault::Jump { offset: Offset::Ahead(_) } => testbed.perform(action),
        ClockFault::Jump { offset: Offset::Back(_) } if testbed.cluster().has_shifted_timers(server) => Ok(()),
        ClockFault::Jump { offset: Offset::Back(_) } | ClockFault::Rate { .. } => testbed.inject(action),
    }
}

/// Messages that leave early are then ahead of the disk for some rounds, and a crash loses what they have reported.
pub fn slow_down_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.perform(ServerAction::Disk(server.into(), DiskFault::Slow { by: MAX_DELAY }))
}

pub fn break_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let is_full = testbed.rng.one_in(3);
    if !testbed.draws(if is_full { FullDisks } else { TornWrites }) {
        return Ok(());
    }
    if is_full {
        return testbed.inject(ServerAction::Disk(server.into(), DiskFault::Full));
    }
    // Only an append that was not synced can be torn, and an append is the first output of its step.
    testbed.perform(ServerAction::Disk(server.into(), DiskFault::Torn))?;
    testbed.perform(ServerAction::CrashAt(server, CrashTrigger::AfterFirstOutput))
}

/// Only one server ever loses its disk, because a majority has to keep theirs.
pub fn wipe_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if testbed.target.servers.len() < 3 || !testbed.draws(WipedDisks) {
        return Ok(());
    }
    let lost = testbed.servers_with(SimulatedCluster::has_damaged_disk);
    let server = lost.first().copied().unwrap_or_else(|| testbed.draw_target_server());
    testbed.perform(ServerAction::Crash(server.into()))?;
    testbed.perform(ServerAction::Disk(server.into(), DiskFault::Wipe))?;
    testbed.perform(ServerAction::Restart(server.into()))
}

pub fn nominate(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let leader = testbed.cluster().leader();
    let others = testbed.servers_with(|cluster, server| cluster.is_alive(server) && Some(server) != leader);
    let Some(server) = testbed.rng.any_of(&others) else { return Ok(()) };
    // A server that has just started knows no leader, and need not wait until it misses one.
    if testbed.rng.one_in(3) && testbed.draws(Crashes) {
        testbed.perform(ServerAction::Crash(server.into()))?;
        testbed.perform(ServerAction::Restart(server.into()))?;
    }
    testbed.perform(ServerAction::Nominate(server))
}

/// Separates the leader from others, in place of earlier faults, and nominates another server. A round that the leader
/// has begun reaches only a part of the servers.
pub fn depose(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if let Some(leader) = testbed.current_leader() {
        heal_active_faults(testbed)?;
        if may_hold(testbed) && testbed.rng.one_in(3) {
            withhold_answers(testbed, leader)?;
        }
        partition_around(testbed, leader)?;
    }
    if testbed.target.has_consensus && testbed.draws(Nominations) { nominate(testbed) } else { Ok(()) }
}

/// Holds what other servers send to this one, until there is some of it. These messages are old when they arrive.
fn withhold_answers(testbed: &mut Testbed<'_>, server: NodeName) -> Result<(), RunEnd> {
    let links = SelectedLinks::one_way(testbed.servers_with(|_, other| other != server), server);
    testbed.inject(LinkAction::Hold(links.into()))?;
    let mut has_any = |cluster: &SimulatedCluster| cluster.held_messages().any(|message| message.to == server);
    testbed.run.wait_until(testbed.timeout, &mut has_any)
}
