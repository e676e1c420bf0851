//! Finds the faults at calls that a failure needs. Mostly that is a single one.

use crate::action::Action;
use crate::action::intercept::InterceptAction;
use crate::plan::{Plan, PlanLine};
use crate::shrink::shrinker::Shrinker;
use crate::shrink::{Attempts, Counterexample, Rerun};
use crate::sweep::run::calls_of;

const MAX_ATTEMPTS: usize = 60;

impl Counterexample {
    /// Removes `intercept` lines, and the rounds that have none left.
    pub(crate) fn with_fewest_intercepts(&self, run: &Rerun<'_>) -> Self {
        let attempts = Attempts::new(&self.failure, run);
        if let Some(found) = self.without_faults(&attempts) {
            return found;
        }
        let fails = &|kept: &[usize]| !kept.is_empty() && attempts.fails(&with_intercepts(&self.plan, kept));
        let all: Vec<_> = (0..self.plan.lines.len()).filter(|index| is_intercept(&self.plan.lines[*index])).collect();
        let mut shrinker = Shrinker { items: all.clone(), fails, kept: 0, budget: self.budget(MAX_ATTEMPTS) };
        shrinker.repeat_steps(&[Shrinker::drop_items]);
        if shrinker.items == all {
            return self.clone();
        }
        let plan = with_intercepts(&self.plan, &shrinker.items);
        let mut failure = attempts.failure_of(&plan);
        failure.calls = calls_of(&plan);
        Self { plan, failure, ..*self }
    }

    /// Returns the same failure without any fault. The run without faults has passed, but it had at most two rounds.
    fn without_faults(&self, attempts: &Attempts<'_>) -> Option<Self> {
        let rounds = self.plan.actions().filter(|action| **action == Action::BeginPeriod).count();
        let plan: Plan = self.plan.lines.iter().filter(|line| !is_intercept(line)).cloned().collect();
        if rounds <= 2 || self.failure.calls.is_empty() || !attempts.fails(&plan) {
            return None;
        }
        let mut failure = self.failure.clone();
        failure.calls.clear();
        failure.text = format!("the script fails in round {rounds} even without faults\n{}", failure.text);
        Some(Self { plan, failure, ..*self })
    }

    /// Puts its `intercept` lines into words before the failure.
    pub(crate) fn describe_intercepts(&mut self) {
        let clauses: Vec<_> = self.plan.intercepts().map(clause_of).collect();
        if !clauses.is_empty() {
            self.failure.text = format!("the test fails if {}\n{}", clauses.join(", and "), self.failure.text);
        }
    }
}

fn is_intercept(line: &PlanLine) -> bool {
    matches!(line.action, Action::Intercept(_))
}

/// Returns a plan with only the `intercept` lines that have these indexes. The last round stays, because it has the failure.
fn with_intercepts(plan: &Plan, kept: &[usize]) -> Plan {
    let lines: Vec<_> = plan.lines.iter().enumerate().collect();
    let parts: Vec<_> = lines.chunk_by(|_, (_, next)| next.action != Action::BeginPeriod).collect();
    let mut result = Vec::new();
    for (number, part) in parts.iter().enumerate() {
        let is_setup_or_last = number == 0 || number == parts.len() - 1;
        if is_setup_or_last || part.iter().any(|(index, _)| kept.contains(index)) {
            let remaining = part.iter().filter(|(index, line)| !is_intercept(line) || kept.contains(index));
            result.extend(remaining.map(|(_, line)| (*line).clone()));
        }
    }
    result.into_iter().collect()
}

fn clause_of(action: &InterceptAction) -> String {
    let mut clause = action.fault.describe(&action.call.caller, &action.call.callee, &action.call.name, None);
    if action.nth > 1 {
        clause += &format!(" (occurrence {})", action.nth);
    }
    clause
}
