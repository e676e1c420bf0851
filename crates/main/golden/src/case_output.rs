//! Puts the output of a run into the form of its golden files, and compares it with them.

use splitbrain_core::base::SystemError;

use crate::case::{Case, TRANSCRIPT, can_fail, has_checks, has_drive, has_network, has_system, runs_program};
use crate::comparison::{compare, compare_transcript, kind_of};
use crate::directory::{golden_files, read};
use crate::exchange::ExecutedRun;
use crate::header::GoldenKind;
use crate::outcome::{DifferenceKind, GoldenDifference, GoldenFault, GoldenFiles, text};
use crate::outside::is_outside;
use crate::packet_counts::with_golden_counts;
use crate::run::Suite;

use crate::snapshots::file_name;

/// The output of a run, as the golden files of its case should contain it.
pub(super) struct CaseOutput {
    /// What part of the run belongs in `transcript.txt`.
    pub(super) kind: GoldenKind,
    /// The snapshots, and `transcript.txt` unless the case may do without it.
    pub(super) files: GoldenFiles,
}

impl CaseOutput {
    /// Returns the output of a run. `run` is `None` if the script was not executed, and so has no output.
    pub(super) fn of(suite: &Suite, case: &Case, run: Option<&ExecutedRun>) -> Result<Self, SystemError> {
        let golden = read(&case.golden.join(TRANSCRIPT))?;
        let kind = match (&golden, suite.new_goldens) {
            (Some(golden), _) => kind_of(golden),
            (None, Some(kind)) => kind,
            (None, None) if has_system(case) => GoldenKind::Results,
            // On a machine without a supervisor, the times in a transcript are those of the wall clock. But `drive`
            // always has a supervisor, and only a transcript shows its orders.
            (None, None) if has_network(case) && !has_drive(case) => GoldenKind::Printed,
            (None, None) => GoldenKind::Transcript,
        };
        let Some(run) = run else { return Ok(Self { kind, files: GoldenFiles::new() }) };
        let mut files: GoldenFiles =
            run.snapshots.iter().map(|(name, text)| (file_name(name), Some(text.clone()))).collect();
        let needs_no_file = case.scenario.is_some() && suite.new_goldens.is_none();
        if golden.is_none() && (needs_no_file || may_lack_transcript(suite, case, run)) {
            return Ok(Self { kind: GoldenKind::Expectations, files });
        }
        let content = match kind {
            GoldenKind::Transcript => run.transcript.clone(),
            GoldenKind::Printed => run.printed.clone(),
            GoldenKind::Results => run.results.clone(),
            GoldenKind::Expectations => Some(String::new()),
        };
        let content = match (golden, kind) {
            (None, _) => content.map(|content| kind.golden(&content)),
            // Such a golden file contains nothing of the run, so it is compared with itself.
            (Some(golden), GoldenKind::Expectations) => Some(String::from_utf8_lossy(&golden).into_owned()),
            (Some(golden), _) if has_network(case) => {
                content.map(|content| with_golden_counts(&content, &golden).into_owned())
            }
            (Some(_), GoldenKind::Transcript | GoldenKind::Printed | GoldenKind::Results) => content,
        };
        files.insert(TRANSCRIPT.to_owned(), content);
        Ok(Self { kind, files })
    }

    /// Compares the output with all golden files of the case. The difference about the transcript comes first.
    pub(super) fn differences(&self, case: &Case) -> Result<Vec<GoldenDifference>, SystemError> {
        let mut differences = Vec::new();
        let (transcript, snapshots): (Vec<_>, Vec<_>) = self.files.iter().partition(|(name, _)| *name == TRANSCRIPT);
        for (name, content) in transcript.into_iter().chain(snapshots) {
            let path = case.golden.join(name);
            let compare = if name == TRANSCRIPT { compare_transcript } else { compare };
            let what = match text(content) {
                Ok(found) => compare(read(&path)?.as_deref(), found),
                Err(reason) => Some(DifferenceKind::Problem(reason.to_owned())),
            };
            if let Some(what) = what {
                differences.push(GoldenDifference { path, what });
            }
        }
        for name in golden_files(&case.golden)? {
            if !self.files.contains_key(&name) {
                differences
                    .push(GoldenDifference { path: case.golden.join(name), what: DifferenceKind::StaleSnapshot });
            }
        }
        Ok(differences)
    }

    /// Returns the names of the files that contain something of the run.
    pub(super) fn compared_names(&self) -> impl Iterator<Item = &String> {
        let has_only_header = self.kind == GoldenKind::Expectations || self.prints_nothing();
        self.files.keys().filter(move |name| *name != TRANSCRIPT || !has_only_header)
    }

    fn prints_nothing(&self) -> bool {
        // A new golden file already has its header.
        let is_empty = |printed: &str| printed.is_empty() || printed == self.kind.golden("");
        self.files.get(TRANSCRIPT).is_some_and(|printed| text(printed).is_ok_and(is_empty))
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

/// Returns whether the checks of a script may decide without a transcript, because it prints nothing.
fn may_lack_transcript(suite: &Suite, case: &Case, run: &ExecutedRun) -> bool {
    // Forgetting --scripts, or misspelling --snapshots, must not let a script pass without its golden files.
    let may_be_misplaced = is_outside(case) || suite.selection.lacks_named_snapshots();
    if suite.may_write() || may_be_misplaced {
        return false;
    }
    run.printed.as_ref().is_some_and(String::is_empty) && has_checks(case)
}
