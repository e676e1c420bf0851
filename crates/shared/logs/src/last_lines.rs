//! Picks the lines at the end of a program's output that best explain why it failed.

use std::ops::Range;

use splitbrain_core::base::{beginning, is_printable};

use crate::traceback::{exception_in, is_exception_class, is_indented};

/// The most characters of a failed command's last line of output that a message quotes.
const LAST_OUTPUT_CHARACTERS: usize = 200;

/// Prefixes of log lines that state why a program ended, in several languages.
const ERROR_PREFIXES: [&str; 6] =
    ["AddressSanitizer: ", "panic: ", "fatal error: ", "error: ", "Error: ", "Exception in thread "];

/// Words that mark a log line as the reason for an exit, in upper or lower case.
const FATAL_WORDS: [&str; 4] = ["fatal", "panic", "critical", "assertion"];
/// Among how many last lines any other error counts. Servers survive many errors while there are faults.
const RECENT_LINES: usize = 3;
/// How many lines in a row may lack indentation within a stack trace.
const MAX_LINES_BETWEEN_FRAMES: usize = 5;

/// Returns the last line that a failed program has printed, as the end of a message. An error is named too, and an
/// exception with its location: most programs end with a stack frame, their version or advice.
#[must_use]
pub fn last_output(output: &str) -> String {
    let Some(last) = output.lines().map(str::trim).rfind(|line| !line.is_empty()) else { return String::new() };
    let last = beginning(last, LAST_OUTPUT_CHARACTERS);
    let text = match exception_in(output).or_else(|| named_error(output)) {
        Some(exception) if exception.contains(&last) => format!("; last output: {exception}"),
        Some(exception) => format!(" after {exception}; last output: {last}"),
        None => format!("; last output: {last}"),
    };
    printable(&text)
}

fn named_error(output: &str) -> Option<String> {
    let lines: Vec<_> = output.lines().map(str::trim).collect();
    let error = lines[last_error(&lines)?].join(" ");
    Some(beginning(&error, LAST_OUTPUT_CHARACTERS))
}

/// Replaces the tabs in a line with spaces, as a terminal does. Go and Java lay out their reports with tabs.
#[must_use]
pub fn expand_tabs(line: &str) -> String {
    const TAB_WIDTH: usize = 8;
    let mut expanded = String::new();
    for piece in line.split_inclusive('\t') {
        let text = piece.trim_end_matches('\t');
        expanded += text;
        if text.len() < piece.len() {
            expanded += &" ".repeat(TAB_WIDTH - text.chars().count() % TAB_WIDTH);
        }
    }
    expanded
}

/// Returns the line at the end of a log that most probably says why the program has failed: an exception or a fatal
/// error, else a recent error, else the last line.
#[must_use]
pub fn error_line(log: &[&str]) -> Option<String> {
    let last = log.iter().rposition(|line| !line.trim().is_empty())?;
    let fatal = log.iter().rposition(|line| has_word(line, &FATAL_WORDS));
    // Of an exception and a fatal error, the later one has ended the program.
    let text = if let Some(exception) = last_error(log)
        && fatal.is_none_or(|fatal| fatal < exception.end)
    {
        log[exception].join(" ")
    } else if let Some(fatal) = fatal {
        log[fatal].to_owned()
    } else {
        let mut recent = log[..=last].iter().copied().rev().take(RECENT_LINES);
        let error = recent.find(|line| has_word(line, &["error"]));
        error.unwrap_or(log[last]).to_owned()
    };
    Some(printable(&beginning(text.trim(), LAST_OUTPUT_CHARACTERS)))
}

/// Returns whether a line has one of these words. Those in paths and calls, as in stack frames, do not count.
fn has_word(line: &str, words: &[&str]) -> bool {
    if is_indented(line) {
        return false;
    }
    let mut parts = line.split(|c: char| !c.is_alphanumeric() && !"/._(".contains(c));
    parts.any(|part| words.iter().any(|word| part.eq_ignore_ascii_case(word)))
}

/// Escapes what would move the cursor of a terminal.
fn printable(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if is_printable(character) {
            escaped.push(character);
        } else {
            escaped.extend(character.escape_default());
        }
    }
    escaped
}

