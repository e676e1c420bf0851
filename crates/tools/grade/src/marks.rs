//! The marks of a course: what came of each run, and the points that follow from that.
//!
//! Marks have no time of day and no path of the machine, so equal runs give equal reports.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{NodeName, counted, decimal};
use splitbrain_core::finding::Finding;
use splitbrain_diagram::visible;
use splitbrain_golden::Basis;

/// The names of the script and of the page in the evidence of a run that has failed.
pub(super) const SCRIPT_FILE: &str = "script.txt";
pub(super) const PAGE_FILE: &str = "run.html";

/// The marks of all submissions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gradebook {
    /// The submissions, in the order of the command line.
    pub submissions: Vec<SubmissionMarks>,
}

/// The marks of one submission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubmissionMarks {
    /// The name of the submission's directory.
    pub name: String,
    /// The scripts, in the order of their names. All submissions have the same ones.
    pub scripts: Vec<ScriptMarks>,
}

/// The marks of one submission for one script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptMarks {
    /// The path of the script below the directory of scripts, without its ending.
    pub name: String,
    /// The points that the script is worth. Each seed has an equal part of them.
    pub points: Points,
    /// Whether the runs had `--time shims`.
    pub uses_shims: bool,
    /// The result for each seed, in ascending order. There is at least one.
    pub runs: Vec<(u64, RunGrade)>,
    /// The [services](RunResult::services) of all runs.
    pub services: BTreeSet<NodeName>,
    /// The [gaps](RunResult::gaps) of all runs.
    pub gaps: BTreeSet<Finding>,
    /// What the runs that passed have examined.
    pub basis: Basis,
}

/// The grade of a run, and what the teacher should know besides.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RunResult {
    #[serde(flatten)]
    pub grade: RunGrade,
    /// The built-in services that do what the script tests, and that the program used without its permission.
    pub services: BTreeSet<NodeName>,
    /// What a run without a failure could not test.
    #[serde(default)]
    pub gaps: Vec<Finding>,
    /// What the points rest on. Empty unless the run passed: how far a run gets before a limit depends on the machine.
    pub basis: Basis,
}

impl From<RunGrade> for RunResult {
    fn from(grade: RunGrade) -> Self {
        Self { grade, services: BTreeSet::new(), gaps: Vec::new(), basis: Basis::default() }
    }
}

/// What came of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "snake_case")]
pub enum RunGrade {
    /// The run earns its points.
    Passed,
    /// The run earns nothing.
    Failed {
        /// The first thing that went wrong, in one line for the student.
        reason: String,
        /// What may have caused it, line by line, as `master` explains a failure.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        explanation: Vec<String>,
        /// The further failures of the run, each in one line.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        other_reasons: Vec<String>,
        /// The directory with the script, the page and the logs of the run, below that of the submission's results.
        /// `None` if nothing ran, as after a build that failed.
        evidence: Option<PathBuf>,
    },
    /// The machine has failed, and not the submission. A submission with such a run has no grade.
    NotGraded {
        /// What has failed, in one line.
        reason: String,
    },
}

/// A number of points, in millionths. It is written with at most two decimal places.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Points(pub u64);

impl Points {
    /// The number of decimal places that are kept.
    pub const PLACES: usize = 6;
    /// One point.
    pub const ONE: Self = Self(1_000_000);
}

impl fmt::Display for Points {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        const HUNDREDTH: u64 = Points::ONE.0 / 100;
        formatter.pad(&decimal((self.0 + HUNDREDTH / 2) / HUNDREDTH, 2))
    }
}

impl Gradebook {
    /// Returns what all points rest on: `based on: 12 checks held; 0 golden files compared; 6 of 8 runs passed`.
    #[must_use]
    pub fn basis_line(&self) -> String {
        let mut basis = Basis::default();
        let mut passed = 0;
        let mut runs = 0;
        for script in self.submissions.iter().flat_map(|marks| &marks.scripts) {
            basis.add(&script.basis);
            passed += script.passed();
            runs += script.runs.len() as u64;
        }
        format!("based on: {basis}; {passed} of {} passed", counted(runs, "run"))
    }

    /// Returns the gaps of all submissions.
    pub fn gaps(&self) -> impl Iterator<Item = &Finding> {
        self.submissions.iter().flat_map(|marks| &marks.scripts).flat_map(|script| &script.gaps)
    }

    /// Returns a line for each script and code of a gap. One that most submissions have points to the script.
    #[must_use]
    pub fn gap_lines(&self) -> Vec<String> {
        let mut groups = BTreeMap::new();
        for marks in &self.submissions {
            for script in &marks.scripts {
                for gap in &script.gaps {
                    let group = groups.entry((&script.name, gap.code, gap.severity));
                    let (_, _, names) = group.or_insert((gap, &marks.name, BTreeSet::new()));
                    names.insert(&marks.name);
                }
            }
        }
        let mut lines = Vec::new();
        for ((script, ..), (gap, first, names)) in groups {
            let others = match names.len() as u64 - 1 {
                0 => String::new(),
                more => format!(" and {}", counted(more, "other")),
            };
            lines.push(visible(&gap.in_script(format_args!("{script} ({first}{others})"))));
        }
        lines
    }
}

impl ScriptMarks {
    /// Returns what the points rest on, or `None` if no run passed.
    pub(super) fn basis_line(&self) -> Option<String> {
        (self.passed() > 0).then(|| format!("based on: {}", self.basis))
    }

    /// Returns a line for each warning.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.gaps.iter().filter(|gap| !gap.is_undecided()).map(|gap| format!("warning: {gap}"))
    }

    /// Returns the number of runs that passed.
    #[must_use]
    pub fn passed(&self) -> usize {
        self.runs.iter().filter(|(_, grade)| *grade == RunGrade::Passed).count()
    }

    /// Returns the points that the runs have earned; `None` if one of them was not graded.
    #[must_use]
    pub fn earned(&self) -> Option<Points> {
        let is_graded = self.runs.iter().all(|(_, grade)| !matches!(grade, RunGrade::NotGraded { .. }));
        is_graded.then(|| Points(self.points.0 * self.passed() as u64 / self.runs.len() as u64))
    }
}

impl SubmissionMarks {
    /// Returns the points that all scripts are worth.
    #[must_use]
    pub fn possible(&self) -> Points {
        Points(self.scripts.iter().map(|script| script.points.0).sum())
    }

    /// Returns the points that the submission has earned; `None` if it has no grade.
    #[must_use]
    pub fn earned(&self) -> Option<Points> {
        self.scripts.iter().map(|script| Some(script.earned()?.0)).sum::<Option<u64>>().map(Points)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_points_are_rounded_only_when_they_are_written() {
        let failed = RunGrade::Failed {
            reason: String::new(),
            explanation: Vec::new(),
            other_reasons: Vec::new(),
            evidence: None,
        };
        let runs = vec![(1, RunGrade::Passed), (2, failed.clone()), (3, failed)];
        let third = ScriptMarks {
            name: String::new(),
            points: Points::ONE,
            runs,
            uses_shims: false,
            services: BTreeSet::new(),
            gaps: BTreeSet::new(),
            basis: Basis::default(),
        };
        let mut marks = SubmissionMarks { name: String::new(), scripts: vec![third; 3] };
        assert_eq!(
            [marks.scripts[0].earned(), marks.earned()].map(|points| points.unwrap().to_string()),
            ["0.33", "1"]
        );
        marks.scripts[1].runs[0].1 = RunGrade::NotGraded { reason: String::new() };
        assert_eq!((marks.earned(), marks.possible().to_string()), (None, "3".to_owned()));
    }
}
