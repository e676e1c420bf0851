//! Derives the outcome of a case from one run and its golden files.
//!
//! A run that passed only makes a pass possible: the golden files must match, and [`Basis::pass`] has the last word.
//!
//! Deliberately missing: starting runs, and writing files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use splitbrain_commands::ScriptOutcome;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Code, Finding};

use crate::basis::Basis;
use crate::case::{Case, TRANSCRIPT};
use crate::case_output::CaseOutput;
use crate::command_lines::{run_command, test_command};
use crate::directory::{entries, golden_files, is_hidden};
use crate::header::GoldenKind;
use crate::outcome::{CaseOutcome, CaseStatus, DENIED_WARNINGS, DifferenceKind, GoldenDifference, Proposal};
use crate::run::{RunResult, Suite};
use crate::scenario::ScenarioKind;

/// Judges the runs of one case.
pub(super) struct CaseJudge<'a> {
    pub(super) suite: &'a Suite,
    pub(super) case: &'a Case,
    /// The selected scripts that have a transcript for at least one of their cases.
    pub(super) accepted_scripts: &'a BTreeSet<PathBuf>,
}

impl CaseJudge<'_> {
    /// Returns the outcome that follows from a run and its output.
    pub(super) fn judge(&self, run: &RunResult, output: &CaseOutput) -> Result<CaseOutcome, SystemError> {
        // Only a run shows whether a server of the node protocol reports its role.
        let lacks_roles = run.executed().is_some_and(|executed| executed.outcome.lacks_roles);
        if lacks_roles && self.case.scenario == Some(ScenarioKind::Ordinary) {
            let reason = "no server has reported a role; add `role` to `done` (see `master help manual node-protocol`)";
            let outcome = CaseOutcome::new(self.case, CaseStatus::Skipped, run_command(self.suite, self.case, None));
            return Ok(CaseOutcome { skipped: Some(reason.to_owned()), ..outcome });
        }
        let mut script = match run.passed() {
            Ok(executed) => executed.outcome.clone(),
            Err(status) => return self.judge_failed_run(status, run, output),
        };
        let outcome = if script.verdict == Verdict::Passed {
            self.judge_passed_run(run, &mut script, output)?
        } else {
            self.judge_failed_run(CaseStatus::Undecided, run, output)?
        };
        Ok(CaseOutcome { run: Some(script), ..outcome })
    }

    /// Returns an outcome with this status, and with what the run has reported.
    pub(super) fn outcome(&self, status: CaseStatus, run: &RunResult, golden: GoldenKind) -> CaseOutcome {
        let script = run.executed().map(|executed| executed.outcome.clone());
        let checks = script.as_ref().map(|script| script.checks.clone()).unwrap_or_default();
        CaseOutcome {
            end: Some(run.end),
            golden,
            basis: Basis { checks, golden_files: 0 },
            run: script,
            ..CaseOutcome::new(self.case, status, run_command(self.suite, self.case, None))
        }
    }

    fn judge_failed_run(
        &self,
        status: CaseStatus,
        run: &RunResult,
        output: &CaseOutput,
    ) -> Result<CaseOutcome, SystemError> {
        let mut outcome = self.outcome(status, run, output.kind);
        run.explain(&mut outcome);
        // The difference in the transcript helps to explain a failure, unless the run has ended too early for that.
        if !matches!(status, CaseStatus::Mistake | CaseStatus::Environment) {
            let is_shown =
                |difference: &GoldenDifference| difference.is_difference() && difference.path.ends_with(TRANSCRIPT);
            outcome.differences.extend(output.differences(self.case)?.into_iter().filter(is_shown));
        }
        Ok(outcome)
    }

    /// Compares the golden files. Adds the gaps of that comparison to `script`.
    fn judge_passed_run(
        &self,
        run: &RunResult,
        script: &mut ScriptOutcome,
        output: &CaseOutput,
    ) -> Result<CaseOutcome, SystemError> {
        let failed = |differences| CaseOutcome {
            differences,
            // `master test` and not `master run`, because the run itself would pass.
            repeat: test_command(self.suite, self.case).to_string(),
            ..self.outcome(CaseStatus::Failed, run, output.kind)
        };
        let differences = output.differences(self.case)?;
        if let Some(fault) = output.vacuous_golden(self.case, &differences) {
            let path = self.case.golden.join(TRANSCRIPT);
            return Ok(failed(vec![GoldenDifference { path, what: DifferenceKind::Fault(fault) }]));
        }
        if differences.iter().any(|difference| matches!(difference.what, DifferenceKind::Problem(_))) {
            return Ok(failed(differences));
        }
        let existing = golden_files(&self.case.golden)?;
        script.gaps.extend(self.missing_transcript(output, &existing));
        // Files that are about to be written count, because they will be the evidence of later runs.
        let basis = Basis { checks: script.checks.clone(), golden_files: output.compared_names().count() as u64 };
        let pass = basis.pass(&mut script.gaps, self.suite.warnings);
        let mut outcome = match pass {
            Some(pass) if differences.is_empty() => self.outcome(CaseStatus::Passed(pass), run, output.kind),
            None if differences.is_empty() || self.suite.may_write() => {
                failed(vec![GoldenDifference::problem(&self.case.script, DENIED_WARNINGS)])
            }
            Some(_) | None => {
                // A case that lacks only some of its golden files differs.
                let status = if existing.is_empty() { CaseStatus::New } else { CaseStatus::Differs };
                CaseOutcome { differences, ..self.outcome(status, run, output.kind) }
            }
        };
        outcome.basis.golden_files = output.compared_names().filter(|name| existing.contains(*name)).count() as u64;
        if let Some(pass) = pass
            && self.suite.may_write()
            && outcome.differences.iter().any(|difference| !difference.must_be_edited())
        {
            outcome.proposal = Some(Proposal { files: output.files.clone(), pass });
        }
        Ok(outcome)
    }

    /// Returns a warning if the case does without `transcript.txt`, but seems to have had one. Accepting a case always
    /// writes that file.
    fn missing_transcript(&self, output: &CaseOutput, existing: &BTreeSet<String>) -> Option<Finding> {
        if output.files.contains_key(TRANSCRIPT) {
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
        Some(Finding::new(Code::GoldenFileMissing, message))
    }
}
