//! The console of a program with a network: reads its log as the text that a person would see.

mod decoder;
mod output;

pub use output::{ConsoleOutput, OutputView};

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use splitbrain_core::base::{SystemError, Time, limits};
use splitbrain_core::node_options::ConsoleKind;
use splitbrain_core::wire::supervisor::ConsoleStatus;

use crate::console::decoder::TerminalDecoder;

/// Of more new output than this, only the end is read. It is more than checks can see, so they notice the gap.
const MAX_READ_BYTES: u64 = 16 * limits::CONSOLE_BYTES as u64;
/// An incomplete line of this length is shown although the program may continue it.
const MAX_PARTIAL_LINE_BYTES: usize = 1 << 12;

/// The console of one incarnation of a program.
#[derive(Debug, Default)]
pub struct NodeConsole {
    pub kind: ConsoleKind,
    pub output: ConsoleOutput,
    pub status: ConsoleStatus,
    /// The response for which the script waits.
    pub awaited: Option<AwaitedResponse>,
    /// When the program last printed, read a line, or was busy.
    pub last_activity: Time,
    /// Whether a read has left out output, until the cluster reports that.
    pub has_skipped_output: bool,
    /// Whether an action of the script may have caused the packets that the node sends.
    pub is_affected: bool,
    path: PathBuf,
    /// Opened at the first read, which most consoles without a terminal never get.
    log: Option<File>,
    offset: u64,
    decoder: TerminalDecoder,
    /// The start of a line, which the trace does not have yet.
    partial_line: String,
    /// Whether the trace has the start of the current line, such as a prompt.
    has_shown_prompt: bool,
}

/// A program's response to a typed line, or to its start.
#[derive(Clone, Copy, Debug)]
pub struct AwaitedResponse {
    /// When the line was typed, or when it was read once that has happened.
    pub since: Time,
    pub cause: ResponseCause,
}

/// What a program responds to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseCause {
    Start,
    TypedLine,
}

impl NodeConsole {
    /// Returns the console of a program whose output starts at `offset` in the log.
    pub fn new(kind: ConsoleKind, path: PathBuf, offset: u64, now: Time) -> Self {
        let start = AwaitedResponse { since: now, cause: ResponseCause::Start };
        let awaited = if kind == ConsoleKind::Terminal { Some(start) } else { None };
        Self { kind, awaited, last_activity: now, path, offset, ..Self::default() }
    }

    /// Reads what the program has printed since the last call. Returns the new lines of a terminal.
    pub fn read(&mut self, now: Time) -> Result<Vec<String>, SystemError> {
        let bytes = self.read_log();
        let bytes = bytes.map_err(SystemError::while_trying(|| format!("read the log {}", self.path.display())))?;
        let text = self.decoder.decode(&bytes);
        if !bytes.is_empty() {
            self.last_activity = now;
        }
        self.output.append(&text);
        Ok(if self.kind == ConsoleKind::Terminal { self.split_lines(&text) } else { Vec::new() })
    }

    /// Records the status after a step.
    pub fn set_status(&mut self, status: ConsoleStatus, now: Time) {
        let before = std::mem::replace(&mut self.status, status);
        if before.has_unread_input != status.has_unread_input || before.is_busy != status.is_busy {
            self.last_activity = now;
        }
        let has_read_line = before.has_unread_input && !status.has_unread_input;
        if has_read_line && let Some(awaited) = self.awaited.as_mut() {
            awaited.since = now;
        }
    }

    /// Returns when the script stops waiting for the response, unless the program does more.
    pub fn end_of_wait(&self) -> Option<Time> {
        let since = self.awaited?.since;
        let limit = since + limits::CONSOLE_RESPONSE;
        Some(match self.status {
            ConsoleStatus { has_unread_input: true, .. } => since + limits::CONSOLE_READ,
            ConsoleStatus { is_busy: true, .. } => limit,
            _ => limit.min(self.last_activity + limits::CONSOLE_SILENCE),
        })
    }

    /// Returns the bytes that were appended to the log since the last read.
    fn read_log(&mut self) -> io::Result<Vec<u8>> {
        let log = match &self.log {
            Some(log) => log,
            None => self.log.insert(File::open(&self.path)?),
        };
        let end = log.metadata()?.len();
        // A program without a terminal can truncate its log.
        let first_unread = if end < self.offset { 0 } else { self.offset };
        let start = first_unread.max(end.saturating_sub(MAX_READ_BYTES));
        let mut bytes = vec![0; (end - start) as usize];
        let length = if bytes.is_empty() { 0 } else { log.read_at(&mut bytes, start)? };
        bytes.truncate(length);
        let skipped = start.saturating_sub(self.offset);
        self.offset = start + length as u64;
        if skipped > 0 {
            self.has_skipped_output = true;
            bytes.splice(..0, format!("\n[{skipped} bytes are only in the log]\n").into_bytes());
        }
        Ok(bytes)
    }

    /// Returns the complete lines, and an incomplete one if the program has blocked after it.
    fn split_lines(&mut self, text: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for piece in text.split_inclusive('\n') {
            self.partial_line.push_str(piece);
            if piece.ends_with('\n') {
                let line = self.take_line();
                // A bare newline after a prompt ends a line that the trace already has.
                let only_ends_prompt = line.is_empty() && self.has_shown_prompt;
                if !only_ends_prompt {
                    lines.push(line);
                }
                self.has_shown_prompt = false;
            }
        }
        let is_prompt = !self.status.is_busy && !self.partial_line.trim_start().is_empty();
        if is_prompt || self.partial_line.len() >= MAX_PARTIAL_LINE_BYTES {
            lines.push(self.take_line());
            self.has_shown_prompt = true;
        }
        lines
    }

    /// Editors remove spaces at the ends of lines from golden files, so lines have none.
    fn take_line(&mut self) -> String {
        std::mem::take(&mut self.partial_line).trim_end().to_owned()
    }
}
