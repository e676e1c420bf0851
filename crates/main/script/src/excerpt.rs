//! Shortens a long line to the part around the place of an error.
//!
//! A line of at most [`WIDTH`] characters is shown whole. Of a longer one, that many characters around the marked bytes
//! are shown, with `…` in place of the rest. The work depends on the width, not on the length of the line.
//!
//! Deliberately missing: the caret, and how tabs and control characters are drawn.

use std::ops::Range;

/// The most characters of a line that are shown.
const WIDTH: usize = 120;
/// The number of characters before the marked ones in an excerpt, unless fewer follow the mark.
const BEFORE: usize = 30;
/// The sign for omitted text.
const ELLIPSIS: &str = "…";
/// The most characters of a word that a message shows.
const WORD_WIDTH: usize = 40;

/// A part of a line, with the marked bytes in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Excerpt {
    pub(super) text: String,
    pub(super) marked: Range<usize>,
}

impl Excerpt {
    /// Returns the part of `line` that is shown if `marked` is marked. If these bytes are not in the line, its
    /// beginning is marked.
    pub(super) fn of(line: &str, marked: Range<usize>) -> Self {
        let marked = if line.get(marked.clone()).is_some() { marked } else { 0..0 };
        let (before, after) = line.split_at(marked.start);
        // The text after the mark gets the space that the text before it does not need, and the other way round.
        let least_before = before.chars().rev().take(BEFORE).count();
        let (after_end, after_count) = first_characters(after, WIDTH - least_before);
        let start = last_characters(before, WIDTH - after_count);
        let end = marked.start + after_end;

        let ellipsis = |needed: bool| if needed { ELLIPSIS } else { "" };
        let upto = marked.end.min(end);
        let mut text = ellipsis(start > 0).to_owned();
        text.extend(line[start..marked.start].chars().map(visible));
        let begin = text.len();
        text.extend(line[marked.start..upto].chars().map(visible));
        let marked = begin..text.len();
        text.extend(line[upto..end].chars().map(visible));
        text.push_str(ellipsis(end < line.len()));
        Self { text, marked }
    }
}

/// Replaces control characters above U+007F. The renderer replaces only tabs and the other control characters.
fn visible(c: char) -> char {
    if c.is_control() && !c.is_ascii() { char::REPLACEMENT_CHARACTER } else { c }
}

/// Returns a word in backquotes for a message, shortened if it is long.
pub(super) fn in_backquotes(word: &str) -> String {
    let (end, _) = first_characters(word, WORD_WIDTH);
    let more = if end < word.len() { ELLIPSIS } else { "" };
    format!("`{}{more}`", &word[..end])
}

/// Returns the last character boundary of `text` that is not after the byte `at`.
pub(super) fn boundary_before(text: &str, at: usize) -> usize {
    (0..=at).rev().find(|&at| text.is_char_boundary(at)).unwrap_or(0)
}

/// Returns the length of the first `limit` characters of `text` in bytes, and their number.
fn first_characters(text: &str, limit: usize) -> (usize, usize) {
    let mut bytes = 0;
    let mut count = 0;
    for character in text.chars().take(limit) {
        bytes += character.len_utf8();
        count += 1;
    }
    (bytes, count)
}

/// Returns the byte at which the last `limit` characters of `text` begin.
fn last_characters(text: &str, limit: usize) -> usize {
    text.len() - text.chars().rev().take(limit).map(char::len_utf8).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_line_is_shown_whole() {
        let line = "é".repeat(WIDTH);
        for start in 0..=WIDTH {
            let marked = start * 2..WIDTH * 2;
            assert_eq!(Excerpt::of(&line, marked.clone()), Excerpt { text: line.clone(), marked });
        }
    }

    #[test]
    fn a_long_line_is_shortened_around_what_is_marked() {
        for at in [0, 10, 500, 990, 1_000] {
            let line = format!("{}é→{}", "a".repeat(at), "ö".repeat(1_000 - at));
            let excerpt = Excerpt::of(&line, at..at + "é→".len());
            assert_eq!(&excerpt.text[excerpt.marked.clone()], "é→");
            assert!(excerpt.text.chars().count() <= WIDTH + 2, "{at}");
            assert_eq!(excerpt.text.starts_with(ELLIPSIS), at > 118, "{at}");
        }
    }

    #[test]
    fn a_long_marked_part_is_marked_as_far_as_it_is_shown() {
        let line = "x".repeat(100_000);
        let excerpt = Excerpt::of(&line, 50_000..100_000);
        assert_eq!(excerpt.text, format!("…{}…", "x".repeat(WIDTH)));
        assert_eq!(excerpt.marked, ELLIPSIS.len() + BEFORE..ELLIPSIS.len() + WIDTH);
    }

    #[test]
    fn a_long_word_is_shortened() {
        assert_eq!(in_backquotes("put"), "`put`");
        assert_eq!(in_backquotes(&"ü".repeat(50)), format!("`{}…`", "ü".repeat(40)));
    }
}
