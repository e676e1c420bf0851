//! Detects the signals that the kernel generates: the parent-death signal, `SIGIO`, those of a
//! terminal, and those for an orphaned process group.
//!
//! A thread that is blocked in the supervisor would not see them. So the supervisor looks at the
//! pending signals of all processes: after each exit, and after each turn once a process has asked
//! for such a signal.

use std::io;

use splitbrain_sys::ptrace::{SignalQueue, queued_signals};

use crate::state::Supervisor;
use crate::tracing::Signal;

impl Supervisor {
    /// Wakes the threads that will handle such signals, if a check is due. All threads must be stopped.
    pub fn deliver_kernel_signals(&mut self) -> io::Result<()> {
        while std::mem::take(&mut self.kernel_signals.is_check_due) && self.end.is_none() {
            for pid in self.tasks.live_processes() {
                let Some(tid) = self.tasks.process(pid).and_then(|process| process.threads.first()) else { continue };
                match queued_signals(tid.as_pid(), SignalQueue::Process) {
                    Ok(pending) => {
                        for signal in (1..=64).map(Signal).filter(|signal| signal.is_in(pending)) {
                            self.interrupt_process(pid, signal);
                            self.end_group_stop(pid, signal);
                        }
                    }
                    // Only `SIGKILL` takes a thread out of its ptrace stop.
                    Err(error) if error.raw_os_error() == Some(nix::libc::ESRCH) => self.await_exit(pid)?,
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}
