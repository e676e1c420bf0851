//! Runs a thread until a stop that comes in every run, or until it is parked.
//!
//! Interrupts, probes and hits of the breakpoints of `spin/` and `stalls/` stay in here. They count as no stop, and
//! the program cannot notice them.

use std::io;
use std::sync::Arc;

use nix::libc;
use nix::sys::ptrace;

use crate::action::Resume;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::spin::inspection::Computation;
use crate::state::Supervisor;
use crate::syscall_buffer::BufferedRun;
use crate::syscalls::transfer::unfinished_transfer;
use crate::tracing::{Resumption, Sequel, Signal, TraceEvent, Until, WaitStatus, blocked_signals, pending_signals};
use crate::watchdog::Trigger;

/// A stop for the caller to handle.
#[expect(clippy::large_enum_variant, reason = "most stops are syscalls, and none is stored")]
pub enum ThreadStop {
    /// The filter has stopped a syscall, which has these registers.
    Syscall(Registers),
    Other(WaitStatus),
}

impl Supervisor {
    /// Resumes a thread, and waits for its next stop. Returns `None` if its turn is over.
    pub fn await_stop(&mut self, tid: Tid, resume: &Resume) -> io::Result<Option<ThreadStop>> {
        self.watchdog.on_resume(self.tasks[tid].pid, tid);
        let stop = match *resume {
            Resume::IntoHandler(signal) => {
                self.await_stop_in_kernel(tid, Resumption { until: Until::Instruction, signal }).map(Some)
            }
            Resume::ToSyscallExit(..) | Resume::ToUncountedExit(..) => {
                self.await_stop_in_kernel(tid, Until::Syscall.into()).map(Some)
            }
            Resume::WithSignal(signal) => self.await_stop_or_park(tid, Resumption { until: Until::Event, signal }),
            Resume::Continue | Resume::WithRegisters(_) => self.await_stop_or_park(tid, self.continuation(tid)),
        };
        self.watchdog.on_stop();
        stop
    }

    fn continuation(&self, tid: Tid) -> Resumption {
        Resumption::from(if self.must_see_netpoll(tid) { Until::Syscall } else { Until::Event })
    }

