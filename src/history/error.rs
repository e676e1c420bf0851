//! The reasons why a history cannot be read.

use crate::base::counted;

/// The version of the format. It increases when a field or a type is removed or changes its meaning, and not when one
/// is added.
pub const HISTORY_VERSION: u32 = 1;

/// Why a history cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The first line is not the header of a history of this version.
    #[error("its first line is not that of a splitbrain history of version {HISTORY_VERSION}")]
    Header,
    /// Lines are missing, because the history is that of a temporary record, which leaves out the middle of a long run.
    #[error(
        "it is not whole, and a checker needs all of it: {} left out at its line {line}; `master --out DIR SCRIPT` records all \
         of a run",
        are(*.lines)
    )]
    Omitted {
        /// The number of the line that stands in place of the missing ones, from 1.
        line: u64,
        /// How many lines are missing.
        lines: u64,
    },
    /// A line does not belong to any history, or not to the lines before it.
    #[error("its line {line} is no part of a history: {reason}")]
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
        "there is no operation in it; a history is a history.jsonl, Jepsen's EDN (`{{:process 0, :type :invoke, :f :read, :value nil}}`) \
         or its log (`jepsen.util - 0 :invoke :read nil`)"
    )]
    Empty,
}

impl HistoryError {
    /// Returns the error for a file with several runs, of which the second begins in this line.
    pub(super) fn second_run(line: u64) -> Self {
        Self::Line { line, reason: "another run begins here; split the file, and check each run separately".to_owned() }
    }
}

/// Returns a count of lines as a subject with its verb: `1 line is`, `7 lines are`.
fn are(lines: u64) -> String {
    format!("{} {}", counted(lines, "line"), if lines == 1 { "is" } else { "are" })
}
