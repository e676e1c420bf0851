//! The one place where the results of checks become failures, gaps and counts.

use splitbrain_core::base::log_target::SCRIPT;

use crate::judge::{CheckOutcome, CheckViolation, ResponseCheck, SURPLUS_RESPONSE};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

impl Experiment {
    /// Takes the result of the check `name`: counts it, and reports a violation or why the check is undecided.
    pub fn conclude(&mut self, name: &str, outcome: CheckOutcome) -> Result<(), RunError> {
        let is_doubtful = self.judge.has_surplus_response() && ResponseCheck::named(name).is_some();
        let outcome = match outcome {
            CheckOutcome::Violated(_) if is_doubtful => CheckOutcome::inconclusive(SURPLUS_RESPONSE),
            other => other,
        };
        if let CheckOutcome::Violated(CheckViolation::Command(failure)) = &outcome
            && self.is_explained_by_early_crash(failure)
        {
            let reason = "a server is down until the script reaches its `crash`".to_owned();
            self.judge.count(name, &CheckOutcome::NotApplicable(reason));
        } else if self.expects_failure() {
            self.judge.note_negated_result();
        } else {
            self.judge.count(name, &outcome);
        }
        self.report_outcome(name, outcome)
    }

    /// Reports a result without counting it, as for a command that is not a check.
    pub fn report_outcome(&mut self, name: &str, outcome: CheckOutcome) -> Result<(), RunError> {
        match outcome {
            CheckOutcome::Held(examined) => {
                log::debug!(target: SCRIPT, "t={} `{name}` held: {}", self.system.cluster().now(), examined.description());
                Ok(())
            }
            CheckOutcome::Violated(violation) => self.report_violation(name, violation),
            CheckOutcome::Undecided(cause) => self.report(cause.into_finding(name)),
            CheckOutcome::NotApplicable(reason) => {
                log::debug!(target: SCRIPT, "t={} `{name}` was skipped: {reason}", self.system.cluster().now());
                Ok(())
            }
        }
    }

    fn report_violation(&mut self, check: &str, violation: CheckViolation) -> Result<(), RunError> {
        match violation {
            CheckViolation::Command(failure) => self.report_failure(&failure),
            CheckViolation::Property(violation) => self.report_rendered(check, violation, None),
        }
    }
}
