//! Reads the lines of a supervised command while it runs.

use std::fs::File;
use std::io;

use splitbrain_core::base::byte_text::text_of_bytes;

use splitbrain_core::late_output::read_part;
use splitbrain_core::wire::supervisor::output_files;

use crate::hosts::networked::command::{ExitSlot, NodeCommand, open_output};

/// The output of a command, and how far it has been read.
pub struct LiveOutput {
    file: File,
    exit: ExitSlot,
    position: u64,
    /// The start of a line that has not ended yet.
    partial_line: Vec<u8>,
    is_truncated: bool,
}

impl LiveOutput {
    /// How much is read. Transcripts are compared in memory.
    pub const MAX_BYTES: u64 = 16 << 20;

    /// Opens the output of a command that has been started.
    ///
    /// # Errors
    /// The command has no supervisor, or the file cannot be opened.
    pub fn of(command: &NodeCommand) -> io::Result<Self> {
        let NodeCommand::Supervised(number, directory, exit) = command else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        let [name, _] = output_files(*number);
        let file = open_output(&directory.join(name))?;
        Ok(Self { file, exit: exit.clone(), position: 0, partial_line: Vec::new(), is_truncated: false })
    }

    /// Returns the lines that have been completed since the last call.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read_lines(&mut self) -> io::Result<String> {
        let length = match self.exit.get().and_then(|exit| exit.output_lengths.first()) {
            Some(length) => *length,
            None => self.file.metadata()?.len(),
        };
        self.is_truncated = length > Self::MAX_BYTES;
        let end = length.min(Self::MAX_BYTES);
        if end <= self.position {
            return Ok(String::new());
        }
        let bytes = read_part(&self.file, self.position..end)?;
        self.position = end;
        let Some(last_newline) = bytes.iter().rposition(|byte| *byte == b'\n') else {
            self.partial_line.extend(bytes);
            return Ok(String::new());
        };
        let (complete, rest) = bytes.split_at(last_newline + 1);
        let mut lines = std::mem::replace(&mut self.partial_line, rest.to_vec());
        lines.extend(complete);
        Ok(text_of_bytes(&lines))
    }

    /// Returns what has been read after the last newline.
    #[must_use]
    pub fn partial_line(&self) -> String {
        text_of_bytes(&self.partial_line)
    }

    /// Returns whether the command has written more than is read.
    #[must_use]
    pub fn is_truncated(&self) -> bool {
        self.is_truncated
    }
}
