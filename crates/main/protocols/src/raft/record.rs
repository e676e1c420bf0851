//! The records on the disk of a Raft server.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;

use crate::raft::messages::RaftEntry;
use crate::replicated::ReplicatedRecord;

/// A record. A change of its form needs a new format number of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RaftRecord<'a> {
    /// An incarnation began. A later incarnation that finds no record at all has lost its disk.
    Life,
    /// The disk was lost: this server never again votes, counts for a majority or leads.
    Learner,
    /// The server is in this term, and has cast this vote or none in it.
    Term {
        /// The term.
        term: u64,
        /// The server that it has voted for.
        vote: Option<NodeName>,
    },
    /// These entries replace the log after the first `skip` entries.
    Append {
        /// The number of entries before these.
        skip: u64,
        /// The number of entries that are known to be committed. This number has no record of its own, which saves a
        /// sync for each commit: a restarted server learns the rest from the next leader.
        commit: u64,
        /// The entries.
        entries: Cow<'a, [RaftEntry]>,
    },
}

impl ReplicatedRecord for RaftRecord<'_> {
    const LIFE: Self = Self::Life;
    const LEARNER: Self = Self::Learner;

    fn entries(&self) -> usize {
        if let Self::Append { entries, .. } = self { entries.len() } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use splitbrain_core::ledger::{Chain, RequestId};
    use splitbrain_core::store::{Operation, Value};

    use super::*;

    #[test]
    fn record_round_trips() {
        let mut chain = Chain::default();
        let request = RequestId { client: NodeName::client(u32::MAX), session: u64::MAX, sequence: 1 };
        chain.mine(Operation::Put { key: "Grüße".into(), value: Value::Integer(i64::MIN) }, request);
        let blocks = chain.blocks_after(0).iter().map(|block| RaftEntry { term: 3, block: Some(Rc::clone(block)) });
        let entries: Vec<_> = [RaftEntry { term: 3, block: None }].into_iter().chain(blocks).collect();
        let append = RaftRecord::Append { skip: 4, commit: 2, entries: entries.into() };
        let vote = RaftRecord::Term { term: 300, vote: Some(NodeName::server(2)) };
        for record in [RaftRecord::Life, RaftRecord::Learner, vote, RaftRecord::Term { term: 1, vote: None }, append] {
            assert_eq!(RaftRecord::decode(&record.encode()), Ok(record));
        }
    }

    #[test]
    fn invalid_record_is_rejected() {
        assert!(RaftRecord::decode(&[9]).is_err());
        assert!(RaftRecord::decode(&[]).is_err());
        assert!(RaftRecord::decode(&RaftRecord::Term { term: u64::MAX, vote: None }.encode()[..3]).is_err());
    }
}
