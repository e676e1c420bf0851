//! Converts the pauses of a working thread into further polls.
//!
//! A loop may work until a deadline, or forever. The prices and limits here bound the CPU time that such a loop takes.

use crate::spin::progress::evidence::Evidence;
use crate::spin::progress::window::{MIN_STEPS_PER_POLL, WindowSummary};
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds, SECOND};

/// The node's CPU has 2 GHz.
const STEPS_PER_NANOSECOND: u64 = 2;
/// A stop takes far longer than a native syscall. So its price starts high, and falls as the work goes on.
const MAX_STOP_PRICE: Nanoseconds = 250 * MICROSECOND;
const MIN_STOP_PRICE: Nanoseconds = 2 * MICROSECOND;
const MAX_PRICE_PERIOD: Nanoseconds = 3 * SECOND;
const HALVING_PERIOD: Nanoseconds = 800 * MILLISECOND;
/// Programs make far more polls if these read a clock, or if there is one for each entry of a buffer.
const MAX_BULK_STOP_PRICE: Nanoseconds = 5 * MICROSECOND;
/// A lock may spin for a fixed number of short rounds that yield. Such a loop catches up only after this time.
const LOCK_SPIN_PERIOD: Nanoseconds = 5 * SECOND;
const MAX_STEPS_OF_LOCK_SPIN: u64 = 128;
/// A bound that is so many polls away may be the end of one buffer of many.
const POLLS_OF_A_BUFFER: u64 = 256;
/// A thread gets so many polls beyond such a bound, and is observed again after half of them.
const POLLS_AFTER_A_BUFFER: u64 = 1 << 14;
/// The longest pause. A thread cannot save up more.
const MAX_BALANCE: Nanoseconds = 128 * MILLISECOND;

/// The limits of a busy period, by its evidence.
const LIMIT_OF_ALLOCATIONS: Effort = Effort { steps: 250_000_000, stops: 1 << 12 };
const LIMIT_OF_CHANGES: Effort = Effort { steps: 8_000_000_000, stops: 1 << 14 };
const LIMIT_OF_WORK: Effort = Effort { steps: 60_000_000_000, stops: 1 << 21 };

/// A working thread is observed again after this effort, and then at growing intervals.
const FIRST_RENEWAL: Effort = Effort { steps: 400_000_000, stops: 1 << 15 };
const RENEWAL_FACTOR: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StopKind {
    ClockRead,
    Yield,
    Other,
}

/// Instructions and ptrace stops.
#[derive(Clone, Copy, Debug, Default)]
struct Effort {
    steps: u64,
    stops: u64,
}

/// The account of a thread in one busy period.
#[derive(Debug, Default)]
pub(super) struct Credit {
    /// What the last window has shown. Its remaining steps count down.
    evidence: Evidence,
    steps_per_poll: u64,
    earned: Nanoseconds,
    balance: Nanoseconds,
    spent: Effort,
    /// The evidence has to be renewed when either of these has been spent.
    renewal_at: Option<Effort>,
}

impl Credit {
    pub fn apply(&mut self, summary: WindowSummary) {
        self.evidence = summary.evidence;
        self.steps_per_poll = summary.steps_per_poll;
        // A wait may follow the work without a syscall in between.
        let mut renewal_at = Effort {
            steps: RENEWAL_FACTOR * self.spent.steps + FIRST_RENEWAL.steps,
            stops: RENEWAL_FACTOR * self.spent.stops + FIRST_RENEWAL.stops,
        };
        if let Evidence::Approaches { remaining_steps } = &mut self.evidence {
            let remaining_polls = *remaining_steps / self.steps_per_poll;
            if remaining_polls >= POLLS_OF_A_BUFFER {
                *remaining_steps += POLLS_AFTER_A_BUFFER * self.steps_per_poll;
                renewal_at.stops = self.spent.stops + remaining_polls + POLLS_AFTER_A_BUFFER / 2;
            }
        }
        self.renewal_at = Some(renewal_at);
    }

    /// Returns whether the thread has come so far that it may be in another loop.
    pub fn needs_renewal(&self) -> bool {
        self.renewal_at.is_some_and(|at| self.spent.steps >= at.steps || self.spent.stops >= at.stops)
    }

    /// Returns whether the thread counts as working.
    pub fn is_granted(&self) -> bool {
        let limit = match self.evidence {
            Evidence::Waits => return false,
            Evidence::Allocates => LIMIT_OF_ALLOCATIONS,
            Evidence::Changes => LIMIT_OF_CHANGES,
            Evidence::Approaches { .. } | Evidence::Works => LIMIT_OF_WORK,
        };
        self.spent.steps < limit.steps && self.spent.stops < limit.stops
    }

