//! A hash-linked chain of blocks, and the verification of a whole chain.

use std::fmt::Write as _;
use std::rc::Rc;

use crate::ledger::archive::BlockArchive;
use crate::ledger::block::{Block, BlockRecord, RequestId};
use crate::ledger::hash::{self, Hash};
use crate::ledger::nonce::Nonce;
use crate::store::Operation;

/// A chain that grows at its end. A block takes about 300 bytes of memory, until it is [evicted](Self::evict).
///
/// Invariants: each block's `previous` is the hash of the block before, and the first has none. The nonce rule accepts
/// each block's nonce.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    /// The number of blocks before those in memory.
    evicted: u64,
    /// The hash of the last of them.
    evicted_hash: Option<Hash>,
    /// Reads the evicted blocks.
    archive: Option<Rc<dyn BlockArchive>>,
    /// The blocks in memory, which are shared with the messages that carry them.
    blocks: Vec<Rc<Block>>,
    proof: Proof,
    /// A buffer for the text of an operation. All blocks use the same one, which saves an allocation for each.
    text: String,
}

/// How blocks prove that they are linked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Proof {
    /// By SHA-256.
    #[default]
    Hashes,
    /// Not at all: all nonces and hashes are zero. For benchmarks that measure the cost of hashing.
    Nothing,
}

impl Chain {
    /// Creates a chain without blocks.
    pub fn new(proof: Proof) -> Self {
        Self { proof, ..Self::default() }
    }

    /// Makes an empty chain continue after `length` evicted blocks, of which the last has this hash.
    ///
    /// # Panics
    /// If the chain has blocks.
    pub fn resume(&mut self, length: u64, hash: Option<Hash>) {
        assert_eq!(self.length(), 0, "only an empty chain can resume");
        self.evicted = length;
        self.evicted_hash = hash;
    }

    /// Sets where evicted blocks are read from.
    pub fn set_archive(&mut self, archive: Rc<dyn BlockArchive>) {
        self.archive = Some(archive);
    }

    /// Removes the blocks up to `height` from memory. They must be in the archive, and never be truncated.
    pub fn evict(&mut self, height: u64) {
        let count = self.index_after(height.max(self.evicted));
        if let Some(last) = self.blocks.drain(..count).next_back() {
            self.evicted += count as u64;
            self.evicted_hash = Some(last.hash);
        }
    }

    /// Returns the number of evicted blocks.
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Appends a block with an operation, and returns the block's hash. The nonce is checked against the nonce rule.
    /// Whether it is the least one is checked only when the chain is [verified](verify).
    ///
    /// # Errors
    /// [`ChainError::NonceRule`] if the nonce rule does not accept the nonce. The chain is unchanged then.
    pub fn append(&mut self, operation: Operation, request: RequestId, nonce: Nonce) -> Result<Hash, ChainError> {
        let previous = self.last_hash();
        let text = write_text(&mut self.text, &operation);
        if !nonce.is_accepted_for(text) {
            return Err(ChainError::NonceRule { height: self.length() + 1, operation: operation.to_string(), nonce });
        }
        let hash = hash::of_block(text, nonce, previous);
        self.blocks.push(Rc::new(Block::new(operation, request, nonce, (previous, hash))));
        Ok(hash)
    }

    /// Appends a block that another server has made. If that server is in the same process, and shares the block, the
    /// block is not checked again.
    ///
    /// # Errors
    /// If the nonce is not the least that the nonce rule accepts, the block does not point to the last one, or its hash
    /// is not that of its content. The chain is unchanged then.
    pub fn push(&mut self, block: Rc<Block>) -> Result<(), ChainError> {
        let height = self.length() + 1;
        let expected = self.last_hash();
        if block.previous != expected {
            return Err(ChainError::Link { height, expected, found: block.previous });
        }
        if self.proof == Proof::Hashes {
            check_block(&block, height, &mut self.text)?;
        }
        self.blocks.push(block);
        Ok(())
    }

    /// Appends a block with an operation and its least nonce.
    pub fn mine(&mut self, operation: Operation, request: RequestId) {
        let mut block = Block::new(operation, request, Nonce(0), (self.last_hash(), Hash([0; 32])));
        if self.proof == Proof::Hashes {
            let text = write_text(&mut self.text, &block.operation);
            block.nonce = Nonce::search(text);
            block.hash = hash::of_block(text, block.nonce, block.previous);
            // The nonce and the hash were computed here, and need no check.
            block.checked.set();
        }
        self.blocks.push(Rc::new(block));
    }

