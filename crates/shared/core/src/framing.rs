//! Reads lines and counted bytes from a stream that arrives in packets.

/// The rest of a longer line is skipped.
const MAX_LINE_BYTES: usize = 1_024;

/// Joins the parts of a line that spans packets.
#[derive(Debug, Default)]
pub struct LineJoiner {
    line: Vec<u8>,
}

impl LineJoiner {
    /// Consumes data up to the end of a line. Returns the line without its line break, if it is complete.
    pub fn take(&mut self, data: &mut &[u8]) -> Option<Vec<u8>> {
        let end = memchr::memchr(b'\n', data);
        let (part, rest) = data.split_at(end.map_or(data.len(), |end| end + 1));
        *data = rest;
        self.line.extend(part.iter().take(MAX_LINE_BYTES - self.line.len()));
        end.map(|_| std::mem::take(&mut self.line).trim_ascii_end().to_vec())
    }

    /// Returns whether a line has begun, and not yet ended.
    #[must_use]
    pub fn is_within_line(&self) -> bool {
        !self.line.is_empty()
    }
}

/// Consumes up to `missing` bytes, and subtracts them from that.
pub fn take_bytes<'d>(data: &mut &'d [u8], missing: &mut usize) -> &'d [u8] {
    let (taken, rest) = data.split_at(data.len().min(*missing));
    *missing -= taken.len();
    *data = rest;
    taken
}
