//! Starts servers again that have exited, as the option `restart` of `run` says, and finds crash loops.
//!
//! A server may exit any number of times during a fault. Its restarts then back off, but only until the fault ends, so
//! that the checks do not depend on where in its backoff the server happens to be.

use std::collections::BTreeMap;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wording::CommandFailure;
use splitbrain_orchestrator::{ProgramEnd, RestartPolicy, RunError};

use crate::state::{CommandName, Experiment};

const MIN_DELAY: Span = Span::seconds(1);
/// The delay doubles up to about four minutes.
const MAX_DOUBLINGS: u32 = 8;
/// So many exits in a row are a crash loop, as under systemd.
const CRASH_LOOP_EXITS: u32 = 5;
/// A server that has run for this long has recovered.
const STABLE_TIME: Span = Span::seconds(60);

/// The servers that have exited under a restart policy.
#[derive(Default)]
pub struct PolicyRestarts(BTreeMap<NodeName, ExitHistory>);

#[derive(Default)]
struct ExitHistory {
    restarted_at: Time,
    /// Whether its last exit may be part of a crash loop.
    is_suspect: bool,
    /// The exits in a row during faults.
    excused: u32,
    /// The exits in a row that no fault explains.
    unexplained: u32,
    pending: Option<PendingRestart>,
    /// The last line during which it has exited. Its crash loop may show only after the end of the script.
    command: Option<CommandName>,
}

#[derive(Clone, Copy)]
struct PendingRestart {
    incarnation: Option<Incarnation>,
    /// When the server restarts if no fault is active.
    earliest: Time,
    latest: Time,
}

impl PolicyRestarts {
    pub fn next_due(&self) -> Option<Time> {
        self.0.values().filter_map(|history| Some(history.pending?.earliest)).min()
    }

    /// Returns until when a run must continue to tell whether the servers that have exited stay up.
    pub fn stable_at(&self) -> Option<Time> {
        let suspects = self.0.values().filter(|history| history.is_suspect && history.unexplained < CRASH_LOOP_EXITS);
        suspects.map(|history| history.pending.map_or(history.restarted_at, |it| it.earliest) + STABLE_TIME).max()
    }

    /// Returns the longest time that a crash loop can take to show.
    pub fn longest_loop() -> Span {
        STABLE_TIME.times(u64::from(CRASH_LOOP_EXITS) + 1)
    }

    /// Keeps a server from being restarted. Returns whether it was about to be.
    pub fn cancel(&mut self, server: NodeName) -> bool {
        self.0.remove(&server).is_some_and(|history| history.pending.is_some())
    }
}

impl Experiment {
    /// Returns whether a policy covers an exit.
    pub fn has_restart_policy(&self, node: NodeName, end: &ProgramEnd) -> bool {
        let is_covered = match self.system.cluster().spec_of(node).map(|spec| spec.restart).unwrap_or_default() {
            RestartPolicy::Never => false,
            RestartPolicy::OnFailure => end.code != Some(0),
            RestartPolicy::Always => true,
        };
        is_covered && node.is_server()
    }

    /// Schedules the restart of a server that has exited, or reports its crash loop.
    pub fn schedule_restart(&mut self, server: NodeName, end: &ProgramEnd, is_faulty: bool) -> Result<(), RunError> {
        let now = self.system.cluster().now();
        let command = self.current().cloned();
        let history = self.upkeep.restarts.0.entry(server).or_default();
        if command.is_some() {
            history.command = command;
        }
        // A worker may exit on purpose after some jobs.
        let stable_time = if end.code == Some(0) { MIN_DELAY } else { STABLE_TIME };
        let is_explained = is_faulty || self.faults.last_change.is_some_and(|fault| fault >= history.restarted_at);
        if is_explained || now >= history.restarted_at + stable_time {
            history.unexplained = 0;
        }
        history.is_suspect = end.code != Some(0) || now < history.restarted_at + stable_time;
        let earliest = now + backoff(history.unexplained);
        let latest = now + backoff(history.excused);
        history.excused = if is_faulty { history.excused + 1 } else { 0 };
        history.unexplained += u32::from(!is_explained);
        if history.unexplained >= CRASH_LOOP_EXITS {
            let log = self.system.cluster_mut().log_since_start(server);
            let failure = CommandFailure::CrashLoop(server, CRASH_LOOP_EXITS, end.how.clone(), log);
            let command = history.command.clone();
            // A `!` before the current command is not meant for this.
            return self.on_behalf_of(command, |experiment| experiment.report_failure(&failure));
        }
        history.pending =
            Some(PendingRestart { incarnation: self.system.cluster().incarnation(server), earliest, latest });
        if history.unexplained == 1 && end.code != Some(0) {
            let message = self
                .render(format_args!("{server} failed without a fault, and is restarted: {}; see its log", end.how));
            self.report(Finding::new(Code::RestartedAfterFailure, message))?;
        }
        Ok(())
    }

    /// Restarts the servers whose delay is over.
    pub fn restart_due_servers(&mut self, is_faulty: bool) -> Result<(), RunError> {
        let now = self.system.cluster().now();
        let mut due = Vec::new();
        for (&server, history) in &mut self.upkeep.restarts.0 {
            let Some(pending) = history.pending.take_if(|pending| pending.earliest <= now) else { continue };
            // The script has killed or restarted it meanwhile.
            if self.system.cluster().incarnation(server) != pending.incarnation {
                continue;
            }
            if is_faulty && now < pending.latest || self.system.cluster().is_paused(server) {
                history.pending = Some(PendingRestart { earliest: now + MIN_DELAY, ..pending });
            } else {
                history.restarted_at = now;
                due.push(server);
            }
        }
        for server in due {
            self.restart_and_introduce(server)?;
        }
        Ok(())
    }
}

fn backoff(exits: u32) -> Span {
    MIN_DELAY.times(1 << exits.min(MAX_DOUBLINGS))
}