    /// Removes the blocks above the height `length`, and returns them in order.
    ///
    /// # Panics
    /// If one of them is evicted.
    pub fn truncate(&mut self, length: u64) -> Vec<Rc<Block>> {
        self.blocks.split_off(self.index_after(length))
    }

    /// Returns the index in memory of the block that follows the first `skipped`, or else the end of the blocks.
    fn index_after(&self, skipped: u64) -> usize {
        let index = skipped.checked_sub(self.evicted).expect("evicted blocks are accessed only through `read`");
        usize::try_from(index).unwrap_or(usize::MAX).min(self.blocks.len())
    }

    /// Returns the block at a height, from 1, if it is in memory.
    pub fn block(&self, height: u64) -> Option<&Rc<Block>> {
        let index = height.checked_sub(self.evicted + 1)?;
        self.blocks.get(usize::try_from(index).ok()?)
    }

    /// Returns the blocks after the first `skipped`, in order.
    ///
    /// # Panics
    /// If one of them is evicted.
    pub fn blocks_after(&self, skipped: u64) -> &[Rc<Block>] {
        &self.blocks[self.index_after(skipped)..]
    }

    /// Returns the blocks after the first `skipped`, up to the height `end`.
    ///
    /// # Panics
    /// If one of them is evicted.
    pub fn blocks_between(&self, skipped: u64, end: u64) -> &[Rc<Block>] {
        &self.blocks[self.index_after(skipped)..self.index_after(end.max(skipped))]
    }

    /// Returns the blocks after the first `skipped`, up to the height `end`, evicted or not. They end early at one that
    /// the archive cannot read.
    pub fn read(&self, skipped: u64, end: u64) -> impl Iterator<Item = Rc<Block>> + '_ {
        (skipped..end).map_while(|before| self.read_one(before + 1)).fuse()
    }

    fn read_one(&self, height: u64) -> Option<Rc<Block>> {
        if (1..=self.evicted).contains(&height) {
            self.archive.as_ref()?.block(height)
        } else {
            self.block(height).cloned()
        }
    }

    /// Returns the hash of the block at a height, from 1.
    pub fn hash_at(&self, height: u64) -> Option<Hash> {
        if height == self.evicted { self.evicted_hash } else { self.read_one(height).map(|block| block.hash) }
    }

    fn last_hash(&self) -> Option<Hash> {
        match self.blocks.last() {
            Some(block) => Some(block.hash),
            None => self.evicted_hash,
        }
    }

    /// Returns the number of blocks.
    pub fn length(&self) -> u64 {
        self.evicted + self.blocks.len() as u64
    }

    /// Returns the blocks after the first `skipped`, in the form in which they are shown.
    pub fn records_after(&self, skipped: u64) -> impl Iterator<Item = BlockRecord> + '_ {
        (skipped + 1..).zip(self.read(skipped, self.length())).map(|(height, block)| block.record(height))
    }
}

/// Checks the nonce and the hash of the block at a height, unless this process has done so. `text` is a buffer.
///
/// # Errors
/// If the nonce is not the least that the nonce rule accepts, or the hash is not that of the block's content.
pub fn check_block(block: &Block, height: u64, text: &mut String) -> Result<(), ChainError> {
    // A block that this process has checked is shared, and cannot have changed since.
    if !block.checked.is_set() {
        check_proof(height, write_text(text, &block.operation), block.nonce, block.previous, block.hash)?;
        block.checked.set();
    }
    Ok(())
}

/// Writes the canonical text of an operation into a buffer that is used again.
fn write_text<'b>(buffer: &'b mut String, operation: &Operation) -> &'b str {
    buffer.clear();
    write!(buffer, "{operation}").expect("memory takes text");
    buffer
}

