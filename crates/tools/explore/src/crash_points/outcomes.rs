//! Tests one crash point with each outcome of its crash, until one fails.
//!
//! The outcomes keep nothing, the names without the data, everything, or a random part. Both disk models permit all of
//! them. The losses of the first run list all unsynced changes, and so show which outcomes would leave the same files.

use splitbrain_core::wire::program_disk::{CrashOutcome, DiskLoss, DiskOperation, KeptChanges};

use crate::crash_points::plan::SeedPlan;
use crate::crash_points::runner::{ObservedRun, PointRunner};
use crate::error::SearchError;
use crate::plan::Plan;

/// One run of a crash point.
pub(crate) struct OutcomeRun {
    pub outcome: CrashOutcome,
    pub edited: Plan,
    pub run: ObservedRun,
    /// `None` if the run has failed before the crash.
    pub lost: Option<Vec<DiskLoss>>,
    /// How many lines of the user's plan had begun at the crash.
    pub begun_lines: Option<usize>,
    /// Whether a check has examined the data that the server recovered.
    pub is_data_checked: bool,
}

/// Returns the runs of the point before `call`, or `None` if the sweep was ended early.
pub(crate) fn test_point(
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
        let begun_lines = crash.map(|crash| crash.begun_lines);
        Ok(Some(OutcomeRun { outcome, edited, run, lost, begun_lines, is_data_checked }))
    };
    let Some(first) = test(CrashOutcome::Keeps(KeptChanges::Nothing))? else { return Ok(None) };
    let unsynced = first.lost.clone().unwrap_or_default();
    let mut runs = vec![first];
    let has_names_and_data = unsynced.iter().any(is_data) && !unsynced.iter().all(is_data);
    let others = [
        (CrashOutcome::Keeps(KeptChanges::Names), has_names_and_data),
        (CrashOutcome::Keeps(KeptChanges::All), !unsynced.is_empty()),
        (CrashOutcome::Torn, plan.tears && !unsynced.is_empty()),
    ];
    for (outcome, is_new) in others {
        if is_new && runs.iter().all(|one| one.run.failure.is_none()) {
            let Some(next) = test(outcome)? else { return Ok(None) };
            runs.push(next);
        }
    }
    Ok(Some(runs))
}

fn is_data(loss: &DiskLoss) -> bool {
    matches!(loss.operation, DiskOperation::Write | DiskOperation::MappedWrite)
}
