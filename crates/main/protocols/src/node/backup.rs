//! Verifies copies of logs, and turns them into the records of a new cluster. Memory does not grow with their length.
//!
//! Under consensus, the most up-to-date log is taken, as in an election. Its uncommitted end is taken too, because a
//! client may have been told that it is committed. Votes and ballots are left out, so any members can continue it.
//! Under gossip, the logs are merged.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Incarnation, NodeName, Span, limits};
use splitbrain_core::ledger::Hash;
use splitbrain_core::machine::{AnyMachine, Setup, StandaloneMachine};
use splitbrain_core::wire::control::{ProtocolOptions, Timeouts};

use crate::gossip::{GossipRecord, Replica};
use crate::multi_paxos::PaxosServer;
use crate::node::log::{CopyProblem, LogCopy, LogError, LogOwner};
use crate::raft::RaftServer;
use crate::replicated::{LogStanding, RestorableServer};
use crate::{Consistency, Protocol};

/// Takes the next records of the new cluster.
pub type RecordSink<'a> = dyn FnMut(Vec<Vec<u8>>) -> Result<(), LogError> + 'a;

/// Why a backup cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A log cannot be read.
    #[error("{0}: {1}")]
    Unreadable(String, CopyProblem),
    /// The logs have committed different blocks.
    #[error("these logs have different histories; name only those of the history that you want to keep")]
    Forked,
    /// This log has blocks that the others contradict, and that another cluster may have acknowledged.
    #[error(
        "another log contradicts the last blocks of {0}, and these logs may be from before and after an earlier \
         restore. Name only the logs of one cluster. If you have done so, those blocks were never acknowledged: leave \
         that log out"
    )]
    MixedClusters(String),
    /// A new log cannot be written.
    #[error(transparent)]
    Unwritable(#[from] LogError),
}

/// A log whose checksums, records and hashes were verified, up to its end or its first damage.
pub struct VerifiedLog {
    /// Its name in messages.
    pub place: String,
    /// The protocol of its server.
    pub protocol: &'static Protocol,
    /// What is wrong after the intact part.
    pub damage: Option<CopyProblem>,
    /// The number of blocks in the intact part.
    pub blocks: u64,
    /// Whether [`seed`] has preferred other blocks to its last ones.
    pub is_overruled: bool,
    copy: LogCopy,
    /// The number of records in the intact part.
    records: usize,
    standing: LogStanding,
}

fn new_machine(protocol: &Protocol, name: NodeName) -> Box<dyn AnyMachine> {
    (protocol.server)(Setup {
        name,
        servers: vec![name],
        seed: 0,
        incarnation: Incarnation(0),
        timeouts: Timeouts::for_delay(Span(0)),
        protocol_options: ProtocolOptions::default(),
    })
}

fn standalone(machine: &mut dyn AnyMachine) -> &mut dyn StandaloneMachine {
    machine.as_standalone().expect("all built-in servers can run standalone")
}

/// Returns `None` under gossip.
fn restorable(machine: &dyn AnyMachine) -> Option<&dyn RestorableServer> {
    let server = machine.as_any()?;
    match server.downcast_ref::<RaftServer>() {
        Some(server) => Some(server),
        None => Some(server.downcast_ref::<PaxosServer>()?),
    }
}

fn recover(machine: &mut dyn StandaloneMachine, record: &[u8]) -> Result<(), CopyProblem> {
    machine.recover(record).map_err(|error| CopyProblem::InvalidRecord(error.to_string()))
}

impl VerifiedLog {
    /// Reads a whole log.
    ///
    /// # Errors
    /// Its protocol is unknown.
    pub fn read(place: String, mut copy: LogCopy) -> Result<Self, BackupError> {
        let Some(protocol) = Protocol::named(&copy.owner.protocol) else {
            return Err(BackupError::Unreadable(place, CopyProblem::Unknown));
        };
        let mut server = new_machine(protocol, copy.owner.node);
        let machine = standalone(&mut *server);
        let mut records = 0;
        let mut recover_all = || {
            while let Some(frame) = copy.next_frame()? {
                for record in frame {
                    recover(machine, &record)?;
                    records += 1;
                }
                machine.evict(machine.decided());
            }
            Ok(())
        };
        let damage = recover_all().err();
        let blocks = machine.chain().length();
        let standing = restorable(&*server).map(RestorableServer::standing).unwrap_or_default();
        Ok(Self { place, protocol, damage, blocks, is_overruled: false, copy, records, standing })
    }

