//! Multi-Paxos over a hash-linked chain: a replicated store that keeps every acknowledged operation as long as a
//! majority of disks survives.
//!
//! This is the log-prefix form, Sequence Paxos: a server accepts a log, not a slot. Accepting a block therefore implies
//! its whole prefix, blocks are linked before they are decided, and the leader may have any number of them in flight. A
//! leader asks for promises with its ballot, adopts the longest log that a majority has accepted under the greatest
//! ballot, replicates it to the others, and appends blocks to it. A block is decided when a majority has accepted it
//! under one ballot.
//!
//! What differs from the paper:
//! 1. A *Promise* carries the [extent](messages::AcceptedExtent) of a log; the log itself is
//!    [pulled](messages::PaxosPull).
//! 2. *AcceptSync* is an `accept` with a `base`, after which a follower takes over the leader's log. *AcceptDecide* is
//!    an `accept` without one. A server that is *quorum-connected* is a `Candidate`.
//! 3. A server whose disk was lost is a *learner* permanently: it may have forgotten a promise, so it never again
//!    promises, accepts, counts for a majority or leads. It copies decided blocks.
//! 4. Only `accept` leaves before its sender's disk has synced: it contains blocks, and a ballot that others have
//!    already promised.
//! 5. Gets may be answered [without a block](crate::replicated).
//! 6. With more than ten servers a follower sends heartbeats only to its leader, as long as the leader answers.
//! 7. A server that has heard nobody waits one more round for its leader, and a nominated server stays a candidate in
//!    the round of its nomination. Both keep a healthy leader in its role.
//!
//! Source: Lamport 2001, "Paxos Made Simple"; Ng, Haridi, Carbone 2023, "Omni-Paxos: Breaking the Barriers of Partial
//! Connectivity", sections 4 (Sequence Paxos) and 5.2 (elections).
//!
//! Deliberately missing: log compaction, because the whole chain is what the protocol provides; and changes of
//! membership.

pub mod messages;

mod acceptor;
mod ballot;
mod election;
mod leader;
mod record;
mod role;
mod server;

pub use ballot::Ballot;
pub use messages::PaxosMessage;
pub use record::PaxosRecord;
#[cfg(any(test, feature = "invariants"))]
pub use server::under_test::MultiPaxos;
pub use server::{PaxosBug, PaxosServer};

use splitbrain_core::ledger::Proof;
use splitbrain_core::machine::Message as _;

use crate::{Consistency, Protocol};

/// The entry of Multi-Paxos in the list of protocols.
pub const PROTOCOL: Protocol = Protocol {
    name: "multi-paxos",
    summary: "a replicated store: a majority agrees on each operation, which is then appended to a blockchain",
    consistency: Consistency::Consensus,
    message_types: PaxosMessage::kinds,
    server: &|setup| Box::new(PaxosServer::new(&setup, Proof::Hashes)),
};
