//! The messages between gossip servers.

use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::{Nonce, RequestId};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::Stamp;

use crate::messages::protocol_messages;

/// A write, with everything that another server needs to apply it and to make the same block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GossipWrite {
    /// The key.
    pub key: Value,
    /// The value.
    pub value: Value,
    /// The stamp of the write, by which writes of a key are ordered.
    pub stamp: Stamp,
    /// The client request that has caused the write.
    pub request: RequestId,
    /// The nonce of the write's block. The issuing server searches for it, and all others only check it.
    pub nonce: Nonce,
}

impl GossipWrite {
    /// Returns the operation of the write's block.
    pub fn operation(&self) -> Operation {
        Operation::Put { key: self.key.clone(), value: self.value.clone() }
    }
}

/// The direction in which a piece of a store travels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StabilizePhase {
    /// To the root, with the merged store of a subtree.
    Gather,
    /// From the root, with the merged store of the component.
    Spread,
}

/// A piece of a store that travels through the tree of a connected component.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorePiece {
    /// The round of `stabilize` that the piece belongs to.
    pub round: u64,
    /// The direction of the piece.
    pub phase: StabilizePhase,
    /// Writes, in ascending order of keys.
    pub entries: Vec<GossipWrite>,
    /// Whether another piece follows.
    pub more: bool,
}

protocol_messages! {
    /// A message between gossip servers.
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum GossipMessage {
        /// A write that the sender has accepted from a client.
        Write(Replicated) = "write",
        /// A piece of a store.
        Stabilize(Rc<StorePiece>) = "stabilize",
    }
}

/// A write for the other servers. It has no `msg_id`, because nobody answers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replicated {
    /// The write.
    pub entry: GossipWrite,
}

#[cfg(test)]
mod tests;