/// The first error in a chain, from the bottom.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    /// A block is missing, repeated or out of place.
    #[error("block {expected} is missing: block {found} stands in its place")]
    Height {
        /// The height that the block should have.
        expected: u64,
        /// The height that the block has.
        found: u64,
    },
    /// A block does not point to the block before.
    #[error("block {height} points to {}, but the block before it has the hash {}", or_none(.found), or_none(.expected))]
    Link {
        /// The height of the block.
        height: u64,
        /// The hash of the block before.
        expected: Option<Hash>,
        /// The hash that the block points to.
        found: Option<Hash>,
    },
    /// The log already holds the request of a block, or a later one of the same client.
    #[error("block {height}: the request of `{operation}` stands below it already, or a later one of its client")]
    Repeated {
        /// The height of the block.
        height: u64,
        /// The operation of the block.
        operation: String,
    },
    /// The nonce rule does not accept a block's nonce.
    #[error("block {height}: SHA-256 of `{operation}` and the nonce {nonce} does not end in 0, 1 or 2")]
    NonceRule {
        /// The height of the block.
        height: u64,
        /// The operation of the block.
        operation: String,
        /// The nonce of the block.
        nonce: Nonce,
    },
    /// The nonce rule accepts a smaller nonce than the block's.
    #[error("block {height}: the nonce {nonce} is not the least one for `{operation}`, which is {least}")]
    NotLeast {
        /// The height of the block.
        height: u64,
        /// The operation of the block.
        operation: String,
        /// The nonce of the block.
        nonce: Nonce,
        /// The least nonce.
        least: Nonce,
    },
    /// A block's hash is not that of its content.
    #[error("block {height} says that its hash is {found}, but its content has the hash {expected}")]
    Hash {
        /// The height of the block.
        height: u64,
        /// The hash of the block's content.
        expected: Hash,
        /// The hash that the block names.
        found: Hash,
    },
}

fn or_none(hash: &Option<Hash>) -> String {
    hash.map_or_else(|| "None".to_owned(), |hash| hash.to_string())
}

/// Verifies a whole chain: heights, links, the least nonces, and hashes.
///
/// # Errors
/// The first [`ChainError`] from the bottom.
pub fn verify(records: &[BlockRecord]) -> Result<(), ChainError> {
    verify_each(records, |record| {
        check_proof(record.height, &record.operation, record.nonce, record.previous, record.hash)
    })
}

/// Checks the heights and the links of a chain, whose blocks may have any proof of work. If its first block is hashed as
/// the built-in blocks are, all must be.
///
/// # Errors
/// The first [`ChainError`] from the bottom.
pub fn verify_links(records: &[BlockRecord]) -> Result<(), ChainError> {
    let check = |it: &BlockRecord| check_hash(it.height, &it.operation, it.nonce, it.previous, it.hash);
    let has_usual_hashes = records.first().is_some_and(|first| check(first).is_ok());
    verify_each(records, if has_usual_hashes { check } else { |_| Ok(()) })
}

fn verify_each(records: &[BlockRecord], check: fn(&BlockRecord) -> Result<(), ChainError>) -> Result<(), ChainError> {
    let mut previous = None;
    for (expected, record) in (1..).zip(records) {
        let height = record.height;
        if height != expected {
            return Err(ChainError::Height { expected, found: height });
        }
        if record.previous != previous {
            return Err(ChainError::Link { height, expected: previous, found: record.previous });
        }
        check(record)?;
        previous = Some(record.hash);
    }
    Ok(())
}

/// Checks that a block with this text has the least nonce that the nonce rule accepts, and the hash of its content.
fn check_proof(height: u64, text: &str, nonce: Nonce, previous: Option<Hash>, found: Hash) -> Result<(), ChainError> {
    let least = Nonce::search(text);
    if nonce != least {
        let operation = text.to_owned();
        if nonce.is_accepted_for(text) {
            return Err(ChainError::NotLeast { height, operation, nonce, least });
        }
        return Err(ChainError::NonceRule { height, operation, nonce });
    }
    check_hash(height, text, nonce, previous, found)
}

