//! Unanswered operations, which every run reports at its end: a run in which nothing works must not look like one that
//! passed.

use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::counted;

/// Operations that were not answered in time, and that the script did not expect to fail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnansweredOperations {
    /// The number of operations.
    pub count: u64,
    /// The file and line of the first operation: `quorum.txt:4`.
    pub first: String,
}

/// Writes for example `3 operations got no response; the first is at quorum.txt:4`.
impl fmt::Display for UnansweredOperations {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let which = if self.count == 1 { "it" } else { "the first" };
        write!(formatter, "{} got no response; {which} is at {}", counted(self.count, "operation"), self.first)
    }
}