    /// For a thread that executes no loop before it stops again.
    fn await_stop_in_kernel(&mut self, tid: Tid, mut resumption: Resumption) -> io::Result<ThreadStop> {
        loop {
            match self.await_event(tid, resumption, None)? {
                TraceEvent::Stop(WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP)) => {
                    return Ok(ThreadStop::Syscall(Registers::of(tid)?));
                }
                TraceEvent::Stop(status) => return Ok(ThreadStop::Other(status)),
                // It was sent just before the thread's last stop.
                TraceEvent::Interrupt => resumption.signal = Signal::NONE,
            }
        }
    }

    fn await_stop_or_park(&mut self, tid: Tid, first: Resumption) -> io::Result<Option<ThreadStop>> {
        self.spin.begin_counting(&mut self.tasks, tid);
        let mut computation = Computation::default();
        let mut event = self.await_program(tid, first, &mut computation)?;
        loop {
            let sequel = match event {
                TraceEvent::Interrupt => self.on_interrupt(tid, &mut computation)?,
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP))
                    if self.tasks.process_of(tid).is_at_breakpoint(tid)? =>
                {
                    self.on_breakpoint(tid)?
                }
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) if self.is_at_site(tid)? => {
                    self.on_site(tid)?
                }
                TraceEvent::Stop(WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP)) => {
                    let syscall = Registers::of(tid)?;
                    match self.on_hidden_syscall(tid, &syscall)? {
                        Some(sequel) => sequel,
                        None => return Ok(Some(ThreadStop::Syscall(syscall))),
                    }
                }
                TraceEvent::Stop(status) => return Ok(Some(ThreadStop::Other(status))),
            };
            event = match sequel {
                Sequel::Resume => self.await_program(tid, self.continuation(tid), &mut computation)?,
                Sequel::Handle(event) => event,
                Sequel::EndTurn => return Ok(None),
            };
        }
    }

    /// Handles a seccomp stop that does not count. Returns `None` for any other.
    fn on_hidden_syscall(&mut self, tid: Tid, syscall: &Registers) -> io::Result<Option<Sequel>> {
        // Whether the launcher's allocator reads the clock, and needs a syscall for it, depends on the host.
        if syscall.number() == libc::SYS_clock_gettime && !self.tasks.process_of(tid).has_execed() {
            return Ok(Some(Sequel::Resume));
        }
        // A read that has a cost is always a syscall, so the vDSO must not be given it back.
        if !self.clock.has_cost
            && let Some(sequel) = self.on_clock_read(tid, syscall)?
        {
            return Ok(Some(sequel));
        }
        Ok(self.handle_if_uncounted(tid, syscall)?.then_some(Sequel::Resume))
    }

    /// Runs a thread until its next event. Buffered syscalls end a computation, as their stops would.
    fn await_program(
        &mut self,
        tid: Tid,
        mut resumption: Resumption,
        computation: &mut Computation,
    ) -> io::Result<TraceEvent> {
        if let Some(event) = self.observe_progress(tid, resumption, computation)? {
            return Ok(event);
        }
        loop {
            let pid = self.tasks[tid].pid;
            let trigger = self.tasks[pid].spin.trigger(self.debugger.is_some());
            let BufferedRun { event, has_used_buffer } = self.await_buffered_event(tid, resumption, trigger)?;
            if has_used_buffer {
                *computation = Computation::default();
                self.watchdog.on_resume(pid, tid);
            }
            match event {
                Some(event) => return Ok(event),
                None => resumption = self.continuation(tid),
            }
        }
    }

    /// Runs a thread until it stops or exits, or is interrupted by `trigger`.
    pub fn await_event(
        &mut self,
        tid: Tid,
        mut resumption: Resumption,
        trigger: Option<Trigger>,
    ) -> io::Result<TraceEvent> {
        self.save_requested_stacks(Some(tid));
        // A second signal might or might not merge with one that is pending.
        let mut trigger = if self.spin.has_pending_interrupt(tid) { None } else { trigger };
        let watchdog = Arc::clone(&self.watchdog);
        let mut is_rewound = false;
        loop {
            let (status, was_sent) = watchdog.allowing_interrupt(trigger.take(), || self.run_thread(tid, resumption));
            let status = status?;
            if was_sent {
                self.spin.expect_interrupt(status.tid());
            }
            match status {
                WaitStatus::Stopped(_, Signal::SIGSTOP) if is_sent_to_thread(tid) && self.spin.take_interrupt(tid) => {
                    if !is_rewound {
                        return Ok(TraceEvent::Interrupt);
                    }
                }
                // The pending interrupt could change the result of the syscall, so the thread takes it first.
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP) if self.spin.has_pending_interrupt(tid) => {
                    if is_rewound {
                        // A `SIGCONT` has discarded the interrupt.
                        self.spin.take_interrupt(tid);
                        return Ok(TraceEvent::Stop(status));
                    }
                    Registers::of(tid)?.rewound().store(tid)?;
                    is_rewound = true;
                }
                _ => return Ok(TraceEvent::Stop(status)),
            }
            resumption = Until::Event.into();
        }
    }

    /// Restarts a read or write that the interrupt has cut short. Any other thread may be in a spin loop.
    fn on_interrupt(&mut self, tid: Tid, computation: &mut Computation) -> io::Result<Sequel> {
        // The interrupt has only overtaken another signal, which must find the syscall as it is.
        if pending_signals(tid) & !blocked_signals(tid) != 0 {
            return Ok(Sequel::Resume);
        }
        let registers = Registers::of(tid)?;
        if let Some(transferred) = unfinished_transfer(self, tid, &registers) {
            if let Resume::WithRegisters(rewound) = self.restart_at_once(tid, registers, transferred) {
                rewound.store(tid)?;
            }
            return Ok(Sequel::Resume);
        }
        self.inspect_computation(tid, &registers, computation)
    }
}

/// Tells an interrupt from the `SIGSTOP` of a timer, at which the thread may have stopped just before it was sent.
fn is_sent_to_thread(tid: Tid) -> bool {
    ptrace::getsiginfo(tid.as_pid()).is_ok_and(|info| info.si_code == libc::SI_TKILL)
}
