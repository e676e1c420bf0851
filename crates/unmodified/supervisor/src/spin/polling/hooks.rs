//! Tells a thread's pace about its calls and blocks, and applies its decisions.

use std::io;

use nix::libc;
use splitbrain_core::base::Span;
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::wire::supervisor::{Observation, PausedThread};

use crate::abi::Iovec;
use crate::ids::{Fd, Tid};
use crate::process::{SCRATCH_BYTES, is_ignored};
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::spin::idling::may_wait_for_gil;
use crate::spin::inspection::Computation;
use crate::spin::polling::call::Call;
use crate::spin::polling::classification::{READS, is_impatient, is_neutral, written_buffers};
use crate::spin::polling::evidence::Evidence;
use crate::spin::polling::pace::PollingLoop;
use crate::spin::polling::prices::MAX_PAUSE;
use crate::spin::polling::recurrence::RecurrenceCheck;
use crate::spin::polling::window::{Window, WindowLength, WindowSummary};
use crate::spin::probe::visible_changes;
use crate::spin::snapshot::MemorySnapshot;
use crate::spin::tracer::ProbeEnd;
use crate::state::Supervisor;
use crate::syscalls::name_of;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::tracing::{Resumption, Sequel, Signal, TraceEvent, Until};
use crate::vdso::READS_PER_INSTANT;
use crate::wait::{Stop, WaitReason};

/// A shorter wait ends no loop. This is the default timer slack of Linux.
const MIN_REST: Nanoseconds = 50 * MICROSECOND;
/// A syscall that says that a thread is waiting uses up so many free calls.
const WEIGHT_OF_IMPATIENCE: u64 = 50;
/// A program that buffers its output writes many lines with one syscall.
const BYTES_PER_LINE: u64 = 64;
const MAX_LINES_PER_WRITE: u64 = 128;

/// Calls.
impl Supervisor {
    /// Counts the syscall at whose entry a thread is stopped, or else pauses the thread there. Returns whether it has.
    pub fn pause_before_syscall(&mut self, tid: Tid, syscall: &Registers) -> bool {
        // How often a syscall is restarted depends on the kernel, and the syscalls of the launcher depend on the host.
        if self.tasks[tid].is_retrying(syscall) || !self.tasks.process_of(tid).has_execed() {
            return false;
        }
        if is_neutral(syscall.number()) {
            return false;
        }
        let lines = self.printed_lines(tid, syscall);
        if self.take_free_calls(tid, if is_impatient(syscall) { WEIGHT_OF_IMPATIENCE } else { lines.max(1) }) {
            return false;
        }
        let call = match READS.contains(&syscall.number()).then(|| self.descriptor(tid, syscall.fd())) {
            Some(Ok(file)) => Call::of_read(tid, &file),
            Some(Err(_)) | None => Call::of_syscall(syscall, lines, self.memory(tid)),
        };
        let Some(pause) = self.count_call_in_loop(tid, syscall, call) else { return false };
        self.pause_poller(tid, syscall.rewound(), pause);
        true
    }

    /// Counts a read of the CPU's counter. Returns how long the thread pauses after it, if so.
    pub fn pace_counter_read(&mut self, tid: Tid, registers: &Registers) -> Option<Nanoseconds> {
        if self.take_free_calls(tid, 1) {
            return None;
        }
        self.count_call_in_loop(tid, registers, Call::ReadClock)
    }

    /// Counts calls, and returns true, if the thread has that many free ones left.
    pub fn take_free_calls(&mut self, tid: Tid, calls: u64) -> bool {
        let pace = &mut self.tasks[tid].spin.pace;
        let are_free = pace.has_free_calls(calls);
        if are_free {
            pace.count_free_calls(calls);
        }
        are_free
    }

    /// Returns whether the stops of a thread's next calls would only count them.
    pub fn has_free_calls(&self, tid: Tid, calls: u64) -> bool {
        self.tasks[tid].spin.pace.has_free_calls(calls)
    }

    /// Returns about how many lines a syscall writes to the node's output.
    fn printed_lines(&self, tid: Tid, syscall: &Registers) -> u64 {
        let fd = syscall.fd();
        let is_output = || self.descriptor(tid, fd).is_ok_and(|file| self.captured_output.contains(file.inode));
        if !matches!(syscall.number(), libc::SYS_write | libc::SYS_writev) || !matches!(fd, Fd(1 | 2)) || !is_output() {
            return 0;
        }
        let bytes = Iovec::total_length(&written_buffers(syscall, self.memory(tid)).unwrap_or_default());
        (bytes / BYTES_PER_LINE).clamp(1, MAX_LINES_PER_WRITE)
    }

