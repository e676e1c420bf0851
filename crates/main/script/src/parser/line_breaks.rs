//! Explains the errors of a command that was meant to [continue](crate::continuation) on the next line.

use crate::continuation::{CONTINUED_COMMANDS, can_continue};
use crate::parser::LineParser;
use crate::source_line::SourceLine;
use crate::words::{SPACES, SeparateParenthesis, TypedCommand, Word, Words};

impl<A> LineParser<A> {
    /// If a line with errors ends between quotes or has a misplaced backslash, adds the rule to its first error.
    /// `before` is the number of errors in earlier lines.
    pub(super) fn explain_line_break(&mut self, line: SourceLine<'_>, name: &Word<'_>, before: usize) {
        if self.diagnostics.count() == before || !line.may_have_breaks() {
            return;
        }
        let mut words = Words::after(line.text, name, SeparateParenthesis::Word);
        words.skip_texts();
        let has_backslash = line.text[..words.end].trim_end_matches(SPACES).ends_with('\\');
        let help = match can_continue(line.text) {
            true if has_backslash || words.ends_in_quotes => {
                "to continue on the next line, end this one with a space and `\\`, with no comment after it"
            }
            false if has_backslash => "only `run`, `role` and `console` can continue on the next line",
            true | false => return,
        };
        self.diagnostics.add_help_since(before, help);
    }

    /// Returns the help for an unknown command that looks like an option of the previous command.
    pub(super) fn help_for_lost_option(&self, TypedCommand { line, name, .. }: &TypedCommand<'_>) -> Option<String> {
        let previous = self.previous_command.filter(|command| CONTINUED_COMMANDS.contains(&command.name))?;
        let is_keyword = previous.parameters.iter().any(|parameter| parameter.keyword() == Some(name.text));
        let is_argument = is_keyword || name.text.contains('=') || name.text.starts_with('"');
        (is_argument && line.may_have_breaks())
            .then(|| format!("to continue `{}` here, end the line directly above with a space and `\\`", previous.name))
    }
}
