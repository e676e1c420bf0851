//! Lets a standalone server pull the writes that it lacks from another one, at a cost that follows their number.
//!
//! The puller sends digests of ranges of keys, and splits those that differ. When it has few keys in a range, it lists
//! their stamps, and the source sends what is newer. The puller asks again only after an answer, and an answer has at most
//! one piece of a store. That is the flow control.
//!
//! Source: Meyer 2023, "Range-Based Set Reconciliation".

use std::collections::BTreeMap;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::limits;
use splitbrain_core::machine::Payload;
use splitbrain_core::store::Value;
use splitbrain_core::wire::Stamp;

use crate::gossip::key_index::{HashRange, KeyHash};
use crate::gossip::messages::{GossipMessage, GossipWrite, StabilizePhase, StorePiece};
use crate::gossip::replica::{Replica, encoded_bytes};

/// The number of parts into which a differing range is split.
const PARTS: u128 = 16;
/// The most keys of a range that are listed instead of summed up.
const LISTED_KEYS: usize = 8;
/// The most ranges in one request.
const MAX_QUERIES: usize = 128;

/// What the puller has in a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeQuery {
    range: HashRange,
    content: RangeContent,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum RangeContent {
    Digest(u128),
    Versions(BTreeMap<KeyHash, WriteVersion>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct WriteVersion {
    stamp: Stamp,
    /// A part of the write's digest.
    checksum: u32,
}

impl WriteVersion {
    fn of(hash: KeyHash, write: &GossipWrite, replica: &Replica) -> Self {
        Self { stamp: write.stamp, checksum: replica.index().digest_of(&(hash..=hash)) as u32 }
    }
}

/// What the source says about a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RangeAnswer {
    /// It has nothing more to send.
    Done,
    /// It has another digest.
    Differs,
    /// Its piece was full before the key with this hash.
    ContinuesAt(KeyHash),
}

/// The puller's state.
#[derive(Debug)]
pub struct StorePull {
    /// The ranges that remain. The last come first, which keeps this short.
    pending: Vec<HashRange>,
    asked: Vec<HashRange>,
}

impl Default for StorePull {
    fn default() -> Self {
        Self { pending: vec![0..=KeyHash::MAX], asked: Vec::new() }
    }
}

impl StorePull {
    /// Returns the next request, which is empty when the pull is complete.
    pub fn next_queries(&mut self, replica: &Replica) -> Vec<RangeQuery> {
        self.asked = self.pending.split_off(self.pending.len().saturating_sub(MAX_QUERIES));
        let query = |range: &HashRange| {
            let writes = replica.writes_in(range.clone()).take(LISTED_KEYS + 1);
            let versions: BTreeMap<_, _> =
                writes.map(|(hash, write)| (hash, WriteVersion::of(hash, write, replica))).collect();
            let content = if versions.len() > LISTED_KEYS {
                RangeContent::Digest(replica.index().digest_of(range))
            } else {
                RangeContent::Versions(versions)
            };
            RangeQuery { range: range.clone(), content }
        };
        self.asked.iter().map(query).collect()
    }

    /// Takes the answers to the last request.
    pub fn take_answers(&mut self, answers: &[RangeAnswer]) {
        for (range, answer) in self.asked.drain(..).zip(answers) {
            match *answer {
                RangeAnswer::Differs => self.pending.extend(split(&range)),
                RangeAnswer::ContinuesAt(hash) if range.contains(&hash) => self.pending.push(hash..=*range.end()),
                RangeAnswer::ContinuesAt(_) | RangeAnswer::Done => {}
            }
        }
    }
}

fn split(range: &HashRange) -> impl Iterator<Item = HashRange> {
    let first = *range.start();
    let last = *range.end();
    let width = (last - first) / PARTS + 1;
    let starts = (0..PARTS).filter_map(move |part| first.checked_add(part * width));
    starts.filter(move |start| *start <= last).map(move |start| start..=last.min(start.saturating_add(width - 1)))
}

/// The source's reply to a request.
#[derive(Default)]
pub struct PullReply {
    /// One for each query.
    pub answers: Vec<RangeAnswer>,
    /// The keys that have one stamp but two values. Only a disk that has gone back in time issues a stamp twice.
    pub conflicts: Vec<Value>,
    writes: Vec<GossipWrite>,
    bytes: usize,
}

impl PullReply {
    /// Answers a request. Returns `None` if no correct server sends it.
    pub fn to(queries: &[RangeQuery], replica: &Replica) -> Option<Self> {
        if queries.len() > MAX_QUERIES || queries.iter().any(|query| query.range.is_empty()) {
            return None;
        }
        let mut reply = Self::default();
        reply.answers = queries.iter().map(|query| reply.answer(query, replica)).collect();
        Some(reply)
    }

    fn answer(&mut self, RangeQuery { range, content }: &RangeQuery, replica: &Replica) -> RangeAnswer {
        let mut writes = replica.writes_in(range.clone());
        let versions = match content {
            RangeContent::Versions(versions) => versions,
            RangeContent::Digest(digest) => {
                let may_have_more = writes.next().is_some() && replica.index().digest_of(range) != *digest;
                return if may_have_more { RangeAnswer::Differs } else { RangeAnswer::Done };
            }
        };
        for (hash, write) in writes {
            if let Some(theirs) = versions.get(&hash).filter(|theirs| theirs.stamp >= write.stamp) {
                if theirs.stamp == write.stamp && *theirs != WriteVersion::of(hash, write, replica) {
                    self.conflicts.push(write.key.clone());
                }
                continue;
            }
            if self.bytes >= limits::CHUNK_BYTES {
                return RangeAnswer::ContinuesAt(hash);
            }
            self.bytes += encoded_bytes(write);
            self.writes.push(write.clone());
        }
        RangeAnswer::Done
    }

    /// Takes the message with the writes, if there are any.
    pub fn take_message(&mut self) -> Option<Payload> {
        let entries = std::mem::take(&mut self.writes);
        // Such a piece is only merged, and advances no round of `stabilize`.
        let piece = StorePiece { round: 0, phase: StabilizePhase::Gather, entries, more: true };
        (!piece.entries.is_empty()).then(|| Payload::peer(GossipMessage::Stabilize(Rc::new(piece))))
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Incarnation, NodeName};
    use splitbrain_core::ledger::{Nonce, RequestId};

    use super::*;

    fn put(replica: &mut Replica, key: i64, clock: u64) {
        let mut write = GossipWrite {
            key: Value::Integer(key),
            value: Value::Integer(0),
            stamp: Stamp { clock, server: NodeName::server(1), incarnation: Incarnation(0) },
            request: RequestId { client: NodeName::client(1), session: 1, sequence: clock },
            nonce: Nonce(0),
        };
        write.nonce = Nonce::search(&write.operation().to_string());
        replica.apply(&write).unwrap();
    }

    /// Returns the number of queries, and of writes that were sent.
    fn pull(puller: &mut Replica, source: &Replica) -> (usize, usize) {
        let mut state = StorePull::default();
        let mut asked = 0;
        let mut sent = 0;
        loop {
            let queries = state.next_queries(puller);
            if queries.is_empty() {
                return (asked, sent);
            }
            let reply = PullReply::to(&queries, source).unwrap();
            assert!(reply.bytes < limits::CHUNK_BYTES + 1000);
            for write in &reply.writes {
                assert!(puller.apply(write).unwrap().is_some(), "{write:?} was not needed");
            }
            asked += queries.len();
            sent += reply.writes.len();
            state.take_answers(&reply.answers);
        }
    }

    #[test]
    fn a_pull_sends_exactly_the_newer_writes() {
        const KEYS: i64 = 4000;
        let mut one = Replica::default();
        let mut other = Replica::default();
        for key in 0..KEYS {
            put(&mut one, key, 1);
        }
        assert_eq!(pull(&mut one, &other), (1, 0));
        assert_eq!(pull(&mut other, &one).1, KEYS as usize);
        for (clock, count) in (2..).zip([1, 9, 200, 3000]) {
            for number in 0..count as i64 {
                put(&mut one, 2 * number, clock);
                put(&mut other, 2 * number + 1, clock);
            }
            for (asked, sent) in [pull(&mut one, &other), pull(&mut other, &one)] {
                assert!(sent == count && asked <= 100 * count, "{asked} queries and {sent} writes for {count}");
            }
            assert_eq!(one.pieces(), other.pieces());
            assert_eq!(pull(&mut one, &other), (1, 0));
        }
    }

    #[test]
    fn the_parts_of_a_range_cover_it() {
        for range in [0..=0, 3..=19, 5..=1000, 0..=KeyHash::MAX, 1..=KeyHash::MAX, KeyHash::MAX - 17..=KeyHash::MAX] {
            let parts: Vec<_> = split(&range).collect();
            assert_eq!(*parts[0].start()..=*parts.last().unwrap().end(), range);
            assert!(parts.windows(2).all(|pair| pair[0].end() + 1 == *pair[1].start()));
        }
    }
}
