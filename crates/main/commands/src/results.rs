//! Writes the results of a run, for golden files that do not depend on timing or on what programs log.
//!
//! ```text
//! put c1 color blue
//!   success
//! get c2 color
//!   color:blue
//! ```
//!
//! Commands without a result are left out. So is the output of checks, which counts messages and measures times.

use std::collections::BTreeSet;

use splitbrain_core::base::SystemError;
use splitbrain_core::trace::{Event, EventHeader, Observer, ScriptEvent, Sink};
use splitbrain_script::Phase;

use crate::command::Statement;

/// Returns whether a script has a system file or `console` lines, so that it does not depend on what its programs print.
#[must_use]
pub fn describes_system(statements: &[Statement]) -> bool {
    statements.iter().any(|statement| statement.is_of_system || statement.action.facts().console_line.is_some())
}

/// Writes each command that has a result, with that result.
pub struct ResultsOutput {
    sink: Sink,
    /// The canonical texts of the script's checks.
    checks: BTreeSet<String>,
    /// The current command, until it has a result.
    unwritten: Option<String>,
    is_in_check: bool,
}

impl ResultsOutput {
    /// Creates an observer that writes the results of a script to `sink`.
    #[must_use]
    pub fn new(sink: Sink, statements: &[Statement]) -> Self {
        let checks =
            statements.iter().filter(|statement| is_check(statement)).map(Statement::canonical_without_may).collect();
        Self { sink, checks, unwritten: None, is_in_check: false }
    }
}

/// Returns whether a line is a check, `stabilize`, or one of them after a prefix.
fn is_check(statement: &Statement) -> bool {
    let command = statement.and_nested().last().unwrap_or(statement).command;
    command.is_check || command.must_succeed && command.phase == Phase::TakesTime
}

impl Observer for ResultsOutput {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Script(ScriptEvent::Command { text, .. }) => {
                self.is_in_check = self.checks.contains(*text);
                self.unwritten = Some((*text).to_owned());
                Ok(())
            }
            Event::Script(ScriptEvent::Printed { text } | ScriptEvent::Answered { text }) if !self.is_in_check => {
                if let Some(command) = self.unwritten.take() {
                    self.sink.line(command)?;
                }
                // Editors strip trailing spaces from golden files.
                self.sink.line(format!("  {text}").trim_end())
            }
            Event::Stopped { .. } | Event::End { .. } => self.sink.flush(),
            _ => Ok(()),
        }
    }
}
