//! Groups the cases that fail in the same way, so that a report explains a typo in a matrix, or a server that does not
//! start, once.
//!
//! Deliberately missing: reports for programs. JSON and JUnit have every case in full.

use std::path::{Path, PathBuf};

use splitbrain_core::base::counted;

use crate::difference::visible;
use crate::outcome::{CaseOutcome, CaseStatus};
use crate::report::description::{Detail, details};

/// The most further cases that are named under a failure.
const CASES_NAMED: usize = 3;
/// The most earlier failures that a new one is compared with.
const MAX_GROUPS_COMPARED: usize = 200;

/// Failures in the order of their cases. `T` is what a report shows of the first case of each group.
#[derive(Default)]
pub(super) struct FailureGroups<T>(Vec<FailureGroup<T>>);

struct FailureGroup<T> {
    symptoms: Symptoms,
    script: PathBuf,
    first: T,
    /// The further cases. Those of the same script have only their values and protocols.
    others: Vec<String>,
}

/// All that a report says about a failure, except for its commands and its place in its script.
#[derive(PartialEq, Eq)]
struct Symptoms {
    status: CaseStatus,
    /// The details have only the beginning and the end of a long output.
    stderr: String,
    details: Vec<Detail>,
}

impl Symptoms {
    fn of(outcome: &CaseOutcome) -> Self {
        let CaseOutcome { case, status, stderr, .. } = outcome;
        // Each script has its own golden files and errors, and each must be corrected at its own line.
        let is_of_servers =
            matches!(status, CaseStatus::Failed | CaseStatus::NodeFault) && outcome.differences.is_empty();
        let general = |text: &str| if is_of_servers { without_place(text, &case.script) } else { text.to_owned() };
        let generalize = |detail| match detail {
            Detail::Output(lines) => Detail::Output(lines.iter().map(|line| general(line)).collect()),
            Detail::Sentence(sentence) => Detail::Sentence(general(&sentence)),
            difference @ Detail::Difference(_) => difference,
        };
        Self {
            status: *status,
            stderr: general(stderr),
            details: details(outcome).into_iter().map(generalize).collect(),
        }
    }
}

/// Removes each `SCRIPT:LINE` from a text.
fn without_place(text: &str, script: &Path) -> String {
    let place = format!("{}:", script.display());
    let mut parts = text.split(&place);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + part.trim_start_matches(|c: char| c.is_ascii_digit()))
}

impl<T> FailureGroups<T> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a case to the group of an equal failure, and returns what is shown of that. `None` if there is none.
    pub(super) fn join(&mut self, outcome: &CaseOutcome) -> Option<&T> {
        let symptoms = Symptoms::of(outcome);
        let group = self.0.iter_mut().rev().take(MAX_GROUPS_COMPARED).find(|group| group.symptoms == symptoms)?;
        let case = &outcome.case;
        let name = if case.script == group.script { case.variant() } else { case.shown() };
        group.others.push(visible(name.trim_start()));
        Some(&group.first)
    }

    /// Begins a group with this case.
    pub(super) fn begin(&mut self, outcome: &CaseOutcome, first: T) {
        let script = outcome.case.script.clone();
        self.0.push(FailureGroup { symptoms: Symptoms::of(outcome), script, first, others: Vec::new() });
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
