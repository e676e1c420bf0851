//! The records on the disk of a Multi-Paxos server.

use std::borrow::Cow;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::Block;

use crate::multi_paxos::ballot::Ballot;
use crate::replicated::ReplicatedRecord;

/// A record. A change of its form needs a new format number of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaxosRecord<'a> {
    /// An incarnation began. A later incarnation that finds no record at all has lost its disk.
    Life,
    /// The disk was lost: this server never again promises, accepts, counts for a majority or leads.
    Learner,
    /// Other servers may have seen a ballot of this server with this number.
    Raised {
        /// The number.
        number: u64,
    },
    /// The server accepts nothing under a lower ballot.
    Promise {
        /// The ballot.
        ballot: Ballot,
    },
    /// These blocks replace the log after the first `skip` blocks.
    Accept {
        /// The ballot under which the blocks were accepted; none if they are decided blocks that were copied.
        ballot: Option<Ballot>,
        /// The number of blocks before these.
        skip: u64,
        /// The number of blocks that are known to be decided. This number has no record of its own, which saves a sync
        /// for each decision: a restarted server learns the rest from the next leader.
        decided: u64,
        /// The blocks.
        blocks: Cow<'a, [Rc<Block>]>,
    },
}

impl ReplicatedRecord for PaxosRecord<'_> {
    const LIFE: Self = Self::Life;
    const LEARNER: Self = Self::Learner;

    fn entries(&self) -> usize {
        if let Self::Accept { blocks, .. } = self { blocks.len() } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;
    use splitbrain_core::ledger::{Chain, RequestId};
    use splitbrain_core::store::{Operation, Value};

    use super::*;

    #[test]
    fn record_round_trips() {
        let ballot = Ballot { number: 3, server: NodeName::server(1) };
        let mut chain = Chain::default();
        for (sequence, key) in (1..).zip(["a", "-", "</script>", "Grüße"]) {
            let request = RequestId { client: NodeName::client(u32::MAX), session: u64::MAX, sequence };
            chain.mine(Operation::Put { key: key.into(), value: Value::Integer(i64::MIN) }, request);
        }
        let blocks = chain.blocks_after(0).to_vec().into();
        let accept = PaxosRecord::Accept { ballot: Some(ballot), skip: 4, decided: 4, blocks };
        for record in [
            PaxosRecord::Life,
            PaxosRecord::Learner,
            PaxosRecord::Raised { number: 300 },
            PaxosRecord::Promise { ballot },
            accept,
        ] {
            assert_eq!(PaxosRecord::decode(&record.encode()), Ok(record));
        }
    }

    #[test]
    fn invalid_record_is_rejected() {
        assert!(PaxosRecord::decode(&[9]).is_err());
        assert!(PaxosRecord::decode(&[]).is_err());
        assert!(PaxosRecord::decode(&PaxosRecord::Raised { number: u64::MAX }.encode()[..3]).is_err());
    }
}
