//! The interface through which the search for loops runs a thread.
//!
//! A thread cannot simply be resumed with ptrace, because the debugger and the syscall log must see its stops too.

use std::io;

use crate::arch::is_amid_atomic;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::tasks::Tasks;
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus};
use crate::watchdog::Trigger;

/// Runs the threads of a node.
pub(super) trait Tracer {
    fn tasks(&self) -> &Tasks;

    fn tasks_mut(&mut self) -> &mut Tasks;

    /// Runs a thread until it stops or exits, or is interrupted by `trigger`.
    fn run(&mut self, tid: Tid, until: Until, trigger: Option<Trigger>) -> io::Result<TraceEvent>;

    /// Returns whether a thread has got its `SIGTRAP` from the breakpoint of a known loop or of a stall.
    fn has_hit_breakpoint_instruction(&self, tid: Tid) -> io::Result<bool>;

    /// Returns whether the running thread has exceeded the step limit or the CPU limit.
    fn is_over_limit(&self) -> bool;

    /// Returns whether any timer is armed, whose signal could end a loop.
    fn has_timers(&self) -> bool;
}

/// Why a probe has ended without a proof.
pub(super) enum ProbeEnd {
    /// The thread is stopped, and can simply be resumed.
    NoCycle,
    /// The thread has had a stop that is not the probe's.
    Event(TraceEvent),
    Error(io::Error),
}

impl<E: Into<io::Error>> From<E> for ProbeEnd {
    fn from(error: E) -> Self {
        Self::Error(error.into())
    }
}

impl dyn Tracer + '_ {
    /// Takes one step. Real time has no effect on the result.
    pub fn execute_instruction(&mut self, tid: Tid) -> Result<(), ProbeEnd> {
        loop {
            match self.run(tid, Until::Instruction, None)? {
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) => return Ok(()),
                // It was sent just before the thread's last stop.
                TraceEvent::Interrupt => {}
                event @ TraceEvent::Stop(_) => return Err(ProbeEnd::Event(event)),
            }
        }
    }

    /// Steps an interrupted thread out of an atomic sequence. With a breakpoint in there, the sequence would fail again
    /// and again, and look like a cycle.
    pub fn leave_atomic(&mut self, tid: Tid) -> Result<(), ProbeEnd> {
        const MAX_STEPS: usize = 32;
        for _ in 0..MAX_STEPS {
            if !is_amid_atomic(&self.tasks().process_of(tid).memory, Registers::of(tid)?.pc()) {
                return Ok(());
            }
            self.execute_instruction(tid)?;
        }
        Err(ProbeEnd::NoCycle)
    }
}
