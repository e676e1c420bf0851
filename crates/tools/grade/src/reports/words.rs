//! The phrases that several formats share, so that teacher and student read one wording.
//!
//! Nothing here is escaped: each format has its own rules for that.

use std::path::Path;

use splitbrain_core::base::counted;

use crate::marks::{Gradebook, RunGrade, ScriptMarks, SubmissionMarks};

/// The name of the report in the directory of a submission.
pub(super) const REPORT: &str = "report.txt";
/// What stands in place of the points if the machine has failed.
pub(super) const NO_GRADE: &str = "no grade";
/// What a student is told if the machine has failed.
pub(super) const NO_GRADE_ADVICE: &str =
    "A system error prevented grading; your program is not at fault. Ask for the submission to be graded again.";

/// Runs of one script that did not pass, with one reason and one directory of evidence.
#[derive(PartialEq, Eq)]
pub(super) struct FailedRuns<'a> {
    pub(super) seeds: Vec<u64>,
    pub(super) reason: String,
    pub(super) explanation: &'a [String],
    pub(super) other_reasons: &'a [String],
    pub(super) evidence: Option<&'a Path>,
}

impl FailedRuns<'_> {
    /// Returns the explanation of the first failure, and a line for each further one.
    pub(super) fn other_lines(&self) -> impl Iterator<Item = String> {
        self.explanation.iter().cloned().chain(self.other_reasons.iter().map(|reason| format!("also: {reason}")))
    }

    /// Returns `seed 2` or `seeds 1, 2, 3`.
    pub(super) fn label(&self) -> String {
        let seeds: Vec<_> = self.seeds.iter().map(u64::to_string).collect();
        format!("{} {}", if seeds.len() == 1 { "seed" } else { "seeds" }, seeds.join(", "))
    }
}

/// Returns the runs that did not pass. Neighbours that differ only in the seed are joined, because a failed build gives
/// all of them one reason.
pub(super) fn failed_runs(script: &ScriptMarks) -> Vec<FailedRuns<'_>> {
    let mut failures: Vec<FailedRuns<'_>> = Vec::new();
    for (seed, grade) in &script.runs {
        let seeds = vec![*seed];
        let runs = match grade {
            RunGrade::Passed => continue,
            RunGrade::Failed { reason, explanation, other_reasons, evidence } => {
                FailedRuns { seeds, reason: reason.clone(), explanation, other_reasons, evidence: evidence.as_deref() }
            }
            RunGrade::NotGraded { reason } => FailedRuns {
                seeds,
                reason: machine_failure(reason),
                explanation: &[],
                other_reasons: &[],
                evidence: None,
            },
        };
        match failures.last_mut() {
            Some(last) if last.reason == runs.reason && last.evidence == runs.evidence => last.seeds.push(*seed),
            _ => failures.push(runs),
        }
    }
    failures
}

/// Returns why a submission has no grade, or else why it lost its first points; `None` if it has all points.
pub(super) fn first_reason(marks: &SubmissionMarks) -> Option<String> {
    let cause = if marks.earned().is_some() { loss } else { missing_grade };
    let mut causes = marks.scripts.iter().filter_map(cause);
    let first = causes.next()?;
    Some(match causes.count() {
        0 => first,
        more => format!("{first} (and {})", counted(more as u64, "more script")),
    })
}

fn loss(script: &ScriptMarks) -> Option<String> {
    // A script that is worth nothing can fail without a loss.
    if script.points.0 == 0 {
        return None;
    }
    let first = failed_runs(script).into_iter().next()?;
    Some(format!("{} {}/{}: {}", script.name, script.passed(), script.runs.len(), first.reason))
}

fn missing_grade(script: &ScriptMarks) -> Option<String> {
    script.runs.iter().find_map(|(_, grade)| match grade {
        RunGrade::NotGraded { reason } => Some(format!("{}: {}", script.name, machine_failure(reason))),
        RunGrade::Passed | RunGrade::Failed { .. } => None,
    })
}

fn machine_failure(reason: &str) -> String {
    format!("a system error prevented grading: {reason}")
}

/// Returns `7 of 8 points`, or `no grade`.
pub(super) fn total(marks: &SubmissionMarks) -> String {
    marks.earned().map_or_else(|| NO_GRADE.to_owned(), |earned| format!("{earned} of {} points", marks.possible()))
}

/// Returns `2 of 3 seeds passed`.
pub(super) fn seeds_passed(script: &ScriptMarks) -> String {
    format!("{} of {} passed", script.passed(), counted(script.runs.len() as u64, "seed"))
}

/// Returns whether all runs of a script passed.
pub(super) fn has_passed(script: &ScriptMarks) -> bool {
    script.passed() == script.runs.len()
}

/// Returns `✓` if all runs passed, `?` if one was not graded, and else `✗`.
pub(super) fn sign(script: &ScriptMarks) -> char {
    match script.earned() {
        None => '?',
        Some(_) if has_passed(script) => '✓',
        Some(_) => '✗',
    }
}

/// Returns the scripts that head the columns of a table. All submissions have the scripts of the first.
pub(super) fn columns(book: &Gradebook) -> &[ScriptMarks] {
    book.submissions.first().map_or(&[], |first| &first.scripts)
}
