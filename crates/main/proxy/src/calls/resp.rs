//! Finds where the values of redis's protocol begin and end, in its versions 2 and 3.

use splitbrain_core::framing::{LineJoiner, take_bytes};

use super::redis_inline::inline_words;

/// Enough for the name of a command, and of its subcommand.
const MAX_WORDS: usize = 2;
const MAX_WORD_BYTES: usize = 16;

/// A boundary of a value that is not part of another one.
pub(super) enum ValueBoundary {
    /// A value begins with this line.
    Begins(Vec<u8>),
    /// A value has ended. These are the beginnings of its first strings, in upper case.
    Ends(Vec<String>),
}

/// Reads one direction.
#[derive(Debug, Default)]
pub(super) struct RespReader {
    lines: LineJoiner,
    /// The nested values that are still to begin.
    missing_values: u64,
    /// The bytes of a string that are still to come, with its line break.
    missing_bytes: usize,
    /// The strings of the value so far, with one more than is reported.
    words: Vec<Vec<u8>>,
    /// Whether there was a line without a known type. In a request, that is an inline command.
    pub has_untyped_line: bool,
}

impl RespReader {
    pub fn is_within_value(&self) -> bool {
        self.has_begun_value() || self.lines.is_within_line()
    }

    /// Returns whether the first line of the current value is complete.
    pub fn has_begun_value(&self) -> bool {
        self.missing_values > 0 || self.missing_bytes > 0
    }

    pub fn read(&mut self, mut data: &[u8]) -> Vec<ValueBoundary> {
        let mut boundaries = Vec::new();
        while !data.is_empty() {
            if self.missing_bytes > 0 {
                self.read_string(&mut data);
            } else {
                let Some(line) = self.lines.take(&mut data) else { break };
                if self.missing_values == 0 {
                    // redis skips blank lines between commands.
                    if line.is_empty() {
                        continue;
                    }
                    self.missing_values = 1;
                    boundaries.push(ValueBoundary::Begins(line.clone()));
                }
                self.note_header(&line);
            }
            if !self.has_begun_value() {
                let words = self.words.drain(..).take(MAX_WORDS);
                let words = words.map(|word| String::from_utf8_lossy(word.trim_ascii_end()).to_uppercase());
                boundaries.push(ValueBoundary::Ends(words.collect()));
            }
        }
        boundaries
    }

    fn read_string(&mut self, data: &mut &[u8]) {
        let part = take_bytes(data, &mut self.missing_bytes);
        if let Some(word) = self.words.last_mut() {
            word.extend(part.iter().take(MAX_WORD_BYTES.saturating_sub(word.len())));
        }
    }

    fn note_header(&mut self, line: &[u8]) {
        self.missing_values -= 1;
        let (mark, digits) = line.split_first().unwrap_or((&0, &[]));
        // A null has the length -1.
        let length = str::from_utf8(digits).ok().and_then(|digits| digits.parse::<u32>().ok());
        let count = length.map_or(0, u64::from);
        match (mark, length) {
            (b'$' | b'=' | b'!', Some(length)) => {
                self.missing_bytes = length as usize + b"\r\n".len();
                if self.words.len() <= MAX_WORDS {
                    self.words.push(Vec::new());
                }
            }
            (b'*' | b'~' | b'>', _) => self.missing_values += count,
            (b'%', _) => self.missing_values += 2 * count,
            // Attributes precede the value that they describe.
            (b'|', _) => self.missing_values += 2 * count + 1,
            (b'$' | b'+' | b'-' | b':' | b'_' | b'#' | b',' | b'(', _) => {}
            _ => {
                self.has_untyped_line = true;
                self.words = inline_words(&[line, b"\n"].concat());
            }
        }
    }
}
