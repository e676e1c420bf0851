//! `echo`: a server answers with what it was sent.

use serde_json::{Value as Json, json};
use splitbrain_core::base::Rng;

use crate::history::Call;
use crate::workload::{Workload, WorkloadKind, WorkloadReport};

pub(super) const ECHO: WorkloadKind =
    WorkloadKind { name: "echo", summary: "servers echo each request's payload", make: |_| Box::new(Echo) };

struct Echo;

impl Workload for Echo {
    fn next(&mut self, _client: usize, rng: &mut Rng) -> Json {
        // The spaces at both ends find servers that trim texts: an answer must have the text unchanged.
        json!({"type": "echo", "echo": format!(" Please echo {} ", rng.below(128))})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "echo", "echo": "Please echo a last time"}))
    }

    fn is_answered_alone(&self) -> bool {
        true
    }

    fn result_field(&self, _request: &Json) -> Option<&'static str> {
        Some("echo")
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        for operation in operations {
            let (sent, answer) = (&operation.body()["echo"], operation.answer().map(|answer| &answer["echo"]));
            if let Some(echo) = answer.filter(|echo| *echo != sent) {
                report.wrong_answer(
                    operation,
                    format!("{} received {sent} but echoed {echo}", operation.asked()),
                    format!("{} was sent {sent}, and echoed {echo}", operation.asked().id()),
                );
            }
        }
        report
    }
}
