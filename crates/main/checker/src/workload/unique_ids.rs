//! `unique-ids`: no id is given out twice.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use splitbrain_core::base::{Rng, user_json};
use splitbrain_core::finding::Code;
use splitbrain_core::trace::Problem;

use crate::history::Call;
use crate::workload::{Workload, WorkloadKind, WorkloadReport};

pub(super) const UNIQUE_IDS: WorkloadKind = WorkloadKind {
    name: "unique-ids",
    summary: "servers generate globally unique IDs",
    make: |_| Box::<UniqueIds>::default(),
};

#[derive(Default)]
struct UniqueIds {
    /// The requests for ids that were made outside this workload.
    others: Vec<Call>,
}

impl Workload for UniqueIds {
    fn next(&mut self, _client: usize, _rng: &mut Rng) -> Json {
        json!({"type": "generate"})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "generate"}))
    }

    fn result_field(&self, _request: &Json) -> Option<&'static str> {
        Some("id")
    }

    fn only_writes(&self) -> bool {
        true
    }

    fn note_others(&mut self, others: &[Call]) {
        self.others = others.iter().filter(|operation| operation.kind() == "generate").cloned().collect();
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        let mut first: BTreeMap<String, &Call> = BTreeMap::new();
        // Ids must also differ from those that servers gave out to other requests.
        for operation in self.others.iter().chain(operations) {
            let Some(id) = operation.answer().map(|answer| &answer["id"]) else { continue };
            let key = user_json::canonical(id).to_string();
            if let Some(first) = first.get(&key) {
                let one = first.asked();
                let other = operation.asked();
                let time = operation.begun.at;
                let text = format!("duplicate ID {id}: {one} generated it, and so did {other} for a request at {time}");
                report
                    .problems
                    .push(Problem::of([operation.event], text).against([first.event]).with_code(Code::DuplicateId));
            } else {
                first.insert(key, operation);
            }
        }
        report
    }
}
