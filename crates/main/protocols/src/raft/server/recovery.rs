//! The restart of a Raft server, from its records or from a checkpoint and the records after it.

use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::{Block, BlocksInRecord, Chain, StoredStateError};
use splitbrain_core::machine::{Outputs, StandaloneMachine, Violation};

use crate::raft::log::RaftLogCheckpoint;
use crate::raft::messages::RaftEntry;
use crate::raft::record::RaftRecord;
use crate::raft::server::RaftServer;
use crate::replicated::{
    LastTerm, LogStanding, ReplicatedRecord as _, RestorableServer, begin_incarnation, decode_record,
};

/// The durable state of a server. A change of its form needs a new format number of the checkpoint.
#[derive(Serialize, Deserialize)]
struct RaftCheckpoint<'a> {
    term: u64,
    vote: Option<NodeName>,
    is_learner: bool,
    log: RaftLogCheckpoint<'a>,
}

impl RaftServer {
    /// Recovers from the records of earlier incarnations, and starts as a follower.
    pub(super) fn start(&mut self, records: &[Vec<u8>], outputs: &mut Outputs) -> Result<(), Violation> {
        self.recover_all(records)?;
        let is_disk_lost = begin_incarnation::<RaftRecord<'_>>(self.incarnation, self.has_records, outputs);
        self.is_learner |= is_disk_lost;
        self.log.blocks.end_recovery();
        self.restart_election_timer(outputs);
        Ok(())
    }
}

impl StandaloneMachine for RaftServer {
    fn recover(&mut self, record: &[u8]) -> Result<(), StoredStateError> {
        self.has_records = true;
        match decode_record(record)? {
            RaftRecord::Life => {}
            RaftRecord::Learner => self.is_learner = true,
            RaftRecord::Term { term, vote } => {
                self.term = term;
                self.vote = vote;
            }
            RaftRecord::Append { skip, commit, entries } => {
                self.log.recover(skip, commit, &entries).map_err(StoredStateError)?;
            }
        }
        Ok(())
    }

    fn save(&self, out: &mut Vec<u8>) {
        let Self { term, vote, is_learner, .. } = *self;
        let checkpoint = RaftCheckpoint { term, vote, is_learner, log: self.log.checkpoint() };
        postcard::to_io(&checkpoint, out).expect("memory takes any number of bytes");
    }

    fn restore(&mut self, checkpoint: &[u8]) -> Result<(), StoredStateError> {
        let RaftCheckpoint { term, vote, is_learner, log } =
            postcard::from_bytes(checkpoint).map_err(|error| StoredStateError(error.to_string()))?;
        self.term = term;
        self.vote = vote;
        self.is_learner = is_learner;
        self.has_records = true;
        self.log.restore(log).map_err(StoredStateError)
    }

    fn chain(&mut self) -> &mut Chain {
        &mut self.log.blocks.chain
    }

    fn decided(&self) -> u64 {
        self.log.blocks.decided()
    }

    fn evict(&mut self, height: u64) {
        self.log.blocks.evict(height);
    }

    fn latest_session(&self, client: NodeName) -> Option<u64> {
        self.log.blocks.latest_session(client)
    }

    fn blocks_in_record(&self) -> BlocksInRecord {
        |record, _| {
            Ok(match decode_record(record)? {
                RaftRecord::Append { entries, .. } => entries.iter().filter_map(|entry| entry.block.clone()).collect(),
                RaftRecord::Life | RaftRecord::Learner | RaftRecord::Term { .. } => Vec::new(),
            })
        }
    }
}

impl RestorableServer for RaftServer {
    fn standing(&self) -> LogStanding {
        let last_term = LastTerm { number: self.log.last().term, leader: None };
        LogStanding { last_term, committed: self.decided(), is_learner: self.is_learner }
    }

    fn seed_records(&self, skip: u64, blocks: &[Rc<Block>]) -> Vec<Vec<u8>> {
        // All blocks get the first term, and follow its no-op.
        let term = 1;
        let committed = |skip: u64, entries: Vec<RaftEntry>| {
            RaftRecord::Append { skip, commit: skip + entries.len() as u64, entries: entries.into() }.encode()
        };
        let mut records = Vec::new();
        if skip == 0 {
            records.push(RaftRecord::Term { term, vote: None }.encode());
            records.push(committed(0, vec![RaftEntry { term, block: None }]));
        }
        let entries = blocks.iter().map(|block| RaftEntry { term, block: Some(Rc::clone(block)) });
        records.push(committed(skip + 1, entries.collect()));
        records
    }
}
