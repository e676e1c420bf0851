//! Wakes the threads that spin or poll, and keeps a node cheap while all of them are idle.
//!
//! A thread is *idle* if it has only used futexes and the clock since it paused in a loop. Anything
//! else that a thread does is *activity*.
//!
//! - A loop that reads the clock is no cycle, and `clock.rs` throttles it. If that goes on for long, the
//!   thread is a *poller*: its pauses grow with the time for which it has been idle.
//! - Idle threads of CPython pass the GIL around, because each waits only 5 ms for it. That changes
//!   nothing, so these waits are prolonged until the next activity.

use crate::ids::Tid;
use crate::spin::pacing::{
    GRACE, MAX_SHORT_TIMEOUT, READS_OF_A_POLLER, counter_reads_per_pause, pauses_of_a_poller, polling_pause,
    prolongation,
};
use crate::spin::state::Idle;
use crate::spin::syscall_loops::IDLE_SYSCALLS;
use crate::state::Supervisor;
use crate::time::Nanoseconds;
use crate::wait::{Channel, WaitReason};

/// How often a thread may wait for the GIL until it is its turn again, for each idle thread.
const MAX_WAITS_PER_SPINNER: usize = 4;

impl Supervisor {
    /// Notes that a thread pauses in a loop. Returns until when it may, if it is waiting for a time.
    pub(super) fn count_pause(&mut self, tid: Tid, needs_time: bool) -> Nanoseconds {
        let (now, idle) = (self.clock.now(), &mut self.tasks[tid].spin.idle);
        // A pause of the other kind shows that the thread has gone on to another loop.
        let last = idle.filter(|idle| idle.needs_time == needs_time);
        let (since, pauses) = last.map_or((now, 0), |idle| (idle.since, idle.pauses));
        *idle = Some(Idle { since, pauses: pauses + 1, last_pause: now, needs_time, waits: 0 });
        self.clock.deadline_in(polling_pause(now - since))
    }

    /// Returns the end of the pause of a thread that the clock would throttle until `until`.
    pub fn pace_polling(&mut self, tid: Tid, until: Nanoseconds) -> Nanoseconds {
        let later = self.count_pause(tid, true);
        let limit = pauses_of_a_poller(self.tasks.process_of(tid).spin.known_states.len());
        let spin = &mut self.tasks[tid].spin;
        spin.is_poller |= spin.idle.is_some_and(|idle| idle.pauses >= limit);
        if !spin.is_poller {
            return until;
        }
        self.tasks.process_of_mut(tid).spin.has_poller = true;
        later.max(until)
    }

    /// Counts a read of the CPU's counter, and returns until when to pause the thread, if so. Pauses begin once the thread has
    /// polled in the longest kind of busy step, because other threads then wake a second late.
    pub fn pace_counter_polling(&mut self, tid: Tid) -> Option<Nanoseconds> {
        let (now, spin) = (self.clock.now(), &mut self.tasks[tid].spin);
        spin.counter_reads += 1;
        let is_due = spin.counter_reads >= counter_reads_per_pause(spin.idle.map(|idle| now - idle.since));
        if !(is_due && (spin.polls_counter || self.run_queue.is_at_longest_pause())) {
            return None;
        }
        (spin.counter_reads, spin.polls_counter, spin.is_poller) = (0, true, true);
        Some(self.count_pause(tid, true))
    }

    /// Sets how often a thread may read the clock in the turn that it begins, if its process is known to spin. The count is
    /// that of the process, so a thread would otherwise be throttled for the reads of a poller.
    pub fn allot_clock_reads(&mut self, tid: Tid) {
        let spin = &self.tasks.process_of(tid).spin;
        if !spin.has_poller && spin.known_states.is_empty() {
            return;
        }
        self.refresh_vdso_clock(tid);
        let (fresh, is_polling) = (self.clock.for_vdso(), self.is_polling(tid));
        let process = self.tasks.process_of_mut(tid);
        process.load_vdso_reads();
        process.vdso_clock.max_reads =
            process.vdso_clock.reads + if is_polling { READS_OF_A_POLLER } else { fresh.max_reads };
        process.vdso_clock.blocks = fresh.blocks;
        process.store_vdso_clock();
    }

    fn is_polling(&self, tid: Tid) -> bool {
        self.tasks[tid].spin.is_poller && self.tasks[tid].spin.idle.is_some()
    }

    /// Notes that a thread has stopped at a syscall.
    pub fn note_syscall_of_spinner(&mut self, tid: Tid, number: i64) {
        self.tasks[tid].spin.counter_reads = 0;
        self.end_calibration(tid, number);
        if !IDLE_SYSCALLS.contains(&number) {
            (self.tasks[tid].spin.idle, self.tasks[tid].spin.lock_waits) = Default::default();
        }
    }

    /// Returns the idle state of a thread that is known to spin or poll.
    fn idle_spinner(&self, tid: Tid) -> Option<Idle> {
        let thread = self.tasks.thread(tid)?;
        let process = &self.tasks[thread.pid].spin;
        let has_loop = process.was_preempted || !process.counting.loops.is_empty();
        thread.spin.idle.filter(|idle| thread.spin.is_poller || has_loop || !idle.needs_time)
    }

