//! The failures of a run, as reports and searches get them.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::FailureKind;
use splitbrain_orchestrator::HungThread;

/// A failure, with what reports and searches need to know of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Default)]
pub struct ScriptFailure {
    /// The code, the line, what is wrong, and what proves it.
    pub finding: Finding,
    /// The name of the check: one of `verify`, a workload, or a command.
    pub check: String,
    /// The kind of the finding.
    pub kind: FailureKind,
    /// What has happened to a program, if that is the finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<ProgramFailure>,
    /// Why requests seem to have no answers, if the programs have shown that.
    pub cause: Option<String>,
    /// The note that names the included file or the round of the command.
    #[serde(skip)]
    pub origin: Option<String>,
    /// What the run has recorded about the failed operation and the faults, line by line.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explanation: Vec<String>,
    /// The [summary](Problem::summary) of the first problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// What a search needs besides.
    #[serde(skip)]
    pub details: FailureDetails,
}

/// A failure of a program with a network. Traces have these as [`FailureKind::Command`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProgramFailure {
    /// It has exited unexpectedly.
    Exited,
    /// It has not become ready.
    NotReady,
}

/// Writes the finding as on standard error.
impl fmt::Display for ScriptFailure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.finding.fmt(formatter)
    }
}

/// The details of a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailureDetails {
    /// What tells it from other failures of its kind.
    pub identity: FailureIdentity,
    /// The node at which a program or a command has failed.
    pub node: Option<NodeName>,
    /// What else its ID covers, so that accepting one failure hides no other. Shrinking may change it, because it also
    /// has the retries that a command logs.
    pub particulars: String,
    /// The complaint with all its numbers. Empty if a program has failed, because logs have timestamps.
    pub verbatim: String,
    /// The lines that explain why a command at a node has failed.
    pub output: Vec<String>,
    /// Whether a fault has made load fail before, on which the check may have relied.
    pub follows_failed_load: bool,
    /// The lines of the evidence that say what crashes have lost.
    pub losses: Vec<String>,
    /// The lines that show the calls which `intercept` has hit, and what their callers logged afterwards.
    pub fired_calls: Vec<String>,
    /// Empty unless the run saves stacks.
    pub hung: Vec<HungThread>,
}

/// What two failures with the same cause have in common. The parts that a failure lacks are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailureIdentity {
    /// The text of the failed line, because its number depends on the faults before it.
    pub line: String,
    /// The named service at which a program or a command has failed.
    pub service: String,
    /// How that has ended.
    pub end: String,
    /// What it has complained about, without values.
    pub messages: BTreeSet<String>,
}
