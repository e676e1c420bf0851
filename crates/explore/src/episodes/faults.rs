//! The faults of episodes. Their order and weights decide what each seed draws.

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::{ClockFault, DiskAccess, DiskFault};

use crate::action::{CrashTrigger, LinkAction, SelectedLinks, SelectedNodes, ServerAction};
use crate::episodes::stage::{Halt, MILLISECOND, Stage};
use crate::nemesis::table::{
    CLOCKS, DATA_LOSS, DISKS, DRIFT, FaultKind, NETWORK, PACKETS, POWER, PROCESSES, RESETS, STOPS, always,
    has_client_hosts, has_links,
};
use crate::nemesis::testbed::ClusterShape;

/// With its jitter, a longer delay would lengthen the timeouts of clients in a saved script, but not in the search.
const MAX_DELAY: Span = Span::milliseconds(250);

type Injector = fn(&mut Stage<'_>, NodeName) -> Result<(), Halt>;

/// A fault that aims at one server.
pub struct EpisodeFault {
    /// What the report of a search counts it as.
    name: &'static str,
    injector: Injector,
    weight: u64,
    kind: &'static FaultKind,
    applies_to: fn(&ClusterShape) -> bool,
    pub effect: Effect,
}

/// What a fault does to its target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It keeps its state, but the others hear nothing from it.
    Silences,
    BlocksLinks,
    Ends,
    Other,
}

static FAULTS: &[EpisodeFault] = &[
    row("isolations", isolate, 14, &NETWORK, has_links).with(Effect::Silences),
    row("partial partitions", cut_some_links, 6, &NETWORK, has_links).with(Effect::BlocksLinks),
    row("cuts of clients", cut_client, 5, &NETWORK, has_client_hosts),
    row("lossy networks", lose_packets, 1, &NETWORK, has_peers),
    row("slow links", delay_links, 3, &NETWORK, has_peers),
    row("held links", hold_links, 12, &PACKETS, has_peers).with(Effect::BlocksLinks),
    row("connection resets", reset_connections, 5, &RESETS, has_connections),
    row("kills", kill, 6, &PROCESSES, always).with(Effect::Ends),
    row("kills of all servers", kill_all, 2, &PROCESSES, has_links),
    row("suspensions", pause, 6, &PROCESSES, always).with(Effect::Silences),
    row("stops", stop, 8, &STOPS, |shape| shape.has_packets).with(Effect::Ends),
    row("power failures", crash, 6, &POWER, always).with(Effect::Ends),
    row("power failures of all servers", crash_all, 5, &POWER, always),
    row("power failures at disk calls", crash_at_call, 3, &POWER, always).with(Effect::Ends),
    row("full disks", fill_disk, 4, &DISKS, always),
    row("failing disks", fail_disk, 10, &DISKS, always),
    row("stalled disks", stall_disk, 3, &DISKS, always),
    row("clock jumps", jump_clock, 6, &CLOCKS, always),
    row("clock drifts", drift_clock, 5, &DRIFT, always),
    row("lost disks", lose_data, 3, &DATA_LOSS, always),
];

const fn row(
    name: &'static str,
    injector: Injector,
    weight: u64,
    kind: &'static FaultKind,
    applies_to: fn(&ClusterShape) -> bool,
) -> EpisodeFault {
    EpisodeFault { name, injector, weight, kind, applies_to, effect: Effect::Other }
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

    pub fn inject(&self, stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
        let lines = stage.run.plan.lines.len();
        let result = (self.injector)(stage, target);
        if stage.run.plan.lines.len() > lines {
            stage.run.count(self.name);
        }
        result
    }
}

/// Returns the faults that a search may draw, with their weights.
pub fn selected(stage: &Stage<'_>) -> Vec<(u64, &'static EpisodeFault)> {
    let faults = FAULTS.iter().filter(|fault| stage.kinds.contains(fault.kind) && (fault.applies_to)(stage.shape));
    faults.map(|fault| (fault.weight, fault)).collect()
}

/// Draws the speeds of links and disks for a whole window. Slow ones widen the gaps in which faults do harm.
pub fn draw_environment(stage: &mut Stage<'_>) -> Result<(), Halt> {
    let slow = Span(stage.scale.0 / 50).min(Span::milliseconds(20));
    if has_peers(stage.shape) && stage.kinds.contains(&NETWORK) && stage.rng.one_in(3) {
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
    }
    Ok(())
}

/// Lets time pass during syncs, so that a fault can come between the steps of a write.
pub fn slow_down_syncs(stage: &mut Stage<'_>, servers: SelectedNodes) -> Result<(), Halt> {
    if !stage.kinds.contains(&POWER) {
        return Ok(());
    }
    stage.inject(ServerAction::Disk(servers, DiskFault::Slow { by: Span::milliseconds(20) }))
}

