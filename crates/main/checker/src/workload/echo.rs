//! `echo`: a server answers with what it was sent.

use serde_json::{Value as Json, json};
use splitbrain_core::base::Rng;
use splitbrain_core::finding::Code;

use crate::history::Call;
use crate::workload::{Workload, WorkloadKind, WorkloadReport};

pub(super) const ECHO: WorkloadKind =
    WorkloadKind { name: "echo", summary: "servers echo each request's payload", make: |_| Box::new(Echo) };

struct Echo;

impl Workload for Echo {
    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        // The spaces at both ends catch servers that trim the payload.
        json!({"type": "echo", "echo": format!(" Please echo {} ", rng.below(128))})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "echo", "echo": "Please echo a last time"}))
    }

    fn only_writes(&self) -> bool {
        true
    }

    fn is_answered_alone(&self) -> bool {
        true
    }

    fn must_serve_all(&self) -> bool {
        true
    }

    fn result_field(&self, _request: &Json) -> Option<&'static str> {
        Some("echo")
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        for operation in operations {
            let Some(answer) = operation.answer() else { continue };
            let sent = &operation.body()["echo"];
            let echo = &answer["echo"];
            if echo != sent {
                report.wrong_answer(
                    operation,
                    Code::WrongEcho,
                    format!("{} received {sent} but echoed {echo}", operation.asked()),
                );
            }
        }
        report
    }
}
