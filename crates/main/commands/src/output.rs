//! Observers that write plain standard output, and warnings on standard error.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{NamedServices, SystemError};
use splitbrain_core::finding::{Code, Finding, Severity};
use splitbrain_core::trace::{Event, EventHeader, NodeEvent, Observer, ScriptEvent, Sink};

use crate::command::Statement;
use crate::results::describes_system;
use crate::state::{MessageSource, MessageTally};
use crate::verbosity::Verbosity;

const MAX_NOTES_OF_A_KIND: usize = 3;

/// Where snapshots are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotOutput {
    /// With the other output, on standard output or in the transcript.
    Printed,
    /// Not with the other output: another observer keeps them.
    Separate,
}

/// Prints what commands print and nothing else, so that graders can compare it.
pub struct PlainOutput {
    sink: Sink,
    snapshots: SnapshotOutput,
    services: NamedServices,
    /// Whether it prints what programs print on their terminals.
    shows_terminals: bool,
    /// Whether programs respond to a check, and not to a line of the script.
    is_in_stage: bool,
}

impl PlainOutput {
    /// Creates an observer that prints to `sink`.
    #[must_use]
    pub fn new(sink: Sink, snapshots: SnapshotOutput) -> Self {
        Self { sink, snapshots, services: NamedServices::default(), shows_terminals: true, is_in_stage: false }
    }

    /// Creates an observer for a script. If that describes a system, its output does not depend on what the programs
    /// print, unless the script types lines itself.
    #[must_use]
    pub fn for_script(sink: Sink, snapshots: SnapshotOutput, statements: &[Statement]) -> Self {
        let types_line = statements.iter().flat_map(Statement::and_nested).any(|it| it.action.facts().types_line);
        Self { shows_terminals: types_line || !describes_system(statements), ..Self::new(sink, snapshots) }
    }
}

impl Observer for PlainOutput {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Script(ScriptEvent::Printed { text }) => self.sink.line(text),
            Event::Node(node, NodeEvent::Printed { text }) if self.shows_terminals && !self.is_in_stage => {
                self.sink.line(console_line(&self.services.name_of(*node), text))
            }
            Event::Script(ScriptEvent::Snapshot { text, .. }) => match self.snapshots {
                SnapshotOutput::Printed => self.sink.bytes(text.as_bytes()),
                SnapshotOutput::Separate => Ok(()),
            },
            // Flushed after each command, so that a program behind a pipe gets its output before the next command runs.
            Event::Script(ScriptEvent::Settled) | Event::Stopped { .. } | Event::End { .. } => self.sink.flush(),
            Event::Script(event @ (ScriptEvent::Stage { .. } | ScriptEvent::Command { .. })) => {
                self.is_in_stage = matches!(event, ScriptEvent::Stage { .. });
                Ok(())
            }
            Event::Script(ScriptEvent::ServiceNamed(service)) => {
                self.services.add(service);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// Returns a line that a program has printed on its terminal, after the name of its node.
pub fn console_line(node: &str, text: &str) -> String {
    format!("{node}:{}{text}", if text.is_empty() { "" } else { " " })
}

/// Returns whether a user would see warnings and findings twice: in a transcript on `out`, and again on `err`. This is
/// so if both are terminals, or the same file or pipe.
#[must_use]
pub fn shows_warnings_twice(out: &Sink, err: &Sink) -> bool {
    err.is_merged() || (out.is_terminal() && err.is_terminal())
}

/// Prints warnings and findings, each with the line of the script. Equal ones are printed once, and counted at the end.
pub struct Warnings {
    sink: Sink,
    script: String,
    /// The run sets this before it records a message.
    source: Rc<RefCell<MessageSource>>,
    verbosity: Verbosity,
    has_failure: bool,
    warnings: MessageTally,
    failures: MessageTally,
    /// The number of different notes of each kind.
    notes: BTreeMap<Code, usize>,
}

impl Warnings {
    /// Creates an observer that prints to `sink`. `script` is the name of the script.
    #[must_use]
    pub fn new(sink: Sink, script: &str, source: Rc<RefCell<MessageSource>>, verbosity: Verbosity) -> Self {
        Self {
            sink,
            script: script.to_owned(),
            source,
            verbosity,
            has_failure: false,
            warnings: MessageTally::default(),
            failures: MessageTally::default(),
            notes: BTreeMap::new(),
        }
    }

    /// Prints a new finding. Of many notes of one kind only the first are printed, so that they hide no failure.
    fn print(&mut self, finding: &Finding, explanation: &str) -> Result<(), SystemError> {
        if finding.severity == Severity::Note && self.verbosity != Verbosity::Full {
            let count = self.notes.entry(finding.code).or_default();
            *count += 1;
            if *count == MAX_NOTES_OF_A_KIND + 1 {
                self.sink.line("note: further notes of that kind are left out; -v shows all")?;
            }
            if *count > MAX_NOTES_OF_A_KIND {
                return Ok(());
            }
        }
        self.sink.line(format_args!("{}{explanation}", finding.in_script(&self.script)))
    }

    fn print_counts(&mut self) -> Result<(), SystemError> {
        for (noun, log) in [("message", &mut self.warnings), ("failure", &mut self.failures)] {
            for (line, note) in log.take_notes(noun) {
                self.sink.line(format_args!("note: {}:{line}: {note}", self.script))?;
            }
        }
        Ok(())
    }
}

impl Observer for Warnings {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Script(ScriptEvent::Warning { finding, details, explanation }) => {
                let finding = (*finding).clone().with_details(details);
                let line = finding.line.unwrap_or_default();
                let is_shown = self.verbosity.shows(finding.severity, self.has_failure);
                if is_shown && self.warnings.add(line, &self.source.borrow(), &finding.to_string()) {
                    self.print(&finding, explanation)?;
                }
            }
            Event::Script(ScriptEvent::Finding { line, text, abridged, .. }) => {
                let is_shown = self.verbosity.shows(Severity::Failure, self.has_failure);
                self.has_failure = true;
                if is_shown && self.failures.add(*line, &self.source.borrow(), text) {
                    let line = if *line == 0 { String::new() } else { format!(":{line}") };
                    self.sink.line(format_args!("failed: {}{line}: {abridged}", self.script))?;
                }
            }
            Event::Stopped { .. } | Event::End { .. } => self.print_counts()?,
            _ => {}
        }
        Ok(())
    }
}

/// Prints messages and explanations below the findings of a transcript that shares its terminal.
pub struct TranscriptExplanations {
    /// Where the transcript goes.
    pub out: Sink,
    /// Where the messages go.
    pub err: Sink,
}

impl Observer for TranscriptExplanations {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let text = match event {
            Event::Script(ScriptEvent::Warning { finding, details, explanation }) => {
                format!("{}: {}{explanation}", finding.label(), (*finding).clone().with_details(details))
            }
            Event::Script(ScriptEvent::Finding { explanation, .. }) => explanation.join("\n"),
            _ => return Ok(()),
        };
        for line in text.lines().map(str::trim) {
            self.out.flush()?;
            self.err.line(format_args!("             {line}"))?;
        }
        Ok(())
    }
}
