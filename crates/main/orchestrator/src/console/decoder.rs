//! Turns the bytes that a program writes to its terminal into plain text.
//!
//! Escape sequences (ECMA-48) are dropped, and so are control characters other than tabs and newlines. A carriage
//! return ends a line. The result does not depend on how the bytes are split into pieces.
//!
//! Deliberately missing: a screen. Text that a program would overwrite stays.

/// A string sequence without an end must not swallow all later output.
const MAX_SEQUENCE_CHARACTERS: usize = 4096;

/// The state between two pieces of output.
#[derive(Debug, Default)]
pub struct TerminalDecoder {
    /// The first bytes of a character.
    partial: Vec<u8>,
    sequence: Sequence,
    /// Whether the current line has text, and whether a carriage return has followed that.
    has_text: bool,
    has_returned: bool,
}

/// The escape sequence that has begun.
#[derive(Clone, Copy, Debug, Default)]
enum Sequence {
    #[default]
    None,
    Escape,
    /// After `ESC [`, as for colors.
    Control,
    /// After `ESC ]`, as for window titles, with the number of characters so far.
    String(usize),
}

impl TerminalDecoder {
    /// Returns the text of the next piece of output.
    pub fn decode(&mut self, bytes: &[u8]) -> String {
        let mut text = String::with_capacity(bytes.len());
        let bytes = [&std::mem::take(&mut self.partial), bytes].concat();
        let mut chunks = bytes.utf8_chunks().peekable();
        while let Some(chunk) = chunks.next() {
            for character in chunk.valid().chars() {
                self.add(character, &mut text);
            }
            let is_incomplete = || str::from_utf8(chunk.invalid()).is_err_and(|error| error.error_len().is_none());
            if chunks.peek().is_none() && is_incomplete() {
                self.partial = chunk.invalid().to_vec();
            } else if !chunk.invalid().is_empty() {
                self.add(char::REPLACEMENT_CHARACTER, &mut text);
            }
        }
        text
    }

    /// Advances the parser of escape sequences, and appends the character to `text` if it is outside of one.
    fn add(&mut self, character: char, text: &mut String) {
        self.sequence = match (self.sequence, character) {
            (_, '\x1b') => Sequence::Escape,
            (_, '\n') => {
                text.push('\n');
                self.has_text = false;
                self.has_returned = false;
                Sequence::None
            }
            // Parameter and intermediate bytes continue a sequence, and any other byte ends it.
            (Sequence::Escape, '[') | (Sequence::Control, ' '..='?') => Sequence::Control,
            (Sequence::Escape, ']') => Sequence::String(0),
            (Sequence::Escape, ' '..='/') => Sequence::Escape,
            (Sequence::String(length), _) if character != '\x07' && length < MAX_SEQUENCE_CHARACTERS => {
                Sequence::String(length + 1)
            }
            (Sequence::Escape | Sequence::Control | Sequence::String(_), _) => Sequence::None,
            (Sequence::None, _) => {
                self.add_text(character, text);
                Sequence::None
            }
        };
    }

    fn add_text(&mut self, character: char, text: &mut String) {
        if character == '\r' {
            self.has_returned = self.has_text;
        } else if character == '\t' || !character.is_control() {
            // The line break waits for more text, so that CR LF ends only one line.
            if self.has_returned {
                text.push('\n');
                self.has_returned = false;
            }
            text.push(character);
            self.has_text = true;
        }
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
        let cases: [(&[u8], &str); 7] = [
            (b"\x1b[1;32mok\x1b[0m\tdone\n", "ok\tdone\n"),
            (b"a\r\nb\r\r\n", "a\nb\n"),
            (b"\r10%\r20%\r\n", "10%\n20%\n"),
            (b"\x1b]0;title\x07a\x1b]8;;url\x1b\\b\x1b(Bc\x1bcd", "abcd"),
            (b"\x1b]no end\nshown", "\nshown"),
            (b"a\0\x08\x7f\xc2\x85b", "ab"),
            (b"\xc3\xa9\xff\xe2\x82x", "\u{e9}\u{fffd}\u{fffd}x"),
        ];
        for (bytes, text) in cases {
            assert_eq!(decoded([bytes]), text);
        }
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
