//! The parts that replicated protocols share: a log of blocks, the store that results from it, client requests, and
//! reads that add no block.
//!
//! 1. A log is a chain of blocks of which a prefix is decided. A leader may replace accepted blocks that are not
//!    decided.
//! 2. No chain holds a request twice, under any sequence of leaders: the table of requests covers all accepted blocks,
//!    and is rolled back with them.
//! 3. The store is the result of the decided blocks, in order.
//!
//! Deliberately missing: when a block counts as accepted or decided. Each protocol defines that.

mod client_requests;
mod inspection;
mod log;
mod members;
pub(crate) mod messages;
mod pending_reads;
mod progress;
mod read_confirmations;
mod record;
mod request_table;
mod restoring;
mod store;
mod transit;

pub use inspection::{ReportedStatus, ServerView};
pub use log::{ReplicatedLog, respond};
pub use request_table::Place;
pub use store::{OperationResult, Store};

pub(crate) use transit::{LogPiece, Receipt, TRACKED_PIECE_BYTES, TransitTable};

/// A short name of [`ReportedStatus`].
pub use inspection::ReportedStatus as Report;
/// Another name of [`ServerView`].
pub use inspection::ServerView as Beside;

pub(crate) use client_requests::ClientRequests;
pub(crate) use log::{LogCheckpoint, split_at_height};
pub(crate) use members::Members;
pub(crate) use messages::{Forward, ReadIndex, ReadIndexOk};
pub(crate) use progress::{Progress, reached_by_majority};
pub(crate) use read_confirmations::{Leadership, ReadConfirmations};
#[doc(hidden)]
pub use record::ReplicatedRecord;
pub(crate) use record::{begin_incarnation, decode_record};
pub(crate) use restoring::{LastTerm, LogStanding, RestorableServer};