    /// Wakes the threads whose loops the turn of a thread may have ended.
    pub fn wake_spinners_after(&mut self, tid: Tid) {
        if self.count_idle_wait(tid) {
            self.prolong_waits(tid);
        } else {
            self.spin.last_activity = self.clock.now();
            self.restore_timeouts();
        }
        match self.tasks.wait(tid).map(|wait| &wait.reason) {
            Some(WaitReason::Spinning { has_changed_memory: false, .. }) => {}
            // Threads that need time would otherwise keep waking each other, and it would never pass.
            Some(WaitReason::Throttled { .. }) => self.wake_spinners(|idle| !idle.needs_time),
            _ => {
                self.tasks.waiters.notify_others(&Channel::Memory, tid);
                for other in self.tasks.blocked_on(&Channel::Pause) {
                    if self.is_polling(other) {
                        self.time_out(other);
                    }
                }
            }
        }
    }

    pub(super) fn wake_spinners(&mut self, matches: impl Fn(Idle) -> bool) {
        for tid in self.tasks.blocked_on(&Channel::Memory) {
            if self.tasks[tid].spin.idle.is_some_and(&matches) {
                let ticket = self.tasks.wait(tid).expect("the thread is blocked").ticket;
                self.tasks.waiters.notify_thread(ticket, tid);
            }
        }
    }

    /// Counts the wait in which the turn of an idle thread has ended. Returns whether it is still idle.
    fn count_idle_wait(&mut self, tid: Tid) -> bool {
        let Some(idle) = self.idle_spinner(tid) else { return false };
        if self.tasks.wait(tid).is_some_and(|wait| matches!(wait.reason, WaitReason::Futex { .. })) {
            // A thread with more waits has left its loop, or starves among those that wait longer.
            let is_in_loop = idle.waits < MAX_WAITS_PER_SPINNER * self.idle_threads_beside(tid).len();
            self.tasks[tid].spin.idle = is_in_loop.then_some(Idle { waits: idle.waits + 1, ..idle });
        }
        self.tasks[tid].spin.idle.is_some() && idle.pauses > 1
    }

    /// Returns the idle threads of a thread's process.
    fn idle_threads_beside(&self, tid: Tid) -> Vec<(Tid, Idle)> {
        self.tasks.process_of(tid).threads.iter().filter_map(|it| Some((*it, self.idle_spinner(*it)?))).collect()
    }

    /// Prolongs the short futex waits of the idle threads of a thread's process, while another one pauses in its loop.
    ///
    /// It is all waits or none. The GIL goes to the longest waiter, so one with shorter waits would never get it.
    fn prolong_waits(&mut self, tid: Tid) {
        let (now, threads) = (self.clock.now(), self.idle_threads_beside(tid));
        let has_reason =
            |tid: Tid, matches: fn(&WaitReason) -> bool| self.tasks.wait(tid).is_some_and(|it| matches(&it.reason));
        let is_pause =
            |reason: &WaitReason| matches!(reason, WaitReason::Spinning { .. } | WaitReason::Throttled { .. });
        let Some((_, holder)) = threads.iter().find(|(tid, _)| has_reason(*tid, is_pause)) else { return };
        let waiters: Vec<_> =
            threads.iter().filter(|(tid, _)| has_reason(*tid, |it| matches!(it, WaitReason::Futex { .. }))).collect();
        let pause =
            waiters.iter().filter(|(_, idle)| idle.needs_time).map(|(_, idle)| polling_pause(now - idle.since)).min();
        let is_settled = waiters.iter().all(|(_, idle)| idle.last_pause >= self.spin.last_activity + GRACE);
        // It costs least if a thread that needs time keeps the GIL.
        if !is_settled || (pause.is_some() && !holder.needs_time) {
            return self.restore_timeouts();
        }
        let extra = pause.unwrap_or_else(|| prolongation(now - self.spin.last_activity));
        for (tid, _) in waiters {
            let wait = self.tasks.wait(*tid).expect("the thread is blocked");
            let is_prolonged = self.spin.prolonged.get(tid).is_some_and(|(ticket, _)| *ticket == wait.ticket);
            if let Some(asked) = wait.deadline.filter(|asked| !is_prolonged && *asked <= now + MAX_SHORT_TIMEOUT) {
                self.spin.prolonged.insert(*tid, (wait.ticket, asked));
                self.tasks.change_wait(*tid, |wait| wait.deadline = Some(asked + extra));
            }
        }
    }

    fn restore_timeouts(&mut self) {
        // The order does not matter: a wait keeps its ticket.
        for (tid, (ticket, asked)) in std::mem::take(&mut self.spin.prolonged) {
            if self.tasks.wait(tid).is_some_and(|wait| wait.ticket == ticket) {
                self.tasks.change_wait(tid, |wait| wait.deadline = wait.deadline.min(Some(asked)));
            }
        }
    }
}
