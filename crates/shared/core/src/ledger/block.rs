//! A block: an operation, the request that has caused it, a nonce, and the link to the block before.

use std::cell::Cell;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::NodeName;
use crate::ledger::hash::Hash;
use crate::ledger::nonce::Nonce;
use crate::store::Operation;

/// The identity of a request. No two requests of a run share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestId {
    /// The client.
    pub client: NodeName,
    /// The client's session.
    pub session: u64,
    /// The number of the operation in the session, from 1.
    pub sequence: u64,
}

impl RequestId {
    /// Returns whether the request is later than another one of the same client.
    pub fn is_newer_than(&self, other: &Self) -> bool {
        (self.session, self.sequence) > (other.session, other.sequence)
    }
}

/// A block of a chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// The operation.
    pub operation: Operation,
    /// The request that has caused the operation.
    pub request: RequestId,
    /// The least nonce that the nonce rule accepts for the operation.
    pub nonce: Nonce,
    /// The hash of the block before; none for the first block.
    pub previous: Option<Hash>,
    /// This block's hash.
    pub hash: Hash,
    /// Whether this process has checked the nonce and the hash.
    #[serde(skip)]
    pub checked: Checked,
}

/// Whether a block was checked. A clone of a block counts as not checked, because it may be altered. Therefore only
/// clones may be altered.
#[derive(Debug, Default)]
pub struct Checked(Cell<bool>);

impl Checked {
    pub(super) fn is_set(&self) -> bool {
        self.0.get()
    }

    pub(super) fn set(&self) {
        self.0.set(true);
    }
}

impl Clone for Checked {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// All values are equal, so that checked and unchecked blocks compare as equal.
impl PartialEq for Checked {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Checked {}

/// About how many bytes a block takes encoded, without its operation.
const OVERHEAD_BYTES: usize = 320;

impl Block {
    /// Creates a block that was not checked.
    pub fn new(operation: Operation, request: RequestId, nonce: Nonce, (previous, hash): (Option<Hash>, Hash)) -> Self {
        Self { operation, request, nonce, previous, hash, checked: Checked::default() }
    }

    /// Returns about how many bytes the block takes encoded.
    pub fn encoded_bytes(&self) -> usize {
        OVERHEAD_BYTES + self.operation.encoded_bytes()
    }

    /// Returns the block in the form in which it is printed and inspected. `height` counts from 1.
    pub fn record(&self, height: u64) -> BlockRecord {
        BlockRecord {
            height,
            operation: self.operation.to_string(),
            client: self.request.client,
            request: self.request.sequence,
            nonce: self.nonce,
            previous: self.previous,
            hash: self.hash,
        }
    }
}

/// A block as any server shows it. Its fields can be checked without knowledge of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockRecord {
    /// The height of the block in the chain, from 1.
    pub height: u64,
    /// The operation's canonical text.
    pub operation: String,
    /// The client that has sent the request.
    pub client: NodeName,
    /// The number of the operation in the client's session.
    pub request: u64,
    /// The nonce.
    pub nonce: Nonce,
    /// The hash of the block before; `null` for the first block.
    pub previous: Option<Hash>,
    /// This block's hash.
    pub hash: Hash,
}

impl BlockRecord {
    /// Returns about how many bytes the record takes encoded.
    pub fn encoded_bytes(&self) -> usize {
        OVERHEAD_BYTES + self.operation.len()
    }
}

/// Writes one line: `1 put a 1 client=c1 request=1 nonce=1 previous=None hash=0b54…`.
impl fmt::Display for BlockRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { height, operation, client, request, nonce, previous, hash } = self;
        write!(formatter, "{height} {operation} client={client} request={request} nonce={nonce} previous=")?;
        match previous {
            Some(previous) => write!(formatter, "{previous}")?,
            None => formatter.write_str("None")?,
        }
        write!(formatter, " hash={hash}")
    }
}
