//! Turns findings and errors into the verdict that decides the exit code, and tells the user why.

use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::finding::{Finding, VerdictPolicy, decide};

use crate::shared::output::tell;

/// Returns the verdict of [`decide`], and says so if only --deny-warnings makes it a failure.
pub fn final_verdict<'f>(
    findings: impl IntoIterator<Item = &'f Finding>,
    stop: Option<Verdict>,
    policy: VerdictPolicy,
) -> Verdict {
    let findings: Vec<_> = findings.into_iter().collect();
    let verdict = decide(findings.iter().copied(), stop, policy);
    if verdict != decide(findings, stop, VerdictPolicy { denies_warnings: false, ..policy }) {
        tell("failed: there are warnings, and --deny-warnings is set");
    }
    verdict
}

/// Prints an error, and returns its verdict.
pub fn report_error(error: ToolError) -> Verdict {
    match error {
        ToolError::Invalid(text) => {
            tell(text);
            Verdict::Mistake
        }
        ToolError::Environment(error) => explain(error),
    }
}

/// Prints a failure of the environment, and returns its verdict.
#[expect(clippy::needless_pass_by_value, reason = "it is given to `unwrap_or_else`")]
pub fn explain(failure: SystemError) -> Verdict {
    if !failure.is_closed_output() {
        tell(format_args!("error: {failure}"));
    }
    Verdict::Environment
}
