//! `echo`: a server answers with what it was sent.

use serde_json::{Value as Json, json};
use splitbrain_core::base::Dice;

use crate::history::Call;
use crate::workload::{Workload, WorkloadKind, WorkloadReport, expect_field};

pub(super) const ECHO: WorkloadKind =
    WorkloadKind { name: "echo", summary: "servers echo each request's payload", make: |_| Box::new(Echo) };

struct Echo;

impl Workload for Echo {
    fn next(&mut self, _client: usize, dice: &mut Dice) -> Json {
        // The spaces at both ends find servers that trim texts: an answer must have the text unchanged.
        json!({"type": "echo", "echo": format!(" Please echo {} ", dice.below(128))})
    }

    fn last(&mut self, _client: usize, round: u32) -> Option<Json> {
        (round == 0).then(|| json!({"type": "echo", "echo": "Please echo a last time"}))
    }

    fn is_answered_alone(&self) -> bool {
        true
    }

    fn answer_fields(&self, _request: &Json) -> &'static [&'static str] {
        &["echo"]
    }

    fn check_answer(&self, _request: &Json, answer: &Json) -> Result<(), String> {
        expect_field(answer, "echo", |_| true, "what was sent")
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let mut report = WorkloadReport::default();
        for operation in operations {
            let (sent, answer) = (&operation.body()["echo"], operation.answer().map(|answer| &answer["echo"]));
            if let Some(echo) = answer.filter(|echo| *echo != sent) {
                report.wrong_answer(
                    operation,
                    format!("{} received {sent} but echoed {echo}", operation.asked()),
                    format!("{} was sent {sent}, and echoed {echo}", operation.asked()),
                );
            }
        }
        report
    }
}
