//! Derives the outcome of a case from one run and its golden files.
//!
//! The findings of the run and those of the comparison go to `decide` together. The golden files of a run that did not
//! pass depend on what went wrong, so their differences only help to explain it.
//!
//! Deliberately missing: starting runs, and writing files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use splitbrain_commands::ScriptOutcome;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Code, Finding, FindingClass};

use crate::basis::Basis;
use crate::case::{Case, TRANSCRIPT};
use crate::case_output::has_golden_files;
use crate::command_lines::{run_command, same_test_command};
use crate::directory::{entries, golden_files, is_hidden};
use crate::golden_output::{ComparedFiles, GoldenComparison, GoldenOutput};
use crate::header::GoldenKind;
use crate::marks::ScenarioKind;
use crate::outcome::{CaseOutcome, CaseStatus, DENIED_WARNINGS, DifferenceKind, GoldenDifference, Proposal};
use crate::run::{RunResult, Suite};
use crate::skipping::unmet_need_of_run;

/// Judges the runs of one case.
pub(super) struct CaseJudge<'a> {
    pub(super) suite: &'a Suite,
    pub(super) case: &'a Case,
    /// The selected scripts that have a transcript for at least one of their cases.
    pub(super) accepted_scripts: &'a BTreeSet<PathBuf>,
}

