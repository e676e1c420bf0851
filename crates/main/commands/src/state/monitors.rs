//! Lets a check see every state of the cluster while time passes.
//!
//! Waiting for the next event is not enough, because a `when` command may undo its effect in the same call.

use crate::state::{Experiment, Monitor};
use splitbrain_orchestrator::RunError;

impl Experiment {
    /// Executes `wait` under a monitor, which also sees the state before it.
    pub fn with_monitor<T>(
        &mut self,
        monitor: Monitor,
        wait: impl FnOnce(&mut Self) -> Result<T, RunError>,
    ) -> Result<T, RunError> {
        self.monitor = Some(monitor);
        self.system.cluster_mut().set_monitored(true);
        let result = self.run_monitor().and_then(|()| wait(self));
        // The prompt continues after a cancelled command.
        self.monitor = None;
        self.system.cluster_mut().set_monitored(false);
        result
    }

    /// Shows the current state to the monitor, if there is one.
    pub fn run_monitor(&mut self) -> Result<(), RunError> {
        let Some(mut monitor) = self.monitor.take() else { return Ok(()) };
        let result = monitor(self);
        self.monitor = Some(monitor);
        result
    }
}
