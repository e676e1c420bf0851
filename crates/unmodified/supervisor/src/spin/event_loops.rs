//! Paces an event loop that rounds its timeout down, and so polls through the last fraction of a millisecond.
//!
//! Loops also call `epoll_wait` with a zero timeout between pieces of work. So the pauses begin only near a deadline,
//! and add up to at most two milliseconds.

use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds};

/// So many empty polls in a row take no time: at first, and once the loop is known to round down.
const FREE_POLLS: u64 = 1_000;
const FREE_POLLS_WHEN_ROUNDING: u64 = 16;
/// The default timer slack of Linux.
const PAUSE: Nanoseconds = 50 * MICROSECOND;

/// How a thread uses `epoll_wait`.
#[derive(Debug, Default)]
pub(super) struct EventLoop {
    /// How often in a row it has found nothing with a zero timeout, and how often it has paused for that.
    empty_polls: u64,
    pauses: u64,
    last_poll: Nanoseconds,
    polls_at_that_time: u64,
    /// The deadline of its last wait with a timeout.
    last_deadline: Option<Nanoseconds>,
    /// Whether it has once polled until a timer was due.
    rounds_down: bool,
}

impl EventLoop {
    /// Returns the deadline of an `epoll_wait` that has found nothing.
    pub fn pace(&mut self, now: Nanoseconds, deadline: Option<Nanoseconds>) -> Option<Nanoseconds> {
        let has_zero_timeout = deadline == Some(now);
        if !has_zero_timeout {
            self.end_polling(now);
            self.last_deadline = deadline;
            return deadline;
        }
        self.empty_polls += 1;
        self.polls_at_that_time = self.polls_at(now) + 1;
        self.last_poll = now;
        let is_near_deadline = self.last_deadline.is_some_and(|last| last.abs_diff(now) <= MILLISECOND);
        let is_due = match self.rounds_down {
            true => self.empty_polls > FREE_POLLS_WHEN_ROUNDING,
            false => self.empty_polls > FREE_POLLS && is_near_deadline,
        };
        if !is_due || self.pauses * PAUSE >= 2 * MILLISECOND {
            return deadline;
        }
        self.pauses += 1;
        Some(now + PAUSE)
    }

    /// Notes that the thread does something else.
    pub fn end_polling(&mut self, now: Nanoseconds) {
        // A loop that ends as soon as time has passed was waiting for that.
        self.rounds_down |= self.empty_polls > FREE_POLLS && self.polls_at(now) <= 1;
        self.empty_polls = 0;
        self.pauses = 0;
    }

    fn polls_at(&self, now: Nanoseconds) -> u64 {
        if self.last_poll == now { self.polls_at_that_time } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many polls it takes until a timer is due, and how late that is noticed.
    fn await_timer(event_loop: &mut EventLoop, mut now: Nanoseconds, due: Nanoseconds) -> (u64, Nanoseconds) {
        let mut polls = 0;
        while now < due {
            now = event_loop.pace(now, Some(now + (due - now) / MILLISECOND * MILLISECOND)).unwrap();
            polls += 1;
        }
        (polls, now - due)
    }

    #[test]
    fn only_the_first_timer_costs_many_polls() {
        let mut event_loop = EventLoop::default();
        assert_eq!(await_timer(&mut event_loop, 0, 10_990 * MICROSECOND), (1_021, 10 * MICROSECOND));
        assert_eq!(await_timer(&mut event_loop, 11 * MILLISECOND, 21_100 * MICROSECOND), (19, 0));
    }

    #[test]
    fn polls_between_pieces_of_work_take_no_time() {
        let mut event_loop = EventLoop::default();
        event_loop.pace(0, Some(100 * MILLISECOND));
        assert!((0..5 * FREE_POLLS).all(|_| event_loop.pace(MILLISECOND, Some(MILLISECOND)) == Some(MILLISECOND)));
    }
}
