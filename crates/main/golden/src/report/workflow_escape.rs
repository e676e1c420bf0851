//! Keeps the runner of GitHub Actions from reading text as a workflow command.
//!
//! The runner looks for `::` at the beginning of a line, after any white space, and for `##[` anywhere. A backslash
//! before the last character breaks both. An invisible character would not: .NET may ignore it in a comparison.

use std::io::{self, Write};

/// A stream that writes `:\:` and `##\[` in place of the markers of workflow commands.
pub struct WorkflowEscaper<W> {
    out: W,
    line: LineStart,
    /// How many `#` the line ends with so far.
    hashes: usize,
}

/// What is visible of the current line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LineStart {
    Nothing,
    Colon,
    Other,
}

impl<W> WorkflowEscaper<W> {
    /// Creates a stream that writes to `out`, which must be at the beginning of a line.
    pub fn new(out: W) -> Self {
        Self { out, line: LineStart::Nothing, hashes: 0 }
    }

    fn is_end_of_marker(&self, byte: u8) -> bool {
        byte == b':' && self.line == LineStart::Colon || byte == b'[' && self.hashes >= 2
    }

    fn note(&mut self, byte: u8) {
        self.line = match byte {
            b'\n' | b'\r' => LineStart::Nothing,
            b':' if self.line == LineStart::Nothing => LineStart::Colon,
            b'!'..=b'~' => LineStart::Other,
            // Any other byte may be part of white space, or of an invisible character.
            _ => self.line,
        };
        self.hashes = match byte {
            b'#' => self.hashes + 1,
            b'\n' | b'\r' | b' '..=b'~' => 0,
            _ => self.hashes,
        };
    }
}

impl<W: Write> Write for WorkflowEscaper<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut escaped = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            if self.is_end_of_marker(byte) {
                escaped.push(b'\\');
            }
            escaped.push(byte);
            self.note(byte);
        }
        self.out.write_all(&escaped)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_are_broken_however_the_writes_divide_them() {
        for (text, expected) in [
            ("a ###[error]b ##[group]", r"a ###\[error]b ##\[group]"),
            ("::error::a\n \t::add-mask::b", ":\\:error::a\n \t:\\:add-mask::b"),
            ("a\r\u{a0}:::error::", "a\r\u{a0}:\\::error::"),
            ("#\u{200b}#[error]", "#\u{200b}#\\[error]"),
            ("| ::error::a #[b] ## [c] ##\n[d]", "| ::error::a #[b] ## [c] ##\n[d]"),
        ] {
            for size in [1, text.len()] {
                let mut escaper = WorkflowEscaper::new(Vec::new());
                for part in text.as_bytes().chunks(size) {
                    escaper.write_all(part).unwrap();
                }
                assert_eq!(String::from_utf8(escaper.out).unwrap(), expected);
            }
        }
    }
}
