//! Spin loops that change memory, such as `while not done: rounds += 1`.
//!
//! A supervisor finds such a loop in real time, after an arbitrary number of rounds. So the master starts the run
//! again, and tells all supervisors the place. A breakpoint there counts the rounds from the first one on.

use serde::{Deserialize, Serialize};

/// An instruction that each round of a loop executes. It is the same in every run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LoopLocation {
    /// The name of the mapped file, without its directory. `None` for code from a JIT compiler.
    pub file: Option<String>,
    /// The offset in that file, or else the address.
    pub offset: u64,
    /// The bytes from there on, which tell files of the same name apart.
    pub code: [u8; 16],
    /// Whether the process had several threads. If so, a process with one gets no breakpoint.
    pub has_threads: bool,
}

/// A loop that a supervisor has found. From this step on, the run does not repeat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundLoop {
    /// Where it needs a breakpoint.
    pub place: LoopLocation,
    /// Where it is for a user, as in `at server.py:12 in main`. The line may differ between runs.
    pub description: Option<String>,
}

/// A loop that an earlier attempt has found, as one supervisor is told of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownLoop {
    /// Where it needs a breakpoint.
    pub place: LoopLocation,
    /// The first step with the breakpoint. The steps before it must stay as they were. What a program does before
    /// its first line belongs to step 1.
    pub from_step: u64,
    /// Whether this node has found the loop in that step. Its breakpoint then outlasts a long computation.
    pub is_expected: bool,
}
