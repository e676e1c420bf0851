//! Picks the lines at the end of a program's output that best explain why it failed.

use std::ops::Range;

use splitbrain_core::base::{beginning, is_printable};

use crate::traceback::{exception_in, is_exception_class};

/// The most characters of a failed command's last line of output that a message quotes.
const LAST_OUTPUT_CHARACTERS: usize = 200;

/// Prefixes of log lines that state why a program ended, in several languages.
const ERROR_PREFIXES: [&str; 5] = ["panic: ", "fatal error: ", "error: ", "Error: ", "Exception in thread "];

/// Returns the last line that a failed program has printed, as the end of a message. An exception is named with its
/// place, also if other lines follow it: most runtimes end with a stack frame or their version.
#[must_use]
pub fn last_output(output: &str) -> String {
    let Some(last) = output.lines().map(str::trim).rfind(|line| !line.is_empty()) else { return String::new() };
    let last = beginning(last, LAST_OUTPUT_CHARACTERS);
    let text = match exception_in(output) {
        Some(exception) if exception.contains(&last) => format!("; last output: {exception}"),
        Some(exception) => format!(" after {exception}; last output: {last}"),
        None => format!("; last output: {last}"),
    };
    // The line must not move the cursor of a terminal.
    text.chars().map(|c| if is_printable(c) { c.to_string() } else { c.escape_default().collect() }).collect()
}

/// Returns the last line that names an error. If it ends with a colon, as panics of Rust do, the next line belongs to
/// it.
///
/// Unlike [`exception_in`], this needs no stack trace, so it also works on a truncated log.
#[must_use]
pub fn last_error(log: &[&str]) -> Option<Range<usize>> {
    let index = log.iter().rposition(|line| names_error(line))?;
    let has_rest = log[index].ends_with(':') && index + 1 < log.len();
    Some(index..index + 1 + usize::from(has_rest))
}

fn names_error(line: &str) -> bool {
    let is_name = |word: &str| is_exception_class(word.trim_end_matches([':', ')']));
    // A stack frame of JavaScript or Java may contain the name of an error, and does not explain it.
    let is_frame = line.starts_with("at ");
    !is_frame
        && (ERROR_PREFIXES.iter().any(|prefix| line.starts_with(prefix))
            || line.contains(" panicked at ")
            || line.split(' ').any(is_name))
}
