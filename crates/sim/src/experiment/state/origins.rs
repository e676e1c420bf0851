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
            self.origins.insert((one.place.line, one.canonical()), origin.clone());
        }
    }

    /// Returns a note on the origin of the current command, if it is repeated or included.
    pub fn origin_note(&self) -> Option<String> {
        Some(format!("note: the command is at {}", self.origins.get(self.current()?)?))
    }

    /// Prints that note after a message about this line, if that is the line of the current command.
    pub(super) fn print_origin(&self, line: usize) -> Result<(), RunError> {
        if line == self.current_line()
            && let Some(((err, _), note)) = self.gaps.output.as_ref().zip(self.origin_note())
        {
            err.line(note)?;
        }
        Ok(())
    }
}
