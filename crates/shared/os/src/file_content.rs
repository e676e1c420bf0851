//! Tells as much about the content of a file as is needed to recognize a pid file.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// A lock file may have more than a pid: PostgreSQL adds two paths.
const MAX_SHORT_BYTES: usize = 1_024;
/// Linux has at most 4,194,304 pids.
const MAX_PID_DIGITS: usize = 7;

/// What a file holds. White space around it does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileContent {
    /// Nothing.
    Empty,
    /// Only a number that could be a pid.
    Number(i32),
    /// A short text that begins with such a number.
    NumberAndText,
    /// Anything else, or the file cannot be read.
    Other,
}

impl FileContent {
    /// Reads the beginning of a regular file.
    #[must_use]
    pub fn of(path: &Path) -> Self {
        let mut bytes = Vec::new();
        let limit = MAX_SHORT_BYTES as u64 + 1;
        match File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes)) {
            Ok(..=MAX_SHORT_BYTES) => Self::of_short_text(bytes.trim_ascii()),
            Ok(_) | Err(_) => Self::Other,
        }
    }

    fn of_short_text(text: &[u8]) -> Self {
        if text.is_empty() {
            return Self::Empty;
        }
        let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if !(1..=MAX_PID_DIGITS).contains(&digits) {
            return Self::Other;
        }
        String::from_utf8_lossy(text).parse().map_or(Self::NumberAndText, Self::Number)
    }
}
