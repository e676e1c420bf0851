//! Shrinks a plan that fails, until no line, option or digit can be taken away.
//!
//! A shorter plan counts if it has a failure of the same identity. It must still pass with correct servers: so plans of
//! state machines keep `verify all`, which leaves out what it cannot check, and plans of programs heal their faults.

#[cfg(feature = "processes")]
pub mod calls;
mod machines;
mod program;
pub mod repeat;
pub mod shrinker;
mod simplification;
mod stalls;

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::plan::Plan;
use crate::run::failure::{FailureCause, ScheduleFailure};

/// How many shorter plans are tried at most if each run lasts until it reaches a limit.
const MAX_ATTEMPTS_AT_LIMIT: usize = 30;

/// A function that executes a plan, and returns its failure.
pub type Rerun<'r> = dyn Fn(&Plan) -> Option<ScheduleFailure> + 'r;

/// A [`ScheduleFailure`], and the plan that reproduces it.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The seed that has generated the plan.
    pub seed: u64,
    /// The plan, at least up to its failure.
    pub plan: Plan,
    /// What is wrong with its run.
    pub failure: ScheduleFailure,
    /// Whether a program ran in real time, so that the plan may not fail again.
    pub uses_wall_clock: bool,
}

impl Counterexample {
    /// Returns a counterexample in virtual time.
    #[must_use]
    pub fn new(seed: u64, plan: Plan, failure: ScheduleFailure) -> Self {
        Self { seed, plan, failure, uses_wall_clock: false }
    }

    fn budget(&self, usual: usize) -> usize {
        if self.failure.cause == FailureCause::Limit { MAX_ATTEMPTS_AT_LIMIT } else { usual }
    }
}

/// Runs shorter plans, and caches the results: none is run twice, and after the deadline none can be run again.
struct Attempts<'a> {
    original: &'a ScheduleFailure,
    run: &'a Rerun<'a>,
    by_script: RefCell<BTreeMap<String, Option<ScheduleFailure>>>,
}

impl<'a> Attempts<'a> {
    fn new(original: &'a ScheduleFailure, run: &'a Rerun<'a>) -> Self {
        Self { original, run, by_script: RefCell::default() }
    }

    /// Returns whether a plan fails as the original does.
    fn fails(&self, plan: &Plan) -> bool {
        let mut by_script = self.by_script.borrow_mut();
        let failure = by_script.entry(plan.to_string()).or_insert_with(|| (self.run)(plan));
        failure.as_ref().is_some_and(|failure| failure.is_like(self.original))
    }

    /// Returns the failure of the shortest plan, which is the original one unless that plan was tried.
    fn failure_of(self, plan: &Plan) -> ScheduleFailure {
        match self.by_script.take().remove(&plan.to_string()) {
            Some(Some(failure)) => failure,
            Some(None) | None => self.original.clone(),
        }
    }
}
