//! Decides which thread runs next, and when time advances.
//!
//! One thread runs until it blocks. Next comes the head of the run queue; then the longest waiter
//! whose fd may be ready; then the earliest deadline, if that is near. Otherwise the step ends.

use std::io;

use nix::libc;

use crate::ids::{Pid, Tid};
use crate::state::Supervisor;
use crate::streams::{is_readable, is_writable};
use crate::syscalls::read::{is_accept, is_read};
use crate::thread::{OnExit, Resume, State, Wait, WaitReason};
use crate::time::{MICROSECOND, Nanoseconds};

/// How far the clock may run ahead within a step. Runtimes sleep for microseconds to wait for
/// their own threads, which is not worth a round trip to the master.
const MAX_RUN_AHEAD: Nanoseconds = 100 * MICROSECOND;
/// The default capacity of a pipe. With that much output, a writer may have been blocked.
const PIPE_BYTES: usize = 1 << 16;

/// What happens at a deadline. At equal deadlines, timers come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Expiry {
    Timer,
    Timeout(Tid),
}

impl Supervisor {
    /// Writes a line to the program's stdin.
    pub fn feed_stdin(&mut self, line: &str) {
        self.streams.feed(line.as_bytes());
        // A thread that busy-polls stdin would see the line at once.
        for tid in self.tasks.blocked_on(|reason| matches!(reason, WaitReason::Throttled)) {
            self.wake(tid, self.tasks[tid].wait().expect("the thread is blocked").timeout_result);
        }
    }

    /// Runs a step: lets the program work from `start` until all its threads are blocked. Returns
    /// when it needs its next step; `None` if it only waits for input.
    pub fn run_until_idle(&mut self, start: Nanoseconds) -> io::Result<Option<Nanoseconds>> {
        self.clock.advance_to(start);
        self.generation.advance();
        // A thread that never blocks must not keep the others from their deadlines.
        while self.run_queue.is_busy()
            && let Some((_, expiry)) = self.next_expiry().filter(|(deadline, _)| *deadline <= start)
        {
            self.expire(expiry);
        }
        while self.end.is_none() && !self.streams.is_over_output_limit() {
            self.streams.feed_backlog();
            if let Some(pause) = self.run_queue.preempt_step() {
                return Ok(Some(self.clock.now() + pause));
            }
            if let Some(tid) = self.run_queue.pop() {
                self.generation.advance();
                self.run_turn(tid)?;
            } else if let Some(tid) = self.next_ready_waiter() {
                self.retry(tid)?;
            } else if self.exchange_packets() || self.streams.drain_output()? >= PIPE_BYTES {
                self.generation.advance();
            } else {
                match self.next_expiry() {
                    Some((deadline, expiry)) if deadline <= self.clock.now().max(start + MAX_RUN_AHEAD) => {
                        self.clock.advance_to(deadline);
                        self.expire(expiry);
                    }
                    next => {
                        self.run_queue.mark_idle();
                        let network = self.network.as_mut().and_then(|network| network.next_deadline(self.clock.now()));
                        return Ok(next.map(|(deadline, _)| deadline).into_iter().chain(network).min());
                    }
                }
            }
        }
        Ok(None)
    }

    /// Runs the IP stack. Returns whether a socket may have become ready.
    pub fn exchange_packets(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        let (has_progressed, events) = network.exchange(self.clock.now());
        events.into_iter().for_each(|event| self.on_connection_event(event));
        has_progressed
    }

    fn next_expiry(&self) -> Option<(Nanoseconds, Expiry)> {
        let timer = self.timers.next().map(|timer| (timer.deadline, Expiry::Timer));
        self.next_timeout().map(|(deadline, tid)| (deadline, Expiry::Timeout(tid))).into_iter().chain(timer).min()
    }

    fn expire(&mut self, expiry: Expiry) {
        match expiry {
            Expiry::Timer => self.fire_next_timer(),
            Expiry::Timeout(tid) => {
                let wait = self.tasks[tid].wait().expect("the thread is blocked");
                self.update_select_timeout(tid, &wait.syscall, wait.deadline);
                self.wake(tid, wait.timeout_result);
            }
        }
    }

