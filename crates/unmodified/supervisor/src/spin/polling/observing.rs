//! Steps a thread to fill its window. The thread has the same stops as at full speed.

use splitbrain_sys::ptrace::{set_sigmask, sigmask};

use crate::abi::Address;
use crate::arch::SYSCALL;
use crate::ids::Tid;
use crate::maps::mappings_in;
use crate::process::is_ignored;
use crate::registers::Registers;
use crate::spin::polling::evidence::Heap;
use crate::spin::polling::window::{Window, WindowLength};
use crate::spin::runtimes::runtime_of;
use crate::spin::state::LoopRuntime;
use crate::spin::stepping::Stepper;
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::tasks::Tasks;
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus, is_in_syscall};

impl Window {
    pub fn for_thread(tasks: &Tasks, tid: Tid, length: WindowLength) -> Self {
        let mappings = mappings_in(tid.as_pid(), &(0..Address::MAX));
        // Runtimes with a JIT compiler have a garbage collector.
        let has_jit = mappings.iter().any(|mapping| mapping.access.contains('x') && mapping.path.is_none());
        let heap = match runtime_of(tasks, tid) {
            _ if tasks.process_of(tid).is_go => Heap::Go,
            LoopRuntime::Other if has_jit => Heap::Collected,
            _ => Heap::Reused,
        };
        let vdso = mappings.into_iter().find(|mapping| mapping.path.as_deref() == Some("[vdso]"));
        Self::new(vdso.map_or(0..0, |mapping| mapping.addresses), heap, length)
    }

    /// Steps a thread until the window is full. `sees_syscalls` passes on the stops at their entries and exits.
    ///
    /// # Errors
    /// `Event` if the thread has had another stop, and `NoCycle` if its next instruction cannot be stepped.
    pub fn fill(&mut self, tracer: &mut dyn Tracer, tid: Tid, sees_syscalls: bool) -> Result<(), ProbeEnd> {
        loop {
            if !is_in_syscall(tid) {
                match self.step_keeping_signals(tracer, tid) {
                    Err(ProbeEnd::NoCycle) if is_at_syscall(tracer, tid)? => {}
                    end => return end,
                }
            }
            // A single step over a syscall may leave a trace in a register.
            match tracer.run(tid, Until::Syscall, None)? {
                TraceEvent::Stop(WaitStatus::PtraceSyscall(_)) if !sees_syscalls => {}
                // It was sent just before the thread's last stop.
                TraceEvent::Interrupt => {}
                event @ TraceEvent::Stop(_) => return Err(ProbeEnd::Event(event)),
            }
        }
    }

    /// The trap of a single step resets `SIGTRAP` to its default, if the thread blocks or ignores it.
    fn step_keeping_signals(&mut self, tracer: &mut dyn Tracer, tid: Tid) -> Result<(), ProbeEnd> {
        const TRAP_BIT: u64 = 1 << (Signal::SIGTRAP.0 - 1);
        if Registers::of(tid)?.awaits_restart() || is_ignored(tid.as_pid(), Signal::SIGTRAP) {
            return Err(ProbeEnd::NoCycle);
        }
        let mask = sigmask(tid.as_pid())?;
        if mask & TRAP_BIT == 0 {
            return self.step_until_full(tracer, tid);
        }
        set_sigmask(tid.as_pid(), mask & !TRAP_BIT)?;
        let end = self.step_until_full(tracer, tid);
        // This fails only if the thread has been killed, which `end` reports.
        let _ = set_sigmask(tid.as_pid(), mask);
        end
    }

    fn step_until_full(&mut self, tracer: &mut dyn Tracer, tid: Tid) -> Result<(), ProbeEnd> {
        let mut stepper = Stepper::for_thread(tracer.tasks(), tid)?;
        while !self.is_full() {
            self.add(stepper.step(tracer)?);
        }
        Ok(())
    }
}

fn is_at_syscall(tracer: &dyn Tracer, tid: Tid) -> nix::Result<bool> {
    let address = Registers::of(tid)?.pc();
    Ok(tracer.tasks().process_of(tid).memory.peek(address) == Some(SYSCALL))
}
