//! The last line of a terminal while it shows progress. Any thread may draw it, so all other output erases it first.

use std::io::{self, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Moves the cursor to the beginning of its line, and erases the line.
const ERASE: &str = "\r\x1b[K";

/// A process has one terminal, which all threads share.
static HAS_PROGRESS: Mutex<bool> = Mutex::new(false);

/// Replaces the progress on standard error, which has to be a terminal that is wider than the line.
pub fn draw_progress(line: &str) {
    let mut is_shown = has_progress();
    *is_shown = true;
    // An error means that the terminal is gone.
    let _ = io::stderr().write_all(format!("{ERASE}{line}").as_bytes());
}

/// Removes the line of progress, if there is one.
pub fn erase_progress() {
    print_over_progress("");
}

/// Writes to standard error, unless that is closed.
pub fn print_over_progress(text: &str) {
    let _ = InPlaceOfProgress(io::stderr()).write(text.as_bytes());
}

fn has_progress() -> MutexGuard<'static, bool> {
    HAS_PROGRESS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A stream that erases the line of progress before it is written to. Write whole lines: progress replaces a partial one.
pub struct InPlaceOfProgress<W>(pub W);

impl<W: Write> Write for InPlaceOfProgress<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut is_shown = has_progress();
        if std::mem::take(&mut *is_shown) {
            io::stderr().write_all(ERASE.as_bytes())?;
        }
        // The lock is still held, so no thread draws progress in between.
        self.0.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
