//! The busy period of a thread: adds up its pauses, and decides when it is observed. It touches no tracee.

use crate::spin::progress::credit::Credit;
use crate::spin::progress::evidence::Evidence;
use crate::spin::progress::repeats::{Query, Repeats};
use crate::spin::progress::window::{MAX_STEPS, Window, WindowSummary};
use crate::time::{MILLISECOND, Nanoseconds, SECOND};

/// The pauses before the first window. Until then, they are about as long as the work could take on a slow machine.
const FIRST_WINDOW_AFTER: Nanoseconds = 450 * MILLISECOND;
/// The same for a thread that is paced as a poller from the start, because of an earlier loop.
const FIRST_WINDOW_OF_POLLER_AFTER: Nanoseconds = 10 * MILLISECOND;
/// The same for a thread that has worked in its last busy period, because work comes in batches.
const FIRST_WINDOW_OF_WORKER_AFTER: Nanoseconds = 50 * MILLISECOND;
/// Windows are slow, so those times double with each wait of a thread, up to this. It also applies to busy steps.
const LATEST_FIRST_WINDOW: Nanoseconds = 3 * SECOND;
/// So many pauses cost more than a window, however short they are.
const FIRST_WINDOW_AFTER_PAUSES: u64 = 3_000;
/// Each step of a window delays the next window by this. That bounds their share of the CPU time of a long wait.
const DELAY_PER_STEP: Nanoseconds = MILLISECOND;
/// After a loop of this length, the next one gets its own decision, although the thread has not blocked in between.
const LONG_LOOP: Nanoseconds = SECOND;
/// The queries of a thread are sampled after so many stops.
const STOPS_PER_SAMPLE: u64 = 8_192;
/// With weak evidence of progress, a thread may repeat its queries for so many stops without a pause.
const FREE_REPEATS: u64 = 100_000;
/// The least sum of a thread's pauses that the master is told.
const FIRST_REPORT_AFTER: Nanoseconds = 250 * MILLISECOND;

/// What is known about the progress of a thread.
#[derive(Default)]
pub(in crate::spin) struct ThreadProgress {
    pub(super) period: Option<Box<BusyPeriod>>,
    /// How many of its busy periods in a row have turned out to be waits.
    waits: u32,
    /// Whether the last period with a window has turned out to be work.
    has_worked: bool,
    /// The sum of all its pauses, and that sum at the last report.
    paused: Nanoseconds,
    reported: Nanoseconds,
}

/// The time from a thread's first pause until it blocks.
#[derive(Default)]
pub(super) struct BusyPeriod {
    pauses: u64,
    paused: Nanoseconds,
    /// The value of `paused` at which the next window begins. `None` until the first has ended.
    next_window: Option<Nanoseconds>,
    pub window: Option<Window>,
    /// Whether the last window has ended before it had all its rounds.
    was_window_cut: bool,
    pub credit: Credit,
    pub repeats: Option<Repeats>,
    unpaced_stops: u64,
    /// Whether its last sample of queries has moved on through files.
    has_new_queries: bool,
    /// Whether credit has covered the stop that is being handled.
    pub is_stop_paid: bool,
    /// Whether the thread has bought reads since its last pause. A wait for a time ends before it does.
    pub has_bought_reads: bool,
    /// When the pauses of its current loop began.
    loop_start: Option<Nanoseconds>,
    /// Where that loop is, as in `at load.py:3 in main`.
    pub location: Option<String>,
    /// When it began to wait on a futex. The period goes on if no time passes, as in a garbage collection.
    pub futex_wait_start: Option<Nanoseconds>,
}