    /// Returns whether the log counts towards a majority that has every acknowledged write.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.damage.is_none() && !self.standing.is_learner
    }

    /// Returns whether it is certain that no restore separates two consensus logs. A learner begins with an empty log,
    /// which does not say whether its cluster was restored.
    #[must_use]
    pub fn has_origin_of(&self, other: &Self) -> bool {
        self.copy.restore_id == other.copy.restore_id && !self.standing.is_learner && !other.standing.is_learner
    }

    /// Returns the server that has written the log.
    #[must_use]
    pub fn owner(&self) -> &LogOwner {
        &self.copy.owner
    }

    /// Reads the intact records again. The file may have changed meanwhile.
    fn replay(&mut self, mut take: impl FnMut(&[u8]) -> Result<(), BackupError>) -> Result<(), BackupError> {
        self.copy.rewind();
        let mut remaining = self.records;
        while remaining > 0 {
            let frame = self.copy.next_frame().ok().flatten().ok_or_else(|| changed(&self.place))?;
            for record in frame.iter().take(remaining) {
                take(record)?;
                remaining -= 1;
            }
        }
        Ok(())
    }

    /// Walks the chain of a consensus log. `visit` gets each final part, as the blocks in memory up to a height.
    fn walk(
        &mut self,
        mut visit: impl FnMut(&mut dyn AnyMachine, u64) -> Result<(), LogError>,
    ) -> Result<(), BackupError> {
        let place = self.place.clone();
        let mut server = new_machine(self.protocol, self.owner().node);
        self.replay(|record| {
            let machine = standalone(&mut *server);
            recover(machine, record).map_err(|_| changed(&place))?;
            let decided = machine.decided();
            if decided > machine.chain().evicted() {
                visit(&mut *server, decided)?;
                standalone(&mut *server).evict(decided);
            }
            Ok(())
        })?;
        Ok(visit(&mut *server, self.blocks)?)
    }

    /// Returns the hashes at those heights that the log reaches.
    fn hashes_at(&mut self, heights: &BTreeSet<u64>) -> Result<BTreeMap<u64, Option<Hash>>, BackupError> {
        let mut hashes = BTreeMap::new();
        self.walk(|server, end| {
            let chain = standalone(server).chain();
            let in_part = heights.iter().filter(|height| (chain.evicted()..=end).contains(height));
            hashes.extend(in_part.map(|height| (*height, chain.hash_at(*height))));
            Ok(())
        })?;
        Ok(hashes)
    }
}

fn changed(place: &str) -> BackupError {
    BackupError::Unreadable(place.to_owned(), std::io::Error::other("it has changed since it was verified").into())
}

/// Produces the records of a new cluster from logs of one protocol. Returns the number of its blocks.
///
/// # Errors
/// The logs contradict each other, or the sink fails.
pub fn seed(logs: &mut [VerifiedLog], sink: &mut RecordSink<'_>) -> Result<u64, BackupError> {
    match logs.first().map(|log| log.protocol.consistency) {
        Some(Consistency::Consensus) => {
            let latest = choose_latest(logs)?;
            logs[latest].walk(|server, end| emit_blocks(server, end, sink))?;
            Ok(logs[latest].blocks)
        }
        Some(Consistency::Eventual) | None => merge(logs, sink),
    }
}

/// Returns the index of the consensus log to restore.
fn choose_latest(logs: &mut [VerifiedLog]) -> Result<usize, BackupError> {
    if logs.len() == 1 {
        // The comparison would read the whole log again.
        return Ok(0);
    }
    let heights = logs.iter().flat_map(|log| [log.standing.committed, log.blocks]).collect();
    let hashes = logs.iter_mut().map(|log| log.hashes_at(&heights)).collect::<Result<Vec<_>, _>>()?;
    let agree_at = |one: usize, other: usize, height| hashes[one].get(&height) == hashes[other].get(&height);
    let all = || 0..logs.len();
    let has_all_commits = |log: &usize| all().all(|other| agree_at(*log, other, logs[other].standing.committed));
    let elected = all().filter(has_all_commits).max_by_key(|log| (logs[*log].standing.last_term, logs[*log].blocks));
    let elected = elected.ok_or(BackupError::Forked)?;
    // A log with an earlier term may be the newer one, since a restore resets terms. Taking more blocks loses nothing.
    let extensions = all().filter(|log| agree_at(*log, elected, logs[elected].blocks));
    let latest = extensions.max_by_key(|log| logs[*log].blocks).unwrap_or(elected);
    for (index, log) in logs.iter_mut().enumerate() {
        log.is_overruled = !agree_at(latest, index, log.blocks);
    }
    // Terms show that a block was never acknowledged only if they are those of one cluster.
    if let Some(overruled) = logs.iter().find(|log| log.is_overruled)
        && !logs.iter().all(|log| log.has_origin_of(overruled))
    {
        return Err(BackupError::MixedClusters(overruled.place.clone()));
    }
    Ok(latest)
}

/// Emits the blocks in memory up to a height. Even without any it emits a record, because an empty log is a lost disk.
fn emit_blocks(server: &mut dyn AnyMachine, end: u64, sink: &mut RecordSink<'_>) -> Result<(), LogError> {
    let mut skip = standalone(server).chain().evicted();
    loop {
        let (blocks, has_more) =
            limits::piece(standalone(server).chain().read(skip, end), |block| block.encoded_bytes());
        sink(restorable(server).expect("its protocol is one of consensus").seed_records(skip, &blocks))?;
        if !has_more {
            return Ok(());
        }
        skip += blocks.len() as u64;
    }
}

fn merge(logs: &mut [VerifiedLog], sink: &mut RecordSink<'_>) -> Result<u64, BackupError> {
    // New stamps cannot repeat restored ones, because their clocks are greater.
    sink(vec![GossipRecord::Life { incarnation: Incarnation(0) }.encode()])?;
    let mut replica = Replica::default();
    for log in logs {
        let place = log.place.clone();
        log.replay(|record| {
            if let GossipRecord::Write { entry, .. } = GossipRecord::decode(record).map_err(|_| changed(&place))?
                && let Some(hash) = replica.apply(&entry).map_err(|_| changed(&place))?
            {
                sink(vec![GossipRecord::Write { entry, hash }.encode()])?;
                replica.omit_changed_values();
                replica.chain.evict(replica.chain.length());
            }
            Ok(())
        })?;
    }
    Ok(replica.chain.length())
}
