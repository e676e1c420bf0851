//! Moves the process as gdb has asked, and words the next stop for it.

use std::io;

use gdbstub::common::{Signal, Tid};
use gdbstub::stub::MultiThreadStopReason;
use gdbstub::target::ext::base::multithread::{
    MultiThreadRangeStepping, MultiThreadRangeSteppingOps, MultiThreadResume, MultiThreadSchedulerLocking,
    MultiThreadSchedulerLockingOps, MultiThreadSingleStep, MultiThreadSingleStepOps,
};
use gdbstub::target::ext::base::reverse_exec::{
    ReplayLogPosition, ReverseCont, ReverseContOps, ReverseStep, ReverseStepOps,
};
use gdbstub::target::ext::breakpoints::WatchKind;
use nix::libc;
use splitbrain_container::debug_link::{DebugStopCause, ProcessFault, StopPlan};
use splitbrain_sys::arch::{GDB_STEPS_AFTER_WATCHPOINT, LOADER_HOOKS};

use crate::gdb::target::{GdbTarget, Motion, extensions, gdb_tid};
use crate::mapped_files::regions;
use crate::reverse::Rewinder;
use crate::survey::describe_fault;

type Reason = MultiThreadStopReason<u64>;

impl GdbTarget<'_> {
    pub fn move_process(&mut self, is_interrupted: &dyn Fn() -> bool) -> io::Result<Reason> {
        let is_step = match self.motion {
            Motion::Forward => self.plan.step.is_some(),
            Motion::ReverseStep(_) => true,
            Motion::ReverseContinue | Motion::Refused(_) => false,
        };
        if std::mem::take(&mut self.skips_next_step) && is_step {
            return Ok(Reason::SignalWithThread { tid: gdb_tid(self.debuggee.stop.thread), signal: Signal::SIGTRAP });
        }
        if std::mem::take(&mut self.is_interrupt_due) {
            return Ok(self.reason_for(&DebugStopCause::Reached));
        }
        let incarnation = self.debuggee.position.moment.incarnation;
        let reason = match self.motion {
            Motion::Forward => self.move_forwards(is_interrupted)?,
            Motion::Refused(reason) => self.stay(reason),
            Motion::ReverseContinue => self.move_backwards(None, is_interrupted)?,
            Motion::ReverseStep(tid) => self.move_backwards(Some(tid), is_interrupted)?,
        };
        self.skips_next_step = GDB_STEPS_AFTER_WATCHPOINT && matches!(reason, Reason::Watch { .. });
        if !matches!(reason, Reason::Terminated(_) | Reason::Exited(_)) {
            self.threads = self.debuggee.threads()?;
        }
        if self.debuggee.position.moment.incarnation != incarnation {
            self.explain(&format!("the process has changed with a restart of its node: {}", self.debuggee.when()));
        }
        Ok(reason)
    }

    fn move_forwards(&mut self, is_interrupted: &dyn Fn() -> bool) -> io::Result<Reason> {
        if self.debuggee.run_to_stop(&self.plan, is_interrupted)? {
            self.debuggee.position.advance(&self.debuggee.stop);
            return Ok(self.reason_for(&self.debuggee.stop.cause));
        }
        if !self.debuggee.has_fixed_addresses {
            self.explain("the process has ended; for one after a restart, use --at");
            return Ok(match self.debuggee.stop.cause {
                DebugStopCause::Fault(ProcessFault::Signal(number)) => Reason::Terminated(gdb_signal(number)),
                DebugStopCause::Fault(ProcessFault::Exit(code)) => Reason::Exited(code),
                _ => Reason::Terminated(Signal::SIGKILL),
            });
        }
        // If gdb heard of the exit, the user could not go back.
        self.debuggee.go_to(self.debuggee.last_moment)?;
        Ok(self.stay(&format!("the process does not run after this point: {}", self.debuggee.when())))
    }

    /// Undoes an instruction of `thread`, or without one continues backwards.
    fn move_backwards(&mut self, thread: Option<Tid>, is_interrupted: &dyn Fn() -> bool) -> io::Result<Reason> {
        if let Some(reason) = self.debuggee.rewind_refusal() {
            return Ok(self.stay(&reason));
        }
        let present = self.debuggee.position.clone();
        let result = match thread {
            Some(tid) => self.step_backwards(tid, is_interrupted),
            None => self.continue_backwards(is_interrupted),
        };
        if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted) {
            Rewinder { debuggee: self.debuggee, is_interrupted: &|| false }.seek(&present)?;
            return Ok(self.reason_for(&DebugStopCause::Reached));
        }
        result
    }

    fn continue_backwards(&mut self, is_interrupted: &dyn Fn() -> bool) -> io::Result<Reason> {
        let mut plan = StopPlan { step: None, only_thread: None, ..self.plan.clone() };
        // gdb's own breakpoints in the dynamic loader would cost several reruns for each library.
        for loader in
            regions(self.debuggee)?.iter().filter(|it| it.name.contains("/ld-linux") || it.name.contains("/ld-2."))
        {
            plan.breakpoints.retain(|address, code| {
                !loader.addresses.contains(address) || !LOADER_HOOKS.iter().any(|hook| code.starts_with(hook))
            });
        }
        let hit = Rewinder { debuggee: self.debuggee, is_interrupted }.reverse_continue(&plan)?;
        Ok(match hit {
            Some(stop) => self.reason_for(&stop.cause),
            None => Reason::ReplayLog { tid: Some(gdb_tid(self.debuggee.stop.thread)), pos: ReplayLogPosition::Begin },
        })
    }

    fn step_backwards(&mut self, tid: Tid, is_interrupted: &dyn Fn() -> bool) -> io::Result<Reason> {
        let thread = self.thread(tid).unwrap_or(&self.threads[0]);
        let (id, address) = (thread.id, thread.pc);
        let before = self.watched_values()?;
        if !(Rewinder { debuggee: self.debuggee, is_interrupted }).reverse_step(id, address)? {
            return Ok(self
                .stay("the previous instruction of this thread is unknown; use a breakpoint and `reverse-continue`"));
        }
        let changed = self.watched_values()?.iter().zip(&before).position(|(now, before)| now != before);
        Ok(self.reason_for(&match changed {
            Some(index) => {
                DebugStopCause::Changed { ranges: vec![self.plan.watched[index].clone()], is_before_moment: false }
            }
            None => DebugStopCause::Arrived,
        }))
    }

    fn watched_values(&self) -> io::Result<Vec<Vec<u8>>> {
        self.plan
            .watched
            .iter()
            .map(|range| self.debuggee.read(range.start, (range.end - range.start) as usize))
            .collect()
    }

    fn reason_for(&self, cause: &DebugStopCause) -> Reason {
        let tid = gdb_tid(self.debuggee.stop.thread);
        let signal = match cause {
            DebugStopCause::Arrived if self.plan.breakpoints.contains_key(&self.debuggee.stop.address) => {
                return Reason::SwBreak(tid);
            }
            DebugStopCause::Changed { ranges, .. } => {
                return Reason::Watch { tid, kind: WatchKind::Write, addr: ranges[0].start };
            }
            DebugStopCause::Arrived | DebugStopCause::StepBlocked => Signal::SIGTRAP,
            DebugStopCause::Reached => Signal::SIGINT,
            DebugStopCause::Fault(ProcessFault::Signal(number)) => gdb_signal(*number),
            DebugStopCause::Fault(fault) => return self.stay(&format!("the process {}", describe_fault(*fault))),
        };
        Reason::SignalWithThread { tid, signal }
    }

    /// Stops for a reason that the protocol cannot express.
    fn stay(&self, reason: &str) -> Reason {
        self.explain(reason);
        Reason::SignalWithThread { tid: gdb_tid(self.debuggee.stop.thread), signal: Signal::SIGZERO }
    }
}

