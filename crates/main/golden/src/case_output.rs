//! Chooses what the golden files of a case hold.

use splitbrain_commands::snapshot_names;
use splitbrain_core::base::SystemError;

use crate::case::{
    Case, TRANSCRIPT, can_fail, has_checks, has_drive, has_network, has_system, runs_program, statements,
};
use crate::comparison::kind_of;
use crate::directory::read;
use crate::exchange::ExecutedRun;
use crate::golden_output::GoldenOutput;
use crate::header::GoldenKind;
use crate::outcome::{GoldenDifference, GoldenFault, GoldenFiles};
use crate::outside::is_outside;
use crate::run::Suite;

impl GoldenOutput {
    /// Returns the output of a case's run. `run` is `None` if the script was not executed, and so has no output.
    pub(super) fn of_case(suite: &Suite, case: &Case, run: Option<&ExecutedRun>) -> Result<Self, SystemError> {
        let Some(run) = run else {
            let kind = existing_kind(case)?.unwrap_or_else(|| new_kind(suite, case));
            return Ok(Self { kind, files: GoldenFiles::new() });
        };
        let has_printed = run.texts.printed.as_ref().is_none_or(|printed| !printed.is_empty());
        let new = needs_transcript(suite, case, has_printed).then(|| new_kind(suite, case));
        Self::of_snapshots(&run.snapshots).with_transcript(&case.golden, &run.texts, has_network(case), new)
    }

    /// Returns a fault if `transcript.txt` holds nothing of the run, and the script checks nothing itself.
    pub(super) fn vacuous_golden(&self, case: &Case, differences: &[GoldenDifference]) -> Option<GoldenFault> {
        let differs = differences.iter().any(|difference| difference.what.diff().is_some());
        let fault = match self.kind {
            GoldenKind::Expectations => GoldenFault::ChecksNothing,
            GoldenKind::Printed | GoldenKind::Results if self.prints_nothing() && !differs && !runs_program(case) => {
                GoldenFault::PrintsNothing
            }
            GoldenKind::Printed | GoldenKind::Results | GoldenKind::Transcript => return None,
        };
        if can_fail(case) { None } else { Some(fault) }
    }
}

/// Returns whether the output of a case is compared with golden files, or is certain to need them.
pub(super) fn has_golden_files(suite: &Suite, case: &Case) -> Result<bool, SystemError> {
    // Only the run shows whether the script prints. If it does and has no transcript, the case cannot pass anyway.
    let kind = existing_kind(case)?.or_else(|| needs_transcript(suite, case, false).then(|| new_kind(suite, case)));
    let takes_snapshots = || statements(case).is_some_and(|statements| !snapshot_names(&statements).is_empty());
    Ok(kind.is_some_and(|kind| kind != GoldenKind::Expectations) || takes_snapshots())
}

fn existing_kind(case: &Case) -> Result<Option<GoldenKind>, SystemError> {
    Ok(read(&case.golden.join(TRANSCRIPT))?.as_deref().map(kind_of))
}

fn new_kind(suite: &Suite, case: &Case) -> GoldenKind {
    match suite.new_goldens {
        Some(kind) => kind,
        None if has_system(case) => GoldenKind::Results,
        // On a machine without a supervisor, the times in a transcript are those of the wall clock. But `drive` always
        // has a supervisor, and only a transcript shows its orders.
        None if has_network(case) && !has_drive(case) => GoldenKind::Printed,
        None => GoldenKind::Transcript,
    }
}

/// Returns whether a case without `transcript.txt` must get one. Otherwise its checks and snapshots decide.
fn needs_transcript(suite: &Suite, case: &Case, has_printed: bool) -> bool {
    if case.marks.scenario.is_some() && suite.new_goldens.is_none() {
        return false;
    }
    // Forgetting --scripts, or misspelling --snapshots, must not let a script pass without its golden files.
    let may_be_misplaced = is_outside(case) || suite.selection.lacks_named_snapshots();
    suite.may_write() || may_be_misplaced || has_printed || !has_checks(case)
}
