//! `txn-list-append` and `txn-rw-register`: transactions over several keys are isolated from each other.
//!
//! Each value of a key is written once, so a read shows whose write it found. From that follow the dependencies between
//! transactions, and a cycle of dependencies is an anomaly. Source: Kingsbury, Alvaro 2020, "Elle: Inferring Isolation
//! Anomalies from Experimental Observations"; the names of anomalies are Adya's.

mod dependencies;
mod exhibits;
mod graph;
mod observations;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod trial;
mod version_order;

use serde_json::{Value as Json, json};
use splitbrain_core::base::Rng;
use splitbrain_core::finding::Code;

use crate::history::Call;
use crate::workload::isolation::{ConsistencyModel, IsolationLevel};
use crate::workload::key_pool::KeyPool;
use crate::workload::other_requests::OtherRequests;
use crate::workload::transactions::dependencies::Dependencies;
use crate::workload::transactions::observations::Observations;
use crate::workload::transactions::version_order::{NoOrder, find_order};
use crate::workload::{Workload, WorkloadKind, WorkloadOptions, WorkloadReport};

pub(super) const LIST_APPEND: WorkloadKind = WorkloadKind {
    name: "txn-list-append",
    summary: "transactions read lists and append to them",
    make: |options| Box::new(Transactions::new(options, Values::Lists)),
};

pub(super) const RW_REGISTER: WorkloadKind = WorkloadKind {
    name: "txn-rw-register",
    summary: "transactions read and write registers",
    make: |options| Box::new(Transactions::new(options, Values::Registers)),
};

/// The type of the values of all keys.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Values {
    /// Lists, to which elements are appended.
    Lists,
    /// Registers, which have one value each.
    Registers,
}

impl Values {
    /// Returns the values that were written after the initial state of a key, in the order in which a read shows them.
    /// A read that cannot come from that state is one value, which nobody wrote.
    fn after<'r>(self, initial: &Json, read: &'r Json) -> &'r [Json] {
        match self {
            Self::Registers if read == initial => &[],
            Self::Registers => std::slice::from_ref(read),
            Self::Lists => {
                let initial = initial.as_array().map_or(&[][..], Vec::as_slice);
                let appended = match read {
                    Json::Null if initial.is_empty() => return &[],
                    Json::Array(list) => list.strip_prefix(initial),
                    _ => None,
                };
                appended.unwrap_or(std::slice::from_ref(read))
            }
        }
    }
}

struct Transactions {
    values: Values,
    consistency: ConsistencyModel,
    /// What each key holds before the first transaction; `null` for nothing.
    initial: Json,
    max_length: u64,
    keys: KeyPool,
    /// The requests of other clients for these keys.
    others: OtherRequests,
}

/// How many keys a final transaction reads.
const KEYS_READ_AT_ONCE: u64 = 16;

impl Transactions {
    fn new(options: &WorkloadOptions, values: Values) -> Self {
        let WorkloadOptions { consistency, transaction_length: max_length, .. } = *options;
        let initial = options.initial.clone();
        Self { values, consistency, initial, max_length, keys: KeyPool::new(options), others: OtherRequests::default() }
    }

    /// Returns a read or a write of a random key.
    fn random_step(&mut self, rng: &mut Rng) -> Json {
        let index = rng.index(self.keys.active.len());
        if rng.below(2) == 0 {
            return json!(["r", self.keys.active[index].key, null]);
        }
        // The number of the write is the value, so each value of a key is written once.
        let (key, value) = self.keys.write(index);
        match self.values {
            Values::Lists => json!(["append", key, value]),
            Values::Registers => json!(["w", key, value]),
        }
    }
}

