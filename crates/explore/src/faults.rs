//! The faults that a nemesis draws. Each is one command, or a few, and aims at what is happening when it is drawn.
//!
//! No fault knows a protocol: types of messages come from the run. To add a fault, add a row to [`FAULTS`]. The end
//! of a schedule must heal it: see `heal_all` in `schedule.rs`, and `recovery_commands` in `program.rs`.
//!
//! Deliberately missing: disks that lie, after which no check could blame the servers.

use std::fmt;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_sim::cluster::SimulatedCluster;

use crate::live::RunEnd;
use crate::plan::ScheduleFault::{
    self, Clocks, Crashes, Delays, Duplicates, FullDisks, Losses, Nominations, Partitions, Pauses, SlowDisks,
    TornWrites, WipedDisks,
};
use crate::testbed::{Feature, Testbed, listed};
use crate::traffic::{MessageHeader, TypeIndex};

/// A function that draws the details of a fault, and executes it.
pub type Fault = fn(&mut Testbed<'_>) -> Result<(), RunEnd>;

/// All faults, each with the feature that it needs, the kinds of which one must be switched on, and how often it is drawn
/// compared with the others. A function that executes further kinds asks for these itself.
pub const FAULTS: [(Feature, &[ScheduleFault], u64, Fault); 15] = [
    (Feature::TypedMessages, &[Losses], 8, drop_messages),
    (Feature::TypedMessages, &[Delays], 12, hold_messages),
    (Feature::TypedMessages, &[Duplicates], 6, duplicate_message),
    (Feature::Links, &[Partitions], 16, partition),
    (Feature::Links, &[Losses, Delays, Duplicates], 2, disturb_links),
    (Feature::Processes, &[Crashes], 8, crash_server),
    (Feature::Processes, &[Crashes], 2, crash_all_servers),
    (Feature::Processes, &[Pauses], 2, pause),
    (Feature::Machines, &[Crashes], 8, crash_within_step),
    (Feature::Machines, &[Clocks], 3, change_clock),
    (Feature::Machines, &[SlowDisks], 2, slow_down_disk),
    (Feature::Machines, &[Crashes], 1, break_disk),
    (Feature::Consensus, &[Crashes], 1, wipe_disk),
    (Feature::Consensus, &[Nominations], 12, nominate),
    (Feature::Links, &[Partitions], 12, depose),
];

/// The longest delay of a link, and of a disk. Together they stay below 50 ms, from where on timeouts would follow
/// them. Timeouts are fixed when nodes start, before the nemesis has chosen its faults.
const LONGEST_DELAY: Span = Span::milliseconds(20);

/// Messages that will probably be sent soon. `None` stands for any.
struct Aim {
    kind: Option<Rc<str>>,
    from: Option<NodeName>,
    to: Option<NodeName>,
}

/// Writes the messages as commands select them: `vote s1 -> *`.
impl fmt::Display for Aim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.kind.iter().try_for_each(|kind| write!(f, "{kind} "))?;
        write!(f, "{} -> {}", end(self.from), end(self.to))
    }
}

fn end(node: Option<NodeName>) -> String {
    node.map_or_else(|| "*".to_owned(), |node| node.to_string())
}

