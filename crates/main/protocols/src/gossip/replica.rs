//! The data of one gossip server: for each key the write that won, the chain of the writes that won, and a digest.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::limits;
use splitbrain_core::ledger::{Chain, ChainDigest, ChainError, Hash};
use splitbrain_core::store::{StoreDigest, Value};
use splitbrain_core::wire::control::{Inspect, InspectOk, Part, PartSummary};
use splitbrain_core::wire::{Digest, Stamp, StateChange};
use xxhash_rust::xxh3::xxh3_128;

use crate::gossip::key_index::{HashRange, KeyHash, KeyIndex};
use crate::gossip::messages::GossipWrite;

/// A server's store and chain.
///
/// Invariants:
/// 1. A key's entry is the one with the greatest stamp among all that were applied.
/// 2. The digest is the wrapping sum of the entries' digests, so it does not depend on the order in which writes
///    arrived.
/// 3. The chain holds one block for each change of an entry, in order.
#[derive(Debug)]
pub struct Replica {
    entries: BTreeMap<Value, GossipWrite>,
    /// The chain.
    pub chain: Chain,
    digest: Digest,
    /// Digests of the store and the chain as they are shown, for comparisons between servers. They do not cover stamps.
    shown_store: StoreDigest,
    shown_chain: ChainDigest,
    changes: StateChange,
    /// Only standalone servers need it.
    index: OnceCell<KeyIndex>,
}

/// A replica without its blocks.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReplicaCheckpoint<'a> {
    length: u64,
    /// The hash of the last block.
    hash: Option<Hash>,
    entries: Vec<Cow<'a, GossipWrite>>,
}

impl Default for Replica {
    /// Creates an empty replica. Its first report contains the digest of an empty store, because a server that reports
    /// no digest counts as one that has none.
    fn default() -> Self {
        let changes = StateChange { digest: Some(Digest(0)), length: Some(0), ..StateChange::default() };
        Self {
            entries: BTreeMap::new(),
            chain: Chain::default(),
            digest: Digest(0),
            shown_store: StoreDigest::default(),
            shown_chain: ChainDigest::default(),
            changes,
            index: OnceCell::new(),
        }
    }
}

impl Replica {
    /// Returns the write that won for `key`.
    pub fn get(&self, key: &Value) -> Option<&GossipWrite> {
        self.entries.get(key)
    }

    /// Applies a write if it wins over the present one. Returns the hash of its block if it has won.
    ///
    /// # Errors
    /// If the nonce of the write is invalid. The replica is unchanged then.
    pub fn apply(&mut self, entry: &GossipWrite) -> Result<Option<Hash>, ChainError> {
        let replaced = self.entries.get(&entry.key);
        // A write that arrives again has an equal stamp.
        if replaced.is_some_and(|present| present.stamp >= entry.stamp) {
            return Ok(None);
        }
        let hash = self.chain.append(entry.operation(), entry.request, entry.nonce)?;
        self.shown_store.replace(&entry.key, replaced.map(|present| &present.value), &entry.value);
        let old_digest = replaced.map_or(0, digest_of);
        let sum_of_others = self.digest.0.wrapping_sub(old_digest);
        let new_digest = digest_of(entry);
        self.digest = Digest(sum_of_others.wrapping_add(new_digest));
        if let Some(index) = self.index.get_mut() {
            index.insert(&entry.key, new_digest);
        }
        // A write may win with the value that the key already has.
        if replaced.is_none_or(|present| present.value != entry.value) {
            self.changes.store.push((entry.key.clone(), entry.value.clone()));
        }
        self.entries.insert(entry.key.clone(), entry.clone());
        self.changes.digest = Some(self.digest);
        self.changes.length = Some(self.chain.length());
        Ok(Some(hash))
    }

    /// Builds the index for pulls now, so that the first one does not hold up a server with a large store.
    pub fn prepare_pulls(&self) {
        self.index();
    }

    pub(super) fn index(&self) -> &KeyIndex {
        self.index.get_or_init(|| {
            let mut index = KeyIndex::new();
            for entry in self.entries.values() {
                index.insert(&entry.key, digest_of(entry));
            }
            index
        })
    }

    /// Returns the writes whose keys are in a range, which must not be empty.
    pub(super) fn writes_in(&self, range: HashRange) -> impl Iterator<Item = (KeyHash, &GossipWrite)> {
        self.index().keys_in(range).map(|(hash, key)| (hash, &self.entries[key]))
    }

