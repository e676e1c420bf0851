//! Decides which thread runs next, and when time advances.
//!
//! One thread runs until it blocks. Next comes the head of the run queue; then the longest waiter
//! that can proceed; then the network; then the earliest deadline, if that is near. Otherwise the
//! step ends.

use std::io;

use splitbrain_core::base::log_target::{SCHEDULER, TIME};

use crate::diagnostics::shown_deadline;
use crate::ids::Tid;
use crate::state::Supervisor;
use crate::syscalls::timers::fire_next_timer;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::wait::{Channel, Stop, WaitReason};

/// How far the clock may run ahead within a step. Runtimes sleep for microseconds to wait for
/// their own threads, which is not worth a round trip to the master.
const MAX_RUN_AHEAD: Nanoseconds = 100 * MICROSECOND;
/// The default capacity of a pipe. With that much output, a writer may have been blocked.
const PIPE_BYTES: usize = 1 << 16;

/// What happens at a deadline. At equal deadlines, timers come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Expiry {
    /// The turn of a timer that has fired at the end of a pause.
    FiredTimer,
    Timer,
    Timeout(Tid),
}

impl Supervisor {
    /// Writes a line to the program's stdin.
    pub fn feed_stdin(&mut self, line: &str) {
        self.streams.feed(line.as_bytes());
    }

    /// Runs a step: lets the program work from `start` until all its threads are blocked. Returns
    /// when it needs its next step; `None` if it only waits for input.
    pub fn run_until_idle(&mut self, start: Nanoseconds) -> io::Result<Option<Nanoseconds>> {
        self.begin_step(start)?;
        let deadline = self.run_threads(start);
        self.inodes.end_step();
        self.report_file_uses();
        self.debug_end_of_step();
        if let Ok(deadline) = deadline {
            log::debug!(target: TIME, "the step is over; waits {}", shown_deadline(deadline));
        }
        deadline
    }

    fn begin_step(&mut self, start: Nanoseconds) -> io::Result<()> {
        self.clock.advance_to(start);
        self.begin_step_of_stalls(start);
        for channel in &[Channel::Anything, Channel::FileSystem] {
            self.tasks.waiters.notify(channel);
        }
        self.receive_packets();
        if !self.run_queue.is_busy() {
            return Ok(());
        }
        // A thread that never blocks must not keep the others from their deadlines, packets and files.
        while let Some((_, expiry)) = self.next_expiry_of_step().filter(|(deadline, _)| *deadline <= start) {
            self.expire(expiry)?;
            if self.end.is_some() || self.has_lost_power() {
                return Ok(());
            }
        }
        self.collect_edges();
        for _ in 0..self.tasks.waiters.notified_count() {
            self.deliver_kernel_signals()?;
            let Some(tid) = self.take_next_waiter() else { break };
            if self.end.is_some() || self.has_lost_power() {
                break;
            }
            self.retry(tid)?;
        }
        Ok(())
    }

    fn run_threads(&mut self, start: Nanoseconds) -> io::Result<Option<Nanoseconds>> {
        loop {
            self.deliver_kernel_signals()?;
            if self.end.is_some() || self.has_lost_power() || self.streams.is_over_output_limit() {
                return Ok(None);
            }
            self.streams.feed_backlog();
            if let Some(pause) = self.run_queue.preempt_step() {
                log::debug!(target: SCHEDULER, "is preempted for {pause} ns, because its threads never all block");
                if let Some(tid) = self.run_queue.last() {
                    self.charge_cpu_time(tid, pause);
                }
                self.collect_edges();
                self.receive_packets();
                self.send_packets();
                return Ok(Some(self.clock.now() + pause));
            }
            if let Some(tid) = self.run_queue.pop(|tid| self.backlog.may_run(&self.tasks, tid)) {
                let resume = self.resumes.remove(&tid).unwrap_or_default();
                self.run_turn(tid, resume)?;
                self.note_progress(tid);
            } else if self.run_ready_waiter()? {
                continue;
            } else if self.receive_packets() || self.streams.drain_output()? >= PIPE_BYTES {
                self.tasks.waiters.notify(&Channel::Anything);
            } else {
                match self.next_expiry_of_step() {
                    Some((deadline, expiry)) if deadline <= self.clock.now().max(start + MAX_RUN_AHEAD) => {
                        self.clock.advance_to(deadline);
                        self.expire(expiry)?;
                    }
                    _ if self.send_packets() => {}
                    _ => {
                        self.run_queue.mark_idle();
                        return Ok(self.next_step());
                    }
                }
            }
        }
    }