/// Draws the messages that a fault aims at.
fn aim(testbed: &mut Testbed<'_>) -> Aim {
    type Way = fn(&mut Testbed<'_>) -> Aim;
    let ways: [(u64, Way); 4] = [(4, reaction), (3, like_focus), (3, any_type), (2, answers)];
    testbed.dice.weighted(&ways)(testbed)
}

/// Aims at what the recipient of the focus will probably send in its step.
fn reaction(testbed: &mut Testbed<'_>) -> Aim {
    let Some(focus) = testbed.focus.filter(|focus| focus.to.is_server()) else { return any_type(testbed) };
    let reaction = testbed.dice.any_of(&testbed.traffic.reactions(focus.kind));
    let is_answer = reaction.is_none_or(|reaction| reaction.is_answer);
    let to = if is_answer { focus.from } else { testbed.other_server(focus.to) };
    around_link(testbed, reaction.map(|reaction| reaction.kind), (focus.to, to))
}

fn like_focus(testbed: &mut Testbed<'_>) -> Aim {
    let Some(MessageHeader { from, to, kind }) = testbed.focus else { return any_type(testbed) };
    around_link(testbed, Some(kind), (from, to))
}

/// Aims at any type that the run has seen, however rare its messages are.
fn any_type(testbed: &mut Testbed<'_>) -> Aim {
    let (from, types) = (testbed.draw_target_server(), testbed.traffic.types());
    let (kind, to) = ((types > 0).then(|| testbed.dice.index(types)), testbed.other_server(from));
    around_link(testbed, kind, (from, to))
}

/// Aims at a type on a link, on all links of its sender, or on all links of its recipient.
fn around_link(testbed: &mut Testbed<'_>, kind: Option<TypeIndex>, (from, to): (NodeName, NodeName)) -> Aim {
    let (from, to) =
        testbed.dice.weighted(&[(2, (Some(from), Some(to))), (2, (Some(from), None)), (1, (None, Some(to)))]);
    Aim { kind: kind.and_then(|kind| testbed.type_name(kind)), from, to }
}

/// Aims at a type that has been an answer, to a server that will probably ask for one.
fn answers(testbed: &mut Testbed<'_>) -> Aim {
    let kinds: Vec<_> =
        (0..testbed.traffic.types()).filter(|kind| !testbed.traffic.questions(*kind).is_empty()).collect();
    let (kind, to) = (testbed.dice.any_of(&kinds), testbed.draw_target_server());
    let from = Some(testbed.other_server(to)).filter(|_| testbed.dice.one_in(2));
    Aim { kind: kind.and_then(|kind| testbed.type_name(kind)), from, to: Some(to) }
}

fn drop_messages(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let aim = aim(testbed);
    if testbed.dice.one_in(2) {
        testbed.execute(&format!("drop next 1 {aim}"))
    } else {
        testbed.inject(&format!("drop {aim}"), format!("deliver {aim}"))
    }
}

/// A single message that is held stays so until the nemesis releases it, at another moment.
fn hold_messages(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let aim = aim(testbed);
    if testbed.dice.one_in(2) { testbed.execute(&format!("hold next 1 {aim}")) } else { testbed.hold(&aim) }
}

/// The copy arrives within the round of its message, some rounds later, or after timeouts.
fn duplicate_message(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let (aim, timeout) = (aim(testbed), testbed.target.timeout);
    let longest = testbed.dice.one_of(&[4, 30, 3 * timeout.0 / 1_000]);
    let lag = Span::milliseconds(1 + testbed.dice.below(longest));
    testbed.execute(&format!("duplicate next 1 {aim} 100% after {lag}"))
}

/// Separates a server, or up to half of them, from all or some others, in both directions or in one.
fn partition(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    // Healing first moves the partition, so that consecutive majorities have few servers in common.
    if testbed.dice.one_in(2) {
        heal_active_faults(testbed)?;
    }
    let first = testbed.draw_target_server();
    partition_around(testbed, first)
}

fn heal_active_faults(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let earlier = std::mem::take(&mut testbed.heal_commands);
    earlier.iter().try_for_each(|heal_command| testbed.execute(heal_command))
}

fn partition_around(testbed: &mut Testbed<'_>, first: NodeName) -> Result<(), RunEnd> {
    let mut side = vec![first];
    while (side.len() + 1) * 2 <= testbed.target.servers.len() && testbed.dice.one_in(2) {
        let more = testbed.servers_with(|_, server| !side.contains(&server));
        side.push(testbed.dice.one_of(&more));
    }
    let mut rest = testbed.servers_with(|_, server| !side.contains(&server));
    if testbed.dice.one_in(5) {
        rest = vec![testbed.dice.one_of(&rest)];
    }
    let (side, rest) = (listed(&side), listed(&rest));
    let (from, arrow, to) =
        testbed.dice.weighted(&[(4, (&side, " ", &rest)), (1, (&side, " -> ", &rest)), (1, (&rest, " -> ", &side))]);
    let links = format!("{from}{arrow}{to}");
    // A cut loses what is in flight, and a hold keeps it for later, as a connection of TCP does.
    let has_late_messages = testbed.cluster().held_messages().any(|message| message.to == first);
    if may_hold(testbed) && (testbed.dice.one_in(3) || has_late_messages && !testbed.dice.one_in(4)) {
        testbed.hold(&links)
    } else {
        testbed.cut(&links)
    }
}

fn may_hold(testbed: &Testbed<'_>) -> bool {
    testbed.has(Feature::TypedMessages) && testbed.draws(Delays)
}

/// Lets all links between servers lose, repeat or reorder messages by chance, or slows down some.
fn disturb_links(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let kinds = if testbed.has(Feature::TypedMessages) { 4 } else { 2 };
    let (kind, fault, heal_command) = match testbed.dice.below(kinds) {
        0 => (Losses, format!("loss * * {}%", testbed.dice.one_of(&[5, 30])), "loss * * 0%".to_owned()),
        1 => {
            // Programs that talk TCP are told of no timeouts.
            let delay = if testbed.has(Feature::TypedMessages) { LONGEST_DELAY } else { Span::milliseconds(300) };
            let delay = testbed.dice.one_of(&[Span::milliseconds(5), delay]);
            (Delays, format!("delay {server} * {delay}"), format!("delay {server} * 1ms"))
        }
        2 => (Delays, "delay * * 5ms jitter 4ms order any".to_owned(), "delay * * 1ms".to_owned()),
        _ => (
            Duplicates,
            format!("duplicate * * 30% after {}ms", testbed.dice.one_of(&[3, 50])),
            "duplicate * * 0%".to_owned(),
        ),
    };
    if testbed.draws(kind) { testbed.inject(&fault, heal_command) } else { Ok(()) }
}

/// Returns the command that ends servers at once. Only the disks of state machines know what a crash loses.
fn draw_crash_command(testbed: &mut Testbed<'_>) -> &'static str {
    if testbed.has(Feature::Machines) && !testbed.dice.one_in(8) { "crash" } else { "kill" }
}

fn crash_server(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let (crash, server) = (draw_crash_command(testbed), testbed.draw_target_server());
    if testbed.cluster().is_alive(server) {
        testbed.execute(&format!("{crash} {server}"))?;
    }
    if testbed.dice.one_in(2) { testbed.execute(&format!("restart {server}")) } else { Ok(()) }
}

/// Crashes all servers at once. One of them may stay down, so that the others go on without what it knows.
fn crash_all_servers(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let (crash, last) = (draw_crash_command(testbed), testbed.draw_target_server());
    let others = testbed.servers_with(|_, server| server != last);
    let restarted = if others.is_empty() || testbed.dice.one_in(2) { "all".to_owned() } else { listed(&others) };
    testbed.execute(&format!("{crash} all\nrestart {restarted}"))
}

fn pause(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.inject(&format!("pause {server}"), format!("resume {server}"))
}

/// Lets a server lose its power between two outputs: at a message, or between a write and its sync.
fn crash_within_step(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let Aim { kind, from, to } = aim(testbed);
    let server = from.filter(|from| from.is_server()).unwrap_or_else(|| testbed.draw_target_server());
    let point = match kind.filter(|_| !testbed.dice.one_in(3)) {
        Some(kind) => {
            let side = if testbed.dice.one_in(4) { " before" } else { "" };
            format!("when sends {kind} to {}{side}", end(to.filter(|to| *to != server)))
        }
        None => format!("after {} outputs", 1 + testbed.dice.below(4)),
    };
    testbed.execute(&format!("crash {server} {point}"))
}

fn change_clock(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    match testbed.dice.one_of(&["jump +1s", "jump +1s", "jump -5s", "rate 0.1", "rate 0.1", "rate 0.1", "rate 4"]) {
        "jump +1s" => testbed.execute(&format!("clock {server} jump +1s")),
        "jump -5s" if testbed.cluster().has_shifted_timers(server) => Ok(()),
        "jump -5s" => testbed.inject(&format!("clock {server} jump -5s"), format!("clock {server} jump +5s")),
        rate => testbed.inject(&format!("clock {server} {rate}"), format!("clock {server} rate 1")),
    }
}

/// Messages that leave early are then ahead of the disk for some rounds, and a crash loses what they have reported.
fn slow_down_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.execute(&format!("disk {server} slow {LONGEST_DELAY}"))
}

fn break_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    match if testbed.dice.one_in(3) { FullDisks } else { TornWrites } {
        kind if !testbed.draws(kind) => Ok(()),
        FullDisks => testbed.inject(&format!("disk {server} full"), format!("disk {server} heal")),
        // Only an append that was not synced can be torn, and an append is the first output of its step.
        _ => testbed.execute(&format!("disk {server} torn\ncrash {server} after 1 output")),
    }
}

