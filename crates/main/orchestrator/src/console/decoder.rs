//! Turns the bytes that a program writes to its terminal into plain text.
//!
//! Escape sequences (ECMA-48) are dropped, and so are control characters other than tabs and newlines. A carriage
//! return ends a line. The result does not depend on how the bytes are split into pieces.
//!
//! Deliberately missing: a screen. Text that a program would overwrite stays.

use splitbrain_core::base::escape_sequences::EscapeFilter;

/// The state between two pieces of output.
#[derive(Debug, Default)]
pub struct TerminalDecoder {
    escapes: EscapeFilter,
    /// Whether the current line has text, and whether a carriage return has followed that.
    has_text: bool,
    has_returned: bool,
}

impl TerminalDecoder {
    /// Returns the text of the next piece of output.
    pub fn decode(&mut self, bytes: &[u8]) -> String {
        let mut text = String::with_capacity(bytes.len());
        for character in self.escapes.filter(bytes).chars() {
            self.add(character, &mut text);
        }
        text
    }

    fn add(&mut self, character: char, text: &mut String) {
        if character == '\n' {
            self.end_line(text);
        } else if character == '\r' {
            self.has_returned = self.has_text;
        } else if character == '\t' || !character.is_control() {
            // The line break waits for more text, so that CR LF ends only one line.
            if self.has_returned {
                self.end_line(text);
            }
            text.push(character);
            self.has_text = true;
        }
    }

    fn end_line(&mut self, text: &mut String) {
        text.push('\n');
        self.has_text = false;
        self.has_returned = false;
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Draw;

    use super::*;

    fn decoded<'b>(pieces: impl IntoIterator<Item = &'b [u8]>) -> String {
        let mut decoder = TerminalDecoder::default();
        pieces.into_iter().map(|piece| decoder.decode(piece)).collect()
    }

    #[test]
    fn escape_sequences_are_stripped() {
        let cases: [(&[u8], &str); 8] = [
            (b"\x1b[1;32mok\x1b[0m\tdone\n", "ok\tdone\n"),
            (b"\x80\xc3\xa9a\xe2\x82\xac\xc3\n", "\u{fffd}80\u{e9}a\u{20ac}\u{fffd}C3\n"),
            (b"a\r\nb\r\r\n", "a\nb\n"),
            (b"\r10%\r20%\r\n", "10%\n20%\n"),
            (b"\x1b]0;title\x07a\x1b]8;;url\x1b\\b\x1b(Bc\x1bcd", "abcd"),
            (b"\x1b]no end\nshown", "\nshown"),
            (b"a\0\x08\x7f\xc2\x85b", "ab"),
            (b"\xc3\xa9\xff\xe2\x82x", "\u{e9}\u{fffd}FF\u{fffd}E2\u{fffd}82x"),
        ];
        for (bytes, text) in cases {
            assert_eq!(decoded([bytes]), text);
        }
    }

    #[test]
    fn sequence_without_an_end_is_bounded() {
        assert_eq!(decoded([&b"\x1b]"[..], &[b'a'; 4095], b"shown"]), "shown");
    }

    #[test]
    fn text_does_not_depend_on_chunk_boundaries() {
        const BYTES: &[u8] = b"\x1b\x1b[]0;m\x07\\\r\n a\xc3\xa9\xe2\x82\xac\xf0\xff";
        for seed in 0..2_000 {
            let byte = |index| BYTES[Draw::of(seed).numbered(index).below(BYTES.len() as u64) as usize];
            let bytes: Vec<_> = (0..24).map(byte).collect();
            let whole = decoded([&bytes[..]]);
            assert!(!whole.contains(|it: char| it.is_control() && it != '\n'), "{bytes:?}");
            assert!((1..4).all(|size| decoded(bytes.chunks(size)) == whole), "{bytes:?}");
        }
    }
}