/// gdb has its own numbers for signals, of which two differ among those of crashes.
fn gdb_signal(number: i32) -> Signal {
    match number {
        libc::SIGBUS => Signal::SIGBUS,
        libc::SIGSYS => Signal::SIGSYS,
        _ => Signal(number as u8),
    }
}

impl MultiThreadResume for GdbTarget<'_> {
    fn resume(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn clear_resume_actions(&mut self) -> io::Result<()> {
        self.motion = Motion::Forward;
        self.plan.step = None;
        self.plan.only_thread = None;
        Ok(())
    }

    fn set_resume_action_continue(&mut self, tid: Tid, signal: Option<Signal>) -> io::Result<()> {
        let due = match self.debuggee.stop.cause {
            DebugStopCause::Fault(ProcessFault::Signal(number)) => Some(gdb_signal(number)),
            _ => None,
        };
        if signal.is_some() && signal != due {
            self.motion = Motion::Refused("a signal would change the run; send it in the script");
        }
        self.resumed_thread = Some(tid.get() as i32);
        Ok(())
    }

    extensions!(support_single_step -> MultiThreadSingleStepOps<'_, Self>);
    extensions!(support_range_step -> MultiThreadRangeSteppingOps<'_, Self>);
    extensions!(support_scheduler_locking -> MultiThreadSchedulerLockingOps<'_, Self>);
    extensions!(support_reverse_cont -> ReverseContOps<'_, Tid, Self>);
    extensions!(support_reverse_step -> ReverseStepOps<'_, Tid, Self>);
}

impl MultiThreadSingleStep for GdbTarget<'_> {
    fn set_resume_action_step(&mut self, tid: Tid, signal: Option<Signal>) -> io::Result<()> {
        let address = self.thread(tid).map_or(0, |thread| thread.pc);
        self.plan.step = Some((tid.get() as i32, address..address.saturating_add(1)));
        self.set_resume_action_continue(tid, signal)
    }
}

impl MultiThreadRangeStepping for GdbTarget<'_> {
    fn set_resume_action_range_step(&mut self, tid: Tid, start: u64, end: u64) -> io::Result<()> {
        self.plan.step = Some((tid.get() as i32, start..end));
        self.set_resume_action_continue(tid, None)
    }
}

impl MultiThreadSchedulerLocking for GdbTarget<'_> {
    fn set_resume_action_scheduler_lock(&mut self) -> io::Result<()> {
        self.plan.only_thread = self.resumed_thread;
        Ok(())
    }
}

impl ReverseCont<Tid> for GdbTarget<'_> {
    fn reverse_cont(&mut self) -> io::Result<()> {
        self.motion = Motion::ReverseContinue;
        Ok(())
    }
}

impl ReverseStep<Tid> for GdbTarget<'_> {
    fn reverse_step(&mut self, tid: Tid) -> io::Result<()> {
        self.motion = Motion::ReverseStep(tid);
        Ok(())
    }
}
