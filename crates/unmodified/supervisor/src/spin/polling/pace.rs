//! Finds the loop of a thread that polls, and decides when it pauses and when it is observed. It touches no tracee.

use std::collections::VecDeque;

use crate::spin::polling::call::Call;
use crate::spin::polling::evidence::Evidence;
use crate::spin::polling::prices::{CallKind, READS_PER_PAUSE, Standing, pause_after};
use crate::spin::polling::recurrence::{READS_PER_POLL, RecurrenceCheck};
use crate::spin::polling::window::{Window, WindowSummary};
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds, SECOND};

/// Comparing calls is slow, so it begins only after so many without a block.
const FREE_CALLS: u64 = 1_000;
/// A call is a repetition if it is among so many calls before it.
const RECENT_CALLS: usize = 64;
/// In the first round, all calls are new. So a loop may begin with this many, for this long.
const MAX_NEW_CALLS: usize = 32;
const TIME_TO_LEARN: Nanoseconds = MILLISECOND;
/// Each write of new data shows progress for so many calls.
const CALLS_PER_NEW_DATA: u64 = 32;
/// The first pause for reads of the clock. A real machine needs about this long for them.
const TIME_OF_FREE_READS: Nanoseconds = 32 * MICROSECOND;
/// Work is paced like a wait for this long, which is below any usual timeout. Observations are slow, so for a
/// thread's next loop this delay doubles with each one that has shown no work.
const FIRST_OBSERVATION_AFTER: Nanoseconds = 32 * MILLISECOND;
/// The same for a loop that yields, which is rarely work.
const FIRST_OBSERVATION_OF_YIELDS_AFTER: Nanoseconds = 500 * MILLISECOND;
/// The same for the sum of many short loops without a block.
const MAX_UNOBSERVED_DELAY: Nanoseconds = 2 * SECOND;
/// The least interval between the observations of one wait.
const MIN_INTERVAL_IN_WAIT: Nanoseconds = 2 * SECOND;
/// Each single step delays the next observation by this. That bounds their share of the CPU time of a long loop.
const WORK_PER_STEP: Nanoseconds = 4 * MICROSECOND;
const WAIT_PER_STEP: Nanoseconds = 500 * MICROSECOND;
/// The least sum of a thread's pauses that the master is told.
const FIRST_REPORT_AFTER: Nanoseconds = 250 * MILLISECOND;

/// How a thread polls. A loop often ends and begins again, as at each message, so observations outlast it.
pub(in crate::spin) struct ThreadPace {
    /// The calls since its last loop or block, while it has no loop.
    uncompared_calls: u64,
    pub(super) current: Option<Box<PollingLoop>>,
    /// What its last observation has shown, and how many in a row have shown no work.
    seen: WindowSummary,
    waits: u32,
    /// Where its last observed loop is, as in `at load.py:3 in main`.
    pub(super) location: Option<String>,
    /// The sum of all its pauses. The following are values of this sum.
    paused: Nanoseconds,
    last_rest: Nanoseconds,
    last_report: Nanoseconds,
    next_observation: Nanoseconds,
    /// The single steps of its last observation.
    observed_steps: u64,
}

/// The calls of a thread that may be a loop.
#[derive(Default)]
pub(super) struct PollingLoop {
    /// The oldest first.
    recent: VecDeque<Call>,
    new_calls: usize,
    /// For how many more calls it counts as working, because it has stored or sent new data.
    productive_calls: u64,
    first_pause: Option<Nanoseconds>,
    /// What its calls have cost since the last pause.
    debt: Nanoseconds,
    /// What is left of its last pause for syscalls, if that has ended early.
    unpaid: Nanoseconds,
    /// How many reads of the clock the vDSO has been allowed.
    allowed_reads: u64,
    was_observed: bool,
    /// An observation begins with this check. A window follows.
    pub check: Option<RecurrenceCheck>,
    pub window: Option<Window>,
}

