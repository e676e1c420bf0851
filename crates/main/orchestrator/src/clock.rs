//! The clock of a node. A script may set it, or let it run fast or slow.
//!
//! The time of a clock is always computed from its last change, and never from an earlier reading. So rounding errors
//! do not add up, and a clock that jumps ahead and back again shows what it would have shown without the jumps.
//!
//! Invariants:
//! 1. Between two changes the clock never goes back.
//! 2. The clock shows whole microseconds. The fraction that it does not show is less than one.
//!
//! A node under the supervisor also has a date. There a jump moves only the date, as under Linux, and a rate applies to
//! both.
//!
//! Deliberately missing: timers, which `simulation/timers.rs` moves.

use splitbrain_core::base::{ClockRate, NodeDate, Offset, Span, Time};
use splitbrain_core::fault::{ClockFault, TrackedFault, UnusedFault};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wording::NoEffect;

use crate::queue::DueTime;

/// The number of parts of a microsecond. Rates are in millionths.
const MILLION: u64 = ClockRate::TRUE.0;

/// The clock of a node, as a function of the master's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// The master's time of the last change.
    master_base: Time,
    /// What the clock showed at the last change.
    node_base: Time,
    /// The fraction that it did not show then, in millionths of a microsecond.
    fraction: u64,
    rate: ClockRate,
}

impl Default for Clock {
    /// Creates a clock that shows the master's time.
    fn default() -> Self {
        Self { master_base: Time(0), node_base: Time(0), fraction: 0, rate: ClockRate::TRUE }
    }
}

impl Clock {
    /// Returns what the clock shows at `master`, which must not be before the last change. Times beyond the greatest
    /// one are shown as the greatest.
    #[must_use]
    pub fn reading(&self, master: Time) -> Time {
        if self.is_true() { master } else { self.since_base(master).0 }
    }

    /// Returns whether the clock shows the master's time, and will continue to do so.
    #[must_use]
    pub fn is_true(&self) -> bool {
        self.rate == ClockRate::TRUE && self.node_base == self.master_base
    }

    /// Returns the earliest time of the master, from the last change on, at which the clock shows `reading` or more.
    #[must_use]
    pub fn when(&self, reading: Time) -> Time {
        if self.is_true() {
            return reading.max(self.master_base);
        }
        if reading <= self.node_base {
            return self.master_base;
        }
        // The clock shows a microsecond from the instant on at which it is complete, so the division rounds up.
        let millionths = u128::from((reading - self.node_base).0) * u128::from(MILLION) - u128::from(self.fraction);
        saturating_add(self.master_base, millionths.div_ceil(u128::from(self.rate.0)))
    }

    /// Returns the clock after a fault at `master`.
    ///
    /// # Panics
    /// If the clock would stand still. The parser of scripts refuses such a rate.
    #[must_use]
    pub fn after(&self, fault: ClockFault, master: Time) -> Self {
        let now = self.rebased(master);
        let node_base = now.node_base;
        match fault {
            ClockFault::Rate { rate } => {
                assert!(rate >= ClockRate::SLOWEST, "a clock never stands still");
                Self { rate, ..now }
            }
            ClockFault::Jump { offset: Offset::Ahead(by) } => Self { node_base: node_base + by, ..now },
            ClockFault::Jump { offset: Offset::Back(by) } if by.0 > node_base.0 => {
                Self { node_base: Time(0), fraction: 0, ..now }
            }
            ClockFault::Jump { offset: Offset::Back(by) } => Self { node_base: Time(node_base.0 - by.0), ..now },
        }
    }

    /// Returns a clock that shows the same times from `master` on, and is computed from there.
    #[must_use]
    pub fn rebased(&self, master: Time) -> Self {
        let (node_base, fraction) = self.since_base(master);
        Self { master_base: master, node_base, fraction, rate: self.rate }
    }

    /// Returns what the clock shows at `master`, and the fraction that it does not show.
    fn since_base(&self, master: Time) -> (Time, u64) {
        let elapsed = u128::from((master - self.master_base).0);
        let millionths = u128::from(self.fraction) + elapsed * u128::from(self.rate.0);
        let fraction = u64::try_from(millionths % u128::from(MILLION)).expect("less than a million");
        (saturating_add(self.node_base, millionths / u128::from(MILLION)), fraction)
    }
}

/// The clock of a node, with the faults that the script has given it.
#[derive(Debug, Default)]
pub struct NodeClock {
    clock: Clock,
    date: NodeDate,
    /// The date in the node's last step.
    shown_date: NodeDate,
    /// By how much jumps back have delayed timers, less what later jumps ahead have made up for.
    delay_of_timers: Span,
    /// When the clock will have made up for its jumps back.
    timers_delayed_until: Time,
    /// The sum of the clock's jumps, in microseconds.
    jumped: i64,
    /// The faults that have made the clock wrong, as long as no step and no timer has depended on it.
    unseen: Vec<UnseenFault>,
}

/// A clock fault that has had no effect yet.
#[derive(Debug)]
struct UnseenFault {
    tracked: TrackedFault,
    fault: ClockFault,
    set_at: Time,
}

impl UnseenFault {
    fn warning(&self) -> Option<UnusedFault> {
        self.tracked.unused("clock", NoEffect::ClockUnread)
    }
}

/// How wrong the clock of a node is.
#[derive(Clone, Copy, Debug)]
pub struct ClockError {
    /// The rate of the clock.
    pub rate: ClockRate,
    /// How far jumps have moved its time or its date.
    pub offset: Span,
    /// When the clock will have made up for its jumps back.
    pub timers_delayed_until: Time,
}

