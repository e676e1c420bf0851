//! A log of accepted blocks, of which a prefix is decided.

mod checkpoint;

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::ledger::{Block, Chain, ChainDigest, ChainError, Hash, Proof, RequestId};
use splitbrain_core::machine::Outputs;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::control::PartSummary;
use splitbrain_core::wire::request::{CompareAndSetOk, ReadOk, WriteOk};
use splitbrain_core::wire::{Digest, ErrorBody, ErrorCode, Response, StateChange};
use xxhash_rust::xxh3::xxh3_128;

pub(crate) use crate::replicated::log::checkpoint::LogCheckpoint;
use crate::replicated::request_table::{Place, RequestTable};
use crate::replicated::store::{OperationResult, Store};

/// A server's log, with the store that results from its decided blocks.
///
/// Invariants:
/// 1. decided <= accepted, and the store is the result of exactly the decided blocks.
/// 2. A decided block never changes.
/// 3. No request is in the log twice.
#[derive(Debug, Default)]
pub struct ReplicatedLog {
    pub(crate) chain: Chain,
    /// Computes the digest of the decided blocks for [`chain_summary`](Self::chain_summary).
    chain_digest: ChainDigest,
    decided: u64,
    requests: RequestTable,
    pub(super) store: Store,
    /// The result of each decided block in memory.
    results: Vec<OperationResult>,
    /// The results of the evicted blocks that hold the last request of a client, by height. It may ask again.
    evicted_results: BTreeMap<u64, OperationResult>,
    /// How many decided blocks [`take_changes`](Self::take_changes) has reported.
    reported: u64,
    /// Whether the recovered blocks are still to be reported.
    is_recovered: bool,
}

/// Sends a client the result of its request.
pub fn respond(request: RequestId, result: &OperationResult, outputs: &mut Outputs) {
    outputs.respond_in(request.session, request.client, response(request, result));
}

fn response(request: RequestId, result: &OperationResult) -> Response {
    let in_reply_to = request.sequence;
    let refuse = |code, text| Response::Error(ErrorBody::new(in_reply_to, code, text));
    match result {
        OperationResult::Written => Response::Write(WriteOk { in_reply_to, stamp: None }),
        OperationResult::Swapped => Response::CompareAndSet(CompareAndSetOk { in_reply_to }),
        OperationResult::Got(Some(value)) => Response::Read(ReadOk { in_reply_to, value: value.clone(), stamp: None }),
        OperationResult::Got(None) | OperationResult::Unmet(None) => {
            refuse(ErrorCode::KEY_DOES_NOT_EXIST, "the key has no value")
        }
        OperationResult::Unmet(Some(_)) => refuse(ErrorCode::PRECONDITION_FAILED, "the key has another value"),
    }
}

/// Splits blocks that follow the first `skipped` blocks of a log into those up to `height` and those above it.
pub(crate) fn split_at_height(height: u64, skipped: u64, blocks: &[Rc<Block>]) -> (&[Rc<Block>], &[Rc<Block>]) {
    let count = usize::try_from(height.saturating_sub(skipped)).unwrap_or(usize::MAX);
    blocks.split_at(count.min(blocks.len()))
}

impl ReplicatedLog {
    /// Creates a log without blocks.
    pub fn new(proof: Proof) -> Self {
        Self { chain: Chain::new(proof), ..Self::default() }
    }

    /// Returns the number of accepted blocks.
    pub fn accepted(&self) -> u64 {
        self.chain.length()
    }

    /// Returns the number of decided blocks.
    pub fn decided(&self) -> u64 {
        self.decided
    }

    /// Returns the blocks after the first `skipped`.
    pub fn blocks_after(&self, skipped: u64) -> &[Rc<Block>] {
        self.chain.blocks_after(skipped)
    }

    /// Returns the blocks after the first `skipped`, up to the height `end`, as many as fit into one message, and
    /// whether there are more.
    pub fn piece(&self, skipped: u64, end: u64) -> (Vec<Rc<Block>>, bool) {
        limits::piece(self.chain.read(skipped, end), |block| block.encoded_bytes())
    }

    /// Returns the hash of the block at a height, if there is one. Heights begin at 1, so there is none at 0.
    pub fn hash_at(&self, height: u64) -> Option<Hash> {
        self.chain.hash_at(height)
    }

    /// Returns whether a request is new to the log, has a block there, or is outdated.
    pub fn place(&self, request: RequestId) -> Place {
        self.requests.place(request)
    }

    /// Returns the session of a client's last request in the log.
    pub(crate) fn latest_session(&self, client: NodeName) -> Option<u64> {
        self.requests.latest_session(client)
    }

    /// Forgets which requests are in the log. Only a planted [`ServerBug`](crate::ServerBug) does this.
    #[doc(hidden)]
    pub fn forget_requests(&mut self) {
        self.requests.forget();
    }

    /// Returns the result of the block at a height, if that block is decided.
    pub fn outcome(&self, height: u64) -> Option<&OperationResult> {
        match height.checked_sub(self.chain.evicted() + 1) {
            Some(index) => self.results.get(usize::try_from(index).ok()?),
            None => self.evicted_results.get(&height),
        }
    }

