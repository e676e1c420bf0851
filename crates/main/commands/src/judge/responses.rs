//! Judges the responses to clients that no command of the script has checked.

use std::cell::Cell;
use std::collections::BTreeSet;

use splitbrain_checker::consistency::{Budget, Guarantee, HistoryVerdict, Question, judge, judge_sessions};
use splitbrain_checker::history::Call;
use splitbrain_core::base::Verdict;
use splitbrain_core::store::Operation;
use splitbrain_protocols::Consistency;

/// The number of checks of the time limit after which the search is given up. The search makes one check for several
/// thousand steps, so this is about 100,000 steps, and the same on every machine.
const MAX_BUDGET_CHECKS: u32 = 25;
/// The memory that the search may use, in bytes.
const BYTES: usize = 1 << 26;

/// A property of the responses to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseCheck {
    Linearizable,
    Sequential,
    Sessions,
}

impl ResponseCheck {
    /// Returns the check that servers with this consistency model must pass.
    pub fn promised_by(consistency: Consistency) -> Self {
        match consistency {
            Consistency::Consensus => Self::Linearizable,
            Consistency::Eventual => Self::Sessions,
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        [Self::Linearizable, Self::Sequential, Self::Sessions].into_iter().find(|check| check.name() == name)
    }

    /// Returns the word that follows `verify`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Sequential => "sequential",
            Self::Sessions => "sessions",
        }
    }

    /// Returns the forbidden responses, if there are any. A violation that takes long to find is not found.
    pub fn find_violation(self, calls: &[Call]) -> Option<HistoryVerdict> {
        let judged = match self {
            Self::Linearizable => check_own_keys(calls, Guarantee::Linearizable),
            Self::Sequential => check_own_keys(calls, Guarantee::Sequential),
            Self::Sessions => judge_sessions(calls),
        };
        (judged.verdict == Verdict::Failed).then_some(judged)
    }
}

/// Judges only keys whose values were all written in this run. A user's server may have values from before.
fn check_own_keys(calls: &[Call], guarantee: Guarantee) -> HistoryVerdict {
    // Values of refused writes count as written: whether such a value may be read is for the checker to decide.
    let written: BTreeSet<_> =
        calls.iter().filter_map(|call| Some((call.operation().key(), call.written()?))).collect();
    let is_foreign = |call: &&Call| {
        let seen = match call.operation() {
            Operation::Cas { from, .. } => call.succeeded().map(|_| from),
            _ => call.found(),
        };
        seen.is_some_and(|value| !written.contains(&(call.operation().key(), value)))
    };
    let foreign: BTreeSet<_> = calls.iter().filter(is_foreign).map(|call| call.operation().key()).collect();
    let own: Vec<_> = calls.iter().filter(|call| !foreign.contains(call.operation().key())).cloned().collect();
    let budget_checks = Cell::new(0);
    let is_over = || {
        budget_checks.set(budget_checks.get() + 1);
        budget_checks.get() > MAX_BUDGET_CHECKS
    };
    let judged =
        judge(&own, &Question { guarantee, ..Question::default() }, &Budget { bytes: BYTES, is_over: &is_over });
    judged.expect("all of these are operations on keys")
}
