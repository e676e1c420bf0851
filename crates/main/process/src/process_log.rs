//! The log of a node's process: the file that receives its standard error.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;

use splitbrain_orchestrator::OutputPipe;

use crate::log_tail::MAX_TAIL_BYTES;

/// A log, and how far the master has read it.
pub struct ProcessLog {
    pub path: PathBuf,
    /// The pipe to the log, if the node does not write to that directly.
    pub pipe: Option<OutputPipe>,
    /// The open log, after what [`ProcessLog::read`] has returned so far.
    file: Option<File>,
    /// The length of the log at the end of the last step, or at the start of the process.
    pub length: u64,
    /// Whether [`ProcessLog::read`] may have left a rest.
    pub has_unread: bool,
}

impl ProcessLog {
    pub fn new(path: PathBuf) -> Self {
        Self { path, pipe: None, file: None, length: 0, has_unread: false }
    }

    /// Makes sure that the log has all that the node has written so far.
    pub fn flush(&self) {
        if let Some(pipe) = &self.pipe {
            pipe.flush();
        }
    }

    /// Flushes the log and closes it. The next read opens it again.
    pub fn close(&mut self) {
        self.flush();
        self.file = None;
    }

    /// Appends to `text` what a user program has written to its standard error since the last call. Of a
    /// long text, later calls return the rest. Returns the offsets between which the log has grown, if it has.
    pub fn read(&mut self, text: &mut String) -> Option<[u64; 2]> {
        // Errors are ignored: the log is only shown to people, and does not change the run.
        if self.file.is_none() {
            let mut log = File::open(&self.path).ok()?;
            log.seek(SeekFrom::Start(self.length)).ok()?;
            self.file = Some(log);
        }
        let log = self.file.as_ref()?;
        let mut bytes = Vec::new();
        let count = log.take(MAX_TAIL_BYTES).read_to_end(&mut bytes).ok()?;
        self.has_unread = count as u64 == MAX_TAIL_BYTES;
        if bytes.is_empty() {
            return None;
        }
        text.push_str(&String::from_utf8_lossy(&bytes));
        let end = log.metadata().ok()?.len();
        let start = std::mem::replace(&mut self.length, end);
        (start < end).then_some([start, end])
    }
}
