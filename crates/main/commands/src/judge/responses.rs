//! Judges the responses to clients that no command of the script has checked.

use std::cell::Cell;
use std::collections::BTreeMap;

use splitbrain_checker::consistency::{Budget, Guarantee, HistoryVerdict, ORDERED, Question, judge, judge_sessions};
use splitbrain_checker::history::Call;
use splitbrain_core::base::Verdict;
use splitbrain_core::store::Operation;
use splitbrain_orchestrator::ServerProgram;
use splitbrain_protocols::Consistency;

/// The number of checks of the time limit after which the search is given up. The search makes one check for several
/// thousand steps, so this is about 100,000 steps, and the same on every machine.
const MAX_BUDGET_CHECKS: u32 = 25;
/// The memory that the search may use, in bytes.
const BYTES: usize = 1 << 26;

/// A command or a typed line, which may have written what the history does not show.
#[derive(Clone, Copy, Debug)]
pub struct OtherWriter {
    /// The position in the history at which it began.
    pub position: u64,
    pub line: usize,
    pub is_optional: bool,
    /// Whether it may still write after its line has ended.
    pub outlasts_line: bool,
}

/// A property of the responses to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseCheck {
    Linearizable,
    Ordered,
    Sequential,
    Sessions,
}

impl ResponseCheck {
    /// Returns the check that servers with this program must pass.
    pub fn promised_by(program: &ServerProgram) -> Self {
        match program.consistency() {
            Consistency::Consensus if program.has_stale_reads() => Self::Ordered,
            Consistency::Consensus => Self::Linearizable,
            Consistency::Eventual => Self::Sessions,
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        [Self::Linearizable, Self::Ordered, Self::Sequential, Self::Sessions]
            .into_iter()
            .find(|check| check.name() == name)
    }

    /// Returns the word that follows `verify`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Ordered => ORDERED,
            Self::Sequential => "sequential",
            Self::Sessions => "sessions",
        }
    }

    /// Returns what a search for an order of the operations must find. Sessions need no such search.
    pub const fn guarantee(self) -> Guarantee {
        match self {
            Self::Linearizable | Self::Sessions => Guarantee::Linearizable,
            Self::Ordered => Guarantee::Ordered,
            Self::Sequential => Guarantee::Sequential,
        }
    }

    /// Returns the forbidden responses, if there are any. A violation that takes long to find is not found.
    /// `has_other_writers` says whether the history may lack writes.
    pub fn find_violation(self, calls: &[Call], has_other_writers: bool) -> Option<HistoryVerdict> {
        let is_violation = |judged: &HistoryVerdict| judged.verdict == Verdict::Failed;
        if self == Self::Sessions {
            return Some(judge_sessions(&with_known_order(calls))).filter(is_violation);
        }
        let mut keys = by_key(calls);
        keys.retain(|calls| !has_foreign_value(calls, has_other_writers));
        // Each key has a budget of its own, so that a hard one hides no other.
        keys.iter().map(|calls| judge_within_budget(calls, self.guarantee())).find(is_violation)
    }
}

/// Returns the operations whose order the servers can keep. Without stamps, nothing tells a server what a client has done
/// at another one, so only the keys that each client has used at a single server remain.
fn with_known_order(calls: &[Call]) -> Vec<Call> {
    if calls.iter().any(|call| call.stamp().is_some()) {
        return calls.to_vec();
    }
    let has_one_server_per_client = |calls: &Vec<Call>| {
        let mut servers = BTreeMap::new();
        calls
            .iter()
            .all(|call| call.server.is_none_or(|server| *servers.entry(call.client).or_insert(server) == server))
    };
    let mut kept: Vec<_> = by_key(calls).into_iter().filter(has_one_server_per_client).flatten().collect();
    kept.sort_by_key(|call| call.begun);
    kept
}

/// Returns the operations of each key, in their order.
pub fn by_key(calls: &[Call]) -> Vec<Vec<Call>> {
    let mut keys: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for call in calls {
        keys.entry(call.operation().key()).or_default().push(call.clone());
    }
    keys.into_values().collect()
}

/// Returns whether a key has had a value that the history does not explain, and need not: one from before the run, or
/// one from another writer.
fn has_foreign_value(calls: &[Call], has_other_writers: bool) -> bool {
    // Values of refused writes count as written: whether such a value may be read is for the checker to decide.
    let mut first_writes = BTreeMap::new();
    for call in calls {
        if let Some(value) = call.written() {
            first_writes.entry(value).or_insert(call.begun);
        }
    }
    let overwritten_at = calls.iter().filter(|call| call.written().is_some()).filter_map(Call::succeeded).min();
    calls.iter().any(|call| {
        let seen = match call.operation() {
            Operation::Cas { from, .. } => call.succeeded().map(|_| from),
            Operation::Get { .. } | Operation::Put { .. } => call.found(),
        };
        let is_unwritten = |value| first_writes.get(value).is_none_or(|begun| Some(*begun) > call.ended);
        let may_be_foreign = has_other_writers || overwritten_at.is_none_or(|at| call.begun < at);
        may_be_foreign && seen.is_some_and(is_unwritten)
    })
}

fn judge_within_budget(calls: &[Call], guarantee: Guarantee) -> HistoryVerdict {
    let budget_checks = Cell::new(0);
    let is_over = || {
        budget_checks.set(budget_checks.get() + 1);
        budget_checks.get() > MAX_BUDGET_CHECKS
    };
    let judged =
        judge(calls, &Question { guarantee, ..Question::default() }, &Budget { bytes: BYTES, is_over: &is_over });
    judged.expect("all of these are operations on keys")
}
