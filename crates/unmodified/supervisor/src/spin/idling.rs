//! Wakes the threads that spin or poll, and keeps a node cheap while all of them are idle.
//!
//! A thread is *idle* if it has only used futexes and the clock since it paused in a loop. Anything
//! else that a thread does is *activity*.
//!
//! Idle threads of CPython pass the GIL around, because each waits only 5 ms for it. That changes nothing, so these
//! waits are prolonged until the next activity.

use nix::libc;

use crate::clock::Clock;
use crate::ids::Tid;
use crate::spin::pacing::{GRACE, MAX_SHORT_TIMEOUT, idle_pause, prolongation};
use crate::spin::state::{Idle, LockWaits, NodeSpin, ProlongedWait, ThreadSpin};
use crate::tasks::Tasks;
use crate::time::Nanoseconds;
use crate::wait::{Channel, WaitReason};

const IDLE_SYSCALLS: [i64; 3] = [libc::SYS_futex, libc::SYS_clock_gettime, libc::SYS_gettimeofday];
/// How often a thread may wait for the GIL until it is its turn again, for each idle thread.
const MAX_WAITS_PER_SPINNER: usize = 4;

/// Whose loops the turn of a thread may have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wakeup {
    Nobody,
    /// The threads that wait only for a change of memory.
    Parked,
    /// All threads that spin or poll.
    All,
}

impl ThreadSpin {
    /// Notes that the thread pauses in a loop. Returns until when it may, if it is waiting for a time.
    pub(super) fn count_pause(&mut self, clock: &Clock, needs_time: bool) -> Nanoseconds {
        let now = clock.now();
        let mut idle = Idle { since: now, pauses: 1, last_pause: now, needs_time, waits: 0 };
        // A pause of the other kind shows that the thread has gone on to another loop.
        if let Some(last) = self.idle
            && last.needs_time == needs_time
        {
            idle.since = last.since;
            idle.pauses += last.pauses;
        }
        self.idle = Some(idle);
        clock.deadline_in(idle_pause(now - idle.since))
    }

    /// Notes that the thread has stopped at a syscall. Most syscalls show that it is no longer idle.
    pub(super) fn note_syscall(&mut self, number: i64) {
        if !IDLE_SYSCALLS.contains(&number) {
            self.idle = None;
            self.lock_waits = LockWaits::default();
        }
    }

    /// Returns whether it has paused in a loop of any kind, and has not been seen to leave that.
    pub(super) fn is_looping(&self) -> bool {
        self.idle.is_some() || self.pace.is_polling()
    }
}

/// Returns whether a thread that blocks on a futex may be waiting for the GIL, while another one loops.
pub(super) fn may_wait_for_gil(tasks: &Tasks, tid: Tid, deadline: Option<Nanoseconds>, now: Nanoseconds) -> bool {
    let is_short = deadline.is_some_and(|deadline| deadline <= now + MAX_SHORT_TIMEOUT);
    let is_other_loop = |other: &Tid| *other != tid && tasks[*other].spin.is_looping();
    is_short && tasks[tid].spin.pace.is_polling() && tasks.process_of(tid).threads.iter().any(is_other_loop)
}

/// Returns whether a thread has only handed a lock to another one, while it loops.
pub(super) fn awaits_lock_in_loop(tasks: &Tasks, tid: Tid) -> bool {
    let has_no_timeout = tasks.wait(tid).is_some_and(|wait| wait.deadline.is_none());
    has_no_timeout && waits_on_futex(tasks, tid) && tasks[tid].spin.pace.is_polling()
}

/// Notifies the threads that wait only for a change of memory, and not for a time.
pub(super) fn wake_parked(tasks: &mut Tasks) {
    for tid in tasks.blocked_on(&Channel::Memory) {
        if tasks[tid].spin.idle.is_some_and(|idle| !idle.needs_time) {
            let ticket = tasks.wait(tid).expect("the thread is blocked").ticket;
            tasks.waiters.notify_thread(ticket, tid);
        }
    }
}

impl NodeSpin {
    /// Notes whether the turn of a thread was activity, and adjusts the futex waits of idle threads to that.
    pub(super) fn end_turn(&mut self, tasks: &mut Tasks, tid: Tid, now: Nanoseconds) -> Wakeup {
        if count_idle_wait(tasks, tid) {
            self.prolong_waits(tasks, tid, now);
        } else {
            self.last_activity = now;
            self.restore_timeouts(tasks);
        }
        match wait_reason(tasks, tid) {
            Some(WaitReason::Spinning { has_changed_memory: false, .. }) => Wakeup::Nobody,
            // Threads that need time would otherwise keep waking each other, and it would never pass.
            Some(WaitReason::Throttled { .. }) => Wakeup::Parked,
            _ => Wakeup::All,
        }
    }

