//! What a search needs to know of a failure besides its text. None of it is in a trace.

use std::collections::BTreeSet;

use splitbrain_core::base::{NamedServices, NodeName, beginning, without_values};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wording::CommandFailure;
use splitbrain_logs::{error_line, expand_tabs, failure_template, telling_lines};

use crate::judge::{FailureDetails, FailureIdentity};
use splitbrain_system::{CommandEnd, EndedCommand};

const MAX_LINE_CHARACTERS: usize = 200;

impl FailureIdentity {
    /// Returns the identity of a program's exit, as far as its log gives it.
    #[must_use]
    pub fn of_log(log: &[String]) -> Self {
        let error = error_line(&Vec::from_iter(log.iter().map(String::as_str)));
        Self { messages: error.iter().map(|line| without_values(line)).collect(), ..Self::default() }
    }
}

impl FailureDetails {
    pub(crate) fn of_command(line: &str, node: NodeName, ended: &EndedCommand, services: &NamedServices) -> Self {
        let text = format!("{}{}", ended.tail.text, ended.errors);
        let (end, messages) = match ended.end {
            CommandEnd::Exited(code) => (code.to_string(), failure_template(&text)),
            // It was interrupted at an arbitrary point of its output.
            CommandEnd::TimedOut(_) | CommandEnd::NodeDied => Default::default(),
        };
        let particulars = match ended.end {
            CommandEnd::Exited(_) if text.contains(char::is_alphabetic) => {
                let lines: BTreeSet<_> = text.lines().map(without_values).collect();
                Vec::from_iter(lines).join("\n")
            }
            CommandEnd::Exited(_) => text.trim().to_owned(),
            CommandEnd::TimedOut(_) | CommandEnd::NodeDied => {
                without_values(text.trim().lines().last().unwrap_or_default())
            }
        };
        let shown = |line| on_one_line(&beginning(&expand_tabs(line), MAX_LINE_CHARACTERS)).into_owned();
        Self {
            identity: FailureIdentity { line: line.to_owned(), service: service_of(node, services), end, messages },
            node: Some(node),
            output: telling_lines(&text).into_iter().map(shown).collect(),
            particulars,
            verbatim: text,
            ..Self::default()
        }
    }

    /// Returns the details if a program has failed. That may happen during any line.
    pub(super) fn of_program(failure: &CommandFailure, services: &NamedServices) -> Option<Self> {
        let (node, identity) = match failure {
            CommandFailure::UnexpectedExit(node, how, log)
            | CommandFailure::ExitAfterInput(node, how, log)
            | CommandFailure::CrashLoop(node, _, how, log) => {
                (node, FailureIdentity { end: how.clone(), ..FailureIdentity::of_log(log) })
            }
            CommandFailure::ProgramCrashed(node, _, log) => (node, FailureIdentity::of_log(log)),
            CommandFailure::NotReady(node, ..) | CommandFailure::AssertionFailed(node, ..) => {
                (node, FailureIdentity::default())
            }
            _ => return None,
        };
        let identity = FailureIdentity { service: service_of(*node, services), ..identity };
        Some(Self { identity, node: Some(*node), ..Self::default() })
    }
}

fn service_of(node: NodeName, services: &NamedServices) -> String {
    services.of(node).map(|service| service.name.clone()).unwrap_or_default()
}
