//! Stops one process for `master debug`. The master waits for the step meanwhile, so the whole cluster stands still.
//!
//! Neither the program nor the rest of the supervisor notices these stops.
//!
//! | file | job |
//! |---|---|
//! | `mod.rs` | counts moments, and reports the processes |
//! | `running.rs` | runs a thread to a breakpoint, a change of memory or the end of a step |
//! | `watching.rs` | notices changes of watched memory |
//! | `serving.rs` | answers requests during a stop |
//! | `state.rs` | what is kept between stops |
//!
//! Deliberately missing: writes of any kind, and gdb's protocol, which has to outlive a supervisor.

mod running;
mod serving;
pub mod state;
mod watching;

use std::os::fd::RawFd;
use std::{fs, io};

use splitbrain_container::debug_link::{DebugReport, DebugStopCause, NodeMoment, ProcessFault, ProcessImage};
use splitbrain_core::wire::supervisor::crash_signal;

use crate::action::Resume;
use crate::debugger::state::Debugger;
use crate::ids::Tid;
use crate::process::{has_handler, is_ignored};
use crate::state::{ExitReason, Supervisor};

impl Supervisor {
    /// Connects to `master debug`, and waits for its plan.
    pub fn connect_debugger(&mut self, link: RawFd, incarnation: u64) -> io::Result<()> {
        self.debugger = Some(Box::new(Debugger::new(splitbrain_sys::adopt_fd(link)?.into(), incarnation)));
        self.debugger()
            .send(&DebugReport::Hello(self.network.is_some().then(|| self.path_for_debugger("/tmp".as_ref()))));
        self.serve_debugger(None);
        Ok(())
    }

    /// Begins a moment, in which the scheduler resumes a thread.
    pub fn begin_moment(&mut self, tid: Tid, resume: &Resume) {
        // What the launcher does depends on the host.
        if self.debugger.is_none() || !self.tasks.process_of(tid).has_execed() {
            return;
        }
        self.debugger_mut().begin_moment(tid);
        if !self.debugger().images.contains_key(&self.tasks.process_of(tid).virtual_pid) {
            self.add_image(tid);
        }
        // Any signal may be the last thing that happens to the process.
        if let Resume::WithSignal(signal) | Resume::IntoHandler(signal) = *resume {
            let pid = self.tasks[tid].pid;
            // Java and Go handle `SIGSEGV` routinely.
            let is_crash = crash_signal(signal.0).is_some() && !has_handler(pid, signal) && !is_ignored(pid, signal);
            self.offer_stop(tid, is_crash.then_some(ProcessFault::Signal(signal.0)));
        }
    }

    /// Lets the debugger look at a process that calls `exit_group`.
    pub fn debug_exit(&mut self, tid: Tid, code: u8) {
        let Some(debugger) = &mut self.debugger else { return };
        debugger.begin_moment(tid);
        self.offer_stop(tid, (code != 0).then_some(ProcessFault::Exit(code)));
    }

    /// Lets the debugger look at the node as it stays until its next step.
    pub fn debug_end_of_step(&mut self) {
        let Some(debugger) = &mut self.debugger else { return };
        debugger.moment.index = NodeMoment::END_OF_STEP;
        debugger.has_run_code = false;
        let last_thread = debugger.last_thread.filter(|tid| self.tasks.thread(*tid).is_some());
        match (&self.end, last_thread) {
            (None, _) => {
                for pid in self.tasks.live_processes() {
                    if let Some(&tid) = self.tasks[pid].threads.first() {
                        self.offer_stop(tid, None);
                    }
                }
            }
            (Some(ExitReason::Spinning(_) | ExitReason::Unsupported(_)), Some(tid)) => {
                self.offer_stop(tid, Some(ProcessFault::Stuck));
            }
            (Some(_), _) => {}
        }
    }

    /// Reports that the process of a thread can be stopped now, and stops it if there is a reason.
    fn offer_stop(&mut self, tid: Tid, fault: Option<ProcessFault>) {
        let debugger = self.debugger();
        let Some(image) = debugger.images.get(&self.tasks.process_of(tid).virtual_pid) else { return };
        debugger.send(&DebugReport::Seen(image.clone(), debugger.moment, fault));
        if !self.is_debugged(tid) {
            return;
        }
        self.stop_if_changed(tid);
        match fault {
            Some(fault) => self.stop_for_debugger(tid, DebugStopCause::Fault(fault)),
            None => self.stop_if_reached(tid),
        }
    }

    fn add_image(&mut self, tid: Tid) {
        /// An interpreter, an option and a script.
        const NAMED_WORDS: usize = 3;
        let process = self.tasks.process_of(tid);
        let line = fs::read(format!("/proc/{tid}/cmdline")).unwrap_or_default();
        let line = String::from_utf8_lossy(&line);
        let names = line.split_terminator('\0').take(NAMED_WORDS).filter_map(|word| word.rsplit('/').next());
        let image = ProcessImage {
            pid: process.virtual_pid.0,
            executable: fs::read_link(format!("/proc/{tid}/exe")).unwrap_or_default().into(),
            names: names.map(str::to_owned).collect(),
            is_command: process.command.is_some(),
        };
        self.debugger_mut().add_image(image);
    }

    fn is_debugged(&self, tid: Tid) -> bool {
        self.debugger().debugged == Some(self.tasks.process_of(tid).virtual_pid)
    }

    fn debugger(&self) -> &Debugger {
        self.debugger.as_ref().expect("node has a debugger")
    }

    fn debugger_mut(&mut self) -> &mut Debugger {
        self.debugger.as_mut().expect("node has a debugger")
    }
}