/// Ends and restarts all servers, so that they must serve from what they have stored.
pub fn restart_cluster(stage: &mut Stage<'_>) -> Result<(), Halt> {
    if stage.kinds.contains(&POWER) {
        stage.inject(ServerAction::Crash(SelectedNodes::All))?;
    } else if stage.kinds.contains(&PROCESSES) {
        end_servers(stage, ServerAction::Kill(SelectedNodes::All))?;
    }
    stage.heal_all()
}

fn isolate(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let (mut minority, mut rest) = (vec![target], stage.others(target));
    while minority.len() + 2 <= rest.len() && stage.rng.one_in(2) {
        minority.push(rest.remove(stage.rng.index(rest.len())));
    }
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
    let holds = stage.kinds.contains(&PACKETS) && stage.rng.one_in(2);
    if holds {
        stage.inject(LinkAction::Hold(links.clone().into()))?;
        stage.burst(20)?;
    }
    stage.perform(LinkAction::ResetConnections(SelectedLinks { is_one_way: false, ..links.clone() }))?;
    if holds {
        stage.active.pop();
        stage.perform(LinkAction::Release(links.into()))?;
    }
    Ok(())
}

/// Ends servers. One time in four they return at once, while the messages of their last round are still in flight.
fn end_servers(stage: &mut Stage<'_>, mut end: ServerAction) -> Result<(), Halt> {
    let servers = end.targets().among(&stage.shape.servers);
    if !servers.iter().any(|server| stage.run.cluster().is_alive(*server)) {
        return Ok(());
    }
    if matches!(end, ServerAction::Kill(_)) && servers.iter().any(|server| stage.with_failed_syncs.contains(server)) {
        end = ServerAction::Crash(end.targets());
    }
    if let ServerAction::Crash(crashed) = &end
        && stage.rng.one_in(2)
    {
        stage.perform(ServerAction::Disk(crashed.clone(), DiskFault::Torn))?;
    }
    stage.inject(end)?;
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
    // A shutdown may take ten seconds.
    stage.idle(Span(0))?;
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
        stage.perform(ServerAction::Crash(target.into()))?;
    }
    let most = stage.rng.one_of(&[4, 16]);
    let calls = stage.rng.below(most);
    if stage.rng.one_in(2) {
        stage.perform(ServerAction::Disk(target.into(), DiskFault::Torn))?;
    }
    stage.inject(ServerAction::CrashAt(target, CrashTrigger::AfterCalls(calls)))?;
    stage.restart(vec![target])?;
    stage.wait_until(stage.time_for(40).min(stage.scale), &mut |cluster| !cluster.is_alive(target))
}

/// Replication hides what one server fails to write, and the disks of replicas fill up together.
fn fill_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let servers = if stage.rng.one_in(3) { SelectedNodes::All } else { target.into() };
    stage.inject(ServerAction::Disk(servers, DiskFault::Full))?;
    stage.burst(10)
}

fn fail_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let reads = 4 * u64::from(stage.may_fail_reads);
    let access = stage.rng.weighted(&[(2, DiskAccess::Writes), (3, DiskAccess::Syncs), (reads, DiskAccess::Reads)]);
    if access == DiskAccess::Syncs {
        stage.with_failed_syncs.push(target);
    }
    // An error in its log ends most servers before they get to any other file.
    let files = if access != DiskAccess::Reads && stage.rng.one_in(2) {
        stage.observer.draw_files(&mut stage.rng)
    } else {
        None
    };
    // Some files are written rarely.
    let requests = if files.is_some() { 200 } else { 10 };
    stage.inject(match files {
        Some(files) => ServerAction::FailFiles(target, access, files),
        None => ServerAction::Disk(target.into(), DiskFault::Fail(access)),
    })?;
    // Most servers read only when they start.
    if access == DiskAccess::Reads && stage.kinds.contains(&PROCESSES) && stage.run.cluster().is_alive(target) {
        kill(stage, target)?;
        stage.restart(vec![target])?;
    }
    stage.raise_load()?;
    stage.wait_until(stage.burst_time(requests), &mut |cluster| !cluster.runs_program(target))
}

fn stall_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    // A sync in progress outlasts the heal, and must not reach the user's checks.
    let most = stage.scale.times(8).min(stage.time_left().map_or(Span::seconds(60), |left| Span(left.0 / 2)));
    let by = stage.draw_time(Span(most.0 / 8), most);
    stage.inject(ServerAction::Disk(target.into(), DiskFault::Slow { by }))?;
    stage.burst(10)
}

/// A wrong date matters most to a server that has to rely on its clock, because it hears from nobody.
fn jump_clock(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let distance = stage.draw_time(stage.scale, Span::seconds(3_600));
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
    stage.inject(ServerAction::Kill(target.into()))?;
    stage.perform(ServerAction::Disk(target.into(), DiskFault::Wipe))
}
