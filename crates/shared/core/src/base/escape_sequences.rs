//! Removes the escape sequences (ECMA-48) with which programs colour their output, even in a file.
//!
//! Control characters stay, because tabs separate the columns of some logs. `strip-ansi-escapes` would drop them.
//!
//! A program may also print a stray escape character, as in a binary key. The text after it must stay visible, or
//! `expect not output` could pass wrongly. So only colours, window titles and the like span more than two bytes.

use std::borrow::Cow;
use std::fmt;

use vte::{Params, Parser, Perform};

use crate::base::byte_text::{length_of_whole_characters, text_of_bytes};

const ESCAPE: u8 = 0x1b;
/// The second bytes of the string sequences other than OSC. A terminal hides all text up to their end.
const OTHER_STRINGS: &[u8] = b"PX^_";
/// A sequence without an end must not swallow all later output. The end of its line ends it too.
const MAX_SEQUENCE_BYTES: usize = 4096;

/// Returns the text without escape sequences. It has the same lines as before.
#[must_use]
pub fn without_escape_sequences(text: &str) -> Cow<'_, str> {
    if text.as_bytes().contains(&ESCAPE) { EscapeFilter::default().filter(text.as_bytes()).into() } else { text.into() }
}

/// Removes escape sequences from a stream. The result does not depend on how the bytes are split into pieces.
#[derive(Default)]
pub struct EscapeFilter {
    /// Boxed because it is large, and each node has a console.
    parser: Box<Parser>,
    plain: PlainText,
    /// The beginning of a character that the next piece may complete.
    incomplete: Vec<u8>,
}

impl EscapeFilter {
    /// Returns the text of the next piece, in which bytes that are not UTF-8 [stay apart](text_of_bytes).
    pub fn filter(&mut self, bytes: &[u8]) -> String {
        self.incomplete.extend(bytes);
        let rest = self.incomplete.split_off(length_of_whole_characters(&self.incomplete));
        let text = text_of_bytes(&std::mem::replace(&mut self.incomplete, rest));
        // The parser gets single bytes, because each may end a sequence that is broken.
        for byte in text.bytes() {
            let sequence = &self.plain.sequence;
            let is_title = sequence.get(1) == Some(&b']');
            let is_broken = byte == b'\n' || (!byte.is_ascii() && !is_title) || sequence.len() > MAX_SEQUENCE_BYTES;
            let is_other_string = matches!(sequence[..], [ESCAPE, second] if OTHER_STRINGS.contains(&second));
            if !sequence.is_empty() && (is_broken || is_other_string) {
                *self.parser = Parser::new();
                self.plain.sequence.clear();
            }
            self.parser.advance(&mut self.plain, &[byte]);
            self.plain.note(byte);
        }
        std::mem::take(&mut self.plain.text)
    }
}

impl fmt::Debug for EscapeFilter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.plain.fmt(formatter)
    }
}

/// Collects what is outside of escape sequences.
#[derive(Debug, Default)]
struct PlainText {
    text: String,
    /// The bytes of the sequence that has begun, if any.
    sequence: Vec<u8>,
}

impl PlainText {
    /// Notes a byte that the parser has read.
    fn note(&mut self, byte: u8) {
        if byte == ESCAPE {
            self.sequence = vec![ESCAPE];
        } else if !self.sequence.is_empty() {
            self.sequence.push(byte);
        }
    }
}

impl Perform for PlainText {
    fn print(&mut self, character: char) {
        self.sequence.clear();
        self.text.push(character);
    }

    fn execute(&mut self, control: u8) {
        // The others are 8-bit controls, which no output should contain.
        self.text.push(if control.is_ascii() { control.into() } else { char::REPLACEMENT_CHARACTER });
    }

    fn csi_dispatch(&mut self, _: &Params, _: &[u8], _: bool, _: char) {
        self.sequence.clear();
    }

    fn esc_dispatch(&mut self, _: &[u8], _: bool, _: u8) {
        self.sequence.clear();
    }

    fn osc_dispatch(&mut self, _: &[&[u8]], _: bool) {
        self.sequence.clear();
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
            ("\x1bX: a\x1b_b\x1bPc\x1b^d", ": abcd"),
            ("\x1bée \x1b[1日本 \x1b]0;é\x07\x1b[mé", "ée 日本 é"),
        ] {
            assert_eq!(without_escape_sequences(text), plain);
        }
    }
}
