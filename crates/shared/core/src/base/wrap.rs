//! Breaks lines of prose between words, so that they fit a width.
//!
//! 1. A line that fits stays as it is, and so does a line with a command of `master` to copy.
//! 2. No word is broken: a path or a quoted line of JSON that is too long sticks out. A list such as `a|b|c` that is too
//!    long is broken after a bar.
//! 3. Code in backticks, and an optional part of a usage in brackets, stay on one line if they are short.

use textwrap::core::display_width;

/// How far the continuation of a line is indented beyond the line itself.
const HANGING: usize = 2;
/// The widest code or optional part that is kept on one line.
const SHORT_GROUP: usize = 40;

/// Breaks each line of a string. The rest of a line is indented below it, and the rest of a row of a table stays in the
/// last column.
#[must_use]
pub fn wrapped(text: &str, width: usize) -> String {
    let lines = text.split('\n').map(|line| wrapped_line(line, width, &" ".repeat(indentation(line, width))));
    lines.collect::<Vec<_>>().join("\n")
}

/// Breaks one line, and begins each further line with `margin`.
#[must_use]
pub fn wrapped_line(line: &str, width: usize, margin: &str) -> String {
    if display_width(line) <= width || has_command(line) {
        return line.to_owned();
    }
    let room = width.saturating_sub(display_width(margin));
    let (mut text, mut column) = (String::new(), 0);
    for (index, piece) in pieces(line, room).into_iter().enumerate() {
        let word = piece.trim_start_matches(' ');
        // A word that fits no line stays behind its label, as in `saved: PATH`.
        let is_behind_label = index == 1 && display_width(word) > room;
        if index > 0 && column + display_width(piece) > width && !is_behind_label {
            text.extend(["\n", margin, word]);
            column = display_width(margin) + display_width(word);
        } else {
            text.push_str(piece);
            column += display_width(piece);
        }
    }
    text
}

/// Returns whether a line ends with a command to copy, as `repeat: master -v a.txt` does.
fn has_command(line: &str) -> bool {
    line.split_once(": master ").is_some_and(|(label, _)| label != "error")
}

/// Returns the column at which the rest of a line begins.
fn indentation(line: &str, width: usize) -> usize {
    let text = line.trim_start_matches(' ');
    let own = line.len() - text.len();
    let gaps = text.trim_end().match_indices("  ").map(|(gap, _)| text[gap..].trim_start_matches(' '));
    let columns = gaps.map(|rest| display_width(&line[..line.len() - rest.len()]));
    columns.filter(|column| *column <= width / 2).last().unwrap_or((own + HANGING).min(width / 2))
}

/// Splits a line at the places where it may be broken. Each piece begins with the spaces before it.
fn pieces(line: &str, room: usize) -> Vec<&str> {
    let mut pieces = Vec::new();
    let mut rest = line.trim_end_matches(' ');
    while !rest.is_empty() {
        let text = rest.trim_start_matches(' ');
        let group = group_length(text).filter(|length| display_width(&text[..*length]) <= SHORT_GROUP.min(room));
        let group = group.unwrap_or(0);
        let length = text[group..].find(' ').map_or(text.len(), |space| group + space);
        let (piece, behind) = rest.split_at(rest.len() - text.len() + length);
        if display_width(&text[..length]) > room {
            pieces.extend(piece.split_inclusive('|'));
        } else {
            pieces.push(piece);
        }
        rest = behind;
    }
    pieces
}

/// Returns the length of the code or the optional part with which a string begins.
fn group_length(text: &str) -> Option<usize> {
    let (inner, end) = text.strip_prefix('`').zip(Some('`')).or_else(|| text.strip_prefix('[').zip(Some(']')))?;
    inner.find(end).map(|length| length + 2)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn lines_are_broken_between_words() {
        for (line, broken) in [
            ("it fits  as it is ", "it fits  as it is "),
            ("error: the well-known word stays whole", "error: the well-known\n  word stays whole"),
            ("  lost  a row stays in its column", "  lost  a row stays in\n        its column"),
            ("you may try `master help` now", "you may try\n  `master help` now"),
            ("cluster servers=N [within TIME]", "cluster servers=N\n  [within TIME]"),
            ("verify sessions|leaders|messages|all", "verify sessions|leaders|\n  messages|all"),
            ("saved: scripts/found/a-very-long-name.txt", "saved: scripts/found/a-very-long-name.txt"),
            ("repeat: master --seed 1 --strict a.txt", "repeat: master --seed 1 --strict a.txt"),
            ("error: master runs one script only", "error: master runs one\n  script only"),
            ("größe größe größe größer größe", "größe größe größe größer\n  größe"),
        ] {
            assert_eq!(wrapped(line, 24), broken);
        }
    }

    proptest! {
        #[test]
        fn only_blanks_change(text in "[a-cé語 `\\[\\]|\n]{0,60}", width in 0..30_usize) {
            prop_assert_eq!(wrapped(&text, width).replace([' ', '\n'], ""), text.replace([' ', '\n'], ""));
        }
    }
}
