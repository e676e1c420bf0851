//! The reasons why a history cannot be read.

use splitbrain_core::base::counted;

/// The version of the format. It increases when a field or a type is removed or changes its meaning, and not when one
/// is added.
pub const HISTORY_VERSION: u32 = 1;

/// Why a history cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The first line is not the header of a history of this version.
    #[error("the first line is not the header of a version {HISTORY_VERSION} splitbrain history")]
    Header,
    /// Lines are missing, because a temporary run directory omits the middle of a long run.
    #[error(
        "cannot check an incomplete history: {} omitted at line {line}; use `master --out DIR SCRIPT` to record \
         the whole run",
        lines_are(*.lines)
    )]
    Omitted {
        /// The number of the line that stands in place of the missing ones, from 1.
        line: u64,
        /// How many lines are missing.
        lines: u64,
    },
    /// A line is malformed, or contradicts the lines before it.
    #[error("invalid history at line {line}: {reason}")]
    Line {
        /// The number of the line, from 1.
        line: u64,
        /// What is wrong.
        reason: String,
    },
    /// The state that each key has at first, as the user gave it, does not fit the history.
    #[error("--initial: {0}")]
    Initial(String),
    /// The text has no operation.
    #[error(
        "no operations found; expected a history.jsonl file, a Jepsen EDN history (`{{:process 0, :type :invoke, \
         :f :read, :value nil}}`) or a Jepsen log (`jepsen.util - 0 :invoke :read nil`)"
    )]
    Empty,
}

impl HistoryError {
    /// Returns the error for a file with several runs, of which the second begins in this line.
    pub(super) fn second_run(line: u64) -> Self {
        Self::Line { line, reason: "a second test run begins here; split the file and check each run alone".to_owned() }
    }
}

/// Returns a count of lines as a subject with its verb: `1 line is`, `7 lines are`.
fn lines_are(lines: u64) -> String {
    format!("{} {}", counted(lines, "line"), if lines == 1 { "is" } else { "are" })
}