impl Workload for Transactions {
    fn used_options(&self) -> &'static [&'static str] {
        &["model", "keys", "length", "writes"]
    }

    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        let length = 1 + rng.below(self.max_length);
        let steps: Vec<_> = (0..length).map(|_| self.random_step(rng)).collect();
        json!({"type": "txn", "txn": steps})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        let first = self.keys.all.start + u64::from(round) * KEYS_READ_AT_ONCE;
        let keys = first..self.keys.all.end.min(first + KEYS_READ_AT_ONCE);
        if keys.is_empty() {
            return None;
        }
        let reads: Vec<_> = keys.map(|key| json!(["r", key, null])).collect();
        Some(json!({"type": "txn", "txn": reads}))
    }

    fn result_field(&self, _request: &Json) -> Option<&'static str> {
        Some("txn")
    }

    fn check_form(&self, request: &Json, result: &Json) -> Result<(), &'static str> {
        let asked = request["txn"].as_array().expect("a transaction is a list of steps");
        // A response repeats the steps of the request, and fills in what was read.
        let is_answer = |(asked, done): (&Json, &Json)| {
            if done.as_array().map(Vec::len) != Some(3) || asked[0] != done[0] || asked[1] != done[1] {
                return false;
            }
            let value = &done[2];
            if asked[0] != "r" {
                return *value == asked[2];
            }
            self.values == Values::Registers || value.is_array() || value.is_null()
        };
        match result.as_array() {
            Some(done) if done.len() == asked.len() && asked.iter().zip(done).all(is_answer) => Ok(()),
            _ => Err("the request's operations, with the values read filled in"),
        }
    }

    fn changes_nothing(&self, _request: &Json) -> bool {
        false
    }

    fn note_others(&mut self, others: &[Call]) {
        self.others = OtherRequests::of(others, self.keys.all.start, |call| call.kind() == "txn");
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let all;
        let operations = if self.others.alike.is_empty() {
            operations
        } else {
            all = [&self.others.alike, operations].concat();
            &all
        };
        // A model lies between two levels. It holds if the level above holds, and is violated if the level below is.
        let ConsistencyModel { name, below, above } = self.consistency;
        let strict = self.check_level(operations, above);
        if !strict.problems.is_empty() && !self.others.keys.is_empty() {
            let text = "the transactions cannot be checked: clients outside the workload used the same keys".to_owned();
            return WorkloadReport { unknown: vec![text], ..WorkloadReport::default() };
        }
        if below == above || strict.problems.is_empty() {
            return strict;
        }
        let weak = self.check_level(operations, below);
        if !weak.problems.is_empty() {
            return weak;
        }
        let [below, above] = [below, above].map(IsolationLevel::name);
        let why = strict.problem_texts().join("\n");
        let text = format!("cannot decide {name}: the weaker {below} holds, but the stronger {above} does not:\n{why}");
        WorkloadReport { unknown: vec![text], ..WorkloadReport::default() }
    }
}

impl Transactions {
    /// Checks whether the transactions satisfy an isolation level.
    fn check_level(&self, operations: &[Call], level: IsolationLevel) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        let observations = Observations::of(self.values, level, &self.initial, operations);
        let mut dependencies = Dependencies::new(operations);
        let open = observations.relate(&mut dependencies, &mut report.problems);
        if let Some((anomaly, cycle)) = dependencies.anomaly(level) {
            let problem = exhibits::of_cycle(operations, &observations, &cycle, &anomaly);
            report.problems.push(problem.with_code(Code::TransactionAnomaly).about(anomaly));
        }
        // With these anomalies there may be no version order at all, so a search for one would prove nothing new.
        if !report.problems.is_empty() {
            return report;
        }
        match find_order(&dependencies, level, &open) {
            Ok(()) => {}
            Err(NoOrder::TooLong) => {
                let reason = "there are too many possible version orders to check whether one explains all reads";
                report.unknown.push(reason.to_owned());
            }
            Err(NoOrder::Contradiction(conflict)) => {
                let problem = exhibits::of_conflict(operations, &observations, &conflict);
                report.problems.push(problem.with_code(Code::TransactionAnomaly).about("no-version-order"));
            }
        }
        report
    }
}
