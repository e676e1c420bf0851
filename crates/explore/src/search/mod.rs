//! Executes schedules in the order of their seeds, on all CPUs, until enough of them have failed.

#[cfg(feature = "processes")]
pub mod campaign;
#[cfg(feature = "processes")]
pub mod coverage;
#[cfg(feature = "processes")]
pub mod processes;
#[cfg(feature = "processes")]
pub mod report;
#[cfg(feature = "processes")]
pub mod saving;

use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use splitbrain_core::base::Shard;
use splitbrain_core::base::log_target::SEARCH;

use crate::run::ScheduleOutcome;
use crate::shrink::Counterexample;

/// The seeds of a search, or one shard of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeedRange {
    /// The first seed of all shards.
    pub first: u64,
    /// The last seed of all shards, inclusive.
    pub last: u64,
    /// The shard to search: of N shards, each has every N-th seed.
    pub shard: Shard,
}

impl SeedRange {
    /// Returns the range of all seeds from `first` to `last`.
    #[must_use]
    pub fn all(first: u64, last: u64) -> Self {
        Self { first, last, shard: Shard::WHOLE }
    }

    /// Returns the seed at a position, from 0, if the range has that many.
    #[must_use]
    pub fn at(self, position: u64) -> Option<u64> {
        let steps = position.checked_mul(self.shard.count() as u64)?;
        let seed = self.first.checked_add(self.shard.index() as u64 - 1)?.checked_add(steps)?;
        Some(seed).filter(|seed| *seed <= self.last)
    }

    /// Returns how many seeds the range has.
    #[must_use]
    pub fn count(self) -> u64 {
        let remaining =
            self.last.saturating_add(1).saturating_sub(self.first).saturating_sub(self.shard.index() as u64 - 1);
        remaining.div_ceil(self.shard.count() as u64)
    }
}

/// A schedule that was executed.
#[derive(Clone, Debug)]
pub struct FinishedSchedule {
    /// The seed of the schedule.
    pub seed: u64,
    /// The result of its run.
    pub outcome: ScheduleOutcome,
}

/// A function that executes the schedules of seeds, one after the other.
pub type ScheduleRunner<'r> = Box<dyn FnMut(u64) -> ScheduleOutcome + 'r>;

/// The schedules of a search, and how they are executed.
pub struct Search<'s, R> {
    /// The seeds to try.
    pub seeds: SeedRange,
    /// How many schedules are executed at once.
    pub jobs: usize,
    /// How many schedules have to fail until the search ends.
    pub findings: usize,
    /// Creates the runner of the thread with this index.
    pub runner: &'s (dyn Fn(usize) -> ScheduleRunner<'s> + Sync),
    /// Receives every schedule that counts, in the order of the seeds.
    pub tried: &'s (dyn Fn(&FinishedSchedule) + Sync),
    /// Receives every schedule that counts and has failed, while others are still executed. Its results are what the
    /// search returns.
    pub keep: &'s (dyn Fn(Counterexample) -> R + Sync),
    /// Returns whether the search has reached its time limit.
    pub is_over: &'s (dyn Fn() -> bool + Sync),
}

/// How far a search may run ahead of the first unfinished schedule. This bounds the results that wait in memory.
const MAX_AHEAD: u64 = 1_024;

