//! `txn-list-append` and `txn-rw-register`: transactions over several keys are isolated from each other.
//!
//! Each value of a key is written once, so a read shows whose write it found. From that follow the dependencies between
//! transactions, and a cycle of dependencies is an anomaly. Source: Kingsbury, Alvaro 2020, "Elle: Inferring Isolation
//! Anomalies from Experimental Observations"; the names of anomalies are Adya's.

mod exhibits;
mod observations;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod trial;
mod version_order;

use serde_json::{Value as Json, json};
use splitbrain_core::base::Rng;

use crate::history::Call;
use crate::workload::isolation::{ConsistencyModel, Cycle, Dependencies, IsolationLevel, Relation};
use crate::workload::key_pool::KeyPool;
use crate::workload::transactions::exhibits::NO_ORDER;
use crate::workload::transactions::observations::Observations;
use crate::workload::transactions::version_order::{Case, NoOrder, find_order};
use crate::workload::{OtherRequests, Workload, WorkloadKind, WorkloadOptions, WorkloadReport};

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
    /// Returns the values that were written after the initial state of a key, in the order in which a read shows them. A
    /// read that cannot come from that state is one value, which nobody wrote.
    fn after<'r>(self, initial: &Json, read: &'r Json) -> &'r [Json] {
        let list = |value: &'r Json| value.as_array().map(Vec::as_slice);
        match self {
            Self::Registers if read == initial => &[],
            Self::Registers => std::slice::from_ref(read),
            Self::Lists => {
                let initial = initial.as_array().map_or(&[][..], Vec::as_slice);
                let read_list = if read.is_null() { Some(&[][..]) } else { list(read) };
                read_list.and_then(|list| list.strip_prefix(initial)).unwrap_or(std::slice::from_ref(read))
            }
        }
    }
}

struct Transactions {
    values: Values,
    consistency: ConsistencyModel,
    /// What each key holds before the first transaction; `null` for nothing.
    initial: Json,
    longest: u64,
    keys: KeyPool,
    /// The requests of other clients for these keys.
    others: OtherRequests,
}

/// How many keys a final transaction reads.
const KEYS_READ_AT_ONCE: u64 = 16;

impl Transactions {
    fn new(options: &WorkloadOptions, values: Values) -> Self {
        let WorkloadOptions { consistency, transaction_length: longest, .. } = *options;
        let initial = options.initial.clone();
        Self { values, consistency, initial, longest, keys: KeyPool::new(options), others: OtherRequests::default() }
    }
}

impl Workload for Transactions {
    fn used_options(&self) -> &'static [&'static str] {
        &["model", "keys", "length", "writes"]
    }

    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        let length = 1 + rng.below(self.longest);
        let steps = (0..length).map(|_| {
            let index = rng.index(self.keys.active.len());
            if rng.below(2) == 0 {
                return json!(["r", self.keys.active[index].0, null]);
            }
            // The number of the write is the value, so each value of a key is written once.
            let (key, value) = self.keys.write(index);
            json!([if self.values == Values::Lists { "append" } else { "w" }, key, value])
        });
        json!({"type": "txn", "txn": steps.collect::<Vec<_>>()})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        let first = self.keys.all.start + u64::from(round) * KEYS_READ_AT_ONCE;
        let keys = first..self.keys.all.end.min(first + KEYS_READ_AT_ONCE);
        (!keys.is_empty())
            .then(|| json!({"type": "txn", "txn": keys.map(|key| json!(["r", key, null])).collect::<Vec<_>>()}))
    }

    fn result_field(&self, _request: &Json) -> Option<&'static str> {
        Some("txn")
    }

    fn check_form(&self, request: &Json, result: &Json) -> Result<(), &'static str> {
        let asked = request["txn"].as_array().expect("a list of ours");
        // An answer repeats the steps of the request, and fills in what was read.
        let is_answer = |(asked, done): (&Json, &Json)| {
            let value = &done[2];
            let is_read = asked[0] == "r";
            let fits = if self.values == Values::Lists { value.is_array() || value.is_null() } else { true };
            asked[0] == done[0] && asked[1] == done[1] && if is_read { fits } else { *value == asked[2] }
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
        let name = |index: usize| format!("{} at {}", operations[index].client, operations[index].begun.at);
        let in_lines = |cycle: &Cycle| -> String {
            let line = |(index, relation): &(usize, Relation)| {
                format!("\n  {}: {} ({})", name(*index), observations.text(*index), relation.reason())
            };
            cycle.iter().map(line).collect()
        };
        if let Some((anomaly, cycle)) = dependencies.anomaly(level) {
            let text = format!("{anomaly}: {CYCLE}{}", in_lines(&cycle));
            report.problems.push(exhibits::of_cycle(operations, &cycle, &anomaly, text).identified_as(anomaly));
        }
        // With these anomalies there may be no version order at all, so a search for one would prove nothing new.
        if !report.problems.is_empty() {
            return report;
        }
        match find_order(&dependencies, level, &open) {
            Ok(()) => {}
            Err(NoOrder::TooLong) => report
                .unknown
                .push("there are too many possible version orders to check whether one explains all reads".to_owned()),
            Err(NoOrder::Contradiction(conflict)) => {
                let key = observations.key(conflict.key);
                let mut text = format!("{NO_ORDER}: two writes to key {key} cause a cycle in either order");
                for Case { first, cycle, .. } in conflict.cases.iter() {
                    let follows = match cycle {
                        Some(cycle) => format!("{CYCLE}{}", in_lines(cycle)),
                        None => "every order of the other writes causes a dependency cycle".to_owned(),
                    };
                    text += &format!("\nif the write by {} comes first, {follows}", name(*first));
                }
                let problem = exhibits::of_conflict(operations, &observations, &conflict, text);
                report.problems.push(problem.identified_as("no version order"));
            }
        }
        report
    }
}

/// What the lines of a cycle mean.
const CYCLE: &str = "each of these transactions must precede the next, and the last must precede the first";
