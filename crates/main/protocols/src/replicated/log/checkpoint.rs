//! A replicated log without its old blocks: its checkpoint, and eviction.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::{Block, Hash, RequestId};
use splitbrain_core::store::Value;

use crate::replicated::log::ReplicatedLog;
use crate::replicated::store::OperationResult;

/// A log without its decided blocks. A change of its form needs a new format number of the checkpoint.
#[derive(Debug, Serialize, Deserialize)]
pub struct LogCheckpoint<'a> {
    decided: u64,
    /// The hash of the last decided block.
    hash: Option<Hash>,
    store: Cow<'a, BTreeMap<Value, Value>>,
    results: Vec<LastResult>,
    undecided: Cow<'a, [Rc<Block>]>,
}

/// The last decided request of a client, which it may repeat.
#[derive(Debug, Serialize, Deserialize)]
struct LastResult {
    request: RequestId,
    height: u64,
    result: OperationResult,
}

impl ReplicatedLog {
    /// Returns all that a restart needs.
    pub(crate) fn checkpoint(&self) -> LogCheckpoint<'_> {
        LogCheckpoint {
            decided: self.decided,
            hash: self.hash_at(self.decided),
            store: Cow::Borrowed(&self.store.values),
            results: self.last_results().collect(),
            undecided: Cow::Borrowed(self.blocks_after(self.decided)),
        }
    }

    /// Restores a checkpoint in an empty log. All decided blocks then count as evicted.
    pub(crate) fn restore(&mut self, checkpoint: LogCheckpoint<'_>) -> Result<(), String> {
        let LogCheckpoint { decided, hash, store, results, undecided } = checkpoint;
        self.chain.resume(decided, hash);
        self.decided = decided;
        self.store.values = store.into_owned();
        for LastResult { request, height, result } in results {
            self.requests.restore(request, height);
            self.evicted_results.insert(height, result);
        }
        self.end_recovery();
        self.extend(undecided.iter()).map_err(|error| error.to_string())
    }

    /// Removes the decided blocks up to `height` from memory.
    pub(crate) fn evict(&mut self, height: u64) {
        assert!(height <= self.decided, "{height} blocks are evicted, but only {} are decided", self.decided);
        let before = self.chain.evicted();
        if height <= before {
            return;
        }
        if self.reported < height {
            // Changes are reported from blocks in memory, so these are reported by digest and length only.
            self.end_recovery();
        }
        // A client may retry its last request, so that result has to outlive its block.
        let evicted = self.last_results().filter(|last| last.height <= height);
        self.evicted_results = evicted.map(|last| (last.height, last.result)).collect();
        let count = usize::try_from(height - before).expect("these blocks are in memory");
        self.results.drain(..count);
        self.chain.evict(height);
    }

    fn last_results(&self) -> impl Iterator<Item = LastResult> + '_ {
        self.requests.last_decided().map(|(request, height)| {
            let result = self.outcome(height).expect("the result of a client's last request is kept").clone();
            LastResult { request, height, result }
        })
    }
}
