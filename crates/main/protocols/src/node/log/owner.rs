//! The owner of a log, which keeps a node from starting with the data of another.

use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;

/// The version of the log's format. Logs of other versions are refused.
pub(super) const FORMAT: u32 = 1;

/// The owner of a log. It is the first record of the log, as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogOwner {
    /// The version of the log's format.
    pub(super) format: u32,
    /// The protocol that the node runs.
    pub protocol: String,
    /// The cluster of the node.
    pub cluster: String,
    /// The name of the node.
    pub node: NodeName,
}

impl LogOwner {
    /// Returns the owner of a log in the current format.
    #[must_use]
    pub fn new(protocol: &str, cluster: &str, node: NodeName) -> Self {
        Self { format: FORMAT, protocol: protocol.to_owned(), cluster: cluster.to_owned(), node }
    }
}

/// The first record of a log, as `server restore` writes and reads it. Servers read only the owner.
#[derive(Serialize, Deserialize)]
pub(super) struct FirstRecord {
    #[serde(flatten)]
    pub owner: LogOwner,
    pub restore_id: Option<u64>,
}

/// Writes for instance `server 1 of the cluster "main", which runs gossip`.
impl fmt::Display for LogOwner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, cluster, node, format: _ } = self;
        write!(formatter, "{} of the cluster {cluster:?}, which runs {protocol}", node.in_words())
    }
}
