//! The restart of a Multi-Paxos server, from its records or from a checkpoint and the records after it.

use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::ledger::{Block, BlocksInRecord, Chain, StoredStateError};
use splitbrain_core::machine::{Outputs, StandaloneMachine, Violation};

use crate::multi_paxos::acceptor::AcceptorCheckpoint;
use crate::multi_paxos::record::PaxosRecord;
use crate::multi_paxos::server::PaxosServer;
use crate::replicated::{
    LastTerm, LogStanding, ReplicatedRecord as _, RestorableServer, begin_incarnation, decode_record,
};

/// What the records say besides the state of the acceptor.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct RecordedState {
    /// Whether there are any records.
    has_records: bool,
    /// Whether the disk was ever lost. A learner for another reason stops being one when it restarts.
    is_disk_lost: bool,
    /// The greatest number among the ballots of this server's earlier incarnations.
    greatest_own: u64,
}

/// The durable state of a server. A change of its form needs a new format number of the checkpoint.
#[derive(Serialize, Deserialize)]
struct PaxosCheckpoint<'a> {
    recorded: RecordedState,
    acceptor: AcceptorCheckpoint<'a>,
}

impl PaxosServer {
    /// Recovers from the records of earlier incarnations, and begins the first round of heartbeats.
    pub(super) fn start(&mut self, records: &[Vec<u8>], outputs: &mut Outputs) -> Result<(), Violation> {
        self.recover_all(records)?;
        let recorded = &mut self.recorded;
        recorded.is_disk_lost |= begin_incarnation::<PaxosRecord<'_>>(self.incarnation, recorded.has_records, outputs);
        recorded.has_records = true;
        self.is_learner = recorded.is_disk_lost;
        self.acceptor.log.end_recovery();
        // The others must not elect this server for a ballot of an earlier incarnation.
        if self.incarnation > Incarnation(0) {
            self.election.recover(recorded.greatest_own, self.acceptor.promised);
        }
        self.begin_round(outputs);
        Ok(())
    }
}

impl StandaloneMachine for PaxosServer {
    fn recover(&mut self, record: &[u8]) -> Result<(), StoredStateError> {
        let recorded = &mut self.recorded;
        recorded.has_records = true;
        match decode_record(record)? {
            PaxosRecord::Life => {}
            PaxosRecord::Learner => recorded.is_disk_lost = true,
            PaxosRecord::Raised { number } => recorded.greatest_own = number.max(recorded.greatest_own),
            PaxosRecord::Promise { ballot } => {
                if ballot.server == self.members.own {
                    recorded.greatest_own = ballot.number.max(recorded.greatest_own);
                }
                self.acceptor.promised = Some(ballot);
            }
            PaxosRecord::Accept { ballot, skip, decided, blocks } => {
                self.acceptor.recover(ballot, skip, decided, &blocks).map_err(StoredStateError)?;
            }
        }
        Ok(())
    }

    fn save(&self, out: &mut Vec<u8>) {
        let greatest_own = self.recorded.greatest_own.max(self.election.own().ballot.number);
        let recorded = RecordedState { greatest_own, ..self.recorded };
        let checkpoint = PaxosCheckpoint { recorded, acceptor: self.acceptor.checkpoint() };
        postcard::to_io(&checkpoint, out).expect("memory takes any number of bytes");
    }

    fn restore(&mut self, checkpoint: &[u8]) -> Result<(), StoredStateError> {
        let PaxosCheckpoint { recorded, acceptor } =
            postcard::from_bytes(checkpoint).map_err(|error| StoredStateError(error.to_string()))?;
        self.recorded = recorded;
        self.acceptor.restore(acceptor).map_err(StoredStateError)
    }

    fn chain(&mut self) -> &mut Chain {
        &mut self.acceptor.log.chain
    }

    fn decided(&self) -> u64 {
        self.acceptor.log.decided()
    }

    fn evict(&mut self, height: u64) {
        self.acceptor.log.evict(height);
    }

    fn latest_session(&self, client: NodeName) -> Option<u64> {
        self.acceptor.log.latest_session(client)
    }

    fn blocks_in_record(&self) -> BlocksInRecord {
        |record, _| {
            Ok(match decode_record(record)? {
                PaxosRecord::Accept { blocks, .. } => blocks.into_owned(),
                PaxosRecord::Life | PaxosRecord::Learner | PaxosRecord::Raised { .. } | PaxosRecord::Promise { .. } => {
                    Vec::new()
                }
            })
        }
    }
}

impl RestorableServer for PaxosServer {
    fn standing(&self) -> LogStanding {
        let is_learner = self.recorded.is_disk_lost;
        let Some(ballot) = self.acceptor.accepted else {
            // Without a ballot, the server has only copied decided blocks.
            return LogStanding { last_term: LastTerm::default(), committed: self.acceptor.log.accepted(), is_learner };
        };
        let last_term = LastTerm { number: ballot.number, leader: Some(ballot.server) };
        LogStanding { last_term, committed: self.decided(), is_learner }
    }

    fn seed_records(&self, skip: u64, blocks: &[Rc<Block>]) -> Vec<Vec<u8>> {
        let decided = skip + blocks.len() as u64;
        vec![PaxosRecord::Accept { ballot: None, skip, decided, blocks: blocks.into() }.encode()]
    }
}
