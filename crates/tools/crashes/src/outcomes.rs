//! Tests one crash point with each outcome of its crash, until one fails.
//!
//! The canonical outcomes keep nothing, the names without the data, and everything. Both disk models permit all three.
//! The losses of the first run list all unsynced changes, and so show which outcomes would leave the same files.

use splitbrain_core::wire::program_disk::{CrashOutcome, DiskLoss, DiskOperation, KeptChanges};
use splitbrain_explore::{Plan, SearchError};

use crate::plan::SeedPlan;
use crate::runner::{ObservedRun, PointRunner};

/// One run of a crash point.
pub(super) struct OutcomeRun {
    pub outcome: CrashOutcome,
    pub edited: Plan,
    pub run: ObservedRun,
    /// `None` if the run has failed before the crash.
    pub lost: Option<Vec<DiskLoss>>,
    /// Whether a check has examined the data that the server recovered.
    pub is_data_checked: bool,
}

/// Returns the runs of the point before `call`, or `None` if the sweep was ended early.
pub(super) fn test_point(
    runner: &PointRunner<'_>,
    plan: &SeedPlan,
    call: u64,
) -> Result<Option<Vec<OutcomeRun>>, SearchError> {
    let test = |outcome| -> Result<_, SearchError> {
        let edited = runner.script.at_call(plan.seed, &plan.rewrite, call, outcome);
        let Some(run) = runner.test(&edited, plan.rewrite.index)? else { return Ok(None) };
        let crash = run.crashes_of(plan.rewrite.server).nth(plan.earlier_crashes);
        let lost = crash.map(|crash| crash.losses.clone());
        let is_data_checked = crash.is_some_and(|crash| crash.data.is_checked());
        Ok(Some(OutcomeRun { outcome, edited, run, lost, is_data_checked }))
    };
    let Some(first) = test(CrashOutcome::Keeps(KeptChanges::Nothing))? else { return Ok(None) };
    let unsynced = first.lost.clone().unwrap_or_default();
    let is_settled = unsynced.is_empty() && first.run.failure.is_none();
    let mut runs = vec![first];
    if plan.rewrite.is_torn && !is_settled {
        let Some(torn) = test(CrashOutcome::Torn)? else { return Ok(None) };
        // The report shows the first failure, and the user has asked for this outcome.
        runs.insert(0, torn);
    }
    let has_names_and_data = unsynced.iter().any(is_data) && !unsynced.iter().all(is_data);
    for kept in [KeptChanges::Names, KeptChanges::All] {
        let all_have_losses = runs.iter().all(|one| one.lost.as_ref().is_some_and(|lost| !lost.is_empty()));
        let is_new = if kept == KeptChanges::Names { has_names_and_data } else { all_have_losses };
        if is_new && runs.iter().all(|one| one.run.failure.is_none()) {
            let Some(next) = test(CrashOutcome::Keeps(kept))? else { return Ok(None) };
            runs.push(next);
        }
    }
    Ok(Some(runs))
}

fn is_data(loss: &DiskLoss) -> bool {
    matches!(loss.operation, DiskOperation::Write | DiskOperation::MappedWrite)
}
