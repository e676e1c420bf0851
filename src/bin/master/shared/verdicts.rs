//! Turns warnings and errors into the verdict that decides the exit code, and tells the user why.

use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::finding::{Finding, decide};

use crate::arguments::WarningOptions;
use crate::shared::output::tell;

/// Returns the final verdict, and says so if only --deny-warnings makes it a failure.
pub fn conclude<'g>(verdict: Verdict, gaps: impl IntoIterator<Item = &'g Finding>, options: WarningOptions) -> Verdict {
    let concluded = decide(gaps, Some(verdict), options.policy());
    if concluded == Verdict::Failed && verdict == Verdict::Passed {
        tell("failed: there are warnings, and --deny-warnings is set");
    }
    concluded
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
