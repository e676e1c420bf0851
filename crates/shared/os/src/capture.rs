//! Reads a stream to its end, and keeps a bounded part of it.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read};

/// The longest output that is kept, in bytes.
pub const STDOUT_LIMIT: CaptureLimit = CaptureLimit { head: 64 * 1024 * 1024, tail: 0 };

/// The parts of standard error that are kept. Errors in a script come first, and the reason for an early end last.
pub const STDERR_LIMIT: CaptureLimit = CaptureLimit { head: 32 * 1024, tail: 32 * 1024 };

/// How many bytes are read from a pipe at once.
const READ_BYTES: usize = 64 * 1024;

/// How much of a stream is kept, in bytes: its beginning and its end.
#[derive(Clone, Copy, Debug)]
pub struct CaptureLimit {
    head: usize,
    tail: usize,
}

/// A stream that was read to its end. If it was long, its middle is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capture {
    head: Vec<u8>,
    tail: Vec<u8>,
    /// How many bytes in the middle are lost.
    lost: u64,
}

impl Capture {
    /// Reads a stream to its end. A stream that cannot be read any more has ended.
    pub fn of(mut stream: impl Read, limit: CaptureLimit) -> Self {
        let mut head = Vec::new();
        let mut tail = VecDeque::new();
        let mut lost = 0;
        let mut buffer = vec![0; READ_BYTES];
        loop {
            let length = match stream.read(&mut buffer) {
                Ok(0) => break,
                Ok(length) => length,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(_) => break,
            };
            // The head is filled first. Of the rest only the last `limit.tail` bytes stay.
            let room_in_head = limit.head - head.len();
            let (first, rest) = buffer[..length].split_at(length.min(room_in_head));
            head.extend_from_slice(first);
            tail.extend(rest);
            let excess = tail.len().saturating_sub(limit.tail);
            tail.drain(..excess);
            lost += excess as u64;
        }
        Self { head, tail: tail.into(), lost }
    }

    /// Returns the whole stream, or `None` if its middle was left out.
    pub fn whole(self) -> Option<Vec<u8>> {
        let Self { mut head, tail, lost } = self;
        if lost > 0 {
            return None;
        }
        head.extend(tail);
        Some(head)
    }

    /// Returns the stream as text, with a line in place of the bytes that were left out.
    pub fn text(&self) -> String {
        let head = String::from_utf8_lossy(&self.head);
        let tail = String::from_utf8_lossy(&self.tail);
        match self.lost {
            0 => format!("{head}{tail}"),
            lost => format!("{head}\n… {lost} bytes omitted\n{tail}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUND: CaptureLimit = CaptureLimit { head: 4, tail: 3 };

    #[test]
    fn the_beginning_and_the_end_are_kept() {
        assert_eq!(Capture::of(&b"abc"[..], BOUND).whole(), Some(b"abc".to_vec()));
        assert_eq!(Capture::of(&b"abcdefg"[..], BOUND).whole(), Some(b"abcdefg".to_vec()));
        let long = Capture::of(&b"abcdefghij"[..], BOUND);
        assert_eq!(long.text(), "abcd\n… 3 bytes omitted\nhij");
        assert_eq!(long.whole(), None);
    }
}
