//! Joins the lines of a long `run`, `role` or `console` command.
//!
//! Such a line continues if it ends with a space and a backslash that are in no comment. No valid command of one line
//! ends that way. A backslash that touches a word, or that ends any other command, may be data: `ready=C:\`.
//!
//! Guarantees:
//! 1. The backslash, the line break and the spaces around them become one space, also between quotes.
//! 2. Comment lines between the parts are skipped. A blank line, or the end of the text, ends the command.
//! 3. Each byte of a joined line keeps its place in the script.
//!
//! Deliberately missing: a break inside a word.

use std::iter;

use splitbrain_core::base::input_text::typed;

use crate::may::name_without_may;
use crate::notation::{ACTION, ADD, CONSOLE, DRIVER, REMOVE, ROLE, RUN, UPGRADE};
use crate::remarks::remark;
use crate::source_line::{LineOrigin, MappedLine, SourceLine};
use crate::words::{SPACES, SeparateParenthesis, Word, Words};

/// The commands whose lines can continue.
pub(super) const CONTINUED_COMMANDS: [&str; 8] = [RUN, ROLE, CONSOLE, DRIVER, ACTION, ADD, REMOVE, UPGRADE];

/// Tells a reader of single lines whether the next one belongs to the same command.
#[derive(Clone, Copy, Debug, Default)]
pub struct Continuation {
    is_open: bool,
    /// Whether the next line begins between quotes, where `#` starts no comment.
    is_in_quotes: bool,
}

impl Continuation {
    /// Returns whether the next line continues a command.
    #[must_use]
    pub fn is_open(self) -> bool {
        self.is_open
    }

    /// Reads the next line, which is given without its line end.
    pub fn note_line(&mut self, line: &str) {
        if self.is_open && comment_of(line).is_some() {
            return;
        }
        *self = self.after(line).unwrap_or_default();
    }

    /// Returns the state after a line, or `None` if the line ends its command.
    fn after(self, line: &str) -> Option<Self> {
        let text = before_backslash(line)?;
        if !self.is_open && !can_continue(text) {
            return None;
        }
        // The space keeps a parenthesis from opening a list, and the quote opens the text of the previous line again.
        let text = if self.is_open { &format!(" {}{text}", if self.is_in_quotes { "\"" } else { "" }) } else { text };
        let head = if self.is_open { Word::at(0, "") } else { name_without_may(text)? };
        let mut words = Words::after(text, &head, SeparateParenthesis::Word);
        words.skip_texts();
        words.comment().is_none().then_some(Self { is_open: true, is_in_quotes: words.ends_in_quotes })
    }
}

/// A line of a script together with the lines that continue it.
pub(super) struct LogicalLine<'t> {
    first: SourceLine<'t>,
    /// The further lines, including the comment lines among them.
    rest: Vec<SourceLine<'t>>,
    /// The command in one line, if the first line continues.
    pub(super) joined: Option<MappedLine>,
}

impl<'t> LogicalLine<'t> {
    /// Returns the line to parse. It has the number of the first line.
    pub(super) fn line(&self) -> SourceLine<'_> {
        match &self.joined {
            Some(joined) => SourceLine::new(self.first.number, &joined.text, LineOrigin::Expanded(joined)),
            None => self.first,
        }
    }

    /// Returns the lines as they are written.
    pub(super) fn physical_lines(&self) -> impl Iterator<Item = SourceLine<'t>> {
        iter::once(self.first).chain(self.rest.iter().copied())
    }

    /// Returns the first line as it is written.
    pub(super) fn first(&self) -> SourceLine<'t> {
        self.first
    }

    /// Returns the comments between the parts, without their marks.
    pub(super) fn inner_comments(&self) -> impl Iterator<Item = &'t str> {
        self.rest.iter().filter_map(|line| comment_of(line.text))
    }
}

/// Groups lines by their commands.
pub(super) fn logical_lines<'t>(lines: impl Iterator<Item = SourceLine<'t>>) -> impl Iterator<Item = LogicalLine<'t>> {
    let mut lines = lines.peekable();
    iter::from_fn(move || {
        let first = lines.next()?;
        let mut continuation = Continuation::default();
        continuation.note_line(first.text);
        let mut logical = LogicalLine { first, rest: Vec::new(), joined: None };
        if !continuation.is_open() {
            return Some(logical);
        }
        let mut joined = MappedLine::default();
        append(&mut joined, first, continuation);
        // A blank line is left to the caller, which keeps it for the formatter.
        while continuation.is_open()
            && let Some(line) = lines.next_if(|line| !line.text.trim_matches(SPACES).is_empty())
        {
            continuation.note_line(line.text);
            if comment_of(line.text).is_none() {
                append(&mut joined, line, continuation);
            }
            logical.rest.push(line);
        }
        logical.joined = Some(joined);
        Some(logical)
    })
}

/// Appends a line without its indentation, and without its backslash if that has left the command open.
fn append(joined: &mut MappedLine, line: SourceLine<'_>, after: Continuation) {
    let text = before_backslash(line.text).filter(|_| after.is_open()).unwrap_or(line.text);
    // The first line keeps its indentation, so that the command's name has the same bytes in both forms.
    let part = if joined.text.is_empty() { text } else { text.trim_start_matches(SPACES) };
    if !part.is_empty() {
        joined.push(part, line.place(text.len() - part.len()..text.len()));
    }
}

/// Returns whether a line begins with one of the [`CONTINUED_COMMANDS`].
pub(super) fn can_continue(line: &str) -> bool {
    name_without_may(&typed(line)).is_some_and(|name| CONTINUED_COMMANDS.contains(&name.text))
}

/// Returns the text before the last word of a line, if that word is a backslash.
fn before_backslash(line: &str) -> Option<&str> {
    let text = line.trim_end_matches(SPACES).strip_suffix('\\')?;
    (text.is_empty() || text.ends_with(SPACES)).then(|| text.trim_end_matches(SPACES))
}

fn comment_of(line: &str) -> Option<&str> {
    remark(line).flatten()
}