    /// Returns the longest waiter whose fd may be ready.
    fn next_ready_waiter(&mut self) -> Option<Tid> {
        let generation = self.generation;
        let candidates = self.tasks.blocked_on(|reason| match reason {
            WaitReason::StdinRead | WaitReason::StdinPoll { .. } | WaitReason::Writable { .. } => true,
            WaitReason::Readable { seen, .. } | WaitReason::Retry { seen, .. } => *seen != generation,
            WaitReason::Futex { .. } | WaitReason::Sleep | WaitReason::Throttled | WaitReason::Connect { .. } => false,
            WaitReason::GroupStop | WaitReason::Vfork { .. } => false,
        });
        candidates.into_iter().find(|tid| {
            match &mut self.tasks[*tid].wait_mut().expect("the thread is blocked").reason {
                WaitReason::StdinRead | WaitReason::StdinPoll { .. } => self.streams.has_input(),
                WaitReason::Readable { dup, seen } => {
                    *seen = generation;
                    is_readable(dup)
                }
                WaitReason::Writable { dup, .. } => is_writable(dup),
                _ => true,
            }
        })
    }

    /// Continues the syscall of a thread whose fd may be ready.
    fn retry(&mut self, tid: Tid) -> io::Result<()> {
        let Some(wait) = self.tasks[tid].wait().cloned() else { return Ok(()) };
        let syscall = wait.syscall;
        let resume = match &wait.reason {
            WaitReason::StdinPoll { ready } => {
                self.finish_stdin_poll(tid, &wait, ready);
                return Ok(());
            }
            // These have to pass through their handler again, which fills in the peer's address.
            WaitReason::Readable { .. }
                if is_accept(&syscall) || is_read(&syscall) && self.reads_udp(tid, &syscall) =>
            {
                self.restart(tid, wait);
                return Ok(());
            }
            // The thread is still at the syscall's entry, and the syscall will not block now.
            WaitReason::StdinRead | WaitReason::Readable { .. } => Resume::Continue,
            WaitReason::Writable { written, .. } => {
                Resume::ToSyscallStop(syscall, OnExit::FinishWrite { written: *written })
            }
            _ => return self.repeat_attempt(tid, wait),
        };
        self.run_at_once(tid, resume).map(drop)
    }

    /// Restarts a syscall that alone can tell whether it would still block.
    fn repeat_attempt(&mut self, tid: Tid, wait: Wait) -> io::Result<()> {
        /// One at the syscall's entry, and one at its exit.
        const STOPS_OF_AN_ATTEMPT: u32 = 2;
        let (syscall, generation, poll_counts) = (wait.syscall, self.generation, self.clock.poll_counts());
        let resume = self.prepare_restart(tid, wait);
        let stops = self.run_at_once(tid, resume)?;
        // An empty poll changes nothing: do not wake other pollers.
        if stops <= STOPS_OF_AN_ATTEMPT
            && self.tasks.thread(tid).is_some()
            && let Some(wait) = self.tasks[tid].wait_mut()
            && wait.syscall.is_same_syscall(&syscall)
            && let WaitReason::Retry { seen, .. } = &mut wait.reason
        {
            (*seen, self.generation) = (generation, generation);
            self.clock.restore_poll_counts(poll_counts);
        }
        Ok(())
    }

    /// Gives a blocked thread a turn without queueing it. Returns how often it has stopped.
    fn run_at_once(&mut self, tid: Tid, resume: Resume) -> io::Result<u32> {
        self.tasks[tid].state = State::Runnable(resume);
        self.generation.advance();
        self.run_turn(tid)
    }

    /// Returns the earliest deadline of a thread; of equal ones, that of the longest waiter.
    fn next_timeout(&self) -> Option<(Nanoseconds, Tid)> {
        let timeouts = self.tasks.threads().filter_map(|(tid, thread)| {
            let wait = thread.wait()?;
            let deadline = wait.deadline?;
            let is_ignored = matches!(wait.reason, WaitReason::Sleep) && self.is_idle_sysmon(thread.pid, tid);
            (!is_ignored).then_some((deadline, wait.ticket, tid))
        });
        timeouts.min().map(|(deadline, _, tid)| (deadline, tid))
    }

    /// Go's `sysmon` thread wakes periodically to look after threads that are busy or stuck in a
    /// syscall. While all others are parked it has nothing to do, and waking it only costs steps.
    fn is_idle_sysmon(&self, pid: Pid, tid: Tid) -> bool {
        if !self.tasks[pid].is_go {
            return false;
        }
        let is_parked = |wait: &Wait| match wait.reason {
            WaitReason::Futex { .. } | WaitReason::Readable { .. } => true,
            WaitReason::Retry { .. } => [libc::SYS_epoll_wait, libc::SYS_epoll_pwait].contains(&wait.syscall.number()),
            _ => false,
        };
        // It is the first thread that the runtime creates.
        let threads = self.tasks.threads_of(pid);
        threads.get(1) == Some(&tid)
            && threads.iter().all(|other| *other == tid || self.tasks[*other].wait().is_some_and(is_parked))
    }
}