    /// Returns when a node in which no thread may run needs its next step.
    fn next_step(&self) -> Option<Nanoseconds> {
        let expiry = self.next_expiry().map(|(deadline, _)| deadline);
        let network = self.network.as_ref().and_then(|network| network.next_deadline());
        let network = network.map(|deadline| deadline.next_multiple_of(MICROSECOND));
        // The master defers this step until `resume`.
        let has_ready_thread = self.run_queue.last().is_some() || self.tasks.waiters.notified_count() > 0;
        let resumption = (self.backlog.is_paused() && has_ready_thread).then(|| self.clock.now());
        expiry.into_iter().chain(network).chain(resumption).min()
    }

    /// Takes the longest waiter that has been notified, and may run.
    fn take_next_waiter(&mut self) -> Option<Tid> {
        let (ticket, tid) = self.tasks.waiters.notified().find(|(_, tid)| self.backlog.may_run(&self.tasks, *tid))?;
        self.tasks.waiters.clear_notification(ticket);
        Some(tid)
    }

    /// Records that a thread has run, and so may have caused what no channel reports.
    fn note_progress(&mut self, tid: Tid) {
        self.tasks.waiters.notify_others(&Channel::Anything, tid);
        self.kernel_signals.note_progress();
        self.wake_spinners_after(tid);
    }

    /// Runs the longest waiter whose syscall can proceed. Returns whether there was one.
    fn run_ready_waiter(&mut self) -> io::Result<bool> {
        self.collect_edges();
        while let Some(tid) = self.take_next_waiter() {
            if self.retry(tid)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Handles the syscall of a notified thread again. Returns whether the thread has got any further.
    fn retry(&mut self, tid: Tid) -> io::Result<bool> {
        if self.tasks.wait(tid).is_some_and(|wait| matches!(wait.reason, WaitReason::Spinning { .. })) {
            self.wake(tid, 0);
            return Ok(true);
        }
        let wait = self.tasks.unblock(tid).expect("a notified thread is blocked");
        let (syscall, ticket, cost) = (wait.syscall, wait.ticket, self.run_queue.cost);
        let moment = self.debugger.as_ref().map(|debugger| debugger.moment());
        let resume = match wait.stop {
            Stop::SyscallEntry => {
                self.tasks[tid].interrupted = Some(wait);
                self.dispatch(tid, syscall)?
            }
            Stop::SyscallExit => Some(self.prepare_restart(tid, wait)),
        };
        if let Some(resume) = resume {
            self.run_turn(tid, resume)?;
        }
        let has_progressed = self.tasks.wait(tid).is_none_or(|wait| wait.ticket != ticket);
        if has_progressed {
            self.note_progress(tid);
        } else {
            // The program cannot have noticed the attempt, and how many there are depends on the kernel.
            self.run_queue.cost = cost;
            if let Some((debugger, moment)) = self.debugger.as_mut().zip(moment) {
                debugger.rewind_to(moment);
            }
        }
        Ok(has_progressed)
    }

    /// Returns the next deadline that this step may handle. Timers wait for the end of a pause, as stopped threads do.
    fn next_expiry_of_step(&self) -> Option<(Nanoseconds, Expiry)> {
        if self.backlog.is_paused() {
            self.next_timeout(|tid| self.backlog.may_run(&self.tasks, tid))
        } else {
            self.next_expiry()
        }
    }

    fn next_expiry(&self) -> Option<(Nanoseconds, Expiry)> {
        let timer = self.timers.next().map(|timer| (timer.deadline, Expiry::Timer));
        let fired = self.backlog.next_fired_timer().map(|deadline| (deadline, Expiry::FiredTimer));
        self.next_timeout(|_| true).into_iter().chain(timer).chain(fired).min()
    }

    fn next_timeout(&self, is_wanted: impl Fn(Tid) -> bool) -> Option<(Nanoseconds, Expiry)> {
        let mut deadlines = self.tasks.waiters.deadlines();
        let (deadline, tid) = deadlines.find(|(_, tid)| is_wanted(*tid) && !self.is_idle_sysmon(*tid))?;
        Some((deadline, Expiry::Timeout(tid)))
    }

    fn expire(&mut self, expiry: Expiry) -> io::Result<()> {
        match expiry {
            Expiry::FiredTimer => self.finish_fired_timer(),
            Expiry::Timer => {
                log::debug!(target: TIME, "a timer expires");
                fire_next_timer(self);
            }
            // If the thread blocks again, it keeps its deadline, and times out next.
            Expiry::Timeout(tid) if self.take_last_attempt(tid) => {
                self.retry(tid)?;
            }
            Expiry::Timeout(tid) => {
                log::debug!(target: TIME, "thread {} reaches its deadline", self.tasks.log_id(tid));
                self.time_out(tid);
            }
        }
        Ok(())
    }
}