/// Returns the last line that names an error. If it ends with a colon, as panics of Rust do, the next line belongs to
/// it.
///
/// Unlike [`exception_in`], this needs no stack trace, so it also works on a truncated log.
#[must_use]
pub fn last_error(log: &[&str]) -> Option<Range<usize>> {
    let index = log.iter().rposition(|line| names_error(line))?;
    let continues = log[index].ends_with(':') && index + 1 < log.len();
    let lines = if continues { 2 } else { 1 };
    Some(index..index + lines)
}

/// Returns the lines from a rejected argument to the heading of the usage text with which a log ends. Go's `flag` and
/// `getopt` give that error no prefix.
#[must_use]
pub fn error_above_usage(log: &[&str]) -> Option<Range<usize>> {
    let heading = log.iter().rposition(|line| line.starts_with("Usage:") || line.starts_with("Usage of "))?;
    let error = log[..heading].iter().rposition(|line| !line.is_empty())?;
    is_mostly_indented(&log[heading..]).then_some(error..heading + 1)
}

/// Returns the lines of the error whose stack trace or usage text fills a log from the line `first_shown` to its end,
/// if there is one.
#[must_use]
pub fn error_above_stack(log: &[&str], first_shown: usize) -> Option<Range<usize>> {
    let error = last_error(log).or_else(|| error_above_usage(log))?;
    let is_hidden = error.start < first_shown;
    (is_hidden && is_mostly_indented(&log[error.end..])).then_some(error)
}

/// Go indents only every second line of a stack, and has a few lines between goroutines.
fn is_mostly_indented(lines: &[&str]) -> bool {
    lines.windows(MAX_LINES_BETWEEN_FRAMES + 1).all(|window| window.iter().any(|line| is_indented(line)))
}

fn names_error(line: &str) -> bool {
    // A stack frame of JavaScript or Java may contain the name of an error, and does not explain it.
    if line.starts_with("at ") {
        return false;
    }
    if ERROR_PREFIXES.iter().any(|prefix| line.starts_with(prefix)) || line.contains(" panicked at ") {
        return true;
    }
    line.split(' ').any(|word| is_exception_class(word.trim_end_matches([':', ')'])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_found_above_a_long_stack_but_not_above_other_lines() {
        let log = |rest: [&'static str; 2]| [vec!["ready", "panic: gap", "", "goroutine 1:"], rest.repeat(20)].concat();
        let stack = log(["raft.commitTo(0x8e)", "\traft/log.go:237"]);
        assert_eq!([20, 1].map(|first_shown| error_above_stack(&stack, first_shown)), [Some(1..2), None]);
        assert_eq!(error_above_stack(&log(["request", "response"]), 20), None);
    }

    #[test]
    fn a_rejected_argument_is_found_above_a_long_usage_text() {
        let log = [vec!["flag provided but not defined: -x", "Usage of db:"], ["  -y int", "    \tthe y"].repeat(20)];
        assert_eq!(error_above_stack(&log.concat(), 20), Some(0..2));
        assert_eq!(error_above_usage(&["Usage: db FILE", "  FILE has the data"]), None);
        assert_eq!(error_above_usage(&[vec!["ready", "Usage: 93%"], ["request"].repeat(9)].concat()), None);
    }

    #[test]
    fn an_error_is_named_if_advice_follows_it() {
        let output = "Error: unknown command\n\nDid you mean this?\n\tmember\n";
        assert_eq!(last_output(output), " after Error: unknown command; last output: member");
        assert_eq!(last_output("Error: no\n"), "; last output: Error: no");
    }

    #[test]
    fn the_error_line_is_the_most_severe_or_else_the_last() {
        let cases: [(&[&str], Option<&str>); 6] = [
            (&[""], None),
            (&["peer error", "a", "b", "bad checksum", ""], Some("bad checksum")),
            (&["[ERROR] no snapshot", "bye"], Some("[ERROR] no snapshot")),
            (&["OSError: reset", "12:00 PANIC: bad record", "an error", "bye"], Some("12:00 PANIC: bad record")),
            (&["panic: gap", "panic({0x1})", "\truntime/panic.go:7"], Some("panic: gap")),
            (&["thread 'main' panicked at a.rs:1:", "gap", "note"], Some("thread 'main' panicked at a.rs:1: gap")),
        ];
        for (log, expected) in cases {
            assert_eq!(error_line(log).as_deref(), expected);
        }
    }
}