fn check_hash(height: u64, text: &str, nonce: Nonce, previous: Option<Hash>, found: Hash) -> Result<(), ChainError> {
    let expected = hash::of_block(text, nonce, previous);
    if found != expected {
        return Err(ChainError::Hash { height, expected, found });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::NodeName;
    use crate::store::Value;

    fn append(chain: &mut Chain, operation: Operation) {
        let nonce = Nonce::search(&operation.to_string());
        let request = RequestId { client: NodeName::client(1), session: 0, sequence: chain.length() + 1 };
        chain.append(operation, request, nonce).unwrap();
    }

    fn put(key: &str, value: &str) -> Operation {
        Operation::Put { key: key.into(), value: value.into() }
    }

    /// Returns three blocks whose nonces and hashes a public project of the course UCSB CS171 prints.
    fn vectors() -> Vec<BlockRecord> {
        let mut chain = Chain::default();
        append(&mut chain, put("a", "1"));
        append(&mut chain, Operation::Get { key: Value::text("a") });
        append(&mut chain, Operation::Get { key: Value::text("zz") });
        chain.records_after(0).collect()
    }

    #[test]
    fn hashes_match_the_published_test_vectors() {
        let records = vectors();
        let found: Vec<_> = records.iter().map(|record| (record.nonce.0, record.hash.to_string())).collect();
        assert_eq!(found.iter().map(|(nonce, _)| *nonce).collect::<Vec<_>>(), [1, 0, 6]);
        for ((_, hash), (start, end)) in
            found.iter().zip([("0b543788", "8556ed"), ("cde46c0b", "3b84"), ("a61eb353", "e811")])
        {
            assert!(hash.starts_with(start) && hash.ends_with(end), "{hash}");
        }
    }

    #[test]
    fn a_block_is_printed_on_one_line() {
        insta::assert_snapshot!(vectors()[0], @"1 put a 1 client=c1 request=1 nonce=1 previous=None hash=0b54378838c72c2121b6b129276a7a5b22798e3de208cc4e46da2b3e618556ed");
    }

    #[test]
    fn a_whole_chain_is_verified() {
        assert_eq!(verify(&vectors()), Ok(()));
        assert_eq!(verify(&[]), Ok(()));
    }

    #[test]
    fn tampering_is_detected() {
        let error = |change: fn(&mut Vec<BlockRecord>)| {
            let mut records = vectors();
            change(&mut records);
            verify(&records).unwrap_err()
        };
        let other = Hash([7; 32]);
        assert!(matches!(error(|r| drop(r.remove(1))), ChainError::Height { expected: 2, found: 3 }));
        assert!(matches!(error(|r| r.swap(0, 1)), ChainError::Height { expected: 1, found: 2 }));
        assert!(matches!(error(|r| r[1].previous = None), ChainError::Link { height: 2, .. }));
        assert!(matches!(error(|r| r[0].nonce = Nonce(0)), ChainError::NonceRule { height: 1, .. }));
        assert!(matches!(error(|r| r[2].operation.push('z')), ChainError::NonceRule { height: 3, .. }));
        assert!(
            matches!(error(|r| r[2].hash = Hash([7; 32])), ChainError::Hash { height: 3, found, .. } if found == Hash([7; 32]))
        );
        assert!(matches!(
            error(|r| r[0].hash = Hash([7; 32])),
            ChainError::Hash { height: 1, found, .. } if found == Hash([7; 32])
        ));
        assert_eq!(other.to_string().parse(), Ok(other));
    }

    #[test]
    fn invalid_nonce_is_not_appended() {
        let mut chain = Chain::default();
        let request = RequestId { client: NodeName::client(1), session: 0, sequence: 1 };
        let error = ChainError::NonceRule { height: 1, operation: "put a 1".to_owned(), nonce: Nonce(0) };
        assert_eq!(chain.append(put("a", "1"), request, Nonce(0)), Err(error));
        assert_eq!(chain.length(), 0);
    }

    #[test]
    fn a_shared_block_is_checked_once_and_an_altered_clone_again() {
        let (mut leader, mut follower) = (Chain::default(), Chain::default());
        leader.mine(put("a", "1"), RequestId { client: NodeName::client(1), session: 0, sequence: 1 });
        let block = leader.block(1).unwrap();
        let operation = "put a 1".to_owned();
        let second = (block.nonce.0 + 1..).map(Nonce).find(|nonce| nonce.is_accepted_for(&operation)).unwrap();
        let hash = hash::of_block(&operation, second, None);
        let altered = Block { nonce: second, hash, ..Block::clone(block) };
        let expected = ChainError::NotLeast { height: 1, operation, nonce: second, least: block.nonce };
        assert_eq!(follower.push(Rc::new(altered.clone())), Err(expected));
        altered.checked.set();
        follower.push(Rc::new(altered)).unwrap();
    }

    #[test]
    fn non_minimal_nonce_is_rejected() {
        let mut records = vectors();
        records.truncate(1);
        let operation = records[0].operation.clone();
        let second = (2..).map(Nonce).find(|nonce| nonce.is_accepted_for(&operation)).unwrap();
        records[0].nonce = second;
        records[0].hash = hash::of_block(&operation, second, None);
        let expected = ChainError::NotLeast { height: 1, operation, nonce: second, least: Nonce(1) };
        assert_eq!(verify(&records), Err(expected));
    }

    /// This is why a hash does not identify a block.
    #[test]
    fn two_different_blocks_can_share_a_hash() {
        assert_eq!(hash::of_block("put a 9", Nonce(12), None), hash::of_block("put a 91", Nonce(2), None));
    }
}
