//! Reads the JSON lines that a program appends to a regular file. Unlike a pipe, a file never blocks the writer.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use serde::de::IgnoredAny;

/// A longer line is cut here, and so fails to parse.
const MAX_LINE_BYTES: usize = 1 << 24;
const CHUNK_BYTES: usize = 1 << 13;

/// How much of a file has been read.
#[derive(Debug, Default)]
pub struct LineCursor {
    offset: u64,
    partial_line: Vec<u8>,
}

impl LineCursor {
    /// Returns whether the part that has been read ends in the middle of a line.
    pub fn has_partial_line(&self) -> bool {
        !self.partial_line.trim_ascii().is_empty()
    }

    /// Returns the lines that have been completed since the last call, without their newlines. A whole JSON
    /// object at the end counts as a line.
    pub fn take_lines(&mut self, file: &File) -> Vec<String> {
        let (mut lines, mut chunk) = (Vec::new(), [0; CHUNK_BYTES]);
        let start = self.offset;
        while let Ok(length @ 1..) = file.read_at(&mut chunk, self.offset) {
            self.offset += length as u64;
            for piece in chunk[..length].split_inclusive(|byte| *byte == b'\n') {
                let text = piece.strip_suffix(b"\n");
                if self.partial_line.len() < MAX_LINE_BYTES {
                    self.partial_line.extend(text.unwrap_or(piece));
                }
                if text.is_some() {
                    lines.push(String::from_utf8_lossy(&std::mem::take(&mut self.partial_line)).into_owned());
                }
            }
        }
        let may_be_whole = self.offset > start && self.partial_line.ends_with(b"}");
        if may_be_whole && serde_json::from_slice::<IgnoredAny>(&self.partial_line).is_ok() {
            lines.push(String::from_utf8_lossy(&std::mem::take(&mut self.partial_line)).into_owned());
        }
        lines
    }
}
