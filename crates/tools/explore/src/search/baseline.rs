//! Runs a user's script without any fault, before the search. Faults excuse failures of the load, so only this run can
//! tell a broken test from a disturbed one.
//!
//! The run has the script's own seed, whatever the seeds of the search, so all shards agree on its result. It waits
//! where a schedule has faults, and then heals the network as a schedule does.

use splitbrain_core::finding::Finding;

use crate::run::ScheduleOutcome;
use crate::run::gaps::{SearchGap, can_follow_from_faults, is_lack_of_evidence};
use crate::shrink::Counterexample;

/// A small workload may lack evidence by chance, so a search gives up only if this many seeds do.
const SEEDS_WITHOUT_EVIDENCE: u64 = 3;

/// What the run without faults means for the search.
pub(super) enum Baseline {
    /// The search may begin. All its schedules have these gaps.
    Searchable(Vec<SearchGap>),
    /// The run has failed.
    Failed(Box<Counterexample>),
    /// These gaps would leave every schedule without evidence.
    Undecided(Vec<SearchGap>),
}

impl Baseline {
    /// Adds gaps of the run with this seed. One that is undecided prevents the search.
    pub(super) fn with_gaps(self, gaps: Vec<Finding>, seed: u64) -> Self {
        let Self::Searchable(mut all) = self else { return self };
        let prevents_search = gaps.iter().any(Finding::is_undecided);
        all.extend(gaps.into_iter().map(SearchGap::from));
        if prevents_search {
            return Self::Undecided(all.into_iter().map(|gap| gap.of_seed(seed)).collect());
        }
        Self::Searchable(all)
    }

    /// Calls `run` with the script's seed, and with the next ones while there is no evidence.
    pub(super) fn of(own_seed: u64, run: &dyn Fn(u64) -> ScheduleOutcome) -> Self {
        let mut first_lack = None;
        for seed in (0..SEEDS_WITHOUT_EVIDENCE).map(|offset| own_seed.wrapping_add(offset)) {
            let outcome = run(seed);
            let lack = lack_of_evidence(&outcome);
            let ScheduleOutcome { plan, failure, uses_wall_clock, load, gaps, .. } = outcome;
            let misses = gaps.iter().filter_map(miss_without_faults).collect();
            if let Some(failure) = failure {
                return Self::Failed(Box::new(Counterexample { seed, plan, failure, uses_wall_clock }));
            }
            if lack.is_empty() {
                return Self::Searchable([misses, load.warnings].concat());
            }
            first_lack.get_or_insert_with(|| lack.into_iter().map(|gap| gap.of_seed(seed)).collect());
        }
        Self::Undecided(first_lack.unwrap_or_default())
    }
}

/// Returns the gap of the search if a line of the user has missed. Only here, no fault of the search can be the cause.
/// The search still runs, because it may find a failure.
fn miss_without_faults(one: &SearchGap) -> Option<SearchGap> {
    if one.command.is_none() || !one.gap.is_undecided() || !can_follow_from_faults(&one.gap) {
        return None;
    }
    let mut miss = one.clone();
    miss.gap.message.insert_str(0, "in the run without faults, ");
    Some(miss)
}

/// Returns why a run has no evidence. A script without checks lacks none: a search can still find an unexpected exit.
fn lack_of_evidence(outcome: &ScheduleOutcome) -> Vec<SearchGap> {
    let mut gaps = Vec::from_iter(outcome.load.broken.clone());
    if outcome.tally.unjudged > 0 && outcome.is_undecided {
        gaps.extend(outcome.gaps.iter().filter(|it| is_lack_of_evidence(&it.gap)).cloned());
    }
    gaps
}
