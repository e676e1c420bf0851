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
    /// The place of the first operation in the script: `quorum.txt:4`.
    pub first: String,
}

/// Writes for example `3 operations, the first at quorum.txt:4`.
impl fmt::Display for UnansweredOperations {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, the first at {}", counted(self.count, "operation"), self.first)
    }
}
