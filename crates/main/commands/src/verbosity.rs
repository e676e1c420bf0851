//! Decides how much of a run's failures people see, so that a failure fits on one screen.
//!
//! Traces, transcripts and outcomes always have everything. The lines that name a cause are not passed to this module,
//! so they are never cut.

use std::ops::Range;

use splitbrain_core::finding::Severity;
use splitbrain_core::wording::LOG_PREFIX;
use splitbrain_logs::{error_above_usage, last_error};

/// The most lines of a program's output in a brief failure.
const LOG_LINES: usize = 8;
/// How many of them precede the line that names an error. Python has the stack before it, and Java after it.
const LINES_BEFORE_ERROR: usize = 3;
/// The most lines about the problems that a check has found.
const PROBLEM_LINES: usize = 7;
/// How many of them are the beginning of a problem that is too long. A history ends with the wrong result.
const FIRST_PROBLEM_LINES: usize = 2;

/// How much standard error says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verbosity {
    /// The same as [`Self::Brief`], but without notes.
    Quiet,
    /// The first failure, with the most telling part of its evidence. Later ones are counted.
    Brief,
    /// Every failure, with all its evidence.
    #[default]
    Full,
}

impl Verbosity {
    /// Returns whether a finding is printed. What follows a failure is mostly its consequence, but a warning may
    /// explain it.
    pub(crate) fn shows(self, severity: Severity, follows_failure: bool) -> bool {
        match (self, severity) {
            (Self::Full, _) | (_, Severity::Warning) => true,
            (Self::Quiet, Severity::Note) => false,
            (Self::Quiet | Self::Brief, _) => !follows_failure,
        }
    }

    /// Returns a message in which each quoted log has only its end, or the lines around its last error.
    pub(crate) fn shorten_logs(self, message: &str) -> String {
        let lines: Vec<_> = message.lines().collect();
        let mut shown = Vec::new();
        for part in lines.chunk_by(|one, next| one.starts_with(LOG_PREFIX) && next.starts_with(LOG_PREFIX)) {
            let kept = if self == Self::Full { 0..part.len() } else { telling_part(part) };
            shown.extend(omission(kept.start, LOG_PREFIX));
            shown.extend(part[kept.clone()].iter().map(|line| (*line).to_owned()));
            shown.extend(omission(part.len() - kept.end, LOG_PREFIX));
        }
        shown.join("\n")
    }

    /// Returns the message of a check with only its first problems. The further lines of each are indented deeper.
    pub(crate) fn shorten_problems(self, message: &str) -> String {
        let lines: Vec<_> = message.lines().map(str::to_owned).collect();
        let Some((headline, details)) = lines.split_first() else { return String::new() };
        if self == Self::Full || details.len() <= PROBLEM_LINES + 1 {
            return message.to_owned();
        }
        let mut problems = details.chunk_by(|_, next| next.starts_with("   ") || next.starts_with("  >"));
        let mut shown = problems.next().unwrap_or_default().to_vec();
        let mut later_lines = details.len() - shown.len();
        if shown.len() > PROBLEM_LINES + 1 {
            let middle = FIRST_PROBLEM_LINES..shown.len() - (PROBLEM_LINES - FIRST_PROBLEM_LINES);
            shown.splice(middle.clone(), omission(middle.len(), "    "));
        }
        for problem in problems {
            if shown.len() + problem.len() >= PROBLEM_LINES {
                break;
            }
            shown.extend_from_slice(problem);
            later_lines -= problem.len();
        }
        shown.extend(omission(later_lines, "  "));
        format!("{headline}\n{}", shown.join("\n"))
    }
}

/// Returns the lines of a quoted log that are shown.
fn telling_part(log: &[&str]) -> Range<usize> {
    // Each end that is left out takes a line.
    if log.len() <= LOG_LINES + 2 {
        return 0..log.len();
    }
    let lines: Vec<_> = log.iter().map(|line| line.trim_start_matches(LOG_PREFIX)).collect();
    let texts: Vec<_> = lines.iter().map(|line| line.trim()).collect();
    let error = last_error(&texts).or_else(|| error_above_usage(&lines));
    let start_of_end = log.len() - LOG_LINES;
    let start_of_error = error.map(|error| error.start.saturating_sub(LINES_BEFORE_ERROR));
    let start = start_of_error.unwrap_or(start_of_end).min(start_of_end);
    start..start + LOG_LINES
}

/// Returns the line that stands for omitted ones, if there are any.
fn omission(count: usize, prefix: &str) -> Option<String> {
    let lines = if count == 1 { "line" } else { "lines" };
    (count > 0).then(|| format!("{prefix}… {count} more {lines}; -v shows all"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbered(prefix: &str, numbers: Range<usize>) -> String {
        numbers.map(|number| format!("\n{prefix}{number}")).collect()
    }

    #[test]
    fn a_log_keeps_its_end_and_the_lines_after_it() {
        let message = format!("s1 died{}\n  a remedy", numbered(LOG_PREFIX, 0..20));
        let expected =
            format!("s1 died\n  | … 12 more lines; -v shows all{}\n  a remedy", numbered(LOG_PREFIX, 12..20));
        assert_eq!(Verbosity::Brief.shorten_logs(&message), expected);
        assert_eq!(Verbosity::Full.shorten_logs(&message), message);
    }

    #[test]
    fn a_log_keeps_the_error_above_a_long_stack() {
        let error = "\n  | java.io.IOException: no such file";
        let message = format!("s1 died{error}{}", numbered("  | \tat Frame", 0..30));
        let expected = format!("s1 died{error}{}\n  | … 23 more lines; -v shows all", numbered("  | \tat Frame", 0..7));
        assert_eq!(Verbosity::Brief.shorten_logs(&message), expected);
    }

    #[test]
    fn problems_are_shown_whole_or_not_at_all() {
        let problem = format!("\n  a key{}", numbered("    ", 0..3));
        let message = format!("invalid:{}", problem.repeat(3));
        assert_eq!(
            Verbosity::Brief.shorten_problems(&message),
            format!("invalid:{problem}\n  … 8 more lines; -v shows all")
        );
    }

    #[test]
    fn a_long_history_keeps_its_last_result() {
        let message = format!("invalid:\n  a key{}", numbered("    ", 0..20));
        let expected =
            format!("invalid:\n  a key\n    0\n    … 14 more lines; -v shows all{}", numbered("    ", 15..20));
        assert_eq!(Verbosity::Brief.shorten_problems(&message), expected);
    }
}
