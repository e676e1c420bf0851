//! Says which round of a `repeat`, and which line of an included file, a failure belongs to. Events and reports only
//! have the line of the main script.

use crate::command::Statement;
use crate::state::{Experiment, MessageSource};
use splitbrain_orchestrator::RunError;
use splitbrain_system::quoted;

/// The most commands that are listed after one message.
const MAX_CANDIDATES: usize = 3;

impl Experiment {
    /// Remembers the origin of a command, which may fail after later ones have begun.
    pub fn note_origin(&mut self, statement: &Statement) {
        let Some(origin) = &statement.origin else { return };
        for one in statement.and_nested() {
            let (latest, runs) = self.reports.origins.entry((one.place.line, one.canonical_without_may())).or_default();
            latest.clone_from(origin);
            *runs += 1;
        }
    }

    /// Returns a note on the origin of the current command, if it is repeated or included.
    pub fn origin_note(&self) -> Option<String> {
        let command = self.current()?;
        let (origin, _) = self.reports.origins.get(command)?;
        // No file shows the text of an order.
        if self.reports.response.is_some() {
            return Some(format!("note: `{}` is at {origin}", quoted(&command.1)));
        }
        Some(format!("note: the command is at {origin}"))
    }

    /// Counts a warning or failure that is about to be recorded. Returns whether it will be printed.
    pub(super) fn count_message(&mut self, line: usize, text: &str) -> bool {
        let command = self.current().filter(|(current, _)| *current == line);
        let origin = command.and_then(|command| self.reports.origins.get(command));
        let source = origin.map(|(origin, _)| MessageSource::of(origin)).unwrap_or_default();
        let is_printed = self.gap_output.annotated.add(line, &source, text);
        self.gap_output.source.replace(source);
        is_printed
    }

    /// Returns notes on the earlier commands of a line that a message may be about: those with the name that it quotes,
    /// or else the only one.
    fn earlier_origin_notes(&self, line: usize, message: &str) -> Vec<String> {
        let starting_with = |start: &str| -> Vec<_> {
            let commands =
                self.reports.origins.range((line, start.to_owned())..(line, format!("{start}{}", char::MAX)));
            commands.take(MAX_CANDIDATES + 1).collect()
        };
        let mut candidates = starting_with("");
        if candidates.len() > 1 {
            let quoted_name = message.split('`').nth(1);
            candidates = quoted_name.map(starting_with).unwrap_or_default();
        }
        let mut notes = Vec::new();
        for ((_, text), (origin, runs)) in candidates {
            notes.push(match runs {
                _ if notes.len() == MAX_CANDIDATES => "note: the line expands to more such commands".to_owned(),
                1 => format!("note: `{}` is at {origin}", quoted(text)),
                _ => format!("note: `{}` ran {runs} times, last at {origin}", quoted(text)),
            });
        }
        notes
    }

    /// Prints a note after a message about this line. All commands of an included file have the same line, so
    /// `is_earlier` says if the message is known not to be about the current one.
    pub(super) fn print_origin(&self, line: usize, message: &str, is_earlier: bool) -> Result<(), RunError> {
        let is_current = !is_earlier && self.current().is_some_and(|(current, _)| *current == line);
        let Some((err, _)) = self.error_output() else { return Ok(()) };
        let notes =
            if is_current { Vec::from_iter(self.origin_note()) } else { self.earlier_origin_notes(line, message) };
        for note in notes {
            err.line(note)?;
        }
        Ok(())
    }
}
