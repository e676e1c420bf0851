//! Lays out a script in lines: indents its blocks, and leaves one space between words.
//!
//! Whether quotes enclose a string, and whether a program reads the text after `s1:`, can depend on the script that
//! includes the file. So spaces stay wherever they could matter in any script.

use splitbrain_core::base::input_text::{first_disguised, typed};

use crate::command::Phase;
use crate::continuation::LogicalLine;
use crate::directives::REPEAT;
use crate::may::name_without_may;
use crate::parameter::Syntax;
use crate::quoting::begins_comment;
use crate::source::Source;
use crate::table::Table;
use crate::words::{SPACES, command_name};

const INDENTATION: &str = "  ";
const QUOTES: [char; 2] = ['"', '\''];

pub(super) fn format<A>(table: &Table<A>, source: &Source) -> String {
    let mut text = String::with_capacity(source.text.len());
    let mut blocks = OpenBlocks::default();
    let mut lines = source.logical_lines();
    for logical in lines.by_ref() {
        let line = logical.first().text;
        let content = line.trim_start_matches(SPACES);
        if !content.is_empty() {
            let depth = blocks.depth_of(content, line.len() - content.len());
            text += &INDENTATION.repeat(depth);
            text += &if logical.joined.is_some() { as_written(&logical) } else { with_single_spaces(table, content) };
        }
        text.push('\n');
        if table.ends_script(content) {
            break;
        }
    }
    // The lines after the end of the script are free text.
    for logical in lines {
        text.extend(logical.physical_lines().flat_map(|line| [line.text, "\n"]));
    }
    text
}

/// Returns a continued command with the breaks and the alignment that its author has chosen.
fn as_written(command: &LogicalLine<'_>) -> String {
    let lines: Vec<_> = command.physical_lines().map(|line| line.text.trim_end_matches(SPACES)).collect();
    lines.join("\n").trim_start_matches(SPACES).to_owned()
}

/// The blocks around the current line.
#[derive(Default)]
struct OpenBlocks {
    /// The depth of the body of each block, from the outermost to the innermost.
    depths: Vec<usize>,
    /// The written indentation of the previous line, if that was `par`.
    after_par: Option<usize>,
}

impl OpenBlocks {
    /// Returns the depth of the next line that is not blank. The body of `repeat` is indented, and that of `par` only
    /// if its first line is.
    fn depth_of(&mut self, content: &str, written_indentation: usize) -> usize {
        if self.after_par.take().is_some_and(|par| written_indentation > par) {
            *self.depths.last_mut().expect("`par` has opened a block") += 1;
        }
        let content = typed(content);
        let name = command_name(&content, 0).map_or("", |name| name.text);
        if name == Phase::BLOCK_END {
            self.depths.pop();
        }
        let depth = self.depths.last().copied().unwrap_or(0);
        if name == REPEAT {
            self.depths.push(depth + 1);
        } else if name == Phase::BLOCK {
            self.depths.push(depth);
            self.after_par = Some(written_indentation);
        }
        depth
    }
}

/// Returns a line with one space between its words. A comment keeps the spaces before it, which may align it.
fn with_single_spaces<A>(table: &Table<A>, line: &str) -> String {
    let mut word_starts = std::iter::once(0).chain(line.match_indices(SPACES).map(|(at, _)| at + 1));
    let comment = word_starts.find(|at| begins_comment(&line[*at..]));
    let command = line[..comment.unwrap_or(line.len())].trim_end_matches(SPACES);
    let rest = if comment.is_some() { &line[command.len()..] } else { "" };
    // A parameter's value may open a string, and so may a look-alike of a quote.
    if line.contains('$') || first_disguised(command).is_some() {
        return [command, rest].concat();
    }
    let text_start = console_text_start(table, command).unwrap_or(command.len());
    let (words, typed_text) = command.split_at(text_start);
    let mut strings = PossibleStrings::of(line);
    let mut text = String::with_capacity(line.len());
    for (at, c) in words.char_indices() {
        strings.note(at, c);
        if !SPACES.contains(&c) || strings.may_contain(at) {
            text.push(c);
        } else if !text.ends_with(' ') {
            text.push(' ');
        }
    }
    text + typed_text + rest
}

/// Returns the byte from which a command may be text for a console, after a colon and the spaces that follow it.
fn console_text_start<A>(table: &Table<A>, command: &str) -> Option<usize> {
    let conditions = match table.find(name_without_may(command)?.text) {
        Some(known) if known.nested.is_none() => return None,
        // The colon in `when CONDITION: COMMAND` names no console.
        Some(known) => known.parameters.iter().filter(|parameter| parameter.syntax == Syntax::Condition).count(),
        None => 0,
    };
    let (colon, _) = command.match_indices(':').nth(conditions)?;
    Some(command.len() - command[colon + 1..].trim_start_matches(SPACES).len())
}

/// Finds the parts of a line that may be inside a string, without knowing which of its quotes are ordinary characters.
struct PossibleStrings<'l> {
    line: &'l str,
    /// For each kind of quote, the byte of the last one in the line.
    last: [Option<usize>; 2],
    /// For each kind of quote, whether the latest one may have opened a string, or may be escaped inside one.
    is_open: [bool; 2],
}

impl<'l> PossibleStrings<'l> {
    fn of(line: &'l str) -> Self {
        Self { line, last: QUOTES.map(|quote| line.rfind(quote)), is_open: [false; 2] }
    }

    fn note(&mut self, at: usize, c: char) {
        if let Some(kind) = QUOTES.iter().position(|quote| *quote == c) {
            self.is_open[kind] = !self.line[..at].ends_with(char::is_alphanumeric);
        }
    }

    fn may_contain(&self, at: usize) -> bool {
        self.is_open.iter().zip(self.last).any(|(is_open, last)| *is_open && last > Some(at))
    }
}
