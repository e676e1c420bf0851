//! Finds the faults at calls that a failure needs. Mostly that is a single one.

use crate::action::Action;
use crate::plan::Plan;
use crate::shrink::shrinker::Shrinker;
use crate::shrink::{Attempts, Counterexample, Rerun};

const MAX_ATTEMPTS: usize = 60;

impl Counterexample {
    /// Removes `intercept` lines, and puts those that remain into words before the failure.
    pub(crate) fn with_fewest_intercepts(&self, run: &Rerun<'_>) -> Self {
        let is_intercept = |action: &Action| matches!(action, Action::Intercept(_));
        let plan_with = |kept: &[Action]| -> Plan {
            self.plan
                .lines
                .iter()
                .filter(|line| !is_intercept(&line.action) || kept.contains(&line.action))
                .cloned()
                .collect()
        };
        let attempts = Attempts::new(&self.failure, run);
        // The run without faults has passed.
        let fails = &|kept: &[Action]| !kept.is_empty() && attempts.fails(&plan_with(kept));
        let items = self.plan.actions().filter(|action| is_intercept(action)).cloned().collect();
        let mut shrinker = Shrinker { items, fails, kept: 0, budget: self.budget(MAX_ATTEMPTS) };
        shrinker.repeat_steps(&[Shrinker::drop_lines]);
        let plan = plan_with(&shrinker.items);
        let mut failure = attempts.failure_of(&plan);
        let clauses: Vec<_> = plan.actions().filter_map(clause_of).collect();
        if !clauses.is_empty() {
            failure.text = format!("the test fails if {}\n{}", clauses.join(", and "), failure.text);
        }
        Self { plan, failure, ..*self }
    }
}

fn clause_of(action: &Action) -> Option<String> {
    let Action::Intercept(action) = action else { return None };
    let mut clause = action.fault.describe(&action.call.caller, &action.call.callee, &action.call.name, None);
    if action.nth > 1 {
        clause += &format!(" (occurrence {})", action.nth);
    }
    Some(clause)
}
