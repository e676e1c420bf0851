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
    let mut lines = Vec::new();
    for line in text.split('\n') {
        let margin = " ".repeat(indentation(line, width));
        lines.push(wrapped_line(line, width, &margin));
    }
    lines.join("\n")
}

/// Breaks one line, and begins each further line with `margin`.
#[must_use]
pub fn wrapped_line(line: &str, width: usize, margin: &str) -> String {
    if display_width(line) <= width || has_command(line) {
        return line.to_owned();
    }
    let room = width.saturating_sub(display_width(margin));
    let mut text = String::new();
    let mut column = 0;
    for (index, piece) in pieces(line, room).into_iter().enumerate() {
        let word = piece.trim_start_matches(' ');
        // A word that fits no line stays after its label, as in `saved: PATH`.
        let stays_with_label = index == 1 && display_width(word) > room;
        if index > 0 && column + display_width(piece) > width && !stays_with_label {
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
    let own_indent = line.len() - text.len();
    let max_indent = width / 2;
    let mut indent = (own_indent + HANGING).min(max_indent);
    // Two spaces separate the columns of a table. The last column that leaves enough room wins.
    for (gap, _) in text.trim_end().match_indices("  ") {
        let rest = text[gap..].trim_start_matches(' ');
        let column = display_width(&line[..line.len() - rest.len()]);
        if column <= max_indent {
            indent = column;
        }
    }
    indent
}

/// Splits a line at the places where it may be broken. Each piece begins with the spaces before it.
fn pieces(line: &str, room: usize) -> Vec<&str> {
    let mut pieces = Vec::new();
    let mut rest = line.trim_end_matches(' ');
    while !rest.is_empty() {
        let text = rest.trim_start_matches(' ');
        let spaces = rest.len() - text.len();
        let length = unbreakable_length(text, room);
        let (piece, after) = rest.split_at(spaces + length);
        if display_width(&text[..length]) > room {
            pieces.extend(piece.split_inclusive('|'));
        } else {
            pieces.push(piece);
        }
        rest = after;
    }
    pieces
}

/// Returns the length of the first word of a string. The spaces within a short group do not end the word.
fn unbreakable_length(text: &str, room: usize) -> usize {
    let group_end = match group_length(text) {
        Some(length) if display_width(&text[..length]) <= SHORT_GROUP.min(room) => length,
        _ => 0,
    };
    match text[group_end..].find(' ') {
        Some(space) => group_end + space,
        None => text.len(),
    }
}

/// Returns the length of the code or the optional part with which a string begins.
fn group_length(text: &str) -> Option<usize> {
    let closing = match text.chars().next()? {
        '`' => '`',
        '[' => ']',
        _ => return None,
    };
    let inner_length = text[1..].find(closing)?;
    Some(inner_length + 2)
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
        fn only_whitespace_changes(text in "[a-cé語 `\\[\\]|\n]{0,60}", width in 0..30_usize) {
            prop_assert_eq!(wrapped(&text, width).replace([' ', '\n'], ""), text.replace([' ', '\n'], ""));
        }
    }
}
