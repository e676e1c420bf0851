//! What `late_responses.rs` remembers of the last `expect outputs equal`.

use splitbrain_core::base::{NodeName, Time};

/// The outputs that a check has found equal, while their programs may still add to them.
pub struct ComparedOutputs {
    pub line: usize,
    pub at: Time,
    pub servers: Vec<ComparedOutput>,
    /// Whether a program was still handling its typed line at the check.
    pub was_early: bool,
}

pub struct ComparedOutput {
    pub server: NodeName,
    /// How many bytes it had printed at the check, and at the last poll.
    pub checked_end: usize,
    pub end: usize,
    pub response: String,
}