impl Default for ThreadPace {
    fn default() -> Self {
        Self {
            uncompared_calls: 0,
            current: None,
            seen: WindowSummary::default(),
            waits: 0,
            location: None,
            paused: 0,
            last_rest: 0,
            last_report: 0,
            next_observation: FIRST_OBSERVATION_AFTER,
            observed_steps: 0,
        }
    }
}

impl ThreadPace {
    /// Returns whether the thread has paused in its current loop.
    pub fn is_polling(&self) -> bool {
        self.current.as_ref().is_some_and(|it| it.first_pause.is_some())
    }

    /// Returns whether so many further calls need not be compared.
    pub fn has_free_calls(&self, calls: u64) -> bool {
        self.current.is_none() && self.uncompared_calls + calls <= FREE_CALLS
    }

    pub(super) fn count_free_calls(&mut self, calls: u64) {
        self.uncompared_calls += calls;
    }

    /// Notes that the thread blocks.
    pub(super) fn rest(&mut self, now: Nanoseconds) {
        self.end_loop(now);
        self.uncompared_calls = 0;
        self.last_rest = self.paused;
    }

    /// Notes that the thread has got somewhere.
    pub(super) fn end_loop(&mut self, now: Nanoseconds) {
        let Some(ended) = self.current.take() else { return };
        // A thread that has polled is likely to poll again, so it gets no free calls.
        self.uncompared_calls = if ended.duration(now) >= TIME_TO_LEARN { FREE_CALLS } else { 0 };
        // It may go on to work.
        let delay = FIRST_OBSERVATION_AFTER.saturating_mul(2_u64.saturating_pow(self.waits));
        let delay = delay.max(self.observed_steps * WORK_PER_STEP);
        if self.seen.evidence < Evidence::Changes {
            self.next_observation = self.next_observation.min(self.paused.saturating_add(delay));
        }
    }

    fn is_productive(&self) -> bool {
        self.current.as_ref().is_some_and(|it| it.productive_calls > 0)
    }

    /// Returns what is known about the thread's calls, for their prices.
    fn standing(&self, now: Nanoseconds) -> Standing {
        let duration = self.current.as_ref().map_or(0, |it| it.duration(now));
        let mut seen = self.seen;
        if self.is_productive() {
            seen.evidence = seen.evidence.max(Evidence::Approaches);
        }
        Standing { seen, pause: pause_after(duration), paid: self.paused - self.last_rest }
    }

    /// Counts a call. Returns how long the thread must first pause, if so. It then calls again.
    pub(super) fn count_call(&mut self, call: Call, now: Nanoseconds) -> Option<Nanoseconds> {
        let standing = self.standing(now);
        let current = self.current.get_or_insert_default();
        if current.is_new(call) {
            current.new_calls += 1;
            current.debt = 0;
            current.unpaid = 0;
            let is_known = current.duration(now) >= TIME_TO_LEARN || current.new_calls > MAX_NEW_CALLS;
            if is_known || call == Call::Input {
                self.end_loop(now);
                return None;
            }
        } else if !current.is_observed() {
            // Otherwise each tick of a runtime's timer thread would pay for thousands of cheap calls.
            let carried = current.unpaid.min(standing.pause.saturating_sub(standing.price_of_round()));
            if current.debt + carried >= standing.pause {
                current.unpaid = current.take_debt(now) + carried;
                return Some(current.unpaid);
            }
            current.debt += current.price_of(call, standing);
        }
        let has_new_data = matches!(call, Call::Write { lines: 0, .. }) && !current.recent.contains(&call);
        current.productive_calls =
            if has_new_data { CALLS_PER_NEW_DATA } else { current.productive_calls.saturating_sub(1) };
        current.remember(call, 1);
        None
    }

    /// Counts the reads of the clock that the vDSO has been allowed. Returns how long the thread pauses.
    pub(super) fn count_reads(&mut self, now: Nanoseconds) -> Nanoseconds {
        let price = self.standing(now).price_of(CallKind::ClockRead);
        let current = self.current.get_or_insert_default();
        current.debt += (current.allowed_reads * price).max(TIME_OF_FREE_READS);
        // A syscall that comes only after many reads, as at each tick, is new each time.
        current.remember(Call::ReadClock, RECENT_CALLS / 4);
        current.productive_calls /= 2;
        current.take_debt(now)
    }

