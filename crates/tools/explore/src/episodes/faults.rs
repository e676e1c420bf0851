//! The faults of episodes. Their order and weights decide what each seed draws.

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::{ClockFault, DiskAccess, DiskFault};

use crate::action::{CrashTrigger, LinkAction, SelectedLinks, SelectedNodes, ServerAction};
use crate::episodes::restarts::{bounce, end};
use crate::episodes::stage::{Halt, Injector, MILLISECOND, SLOW_SYNC, Stage, two_digits};
use crate::nemesis::table::{
    CLOCKS, DATA_LOSS, DISKS, DRIFT, FaultKind, NETWORK, PACKETS, POWER, PROCESSES, RESETS, STOPS, always,
    has_client_hosts, has_links,
};
use crate::nemesis::testbed::ClusterShape;

/// With its jitter, a longer delay would lengthen the timeouts of clients in a saved script, but not in the search.
const MAX_DELAY: Span = Span::milliseconds(250);
/// The farthest jump of a date.
const MAX_JUMP: Span = Span::seconds(3_600);

/// A fault that aims at one server.
struct EpisodeFault {
    injector: Injector,
    weight: u64,
    kind: &'static FaultKind,
    applies_to: fn(&ClusterShape) -> bool,
    effect: Effect,
}

/// What a fault does to its target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It keeps its state, but the others hear nothing from it.
    Silences,
    DiskError,
    Other,
}

static FAULTS: &[EpisodeFault] = &[
    row(isolate, 10, &NETWORK, has_links).with(Effect::Silences),
    row(cut_some_links, 9, &NETWORK, has_links),
    row(cut_client, 5, &NETWORK, has_client_hosts),
    row(lose_packets, 2, &NETWORK, has_peers),
    row(delay_links, 3, &NETWORK, has_peers),
    row(hold_links, 8, &PACKETS, has_peers),
    row(reset_connections, 6, &RESETS, has_connections),
    row(kill, 6, &PROCESSES, always),
    row(kill_all, 3, &PROCESSES, has_links),
    row(pause, 5, &PROCESSES, always).with(Effect::Silences),
    row(stop, 8, &STOPS, |shape| shape.has_packets),
    row(crash, 5, &POWER, always),
    row(crash_all, 8, &POWER, always),
    row(crash_at_call, 5, &POWER, always),
    row(fill_disk, 2, &DISKS, always).with(Effect::DiskError),
    row(fail_disk, 8, &DISKS, always).with(Effect::DiskError),
    row(stall_disk, 4, &DISKS, always),
    row(jump_clock, 7, &CLOCKS, always),
    row(drift_clock, 5, &DRIFT, always),
    row(lose_data, 3, &DATA_LOSS, always),
];

const fn row(
    injector: Injector,
    weight: u64,
    kind: &'static FaultKind,
    applies_to: fn(&ClusterShape) -> bool,
) -> EpisodeFault {
    EpisodeFault { injector, weight, kind, applies_to, effect: Effect::Other }
}

fn has_peers(shape: &ClusterShape) -> bool {
    has_links(shape) || has_client_hosts(shape)
}

fn has_connections(shape: &ClusterShape) -> bool {
    shape.has_packets && has_peers(shape)
}

impl EpisodeFault {
    const fn with(self, effect: Effect) -> Self {
        Self { effect, ..self }
    }
}

