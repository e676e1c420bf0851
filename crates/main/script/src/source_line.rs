//! A line with its origin, which maps positions in the line to places in the script.
//!
//! A line is part of a script, or typed at the prompt or at a standalone console, or composed from the parts of a
//! script in YAML. A composed line is parsed like any other, and its errors are shown at their places in the script.
//!
//! Deliberately missing: the meaning of the words.

mod replacement;

use std::ops::Range;

use crate::command::{CommandInfo, ConsoleForm};
use crate::quoting::json_string;
use crate::reference::SourceSpan;
use crate::usage::hint_in_yaml;

pub(super) use replacement::{Replacements, part_of, replaced};

/// One command as a line.
#[derive(Clone, Copy, Debug)]
pub struct SourceLine<'t> {
    /// The number of the line in the script, from 1. For a composed line, the number of its first part.
    pub number: usize,
    /// The text of the line without its line end.
    pub text: &'t str,
    origin: LineOrigin<'t>,
}

/// The origin of a line.
#[derive(Clone, Copy, Debug)]
pub(super) enum LineOrigin<'t> {
    /// The line is part of a script.
    Script,
    /// The line was typed at the prompt of `master`.
    Prompt,
    /// A line that a test has sent.
    Order,
    /// The line was composed from the parts of a script in YAML.
    Mapped(&'t MappedLine),
    /// The line is part of a script in lines. It was joined from several, or has the values of its parameters and
    /// counters.
    Expanded(&'t MappedLine),
    /// The line was typed at the console of a standalone node.
    Standalone,
}

impl<'t> SourceLine<'t> {
    /// Returns a line of this origin. `number` counts from 1, and `text` does not include the line end.
    pub(super) fn new(number: usize, text: &'t str, origin: LineOrigin<'t>) -> Self {
        Self { number, text, origin }
    }

    /// Returns a line that was composed from a script in YAML. Its number is that of its first part.
    pub(super) fn of_mapped(mapped: &'t MappedLine) -> Self {
        let number = mapped.parts.first().map_or(1, |part| part.place.line);
        Self { number, text: &mapped.text, origin: LineOrigin::Mapped(mapped) }
    }

    /// Returns whether the line was typed at a standalone console.
    pub(super) fn is_standalone(&self) -> bool {
        matches!(self.origin, LineOrigin::Standalone)
    }

    /// Returns whether the line was typed at the prompt.
    pub(super) fn is_at_prompt(&self) -> bool {
        matches!(self.origin, LineOrigin::Prompt)
    }

    pub(super) fn is_order(&self) -> bool {
        matches!(self.origin, LineOrigin::Order)
    }

    /// Returns whether a command can continue on the next line where this line comes from.
    pub(super) fn may_have_breaks(&self) -> bool {
        matches!(self.origin, LineOrigin::Script | LineOrigin::Expanded(_) | LineOrigin::Prompt)
    }

    /// Returns whether the line was composed from a script in YAML.
    pub(super) fn is_mapped(&self) -> bool {
        matches!(self.origin, LineOrigin::Mapped(_))
    }

    /// Returns the key or value of a script in YAML for which the word at the byte `start` is a placeholder.
    pub(super) fn datum_at(&self, start: usize) -> Option<&'t str> {
        let LineOrigin::Mapped(mapped) = self.origin else { return None };
        let index = mapped.data.binary_search_by_key(&start, |(at, _)| *at).ok()?;
        Some(&mapped.data[index].1)
    }

    /// Returns a line with the same number and another text. Its places must not be shown, since they are positions in
    /// the new text.
    pub(super) fn with_text(self, text: &'t str) -> Self {
        Self { text, origin: LineOrigin::Script, ..self }
    }

    /// Returns the place of these bytes of the line in the script.
    pub(super) fn place(&self, range: Range<usize>) -> SourceSpan {
        match self.origin {
            LineOrigin::Script | LineOrigin::Prompt | LineOrigin::Order | LineOrigin::Standalone => {
                SourceSpan { line: self.number, start: range.start, end: range.end }
            }
            LineOrigin::Mapped(mapped) | LineOrigin::Expanded(mapped) => mapped.place(range),
        }
    }

    /// Returns the end of the help for an error in `command`: its usage and an example, in the form that is valid
    /// where this line comes from.
    pub(super) fn hint(&self, command: &CommandInfo, console: Option<ConsoleForm>) -> String {
        let (usage, example) = match (console, self.origin) {
            (None, LineOrigin::Mapped(mapped)) if mapped.is_typed_line => ("NODES: TEXT".to_owned(), "s1: put a 1"),
            (None, LineOrigin::Mapped(_)) => return hint_in_yaml(command),
            (
                None,
                LineOrigin::Script
                | LineOrigin::Expanded(_)
                | LineOrigin::Prompt
                | LineOrigin::Order
                | LineOrigin::Standalone,
            ) => (command.usage(), command.example_in_help()),
            (Some(console), LineOrigin::Standalone) => (command.usage_by_hand(console), console.example_by_hand()),
            (
                Some(console),
                LineOrigin::Script
                | LineOrigin::Expanded(_)
                | LineOrigin::Prompt
                | LineOrigin::Order
                | LineOrigin::Mapped(_),
            ) => (command.usage_at(console, command.name), console.example),
        };
        format!("usage: {usage}\nexample: {example}")
    }
}

