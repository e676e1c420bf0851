//! Lays out a script in YAML: two spaces for each level, and standard spaces around punctuation.
//!
//! The YAML parser says where the scalars are, and their text is copied. A scalar or a pair of brackets that continues
//! on further lines moves as a whole with the collection that contains it, which keeps the value of a block scalar. A
//! list may stay at the column of its key. A comment moves with the lines that have its column, so that steps which
//! are commented out still fit when they are restored.

use std::ops::Range;

use splitbrain_core::base::input_text::typed;

use crate::words::SPACES;
use crate::yaml::{WrittenScalar, written_scalars};

/// The columns of one level, which is also the width of `- `.
const INDENTATION: usize = 2;

pub(super) fn format(text: &str) -> String {
    let Some(scalars) = written_scalars(text) else { return text.to_owned() };
    if depends_on_look_alikes(text, &scalars) {
        return text.to_owned();
    }
    let mut layout = YamlLayout { text, scalars, ..YamlLayout::default() };
    let mut start = 0;
    for line in text.split_terminator('\n') {
        layout.add_line(start..start + line.strip_suffix('\r').unwrap_or(line).len());
        start += line.len() + 1;
    }
    layout.write_waiting_lines(&layout.levels.clone(), None);
    // A final line end would become part of the value.
    if layout.in_block_scalar && !text.ends_with('\n') {
        layout.output.pop();
    }
    layout.output
}

/// Returns whether the document has another structure once look-alikes of spaces and quotes are replaced.
fn depends_on_look_alikes(text: &str, scalars: &[WrittenScalar]) -> bool {
    let replaced = typed(text);
    if replaced == text {
        return false;
    }
    let Some(others) = written_scalars(&replaced) else { return false };
    let is_same = |(one, other): (&WrittenScalar, &WrittenScalar)| {
        typed(&text[one.bytes.clone()]) == replaced[other.bytes.clone()]
    };
    scalars.len() != others.len() || !scalars.iter().zip(&others).all(is_same)
}

/// The column of a block collection, before and after formatting.
#[derive(Clone, Copy, Default)]
struct IndentationLevel {
    old: usize,
    new: usize,
}

impl IndentationLevel {
    /// Moves a column as far as the collection moves.
    fn shift(self, column: usize) -> usize {
        (column + self.new).saturating_sub(self.old)
    }
}

/// A piece of one line.
struct YamlToken<'t> {
    kind: YamlTokenKind,
    text: &'t str,
    start: usize,
    /// The spaces before the token.
    gap: &'t str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum YamlTokenKind {
    Scalar,
    Comment,
    Open,
    Close,
    Comma,
    Colon,
    /// `|` or `>`, with its indicators.
    BlockHeader,
    /// `-` or `?`.
    Entry,
    /// `---` or `...`.
    DocumentMarker,
}

#[derive(Default)]
struct YamlLayout<'t> {
    text: &'t str,
    scalars: Vec<WrittenScalar>,
    /// The open block collections, from the outermost to the innermost.
    levels: Vec<IndentationLevel>,
    open_brackets: usize,
    in_block_scalar: bool,
    /// The comments and blank lines since the last other line. Their columns depend on the next one.
    waiting: Vec<&'t str>,
    output: String,
}

impl<'t> YamlLayout<'t> {
    fn add_line(&mut self, range: Range<usize>) {
        let line = &self.text[range.clone()];
        let column = column_of(line);
        let content = line.trim_start_matches(SPACES);
        let is_block_text = self.scalar_at(range.end - content.len()).is_some_and(|scalar| scalar.is_block);
        if !content.is_empty() && !is_block_text {
            self.in_block_scalar = false;
        }
        let continues_scalar = self.scalar_at(range.start).is_some_and(|scalar| scalar.bytes.start < range.start);
        let shifted = if line.is_empty() { 0 } else { self.innermost().shift(column) };
        if self.in_block_scalar {
            self.write_line(shifted, &line[column..]);
        } else if continues_scalar || (self.open_brackets > 0 && !content.is_empty()) {
            self.write_waiting_lines(&[], None);
            self.write_tokens(shifted, &self.tokens(range.start + column..range.end));
        } else if content.is_empty() || content.starts_with('#') {
            self.waiting.push(line);
        } else {
            let tokens = self.tokens(range.clone());
            let levels_before = self.levels.clone();
            let new = self.enter_collections(&tokens, range.start).unwrap_or(shifted);
            self.write_waiting_lines(&levels_before, Some(IndentationLevel { old: column, new }));
            self.write_tokens(new, &tokens);
        }
    }

