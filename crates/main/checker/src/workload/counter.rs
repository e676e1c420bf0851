//! `g-counter` and `pn-counter`: in the end every server has the sum of all that was added.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use splitbrain_core::base::Rng;
use splitbrain_core::finding::Code;

use crate::history::{Call, CallOutcome};
use crate::workload::{Workload, WorkloadKind, WorkloadReport, note_silent_servers};

pub(super) const G_COUNTER: WorkloadKind = WorkloadKind {
    name: "g-counter",
    summary: "clients increment a counter; every server must eventually return the sum",
    make: |_| Box::new(Counter::new(0)),
};

pub(super) const PN_COUNTER: WorkloadKind = WorkloadKind {
    name: "pn-counter",
    summary: "like g-counter, but increments may be negative",
    make: |_| Box::new(Counter::new(-5)),
};

/// The greatest number that is added at once.
const MAX_DELTA: i64 = 4;

struct Counter {
    /// The least number that is added at once.
    least: i64,
    /// The possible sums of what requests outside this workload have added.
    others: BTreeSet<i64>,
}

impl Counter {
    fn new(least: i64) -> Self {
        Self { least, others: BTreeSet::from([0]) }
    }
}

/// Returns the possible sums after these operations, given those before. An addition of unknown outcome may or may not
/// have taken effect, so each can double the number of sums.
fn sums_after(operations: &[Call], mut sums: BTreeSet<i64>) -> BTreeSet<i64> {
    let mut certain = 0_i64;
    for operation in operations.iter().filter(|operation| operation.kind() == "add") {
        let delta = operation.body()["delta"].as_i64().unwrap_or_default();
        match operation.outcome {
            CallOutcome::Answered(_) => certain = certain.saturating_add(delta),
            CallOutcome::Unknown => sums = sums.iter().flat_map(|sum| [*sum, sum.saturating_add(delta)]).collect(),
            CallOutcome::Refused(_) => {}
        }
    }
    sums.iter().map(|sum| sum.saturating_add(certain)).collect()
}

impl Workload for Counter {
    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        if rng.below(2) == 0 {
            return json!({"type": "read"});
        }
        let width = u64::try_from(MAX_DELTA - self.least).expect("the range of deltas is not empty") + 1;
        let offset = i64::try_from(rng.below(width)).expect("the range of deltas is small");
        json!({"type": "add", "delta": self.least + offset})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "read"}))
    }

    fn measures_the_end(&self) -> bool {
        true
    }

    fn check_form(&self, _request: &Json, result: &Json) -> Result<(), &'static str> {
        if result.is_i64() { Ok(()) } else { Err("an integer") }
    }

    fn note_others(&mut self, others: &[Call]) {
        self.others = sums_after(others, BTreeSet::from([0]));
    }

    fn requires_effect_of(&self, other: &Call) -> bool {
        other.kind() == "add" && other.body()["delta"].is_i64()
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        let sums = sums_after(operations, self.others.clone());
        let least = sums.first().copied().unwrap_or(0);
        let greatest = sums.last().copied().unwrap_or(0);
        // Not every sum in between is possible, but a problem shows only the range.
        let expected = if least == greatest { least.to_string() } else { format!("from {least} to {greatest}") };
        for operation in operations.iter().filter(|operation| operation.is_last) {
            let Some(value) = operation.answer().and_then(|answer| answer["value"].as_i64()) else { continue };
            if !sums.contains(&value) {
                report.wrong_answer(
                    operation,
                    Code::WrongSum,
                    format!("the final read from {} returned {value}; the sum should be {expected}", operation.asked()),
                );
            }
        }
        note_silent_servers(operations, &mut report);
        report
    }
}