impl CaseJudge<'_> {
    /// Returns the outcome that follows from a run and its output.
    pub(super) fn judge(&self, run: &RunResult, output: &GoldenOutput) -> Result<CaseOutcome, SystemError> {
        let Some(executed) = run.executed() else { return self.judge_failed_run(run, output) };
        if self.case.marks.scenario == Some(ScenarioKind::Ordinary)
            && let Some(reason) = unmet_need_of_run(&executed.outcome)
        {
            let outcome = CaseOutcome::new(self.case, CaseStatus::Skipped, run_command(self.suite, self.case, None));
            return Ok(CaseOutcome { reason: Some(reason), ..outcome });
        }
        if run.verdict() == Verdict::Passed {
            self.judge_passed_run(run, &executed.outcome, output)
        } else {
            self.judge_failed_run(run, output)
        }
    }

    /// Returns an outcome with this status, and with what the run has reported.
    pub(super) fn outcome(&self, status: CaseStatus, run: &RunResult, golden: GoldenKind) -> CaseOutcome {
        let script = run.executed().map(|executed| executed.outcome.clone());
        let checks = script.as_ref().map(|script| script.checks.clone()).unwrap_or_default();
        CaseOutcome {
            end: Some(run.end),
            golden,
            basis: Basis { checks, golden_files: 0 },
            gaps: script.as_ref().map(|script| script.gaps.clone()).unwrap_or_default(),
            run: script,
            ..CaseOutcome::new(self.case, status, run_command(self.suite, self.case, None))
        }
    }

    fn judge_failed_run(&self, run: &RunResult, output: &GoldenOutput) -> Result<CaseOutcome, SystemError> {
        let status = CaseStatus::decided(run.findings(), run.stop(), self.suite.policy);
        let mut outcome = self.outcome(status, run, output.kind);
        run.explain(&mut outcome);
        // `master run` knows of no golden files, and might pass.
        let is_conditional = |gap: &Finding| gap.is_undecided() && gap.code.info().class != FindingClass::Undecided;
        if status == CaseStatus::Undecided
            && outcome.gaps.iter().any(is_conditional)
            && has_golden_files(self.suite, self.case)?
        {
            outcome.repeat = same_test_command(self.suite, self.case);
        }
        // The difference in the transcript helps to explain a failure, unless the run has ended too early for that.
        if !matches!(status, CaseStatus::Mistake | CaseStatus::Environment) {
            let is_shown =
                |difference: &GoldenDifference| difference.is_difference() && difference.path.ends_with(TRANSCRIPT);
            outcome.differences.extend(output.mismatches(&self.case.golden)?.into_iter().filter(is_shown));
        }
        Ok(outcome)
    }

    /// Compares the golden files.
    fn judge_passed_run(
        &self,
        run: &RunResult,
        script: &ScriptOutcome,
        output: &GoldenOutput,
    ) -> Result<CaseOutcome, SystemError> {
        let GoldenComparison { mut differences, compared_files, .. } =
            output.compare(&self.case.golden, ComparedFiles::All)?;
        let mut is_comparable = !differences.iter().any(|one| matches!(one.what, DifferenceKind::Problem(_)));
        if let Some(fault) = output.vacuous_golden(self.case, &differences) {
            let path = self.case.golden.join(TRANSCRIPT);
            differences = vec![GoldenDifference { path, what: DifferenceKind::Fault(fault) }];
            is_comparable = false;
        }
        let existing = golden_files(&self.case.golden)?;
        // Files that are about to be written count, because they will be the evidence of later runs.
        let basis = Basis { checks: script.checks.clone(), golden_files: output.compared_names().count() as u64 };
        let mut gaps = Vec::from_iter(self.missing_transcript(output, &existing));
        gaps.extend(basis.gap().filter(|_| is_comparable));
        let mismatches: Vec<_> = differences.iter().filter_map(GoldenDifference::finding).collect();
        let status_with = |mismatches: &[Finding]| {
            CaseStatus::decided(script.findings().chain(&gaps).chain(mismatches), None, self.suite.policy)
        };

        let mut outcome = self.outcome(status_with(&mismatches), run, output.kind);
        if is_comparable && !differences.is_empty() {
            // These say how the case has failed. One that lacks only some of its golden files differs.
            outcome.status = if existing.is_empty() { CaseStatus::New } else { CaseStatus::Differs };
            if outcome.status == CaseStatus::Differs {
                outcome.stderr.extend(script.file_hints.iter().map(|hint| format!("note: {}\n", hint.message)));
            }
            match status_with(&[]) {
                _ if !self.suite.may_write() => {}
                CaseStatus::Passed(_) if differences.iter().all(GoldenDifference::must_be_edited) => {}
                CaseStatus::Passed(pass) => outcome.proposal = Some(Proposal { files: output.files.clone(), pass }),
                // The user has asked for new golden files, and needs to know what prevents them.
                status => {
                    outcome.status = status;
                    differences.clear();
                }
            }
        }
        if outcome.status == CaseStatus::Failed && differences.is_empty() {
            differences.push(GoldenDifference::problem(&self.case.script, DENIED_WARNINGS));
        }
        if outcome.status.is_failure() {
            // `master test` and not `master run`, because the run itself would pass.
            outcome.repeat = same_test_command(self.suite, self.case);
        }
        outcome.basis.golden_files = compared_files;
        outcome.gaps.extend(gaps);
        Ok(CaseOutcome { differences, ..outcome })
    }

    /// Returns a gap if the case does without `transcript.txt`, but seems to have had one. Accepting a case always
    /// writes that file, unless it is a scenario.
    fn missing_transcript(&self, output: &GoldenOutput, existing: &BTreeSet<String>) -> Option<Finding> {
        if output.files.contains_key(TRANSCRIPT) || self.case.marks.scenario.is_some() {
            return None;
        }
        let sign = if !existing.is_empty() {
            "the case has other golden files"
        } else if self.accepted_scripts.contains(&self.case.script) {
            "other cases of the script have one"
        } else if self.case.golden.is_dir()
            && entries(&self.case.golden).is_ok_and(|paths| paths.iter().all(|path| is_hidden(path)))
        {
            "its directory exists"
        } else if self.case.other_directories().any(|directory| directory.join(TRANSCRIPT).is_file()) {
            "the script had one with other parameters or protocols"
        } else {
            return None;
        };
        let path = self.case.golden.join(TRANSCRIPT);
        let message = format!(
            "{} is missing, although {sign}; restore it, or create it with --accept (add `--golden expectations` to \
             compare no transcript)",
            path.display()
        );
        Some(Finding::new(Code::TranscriptNotFound, message))
    }
}
