//! Tells a thread's busy period about its pauses, stops and blocks, and applies the period's decisions.

use std::io;

use nix::libc;
use splitbrain_core::base::Span;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::wire::supervisor::PausedThread;

use crate::action::SyscallAction::{self, Return, Throttle};
use crate::arch;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::spin::inspection::Computation;
use crate::spin::pacing::{MAX_SHORT_TIMEOUT, READS_OF_A_POLLER};
use crate::spin::progress::credit::StopKind;
use crate::spin::progress::period::BusyPeriod;
use crate::spin::progress::repeats::Query;
use crate::spin::progress::window::Window;
use crate::spin::syscall_loops::IDLE_SYSCALLS;
use crate::spin::tracer::ProbeEnd;
use crate::state::Supervisor;
use crate::syscalls::name_of;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::tracing::{Resumption, Sequel, Signal, TraceEvent, Until};
use crate::vdso::interrupted_function;
use crate::wait::{Stop, WaitReason};

/// A thread buys so many reads of the clock with one stop.
const READS_PER_PURCHASE: u64 = 4_000;
/// The longest wait for a runtime's other threads, as in a garbage collection, that ends no busy period.
const MAX_HANDSHAKE: Nanoseconds = 100 * MICROSECOND;

/// The beginning and the end of a busy period.
impl Supervisor {
    /// Notes that a thread wakes from a pause that a poll has caused.
    pub fn count_polling_pause(&mut self, tid: Tid, pause: Nanoseconds) {
        // The pauses of `buy_next_microsecond` are part of the work.
        if pause <= MICROSECOND {
            return;
        }
        let spin = &mut self.tasks[tid].spin;
        let loop_start = spin.loop_start();
        let is_poller = spin.is_polling();
        let is_window_due = spin.progress.count_pause(pause, loop_start, is_poller, self.clock.now());
        self.after_pause(tid, is_window_due);
    }

    /// Notes that a thread has used up a step, which is followed by a pause.
    pub fn count_busy_step(&mut self, tid: Tid, pause: Nanoseconds) {
        let is_window_due = self.tasks[tid].spin.progress.count_busy_step(pause);
        self.after_pause(tid, is_window_due);
    }

    fn after_pause(&mut self, tid: Tid, is_window_due: bool) {
        if is_window_due {
            self.begin_window(tid);
        }
        let thread = &mut self.tasks[tid];
        let report = thread.spin.progress.take_report();
        let period = thread.spin.progress.period.as_ref().expect("a pause begins a period");
        if let Some(paused) = report {
            let location = period.location.clone().unwrap_or_else(|| format!("in {}", name_of(thread.last_syscall)));
            let report = PausedThread { name: self.thread_name(tid), location, paused: Span(paused / MICROSECOND) };
            self.spin.paused_threads.push(report);
        }
    }

    /// Ends the busy period of a thread that blocks, unless the wait may be part of its loop.
    pub(in crate::spin) fn note_block_in_period(
        &mut self,
        tid: Tid,
        reason: &WaitReason,
        deadline: Option<Nanoseconds>,
    ) {
        let now = self.clock.now();
        let Some(period) = self.busy_period_mut(tid) else { return };
        let ends_within = |timeout: Nanoseconds| deadline.is_some_and(|deadline| deadline <= now + timeout);
        match reason {
            WaitReason::Throttled { .. } => {}
            // This may be the GIL.
            WaitReason::Futex { .. } if ends_within(MAX_SHORT_TIMEOUT) => {}
            WaitReason::Futex { .. } => period.futex_wait_start = Some(now),
            _ if ends_within(0) => {}
            _ => self.end_busy_period(tid),
        }
    }

    /// Ends the busy period of a thread that begins its turn, if time has passed while it waited on a futex.
    pub fn note_turn_in_period(&mut self, tid: Tid) {
        let wait_start = self.busy_period_mut(tid).and_then(|period| period.futex_wait_start.take());
        if wait_start.is_some_and(|start| start + MAX_HANDSHAKE < self.clock.now()) {
            self.end_busy_period(tid);
        }
    }

    fn end_busy_period(&mut self, tid: Tid) {
        let spin = &mut self.tasks[tid].spin;
        let has_worked = spin.progress.end_period();
        if has_worked {
            spin.is_poller = false;
        }
    }

