//! Executes schedules in the order of their seeds, on all CPUs, until enough of them have failed.

#[cfg(feature = "processes")]
pub mod accepted;
#[cfg(feature = "processes")]
mod baseline;
#[cfg(feature = "processes")]
pub mod campaign;
#[cfg(feature = "processes")]
pub mod context;
#[cfg(feature = "processes")]
pub mod coverage;
#[cfg(feature = "processes")]
mod generator;
#[cfg(feature = "processes")]
mod machines;
#[cfg(feature = "processes")]
pub mod merge;
#[cfg(feature = "processes")]
pub mod merge_error;
#[cfg(feature = "processes")]
pub mod points;
#[cfg(feature = "processes")]
pub mod processes;
#[cfg(feature = "processes")]
pub mod program;
#[cfg(feature = "processes")]
mod random;
#[cfg(feature = "processes")]
pub mod report;
#[cfg(feature = "processes")]
pub mod saving;
#[cfg(feature = "processes")]
mod shrinking;
#[cfg(feature = "processes")]
mod sweep;
#[cfg(feature = "processes")]
mod sweep_trial;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Condvar, Mutex, PoisonError};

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
/// gap are returned too. `tried` receives every schedule that counts, in the order of the seeds.
#[must_use]
pub fn search<R: Send>(search: &Search<'_, R>, tried: &mut (dyn FnMut(u64, &ScheduleOutcome) + Send)) -> (Vec<R>, u64) {
    let progress = Progress {
        tried,
        next: 0,
        over: 0,
        waiting: BTreeMap::new(),
        wanted: search.findings,
        is_ended: false,
        reported: BTreeSet::new(),
    };
    let shared = SharedProgress { state: Mutex::new(progress), has_changed: Condvar::new() };
    let kept = Mutex::new(Vec::new());
    let keep = |found: Counterexample| {
        let seed = found.seed;
        let one = (search.keep)(found);
        kept.lock().expect("no thread panics with it").push((seed, one));
    };
    let work = |worker| {
        let _end = EndOnDrop(&shared);
        let mut runner = (search.runner)(worker);
        while let Some(position) = shared.next_position()
            && let Some(seed) = search.seeds.at(position)
            && !(search.is_over)()
        {
            log::info!(target: SEARCH, "seed {seed} begins");
            let mut outcome = runner(seed);
            if outcome.is_past_end {
                return;
            }
            log::info!(target: SEARCH, "seed {seed} ends, failure: {:?}", outcome.failure);
            outcome.tally.gaps.add_schedule(seed, &outcome.gaps);
            if outcome.failure.is_none() && (search.is_over)() {
                // The run may have been ended early. That it has found nothing proves nothing then.
                return;
            }
            for found in shared.finish(position, seed, outcome) {
                keep(found);
            }
        }
    };
    std::thread::scope(|scope| {
        for worker in 0..search.jobs {
            scope.spawn(move || work(worker));
        }
    });
    let Progress { over, waiting, wanted, mut reported, .. } =
        shared.state.into_inner().expect("no thread panics with it");
    // When the time is over, schedules may have finished while one before them did not. A failure among them is worth
    // keeping.
    for found in
        waiting.into_values().flat_map(|(seed, outcome)| counterexamples(seed, outcome, &mut reported)).take(wanted)
    {
        keep(found);
    }
    let mut kept = kept.into_inner().expect("no thread panics with it");
    kept.sort_by_key(|(seed, _)| *seed);
    (kept.into_iter().map(|(_, one)| one).collect(), over)
}

/// Returns the failures of a schedule that no earlier one has had.
fn counterexamples(seed: u64, outcome: ScheduleOutcome, reported: &mut BTreeSet<String>) -> Vec<Counterexample> {
    let ScheduleOutcome { plan, failure, failure_id, later_failures, uses_wall_clock, .. } = outcome;
    let Some(failure) = failure else { return Vec::new() };
    let mut found = Vec::new();
    if failure_id.is_none_or(|id| reported.insert(id)) {
        found.push(Counterexample { seed, plan, failure, uses_wall_clock });
    }
    for (plan, failure) in later_failures {
        if reported.insert(failure.id()) {
            found.push(Counterexample { seed, plan, failure, uses_wall_clock });
        }
    }
    found
}

/// The progress of a search, shared by its threads.
struct SharedProgress<'t> {
    state: Mutex<Progress<'t>>,
    /// Signals that further schedules may begin, or that none will begin any more.
    has_changed: Condvar,
}

struct Progress<'t> {
    tried: &'t mut (dyn FnMut(u64, &ScheduleOutcome) + Send),
    /// The position of the next schedule to begin.
    next: u64,
    /// How many schedules are finished, counted from the first without a gap.
    over: u64,
    /// The seeds and outcomes after the first unfinished schedule, by position: at most [`MAX_AHEAD`].
    waiting: BTreeMap<u64, (u64, ScheduleOutcome)>,
    /// How many more schedules have to fail.
    wanted: usize,
    /// The IDs of the failures that count so far.
    reported: BTreeSet<String>,
    /// Whether no further schedule may begin.
    is_ended: bool,
}

impl SharedProgress<'_> {
    /// Waits until the next schedule may begin. Returns its position, or `None` if the search ends.
    fn next_position(&self) -> Option<u64> {
        let mut state = self.state.lock().expect("no thread panics with it");
        while !state.is_ended && state.next >= state.over + MAX_AHEAD {
            state = self.has_changed.wait(state).expect("no thread panics with it");
        }
        state.next += 1;
        if state.is_ended { None } else { Some(state.next - 1) }
    }

    /// Records a finished schedule. Returns the failed schedules that count from now on: with it, a gap may have
    /// closed.
    fn finish(&self, position: u64, seed: u64, outcome: ScheduleOutcome) -> Vec<Counterexample> {
        let state = &mut *self.state.lock().expect("no thread panics with it");
        let mut found = Vec::new();
        state.waiting.insert(position, (seed, outcome));
        // Schedules after the last finding that was asked for do not count, so that the result is always the same.
        while found.len() < state.wanted
            && let Some((seed, outcome)) = state.waiting.remove(&state.over)
        {
            state.over += 1;
            (state.tried)(seed, &outcome);
            found.extend(counterexamples(seed, outcome, &mut state.reported));
        }
        found.truncate(state.wanted);
        state.wanted -= found.len();
        // An invalid script or a broken machine would fail the other schedules too.
        state.is_ended |= state.wanted == 0 || found.iter().any(|it| !it.failure.cause.blames_servers());
        self.has_changed.notify_all();
        found
    }
}

/// Lets no further schedule begin once a thread has ended: it has run out of seeds or time, or has panicked. The others
/// might wait for its schedule forever.
struct EndOnDrop<'p, 't>(&'p SharedProgress<'t>);

impl Drop for EndOnDrop<'_, '_> {
    fn drop(&mut self) {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner).is_ended = true;
        self.0.has_changed.notify_all();
    }
}
