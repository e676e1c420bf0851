//! Faults of disks: errors, stalls and lost data.
//!
//! Deliberately missing: disks of state machines that lie, after which no check could blame the servers.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::{DiskAccess, DiskFault};
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{CrashTrigger, ServerAction};
use crate::faults::definition::{Effect, EpisodeForm, Fault, RapidForm};
use crate::faults::kinds::{DATA_LOSS, DISKS, SYNCS};
use crate::faults::restarts::bounce;
use crate::faults::shape::{always, has_consensus};
use crate::faults::stage::{Halt, MAX_EPISODE_DELAY, Stage};
use crate::faults::testbed::{MAX_DELAY, Testbed};
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault::{Crashes, FullDisks, SlowDisks, TornWrites, WipedDisks};

pub static FAULTS: &[Fault] =
    &[SLOW_DISK, BROKEN_DISK, WIPED_DISK, FULL_DISK, FAILING_DISK, STALLED_DISK, LOST_DISK, BRIEF_SYNC_ERROR];

/// The syncs of a state machine take time.
const SLOW_DISK: Fault = Fault {
    kind: None,
    rapid: Some(RapidForm { weight: 2, applies_to: always, switches: &[SlowDisks], inject: rapid_slow_disk }),
    episode: None,
};

/// Messages that leave early are then ahead of the disk for some rounds, and a crash loses what they have reported.
fn rapid_slow_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.perform(ServerAction::Disk(server.into(), DiskFault::Slow { by: MAX_DELAY }))
}

/// The disk of a state machine fills up, or tears a write.
const BROKEN_DISK: Fault = Fault {
    kind: None,
    rapid: Some(RapidForm { weight: 1, applies_to: always, switches: &[Crashes], inject: rapid_broken_disk }),
    episode: None,
};

fn rapid_broken_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    let is_full = testbed.rng.one_in(3);
    let switch = if is_full { FullDisks } else { TornWrites };
    if !testbed.draws(switch) {
        return Ok(());
    }
    if is_full {
        return testbed.inject(ServerAction::Disk(server.into(), DiskFault::Full));
    }
    // Only an append that was not synced can be torn, and an append is the first output of its step.
    testbed.perform(ServerAction::Disk(server.into(), DiskFault::Torn))?;
    testbed.perform(ServerAction::CrashAt(server, CrashTrigger::AfterFirstOutput))
}

/// A state machine restarts with an empty disk.
const WIPED_DISK: Fault = Fault {
    kind: None,
    rapid: Some(RapidForm { weight: 1, applies_to: has_consensus, switches: &[Crashes], inject: rapid_wiped_disk }),
    episode: None,
};

/// Only one server ever loses its disk, because a majority has to keep theirs.
fn rapid_wiped_disk(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if testbed.target.servers.len() < 3 || !testbed.draws(WipedDisks) {
        return Ok(());
    }
    let lost = testbed.servers_with(SimulatedCluster::has_damaged_disk);
    let server = lost.first().copied().unwrap_or_else(|| testbed.draw_target_server());
    testbed.perform(ServerAction::Crash(server.into()))?;
    testbed.perform(ServerAction::Disk(server.into(), DiskFault::Wipe))?;
    testbed.perform(ServerAction::Restart(server.into()))
}

/// A program's writes fail with `ENOSPC`.
const FULL_DISK: Fault = Fault {
    kind: Some(&DISKS),
    rapid: None,
    episode: Some(EpisodeForm { weight: 2, applies_to: always, effect: Effect::DiskError, inject: episode_full_disk }),
};

fn episode_full_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let servers = draw_disks(stage, target);
    stage.inject(ServerAction::Disk(servers.clone().into(), DiskFault::Full))?;
    stage.fill_last_pages(&servers)?;
    stage.send_rounds(2)
}

/// A program's writes, syncs or reads fail with `EIO`.
const FAILING_DISK: Fault = Fault {
    kind: Some(&DISKS),
    rapid: None,
    episode: Some(EpisodeForm {
        weight: 8,
        applies_to: always,
        effect: Effect::DiskError,
        inject: episode_failing_disk,
    }),
};

fn episode_failing_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    let reads_weight = if stage.may_fail_reads { 10 } else { 0 };
    let access =
        stage.rng.weighted(&[(3, DiskAccess::Writes), (3, DiskAccess::Syncs), (reads_weight, DiskAccess::Reads)]);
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

/// Draws the servers for a disk error. Replication hides what only one of them fails to write.
fn draw_disks(stage: &mut Stage<'_>, target: NodeName) -> Vec<NodeName> {
    if stage.rng.one_in(2) && stage.observer.stores_data(target) { vec![target] } else { stage.shape.servers.clone() }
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

/// A program's syncs, writes or reads block, often for longer than a failover takes.
const STALLED_DISK: Fault = Fault {
    kind: Some(&DISKS),
    rapid: None,
    episode: Some(EpisodeForm {
        weight: 4,
        applies_to: always,
        effect: Effect::Disturbs,
        inject: episode_stalled_disk,
    }),
};

pub fn episode_stalled_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    // A sync in progress outlasts the heal, and must not reach the user's checks.
    let available = match stage.time_left() {
        Some(left) => Span(left.0 / 2),
        None => Span::seconds(60),
    };
    let max = stage.scale.times(8).min(available);
    // Only `load` keeps the timeouts of a workload independent of slow disks.
    let has_workload = stage.plan.actions().any(|action| action.workload_time().is_some());
    let max = if has_workload && stage.load.is_none() { max.min(MAX_EPISODE_DELAY) } else { max };
    let by = stage.draw_time(Span(max.0 / 5), max);
    let faults = [
        (4, DiskFault::Slow { by }),
        (2, DiskFault::SlowCalls { access: DiskAccess::Writes, by }),
        (u64::from(stage.may_fail_reads), DiskFault::SlowCalls { access: DiskAccess::Reads, by }),
    ];
    let fault = stage.rng.weighted(&faults);
    stage.inject(ServerAction::Disk(target.into(), fault))?;
    stage.burst(10)
}

/// A program's disk is wiped, or lies about its syncs.
const LOST_DISK: Fault = Fault {
    kind: Some(&DATA_LOSS),
    rapid: None,
    episode: Some(EpisodeForm { weight: 3, applies_to: always, effect: Effect::Ends, inject: episode_lost_disk }),
};

/// Only one server of a run loses data, so that its replicas could restore it.
fn episode_lost_disk(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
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

/// A program's syncs fail for a moment.
const BRIEF_SYNC_ERROR: Fault = Fault {
    kind: Some(&SYNCS),
    rapid: None,
    episode: Some(EpisodeForm {
        weight: 12,
        applies_to: always,
        effect: Effect::DiskError,
        inject: episode_brief_sync_error,
    }),
};

/// After other disk errors a server is mostly restarted before it can act on what it wrongly believes to be durable.
fn episode_brief_sync_error(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    stage.heal_all()?;
    stage.trigger = None;
    stage.inject(ServerAction::Disk(target.into(), DiskFault::Fail(DiskAccess::Syncs)))?;
    stage.send_rounds(1)?;
    // Servers that sync by a timer mostly do so each second.
    stage.idle(Span::seconds(1))?;
    stage.heal_all()?;
    stage.send_rounds(2)?;
    stage.idle(Span::seconds(2))
}