    /// Returns how often the thread may read the clock before its next pause, if it is polling.
    pub(super) fn allow_reads(&mut self, distinct_reads: u64, now: Nanoseconds) -> Option<u64> {
        if !self.is_polling() {
            return None;
        }
        let standing = self.standing(now);
        let current = self.current.as_mut()?;
        if current.check.is_some() {
            return Some(READS_PER_POLL);
        }
        let affordable = standing.pause / standing.price_of(CallKind::ClockRead);
        // Work may use its timestamps as keys.
        current.allowed_reads = affordable.clamp(1, distinct_reads.max(READS_PER_PAUSE));
        Some(current.allowed_reads)
    }

    pub(super) fn is_observation_due(&self, now: Nanoseconds) -> bool {
        let Some(current) = self.current.as_ref().filter(|it| it.first_pause.is_some()) else { return false };
        // Its prices are low already.
        if current.productive_calls > 0 && current.duration(now) < MAX_UNOBSERVED_DELAY {
            return false;
        }
        let is_yielding = current.recent.contains(&Call::Yield);
        let patience = if is_yielding { FIRST_OBSERVATION_OF_YIELDS_AFTER } else { FIRST_OBSERVATION_AFTER };
        // Short loops delay a thread only if they add up.
        let is_delayed = current.duration(now) >= patience || self.paused - self.last_rest >= MAX_UNOBSERVED_DELAY;
        // These cost CPU time if the thread has gone on to wait.
        let has_low_prices = self.seen.evidence != Evidence::Waits;
        (is_delayed || has_low_prices) && !current.is_observed() && self.paused >= self.next_observation
    }

    pub(super) fn is_first_observation(&self) -> bool {
        self.current.as_ref().is_some_and(|it| !it.was_observed)
    }

    /// Applies the result of an observation that has taken so many single steps.
    ///
    /// The thread may later go from work to a wait with the same calls, or back.
    pub(super) fn end_observation(&mut self, seen: WindowSummary, steps: usize, now: Nanoseconds) {
        let current = self.current.as_mut().expect("only a loop is observed");
        current.was_observed = true;
        // Rounding keeps a few instructions more or less from moving the next observation.
        let steps = steps.next_power_of_two() as u64;
        self.observed_steps = steps;
        let delay = if seen.evidence == Evidence::Works {
            self.waits = 0;
            (3 * (self.paused - self.last_rest)).max(steps * WORK_PER_STEP)
        } else {
            self.waits += 1;
            (current.duration(now) / 4).max(steps * WAIT_PER_STEP).max(MIN_INTERVAL_IN_WAIT)
        };
        self.next_observation = self.paused + delay;
        self.seen = seen;
    }

    /// Adds a pause that has ended. Returns the sum of all, if that has grown by an eighth since the last report.
    pub(super) fn add_pause(&mut self, pause: Nanoseconds) -> Option<Nanoseconds> {
        self.paused += pause;
        if let Some(current) = &mut self.current {
            current.unpaid = current.unpaid.saturating_sub(pause);
        }
        if self.paused < FIRST_REPORT_AFTER.max(self.last_report + self.last_report / 8) {
            return None;
        }
        self.last_report = self.paused;
        Some(self.paused)
    }
}

impl PollingLoop {
    fn duration(&self, now: Nanoseconds) -> Nanoseconds {
        self.first_pause.map_or(0, |start| now - start)
    }

    /// Calls are free then, because a wait would seem to make progress if its clock advanced.
    fn is_observed(&self) -> bool {
        self.check.is_some() || self.window.is_some()
    }

    fn is_new(&self, call: Call) -> bool {
        match call {
            Call::ReadClock | Call::Yield => false,
            Call::Input => true,
            Call::Request(_) => !self.recent.contains(&call),
            Call::Write { target, .. } => {
                !self.recent.iter().any(|recent| matches!(recent, Call::Write { target: same, .. } if *same == target))
            }
        }
    }