/// Only one server ever loses its disk, because a majority has to keep theirs.
fn wipe_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if testbed.target.servers.len() < 3 || !testbed.draws(WipedDisks) {
        return Ok(());
    }
    let lost = testbed.servers_with(SimulatedCluster::has_damaged_disk);
    let server = lost.first().copied().unwrap_or_else(|| testbed.draw_target_server());
    testbed.execute(&format!("crash {server}\ndisk {server} wipe\nrestart {server}"))
}

fn nominate(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let leader = testbed.cluster().leader();
    let others = testbed.servers_with(|cluster, server| cluster.is_alive(server) && Some(server) != leader);
    let Some(server) = testbed.dice.any_of(&others) else { return Ok(()) };
    // A server that has just started knows no leader, and need not wait until it misses one.
    if testbed.dice.one_in(3) && testbed.draws(Crashes) {
        testbed.execute(&format!("crash {server}\nrestart {server}"))?;
    }
    testbed.execute(&format!("nominate {server}"))
}

/// Separates the leader from others, in place of earlier faults, and nominates another server. A round that the leader
/// has begun reaches only a part of the servers.
fn depose(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if let Some(leader) = testbed.current_leader() {
        heal_active_faults(testbed)?;
        if may_hold(testbed) && testbed.dice.one_in(3) {
            withhold_answers(testbed, leader)?;
        }
        partition_around(testbed, leader)?;
    }
    if testbed.has(Feature::Consensus) && testbed.draws(Nominations) { nominate(testbed) } else { Ok(()) }
}

/// Holds what other servers send to this one, until there is some of it. These messages are old when they arrive.
fn withhold_answers(testbed: &mut Testbed<'_>, server: NodeName) -> Result<(), RunEnd> {
    let links = format!("{} -> {server}", listed(&testbed.servers_with(|_, other| other != server)));
    testbed.hold(&links)?;
    let mut has_any = |cluster: &SimulatedCluster| cluster.held_messages().any(|message| message.to == server);
    testbed.run.wait_until(testbed.target.timeout, &mut has_any)
}
