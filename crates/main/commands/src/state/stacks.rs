//! Has the stacks of programs saved at a failure, and prints their digest. Neither is an event of the trace.

use crate::state::Experiment;
use splitbrain_orchestrator::{FailureMoment, ProtocolError, RunError, StackDigest};

impl Experiment {
    /// Shows stacks under a failure after which the run continues.
    pub fn print_stacks(&self, text: &str, is_hang: bool) {
        self.print_digest(&self.save_stacks(text, is_hang, None).text);
    }

    /// Shows stacks under the error that stops the run.
    pub fn print_last_stacks(&self, error: &RunError) {
        let is_hang = match error {
            RunError::Node(failure) => {
                matches!(failure.error, ProtocolError::StepTimeout { .. } | ProtocolError::InitUnanswered)
            }
            RunError::Limit(_) | RunError::Interrupted => true,
            RunError::System(_) | RunError::Cancelled | RunError::Abandoned => return,
        };
        self.print_digest(&self.save_stacks(&error.to_string(), is_hang, Some(error)).text);
    }

    pub(super) fn save_stacks(&self, text: &str, is_hang: bool, stop: Option<&RunError>) -> StackDigest {
        self.system.cluster().save_stacks(&FailureMoment {
            now: self.system.cluster().now(),
            command: self.current().map_or("exit", |(_, command)| command),
            awaited_commands: self.system.node_commands().awaited_by(self.current()),
            services: &self.system.settings().services,
            text,
            is_hang,
            stops_run: stop.is_some(),
            time_of_run: &|node, reading| self.system.cluster().time_of_reading(node, reading),
            last_fault: self.faults.last_change,
        })
    }

    pub(super) fn print_digest(&self, digest: &str) {
        if let Some((err, _)) = self.error_output() {
            for line in digest.lines() {
                // An error is ignored: if standard error is closed, nobody can be told.
                let _ = err.line(line);
            }
        }
    }
}
