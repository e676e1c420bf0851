//! `lin-kv`: every key is a linearizable register.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use splitbrain_core::base::Rng;
use splitbrain_core::base::user_json::with_plain_literals;
use splitbrain_core::finding::Code;
use splitbrain_core::trace::Problem;

use crate::consistency::{Budget, Explanation, ModelName, explanation, impossible_answer, without_stale_reads};
use crate::history::{Call, CallOutcome};
use crate::workload::other_requests::OtherRequests;
use crate::workload::{Workload, WorkloadKind, WorkloadOptions, WorkloadReport};

pub(super) const LIN_KV: WorkloadKind = WorkloadKind {
    name: "lin-kv",
    summary: "reads, writes and compare-and-set operations on keys must be linearizable",
    make: |options| {
        let WorkloadOptions { first_number: first_key, has_cas, has_stale_reads, .. } = *options;
        Box::new(Registers { first_key, has_cas, has_stale_reads, asked: 0, others: OtherRequests::default() })
    },
};

/// How many requests go to one key before the next key is used. Checking a key takes long if it has many operations.
const REQUESTS_PER_KEY: u64 = 60;
/// How many bytes the search for an order may remember for each key.
const SEARCH_BYTES: usize = 64 * 1024 * 1024;
/// Values are below this number, so that different requests often write the same value.
const VALUES: u64 = 5;

struct Registers {
    first_key: u64,
    has_cas: bool,
    has_stale_reads: bool,
    asked: u64,
    /// The requests of other clients for these keys.
    others: OtherRequests,
}

impl Workload for Registers {
    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        let key = self.first_key + self.asked / REQUESTS_PER_KEY;
        self.asked += 1;
        let choices = if self.has_cas { 4 } else { 3 };
        match rng.below(choices) {
            0 | 1 => json!({"type": "read", "key": key}),
            2 => json!({"type": "write", "key": key, "value": rng.below(VALUES)}),
            _ => json!({"type": "cas", "key": key, "from": rng.below(VALUES), "to": rng.below(VALUES)}),
        }
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        let keys = self.asked.div_ceil(REQUESTS_PER_KEY).max(1);
        // Each round reads one of the keys that were used.
        if u64::from(round) >= keys {
            return None;
        }
        Some(json!({"type": "read", "key": self.first_key + u64::from(round)}))
    }

    fn note_others(&mut self, others: &[Call]) {
        self.others = other_requests(others, self.first_key);
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        check_keys(operations, &self.others, self.has_stale_reads, last_operations)
    }
}

/// Classifies the requests of other clients for the keys from `first_key` on.
pub(super) fn other_requests(others: &[Call], first_key: u64) -> OtherRequests {
    let is_alike = |call: &Call| match call.kind() {
        "cas" => true,
        "write" => !call.body()["value"].is_null(),
        _ => false,
    };
    OtherRequests::of(others, first_key, is_alike)
}

/// Selects, from all calls on a key, those that explain an invalid result. The call with that result comes last.
type PickEvidence = for<'c> fn(&[&'c Call], &'c Call) -> Vec<&'c Call>;

/// Checks that the operations on each key are linearizable, apart from the reads that may be stale.
pub(super) fn check_keys(
    operations: &[Call],
    others: &OtherRequests,
    has_stale_reads: bool,
    evidence: PickEvidence,
) -> WorkloadReport {
    let mut report = WorkloadReport::default();
    let mut keys: BTreeMap<u64, Vec<&Call>> = BTreeMap::new();
    for operation in others.alike.iter().chain(operations) {
        let key = operation.body()["key"].as_u64().unwrap_or_default();
        keys.entry(key).or_default().push(operation);
    }
    for (key, operations) in keys {
        let mut registers: Vec<_> = operations.iter().filter_map(|call| Some(call.on_key()?.into_owned())).collect();
        registers.sort_by_key(|call| call.begun);
        if has_stale_reads {
            registers = without_stale_reads(&registers);
        }
        // Without a limit of time the verdict does not depend on the speed of the machine.
        let budget = Budget { bytes: SEARCH_BYTES, is_over: &|| false };
        match explanation(&registers, ModelName::Register, &budget) {
            Explanation::Order => {}
            Explanation::NoneFor(_) | Explanation::NoneAtAll if others.keys.contains(&key) => {
                report.unknown.push(format!("key {key} cannot be checked: clients outside the workload used it"));
            }
            Explanation::TooLarge => {
                report.unknown.push(format!("key {key}: too many concurrent operations to check linearizability"));
            }
            Explanation::NoneAtAll => {
                let text = format!("key {key} is not linearizable: no order of operations explains all results");
                report.problems.push(Problem::from(text).with_code(Code::KeyNotLinearizable));
            }
            Explanation::NoneFor(index) => {
                let broken = operations.iter().find(|call| call.begun == registers[index].begun);
                let shown = evidence(&operations, broken.expect("one of these was checked"));
                let (text, summary) = explain(key, &shown);
                // The exhibit takes further searches, and only those of the first problems are kept.
                let is_kept = report.problems.len() < Problem::MAX_SHOWN;
                let problem = if is_kept { impossible_answer(&registers, index, &budget) } else { Problem::default() };
                report.problems.push(Problem { text, summary, ..problem }.with_code(Code::KeyNotLinearizable));
            }
        }
    }
    report
}

/// How many operations an explanation shows.
const MAX_SHOWN: usize = 8;

/// Picks the last operations that began no later than `broken`.
fn last_operations<'c>(operations: &[&'c Call], broken: &'c Call) -> Vec<&'c Call> {
    // A refusal that says nothing about the key explains nothing.
    let is_informative = |call: &Call| call.shows_state() || call.outcome == CallOutcome::Unknown;
    let before: Vec<_> =
        operations.iter().filter(|one| one.begun <= broken.begun && is_informative(one)).copied().collect();
    before[before.len().saturating_sub(MAX_SHOWN)..].to_vec()
}

/// Describes operations of which the last has a response that nothing explains. Also returns the
/// [summary](Problem::summary).
fn explain(key: u64, evidence: &[&Call]) -> (String, Option<String>) {
    let shown: String = evidence.iter().map(|call| timeline_line(call)).collect();
    let claim = format!("key {key} is not linearizable: no order of operations explains the last result");
    let summary = evidence.last().map(|call| {
        let line = timeline_line(call);
        let words: Vec<_> = line.split_whitespace().collect();
        format!("{claim}, {}", words.join(" "))
    });
    (format!("{claim} below{shown}"), summary)
}

/// Returns a line with the times, the request and the result of a call.
fn timeline_line(call: &Call) -> String {
    let until = match call.decided() {
        Some(ended) => format!("{} s", ended.at),
        None => "?".to_owned(),
    };
    let request = call.body();
    let asked = match call.kind() {
        "read" => "read".to_owned(),
        "write" => format!("write {}", request["value"]),
        _ => format!("cas {} {}", request["from"], request["to"]),
    };
    let answer = match (&call.outcome, call.answer()) {
        (CallOutcome::Answered(_), Some(answer)) if call.kind() == "read" => answer["value"].to_string(),
        (CallOutcome::Answered(_), _) => "ok".to_owned(),
        (CallOutcome::Refused(code), _) => format!("error {} ({})", code.0, code.name()),
        (CallOutcome::Unknown, _) => "unknown".to_owned(),
    };
    let line = format!("\n  {} s to {until}  {} at {}: {asked}: {answer}", call.begun.at, call.client, call.asked());
    with_plain_literals(line)
}
