//! Finds what a failed check complains about, so that its failures can be told apart.

use std::collections::BTreeSet;

use splitbrain_core::base::without_values;

use crate::last_lines::last_error;

const MAX_LINES: usize = 10;
/// How TAP, pytest, unittest, `go test` and Node.js begin the line of a failed test.
const FAILED_TEST_PREFIXES: [&str; 7] = ["not ok ", "FAILED ", "FAIL: ", "ERROR: ", "--- FAIL", "E  ", "✖ "];

/// Returns the complaints in the output of a failed command, without their values. In doubt it has too much, because
/// two failures with one template would hide each other.
#[must_use]
pub fn failure_template(output: &str) -> BTreeSet<String> {
    let lines: Vec<_> = output.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let mut complaints: Vec<_> = lines.iter().filter(|line| names_failed_test(line)).collect();
    match last_error(&lines) {
        // A bare `AssertionError` is explained by the source line above it.
        Some(error) if !lines[error.start].contains(' ') => complaints.extend(&lines[error.start.saturating_sub(2)..]),
        Some(error) => complaints.extend(&lines[error.start..]),
        None => complaints.extend(&lines),
    }
    complaints.into_iter().map(|line| without_values(line)).collect()
}

/// Returns the last lines of an output, after the earlier ones that name a failed test.
#[must_use]
pub fn telling_lines(output: &str) -> Vec<&str> {
    let lines: Vec<_> = output.trim_end().lines().collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(MAX_LINES));
    earlier.iter().filter(|line| names_failed_test(line.trim_start())).take(MAX_LINES).chain(last).copied().collect()
}

fn names_failed_test(line: &str) -> bool {
    FAILED_TEST_PREFIXES.iter().any(|prefix| line.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_complaint_changes_the_template() {
        for (one, other, are_equal) in [
            ("order 1 is lost", "order 2 is lost\norder 3 is lost", true),
            ("order 1 is lost", "order 2 is paid twice\norder 1 is lost", false),
            ("not ok 1 - mail\n# fail 1", "not ok 2 - stock\n# fail 1", false),
            ("retrying\nValueError: 1 lost", "ValueError: 2 lost", true),
            ("assert paid\nAssertionError", "assert sent\nAssertionError", false),
        ] {
            assert_eq!(failure_template(one) == failure_template(other), are_equal, "{other}");
        }
    }
}