/// Executes schedules in the order of their seeds, until enough have failed, all were tried, or the time is over.
///
/// Returns what [`Search::keep`] made of the failed schedules, sorted by seed, and how many schedules were tried. The
/// tried schedules begin with the first seed and have no gap. If enough have failed, they end with the last of these.
/// So the result does not depend on the number of CPUs. Only when the time is over, schedules that failed after a
/// gap are returned too.
#[must_use]
pub fn search<R: Send>(search: &Search<'_, R>) -> (Vec<R>, u64) {
    let progress = SharedProgress::default();
    let kept: Mutex<Vec<(u64, R)>> = Mutex::default();
    let keep = |found: Counterexample| {
        let (seed, one) = (found.seed, (search.keep)(found));
        kept.lock().expect("no thread panics with it").push((seed, one));
    };
    let work = |worker| {
        let _ends = EndsInPanic(&progress);
        let mut runner = (search.runner)(worker);
        while let Some((position, seed)) = progress.next(search) {
            log::info!(target: SEARCH, "seed {seed} begins");
            let mut outcome = runner(seed);
            log::info!(target: SEARCH, "seed {seed} ends, failure: {:?}", outcome.failure);
            outcome.tally.gaps.add_schedule(seed, &outcome.gaps);
            if outcome.failure.is_none() && (search.is_over)() {
                // The run may have been ended early. That it has found nothing proves nothing then.
                return progress.end();
            }
            for found in progress.finish(position, FinishedSchedule { seed, outcome }, search) {
                keep(found);
            }
        }
    };
    std::thread::scope(|scope| {
        for worker in 0..search.jobs {
            scope.spawn(move || work(worker));
        }
    });
    let Progress { over, waiting, failed, .. } = progress.state.into_inner().expect("no thread panics with it");
    // When the time is over, schedules may have finished while one before them did not. A failure among them is worth
    // keeping.
    let after_gap = waiting.into_values().filter_map(FinishedSchedule::found);
    for found in after_gap.take(search.findings - failed) {
        keep(found);
    }
    let mut kept = kept.into_inner().expect("no thread panics with it");
    kept.sort_by_key(|(seed, _)| *seed);
    (kept.into_iter().map(|(_, one)| one).collect(), over)
}

impl FinishedSchedule {
    /// Returns the schedule if it has failed.
    fn found(self) -> Option<Counterexample> {
        let Self { seed, outcome: ScheduleOutcome { plan, failure, uses_wall_clock, .. } } = self;
        Some(Counterexample { seed, plan, failure: failure?, uses_wall_clock })
    }
}

/// The progress of a search, shared by its threads.
#[derive(Default)]
struct SharedProgress {
    state: Mutex<Progress>,
    /// Signals that further schedules may begin, or that none will begin any more.
    has_changed: Condvar,
}

#[derive(Default)]
struct Progress {
    /// The position of the next schedule to begin.
    next: u64,
    /// How many schedules are finished, counted from the first without a gap.
    over: u64,
    /// Finished schedules after the first unfinished one, by position. Their number is bounded by [`MAX_AHEAD`].
    waiting: BTreeMap<u64, FinishedSchedule>,
    /// How many schedules have failed, of those that count.
    failed: usize,
    /// Whether no further schedule may begin.
    is_ended: bool,
}

impl SharedProgress {
    /// Waits until the next schedule may begin. Returns its position and its seed, or `None` if the search ends.
    fn next<R>(&self, search: &Search<'_, R>) -> Option<(u64, u64)> {
        let mut state = self.lock();
        while !state.is_ended && state.next >= state.over + MAX_AHEAD {
            state = self.has_changed.wait(state).expect("no thread panics with it");
        }
        if state.is_ended || (search.is_over)() {
            return None;
        }
        let position = state.next;
        let seed = search.seeds.at(position)?;
        state.next += 1;
        Some((position, seed))
    }

    /// Records a finished schedule. Returns the failed schedules that count from now on: with it, a gap may have
    /// closed.
    fn finish<R>(&self, position: u64, tried: FinishedSchedule, search: &Search<'_, R>) -> Vec<Counterexample> {
        let mut state = self.lock();
        let mut found = Vec::new();
        state.waiting.insert(position, tried);
        // Schedules after the last finding that was asked for do not count, so that the result is always the same.
        while state.failed < search.findings {
            let over = state.over;
            let Some(tried) = state.waiting.remove(&over) else { break };
            state.over += 1;
            (search.tried)(&tried);
            if let Some(one) = tried.found() {
                found.push(one);
                state.failed += 1;
                state.is_ended |= state.failed == search.findings;
            }
        }
        self.has_changed.notify_all();
        found
    }

    fn end(&self) {
        self.lock().is_ended = true;
        self.has_changed.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, Progress> {
        self.state.lock().expect("no thread panics with it")
    }
}

/// Ends the search if its thread panics. Otherwise the other threads would wait for the schedule of that thread
/// forever.
struct EndsInPanic<'p>(&'p SharedProgress);

impl Drop for EndsInPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.state.lock().unwrap_or_else(PoisonError::into_inner).is_ended = true;
            self.0.has_changed.notify_all();
        }
    }
}