    fn busy_period(&self, tid: Tid) -> Option<&BusyPeriod> {
        self.tasks.thread(tid)?.spin.progress.period.as_deref()
    }

    fn busy_period_mut(&mut self, tid: Tid) -> Option<&mut BusyPeriod> {
        self.tasks.thread(tid)?;
        self.tasks[tid].spin.progress.period.as_deref_mut()
    }

    /// Returns whether a thread has been seen to approach the end of its loop.
    pub fn nears_end_of_loop(&self, tid: Tid) -> bool {
        self.busy_period(tid).is_some_and(BusyPeriod::nears_end)
    }

    pub fn is_in_busy_period(&self, tid: Tid) -> bool {
        self.busy_period(tid).is_some()
    }

    /// Returns whether a thread's busy period may do more than count one of its next stops.
    pub fn period_inspects_stops(&self, tid: Tid, stops: u64) -> bool {
        self.busy_period(tid).is_some_and(|period| period.inspects_stops(stops))
    }
}

/// Windows.
impl Supervisor {
    fn begin_window(&mut self, tid: Tid) {
        self.tasks.process_of_mut(tid).remove_temporary_patches();
        let window = Window::for_thread(&self.tasks, tid);
        self.busy_period_mut(tid).expect("the thread has been paused").window = Some(window);
    }

    /// Steps a thread that is being observed. Returns its next event, or `None` if it is to run at full speed.
    pub fn observe_progress(
        &mut self,
        tid: Tid,
        resumption: Resumption,
        computation: &mut Computation,
    ) -> io::Result<Option<TraceEvent>> {
        // Real time may stop a thread that runs at full speed, so its window continues only after a counted stop.
        computation.has_left_window |= resumption.signal != Signal::NONE;
        if computation.has_left_window {
            return Ok(None);
        }
        let Some(mut window) = self.busy_period_mut(tid).and_then(|period| period.window.take()) else {
            return Ok(None);
        };
        // Otherwise each read would show the next nanosecond, and a wait for a time would seem to make progress.
        self.tasks.process_of_mut(tid).freeze_vdso_clock();

        let event = match window.fill(self, tid, resumption.until == Until::Syscall) {
            Ok(()) => return self.end_window(tid, &window).map(|()| None),
            Err(ProbeEnd::Error(error)) => return Err(error),
            Err(ProbeEnd::Event(event)) => Some(event),
            Err(ProbeEnd::NoCycle) => {
                // A breakpoint stops the thread at once.
                computation.has_left_window = !self.tasks.process_of(tid).has_breakpoint(Registers::of(tid)?.pc());
                None
            }
        };
        if let Some(period) = self.busy_period_mut(tid) {
            period.window = Some(window);
        }
        Ok(event)
    }

    fn end_window(&mut self, tid: Tid, window: &Window) -> io::Result<()> {
        let summary = window.summarize();
        log::debug!(target: SCHEDULER, "{} steps of thread {} show {summary:?}", window.steps(), self.tasks.log_id(tid));
        let period = self.busy_period_mut(tid).expect("the thread has had a window");
        period.end_window(summary, window.steps());
        if period.location.is_none()
            && let Some(address) = window.loop_address()
        {
            let location = self.spin_context().describe_loop_at(tid, address)?;
            self.busy_period_mut(tid).expect("the thread has had a window").location = location;
        }
        // The watchdog has followed the copy that tells the location. The single steps must not count either.
        self.watchdog.on_resume(self.tasks[tid].pid, tid);
        Ok(())
    }
}

/// Polls.
impl Supervisor {
    /// Counts the stop of a thread at a syscall or at a read of the CPU's counter, and pays for it if there is credit.
    pub fn note_stop_in_period(&mut self, tid: Tid, registers: &Registers) {
        let spin = &mut self.tasks[tid].spin;
        let Some(period) = &mut spin.progress.period else { return };
        // Further attempts would be visible to other nodes.
        if registers.number() == libc::SYS_connect {
            return self.end_busy_period(tid);
        }
        if let Some(window) = &mut period.window {
            window.count_stop(registers);
        }
        let kind = match registers.number() {
            // A read of the counter has no syscall number.
            -1 | arch::SYS_time | libc::SYS_clock_gettime | libc::SYS_gettimeofday => StopKind::ClockRead,
            libc::SYS_sched_yield => StopKind::Yield,
            _ => StopKind::Other,
        };
        period.is_stop_paid = period.credit.buy_stop(kind);
        if !spin.syscall_loop.is_paced() {
            period.count_unpaced_stop();
        }
    }

