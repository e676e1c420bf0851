//! Raft over a hash-linked chain: a replicated store that keeps every acknowledged operation as long as a majority of
//! disks survives.
//!
//! A majority elects the leader of a term. Servers vote only for a server whose log is at least as up to date as their
//! own. The leader's first entry is a no-op, which adds no block. The blocks of requests follow. An entry is committed
//! when a majority holds it and it is of the leader's own term, and all entries before it are committed with it.
//!
//! What differs from the paper:
//! 1. Names: *RequestVote* is `vote`. *AppendEntries* is `append`; without entries it is `heartbeat`, or `commit` if it
//!    only reports the commit index.
//! 2. The refusal of an append names the [last entry that may match](messages::AppendRefused). To find where a log
//!    differs, a leader therefore needs one step for each term, not for each entry.
//! 3. A server that hears no leader [pulls](messages::RaftPull) committed entries from others. Any committed prefix is
//!    a prefix of every later leader's log, so it does not matter which server sends it.
//! 4. A server whose disk was lost is a *learner* permanently: it may have forgotten a vote, so it never again votes,
//!    counts for a majority or leads. It accepts the entries of a leader, and committed entries of others.
//! 5. Only `append` leaves before its sender's disk has synced: it contains entries, and a term in which a majority has
//!    already voted.
//!
//! Source: Ongaro, Ousterhout 2014, "In Search of an Understandable Consensus Algorithm (Extended Version)", sections 5
//! and 8, for what figure 2 guarantees; Ongaro 2014, "Consensus: Bridging Theory and Practice", sections 3.10
//! (leadership transfer), 6.2 (a leader that hears no majority steps down), 6.4
//! ([reads without a block](crate::replicated)) and 9.6 (pre-vote).
//!
//! Deliberately missing: log compaction, because the whole chain is what the protocol provides; and changes of
//! membership.

pub mod messages;

mod entry_terms;
mod follower;
mod leader;
mod log;
mod record;
mod role;
mod server;

pub use messages::RaftMessage;
pub use record::RaftRecord;
#[cfg(any(test, feature = "invariants"))]
pub use server::under_test::Raft;
pub use server::{RaftBug, RaftServer};

use splitbrain_core::ledger::Proof;
use splitbrain_core::machine::Message as _;

use crate::{Consistency, Protocol};

/// The entry of Raft in the list of protocols.
pub const PROTOCOL: Protocol = Protocol {
    name: "raft",
    summary: "a replicated store: a majority elects a leader, which replicates its log to the followers",
    consistency: Consistency::Consensus,
    message_types: RaftMessage::kinds,
    server: &|setup| Box::new(RaftServer::new(&setup, Proof::Hashes)),
};
