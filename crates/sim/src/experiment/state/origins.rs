//! Says which round of a `repeat`, and which line of an included file, a failure belongs to. Events and reports only
//! have the line of the main script.

use crate::cluster::RunError;
use crate::experiment::command::Statement;
use crate::experiment::state::Experiment;

impl Experiment {
    /// Remembers the origin of a command, which may fail after later ones have begun.
    pub fn note_origin(&mut self, statement: &Statement) {
        let Some(origin) = &statement.origin else { return };
        for one in statement.and_nested() {
            let (latest, runs) = self.origins.entry((one.place.line, one.canonical())).or_default();
            latest.clone_from(origin);
            *runs += 1;
        }
    }

    /// Returns a note on the origin of the current command, if it is repeated or included.
    pub fn origin_note(&self) -> Option<String> {
        Some(format!("note: the command is at {}", self.origins.get(self.current()?)?.0))
    }

    /// Returns such a note for an earlier command: the one that a message quotes, or else the only one of its line.
    fn earlier_origin_note(&self, line: usize, message: &str) -> Option<String> {
        let quoted = message.split('`').nth(1).and_then(|text| self.origins.get(&(line, text.to_owned())));
        let mut of_line = self.origins.range((line, String::new())..(line + 1, String::new()));
        let (origin, runs) = match (quoted, of_line.next(), of_line.next()) {
            (Some(found), ..) | (None, Some((_, found)), None) => found,
            _ => return None,
        };
        Some(match runs {
            1 => format!("note: the command is at {origin}"),
            _ => format!("note: the command ran {runs} times, last at {origin}"),
        })
    }

    /// Prints a note after a message about this line. All commands of an included file have the same line, so
    /// `is_earlier` says if the message is known not to be about the current one.
    pub(super) fn print_origin(&self, line: usize, message: &str, is_earlier: bool) -> Result<(), RunError> {
        let is_current = !is_earlier && self.current().is_some_and(|(current, _)| *current == line);
        let note = if is_current { self.origin_note() } else { self.earlier_origin_note(line, message) };
        if let Some(((err, _), note)) = self.gaps.output.as_ref().zip(note) {
            err.line(note)?;
        }
        Ok(())
    }
}