    pub fn is_stop_paid(&self, tid: Tid) -> bool {
        self.busy_period(tid).is_some_and(|period| period.is_stop_paid)
    }

    /// Lets a thread repeat its read of the clock, if the vDSO had no reads left and credit buys more.
    pub fn buy_clock_reads(&mut self, tid: Tid, syscall: &Registers) -> io::Result<Option<Sequel>> {
        if !self.busy_period(tid).is_some_and(|period| period.credit.is_granted()) {
            return Ok(None);
        }
        let process = self.tasks.process_of_mut(tid);
        let Some(repeated) = interrupted_function(&process.memory, syscall) else { return Ok(None) };
        process.load_vdso_reads();
        let distinct_reads = MICROSECOND - 1 - process.vdso_clock.extra_nanoseconds();
        // Work may use its timestamps as keys. What may be a wait has to keep the times of its pauses instead.
        let needs_distinct_reads = self.nears_end_of_loop(tid);
        if needs_distinct_reads && distinct_reads == 0 {
            return Ok(self.buy_next_microsecond(tid, repeated));
        }
        let reads = self.pay_for_reads(tid, if needs_distinct_reads { distinct_reads } else { READS_PER_PURCHASE });
        if reads == 0 {
            return Ok(None);
        }
        let process = self.tasks.process_of_mut(tid);
        process.vdso_clock.max_reads = process.vdso_clock.reads + reads;
        process.store_vdso_clock();
        repeated.store(tid)?;
        // The thread is not in a loop without syscalls.
        self.watchdog.on_resume(self.tasks[tid].pid, tid);
        Ok(Some(Sequel::Resume))
    }

    /// Pauses a thread for a microsecond, if it can pay for the reads that it gets then.
    fn buy_next_microsecond(&mut self, tid: Tid, repeated: Registers) -> Option<Sequel> {
        let reads = if self.tasks[tid].spin.is_polling() { READS_OF_A_POLLER } else { self.clock.for_vdso().max_reads };
        if self.pay_for_reads(tid, reads) < reads {
            return None;
        }
        self.throttle(tid, repeated, Stop::SyscallExit, self.clock.deadline_in(MICROSECOND), repeated.result());
        Some(Sequel::EndTurn)
    }

    fn pay_for_reads(&mut self, tid: Tid, wanted: u64) -> u64 {
        let period = self.busy_period_mut(tid).expect("the thread has credit");
        let reads = period.credit.buy_reads(wanted);
        period.has_bought_reads |= reads > 0;
        reads
    }

    /// Removes the pause from the decision about a syscall that has been paid for.
    pub(in crate::spin) fn without_pause(&self, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        let now = self.clock.now();
        match action {
            // Other threads still get their turn.
            Throttle { result, .. } if syscall.number() == libc::SYS_sched_yield => Throttle { until: now, result },
            Throttle { until, result } if until > now => Return(result),
            action => action,
        }
    }

    /// Pauses a thread at the entry of a syscall, if it polls files. Returns whether it has.
    pub fn pause_before_query(&mut self, tid: Tid, syscall: &Registers) -> bool {
        let is_sampled = self.busy_period(tid).is_some_and(|period| period.repeats.is_some());
        if !is_sampled || IDLE_SYSCALLS.contains(&syscall.number()) {
            return false;
        }
        let query = match syscall.number() {
            libc::SYS_read | libc::SYS_readv => {
                self.descriptor(tid, syscall.decode()).ok().and_then(|file| Query::of_read(tid, &file))
            }
            _ => Query::of_syscall(syscall, self.memory(tid)),
        };
        let now = self.clock.now();
        let period = self.busy_period_mut(tid).expect("its queries are sampled");
        let is_window_due = period.add_query(query.as_ref());
        if is_window_due {
            self.begin_window(tid);
        }
        let Some(pause) = query.and_then(|query| self.busy_period_mut(tid)?.pause_before(&query, now)) else {
            return false;
        };
        let rewound = syscall.rewound();
        self.throttle(tid, rewound, Stop::SyscallExit, self.clock.deadline_in(pause), rewound.result());
        true
    }
}
