//! The order in which runnable threads get the CPU, and how long they may keep it.
//!
//! The queue is FIFO, and draws no random numbers. Nothing else relies on that order. Limits count
//! ptrace stops, never real time, so a schedule is the same in every run.

use std::collections::VecDeque;

use crate::ids::Tid;
use crate::time::{MILLISECOND, Nanoseconds, SECOND};

/// What a ptrace stop counts towards the limits below.
pub const STOP_COST: u64 = 4;
/// Programs use files in bulk, for example while they start, without waiting for anything.
pub const FILE_STOP_COST: u64 = 1;
/// At this cost a thread goes to the back of the queue, so that it starves no other.
pub const MAX_COST_PER_TURN: u64 = 10_000 * STOP_COST;
/// At this cost a step ends although threads are runnable. Time stands still within a step, so a
/// program that works until a certain time would otherwise never get there.
const MAX_COST_PER_STEP: u64 = 10_000 * STOP_COST;
/// The pause after such a *busy step*. It grows by an eighth of the earlier ones, so that endless loops stay cheap.
const MIN_PAUSE: Nanoseconds = 2 * MILLISECOND;
const MAX_PAUSE: Nanoseconds = SECOND;

/// The runnable threads, except the one that is running.
#[derive(Debug, Default)]
pub struct RunQueue {
    runnable: VecDeque<Tid>,
    last_ticket: Ticket,
    /// The cost of the stops since the program was last idle, or since the last busy step.
    pub cost: u64,
    /// The sum of the pauses since the program was last idle.
    busy_for: Nanoseconds,
}

/// Orders blocked threads: the one that has waited longest has the lowest ticket, and wakes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(u64);

impl RunQueue {
    pub fn push(&mut self, tid: Tid) {
        self.runnable.push_back(tid);
    }

    /// Takes the first thread that may run. The others keep their places.
    pub fn pop(&mut self, may_run: impl Fn(Tid) -> bool) -> Option<Tid> {
        let index = self.runnable.iter().position(|tid| may_run(*tid))?;
        self.runnable.remove(index)
    }

    /// Drops a thread that has exited.
    pub fn remove(&mut self, tid: Tid) {
        self.runnable.retain(|other| *other != tid);
    }

    /// Returns the ticket for a thread that blocks now.
    pub fn next_ticket(&mut self) -> Ticket {
        self.last_ticket.0 += 1;
        self.last_ticket
    }

    /// Returns the thread that was queued last: after a preemption, the one that was running.
    pub fn last(&self) -> Option<Tid> {
        self.runnable.back().copied()
    }

    /// Ends the step if it has used up its stops, and returns how much time has to pass before the next one.
    pub fn preempt_step(&mut self) -> Option<Nanoseconds> {
        if self.cost < MAX_COST_PER_STEP {
            return None;
        }
        let pause = (MIN_PAUSE + self.busy_for / 8 / MILLISECOND * MILLISECOND).min(MAX_PAUSE);
        self.cost = 0;
        self.busy_for += pause;
        Some(pause)
    }

    /// Records that the step has ended because all threads are blocked.
    pub fn mark_idle(&mut self) {
        self.cost = 0;
        self.busy_for = 0;
    }

    /// Returns whether a step has been preempted since the program was last idle.
    pub fn is_busy(&self) -> bool {
        self.busy_for > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue_of(tids: &[i32]) -> RunQueue {
        let mut queue = RunQueue::default();
        for tid in tids {
            queue.push(Tid::from_raw(*tid));
        }
        queue
    }

    fn drain(mut queue: RunQueue) -> Vec<i32> {
        std::iter::from_fn(|| queue.pop(|_| true)).map(Tid::as_raw).collect()
    }

    fn run_busy_step(queue: &mut RunQueue) -> Option<Nanoseconds> {
        queue.cost += MAX_COST_PER_STEP - STOP_COST;
        assert_eq!(queue.preempt_step(), None);
        queue.cost += STOP_COST;
        queue.preempt_step()
    }

    #[test]
    fn threads_run_in_the_order_of_their_wakeups_whatever_their_tids() {
        assert_eq!(drain(queue_of(&[30, 10, 20])), [30, 10, 20]);
    }

    #[test]
    fn removing_a_thread_keeps_the_order_of_the_others() {
        let mut queue = queue_of(&[30, 10, 20, 5]);
        queue.remove(Tid::from_raw(10));
        assert_eq!(drain(queue), [30, 20, 5]);
    }

    #[test]
    fn a_thread_that_blocks_earlier_has_a_lower_ticket() {
        let mut queue = RunQueue::default();
        assert!(queue.next_ticket() < queue.next_ticket());
    }

    #[test]
    fn time_passes_faster_with_each_busy_step_until_the_program_is_idle() {
        let mut queue = RunQueue::default();
        let pauses_ms: Vec<_> = (0..60).map(|_| run_busy_step(&mut queue).unwrap() / MILLISECOND).collect();
        assert_eq!([0, 10, 20, 40, 59].map(|step| pauses_ms[step]), [2, 5, 18, 185, 1_000]);
        assert!(queue.is_busy());
        queue.mark_idle();
        assert!(!queue.is_busy());
        assert_eq!(run_busy_step(&mut queue), Some(2 * MILLISECOND));
    }
}
