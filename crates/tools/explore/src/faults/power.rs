//! The faults of `--faults power`: a user's servers lose power, and their disks are slow.
//!
//! A correct system loses no acknowledged write under any of them. Deliberately missing, because it may: disks that
//! lie, flip bits, fill up, fail or are wiped.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::DiskFault;
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{CrashTrigger, SelectedNodes, ServerAction};
use crate::faults::definition::{Effect, EpisodeForm, Fault, RapidForm};
use crate::faults::kinds::POWER;
use crate::faults::restarts::end_servers;
use crate::faults::shape::always;
use crate::faults::stage::{Halt, SLOW_SYNC, Stage};
use crate::faults::testbed::{MAX_DELAY, Testbed};
use crate::run::live::RunEnd;
use crate::run::traffic::Cue;

pub static FAULTS: &[Fault] = &[CRASH, CRASH_ALL, CRASH_AT_CALL, CRASH_DURING_SYNC, SLOW_SYNCS];

/// How long a fault waits for a server to use its disk. Servers that sync by a timer mostly do so each second.
const DISK_USE_LIMIT: Span = Span::milliseconds(1_100);

/// One server loses its unsynced writes.
const CRASH: Fault = Fault {
    kind: Some(&POWER),
    rapid: Some(RapidForm { weight: 8, applies_to: always, switches: &[], inject: rapid_crash }),
    episode: Some(EpisodeForm { weight: 5, applies_to: always, effect: Effect::Ends, inject: episode_crash }),
};

fn rapid_crash(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let Some(server) = draw_live_server(testbed) else { return Ok(()) };
    crash(testbed, server.into())
}

fn episode_crash(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    end_servers(stage, ServerAction::Crash(target.into()))
}

/// All servers lose their unsynced writes.
const CRASH_ALL: Fault = Fault {
    kind: Some(&POWER),
    rapid: Some(RapidForm { weight: 8, applies_to: always, switches: &[], inject: rapid_crash_all }),
    episode: Some(EpisodeForm { weight: 8, applies_to: always, effect: Effect::Ends, inject: episode_crash_all }),
};

/// Replication hides what one server loses, but not what all lose together.
fn rapid_crash_all(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if draw_live_server(testbed).is_some() { crash(testbed, SelectedNodes::All) } else { Ok(()) }
}

/// Half of the time the power fails during slow syncs, which finds responses that do not wait for theirs.
fn episode_crash_all(stage: &mut Stage<'_>, _: NodeName) -> Result<(), Halt> {
    if stage.rng.one_in(2) {
        slow_down_syncs(stage, SelectedNodes::All)?;
        stage.await_requests_in_flight()?;
    }
    end_servers(stage, ServerAction::Crash(SelectedNodes::All))
}

/// A server crashes after a drawn number of disk calls.
const CRASH_AT_CALL: Fault = Fault {
    kind: Some(&POWER),
    rapid: Some(RapidForm { weight: 6, applies_to: always, switches: &[], inject: rapid_crash_at_call }),
    episode: Some(EpisodeForm { weight: 5, applies_to: always, effect: Effect::Ends, inject: episode_crash_at_call }),
};

/// Lets the power fail between two disk calls, such as a write and its sync. For a dead server these are the calls of
/// its recovery.
fn rapid_crash_at_call(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let is_dead = !testbed.cluster().is_alive(server);
    let count = testbed.rng.below(if is_dead { 16 } else { 6 });
    let has_calls = testbed.cluster().has_program_disk(server);
    let trigger = if has_calls { CrashTrigger::AfterCalls(count) } else { CrashTrigger::AfterOutputs(count) };
    maybe_tear(testbed, server.into())?;
    testbed.perform(ServerAction::CrashAt(server, trigger))?;
    if is_dead {
        testbed.restart(server.into())?;
    }
    if testbed.cluster().is_alive(server) {
        testbed.run.wait_until(DISK_USE_LIMIT, &mut |cluster| !cluster.is_alive(server))?;
    }
    if testbed.cluster().is_alive(server) {
        testbed.perform(ServerAction::CancelCrash(server.into()))
    } else {
        maybe_restart(testbed, server.into())
    }
}

/// For a server that is down, the calls are those of its recovery.
fn episode_crash_at_call(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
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

/// One or all servers crash during a slow sync.
const CRASH_DURING_SYNC: Fault = Fault {
    kind: Some(&POWER),
    rapid: Some(RapidForm { weight: 6, applies_to: always, switches: &[], inject: rapid_crash_during_sync }),
    episode: None,
};

/// Lets the power fail while a sync is in progress. This finds servers that answer before their sync has ended.
fn rapid_crash_during_sync(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let Some(server) = draw_live_server(testbed) else { return Ok(()) };
    let hits_all = testbed.rng.one_in(2);
    for slow in testbed.servers_with(|_, other| hits_all || other == server) {
        testbed.inject(ServerAction::Disk(slow.into(), DiskFault::Slow { by: MAX_DELAY }))?;
    }
    let Testbed { run, traffic, rng, .. } = testbed;
    traffic.wait_for(Cue::Sync(server), Vec::new());
    run.wait_until(DISK_USE_LIMIT, &mut |_| traffic.is_reached())?;
    // An early answer needs time to reach its client.
    let progress = Span::milliseconds(rng.one_of(&[1, 10, 18]));
    run.wait_until(progress, &mut |_| false)?;
    crash(testbed, if hits_all { SelectedNodes::All } else { server.into() })
}

/// A server's syncs take time.
const SLOW_SYNCS: Fault = Fault {
    kind: Some(&POWER),
    rapid: Some(RapidForm { weight: 2, applies_to: always, switches: &[], inject: rapid_slow_syncs }),
    episode: None,
};

/// The disk stays slow until the nemesis heals it, so other faults meet syncs in progress.
fn rapid_slow_syncs(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.inject(ServerAction::Disk(server.into(), DiskFault::Slow { by: MAX_DELAY }))
}

/// Lets time pass during syncs, so that a fault can come between the steps of a write.
pub fn slow_down_syncs(stage: &mut Stage<'_>, servers: SelectedNodes) -> Result<(), Halt> {
    if !stage.kinds.contains(&POWER) {
        return Ok(());
    }
    stage.inject(ServerAction::Disk(servers, DiskFault::Slow { by: SLOW_SYNC }))
}

fn draw_live_server(testbed: &mut Testbed<'_>) -> Option<NodeName> {
    let target = testbed.draw_target_server();
    let alive = testbed.servers_with(SimulatedCluster::is_alive);
    if alive.contains(&target) { Some(target) } else { testbed.rng.any_of(&alive) }
}

fn crash(testbed: &mut Testbed<'_>, servers: SelectedNodes) -> Result<(), RunEnd> {
    maybe_tear(testbed, servers.clone())?;
    testbed.perform(ServerAction::Crash(servers.clone()))?;
    maybe_restart(testbed, servers)
}

/// The next crash uses the fault up, so it needs no heal.
fn maybe_tear(testbed: &mut Testbed<'_>, servers: SelectedNodes) -> Result<(), RunEnd> {
    if testbed.rng.one_in(3) { testbed.perform(ServerAction::Disk(servers, DiskFault::Torn)) } else { Ok(()) }
}

/// Servers that stay down are restarted by the nemesis later. Most are restarted at once, because only running servers
/// acknowledge the writes that the next crash may lose.
fn maybe_restart(testbed: &mut Testbed<'_>, servers: SelectedNodes) -> Result<(), RunEnd> {
    if testbed.rng.one_in(3) { Ok(()) } else { testbed.restart(servers) }
}
