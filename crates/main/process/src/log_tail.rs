//! Reads the end of a node's log, for a message about its failure.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use splitbrain_core::base::limits;
use splitbrain_logs::error_above_stack;
use splitbrain_orchestrator::Quoted;

/// The most bytes of a log that are read.
pub const MAX_TAIL_BYTES: u64 = 64 * 1024;

/// Returns the last lines of a log that follow the byte `start`. If they are all part of a stack trace, its error
/// precedes them.
#[must_use]
pub fn last_lines(log: &Path, start: u64) -> Vec<String> {
    // An error is ignored, so that it does not hide the one that these lines are to explain.
    let text = read_end(log, start).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    let first = lines.len().saturating_sub(limits::STDERR_LINES_SHOWN);
    let mut shown = lines[first..].to_vec();
    if let Some(error) = error_above_stack(&lines, first) {
        shown =
            if error.end >= first { lines[error.start..].to_vec() } else { [&lines[error], &["..."], &shown].concat() };
    }
    shown.iter().map(|line| Quoted::new(line.as_bytes()).to_string()).collect()
}

fn read_end(path: &Path, start: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(MAX_TAIL_BYTES).max(start)))?;
    let mut bytes = Vec::new();
    file.take(MAX_TAIL_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
