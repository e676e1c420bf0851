//! What a run could not test, as typed values.
//!
//! A gap is neither a failure of the tested system nor an error in the script. It weakens what a pass means: a fault
//! hit nothing, or a check saw nothing. Every report shows gaps, and one on which a check rests makes the run undecided.
//!
//! Deliberately missing: frozen texts. Gaps are in no transcript and no trace hash, so they may depend on the host.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Something that a run could not test.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Gap {
    /// What was not tested.
    pub kind: GapKind,
    /// What follows for the verdict.
    pub impact: Impact,
    /// The line of the script, or `None` if the gap concerns the whole run.
    pub line: Option<usize>,
    /// The cause and, after a semicolon, the remedy.
    pub message: String,
}

/// The kinds of gaps. Their names appear in JSON reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GapKind {
    /// A fault, or another command or option, had no effect.
    NoEffect,
    /// A check had nothing to examine, or too little.
    NoEvidence,
    /// Output was cut off at a limit.
    TruncatedOutput,
    /// A program reported an assertion that could not be read.
    UnreadableAssertion,
    /// The disk model reached a limit, so a crash kept unsynced data.
    DiskModelLimit,
    /// A server wrote outside its data directory, where a crash loses nothing.
    DataOutsideDisk,
    /// No thread reached the place of a `stall`.
    StaleStall,
    /// The host lacks a feature, so the run used a weaker substitute.
    HostFallback,
}

/// What a gap means for the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Impact {
    /// No check rests on the gap.
    Warning,
    /// Any later check would rest on the gap. It is a warning until one runs.
    LaterChecks,
    /// A check rests on the gap, so the run cannot pass.
    Undecided,
}

impl Gap {
    /// Creates a gap without a line. A run adds the line of the current command.
    pub fn new(kind: GapKind, impact: Impact, message: impl Into<String>) -> Self {
        Self { kind, impact, line: None, message: message.into() }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}
