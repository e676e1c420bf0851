//! What a search returns to users of the library: a [`Counterexample`] without the state that only a search needs.

use std::fmt::{self, Display, Formatter};

use splitbrain_core::finding::Code;
use splitbrain_diagram::{Drawing, DrawingSource};

use crate::run::failure::ScheduleFailure;
use crate::shrink::Counterexample;

/// What is wrong with a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// What is broken: the name of a check or of an invariant, `node-fault`, `panic`, `limit-reached`, or the code of
    /// another failure with its operands. Two runs with failures of the same kind probably fail for the same reason.
    pub kind: String,
    /// The evidence. It may have several lines.
    pub text: String,
}

impl Flaw {
    #[doc(hidden)]
    pub fn is_panic(&self) -> bool {
        self.kind == Code::Panic.name()
    }
}

#[doc(hidden)]
impl From<ScheduleFailure> for Flaw {
    fn from(ScheduleFailure { kind, text, .. }: ScheduleFailure) -> Self {
        Self { kind, text }
    }
}

/// A schedule that failed. Displayed, it is its seed, its failure and its script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailingSchedule {
    /// The seed of the schedule.
    pub seed: u64,
    /// The script of the schedule.
    pub script: String,
    /// What is wrong with its run.
    pub flaw: Flaw,
    #[doc(hidden)]
    pub source: DrawingSource,
}

impl FailingSchedule {
    /// Runs the script again, on the servers that it failed with, and draws the run.
    #[must_use]
    pub fn drawing(&self) -> Drawing {
        self.source.draw()
    }
}

impl Display for FailingSchedule {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}: {}\n\n{}", self.seed, self.flaw.text, self.script)
    }
}

#[doc(hidden)]
impl From<Counterexample> for FailingSchedule {
    fn from(Counterexample { seed, plan, failure, .. }: Counterexample) -> Self {
        Self { seed, script: plan.to_string(), flaw: failure.into(), source: DrawingSource::default() }
    }
}
