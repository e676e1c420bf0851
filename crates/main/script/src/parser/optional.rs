//! Parses `may COMMAND` into the statement of `COMMAND`, and marks that as optional.

use std::sync::Arc;

use crate::command::Phase;
use crate::diagnostic::Diagnostic;
use crate::directives::{INCLUDE, NAMES, REPEAT};
use crate::may::{MAY, MAY_INFO, MUST};
use crate::parser::LineParser;
use crate::parser::order::OuterCommand;
use crate::reference::SourceSpan;
use crate::source_line::SourceLine;
use crate::table::{Statement, Table};
use crate::words::{Word, command_name};

impl<A> LineParser<A> {
    /// Parses the command that begins with the word `first`, which may be `may` or the name of a console.
    pub(super) fn read_from(
        &mut self,
        line: SourceLine<'_>,
        first: Word<'_>,
        outer: Option<OuterCommand>,
    ) -> Option<Statement<A>> {
        if first.text != MAY {
            return self.read_without_may(line, first, outer);
        }
        let place = line.place(first.range.clone());
        let Some(name) = command_name(line.text, first.range.end) else {
            self.diagnostics.add(|| {
                Diagnostic::new("`may` must be followed by a command", place)
                    .label("expected a command after this")
                    .help(line.hint(&MAY_INFO, None))
            });
            return None;
        };
        let error = match outer {
            Some(outer) if outer.name == MUST => Some(contradiction(place)),
            Some(_) | None => misplaced_may(self.table, name.text, line.place(name.range.clone())),
        };
        // Even a refused command is parsed. Otherwise the `end` of `may par` would be a second error.
        let before = self.diagnostics.count();
        let statement = self.read_without_may(line, name, outer);
        if let Some(error) = error {
            self.diagnostics.replace_since(before, || error);
            return None;
        }
        let mut statement = statement?;
        Arc::get_mut(&mut statement.parsed).expect("no other line shares it yet").is_optional = true;
        Some(statement)
    }
}

/// Returns the error if `may` cannot precede the word `name`, which is at this place.
pub(crate) fn misplaced_may<A>(table: &Table<A>, name: &str, place: SourceSpan) -> Option<Diagnostic> {
    if name == MUST {
        return Some(contradiction(place));
    }
    if name == MAY {
        return Some(Diagnostic::new("the prefix `may` cannot be repeated", place).label("remove this"));
    }
    let phase = table.find(name).map(|command| command.phase);
    if !NAMES.contains(&name) && !matches!(phase, Some(Phase::Block | Phase::BlockEnd | Phase::End)) {
        return None;
    }
    let help = match name {
        Phase::BLOCK | REPEAT | INCLUDE => "move `may` to each command inside it that is allowed to have no effect",
        _ => "remove `may`",
    };
    let error = Diagnostic::new(format!("the prefix `may` cannot be applied to `{name}`"), place);
    Some(error.label("not allowed after `may`").help(help))
}

/// Returns the error for `may must` and `must may`. The place is that of the second word.
fn contradiction(place: SourceSpan) -> Diagnostic {
    Diagnostic::new("`may` and `must` contradict each other", place)
        .label("not allowed here")
        .help("keep one: `must` requires the command to succeed, and `may` lets it have no effect")
}