impl ThreadProgress {
    /// Counts a pause after a poll, in the loop whose pauses began at `loop_start`. Returns whether a window is due.
    pub(super) fn count_pause(
        &mut self,
        pause: Nanoseconds,
        loop_start: Option<Nanoseconds>,
        is_poller: bool,
        now: Nanoseconds,
    ) -> bool {
        if self.period.as_ref().is_some_and(|period| period.has_left_long_wait(loop_start, now)) {
            self.end_period();
        }
        let first_window = if is_poller {
            FIRST_WINDOW_OF_POLLER_AFTER
        } else if self.has_worked {
            FIRST_WINDOW_OF_WORKER_AFTER
        } else {
            FIRST_WINDOW_AFTER
        };
        let first_window = first_window.saturating_mul(2_u64.saturating_pow(self.waits)).min(LATEST_FIRST_WINDOW);
        let period = self.add_pause(pause);
        period.loop_start = loop_start;
        period.has_bought_reads = false;
        period.credit.earn(pause);
        period.pauses += 1;
        period.is_window_due(if period.pauses < FIRST_WINDOW_AFTER_PAUSES { first_window } else { 0 })
    }

    /// Counts the pause after a step that the thread has used up. Returns whether a window is due.
    pub(super) fn count_busy_step(&mut self, pause: Nanoseconds) -> bool {
        // The step may have been used up by threads that block and wake each other.
        let has_stayed_busy = self.period.is_some();
        let period = self.add_pause(if has_stayed_busy { pause } else { 0 });
        period.repeats.get_or_insert_default();
        period.is_window_due(LATEST_FIRST_WINDOW)
    }

    fn add_pause(&mut self, pause: Nanoseconds) -> &mut BusyPeriod {
        self.paused += pause;
        let period = self.period.get_or_insert_default();
        period.paused += pause;
        period
    }

    /// Forgets the decisions of the busy period. Returns whether that has ended in work that reads the clock.
    pub(super) fn end_period(&mut self) -> bool {
        let Some(period) = self.period.take() else { return false };
        if period.has_been_observed() {
            self.has_worked = period.has_bought_reads || period.nears_end();
            self.waits = if self.has_worked { 0 } else { self.waits + 1 };
        }
        period.has_bought_reads
    }

    /// Returns the sum of the thread's pauses, if it has grown by an eighth since the last report.
    pub(super) fn take_report(&mut self) -> Option<Nanoseconds> {
        if self.paused < FIRST_REPORT_AFTER.max(self.reported + self.reported / 8) {
            return None;
        }
        self.reported = self.paused;
        Some(self.paused)
    }

    /// Returns whether the thread has been observed, and does not count as working.
    pub(in crate::spin) fn is_known_to_wait(&self) -> bool {
        self.period.as_ref().is_some_and(|period| period.has_been_observed() && !period.credit.is_granted())
    }

    /// Returns when the thread began to pause between its repeated queries, if it does.
    pub(in crate::spin) fn first_pause_of_queries(&self) -> Option<Nanoseconds> {
        self.period.as_ref()?.repeats.as_ref()?.first_pause
    }
}

impl BusyPeriod {
    fn has_been_observed(&self) -> bool {
        self.next_window.is_some()
    }

    fn is_window_due(&self, first_window: Nanoseconds) -> bool {
        let has_paused_enough = self.paused >= self.next_window.unwrap_or(first_window);
        self.window.is_none() && (has_paused_enough || self.credit.needs_renewal())
    }

    fn has_left_long_wait(&self, loop_start: Option<Nanoseconds>, now: Nanoseconds) -> bool {
        let was_long = self.loop_start.is_some_and(|start| now - start >= LONG_LOOP);
        was_long && loop_start != self.loop_start && !self.credit.is_granted()
    }

    /// Applies the result of a window of so many steps. The thread may later enter another loop without a syscall.
    pub fn end_window(&mut self, summary: WindowSummary, steps: usize) {
        self.credit.apply(summary);
        self.was_window_cut = steps >= MAX_STEPS;
        // Rounding keeps a few instructions more or less from moving the next window.
        let rounded_steps = steps.max(1 << 11).next_power_of_two() as u64;
        let delay = (rounded_steps * DELAY_PER_STEP).max(self.paused / 4);
        self.next_window = Some(self.paused + delay);
    }