/// The faults of one window, with their weights.
pub struct FaultDeck(Vec<(u64, &'static EpisodeFault)>);

impl FaultDeck {
    /// Returns the faults that a search may draw, if there are any. Seeds favor different ones.
    pub fn new(stage: &mut Stage<'_>) -> Option<Self> {
        let mut faults = Vec::new();
        for fault in FAULTS.iter().filter(|fault| stage.kinds.contains(fault.kind) && (fault.applies_to)(stage.shape)) {
            faults.push((fault.weight * stage.rng.one_of(&[16, 32, 64]), fault));
        }
        (!faults.is_empty()).then_some(Self(faults))
    }

    /// Injects a fault with a wanted effect, or any fault if the search has none. Each fault becomes less likely with
    /// use, because runs are expensive and a few of them must cover all faults.
    pub fn strike(
        &mut self,
        stage: &mut Stage<'_>,
        target: NodeName,
        is_wanted: fn(Effect) -> bool,
    ) -> Result<(), Halt> {
        let has_wanted = self.0.iter().any(|(_, fault)| is_wanted(fault.effect));
        let wanted = self.0.iter().enumerate().filter(|(_, (_, fault))| !has_wanted || is_wanted(fault.effect));
        let weights: Vec<_> = wanted.map(|(index, (weight, _))| (*weight, index)).collect();
        let (weight, fault) = &mut self.0[stage.rng.weighted(&weights)];
        *weight = weight.div_ceil(2);
        (fault.injector)(stage, target)
    }
}

/// Draws the speeds of links and disks for a whole window. Slow ones widen the gaps in which faults do harm.
pub fn draw_environment(stage: &mut Stage<'_>) -> Result<(), Halt> {
    let slow = Span(stage.scale.0 / 100).min(Span::milliseconds(10));
    if has_peers(stage.shape)
        && (stage.kinds.contains(&NETWORK) || stage.kinds.contains(&PACKETS))
        && stage.rng.one_in(3)
    {
        stage.latency = stage.draw_time(MILLISECOND.times(2), slow);
        let jitter = (stage.kinds.contains(&PACKETS) && stage.rng.one_in(2)).then_some(stage.latency);
        stage.perform(LinkAction::Delay { nodes: SelectedNodes::All, delay: stage.latency, jitter })?;
    }
    if has_peers(stage.shape) && stage.kinds.contains(&PACKETS) {
        if stage.shape.has_packets && stage.rng.one_in(3) {
            let megabits = stage.rng.one_of(&[2, 10, 100]);
            stage.run.count("segmented networks");
            stage.perform(LinkAction::Rate { megabits })?;
        }
        if stage.rng.one_in(10) {
            let lag = Some(stage.draw_time(MILLISECOND, stage.scale.times(2)));
            stage.perform(LinkAction::Duplicate { percent: 10, lag })?;
        }
    }
    if stage.kinds.contains(&POWER) && stage.rng.one_in(3) {
        let by = stage.draw_time(MILLISECOND.times(2), slow);
        stage.perform(ServerAction::Disk(SelectedNodes::All, DiskFault::Slow { by }))?;
        stage.latency = stage.latency.max(by);
    }
    // A short burst must still get some of its responses.
    if let Some(load) = &mut stage.load {
        load.busy_rate = load.busy_rate.min(two_digits(500_000_000 / stage.latency.0));
    }
    Ok(())
}

/// Lets time pass during syncs, so that a fault can come between the steps of a write.
pub fn slow_down_syncs(stage: &mut Stage<'_>, servers: SelectedNodes) -> Result<(), Halt> {
    if !stage.kinds.contains(&POWER) {
        return Ok(());
    }
    stage.inject(ServerAction::Disk(servers, DiskFault::Slow { by: SLOW_SYNC }))
}

/// Makes a server unreachable for the others, and may send requests that get stuck in it.
pub fn silence(stage: &mut Stage<'_>, target: NodeName, sends_requests: bool) -> Result<(), Halt> {
    let others = stage.others(target);
    let links = SelectedLinks::both_ways(target, others.clone());
    match stage.rng.below(12) {
        0 if stage.kinds.contains(&PROCESSES) => pause(stage, target)?,
        1 | 2 if stage.kinds.contains(&PACKETS) => stage.inject(LinkAction::Hold(links.into()))?,
        // The responses to its last requests will arrive after the failover.
        3..=5 if stage.kinds.contains(&PACKETS) => {
            stage.inject(LinkAction::Hold(SelectedLinks::one_way(others.clone(), target).into()))?;
            if sends_requests {
                stage.send_rounds(1)?;
                stage.drain()?;
            }
            let time = stage.draw_time(Span(stage.scale.0 / 6), Span(stage.scale.0 / 2));
            stage.wait(time)?;
            stage.inject(LinkAction::Hold(SelectedLinks::one_way(target, others).into()))?;
        }
        _ => {
            isolate(stage, target)?;
            if stage.rng.one_in(if sends_requests { 5 } else { 2 }) {
                stage.reset_connections(&links)?;
            }
        }
    }
    if sends_requests {
        stage.address(&[target]);
        stage.send_rounds(2)?;
    }
    Ok(())
}

/// Holds what a server sends to a peer, or what it gets from all. Returns these links.
pub fn hold_one_direction(stage: &mut Stage<'_>, target: NodeName) -> Result<SelectedLinks, Halt> {
    let others = stage.others(target);
    let links = if stage.rng.one_in(3) {
        SelectedLinks::one_way(others, target)
    } else {
        SelectedLinks::one_way(target, stage.rng.one_of(&others))
    };
    stage.inject(LinkAction::Hold(links.clone().into()))?;
    Ok(links)
}

/// Only a jump beyond the limit for the recovery shows a timer that waits for the date.
fn draw_jump(stage: &mut Stage<'_>) -> Span {
    if stage.rng.one_in(2) { MAX_JUMP } else { stage.draw_time(stage.scale, MAX_JUMP).min(MAX_JUMP) }
}

/// Sets the date of a server back and that of the others ahead, so that they disagree about its lease.
pub fn skew_clocks(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let distance = draw_jump(stage);
    for &server in &stage.shape.servers {
        let offset = if server == target { Offset::Back(distance) } else { Offset::Ahead(distance) };
        stage.inject(ServerAction::Clock(server, ClockFault::Jump { offset }))?;
    }
    Ok(())
}

fn isolate(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let (mut minority, mut majority) = (vec![target], stage.shape.peers(target));
    while minority.len() + 2 < majority.len() && stage.rng.one_in(2) {
        minority.push(majority.remove(stage.rng.index(majority.len())));
    }
    let mut rest = stage.others(target);
    rest.retain(|server| !minority.contains(server));
    stage.inject(LinkAction::Cut(SelectedLinks::both_ways(minority, rest)))
}

/// Draws the links between a server and one or all of these nodes, in one or both directions.
fn draw_links(stage: &mut Stage<'_>, target: NodeName, peers: Vec<NodeName>) -> SelectedLinks {
    let peers = if stage.rng.one_in(3) { peers } else { vec![stage.rng.one_of(&peers)] };
    match stage.rng.below(3) {
        0 => SelectedLinks::one_way(target, peers),
        1 => SelectedLinks::one_way(peers, target),
        _ => SelectedLinks::both_ways(target, peers),
    }
}

fn draw_any_links(stage: &mut Stage<'_>, target: NodeName) -> SelectedLinks {
    draw_links(stage, target, [stage.others(target), stage.shape.client_hosts.clone()].concat())
}

fn cut_some_links(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let links = draw_links(stage, target, stage.others(target));
    stage.inject(LinkAction::Cut(links))
}

fn cut_client(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let client = stage.rng.one_of(&stage.shape.client_hosts);
    let servers = if stage.rng.one_in(2) { vec![target] } else { stage.shape.servers.clone() };
    stage.inject(LinkAction::Cut(SelectedLinks::both_ways(client, servers)))
}

fn lose_packets(stage: &mut Stage<'_>, _: NodeName) -> Result<(), Halt> {
    let percent = stage.rng.one_of(&[5, 30]);
    stage.inject(LinkAction::Loss { percent })
}

fn delay_links(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let delay = stage.draw_time(Span::milliseconds(20), MAX_DELAY);
    stage.inject(LinkAction::Delay { nodes: target.into(), delay, jitter: None })
}

fn hold_links(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let links = draw_any_links(stage, target);
    stage.inject(LinkAction::Hold(links.into()))
}

fn reset_connections(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let links = draw_any_links(stage, target);
    // Requests take effect meanwhile, and their responses are lost with the connection.
    if stage.kinds.contains(&PACKETS) && stage.rng.one_in(2) {
        stage.perform(LinkAction::Hold(links.clone().into()))?;
        stage.send_rounds(3)?;
        stage.reset_connections(&links)?;
        return stage.perform(LinkAction::Release(links.into()));
    }
    // A flapping link finds what each connection leaks.
    for _ in 0..stage.rng.one_of(&[0, 0, 3, 20]) {
        stage.reset_connections(&links)?;
        stage.idle(Span(stage.scale.0 / 4))?;
    }
    stage.reset_connections(&links)
}

/// Ends servers. One time in four they return at once, while the messages of their last round are still in flight.
fn end_servers(stage: &mut Stage<'_>, ending: ServerAction) -> Result<(), Halt> {
    let servers = ending.targets().among(&stage.shape.servers);
    end(stage, ending)?;
    if servers.len() > 1 {
        // The others must manage without the one that returns last.
        let last = stage.rng.one_of(&servers);
        stage.restart(stage.others(last))
    } else if stage.rng.one_in(4) {
        stage.restart(servers)
    } else {
        Ok(())
    }
}

fn kill(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    end_servers(stage, ServerAction::Kill(target.into()))
}

fn kill_all(stage: &mut Stage<'_>, _: NodeName) -> Result<(), Halt> {
    end_servers(stage, ServerAction::Kill(SelectedNodes::All))
}

fn pause(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if stage.run.cluster().is_running(target) { stage.inject(ServerAction::Pause(target.into())) } else { Ok(()) }
}

fn stop(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if !stage.run.cluster().is_running(target) {
        return Ok(());
    }
    let servers = if stage.rng.one_in(4) { SelectedNodes::All } else { target.into() };
    let is_graceful = !stage.rng.one_in(4);
    end_servers(stage, ServerAction::Stop { servers, is_graceful })
}

fn crash(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    end_servers(stage, ServerAction::Crash(target.into()))
}

/// Half of the time the power fails during slow syncs, which finds responses that do not wait for theirs.
fn crash_all(stage: &mut Stage<'_>, _: NodeName) -> Result<(), Halt> {
    if stage.rng.one_in(2) {
        slow_down_syncs(stage, SelectedNodes::All)?;
        stage.await_requests_in_flight()?;
    }
    end_servers(stage, ServerAction::Crash(SelectedNodes::All))
}

/// For a server that is down, the calls are those of its recovery.
fn crash_at_call(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if stage.rng.one_in(3) && stage.run.cluster().is_alive(target) {
        stage.inject(ServerAction::Crash(target.into()))?;
    }
    let max = stage.rng.one_of(&[4, 16]);
    let calls = stage.rng.below(max);
    if stage.rng.one_in(2) {
        stage.perform(ServerAction::Disk(target.into(), DiskFault::Torn))?;
    }
    stage.inject(ServerAction::CrashAt(target, CrashTrigger::AfterCalls(calls)))?;
    stage.restart(vec![target])?;
    stage.wait_until(stage.time_for(40).min(stage.scale), &mut |cluster| !cluster.is_alive(target))
}

/// Draws the servers for a disk error. Replication hides what only one of them fails to write.
fn draw_disks(stage: &mut Stage<'_>, target: NodeName) -> Vec<NodeName> {
    if stage.rng.one_in(2) && stage.observer.stores_data(target) { vec![target] } else { stage.shape.servers.clone() }
}

fn fill_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let servers = draw_disks(stage, target);
    stage.inject(ServerAction::Disk(servers.into(), DiskFault::Full))?;
    stage.send_rounds(2)
}

fn fail_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let reads = 10 * u64::from(stage.may_fail_reads);
    let access = stage.rng.weighted(&[(3, DiskAccess::Writes), (3, DiskAccess::Syncs), (reads, DiskAccess::Reads)]);
    let servers = draw_disks(stage, target);
    // An error in its log ends most servers before they get to any other file.
    let is_for_files = access != DiskAccess::Reads && stage.rng.one_in(3);
    if is_for_files && let Some(files) = stage.observer.draw_files(&mut stage.rng, false) {
        for server in servers {
            stage.inject(ServerAction::FailFiles(server, access, files.clone()))?;
        }
        // Some files are written only after a start or an election.
        if stage.rng.one_in(2) {
            bounce(stage, vec![target])?;
            stage.await_write()?;
        }
        return stage.send_rounds(2);
    }
    stage.inject(ServerAction::Disk(servers.clone().into(), DiskFault::Fail(access)))?;
    // Most servers read only when they start.
    if access == DiskAccess::Reads {
        bounce(stage, servers.clone())?;
        stage.idle(stage.startup)?;
        if servers.iter().any(|server| stage.run.cluster().runs_program(*server)) {
            // One that has started all the same needs the others to show what it lacks.
            stage.heal_all()?;
            stage.await_write()?;
        }
    }
    stage.send_rounds(2)
}

