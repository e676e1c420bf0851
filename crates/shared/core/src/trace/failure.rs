//! What kind of failure a finding is, and why a run stopped, as data. Whoever needs to know matches on these types, and
//! never on a message. The saved trace has them beside the text; they are in no hash and no transcript.

use serde::{Deserialize, Serialize};

use crate::base::NodeName;

/// The kind of a finding, with the parts of its message that reports quote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum FailureKind {
    /// A check of `verify` has failed, in a way that has no kind of its own.
    Violation {
        /// What is wrong, in one line.
        reason: String,
    },
    /// A server has one request twice in its log.
    DuplicateRequest {
        /// The server and the request, in one line.
        reason: String,
    },
    /// A server could not restart with the log on its disk.
    UnreadableLog {
        /// The server and its error, in one line.
        reason: String,
    },
    /// Connected servers keep different states.
    Divergence {
        /// Which servers differ, in one line.
        difference: String,
    },
    /// A client has read an older value than it knew.
    StaleRead {
        /// The operation by which the client knew better, with its result.
        earlier: String,
        /// The read, with its result.
        later: String,
    },
    /// A write counts as older than one that its client knew.
    ReorderedWrite {
        /// The operation by which the client knew the other write, with its result.
        earlier: String,
        /// The write, with its result.
        later: String,
    },
    /// An operation that a check has made itself got a wrong result, or none.
    FailedProbe {
        /// What is wrong, in one line.
        reason: String,
        /// The operation, in canonical form.
        operation: String,
    },
    /// The check of a workload has failed.
    InvalidWorkload,
    /// A command or an expectation has failed. Also stands for the kinds of later releases.
    #[default]
    #[serde(other)]
    Command,
}

/// Why a run stopped before its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum StopReason {
    /// A node died unexpectedly.
    NodeDied {
        /// The node.
        node: NodeName,
    },
    /// A node violated the node protocol.
    ProtocolViolation {
        /// The node.
        node: NodeName,
        /// Whether the node died too.
        died: bool,
    },
    /// A file or process of the host failed.
    Environment,
    /// The run reached a limit.
    Limit,
    /// A signal or Ctrl-C interrupted the run.
    Interrupted,
}

impl StopReason {
    /// Returns whether a node has died, so that the end of its log probably says why.
    #[must_use]
    pub fn is_death(self) -> bool {
        matches!(self, Self::NodeDied { .. } | Self::ProtocolViolation { died: true, .. })
    }
}
