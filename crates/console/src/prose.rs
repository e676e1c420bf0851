//! Fits errors, warnings, findings and progress to the terminal on which they are shown.
//!
//! Only a stream that is itself a terminal is changed. Programs read files and pipes line by line, so these get each
//! message in one line, however long it is.

use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::{Mutex, MutexGuard, PoisonError};

use splitbrain_core::base::wrap::{wrapped, wrapped_line};
use splitbrain_sim::experiment::HELP_WIDTH;

use crate::width::terminal_width;

/// Moves the cursor to the beginning of its line, and erases the line.
const ERASE: &str = "\r\x1b[K";

/// Whether the last line of the terminal shows progress. A process has one standard error, which all threads share.
static HAS_PROGRESS: Mutex<bool> = Mutex::new(false);

/// Breaks the lines of a message between words, if `stream` is a terminal.
#[must_use]
pub fn fitted(text: &str, stream: &impl AsFd) -> String {
    let Some(width) = terminal_width(stream) else { return text.to_owned() };
    text.split('\n').map(|line| fitted_line(line, width)).collect::<Vec<_>>().join("\n")
}

fn fitted_line(line: &str, width: usize) -> String {
    if let Some((number, rest)) = line.split_once(" |")
        && number.trim().chars().all(|letter| letter.is_ascii_digit())
    {
        // A line of a script has to stay above the marks that point into it.
        if !number.trim().is_empty() {
            return line.to_owned();
        }
        let marks = rest.len() - rest.trim_start_matches(' ').len();
        return wrapped_line(line, width, &format!("{number} |{}", " ".repeat(marks.min(width / 2))));
    }
    match line.split_once("= help: ") {
        Some((margin, help)) if margin.trim().is_empty() => {
            wrapped_line(line, width, &" ".repeat(line.len() - help.len()))
        }
        _ => wrapped(line, width),
    }
}

/// Shows progress in the last line of standard error, which has to be a terminal. The next progress or message replaces
/// the line. Parts that do not fit are left out from the end: a line that wraps could not be replaced.
pub fn show_progress(parts: &[String]) {
    // The last columns stay free for the cursor, and for the echo of Ctrl-C.
    let width = terminal_width(&io::stderr()).unwrap_or(HELP_WIDTH).saturating_sub(3);
    let mut lines = (1..=parts.len()).rev().map(|count| parts[..count].join(", "));
    let line = lines.find(|line| line.chars().count() <= width).unwrap_or_default();
    let mut is_shown = has_progress();
    *is_shown = true;
    // An error means that the terminal is gone.
    let _ = io::stderr().write_all(format!("{ERASE}{line}").as_bytes());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_keeps_its_margin() {
        for (line, fitted) in [
            ("3 | put c1 a-long-key a-long-value", "3 | put c1 a-long-key a-long-value"),
            ("  |     ^^ no client has this name", "  |     ^^ no client has this\n  |     name"),
            ("  = help: did you mean `get` or `put`?", "  = help: did you mean `get`\n          or `put`?"),
        ] {
            assert_eq!(fitted_line(line, 30), fitted);
        }
    }
}