    /// Notes the collections whose entries begin in a line. Returns the new column of the line, unless it has only a
    /// value.
    fn enter_collections(&mut self, tokens: &[YamlToken<'_>], line_start: usize) -> Option<usize> {
        if tokens[0].kind == YamlTokenKind::DocumentMarker {
            return Some(0);
        }
        let is_entry = |token: &&YamlToken<'_>| matches!(token.kind, YamlTokenKind::Entry | YamlTokenKind::Colon);
        let entries = tokens.iter().take_while(is_entry).count();
        let has_key = matches!(
            &tokens[entries..],
            [YamlToken { kind: YamlTokenKind::Scalar, .. }, YamlToken { kind: YamlTokenKind::Colon, .. }, ..]
        );
        // `- - key: value` begins three collections: one for each dash, and one for the key.
        let collections = if has_key { entries + 1 } else { entries };
        let mut first = None;
        for token in &tokens[..collections] {
            let column = self.enter(token.start - line_start);
            first = first.or(Some(column));
        }
        first
    }

    /// Continues or opens the collection at a column. Returns its new column.
    fn enter(&mut self, old: usize) -> usize {
        self.levels.retain(|level| level.old <= old);
        let new = match self.levels.last() {
            Some(level) if level.old == old => return level.new,
            Some(parent) => parent.new + INDENTATION,
            None => 0,
        };
        self.levels.push(IndentationLevel { old, new });
        new
    }

    fn innermost(&self) -> IndentationLevel {
        self.levels.last().copied().unwrap_or_default()
    }

    fn scalar_at(&self, at: usize) -> Option<&WrittenScalar> {
        let index = self.scalars.partition_point(|scalar| scalar.bytes.end <= at);
        self.scalars.get(index).filter(|scalar| scalar.bytes.start <= at)
    }

    fn tokens(&self, Range { start: mut at, end }: Range<usize>) -> Vec<YamlToken<'t>> {
        let mut tokens = Vec::new();
        loop {
            let gap_start = at;
            if self.scalar_at(at).is_none() {
                at = end - self.text[at..end].trim_start_matches(SPACES).len();
            }
            if at == end {
                return tokens;
            }
            let (kind, length) = match self.scalar_at(at) {
                Some(scalar) => (YamlTokenKind::Scalar, scalar.bytes.end.min(end) - at),
                None => punctuation(&self.text[at..end]),
            };
            let text = &self.text[at..at + length];
            tokens.push(YamlToken { kind, text, start: at, gap: &self.text[gap_start..at] });
            at += length;
        }
    }

    fn write_tokens(&mut self, column: usize, tokens: &[YamlToken<'_>]) {
        let mut content = String::new();
        let mut previous = None;
        for token in tokens {
            if let Some(previous) = previous {
                content += separator(previous, token);
            }
            content += token.text;
            previous = Some(token.kind);
            match token.kind {
                YamlTokenKind::Open => self.open_brackets += 1,
                YamlTokenKind::Close => self.open_brackets = self.open_brackets.saturating_sub(1),
                YamlTokenKind::BlockHeader => self.in_block_scalar = true,
                _ => {}
            }
        }
        self.write_line(column, &content);
    }

    /// Writes the comments and blank lines between a line within `levels` and a line at `next`.
    fn write_waiting_lines(&mut self, levels: &[IndentationLevel], next: Option<IndentationLevel>) {
        for line in std::mem::take(&mut self.waiting) {
            let comment = line.trim_start_matches(SPACES);
            let old = column_of(line);
            let new = match next {
                _ if comment.is_empty() => 0,
                Some(next) if next.old == old => next.new,
                Some(_) | None => comment_column(levels, old),
            };
            self.write_line(new, comment);
        }
    }

    fn write_line(&mut self, column: usize, content: &str) {
        self.output.extend([&" ".repeat(column), content, "\n"]);
    }
}

fn column_of(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

/// Returns the new column of a comment. It does not pass a deeper collection, whose block scalar could swallow it.
fn comment_column(levels: &[IndentationLevel], old: usize) -> usize {
    let (outer, deeper) = levels.split_at(levels.partition_point(|level| level.old <= old));
    let shifted = outer.last().map_or(old, |level| level.shift(old));
    deeper.first().map_or(shifted, |level| shifted.min(level.new))
}

/// Returns the kind and length of the token with which a text outside all scalars begins.
fn punctuation(text: &str) -> (YamlTokenKind, usize) {
    let word = text.find(SPACES).unwrap_or(text.len());
    match text.as_bytes()[0] {
        b'#' => (YamlTokenKind::Comment, text.len()),
        b'[' | b'{' => (YamlTokenKind::Open, 1),
        b']' | b'}' => (YamlTokenKind::Close, 1),
        b',' => (YamlTokenKind::Comma, 1),
        b':' => (YamlTokenKind::Colon, 1),
        b'|' | b'>' => (YamlTokenKind::BlockHeader, word),
        _ if word == 1 => (YamlTokenKind::Entry, 1),
        _ => (YamlTokenKind::DocumentMarker, word),
    }
}

/// Returns the spaces between two tokens. A comment keeps those before it, which may align it.
fn separator<'t>(previous: YamlTokenKind, token: &YamlToken<'t>) -> &'t str {
    match (previous, token.kind) {
        (_, YamlTokenKind::Comment) => token.gap,
        (YamlTokenKind::Colon | YamlTokenKind::Entry, _) => " ",
        (YamlTokenKind::Open, _) | (_, YamlTokenKind::Close | YamlTokenKind::Comma | YamlTokenKind::Colon) => "",
        _ => " ",
    }
}