    pub fn evidence(&self) -> Evidence {
        self.evidence
    }

    pub fn only_polls(&self) -> bool {
        self.steps_per_poll == MIN_STEPS_PER_POLL
    }

    pub fn earn(&mut self, pause: Nanoseconds) {
        if self.is_granted() {
            self.earned += pause.min(MAX_BALANCE);
            self.balance = (self.balance + pause).min(MAX_BALANCE);
        }
    }

    /// Pays for up to so many reads of the clock without a stop. Returns how many the balance covers.
    pub fn buy_reads(&mut self, wanted: u64) -> u64 {
        if !self.is_granted() {
            return 0;
        }
        let reads = wanted.min(self.balance / self.poll_price());
        self.balance -= reads * self.poll_price();
        self.spent.steps += reads * self.steps_per_poll;
        self.count_down(reads);
        reads
    }

    /// Counts a stop. Returns whether the balance has covered it.
    pub fn buy_stop(&mut self, kind: StopKind) -> bool {
        self.count_down(1);
        if self.earned == 0 || !self.is_granted() {
            return false;
        }
        // Other threads may keep ending its pauses, so an unpaid stop counts towards the limit too.
        self.spent.stops += 1;
        let may_spin_on_lock = kind == StopKind::Yield && self.steps_per_poll <= MAX_STEPS_OF_LOCK_SPIN;
        if may_spin_on_lock && self.earned < LOCK_SPIN_PERIOD {
            return false;
        }
        let is_bulk = kind == StopKind::ClockRead || matches!(self.evidence, Evidence::Approaches { .. });
        let max_stop_price = if is_bulk { MAX_BULK_STOP_PRICE } else { MAX_STOP_PRICE };
        let price = self.stop_price().min(max_stop_price).max(self.poll_price());
        if self.balance < price {
            return false;
        }
        self.balance -= price;
        self.spent.steps += self.steps_per_poll;
        true
    }

    fn count_down(&mut self, polls: u64) {
        if let Evidence::Approaches { remaining_steps } = self.evidence {
            self.evidence = match remaining_steps.checked_sub(polls * self.steps_per_poll) {
                Some(remaining_steps) => Evidence::Approaches { remaining_steps },
                None => Evidence::Changes,
            };
        }
    }

    fn poll_price(&self) -> Nanoseconds {
        (self.steps_per_poll / STEPS_PER_NANOSECOND).max(1)
    }

    fn stop_price(&self) -> Nanoseconds {
        let falling_for = self.earned.saturating_sub(MAX_PRICE_PERIOD);
        let halvings = (falling_for / HALVING_PERIOD).min(MAX_STOP_PRICE.ilog2().into());
        let at_last_halving = MAX_STOP_PRICE >> halvings;
        let fall_since = at_last_halving / 2 * (falling_for % HALVING_PERIOD) / HALVING_PERIOD;
        (at_last_halving - fall_since).max(MIN_STOP_PRICE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credit_for(evidence: Evidence) -> Credit {
        Credit { evidence, steps_per_poll: 128, ..Credit::default() }
    }

    fn stops_in(seconds: u64, evidence: Evidence) -> u64 {
        let mut credit = credit_for(evidence);
        for _ in 0..10 * seconds {
            credit.earn(100 * MILLISECOND);
            while credit.buy_stop(StopKind::Other) {}
        }
        credit.spent.stops
    }

    #[test]
    fn reads_cost_the_time_of_their_instructions() {
        let mut credit = credit_for(Evidence::Works);
        credit.earn(96 * MICROSECOND);
        assert_eq!([(); 3].map(|()| credit.buy_reads(1_000)), [1_000, 500, 0]);
    }

    #[test]
    fn stops_get_cheaper_while_a_thread_works() {
        assert_eq!(stops_in(2, Evidence::Works), 8_020);
        assert!(stops_in(9, Evidence::Works) > 600_000);
    }

    #[test]
    fn an_endless_loop_reaches_the_limit_of_its_evidence() {
        assert_eq!(stops_in(60, Evidence::Waits), 0);
        assert_eq!(stops_in(60, Evidence::Approaches { remaining_steps: 128 }), LIMIT_OF_CHANGES.stops);
        assert!((49_000..=50_000).contains(&stops_in(60, Evidence::Approaches { remaining_steps: 50_000 * 128 })));
        assert_eq!(stops_in(60, Evidence::Works), LIMIT_OF_WORK.stops);
    }
}
