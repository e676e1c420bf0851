//! The ledger: blocks of operations, linked by hashes.
//!
//! Every operation that takes effect becomes a [`Block`] of a [`Chain`]: the operation's canonical text, the least
//! nonce that the nonce rule accepts, the previous block's hash, and the block's own hash over these three. The hash is
//! printed, and shows whether a chain was altered. It does not identify a block, because it covers neither separators
//! nor the request.
//!
//! Source: the assignment of UCSB's CS171, here without its random numbers.
//!
//! Deliberately missing: which operations become blocks, and when. Each protocol decides that.

mod archive;
pub mod block;
mod cache;
pub mod chain;
mod digest;
pub mod hash;
pub mod nonce;
pub mod record;

pub use archive::{BlockArchive, BlocksInRecord, StoredStateError};
pub use block::{Block, BlockRecord, Checked, RequestId};
pub use chain::Chain;
pub use chain::{ChainError, Proof};
pub use digest::ChainDigest;
pub use hash::{Hash, NotAHash};
pub use nonce::Nonce;
pub use record::{EntryRecord, RequestRecord, Under};