    /// Returns the result of a get of `key` after all decided blocks.
    pub fn get(&self, key: &Value) -> OperationResult {
        OperationResult::Got(self.store.get(key).cloned())
    }

    /// Appends a block for a request, if the request is new to the log. Returns the place that the request had before.
    pub fn propose(&mut self, request: RequestId, operation: impl FnOnce() -> Operation) -> Place {
        let place = self.requests.accept(request, self.chain.length() + 1);
        if place == Place::New {
            self.chain.mine(operation(), request);
        }
        place
    }

    /// Replaces all blocks after the first `start` with `blocks`.
    ///
    /// # Errors
    /// If a block is invalid or does not continue the one before it, or if its request is already in the log. The log
    /// is unchanged then.
    ///
    /// # Panics
    /// If decided blocks would be replaced.
    pub fn replace_after<'b>(
        &mut self,
        start: u64,
        blocks: impl IntoIterator<Item = &'b Rc<Block>>,
    ) -> Result<(), ChainError> {
        assert!(start >= self.decided, "the decided prefix of {} blocks would be cut off at {start}", self.decided);
        let before = self.truncate(start);
        let result = self.extend(blocks);
        if result.is_err() {
            // Restore the old blocks, so that an error leaves the log unchanged.
            self.truncate(start);
            self.extend(&before).expect("it stood there before");
        }
        result
    }

    /// Removes and returns the blocks after the first `length`, and forgets their requests.
    fn truncate(&mut self, length: u64) -> Vec<Rc<Block>> {
        let removed = self.chain.truncate(length);
        // `replace_after` removes no decided block, so the table can still roll back every request.
        for _ in removed.iter() {
            self.requests.remove_last();
        }
        removed
    }

    /// Appends blocks, and records their requests. After an error, the blocks before the invalid one stay.
    fn extend<'b>(&mut self, blocks: impl IntoIterator<Item = &'b Rc<Block>>) -> Result<(), ChainError> {
        for block in blocks {
            let height = self.chain.length() + 1;
            if self.requests.place(block.request) != Place::New {
                return Err(ChainError::Repeated { height, operation: block.operation.to_string() });
            }
            self.chain.push(Rc::clone(block))?;
            self.requests.accept(block.request, height);
        }
        Ok(())
    }

    /// Decides all blocks up to the height `length`, applies them to the store, and passes each newly decided request
    /// to `on_decided`, with its result.
    ///
    /// # Panics
    /// If fewer than `length` blocks are accepted.
    pub fn decide(&mut self, length: u64, mut on_decided: impl FnMut(RequestId, &OperationResult)) {
        assert!(length <= self.accepted(), "{length} blocks are decided of {}", self.accepted());
        for block in self.chain.blocks_between(self.decided, length) {
            let result = self.store.apply(&block.operation);
            on_decided(block.request, &result);
            self.results.push(result);
            self.requests.decide_first();
        }
        // A late message may name a shorter prefix than the decided one.
        self.decided = self.decided.max(length);
    }

    /// Returns the number of decided blocks, and a digest of them in the form in which they are shown.
    pub(super) fn chain_summary(&self) -> PartSummary {
        PartSummary { entries: self.decided, digest: Digest(self.chain_digest.of(&self.chain, self.decided)) }
    }

    /// Returns a digest of the decided prefix, made of its length and the hash of its last block. That hash depends on
    /// all hashes before it.
    fn digest(&self) -> Digest {
        let Some(hash) = self.hash_at(self.decided) else { return Digest(0) };
        Digest(xxh3_128(&hash.0).wrapping_add(u128::from(self.decided)))
    }

    /// Ends the recovery from records. Of the recovered blocks only the digest and the length will be reported, because
    /// a store of any size must fit into one line.
    pub fn end_recovery(&mut self) {
        self.reported = self.decided;
        self.is_recovered = true;
    }

    /// Returns what has changed since the last call. Changes that do not fit into one line are reported by digest and
    /// length only.
    pub fn take_changes(&mut self) -> StateChange {
        let mut changes = StateChange::default();
        let is_first_after_recovery = std::mem::take(&mut self.is_recovered);
        if is_first_after_recovery || self.reported < self.decided {
            changes.length = Some(self.decided);
            changes.digest = Some(self.digest());
        }
        let blocks = self.chain.blocks_between(self.reported, self.decided);
        let bytes: usize = blocks.iter().map(|block| block.encoded_bytes()).sum();
        if bytes <= limits::CHANGES_BYTES {
            for (height, block) in (self.reported + 1..).zip(blocks) {
                if let Some(value) = self.written_value(height, &block.operation) {
                    changes.store.push((block.operation.key().clone(), value.clone()));
                }
            }
        }
        self.reported = self.decided;
        changes
    }

    /// Returns the value that the decided operation at `height` has written, if it has written one.
    fn written_value<'o>(&self, height: u64, operation: &'o Operation) -> Option<&'o Value> {
        match operation {
            Operation::Put { value, .. } => Some(value),
            Operation::Cas { to, .. } if self.outcome(height) == Some(&OperationResult::Swapped) => Some(to),
            Operation::Cas { .. } | Operation::Get { .. } => None,
        }
    }
}
