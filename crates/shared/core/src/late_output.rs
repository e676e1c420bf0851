//! The output of processes that a command of the script has left in the background. What they write after the command
//! has ended belongs in the log of their node.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt as _;

/// The output files of a command that has ended, each with the offset of the next byte to copy to the log.
#[derive(Debug)]
pub struct LateOutput(Vec<(File, u64)>);

impl LateOutput {
    /// Starts after these lengths of the files.
    #[must_use]
    pub fn after(files: Vec<(File, u64)>) -> Self {
        Self(files)
    }

    /// Moves to `log` what was written since the last call.
    ///
    /// # Errors
    /// A file cannot be read, or the log cannot be written.
    pub fn move_to(&mut self, log: &mut impl Write) -> io::Result<()> {
        for (file, offset) in &mut self.0 {
            let length = file.metadata()?.len();
            let text = read_part(file, *offset..length)?;
            *offset += text.len() as u64;
            log.write_all(&text)?;
        }
        Ok(())
    }
}

/// Reads a part of a file, and does not move the position at which other processes write to it.
///
/// # Errors
/// The file cannot be read.
pub fn read_part(file: &File, part: std::ops::Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(part.end.saturating_sub(part.start)).unwrap_or(0)];
    file.read_exact_at(&mut bytes, part.start)?;
    Ok(bytes)
}
