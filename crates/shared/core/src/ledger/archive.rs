//! The old blocks of a chain, which are no longer in memory.

use std::fmt::Debug;
use std::rc::Rc;

use crate::ledger::block::Block;
use crate::ledger::hash::Hash;

/// Returns the blocks in a record of a protocol. It also gets the hash of the last block in the records before, for
/// protocols whose records omit it.
pub type BlocksInRecord = fn(&[u8], Option<Hash>) -> Result<Vec<Rc<Block>>, StoredStateError>;

/// Why a protocol rejects a record or a checkpoint: it cannot be decoded, or contradicts the state before it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StoredStateError(pub String);

/// Reads the blocks that a [`Chain`](super::Chain) has evicted. They never change, so a machine that reads them behaves
/// like one that has them all in memory.
pub trait BlockArchive: Debug {
    /// Returns the verified block at a height, from 1, or `None` if it cannot be read. The archive then keeps the
    /// reason, and its owner must discard all outputs of the machine, which may have taken the gap for the chain's end.
    fn block(&self, height: u64) -> Option<Rc<Block>>;
}
