//! The progress line: the last line of a terminal, which the next update or message replaces.

use std::io::{self, IsTerminal as _, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use splitbrain_sim::experiment::HELP_WIDTH;

use crate::width::terminal_width;

/// Moves the cursor to the beginning of its line, and erases the line.
const ERASE: &str = "\r\x1b[K";

/// Whether the last line of the terminal shows progress. A process has one standard error, which all threads share.
static HAS_PROGRESS: Mutex<bool> = Mutex::new(false);

/// Shows progress in the last line of standard error, which has to be a terminal. The next progress or message replaces
/// the line. Parts that do not fit are left out from the end: a line that wraps could not be replaced.
pub fn show_progress(parts: &[String]) {
    let width = line_width();
    let mut lines = (1..=parts.len()).rev().map(|count| parts[..count].join(", "));
    let line = lines.find(|line| line.chars().count() <= width).unwrap_or_default();
    let mut is_shown = has_progress();
    *is_shown = true;
    // An error means that the terminal is gone.
    let _ = io::stderr().write_all(format!("{ERASE}{line}").as_bytes());
}

/// Shows a bar of up to `width` columns and a label as progress, if standard error is a terminal that can erase them.
pub fn show_progress_bar(done: u64, total: u64, width: usize, label: &str) {
    if io::stderr().is_terminal() && std::env::var_os("TERM").is_some_and(|name| name != "dumb") {
        let width = width.min(line_width().saturating_sub(label.len() + 1));
        let filled = width.min((done as f64 / total as f64 * width as f64) as usize);
        show_progress(&[format!("{}{} {label}", "█".repeat(filled), "░".repeat(width - filled))]);
    }
}

/// The last columns stay free for the cursor, and for the echo of Ctrl-C.
fn line_width() -> usize {
    terminal_width(&io::stderr()).unwrap_or(HELP_WIDTH).saturating_sub(3)
}

/// Removes the line of progress, if there is one.
pub fn erase_progress() {
    // An error means that the terminal is gone.
    let _ = InPlaceOfProgress.write(b"");
}

fn has_progress() -> MutexGuard<'static, bool> {
    HAS_PROGRESS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Standard error, which erases the line of progress before it is written to.
pub(super) struct InPlaceOfProgress;

impl Write for InPlaceOfProgress {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut is_shown = has_progress();
        if std::mem::take(&mut *is_shown) {
            io::stderr().write_all(ERASE.as_bytes())?;
        }
        io::stderr().write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}
