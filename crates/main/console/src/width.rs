//! Finds the width of the terminal on which output is read.
//!
//! Output to a file has no width, so its bytes never depend on the terminal. `COLUMNS` takes precedence over the size
//! of the terminal, and `COLUMNS=0` means that there is no width.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd;

use rustix::fs::{FileType, fstat};
use rustix::termios::tcgetwinsize;

/// Returns the number of columns for standard output. Behind a pipe, which may lead to a pager, these are the columns
/// of standard error or of the controlling terminal. Returns `None` for a file, and if there is neither a terminal nor
/// `COLUMNS`.
#[must_use]
pub fn width() -> Option<usize> {
    let out = io::stdout();
    if !is_pipe(&out) {
        return terminal_width(&out);
    }
    chosen_or(|| columns(io::stderr()).or_else(columns_of_controlling_terminal))
}

fn columns_of_controlling_terminal() -> Option<usize> {
    // An error means that the process has none.
    let terminal = File::open("/dev/tty").ok()?;
    columns(terminal)
}

/// Returns the number of columns of a stream that is itself a terminal.
#[must_use]
pub fn terminal_width(stream: &impl AsFd) -> Option<usize> {
    if stream.as_fd().is_terminal() { chosen_or(|| columns(stream)) } else { None }
}

/// Returns the width in `COLUMNS`, or else the measured one. A terminal whose size nobody has set reports 0.
fn chosen_or(measure: impl FnOnce() -> Option<usize>) -> Option<usize> {
    let chosen = std::env::var("COLUMNS").ok().and_then(|text| text.parse().ok());
    chosen.or_else(measure).filter(|columns| *columns > 0)
}

fn columns(terminal: impl AsFd) -> Option<usize> {
    // An error means that the stream is not a terminal.
    let size = tcgetwinsize(terminal).ok()?;
    Some(usize::from(size.ws_col))
}

/// Returns whether a stream is a pipe. Sockets count, because some shells build pipelines from them.
pub(super) fn is_pipe(stream: impl AsFd) -> bool {
    fstat(stream).is_ok_and(|file| matches!(FileType::from_raw_mode(file.st_mode), FileType::Fifo | FileType::Socket))
}
