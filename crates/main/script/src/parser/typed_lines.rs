//! Parses `NODES: TEXT` for nodes whose own programs read the text. It is short for `type NODES "TEXT"`. For built-in
//! servers, `all: printStore` is short for `printStore all`.

use std::sync::Arc;

use splitbrain_core::base::NodeKind;

use crate::consoles::LineReader;
use crate::names::NodeId;
use crate::nearest::nearest;
use crate::parser::LineParser;
use crate::parser::console::take_console;
use crate::parser::order::OuterCommand;
use crate::source_line::{MappedLine, SourceLine};
use crate::table::{Statement, in_quotes};
use crate::words::{SPACES, TypedCommand, Word, command_name};

/// The length of `fixLink`.
const LONG_NAME_BYTES: usize = 7;

impl<A> LineParser<A> {
    /// Parses the command that begins with the word `name`, which may be the name of a console.
    pub(super) fn read_without_may(
        &mut self,
        line: SourceLine<'_>,
        name: Word<'_>,
        outer: Option<OuterCommand>,
    ) -> Option<Statement<A>> {
        if let Some(typing) = &self.table.typing
            && let Some(nodes) = self.nodes_that_read(line, &name)
        {
            return self.read_typed_line(typing.command, line, &nodes, outer);
        }
        if let Some(typed) = self.at_selected_consoles(line, &name) {
            let mut statement = self.read_command(&typed, outer)?;
            // The statement has no single console, so its canonical text needs the name that scripts use.
            let parsed = Arc::get_mut(&mut statement.parsed).expect("no other line shares it yet");
            parsed.typed_name = parsed.command.name;
            return Some(statement);
        }
        let typed = take_console(line, name, &mut self.diagnostics)?;
        self.read_command(&typed, outer)
    }

    /// Returns the command after a colon that follows a list, a role or a name.
    fn at_selected_consoles<'l>(&self, line: SourceLine<'l>, name: &Word<'l>) -> Option<TypedCommand<'l>> {
        let (nodes, _) = name.text.split_once(':')?;
        if NodeId::of(nodes).is_some() || !self.known.are_targets(nodes) {
            return None;
        }
        let nodes = Word::at(name.range.start, nodes);
        Some(TypedCommand { line, name: command_name(line.text, nodes.range.end + 1)?, node: Some(nodes) })
    }

    /// Returns the nodes before the colon, if their programs get the text after it.
    fn nodes_that_read<'l>(&self, line: SourceLine<'l>, name: &Word<'l>) -> Option<Word<'l>> {
        let (nodes, _) = name.text.split_once(':')?;
        if !self.known.are_targets(nodes) {
            return None;
        }
        let nodes = Word::at(name.range.start, nodes);
        let text = line.text[nodes.range.end + 1..].trim_matches(SPACES);
        let single = self.known.node_id(nodes.text);
        let joined = single.and_then(|id| self.known.nodes.find(id, None)).map(|joined| joined.name);
        // The first member of a service stands for all of them.
        let member = || self.known.services.resolve(nodes.text.split(',').next()?).first().copied();
        let joined = joined.or_else(member);
        let kind = single.and_then(|id| id.kind).or(joined.map(|node| node.kind)).unwrap_or(NodeKind::Server);
        let own_reader = joined.filter(|node| node.kind == kind).and_then(|node| self.known.readers.get(&node));
        let is_for_program = match own_reader.copied().unwrap_or(self.known.consoles.of(kind)) {
            LineReader::BuiltIn => false,
            LineReader::Both => single.is_none() || !self.starts_console_command(text, kind),
            LineReader::Program => true,
        };
        let is_empty = text.is_empty() || !line.is_mapped() && comment_start(text) == Some(0);
        (is_for_program && !is_empty).then_some(nodes)
    }

    fn starts_console_command(&self, text: &str, kind: NodeKind) -> bool {
        let Some(first) = command_name(text, 0) else { return false };
        let second = command_name(text, first.range.end).map(|second| format!("{} {}", first.text, second.text));
        let known = self.table.console_names.iter().filter(|known| known.form.of.is_server() == kind.is_server());
        let names = known.map(|known| known.name);
        if names.clone().any(|name| name == first.text || Some(name) == second.as_deref()) {
            return true;
        }
        // A typo of a fault stays an error. Short words resemble each other by chance.
        let long_names = names.filter(|name| name.len() >= LONG_NAME_BYTES && !name.contains(' '));
        first.text.len() + 1 >= LONG_NAME_BYTES && nearest(first.text, long_names).is_some()
    }

    /// Rewrites `NODES: TEXT` as `COMMAND NODES "TEXT"`, and parses that.
    fn read_typed_line(
        &mut self,
        command: &str,
        line: SourceLine<'_>,
        nodes: &Word<'_>,
        outer: Option<OuterCommand>,
    ) -> Option<Statement<A>> {
        // YAML has removed its own comments and spaces.
        let spaces: &[char] = if line.is_mapped() { &[] } else { &SPACES };
        let rest = &line.text[nodes.range.end + 1..];
        let rest = rest.strip_prefix(' ').unwrap_or(rest).trim_start_matches(spaces);
        let start = line.text.len() - rest.len();
        let comment = if line.is_mapped() { None } else { comment_start(rest) };
        let text = rest[..comment.unwrap_or(rest.len())].trim_end_matches(spaces);
        let mut long = MappedLine::default();
        long.is_typed_line = true;
        long.push(command, line.place(nodes.range.start..nodes.range.end + 1));
        long.push(nodes.text, line.place(nodes.range.clone()));
        long.push(&in_quotes(text), line.place(start..start + text.len()));
        let typed = TypedCommand { line: SourceLine::of_mapped(&long), node: None, name: Word::at(0, command) };
        let statement = self.read_command(&typed, outer);
        self.comment = comment.map(|at| start + at);
        let mut statement = statement?;
        let parsed = Arc::get_mut(&mut statement.parsed).expect("no other line shares it yet");
        // The short form would lose outer spaces, and whatever looks like a comment.
        parsed.is_typed_line = comment_start(text).is_none() && text == text.trim_matches(SPACES);
        Some(statement)
    }
}

/// Returns where a comment begins in a typed text: at a word `#` or `//` that no quotes enclose. Unlike elsewhere,
/// `#tag` is no comment, because programs take such words.
fn comment_start(text: &str) -> Option<usize> {
    let mut at = 0;
    while let Some(first) = text[at..].chars().next() {
        let rest = &text[at..];
        let starts_word = at == 0 || text[..at].ends_with(SPACES);
        if starts_word && matches!(rest.split(SPACES).next(), Some("#" | "//")) {
            return Some(at);
        }
        // An apostrophe within a word opens nothing.
        let may_open = !text[..at].ends_with(char::is_alphanumeric) && ['"', '\''].contains(&first);
        if may_open && let Some(length) = rest[1..].find(first) {
            at += length + 2;
        } else {
            at += first.len_utf8();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comment_starts_at_unquoted_standalone_marker() {
        for (text, typed) in [
            ("put a 1 # why", "put a 1 "),
            ("put a 1\t//", "put a 1\t"),
            ("post #tag http://x a#", "post #tag http://x a#"),
            ("put \"a # b\" 'c # d' # e", "put \"a # b\" 'c # d' "),
            ("post it's # isn't", "post it's "),
            ("post \"é # open", "post \"é "),
        ] {
            assert_eq!(&text[..comment_start(text).unwrap_or(text.len())], typed);
        }
    }
}