impl NodeClock {
    /// Creates a correct clock.
    #[must_use]
    pub fn new(date: NodeDate) -> Self {
        Self { date, shown_date: date, ..Self::default() }
    }

    /// Returns whether the clock shows the master's time and date, and will continue to do so.
    #[must_use]
    pub fn is_true(&self) -> bool {
        self.clock.is_true() && self.date.offset == 0
    }

    /// Returns how wrong the clock is.
    #[must_use]
    pub fn error(&self) -> ClockError {
        let offset = Span(self.jumped.unsigned_abs().max(self.date.offset.unsigned_abs()));
        ClockError { rate: self.clock.rate, offset, timers_delayed_until: self.timers_delayed_until }
    }

    /// Returns the date, which only a node under the supervisor sees.
    #[must_use]
    pub fn date(&self) -> NodeDate {
        self.date
    }

    /// Returns whether the date has jumped since the node's last step.
    #[must_use]
    pub fn has_unseen_date_jump(&self) -> bool {
        self.date != self.shown_date
    }

    /// Returns whether timers may take another time than they were set for. A clock that only shows another time than
    /// the master's changes no timer.
    #[must_use]
    pub fn shifts_timers(&self) -> bool {
        !self.is_true() && (self.clock.rate != ClockRate::TRUE || self.delay_of_timers > Span(0))
    }

    /// Returns what the clock shows at `master`.
    #[must_use]
    pub fn reading(&self, master: Time) -> Time {
        self.clock.reading(master)
    }

    /// Returns the earliest time of the master at which the clock shows `reading`, as [`Clock::when`] does.
    #[must_use]
    pub fn when(&self, reading: Time) -> Time {
        self.clock.when(reading)
    }

    /// Like [`when`](Self::when), but returns `None` for a reading from before the clock's last change.
    #[must_use]
    pub fn time_of(&self, reading: Time) -> Option<Time> {
        if reading < self.clock.node_base {
            return None;
        }
        Some(self.when(reading))
    }

    /// Returns when a timer with this deadline is due. That is never before `master`, the present time.
    #[must_use]
    pub fn due_time(&self, deadline: Time, master: Time) -> DueTime {
        let at = self.clock.when(deadline).max(master);
        DueTime { at, lateness: Span(self.clock.reading(at).0.saturating_sub(deadline.0)) }
    }

    /// Returns what the clock shows to the node in a step. If that is wrong, the faults have had an effect.
    pub fn show(&mut self, master: Time, step: u64) -> StepHeader {
        let now = self.clock.reading(master);
        if now != master || self.date.offset != 0 {
            self.unseen.clear();
        }
        self.shown_date = self.date;
        StepHeader { now, step, date: self.date }
    }

    /// Records that a timer of the node is due at another time than by a correct clock. The faults have had an effect
    /// then.
    pub fn note_shifted_timer(&mut self) {
        self.unseen.clear();
    }

    /// Changes the clock, or the date if the node sees one and the fault is a jump. Returns the earlier faults that can
    /// no longer have an effect.
    pub fn set_fault(&mut self, fault: ClockFault, has_date: bool, line: usize, master: Time) -> Vec<UnusedFault> {
        let new = TrackedFault::new(line);
        let before = self.clock.rebased(master);
        let date_before = self.date;
        match fault {
            ClockFault::Jump { offset } if has_date => self.date = self.date.after(offset),
            ClockFault::Jump { .. } | ClockFault::Rate { .. } => self.clock = self.clock.after(fault, master),
        }
        let old_reading = before.reading(master);
        let new_reading = self.clock.reading(master);
        // Subtracting times saturates, so at least one of these is zero.
        let moved_back = old_reading - new_reading;
        let moved_ahead = new_reading - old_reading;
        let delay = (self.delay_of_timers + moved_back).0.saturating_sub(moved_ahead.0);
        // A date that jumps back delays the timers that wait for a date.
        self.delay_of_timers = Span(delay.saturating_add_signed(date_before.offset - self.date.offset));
        if matches!(fault, ClockFault::Jump { .. }) {
            self.jumped = self.jumped.saturating_add_unsigned(new_reading.0).saturating_sub_unsigned(old_reading.0);
            self.timers_delayed_until = master + self.delay_of_timers;
        }
        if self.clock.rebased(master) == before && self.date == date_before {
            return Vec::from_iter(new.unused("clock", NoEffect::ClockUnchanged));
        }
        self.track_fault(UnseenFault { tracked: new, fault, set_at: master })
    }

    /// Remembers a fault that has just changed the clock. Returns the warnings about the unseen faults that it undoes.
    fn track_fault(&mut self, new: UnseenFault) -> Vec<UnusedFault> {
        let is_true = self.is_true();
        let is_rate = |unseen: &UnseenFault| matches!(unseen.fault, ClockFault::Rate { .. });
        // A rate that is replaced at the same instant has had no effect. After that the clock still shows what it has
        // gained or lost.
        let is_replaced =
            |old: &mut UnseenFault| is_true || (old.set_at == new.set_at && is_rate(old) && is_rate(&new));
        let replaced = self.unseen.extract_if(.., is_replaced).filter_map(|old| old.warning()).collect();
        // A correct rate is no fault, even if the clock stays wrong by what it has gained or lost.
        if !is_true && new.fault != (ClockFault::Rate { rate: ClockRate::TRUE }) {
            self.unseen.push(new);
        }
        replaced
    }

    /// Returns the faults that have had no effect so far.
    pub fn unused_faults(&self) -> impl Iterator<Item = UnusedFault> {
        self.unseen.iter().filter_map(UnseenFault::warning)
    }
}

fn saturating_add(base: Time, microseconds: u128) -> Time {
    Time(u64::try_from(microseconds + u128::from(base.0)).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests;
