//! Tells whether a check has failed only because servers refuse to start after a disk error.
//!
//! An `exec`, `expect` or `stabilize` does not tell wrong data from a lack of service. So a control run repeats the
//! schedule without disk errors, and keeps the refusing servers down from the first fault on. If the check passes there,
//! their outage does not explain its failure.

use splitbrain_commands::ScriptOutcome;
use splitbrain_core::base::NodeName;

use crate::action::{Action, ServerAction};
use crate::plan::windows::RECOVERY_TIME;
use crate::plan::{Origin, Plan, PlanLine};
use crate::run::failure::ScheduleFailure;
use crate::run::headline::HeadlineRecorder;
use crate::run::live::{LiveRun, RunEnd};

/// A check that has failed while servers refused to start, and that may show either their outage or wrong data.
#[derive(Clone, Debug)]
#[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs refuse to start"))]
pub(crate) struct CheckAfterRefusal {
    pub failure: ScheduleFailure,
    /// The line of the check in the text of the script, from 1.
    line: usize,
    servers: Vec<NodeName>,
}

impl CheckAfterRefusal {
    pub(super) fn of(outcome: &ScriptOutcome, recorder: Option<&HeadlineRecorder>) -> Option<Self> {
        if outcome.refusing_servers.is_empty() {
            return None;
        }
        let failed = outcome.failures.iter().find(|it| it.finding.code.is_ambiguous())?;
        Some(Self {
            failure: ScheduleFailure::of_check(failed, recorder),
            line: failed.finding.line.unwrap_or(usize::MAX),
            servers: outcome.refusing_servers.clone(),
        })
    }

    /// Returns a plan that has run as a script, without the lines after both its faults and the check.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs refuse to start"))]
    pub fn executed_part(&self, plan: &Plan) -> Plan {
        let end_of_faults = end_of_faults(plan);
        let mut executed = Vec::new();
        let mut text_lines = 0;
        for line in &plan.lines {
            if text_lines >= self.line && executed.len() >= end_of_faults {
                break;
            }
            text_lines += line.to_string().lines().count();
            executed.push(line.clone());
        }
        executed.into_iter().collect()
    }

    /// Executes the control run for the lines that have led to the check.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs refuse to start"))]
    pub fn drive_control(&self, run: &mut LiveRun, executed: &Plan) -> Result<(), RunEnd> {
        let count = |wanted: &Action| executed.actions().filter(|action| *action == wanted).count();
        let is_in_period = count(&Action::BeginPeriod) > count(&Action::EndPeriod);
        run.announce(executed.actions().chain(is_in_period.then_some(&Action::EndPeriod)))?;
        let (faulty, rest) = executed.lines.split_at(end_of_faults(executed));
        for line in faulty {
            if line.origin == Origin::User {
                run.perform_line(line.clone())?;
            } else {
                self.perform_in_outage(run, line)?;
            }
        }
        // The others may have to fail over.
        run.perform(Action::Wait(RECOVERY_TIME))?;
        run.perform_ending(rest)
    }

    /// Executes a line of the search, unless it is a disk error, and leaves the servers down.
    fn perform_in_outage(&self, run: &mut LiveRun, line: &PlanLine) -> Result<(), RunEnd> {
        match &line.action {
            Action::Server(action) if action.fails_disk_calls() || action.fills_disk() => {}
            Action::Server(action @ (ServerAction::Restart(_) | ServerAction::RestartWithin(_))) => {
                run.perform(ServerAction::RestartWithoutWait(action.targets()))?;
            }
            _ => run.perform_line(line.clone())?,
        }
        let mut alive = self.servers.clone();
        alive.retain(|server| run.cluster().is_alive(*server));
        if alive.is_empty() { Ok(()) } else { run.perform(ServerAction::Kill(alive.into())) }
    }
}

/// Returns the index after the last line that the search has added.
fn end_of_faults(plan: &Plan) -> usize {
    plan.lines.iter().rposition(|line| line.origin != Origin::User).map_or(0, |last| last + 1)
}
