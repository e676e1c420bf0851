//! Finds the processes of the program that die of their own crash signal, whether or not their parent passes that on.
//!
//! Only a death counts, so a signal that a runtime handles does not. The master decides what a crash means for the run.
//!
//! Deliberately missing: the processes of commands and adapters.

use splitbrain_core::wire::supervisor::crash_signal;

use crate::ids::Pid;
use crate::state::{ExitReason, Supervisor};
use crate::tracing::Signal;

impl Supervisor {
    /// Records which recipients of a signal will crash through no fault of their own.
    pub fn note_provoked_crashes(&mut self, sender: Pid, recipients: &[Pid], signal: Signal) {
        if crash_signal(signal.0).is_none() {
            return;
        }
        for pid in recipients {
            let recipient = &mut self.tasks[*pid];
            // A wrapper such as `timeout` raises the signal of which its child has died.
            recipient.is_crash_provoked |= *pid != sender || recipient.provoked_child_crash == Some(signal);
        }
    }

    /// Records the end of a process, if it is a crash.
    pub fn note_crash(&mut self, pid: Pid, end: &ExitReason) {
        let ExitReason::Killed(signal) = *end else { return };
        let process = &self.tasks[pid];
        if crash_signal(signal.0).is_none() || process.command.is_some() {
            return;
        }
        if !process.is_crash_provoked {
            self.program.unreported_crashes.insert(signal.0);
        } else if let Some(parent) = process.parent {
            self.tasks[parent].provoked_child_crash = Some(signal);
        }
    }
}
