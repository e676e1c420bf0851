//! Passes the supervisor's events to the debugger, and runs threads as it decides.

use std::io;
use std::os::fd::RawFd;

use crate::action::Resume;
use crate::debugger::running::NextRun;
use crate::debugger::state::Debugger;
use crate::debugger::view::NodeView;
use crate::ids::Tid;
use crate::machine::paths::LastLink;
use crate::state::{ExitReason, Supervisor};
use crate::tracing::{Resumption, Signal, Until, WaitStatus};

const HAS_DEBUGGER: &str = "node has a debugger";

impl Supervisor {
    /// Connects to `master debug`, and waits for its plan.
    pub fn connect_debugger(&mut self, link: RawFd, incarnation: u64) -> io::Result<()> {
        let link = splitbrain_sys::adopt_fd(link)?;
        self.debugger = Some(Box::new(Debugger::new(link.into(), incarnation)));
        let above_tmp = match &self.own_files {
            _ if self.network.is_none() => None,
            Some(files) => Some(files.config.storage.to_path_buf()),
            None => Some("/".into()),
        };
        if let Some(directory) = &above_tmp {
            std::fs::create_dir_all(directory)?;
        }
        self.with_debugger(|debugger, node| debugger.greet(node, above_tmp.as_deref()));
        Ok(())
    }

    /// Begins a moment, in which the scheduler resumes a thread.
    pub fn begin_moment(&mut self, tid: Tid, resume: &Resume) {
        let signal = match *resume {
            Resume::WithSignal(signal) | Resume::IntoHandler(signal) => Some(signal),
            _ => None,
        };
        self.with_debugger(|debugger, node| debugger.on_resume(node, tid, signal));
    }

    /// Lets the debugger look at a process that calls `exit_group`.
    pub fn debug_exit(&mut self, tid: Tid, code: u8) {
        self.with_debugger(|debugger, node| debugger.on_exit(node, tid, code));
    }

    /// Lets the debugger look at the node as it stays until its next step.
    pub fn debug_end_of_step(&mut self) {
        let Some(debugger) = &mut self.debugger else { return };
        debugger.end_step();
        match self.end {
            None => self.with_debugger(Debugger::offer_all_processes),
            Some(ExitReason::Spinning(_) | ExitReason::Unsupported(_)) => {
                self.with_debugger(Debugger::offer_stuck_thread)
            }
            Some(ExitReason::Exited(_) | ExitReason::Killed(_)) => None,
        };
    }

    /// Runs a thread until it stops as `wanted`, or exits. The stops that only the debugger needs stay hidden.
    pub fn run_debugged(&mut self, tid: Tid, mut wanted: Resumption) -> io::Result<WaitStatus> {
        loop {
            let next = self.with_debugger(|debugger, node| debugger.prepare_run(node, tid, wanted));
            let status = match next.expect(HAS_DEBUGGER)? {
                NextRun::Unobserved => return self.run_to_ptrace_stop(tid, wanted),
                NextRun::Syscall(until) => Some(self.run_to_ptrace_stop(tid, until.into())?),
                NextRun::Code(run) => {
                    let traps = self.debugger.as_ref().expect(HAS_DEBUGGER).set_traps(&mut self.tasks, tid, run)?;
                    let status = self.run_to_ptrace_stop(tid, traps.resumption())?;
                    self.debugger.as_mut().expect(HAS_DEBUGGER).remove_traps(&mut self.tasks, tid, &traps, status)?
                }
            };
            match status {
                Some(WaitStatus::PtraceSyscall(_)) if wanted.until != Until::Syscall => {}
                Some(status) => return Ok(status),
                // The time for the debugger's traps does not count towards the step limit.
                None => self.watchdog.restart_limit(),
            }
            // The first run has delivered the signal.
            wanted.signal = Signal::NONE;
        }
    }

    /// Calls the debugger, if there is one, with a read-only view of the node.
    fn with_debugger<T>(&mut self, call: impl FnOnce(&mut Debugger, &NodeView<'_>) -> T) -> Option<T> {
        let mut debugger = self.debugger.take()?;
        let node = NodeView {
            tasks: &self.tasks,
            watchdog: &self.watchdog,
            registers_of: &|tid| self.registers_of(tid),
            describe_thread: &|tid| self.describe_thread(tid),
            path_on_host: &|path| self.path_on_host(path, LastLink::Follow),
        };
        let result = call(&mut debugger, &node);
        self.debugger = Some(debugger);
        Some(result)
    }
}
