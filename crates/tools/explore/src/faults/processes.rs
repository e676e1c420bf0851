//! Faults that end or suspend a server's process.

use splitbrain_core::base::NodeName;

use crate::action::{CrashTrigger, SelectedNodes, ServerAction};
use crate::faults::aim::{Aim, aim, one_or_all};
use crate::faults::definition::{Effect, EpisodeForm, Fault, RapidForm};
use crate::faults::kinds::{PROCESSES, STOPS};
use crate::faults::restarts::end_servers;
use crate::faults::shape::{always, has_links, has_packets};
use crate::faults::stage::{Halt, Stage};
use crate::faults::testbed::Testbed;
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault::{Crashes, Pauses};

pub static FAULTS: &[Fault] = &[KILL, KILL_ALL, PAUSE, STOP, CRASH_WITHIN_STEP];

/// One server ends without warning.
const KILL: Fault = Fault {
    kind: Some(&PROCESSES),
    rapid: Some(RapidForm { weight: 8, applies_to: always, switches: &[Crashes], inject: rapid_kill }),
    episode: Some(EpisodeForm { weight: 6, applies_to: always, effect: Effect::Ends, inject: episode_kill }),
};

/// The crash is not [injected](Testbed::inject): the nemesis finds dead servers in the cluster, however they died.
fn rapid_kill(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let crash = draw_crash_or_kill(testbed);
    let server = testbed.draw_target_server();
    if testbed.cluster().is_alive(server) {
        testbed.perform(crash(server.into()))?;
    }
    if testbed.rng.one_in(2) { testbed.restart(server.into()) } else { Ok(()) }
}

fn episode_kill(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    end_servers(stage, ServerAction::Kill(target.into()))
}

/// All servers end without warning.
const KILL_ALL: Fault = Fault {
    kind: Some(&PROCESSES),
    rapid: Some(RapidForm { weight: 2, applies_to: always, switches: &[Crashes], inject: rapid_kill_all }),
    episode: Some(EpisodeForm { weight: 3, applies_to: has_links, effect: Effect::Ends, inject: episode_kill_all }),
};

/// Crashes all servers at once. One of them may stay down, so that the others go on without what it knows.
fn rapid_kill_all(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let crash = draw_crash_or_kill(testbed);
    let last = testbed.draw_target_server();
    let others = testbed.servers_with(|_, server| server != last);
    let restarted =
        if others.is_empty() || testbed.rng.one_in(2) { SelectedNodes::All } else { SelectedNodes::Only(others) };
    testbed.perform(crash(SelectedNodes::All))?;
    testbed.restart(restarted)
}

fn episode_kill_all(stage: &mut Stage<'_>, _: NodeName) -> Result<(), Halt> {
    end_servers(stage, ServerAction::Kill(SelectedNodes::All))
}

/// Draws the action that ends servers at once. Only the disks of state machines know what a crash loses.
fn draw_crash_or_kill(testbed: &mut Testbed<'_>) -> fn(SelectedNodes) -> ServerAction {
    if testbed.target.machines.is_some() && !testbed.rng.one_in(8) { ServerAction::Crash } else { ServerAction::Kill }
}

/// A server is suspended, and keeps its state.
const PAUSE: Fault = Fault {
    kind: Some(&PROCESSES),
    rapid: Some(RapidForm { weight: 2, applies_to: always, switches: &[Pauses], inject: rapid_pause }),
    episode: Some(EpisodeForm { weight: 5, applies_to: always, effect: Effect::Silences, inject: episode_pause }),
};

fn rapid_pause(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let server = testbed.draw_target_server();
    testbed.inject(ServerAction::Pause(server.into()))
}

pub fn episode_pause(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if stage.run.cluster().is_running(target) { stage.inject(ServerAction::Pause(target.into())) } else { Ok(()) }
}

/// One or all servers get SIGTERM or SIGKILL.
const STOP: Fault = Fault {
    kind: Some(&STOPS),
    rapid: None,
    episode: Some(EpisodeForm { weight: 8, applies_to: has_packets, effect: Effect::Ends, inject: episode_stop }),
};

fn episode_stop(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if !stage.run.cluster().is_running(target) {
        return Ok(());
    }
    let servers = if stage.rng.one_in(4) { SelectedNodes::All } else { target.into() };
    let is_graceful = !stage.rng.one_in(4);
    end_servers(stage, ServerAction::Stop { servers, is_graceful })
}

/// A state machine finishes only a part of a step.
const CRASH_WITHIN_STEP: Fault = Fault {
    kind: None,
    rapid: Some(RapidForm { weight: 8, applies_to: always, switches: &[Crashes], inject: rapid_crash_within_step }),
    episode: None,
};

/// Lets a server lose its power between two outputs: at a message, or between a write and its sync.
fn rapid_crash_within_step(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let Aim { kind, from, to } = aim(testbed);
    let server = match from {
        Some(sender) if sender.is_server() => sender,
        _ => testbed.draw_target_server(),
    };
    let trigger = match kind {
        Some(kind) if !testbed.rng.one_in(3) => {
            let to = one_or_all(to.filter(|to| *to != server));
            CrashTrigger::Sends { kind, to, is_before: testbed.rng.one_in(4) }
        }
        Some(_) | None => CrashTrigger::AfterOutputs(1 + testbed.rng.below(4)),
    };
    testbed.perform(ServerAction::CrashAt(server, trigger))
}
