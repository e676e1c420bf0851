//! Finds the loop of a thread that polls, and decides when it pauses and when it is observed. It touches no tracee.

use std::collections::VecDeque;

use crate::spin::polling::calls::{Call, Fingerprint};
use crate::spin::polling::evidence::Evidence;
use crate::spin::polling::prices::{CallKind, SYSCALLS_PER_PAUSE, Standing, pause_after};
use crate::spin::polling::recurrence::{READS_PER_POLL, RecurrenceCheck};
use crate::spin::polling::window::{Window, WindowSummary};
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds, SECOND};
use crate::vdso::READS_PER_INSTANT;

/// Comparing calls is slow, so it begins only after so many without a block.
const FREE_CALLS: u64 = 1_000;
/// A call is a repetition if it is among so many calls before it.
const RECENT_CALLS: usize = 64;
/// Work is paced like a wait for this long, which is below any usual timeout. Observations are slow, so this delay
/// doubles with each one that shows no work.
const FIRST_OBSERVATION_AFTER: Nanoseconds = 32 * MILLISECOND;
/// The least interval between the observations of one wait.
const MIN_INTERVAL_IN_WAIT: Nanoseconds = 2 * SECOND;
/// Each single step delays the next observation by this. That bounds their share of the CPU time of a long loop.
const WORK_PER_STEP: Nanoseconds = 16 * MICROSECOND;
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
}

/// The calls of a thread that have all been repetitions so far.
#[derive(Default)]
pub(super) struct PollingLoop {
    /// The oldest first. `None` stands for a call that belongs to any loop.
    recent: VecDeque<Option<Call>>,
    first_pause: Option<Nanoseconds>,
    /// What its calls have cost since the last pause.
    debt: Nanoseconds,
    /// How many reads of the clock the vDSO has been allowed.
    allowed_reads: u64,
    was_observed: bool,
    /// An observation begins with this check. If that fails, a window follows.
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
        self.uncompared_calls = if ended.duration(now) >= MILLISECOND { FREE_CALLS } else { 0 };
        // It may go on to work.
        let delay = FIRST_OBSERVATION_AFTER.saturating_mul(2_u64.saturating_pow(self.waits));
        if self.seen.evidence != Evidence::Works {
            self.next_observation = self.next_observation.min(self.paused.saturating_add(delay));
        }
    }

    /// Returns what is known about the thread's calls, for their prices.
    fn standing(&self, now: Nanoseconds) -> Standing {
        let duration = self.current.as_ref().map_or(0, |it| it.duration(now));
        Standing { seen: self.seen, pause: pause_after(duration), paid: self.paused - self.last_rest }
    }

    /// Counts a call as `weight` calls. Returns how long the thread must first pause, if so. It then calls again.
    pub(super) fn count_call(&mut self, call: Call, weight: u64, now: Nanoseconds) -> Option<Nanoseconds> {
        let standing = self.standing(now);
        let current = self.current.get_or_insert_default();
        if call == Call::Input || current.is_known() && !current.includes(call) {
            self.end_loop(now);
            return None;
        }
        if current.is_known() && !current.is_observed() {
            if current.debt >= standing.pause {
                return Some(current.take_debt(now));
            }
            let has_new_text = matches!(call, Call::Write { .. }) && !current.recent.contains(&Some(call));
            let kind = if has_new_text { CallKind::NewText } else { CallKind::Syscall };
            current.debt += weight * standing.price_of(kind);
        }
        current.remember(call, weight);
        None
    }

    /// Counts the reads of the clock that the vDSO has been allowed. Returns how long the thread pauses.
    pub(super) fn count_reads(&mut self, now: Nanoseconds) -> Nanoseconds {
        let standing = self.standing(now);
        let current = self.current.get_or_insert_default();
        let price = standing.price_of(CallKind::ClockRead);
        current.debt += (current.allowed_reads * price).max(pause_after(0));
        current.remember(Call::Idle, SYSCALLS_PER_PAUSE);
        current.take_debt(now)
    }

    /// Returns how often the thread may read the clock before its next pause, if it is polling.
    pub(super) fn allow_reads(&mut self, now: Nanoseconds) -> Option<u64> {
        if !self.is_polling() {
            return None;
        }
        let standing = self.standing(now);
        let current = self.current.as_mut()?;
        if current.check.is_some() {
            return Some(READS_PER_POLL);
        }
        let affordable = standing.pause / standing.price_of(CallKind::ClockRead);
        current.allowed_reads = affordable.clamp(1, READS_PER_INSTANT);
        Some(current.allowed_reads)
    }

    pub(super) fn is_observation_due(&self) -> bool {
        let may_observe = self.is_polling() && self.current.as_ref().is_some_and(|it| !it.is_observed());
        may_observe && self.paused >= self.next_observation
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

    /// Returns whether enough calls have been seen to tell a new one.
    fn is_known(&self) -> bool {
        self.recent.len() == RECENT_CALLS
    }

    fn includes(&self, call: Call) -> bool {
        let Some(wanted) = call.identity() else { return true };
        self.recent.iter().flatten().any(|recent| recent.identity() == Some(wanted))
    }

    fn remember(&mut self, call: Call, weight: u64) {
        // A heavy call takes the room of several, but must not displace the rest of its round.
        let padding = std::iter::repeat_n(None, weight.min(SYSCALLS_PER_PAUSE) as usize - 1);
        self.recent.extend(padding.chain([Some(call)]));
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_CALLS));
    }

    fn take_debt(&mut self, now: Nanoseconds) -> Nanoseconds {
        self.first_pause.get_or_insert(now);
        std::mem::take(&mut self.debt)
    }
}

impl Call {
    /// Returns `None` for a call that no loop has to include.
    fn identity(self) -> Option<Fingerprint> {
        match self {
            Self::Request(identity) | Self::Write { target: identity, .. } => Some(identity),
            Self::Idle | Self::Input => None,
        }
    }
}
