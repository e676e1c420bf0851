//! The faults of `--faults power`: a user's servers lose power, and their disks are slow.
//!
//! A correct system loses no acknowledged write under any of them. Deliberately missing, because it may: disks that
//! lie, flip bits, fill up, fail or are wiped.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::DiskFault;
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{CrashTrigger, SelectedNodes, ServerAction};
use crate::nemesis::testbed::{MAX_DELAY, Testbed};
use crate::run::live::RunEnd;
use crate::run::traffic::Cue;

/// How long a fault waits for a server to use its disk. Servers that sync by a timer mostly do so each second.
const DISK_USE_LIMIT: Span = Span::milliseconds(1_100);

pub fn crash_server(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let Some(server) = draw_live_server(testbed) else { return Ok(()) };
    crash(testbed, server.into())
}

/// Replication hides what one server loses, but not what all lose together.
pub fn crash_all_servers(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if draw_live_server(testbed).is_some() { crash(testbed, SelectedNodes::All) } else { Ok(()) }
}

/// Lets the power fail between two disk calls, such as a write and its sync. For a dead server these are the calls of
/// its recovery.
pub fn crash_at_disk_call(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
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

/// Lets the power fail while a sync is in progress. This finds servers that answer before their sync has ended.
pub fn crash_during_sync(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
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

/// The disk stays slow until the nemesis heals it, so other faults meet syncs in progress.
pub fn slow_down_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.inject(ServerAction::Disk(server.into(), DiskFault::Slow { by: MAX_DELAY }))
}

fn draw_live_server(testbed: &mut Testbed<'_>) -> Option<NodeName> {
    let (target, alive) = (testbed.draw_target_server(), testbed.servers_with(SimulatedCluster::is_alive));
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
