//! Tells whether a check has failed only because servers refuse to start after a disk error.
//!
//! An `exec` or `expect` does not tell wrong data from a lack of service. So a control run repeats it without the faults
//! of the search, while the same servers are merely down. If it passes there, the outage does not explain its failure.

use splitbrain_commands::ScriptOutcome;
use splitbrain_core::base::NodeName;

use crate::action::{Action, ServerAction};
use crate::plan::windows::RECOVERY_TIME;
use crate::plan::{Origin, Plan, PlanLine};
use crate::run::failure::ScheduleFailure;
use crate::run::headline::HeadlineRecorder;

/// A check that has failed while servers refused to start, and that may show either their outage or wrong data.
#[derive(Clone, Debug)]
#[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs refuse to start"))]
pub(crate) struct CheckAfterRefusal {
    pub failure: ScheduleFailure,
    /// The line of the check, from 1.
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
            line: failed.finding.line?,
            servers: outcome.refusing_servers.clone(),
        })
    }

    /// Returns the plan up to the check, with the end of the servers in place of the faults.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs refuse to start"))]
    pub fn control_plan(&self, executed: &Plan) -> Plan {
        let lines = &executed.lines[..self.line.min(executed.lines.len())];
        let end_of_faults = lines.iter().rposition(|line| line.origin != Origin::User).map_or(0, |last| last + 1);
        let (during, after) = lines.split_at(end_of_faults);
        let is_kept =
            |line: &&PlanLine| line.origin == Origin::User || matches!(line.action, Action::Wait(_) | Action::Load(_));
        let outage = [ServerAction::Kill(self.servers.clone().into()).into(), Action::Wait(RECOVERY_TIME)];
        let mut control: Vec<_> = during.iter().filter(is_kept).cloned().collect();
        control.extend(outage.map(PlanLine::fault));
        control.extend_from_slice(after);
        control.into_iter().collect()
    }
}