/// Makes writes or syncs fail for some files that a compaction writes.
pub fn fail_compaction(stage: &mut Stage<'_>, servers: &[NodeName]) -> Result<(), Halt> {
    for &server in servers {
        let access = stage.rng.weighted(&[(2, DiskAccess::Writes), (1, DiskAccess::Syncs)]);
        if let Some(files) = stage.observer.draw_files(&mut stage.rng, true) {
            stage.inject(ServerAction::FailFiles(server, access, files))?;
        }
    }
    Ok(())
}

pub fn stall_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    // A sync in progress outlasts the heal, and must not reach the user's checks.
    let max = stage.scale.times(8).min(stage.time_left().map_or(Span::seconds(60), |left| Span(left.0 / 2)));
    // Only `load` keeps the timeouts of a workload independent of slow disks.
    let has_workload = stage.plan.actions().any(|action| action.workload_time().is_some());
    let max = if has_workload && stage.load.is_none() { max.min(MAX_DELAY) } else { max };
    let by = stage.draw_time(Span(max.0 / 5), max);
    stage.inject(ServerAction::Disk(target.into(), DiskFault::Slow { by }))?;
    stage.burst(10)
}

/// A wrong date matters most to a server that has to rely on its clock, because it hears from nobody.
fn jump_clock(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let distance = draw_jump(stage);
    let offset = if stage.rng.one_in(2) { Offset::Ahead(distance) } else { Offset::Back(distance) };
    stage.inject(ServerAction::Clock(target, ClockFault::Jump { offset }))?;
    maybe_isolate(stage, target)
}

fn drift_clock(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let rate = ClockRate(ClockRate::TRUE.0 / 10 * stage.rng.one_of(&[1, 5, 20, 100]));
    stage.inject(ServerAction::Clock(target, ClockFault::Rate { rate }))?;
    maybe_isolate(stage, target)
}

fn maybe_isolate(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if stage.kinds.contains(&NETWORK) && has_links(stage.shape) && stage.rng.one_in(2) {
        let any = stage.rng.one_of(&stage.shape.servers);
        let isolated = stage.rng.one_of(&[target, any]);
        isolate(stage, isolated)?;
    }
    Ok(())
}

/// Only one server of a run loses data, so that its replicas could restore it.
fn lose_data(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let cluster = stage.run.cluster();
    if !cluster.is_alive(target) || stage.others(target).iter().any(|other| cluster.has_damaged_disk(*other)) {
        return Ok(());
    }
    if stage.rng.one_in(2) {
        stage.inject(ServerAction::Disk(target.into(), DiskFault::Lie))?;
        stage.burst(20)?;
        return stage.inject(ServerAction::Crash(target.into()));
    }
    stage.kill(&[target])?;
    stage.inject(ServerAction::Disk(target.into(), DiskFault::Wipe))
}
