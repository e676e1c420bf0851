//! Groups the cases of a script that fail in the same way, so that a report explains a typo in a matrix once.
//!
//! Deliberately missing: reports for programs. JSON and JUnit have every case in full.

use std::path::PathBuf;

use splitbrain_core::base::counted;

use crate::difference::visible;
use crate::outcome::{CaseOutcome, CaseStatus};
use crate::report::description::{Detail, details};

/// The most further cases that are named under a failure.
const CASES_NAMED: usize = 3;

/// Failures in the order of their cases. `T` is what a report shows of the first case of each group.
#[derive(Default)]
pub(super) struct FailureGroups<T>(Vec<FailureGroup<T>>);

struct FailureGroup<T> {
    symptoms: Symptoms,
    first: T,
    /// The values and protocols of the further cases.
    others: Vec<String>,
}

/// All that a report says about a failure, except for its commands.
#[derive(PartialEq, Eq)]
struct Symptoms {
    script: PathBuf,
    status: CaseStatus,
    /// The details have only the beginning and the end of a long output.
    stderr: String,
    details: Vec<Detail>,
}

impl Symptoms {
    fn of(outcome: &CaseOutcome) -> Self {
        let CaseOutcome { case, status, stderr, .. } = outcome;
        Self { script: case.script.clone(), status: *status, stderr: stderr.clone(), details: details(outcome) }
    }
}

impl<T> FailureGroups<T> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a case to the group of an equal failure, and returns what is shown of that. `None` if there is none.
    pub(super) fn join(&mut self, outcome: &CaseOutcome) -> Option<&T> {
        let symptoms = Symptoms::of(outcome);
        // The cases of a script follow each other.
        let mut of_script = self.0.iter_mut().rev().take_while(|group| group.symptoms.script == symptoms.script);
        let group = of_script.find(|group| group.symptoms == symptoms)?;
        group.others.push(visible(outcome.case.variant().trim_start()));
        Some(&group.first)
    }

    /// Begins a group with this case.
    pub(super) fn begin(&mut self, outcome: &CaseOutcome, first: T) {
        self.0.push(FailureGroup { symptoms: Symptoms::of(outcome), first, others: Vec::new() });
    }

    /// Removes all groups. Returns what is shown of each, with a sentence on its further cases if it has any.
    pub(super) fn take(&mut self) -> Vec<(T, Option<String>)> {
        self.0.drain(..).map(|group| (group.first, in_words(&group.others))).collect()
    }
}

/// Returns `the same in 5 more cases: (n=2), (n=3), (n=4), …`.
fn in_words(others: &[String]) -> Option<String> {
    if others.is_empty() {
        return None;
    }
    let named = others[..others.len().min(CASES_NAMED)].join(", ");
    let rest = if others.len() > CASES_NAMED { ", …" } else { "" };
    Some(format!("the same in {}: {named}{rest}", counted(others.len() as u64, "more case")))
}
