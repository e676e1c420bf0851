//! An eventually consistent store: every server takes writes, and servers converge when they are connected.
//!
//! A client sends a put to one server, which gives it a [`Stamp`]: the server's Lamport clock (which is first raised to
//! the client's, so that a session's writes are ordered), the server, and its incarnation. The server answers, and
//! sends the write once to every other server. Those do not forward it. Of two writes of a key the one with the greater
//! stamp wins, on every server. A get is answered only by a server that has the writes which the session depends on.
//! This gives read-your-writes and monotonic reads for each key (Terry et al. 1994, "Session Guarantees for Weakly
//! Consistent Replicated Data", sections 3 and 4.1).
//!
//! `stabilize` makes the stores of a connected component equal. The master, which owns the links, gives every server
//! its parent and children in a tree. The stores are merged on the way up (`stabilization.rs`), and the result is sent
//! down.
//!
//! Each server has a chain of its own: the writes that won there, in the order in which they were applied.
//!
//! A write that wins is persisted (`record.rs`) before its client is answered. The other servers are sent the write
//! before it is durable. If its server then loses the write in a crash, the others hold a write that no client was
//! promised. Its stamp is never issued again, because each incarnation has a number of its own in its stamps.
//!
//! # Deliberately missing
//! Background anti-entropy in scripts (standalone servers have `reconciliation.rs`), deletion
//! (a store only grows), and `cas`, which needs consensus.

mod key_index;
mod messages;
pub mod reconciliation;
mod record;
mod replica;
mod server;
mod stabilization;

pub use messages::{GossipMessage, GossipWrite};
pub(crate) use record::GossipRecord;
pub use replica::Replica;
pub use server::{GossipBug, GossipServer};

use splitbrain_core::machine::Message as _;

use crate::{Consistency, Protocol};

/// The entry of gossip in the list of protocols.
pub const PROTOCOL: Protocol = Protocol {
    name: "gossip",
    summary: "an eventually consistent store: every server accepts writes, and connected servers converge",
    consistency: Consistency::Eventual,
    message_types: GossipMessage::kinds,
    server: &|setup| Box::new(GossipServer::new(&setup)),
};

#[cfg(doc)]
use splitbrain_core::wire::Stamp;
