//! The progress line: the last line of a terminal, which the next update or message replaces.

use std::io::{self, IsTerminal as _};

use rustix::process::getpgrp;
use rustix::termios::tcgetpgrp;
use splitbrain_commands::HELP_WIDTH;
use splitbrain_orchestrator::Waits;
use splitbrain_os::diagnostic_log;
use splitbrain_os::progress_line::{draw_progress, erase_progress};

use crate::width::{is_pipe, terminal_width};

/// Shows progress in the last line of standard error, which has to be a terminal. The next progress or message replaces
/// the line. Parts that do not fit are left out from the end: a line that wraps could not be replaced.
pub fn show_progress(parts: &[String]) {
    let width = line_width();
    for count in (1..=parts.len()).rev() {
        let line = parts[..count].join(", ");
        if line.chars().count() <= width {
            draw_progress(&line);
            return;
        }
    }
    draw_progress("");
}

/// Lets slow runs show their progress, unless output that cannot erase it may reach the terminal.
pub fn enable_run_progress(waits: &Waits) {
    // The reader of a pipe, such as `tee` or `less`, writes to the terminal whenever it likes.
    let is_piped = is_pipe(io::stdout());
    if can_erase() && !is_piped && !diagnostic_log::is_on_terminal() {
        waits.show_progress_with(|parts| {
            let is_in_background = tcgetpgrp(io::stderr()).is_ok_and(|group| group != getpgrp());
            if parts.is_empty() || is_in_background { erase_progress() } else { show_progress(parts) }
        });
    }
}

/// Shows a bar of up to `width` columns and a label as progress, if standard error is a terminal that can erase them.
pub fn show_progress_bar(done: u64, total: u64, width: usize, label: &str) {
    if !can_erase() {
        return;
    }
    let room = line_width().saturating_sub(label.len() + 1);
    let width = width.min(room);
    let fraction = done as f64 / total as f64;
    let filled = width.min((fraction * width as f64) as usize);
    let bar = "█".repeat(filled) + &"░".repeat(width - filled);
    show_progress(&[format!("{bar} {label}")]);
}

/// The last columns stay free for the cursor, and for the echo of Ctrl-C.
fn line_width() -> usize {
    terminal_width(&io::stderr()).unwrap_or(HELP_WIDTH).saturating_sub(3)
}

fn can_erase() -> bool {
    io::stderr().is_terminal() && std::env::var_os("TERM").is_some_and(|name| name != "dumb")
}
