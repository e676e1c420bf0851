//! The restart of a gossip server, from its records or from a checkpoint and the records after it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::ledger::{Block, BlocksInRecord, Chain, Hash, RequestId, StoredStateError};
use splitbrain_core::machine::{Outputs, StandaloneMachine, Violation};
use splitbrain_core::wire::Stamp;
use splitbrain_core::wire::stamp::check_clock;

use crate::gossip::messages::GossipWrite;
use crate::gossip::record::GossipRecord;
use crate::gossip::replica::ReplicaCheckpoint;
use crate::gossip::server::GossipServer;

/// The durable state of a server. A change of its form needs a new format number of the checkpoint.
#[derive(Serialize, Deserialize)]
struct GossipCheckpoint<'a> {
    incarnation: Incarnation,
    clock: u64,
    answered: Cow<'a, BTreeMap<NodeName, (RequestId, Stamp)>>,
    replica: ReplicaCheckpoint<'a>,
}

impl GossipServer {
    /// Recovers from the records of earlier incarnations, and persists that another one begins.
    pub(super) fn start(&mut self, records: &[Vec<u8>], outputs: &mut Outputs) -> Result<(), Violation> {
        self.recover_all(records)?;
        outputs.persist(GossipRecord::Life { incarnation: self.incarnation }.encode());
        Ok(())
    }

    /// Notes an earlier incarnation. The setup may name a smaller one than the disk does, and no stamp must be issued
    /// twice.
    fn recover_incarnation(&mut self, earlier: Incarnation) -> Result<(), String> {
        let next = earlier.next().ok_or_else(|| format!("incarnation {} is already the maximum", earlier.0))?;
        self.incarnation = self.incarnation.max(next);
        Ok(())
    }

    /// Applies a write again. Its nonce and hash are checked, so that a corrupt record is found before anybody sees its
    /// data.
    fn recover_write(&mut self, entry: &GossipWrite, hash: Hash) -> Result<(), String> {
        check_clock(entry.stamp.clock).map_err(|error| error.to_string())?;
        let computed = self.apply(entry).map_err(|error| error.to_string())?;
        self.replica.omit_changed_values();
        match computed {
            Some(computed) if computed == hash => Ok(()),
            Some(computed) => Err(format!("the block of `{}` has hash {computed}, expected {hash}", entry.operation())),
            None => Err(format!("`{}` is not newer than the previous write to its key", entry.operation())),
        }
    }
}

impl StandaloneMachine for GossipServer {
    fn recover(&mut self, record: &[u8]) -> Result<(), StoredStateError> {
        match GossipRecord::decode(record).map_err(|error| StoredStateError(error.to_string()))? {
            GossipRecord::Life { incarnation } => self.recover_incarnation(incarnation).map_err(StoredStateError),
            GossipRecord::Write { entry, hash } => self.recover_write(&entry, hash).map_err(StoredStateError),
        }
    }

    fn save(&self, out: &mut Vec<u8>) {
        let Self { incarnation, clock, .. } = *self;
        let answered = Cow::Borrowed(&self.answered);
        let replica = self.replica.checkpoint();
        postcard::to_io(&GossipCheckpoint { incarnation, clock, answered, replica }, out)
            .expect("memory takes any number of bytes");
    }

    fn restore(&mut self, checkpoint: &[u8]) -> Result<(), StoredStateError> {
        let GossipCheckpoint { incarnation, clock, answered, replica } =
            postcard::from_bytes(checkpoint).map_err(|error| StoredStateError(error.to_string()))?;
        self.clock = clock;
        self.answered = answered.into_owned();
        self.replica.restore(replica);
        self.recover_incarnation(incarnation).map_err(StoredStateError)
    }

    fn chain(&mut self) -> &mut Chain {
        &mut self.replica.chain
    }

    fn decided(&self) -> u64 {
        self.replica.chain.length()
    }

    fn evict(&mut self, height: u64) {
        self.replica.chain.evict(height);
    }

    fn latest_session(&self, client: NodeName) -> Option<u64> {
        self.answered.get(&client).map(|(request, _)| request.session)
    }

    fn blocks_in_record(&self) -> BlocksInRecord {
        |record, previous| {
            Ok(match GossipRecord::decode(record).map_err(|error| StoredStateError(error.to_string()))? {
                GossipRecord::Life { .. } => Vec::new(),
                GossipRecord::Write { entry, hash } => {
                    vec![Rc::new(Block::new(entry.operation(), entry.request, entry.nonce, (previous, hash)))]
                }
            })
        }
    }
}
