//! Runs a thread until a stop that comes in every run, or until it is parked.
//!
//! Interrupts, probes and hits of the site or of breakpoints stay in here. They count as no stop, and the program
//! cannot notice them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use nix::libc;
use splitbrain_sys::{thread_cpu_time, user_cpu_time};

use crate::action::Resume;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::spin::discovery::LoopSearch;
use crate::spin::pacing::{FIRST_PROBE_AFTER, QUICK_PROBE_AFTER, hits_per_probe, probe_backoff};
use crate::spin::probe::{MemoryScope, Probe, ProbeEnd};
use crate::spin::state::Site;
use crate::state::Supervisor;
use crate::syscall_buffer::BufferedRun;
use crate::tracing::{Resumption, Sequel, Signal, TraceEvent, Until, WaitStatus};
use crate::watchdog::Trigger;

/// The cost of a failed comparison of memory at a site, in hits.
const HITS_PER_FAILED_CHECK: usize = 32;

/// A stop for the caller to handle.
#[expect(clippy::large_enum_variant, reason = "most stops are syscalls, and none is stored")]
pub enum ThreadStop {
    /// The filter has stopped a syscall, which has these registers.
    Syscall(Registers),
    Other(WaitStatus),
}

/// The attempts to find a loop since a thread's last syscall.
#[derive(Default)]
struct Computation {
    failed_probes: u32,
    search: Option<Box<LoopSearch>>,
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
        self.begin_counting(tid);
        let mut computation = Computation::default();
        let mut event = self.await_program(tid, first, &mut computation)?;
        loop {
            let sequel = match event {
                TraceEvent::Interrupt => self.on_interrupt(tid, &mut computation)?,
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) if self.is_at_breakpoint(tid)? => {
                    self.on_breakpoint(tid)?
                }
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) if self.is_at_site(tid)? => {
                    self.on_site(tid)?
                }
                TraceEvent::Stop(WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP)) => {
                    let syscall = Registers::of(tid)?;
                    match self.sampled_read(tid, &syscall) {
                        Some(repeated) => self.on_sampled_read(tid, repeated)?,
                        None if self.handle_if_uncounted(tid, &syscall)? => Sequel::Resume,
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

    /// Runs a thread at full speed until its next event. Buffered syscalls end a computation, as their stops would.
    fn await_program(
        &mut self,
        tid: Tid,
        mut resumption: Resumption,
        computation: &mut Computation,
    ) -> io::Result<TraceEvent> {
        loop {
            let pid = self.tasks[tid].pid;
            let BufferedRun { event, has_used_buffer } =
                self.await_buffered_event(tid, resumption, self.trigger(tid))?;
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
        let mut trigger = if self.spin.interrupted.contains(&tid) { None } else { trigger };
        let watchdog = Arc::clone(&self.watchdog);
        let mut is_rewound = false;
        loop {
            let (status, was_sent) = watchdog.allowing_interrupt(trigger.take(), || self.run_thread(tid, resumption));
            let status = status?;
            self.spin.interrupted.extend(was_sent.then_some(status.tid()));
            match status {
                WaitStatus::Stopped(_, Signal::SIGSTOP) if self.spin.interrupted.remove(&tid) => {
                    if !is_rewound {
                        return Ok(TraceEvent::Interrupt);
                    }
                }
                // The pending interrupt could change the result of the syscall, so the thread takes it first.
                WaitStatus::PtraceEvent(_, libc::PTRACE_EVENT_SECCOMP) if self.spin.interrupted.contains(&tid) => {
                    if std::mem::replace(&mut is_rewound, true) {
                        // A `SIGCONT` has discarded the interrupt.
                        self.spin.interrupted.remove(&tid);
                        return Ok(TraceEvent::Stop(status));
                    }
                    Registers::of(tid)?.rewound().store(tid)?;
                }
                _ => return Ok(TraceEvent::Stop(status)),
            }
            resumption = Until::Event.into();
        }
    }

    fn trigger(&self, tid: Tid) -> Trigger {
        let spin = &self.tasks.process_of(tid).spin;
        match (spin.was_preempted, spin.known_states.is_empty()) {
            (true, _) => Trigger { after: QUICK_PROBE_AFTER, not_before: Duration::ZERO },
            // Ctrl-C in gdb is noticed only at a stop.
            _ if self.debugger.is_some() => Trigger { after: FIRST_PROBE_AFTER, not_before: Duration::ZERO },
            (false, true) => Trigger { after: FIRST_PROBE_AFTER, not_before: spin.next_probe },
            (false, false) => Trigger { after: QUICK_PROBE_AFTER, not_before: spin.next_probe },
        }
    }

    fn on_interrupt(&mut self, tid: Tid, computation: &mut Computation) -> io::Result<Sequel> {
        let Computation { failed_probes, search } = computation;
        let registers = Registers::of(tid)?;
        if let Some(transferred) = self.unfinished_transfer(tid, &registers) {
            if let Resume::WithRegisters(rewound) = self.restart_at_once(tid, registers, transferred) {
                rewound.store(tid)?;
            }
            return Ok(Sequel::Resume);
        }
        let (pid, mut sequel) = (self.tasks[tid].pid, Sequel::Resume);
        let now = self.user_time_of(tid);
        let search = search.get_or_insert_with(|| Box::new(LoopSearch::new(now)));
        let may_follow = registers.number() < 0 && !self.watchdog.is_over_limit();
        if may_follow && self.is_examination_due(tid, search) {
            return self.examine_loop(tid, search).or_else(|end| self.after_probe(tid, end));
        }
        let may_probe = may_follow && now >= self.tasks[pid].spin.next_probe;
        if may_probe {
            sequel = self.probe(tid, hits_per_probe(*failed_probes))?;
            *failed_probes += 1;
        }
        let must_preempt = self.watchdog.is_over_limit() || self.tasks[pid].spin.was_preempted;
        // A probe may have left the thread at the entry of a syscall, where it cannot wait.
        if must_preempt && matches!(sequel, Sequel::Resume) && (!may_probe || Registers::of(tid)?.number() < 0) {
            return self.preempt(tid).map(|()| Sequel::EndTurn);
        }
        Ok(sequel)
    }

    pub(super) fn user_time_of(&self, tid: Tid) -> Duration {
        user_cpu_time(self.tasks[tid].pid).unwrap_or_default()
    }

    fn probe(&mut self, tid: Tid, max_hits: usize) -> io::Result<Sequel> {
        let (pid, start) = (self.tasks[tid].pid, thread_cpu_time());
        let mut probe = Probe::new(self, tid);
        let proof = probe.prove(max_hits);
        probe.set_breakpoints(&[]);
        match proof {
            Ok(cycle) => self.park(tid, cycle, MemoryScope::All).map(|()| Sequel::EndTurn),
            Err(end) => {
                let spin = &mut self.tasks[pid].spin;
                let backoff = probe_backoff(thread_cpu_time().saturating_sub(start), spin.known_states.len());
                spin.next_probe = user_cpu_time(pid).unwrap_or_default() + backoff;
                self.after_probe(tid, end)
            }
        }
    }

    fn is_at_site(&self, tid: Tid) -> io::Result<bool> {
        let Some(site) = self.tasks[tid].spin.site else { return Ok(false) };
        Ok(Registers::of(tid)?.pc() == site.address)
    }

    /// Parks a thread that has hit its site, if it is in a cycle again.
    fn on_site(&mut self, tid: Tid) -> io::Result<Sequel> {
        let spin = &self.tasks.process_of(tid).spin;
        let is_due = spin.checks.is_full_check_due() || self.clock.has_passed(self.tasks[tid].spin.check_at);
        let scope = if is_due { MemoryScope::All } else { MemoryScope::HotPages };
        let mut probe = Probe::at_site(self, tid, scope);
        // Memory is copied only for registers that are likely to recur.
        let cycle = probe.await_recurrence().and_then(|()| probe.find_cycle());
        let cycle = cycle.and_then(|cycle| probe.go_to_least_state(cycle));
        let hits_left = probe.hits_left;
        let end = match cycle {
            Ok(cycle) => return self.park(tid, cycle, scope).map(|()| Sequel::EndTurn),
            Err(end) => end,
        };
        let cost = if matches!(end, ProbeEnd::NoCycle) { HITS_PER_FAILED_CHECK } else { 1 };
        let site = &mut self.tasks[tid].spin.site;
        *site = site.zip(hits_left.checked_sub(cost)).map(|(site, hits_left)| Site { hits_left, ..site });
        if site.is_none() {
            // This fails only if the thread has been killed.
            let _ = self.set_debug_registers(tid, &[], None);
        }
        self.after_probe(tid, end)
    }

    pub(super) fn after_probe(&self, tid: Tid, end: ProbeEnd) -> io::Result<Sequel> {
        match end {
            ProbeEnd::NoCycle => Ok(Sequel::Resume),
            // Without the probe there would have been no such stop.
            ProbeEnd::Event(TraceEvent::Stop(WaitStatus::PtraceSyscall(_))) if !self.must_see_netpoll(tid) => {
                Ok(Sequel::Resume)
            }
            ProbeEnd::Event(event) => Ok(Sequel::Handle(event)),
            ProbeEnd::Error(error) => Err(error),
        }
    }
}