    /// Counts a stop that no count of polls has paced. Such a loop never uses up a step if it also reads the clock.
    pub fn count_unpaced_stop(&mut self) {
        self.unpaced_stops += 1;
        if self.unpaced_stops.is_multiple_of(STOPS_PER_SAMPLE) {
            self.repeats.get_or_insert_default();
        }
    }

    /// Returns whether one of the next stops may be in a window, or in a sample of queries.
    pub fn inspects_stops(&self, stops: u64) -> bool {
        let nears_sample = self.unpaced_stops % STOPS_PER_SAMPLE + stops >= STOPS_PER_SAMPLE;
        self.window.is_some() || self.repeats.is_some() || nears_sample
    }

    /// Adds a query to the sample; `None` is any other syscall. Returns whether a window is due.
    pub fn add_query(&mut self, query: Option<&Query>) -> bool {
        let Some(repeats) = &mut self.repeats else { return false };
        let was_complete = repeats.is_complete();
        self.has_new_queries = query.is_some_and(|query| !repeats.add(query));
        if query.is_none() || self.has_new_queries {
            self.repeats = None;
            return false;
        }
        if was_complete || !repeats.is_complete() {
            return false;
        }
        self.is_window_due(0)
    }

    /// Returns how long the thread pauses before a query, if so.
    pub fn pause_before(&mut self, query: &Query, now: Nanoseconds) -> Option<Nanoseconds> {
        let repeats = self.repeats.as_ref().filter(|repeats| repeats.is_complete())?;
        let is_polling = repeats.first_pause.is_some() || self.seems_to_wait(repeats);
        if !is_polling || self.is_stop_paid {
            return None;
        }
        let may_work = self.credit.evidence() != Evidence::Waits && !repeats.reads_nothing();
        self.repeats.as_mut()?.pause_before(query, may_work, now)
    }

    /// Work also repeats its queries, as when it reads its configuration for each item.
    fn seems_to_wait(&self, repeats: &Repeats) -> bool {
        if !self.has_been_observed() {
            return false;
        }
        match self.credit.evidence() {
            Evidence::Waits => true,
            Evidence::Allocates | Evidence::Changes => {
                let is_likely_wait = repeats.reads_nothing() && !self.was_window_cut;
                is_likely_wait || self.unpaced_stops >= FREE_REPEATS
            }
            // A wait may count its attempts.
            Evidence::Approaches { .. } | Evidence::Works => repeats.reads_nothing() && self.credit.only_polls(),
        }
    }

    /// Returns whether the thread is on its way to the end of its loop.
    pub fn nears_end(&self) -> bool {
        self.has_new_queries || matches!(self.credit.evidence(), Evidence::Approaches { .. } | Evidence::Works)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pauses a thread until a window is due, which shows `evidence`. Returns the milliseconds that this took.
    fn observe(progress: &mut ThreadProgress, evidence: Evidence) -> u64 {
        let pauses = (1..).find(|_| progress.count_pause(MILLISECOND, Some(0), false, 0)).unwrap();
        progress.period.as_mut().unwrap().end_window(WindowSummary { evidence, steps_per_poll: 64 }, 2_000);
        pauses
    }

    #[test]
    fn a_thread_that_keeps_waiting_is_observed_later_until_it_works() {
        let mut progress = ThreadProgress::default();
        let delays = [Evidence::Waits, Evidence::Waits, Evidence::Waits, Evidence::Works, Evidence::Waits].map(|it| {
            progress.end_period();
            observe(&mut progress, it)
        });
        assert_eq!(delays, [450, 900, 1_800, 3_000, 50]);
    }

    #[test]
    fn a_long_wait_is_observed_again_and_forgotten_when_another_loop_begins() {
        let mut progress = ThreadProgress::default();
        assert_eq!([(); 2].map(|()| observe(&mut progress, Evidence::Waits)), [450, 2_048]);
        assert!(progress.count_pause(20 * MILLISECOND, Some(3 * SECOND), true, 3 * SECOND));
    }
}