/// A line composed from the parts of a script in YAML, or from continued lines, with the place of each part.
///
/// Invariants:
/// 1. The line has at least one part when a place is requested. Parts are in the order of the line and do not overlap.
/// 2. A part that is as long as its place has the same bytes there. Otherwise only the place of the whole part is
///    known.
#[derive(Clone, Debug, Default)]
pub(super) struct MappedLine {
    pub(super) text: String,
    parts: Vec<LinePart>,
    /// The keys and values that are not single words, each with the byte at which its placeholder begins.
    data: Vec<(usize, String)>,
    /// The bytes at which the other keys and values begin.
    plain_data: Vec<usize>,
    /// The step as YAML in one line, if it contains `$`, for the formatter.
    pub(super) step: Option<String>,
    /// Whether a part of the line was refused and is missing. That was reported, so the line must not be executed.
    pub(super) is_refused: bool,
    /// Whether the line is the long form of `NODES: TEXT`, in either notation.
    pub(super) is_typed_line: bool,
}

impl MappedLine {
    /// Appends a word, after a space if it is not the first one.
    pub(super) fn push(&mut self, text: &str, place: SourceSpan) {
        self.separate();
        self.glue(text, place);
    }

    /// Appends a placeholder for a key or value that is not a single word.
    pub(super) fn push_datum(&mut self, text: &str, place: SourceSpan) {
        self.separate();
        self.data.push((self.text.len(), text.to_owned()));
        // The parser must take it for one word, so it has no spaces and no double quotes.
        let placeholder = json_string(text).replace('"', "'").replace(' ', "\\x20");
        self.glue(&placeholder, place);
    }

    /// Appends a space, unless the line is empty.
    pub(super) fn separate(&mut self) {
        if !self.text.is_empty() {
            self.text.push(' ');
        }
    }

    /// Appends a part without a space before it.
    pub(super) fn glue(&mut self, text: &str, place: SourceSpan) {
        let start = self.text.len();
        self.text.push_str(text);
        self.parts.push(LinePart { range: start..self.text.len(), place });
    }

    /// Appends a mark that lines have and YAML does not, such as `:`. Its place is the end of the part before it.
    pub(super) fn mark(&mut self, text: &str) {
        if let Some(&LinePart { place: before, .. }) = self.parts.last() {
            self.glue(text, SourceSpan { start: before.end, ..before });
        }
    }

    /// Returns the byte of a joined line at which this place in the script begins.
    pub(super) fn byte_at(&self, place: SourceSpan) -> usize {
        let part = self.parts.iter().find(|part| part.place.line == place.line).expect("the place is in this line");
        part.range.start + place.start - part.place.start
    }

    /// Returns the place of the bytes `range` in the script. If they come from several lines of the script, the place
    /// ends with the first part.
    pub(super) fn place(&self, range: Range<usize>) -> SourceSpan {
        let begun_before = |at: usize| self.parts.partition_point(|part| part.range.start < at).saturating_sub(1);
        let mut first = begun_before(range.start + 1);
        // The space between two parts belongs to neither. A range that begins there is shown from the next part on.
        if !range.is_empty() && range.start >= self.parts[first].range.end && begun_before(range.end) > first {
            first += 1;
        }
        let first = &self.parts[first];
        let last = &self.parts[begun_before(range.end)];
        let start = first.byte_in_script(range.start).unwrap_or(first.place.start);
        let end = if range.is_empty() {
            start
        } else if last.place.line == first.place.line {
            last.byte_in_script(range.end).unwrap_or(last.place.end)
        } else {
            first.place.end
        };
        SourceSpan { line: first.place.line, start, end: end.max(start) }
    }
}

/// Some bytes of a [`MappedLine`], and where the script has them.
#[derive(Clone, Debug)]
struct LinePart {
    range: Range<usize>,
    place: SourceSpan,
}

impl LinePart {
    /// Converts the byte `at` of the line. Returns `None` inside a part whose text differs in the script.
    fn byte_in_script(&self, at: usize) -> Option<usize> {
        let Self { range, place } = self;
        if at <= range.start {
            Some(place.start)
        } else if at >= range.end {
            Some(place.end)
        } else if range.len() == place.range().len() {
            Some(place.start + at - range.start)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `- put: [c1, "\x62", é]` as a line.
    fn example() -> MappedLine {
        let source = r#"- put: [c1, "\x62", é]"#;
        let place = |text: &str| {
            let start = source.find(text).unwrap();
            SourceSpan { line: 7, start, end: start + text.len() }
        };
        let mut composed = MappedLine::default();
        composed.push("put", place("put"));
        composed.push("c1", place("c1"));
        composed.push("b", place(r#""\x62""#));
        composed.push("é", place("é"));
        composed
    }

    #[test]
    fn line_ranges_map_to_source_spans() {
        let composed = example();
        let line = SourceLine::of_mapped(&composed);
        assert_eq!((line.text, line.number), ("put c1 b é", 7));
        let place = |range| {
            let SourceSpan { line, start, end } = composed.place(range);
            (line, start, end)
        };
        assert_eq!(place(4..6), (7, 8, 10), "c1");
        assert_eq!(place(5..6), (7, 9, 10), "the 1 of c1");
        assert_eq!(place(7..8), (7, 12, 18), "what has an escape, as a whole");
        assert_eq!(place(9..11), (7, 20, 22), "a letter of two bytes");
        assert_eq!(place(4..11), (7, 8, 22), "several words");
        assert_eq!(place(11..11), (7, 22, 22), "after the last word");
        assert_eq!(place(6..7), (7, 10, 10), "a blank that the script does not have");
    }
}
