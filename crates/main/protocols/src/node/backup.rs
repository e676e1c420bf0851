//! Verifies copies of logs, and turns them into the records of a new cluster. Memory does not grow with their length.
//!
//! Under consensus, the most up-to-date log is taken, as in an election. Its uncommitted end is taken too, because a
//! client may have been told that it is committed. Votes and ballots are left out, so any members can continue it.
//! Under gossip, the logs are merged.
//!
//! Logs that contradict each other are refused. The end of a deposed leader's log was never acknowledged, but it looks
//! exactly like that of a forked server, or of another cluster with the same name. Only the operator can tell.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Incarnation, NodeName, Span, limits};
use splitbrain_core::ledger::Hash;
use splitbrain_core::machine::{AnyMachine, Setup, StandaloneMachine};
use splitbrain_core::store::Value;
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
    /// Each of two clusters may have acknowledged its last blocks.
    #[error(
        "these logs are from different clusters, and contradict each other; name only those with one restore ID, or \
         only those without one"
    )]
    MixedClusters,
    /// A log ends with blocks that the most up-to-date one does not have.
    #[error(
        "{latest} is the most up-to-date log, but it contradicts the last blocks of {places}. Those are safe to leave \
         out only if you have intact logs of a majority, all from one cluster and none from before an earlier restore, \
         and if no log has ever been replaced by an older copy. Then run the command without {places}. Otherwise see \
         \"A forked history\" in `master help manual backups`",
        places = .contradicted.join(", ")
    )]
    ContradictedEnds {
        /// The log that would be restored.
        latest: String,
        /// The logs whose last blocks would be left out.
        contradicted: Vec<String>,
    },
    /// A new log cannot be written.
    #[error(transparent)]
    Unwritable(#[from] LogError),
}

/// What [`seed`] has produced.
pub struct Seeded {
    /// The number of blocks.
    pub blocks: u64,
    /// Under gossip, the keys that have two values of which neither is newer. The earlier log has won.
    pub conflicts: BTreeSet<Value>,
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
        Ok(Self { place, protocol, damage, blocks, copy, records, standing })
    }

    /// Returns whether the log counts towards a majority that has every acknowledged write.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.damage.is_none() && !self.standing.is_learner
    }

    /// Returns whether its server had lost a disk, and so did not vote.
    #[must_use]
    pub fn is_of_learner(&self) -> bool {
        self.standing.is_learner
    }

    /// Identifies the run of `server restore` that has created the log.
    #[must_use]
    pub fn restore_id(&self) -> Option<u64> {
        self.copy.restore_id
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

/// Produces the records of a new cluster from logs of one protocol.
///
/// # Errors
/// The logs contradict each other, or the sink fails.
pub fn seed(logs: &mut [VerifiedLog], sink: &mut RecordSink<'_>) -> Result<Seeded, BackupError> {
    match logs.first().map(|log| log.protocol.consistency) {
        Some(Consistency::Consensus) => {
            let latest = choose_latest(logs)?;
            logs[latest].walk(|server, end| emit_blocks(server, end, sink))?;
            Ok(Seeded { blocks: logs[latest].blocks, conflicts: BTreeSet::new() })
        }
        Some(Consistency::Eventual) | None => merge(logs, sink),
    }
}

/// Returns whether restore IDs show that consensus logs are from different clusters.
#[must_use]
pub fn are_mixed(logs: &[VerifiedLog]) -> bool {
    let voters = logs.iter().filter(|log| !log.standing.is_learner);
    voters.map(VerifiedLog::restore_id).collect::<BTreeSet<_>>().len() > 1
}

/// Returns the index of the consensus log that has the blocks of all others.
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
    let contradicted = all().filter(|log| !agree_at(latest, *log, logs[*log].blocks));
    let contradicted: Vec<String> = contradicted.map(|log| logs[log].place.clone()).collect();
    if contradicted.is_empty() {
        Ok(latest)
    } else if are_mixed(logs) {
        Err(BackupError::MixedClusters)
    } else {
        Err(BackupError::ContradictedEnds { latest: logs[latest].place.clone(), contradicted })
    }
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

fn merge(logs: &mut [VerifiedLog], sink: &mut RecordSink<'_>) -> Result<Seeded, BackupError> {
    // New stamps cannot repeat restored ones, because their clocks are greater.
    sink(vec![GossipRecord::Life { incarnation: Incarnation(0) }.encode()])?;
    let mut replica = Replica::default();
    // A newer write, in any log, settles a conflict.
    let mut conflicts = BTreeSet::new();
    for log in logs {
        let place = log.place.clone();
        log.replay(|record| {
            let GossipRecord::Write { entry, .. } = GossipRecord::decode(record).map_err(|_| changed(&place))? else {
                return Ok(());
            };
            let present = replica.get(&entry.key);
            if present.is_some_and(|present| present.stamp == entry.stamp && present.value != entry.value) {
                conflicts.insert(entry.key.clone());
            }
            if let Some(hash) = replica.apply(&entry).map_err(|_| changed(&place))? {
                conflicts.remove(&entry.key);
                sink(vec![GossipRecord::Write { entry, hash }.encode()])?;
                replica.omit_changed_values();
                replica.chain.evict(replica.chain.length());
            }
            Ok(())
        })?;
    }
    Ok(Seeded { blocks: replica.chain.length(), conflicts })
}