    fn count_call_in_loop(&mut self, tid: Tid, registers: &Registers, call: Call) -> Option<Nanoseconds> {
        let pause = self.tasks[tid].spin.pace.count_call(call, self.clock.now());
        if let Some(window) = self.window_mut(tid).filter(|_| pause.is_none()) {
            window.count_stop(registers);
        }
        if self.check_recurrence(tid, registers) {
            self.limit_clock_reads(tid);
        }
        pause
    }

    /// Notes the result that the supervisor has given to a syscall.
    pub fn note_result_in_loop(&mut self, tid: Tid, number: i64, result: i64) {
        if result > 0 && READS.contains(&number) {
            self.tasks[tid].spin.pace.end_loop(self.clock.now());
        }
    }

    /// Handles a thread for which the vDSO has no reads left. With the registers `repeated`, it reads again.
    pub fn on_last_clock_read(&mut self, tid: Tid, repeated: Registers) -> io::Result<Sequel> {
        if self.check_recurrence(tid, &repeated) {
            self.limit_clock_reads(tid);
            repeated.store(tid)?;
            return Ok(Sequel::Resume);
        }
        let is_polling = self.tasks[tid].spin.pace.is_polling();
        let process = self.tasks.process_of_mut(tid);
        let reads = process.vdso_clock.reads;
        // The vDSO counts for the whole process, so this may be the limit of another thread, or of an earlier loop.
        if !is_polling && reads < READS_PER_INSTANT {
            process.allow_clock_reads(READS_PER_INSTANT - reads);
            repeated.store(tid)?;
            return Ok(Sequel::Resume);
        }
        self.count_stop(tid, STOP_COST);
        let pause = self.tasks[tid].spin.pace.count_reads(self.clock.now());
        self.pause_poller(tid, repeated, pause);
        Ok(Sequel::EndTurn)
    }
}

/// Pauses and blocks.
impl Supervisor {
    /// Pauses a thread, which then continues with these registers.
    pub fn pause_poller(&mut self, tid: Tid, registers: Registers, pause: Nanoseconds) {
        self.tasks[tid].spin.count_pause(&self.clock, true);
        let deadline = self.clock.deadline_in(pause);
        self.tasks[tid].spin.paused_until = deadline;
        self.throttle(tid, registers, Stop::SyscallExit, deadline, registers.result());
    }

    /// Notes that a thread wakes from a pause.
    pub fn note_end_of_pause(&mut self, tid: Tid, pause: Nanoseconds) {
        let thread = &mut self.tasks[tid];
        let Some(paused) = thread.spin.pace.add_pause(pause) else { return };
        let location = thread.spin.pace.location.clone();
        let location = location.unwrap_or_else(|| format!("in {}", name_of(thread.last_syscall)));
        let report = PausedThread { name: self.thread_name(tid), location, paused: Span(paused / MICROSECOND) };
        self.spin.observations.push(Observation::PausedThread(report));
    }

    /// Ends the loop of a thread that blocks, unless the wait may be part of that loop.
    pub fn note_block_in_loop(&mut self, tid: Tid, number: i64, reason: &WaitReason, deadline: Option<Nanoseconds>) {
        let now = self.clock.now();
        match reason {
            WaitReason::Throttled { .. } => {}
            _ if deadline.is_some_and(|deadline| deadline < now + MIN_REST) => {}
            // A refused connection is an empty poll.
            _ if number == libc::SYS_connect => {}
            WaitReason::Futex { .. } if may_wait_for_gil(&self.tasks, tid, deadline, now) => {}
            // Threads that poll also wait for each other's locks, or for a garbage collection, while no time passes.
            WaitReason::Futex { .. } => self.tasks[tid].spin.futex_wait = Some((now, deadline)),
            _ => self.tasks[tid].spin.pace.rest(now),
        }
    }

    /// Prepares the turn of a thread: limits its reads of the clock, and begins an observation if one is due.
    pub fn begin_turn_in_loop(&mut self, tid: Tid) {
        let now = self.clock.now();
        let wait = self.tasks[tid].spin.futex_wait.take();
        let has_rested = wait.is_some_and(|(start, deadline)| self.is_rest(tid, start, deadline));
        let spin = &mut self.tasks[tid].spin;
        if has_rested {
            spin.pace.rest(now);
        }
        if spin.pace.is_observation_due(now) {
            spin.pace.current.as_mut().expect("the thread is polling").check = Some(RecurrenceCheck::default());
        }
        self.limit_clock_reads(tid);
    }

    /// Returns whether a wait on a futex ends a loop. Another thread that polls may have paused while it held the lock.
    fn is_rest(&self, tid: Tid, start: Nanoseconds, deadline: Option<Nanoseconds>) -> bool {
        let now = self.clock.now();
        let has_timed_out = deadline.is_some_and(|deadline| deadline <= now);
        let was_paused = |other: &Tid| *other != tid && self.tasks[*other].spin.paused_until > start;
        let may_be_for_lock = || {
            let is_short = now - start <= MAX_PAUSE && !has_timed_out;
            is_short
                && self.tasks[tid].spin.pace.is_polling()
                && self.tasks.process_of(tid).threads.iter().any(was_paused)
        };
        now - start >= MIN_REST && !may_be_for_lock()
    }