    /// Returns all that a restart needs.
    pub fn checkpoint(&self) -> ReplicaCheckpoint<'_> {
        let length = self.chain.length();
        let entries = self.entries.values().map(Cow::Borrowed).collect();
        ReplicaCheckpoint { length, hash: self.chain.hash_at(length), entries }
    }

    /// Restores a checkpoint in an empty replica. All blocks then count as evicted.
    pub fn restore(&mut self, ReplicaCheckpoint { length, hash, entries }: ReplicaCheckpoint<'_>) {
        self.chain.resume(length, hash);
        self.entries = entries.into_iter().map(|entry| (entry.key.clone(), entry.into_owned())).collect();
        self.digest = Digest(self.entries.values().map(digest_of).fold(0, u128::wrapping_add));
        self.changes.digest = Some(self.digest);
        self.changes.length = Some(length);
    }

    /// Leaves the values written so far out of the next report, which keeps the digest and the length. Recovery needs
    /// this, because a report is one line, and a whole store may not fit.
    pub fn omit_changed_values(&mut self) {
        self.changes.store.clear();
    }

    /// Returns what has changed since the last call.
    pub fn take_changes(&mut self) -> StateChange {
        std::mem::take(&mut self.changes)
    }

    /// Returns all writes, in pieces of about [`limits::CHUNK_BYTES`] encoded. An empty store results in one empty
    /// piece.
    pub(super) fn pieces(&self) -> Vec<Vec<GossipWrite>> {
        let mut pieces = vec![Vec::new()];
        let mut bytes = 0;
        for entry in self.entries.values() {
            if bytes >= limits::CHUNK_BYTES {
                pieces.push(Vec::new());
                bytes = 0;
            }
            bytes += encoded_bytes(entry);
            pieces.last_mut().expect("there is one from the start").push(entry.clone());
        }
        pieces
    }

    /// Answers an inspection of the store or the chain with one piece. There is no log and no queue, because nothing
    /// waits for a decision.
    pub fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        let pairs = || self.entries.values().map(|entry| (&entry.key, &entry.value));
        match question.part {
            Part::Store if question.is_for_summary() => {
                let entries = self.entries.len() as u64;
                let digest = self.shown_store.of(pairs());
                Some(InspectOk::summary(question, PartSummary { entries, digest: Digest(digest) }))
            }
            Part::Chain if question.is_for_summary() => {
                let entries = self.chain.length();
                let digest = self.shown_chain.of(&self.chain, entries);
                Some(InspectOk::summary(question, PartSummary { entries, digest: Digest(digest) }))
            }
            Part::Store => Some(InspectOk::store(question, pairs().skip(question.skipped()))),
            Part::Chain => Some(InspectOk::chain(question, self.chain.records_after(question.skip))),
            Part::Log | Part::Queue => None,
        }
    }
}

/// About how many bytes an entry takes on the wire, without its key and value.
const ENTRY_BYTES: usize = 180;

pub(super) fn encoded_bytes(entry: &GossipWrite) -> usize {
    entry.key.encoded_bytes() + entry.value.encoded_bytes() + ENTRY_BYTES
}

/// Returns a digest of everything that distinguishes two writes: the key, the value and the stamp.
fn digest_of(entry: &GossipWrite) -> u128 {
    let GossipWrite { key, value, stamp: Stamp { clock, server, incarnation }, .. } = entry;
    let mut bytes = Vec::with_capacity(key.encoded_bytes() + value.encoded_bytes() + ENTRY_BYTES);
    key.write_for_digest(&mut bytes);
    value.write_for_digest(&mut bytes);
    bytes.extend_from_slice(&clock.to_le_bytes());
    bytes.extend_from_slice(&server.number.to_le_bytes());
    bytes.extend_from_slice(&incarnation.0.to_le_bytes());
    xxh3_128(&bytes)
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Incarnation, NodeName};
    use splitbrain_core::ledger::{Nonce, RequestId};

    use super::*;

    fn entry(key: &str, value: &str, clock: u64, server: u32) -> GossipWrite {
        GossipWrite {
            key: key.into(),
            value: value.into(),
            stamp: Stamp { clock, server: NodeName::server(server), incarnation: Incarnation(0) },
            request: RequestId { client: NodeName::client(9), session: 0, sequence: clock },
            nonce: Nonce::search(&format!("put {key} {value}")),
        }
    }

    #[test]
    fn the_greatest_stamp_wins_in_whatever_order_writes_come() {
        let writes = [entry("a", "1", 1, 0), entry("a", "2", 1, 1), entry("a", "3", 2, 0), entry("b", "1", 1, 0)];
        let mut forwards = Replica::default();
        let mut backwards = Replica::default();
        let won = |replica: &mut Replica, write| replica.apply(write).unwrap().is_some();
        assert!(writes.iter().all(|write| won(&mut forwards, write)));
        assert_eq!(writes.iter().rev().filter(|write| won(&mut backwards, write)).count(), 2);
        assert_eq!(forwards.get(&"a".into()), Some(&writes[2]));
        assert_eq!(forwards.digest, backwards.digest);
        assert_eq!((forwards.chain.length(), backwards.chain.length()), (4, 2), "only what won makes a block");
    }

    #[test]
    fn duplicate_write_is_ignored() {
        let mut replica = Replica::default();
        replica.apply(&entry("a", "1", 1, 0)).unwrap();
        assert!(!replica.take_changes().is_empty());
        replica.apply(&entry("a", "1", 1, 0)).unwrap();
        assert!(replica.take_changes().is_empty());
    }

    #[test]
    fn equal_values_with_other_stamps_have_other_digests() {
        let mut one = Replica::default();
        let mut other = Replica::default();
        one.apply(&entry("a", "1", 1, 0)).unwrap();
        other.apply(&entry("a", "1", 1, 1)).unwrap();
        assert_ne!(one.digest, other.digest);
    }

    #[test]
    fn large_store_is_split_into_pieces_without_loss() {
        let mut replica = Replica::default();
        let value = "v".repeat(10_000);
        for number in 0..100 {
            replica.apply(&entry(&format!("key{number}"), &value, number + 1, 0)).unwrap();
        }
        let pieces = replica.pieces();
        assert_eq!(pieces.len(), 4);
        assert_eq!(pieces.concat(), replica.entries.values().cloned().collect::<Vec<_>>());
        for part in [Part::Store, Part::Chain] {
            let mut skip = 0;
            let mut answers = 0;
            loop {
                let answer = replica.inspect(&Inspect { msg_id: 1, part, skip }).unwrap();
                skip += (answer.store.iter().flatten().count() + answer.chain.iter().flatten().count()) as u64;
                answers += 1;
                if !answer.more {
                    break;
                }
            }
            assert_eq!((skip, answers > 3), (100, true));
        }
    }
}