    fn price_of(&self, call: Call, standing: Standing) -> Nanoseconds {
        match call {
            Call::Yield => standing.price_of(CallKind::Yield),
            Call::Write { lines: lines @ 1.., .. } => standing.price_of_batch(
                if self.recent.contains(&call) { CallKind::RepeatedText } else { CallKind::NewText },
                lines,
            ),
            Call::Write { .. } | Call::ReadClock | Call::Request(_) | Call::Input => {
                standing.price_of(CallKind::Syscall)
            }
        }
    }

    fn remember(&mut self, call: Call, times: usize) {
        self.recent.extend(std::iter::repeat_n(call, times));
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_CALLS));
    }

    fn take_debt(&mut self, now: Nanoseconds) -> Nanoseconds {
        self.first_pause.get_or_insert(now);
        std::mem::take(&mut self.debt)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spin::polling::call::Fingerprint;

    /// Makes calls and their pauses. Returns how much time has passed.
    fn time_of(pace: &mut ThreadPace, calls: impl IntoIterator<Item = Call>) -> Nanoseconds {
        let mut now = 0;
        for call in calls {
            while let Some(pause) = pace.count_call(call, now) {
                pace.add_pause(pause);
                now += pause;
            }
        }
        now
    }

    fn request(number: u64) -> Call {
        Call::Request(Fingerprint::of(number))
    }

    #[test]
    fn a_loop_of_several_calls_reaches_a_second_in_two_thousand() {
        let calls = (0..2_000).map(|index| request(index % 7));
        assert!(time_of(&mut ThreadPace::default(), calls) > SECOND);
    }

    #[test]
    fn new_calls_and_input_are_free() {
        assert_eq!(time_of(&mut ThreadPace::default(), (0..2_000).map(request)), 0);
        let round = [request(1), request(1), Call::Input];
        assert_eq!(time_of(&mut ThreadPace::default(), round.repeat(1_000)), 0);
    }

    #[test]
    fn a_new_call_ends_a_loop() {
        let mut pace = ThreadPace::default();
        time_of(&mut pace, [request(1); 100]);
        assert!(pace.is_polling());
        assert_eq!(pace.count_call(request(2), SECOND), None);
        assert!(!pace.is_polling());
    }

    #[test]
    fn a_loop_that_begins_with_reads_of_the_clock_may_also_make_syscalls() {
        let mut pace = ThreadPace::default();
        let now = pace.count_reads(0);
        assert_eq!(pace.count_call(request(1), now), None);
        assert!(pace.is_polling());
    }

    #[test]
    fn new_text_is_cheaper_than_the_same_text_but_not_free() {
        let line = |text: u64| Call::Write { target: Fingerprint::of(1), bytes: Fingerprint::of(text), lines: 1 };
        assert!(time_of(&mut ThreadPace::default(), [line(0); 2_000]) > SECOND);
        let with_counter = time_of(&mut ThreadPace::default(), (0..2_000).map(line));
        assert!((100 * MILLISECOND..200 * MILLISECOND).contains(&with_counter), "{with_counter}");
    }

    #[test]
    fn a_loop_that_stores_new_data_is_cheap() {
        let record = |data: u64| Call::Write { target: Fingerprint::of(3), bytes: Fingerprint::of(data), lines: 0 };
        let rounds = (0..1_000).flat_map(|data| [request(1), record(data)]);
        assert!(time_of(&mut ThreadPace::default(), rounds) < 10 * MILLISECOND);
    }

    #[test]
    fn a_wait_is_observed_early_and_then_rarely() {
        let mut pace = ThreadPace::default();
        let mut now = 0;
        let mut observations = Vec::new();
        while now < 3 * SECOND {
            let Some(pause) = pace.count_call(request(1), now) else { continue };
            pace.add_pause(pause);
            now += pause;
            if pace.is_observation_due(now) {
                pace.end_observation(WindowSummary::default(), 100, now);
                observations.push(now / (100 * MILLISECOND));
            }
        }
        assert!(matches!(observations[..], [0, 20 | 21]), "{observations:?}");
    }
}