    /// Prolongs the short futex waits of the idle threads of a thread's process, while another one pauses in its loop.
    ///
    /// It is all waits or none. The GIL goes to the longest waiter, so one with shorter waits would never get it.
    fn prolong_waits(&mut self, tasks: &mut Tasks, tid: Tid, now: Nanoseconds) {
        let threads = idle_threads_in_process(tasks, tid);
        let Some((_, holder)) = threads.iter().find(|(tid, _)| is_paused(tasks, *tid)) else { return };
        let waiters: Vec<_> = threads.iter().filter(|(tid, _)| waits_on_futex(tasks, *tid)).collect();
        let pollers = waiters.iter().filter(|(_, idle)| idle.needs_time);
        let shortest_pause = pollers.map(|(_, idle)| idle_pause(now - idle.since)).min();
        let is_settled = waiters.iter().all(|(_, idle)| idle.last_pause >= self.last_activity + GRACE);
        // It costs least if a thread that needs time keeps the GIL.
        let must_pass_gil = shortest_pause.is_some() && !holder.needs_time;
        if !is_settled || must_pass_gil {
            self.restore_timeouts(tasks);
            return;
        }
        let extra = shortest_pause.unwrap_or_else(|| prolongation(now - self.last_activity));
        for &(tid, _) in waiters {
            let wait = tasks.wait(tid).expect("the thread is blocked");
            let Some(requested_deadline) = wait.deadline else { continue };
            let is_prolonged = self.prolonged.get(&tid).is_some_and(|prolonged| prolonged.ticket == wait.ticket);
            if !is_prolonged && requested_deadline <= now + MAX_SHORT_TIMEOUT {
                self.prolonged.insert(tid, ProlongedWait { ticket: wait.ticket, requested_deadline });
                tasks.change_wait(tid, |wait| wait.deadline = Some(requested_deadline + extra));
            }
        }
    }

    /// Gives the prolonged waits the deadlines that the program has asked for.
    fn restore_timeouts(&mut self, tasks: &mut Tasks) {
        // The order does not matter: a wait keeps its ticket.
        for (tid, ProlongedWait { ticket, requested_deadline }) in std::mem::take(&mut self.prolonged) {
            if tasks.wait(tid).is_some_and(|wait| wait.ticket == ticket) {
                tasks.change_wait(tid, |wait| wait.deadline = wait.deadline.min(Some(requested_deadline)));
            }
        }
    }
}

/// Counts the wait in which the turn of an idle thread has ended. Returns whether it is still idle.
fn count_idle_wait(tasks: &mut Tasks, tid: Tid) -> bool {
    let Some(idle) = idle_spinner(tasks, tid) else { return false };
    if waits_on_futex(tasks, tid) {
        let max_waits = MAX_WAITS_PER_SPINNER * idle_threads_in_process(tasks, tid).len();
        if idle.waits >= max_waits {
            // The thread has left its loop, or starves among those that wait longer.
            tasks[tid].spin.idle = None;
            return false;
        }
        tasks[tid].spin.idle = Some(Idle { waits: idle.waits + 1, ..idle });
    }
    // The turn that ends in the first pause may have begun with work.
    idle.pauses > 1
}

/// Returns the idle state of a thread that is known to spin or poll.
fn idle_spinner(tasks: &Tasks, tid: Tid) -> Option<Idle> {
    let thread = tasks.thread(tid)?;
    let idle = thread.spin.idle?;
    let process = &tasks[thread.pid].spin;
    let has_loop = process.was_preempted || !process.counting.loops.is_empty();
    let is_spinner = thread.spin.pace.is_polling() || has_loop || !idle.needs_time;
    is_spinner.then_some(idle)
}

fn idle_threads_in_process(tasks: &Tasks, tid: Tid) -> Vec<(Tid, Idle)> {
    let threads = &tasks.process_of(tid).threads;
    threads.iter().filter_map(|&thread| Some((thread, idle_spinner(tasks, thread)?))).collect()
}

fn is_paused(tasks: &Tasks, tid: Tid) -> bool {
    matches!(wait_reason(tasks, tid), Some(WaitReason::Spinning { .. } | WaitReason::Throttled { .. }))
}

fn waits_on_futex(tasks: &Tasks, tid: Tid) -> bool {
    matches!(wait_reason(tasks, tid), Some(WaitReason::Futex { .. }))
}

fn wait_reason(tasks: &Tasks, tid: Tid) -> Option<&WaitReason> {
    tasks.wait(tid).map(|wait| &wait.reason)
}