    fn limit_clock_reads(&mut self, tid: Tid) {
        let pace = &mut self.tasks[tid].spin.pace;
        let Some(reads) = pace.allow_reads(self.clock.distinct_reads(), self.clock.now()) else { return };
        let is_checked = pace.current.as_ref().is_some_and(|it| it.check.is_some());
        self.refresh_vdso_clock(tid);
        let process = self.tasks.process_of_mut(tid);
        process.allow_clock_reads(reads);
        if is_checked {
            process.freeze_vdso_clock();
        }
    }
}

/// Observations.
impl Supervisor {
    /// Adds a poll to the check of a thread, if it has one. Returns whether it has.
    fn check_recurrence(&mut self, tid: Tid, registers: &Registers) -> bool {
        let Some(mut check) = self.tasks[tid].spin.pace.current.as_mut().and_then(|it| it.check.take()) else {
            return false;
        };
        let process = self.tasks.process_of(tid);
        // The vDSO counts its reads there.
        let scratch = process.scratch..process.scratch + SCRATCH_BYTES;
        let are_equal = |first: &MemorySnapshot, last: &MemorySnapshot| {
            let changes = visible_changes(process, first, last, registers.sp());
            changes.is_some_and(|it| it.words.iter().all(|word| scratch.contains(&word.address)))
        };
        match check.add_poll(tid, registers, process.memory.as_user(tid), are_equal) {
            None => self.loop_mut(tid).check = Some(check),
            // Its location is known already.
            Some(true) if !self.tasks[tid].spin.pace.is_first_observation() => {
                self.tasks[tid].spin.pace.end_observation(WindowSummary::default(), 0, self.clock.now());
            }
            // Single steps need this signal, so nothing can tell whether the thread works.
            Some(recurs) if is_ignored(tid.as_pid(), Signal::SIGTRAP) => {
                let evidence = if recurs { Evidence::Waits } else { Evidence::Changes };
                let seen = WindowSummary { evidence, ..WindowSummary::default() };
                self.tasks[tid].spin.pace.end_observation(seen, 0, self.clock.now());
            }
            Some(recurs) => {
                self.tasks.process_of_mut(tid).remove_patches();
                let length = match self.tasks[tid].spin.pace.is_first_observation() {
                    _ if recurs => WindowLength::Location,
                    true => WindowLength::Short,
                    false => WindowLength::Long,
                };
                self.loop_mut(tid).window = Some(Window::for_thread(&self.tasks, tid, length));
            }
        }
        true
    }

    fn loop_mut(&mut self, tid: Tid) -> &mut PollingLoop {
        self.tasks[tid].spin.pace.current.as_mut().expect("the thread is polling")
    }

    fn window_mut(&mut self, tid: Tid) -> Option<&mut Window> {
        self.tasks[tid].spin.pace.current.as_mut()?.window.as_mut()
    }

    /// Returns whether a thread in the process of this one is being observed.
    pub fn is_process_observed(&self, tid: Tid) -> bool {
        let has_window = |tid: &Tid| self.tasks[*tid].spin.pace.current.as_ref().is_some_and(|it| it.window.is_some());
        self.tasks.process_of(tid).threads.iter().any(has_window)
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
        let Some(mut window) = self.tasks[tid].spin.pace.current.as_mut().and_then(|it| it.window.take()) else {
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
        if self.tasks.thread(tid).is_some()
            && let Some(current) = &mut self.tasks[tid].spin.pace.current
        {
            current.window = Some(window);
        }
        Ok(event)
    }

    fn end_window(&mut self, tid: Tid, window: &Window) -> io::Result<()> {
        let summary = window.summarize();
        log::debug!(target: SCHEDULER, "{} steps of thread {} show {summary:?}", window.steps(), self.tasks.log_id(tid));
        if self.tasks[tid].spin.pace.is_first_observation()
            && let Some(address) = window.loop_address()
        {
            let location = self.spin_context().describe_loop_at(tid, address)?;
            let of_wait = location.clone().filter(|_| summary.evidence != Evidence::Works);
            self.spin.observations.extend(of_wait.map(Observation::BusyWait));
            self.tasks[tid].spin.pace.location = location;
        }
        self.tasks[tid].spin.pace.end_observation(summary, window.steps(), self.clock.now());
        // The watchdog has followed the copy that tells the location. The single steps must not count either.
        self.watchdog.on_resume(self.tasks[tid].pid, tid);
        Ok(())
    }
}
