//! What restoring a backup needs of a consensus protocol.

use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::Block;

/// The term or ballot of a log's end. Among the logs of a majority, the longest with the greatest one has all committed
/// blocks.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LastTerm {
    pub number: u64,
    /// Only ballots have one.
    pub leader: Option<NodeName>,
}

/// How much a recovered log counts.
#[derive(Clone, Copy, Default)]
pub struct LogStanding {
    pub last_term: LastTerm,
    /// The number of blocks that are certainly committed.
    pub committed: u64,
    pub is_learner: bool,
}

/// A server that has recovered its records.
pub trait RestorableServer {
    fn standing(&self) -> LogStanding;

    /// Returns the records by which a server of a new cluster has committed these blocks after the first `skip`.
    fn seed_records(&self, skip: u64, blocks: &[Rc<Block>]) -> Vec<Vec<u8>>;
}
