//! The four results that a check can have.
//!
//! Invariants:
//! 1. A check holds only with [`Examined`], which cannot be built for zero observations.
//! 2. A violation becomes a failure, and an undecided check a gap. `state/conclusions.rs` sees to that.
//! 3. A check command that ends without a result is undecided. `execute` sees to that.

use splitbrain_core::base::counted;
use splitbrain_core::finding::{Code, Finding, GapKind};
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
    /// A violation with its evidence.
    Property(RenderedViolation),
}

/// A violation in words. Each [`CheckViolation`] takes this form before it is reported.
pub struct RenderedViolation {
    pub kind: FailureKind,
    pub finding: Finding,
    /// The problems that the message describes.
    pub problems: Vec<Problem>,
}

/// Why a check is undecided.
pub struct UndecidedCause {
    pub kind: GapKind,
    pub text: String,
    /// Empty if the text has one.
    pub remedy: &'static str,
}

impl UndecidedCause {
    pub fn new(kind: GapKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), remedy: "" }
    }

    pub fn with_remedy(self, remedy: &'static str) -> Self {
        Self { remedy, ..self }
    }

    /// Returns the gap of the check `name`.
    pub fn into_finding(self, name: &str) -> Finding {
        let code = match self.kind {
            GapKind::NoEvidence => Code::NoEvidence,
            GapKind::TruncatedOutput => Code::TruncatedState,
            _ => Code::Inconclusive,
        };
        Finding::new(code, self.text).about(name).with_details(self.remedy)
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
}
