//! Removes the escape sequences (ECMA-48) with which programs colour their logs, even in a file.
//!
//! Control characters stay, because tabs separate the columns of some logs. `strip-ansi-escapes` would drop them.

use std::borrow::Cow;

use vte::{Parser, Perform};

const ESCAPE: char = '\x1b';

/// Returns the text without escape sequences. It has the same lines as before.
#[must_use]
pub fn without_escape_sequences(text: &str) -> Cow<'_, str> {
    if !text.contains(ESCAPE) {
        return Cow::Borrowed(text);
    }
    let mut plain = PlainText(String::with_capacity(text.len()));
    for line in text.split_inclusive('\n') {
        // Each line has its own parser, so that a sequence without an end cannot swallow later lines.
        Parser::new().advance(&mut plain, line.trim_end_matches('\n').as_bytes());
        if line.ends_with('\n') {
            plain.0.push('\n');
        }
    }
    Cow::Owned(plain.0)
}

struct PlainText(String);

impl Perform for PlainText {
    fn print(&mut self, character: char) {
        self.0.push(character);
    }

    fn execute(&mut self, control: u8) {
        self.0.push(control.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_are_removed_and_tabs_and_lines_stay() {
        for (text, plain) in [
            ("\x1b[1;31mré\x1b[m\td\r\n\n", "ré\td\r\n\n"),
            ("\x1b]0;title\x07a\x1b[2Jb\x1b(Bc", "abc"),
            ("a\x1b]no end\nb\x1b[\nc\x1b", "a\nb\nc"),
        ] {
            assert_eq!(without_escape_sequences(text), plain);
        }
    }
}
