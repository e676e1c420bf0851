//! The four results that a check can have, and their counts.
//!
//! Invariants:
//! 1. A check holds only with [`Examined`], which cannot be built for zero observations.
//! 2. A violation becomes a failure, and an undecided check a gap. `conclusions.rs` sees to that.
//! 3. A check command that ends without a result is undecided. `execute` sees to that.

use std::collections::BTreeMap;

use splitbrain_core::base::counted;
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::gap::GapKind;
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wording::CommandFailure;

/// The result of a check. `V` describes a violation.
#[must_use = "a result counts only once it is passed to `Experiment::conclude`"]
pub enum CheckOutcome<V = CheckViolation> {
    /// The check examined something, and found no violation.
    Held(Examined),
    /// The check found a violation that no fault explains.
    Violated(V),
    /// The check could neither confirm nor rule out a violation.
    Undecided(UndecidedCause),
    /// The check makes no claim about this situation, for this reason.
    NotApplicable(String),
}

impl<V> CheckOutcome<V> {
    /// Returns the result of a check that found no violation in `count` things, each called `noun`. Without any, the
    /// check is undecided.
    pub fn held_for(count: usize, noun: &str) -> Self {
        if count == 0 {
            return Self::no_evidence(format!("there is no {noun} to check"));
        }
        Self::Held(Examined { description: counted(count as u64, noun), is_sufficient: true })
    }

    /// Replaces the description of what a check has examined, if it held.
    pub fn described_as(self, description: String) -> Self {
        match self {
            Self::Held(examined) => Self::Held(Examined { description, ..examined }),
            other => other,
        }
    }

    /// Marks the evidence as too weak to carry a search alone, for example because it is only about the network.
    pub fn insufficient(self) -> Self {
        match self {
            Self::Held(examined) => Self::Held(Examined { is_sufficient: false, ..examined }),
            other => other,
        }
    }

    /// Returns the result of a check that had nothing to examine.
    pub fn no_evidence(why: impl Into<String>) -> Self {
        Self::Undecided(UndecidedCause::new(GapKind::NoEvidence, why))
    }

    /// Returns the result of a check that could not rule out a violation.
    pub fn inconclusive(why: impl Into<String>) -> Self {
        Self::Undecided(UndecidedCause::new(GapKind::Inconclusive, why))
    }
}

/// What a check has examined. It is never nothing.
pub struct Examined {
    description: String,
    is_sufficient: bool,
}

impl Examined {
    pub fn description(&self) -> &str {
        &self.description
    }

    /// Returns whether this is evidence about the servers.
    pub fn is_sufficient(&self) -> bool {
        self.is_sufficient
    }
}

/// A violation, in one of the forms in which commands describe it.
pub enum CheckViolation {
    Command(CommandFailure),
    Problem(Box<Problem>),
    /// A violated property of the whole run.
    Property(RenderedViolation),
}

/// A violation in words. Each [`CheckViolation`] takes this form before it is reported.
pub struct RenderedViolation {
    pub kind: FailureKind,
    /// The message for people: one line, followed by indented evidence.
    pub text: String,
    /// The text that never changes. It gives the identifier, and after `!` it goes into the transcript.
    pub frozen: String,
    /// The problems that the message describes.
    pub problems: Vec<Problem>,
}

/// Why a check is undecided.
pub struct UndecidedCause {
    pub kind: GapKind,
    pub text: String,
    pub(super) visibility: Visibility,
}

/// Where the cause of an undecided check appears.
pub(super) enum Visibility {
    Reports,
    /// Also in the transcript, which omits the remedy.
    Transcript {
        remedy: &'static str,
    },
}

impl UndecidedCause {
    /// Creates a cause that changes no transcript.
    pub fn new(kind: GapKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), visibility: Visibility::Reports }
    }

    /// Makes the cause an event of the run. Its text is then frozen.
    pub fn in_transcript(self, remedy: &'static str) -> Self {
        Self { visibility: Visibility::Transcript { remedy }, ..self }
    }
}

/// The results of the checks of a run.
#[derive(Debug, Default)]
pub struct CheckLog {
    counts: CheckCounts,
    /// For each check that `verify all` has skipped, the first reason.
    omissions: BTreeMap<&'static str, String>,
    results: u64,
    judgments: u64,
}

impl CheckLog {
    pub fn counts(&self) -> &CheckCounts {
        &self.counts
    }

    pub fn omissions(&self) -> &BTreeMap<&'static str, String> {
        &self.omissions
    }

    /// Returns the number of all results, including those of checks after `!`.
    pub fn results(&self) -> u64 {
        self.results
    }

    /// Returns how often a check has decided with evidence about the servers.
    pub fn judgments(&self) -> u64 {
        self.judgments
    }

    pub(super) fn note_result(&mut self) {
        self.results += 1;
    }

    /// Remembers why a check was skipped that the script does not name, so that the user can be told.
    pub fn note_omission(&mut self, name: &'static str, reason: &str) {
        self.omissions.entry(name).or_insert_with(|| reason.to_owned());
    }

    pub(super) fn count(&mut self, name: &str, outcome: &CheckOutcome) {
        match outcome {
            CheckOutcome::Held(examined) => {
                self.counts.held += 1;
                self.judgments += u64::from(examined.is_sufficient);
            }
            CheckOutcome::Violated(_) => {
                self.counts.violated += 1;
                self.judgments += 1;
            }
            CheckOutcome::Undecided(_) => self.counts.undecided += 1,
            CheckOutcome::NotApplicable(_) => *self.counts.skipped.entry(name.to_owned()).or_default() += 1,
        }
    }
}

impl From<CommandFailure> for CheckOutcome {
    fn from(failure: CommandFailure) -> Self {
        Self::Violated(CheckViolation::Command(failure))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_of_nothing_cannot_hold() {
        let outcome = CheckOutcome::<()>::held_for(0, "server").described_as("all is well".to_owned());
        assert!(matches!(outcome, CheckOutcome::Undecided(UndecidedCause { kind: GapKind::NoEvidence, .. })));
    }

    #[test]
    fn only_sufficient_evidence_is_a_judgment() {
        let mut log = CheckLog::default();
        log.count("messages", &CheckOutcome::held_for(3, "message").insufficient());
        log.count("leaders", &CheckOutcome::NotApplicable("no leader".to_owned()));
        log.count("durable", &CheckOutcome::no_evidence("no write"));
        assert_eq!(log.judgments(), 0);
        log.count("expect", &CheckOutcome::held_for(1, "server"));
        assert_eq!(log.judgments(), 1);
        assert_eq!(log.counts().to_string(), "2 checks held, 1 undecided, 1 skipped (leaders)");
    }
}
