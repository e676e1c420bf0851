//! The built-in stores (gossip, Multi-Paxos and Raft) and their [`client`] sessions, as state machines, and the [`node`]
//! that connects a machine to its log on disk. It leaves out networks, clocks and faults: the caller supplies every input.
//!
//! [`PROTOCOLS`] lists the protocols, and all other code reads that list.
//!
//! To add a protocol:
//! 1. Write its server in a new directory here: a [`Machine`](splitbrain_core::machine::Machine), with its messages in
//!    `protocol_messages!`. [`gossip`] is the smallest example. [`replicated`] has the log, the client requests and the
//!    reads that consensus protocols share.
//! 2. Describe it in a `const PROTOCOL`, and add that to [`PROTOCOLS`]. Scripts, `compare` and standalone servers then
//!    support it.
//! 3. For a consensus protocol, implement `ProtocolUnderTest`, add the protocol to `invariant_tests.rs` in
//!    splitbrain-explore, and list its messages in `tests/support/consensus/words.rs`. All consensus tests then include it.
//!    For `server restore`, implement `RestorableServer`, and list the server in `node/backup.rs`.

pub mod client;
pub mod gossip;
#[cfg(any(test, feature = "invariants"))]
pub mod invariants;
#[cfg(test)]
mod malformed_message_tests;
mod messages;
pub mod multi_paxos;
pub mod node;
pub mod raft;
pub mod replicated;
mod server_bug;

use std::fmt;

pub use crate::server_bug::{BuggyServer, ServerBug};
use splitbrain_core::machine::{AnyMachine, Setup};
pub use splitbrain_core::wire::control::Consistency;
use splitbrain_core::wire::{Request, Response};

/// A protocol that servers can run.
#[derive(Clone, Copy)]
pub struct Protocol {
    /// The name of the protocol in `protocol NAME`.
    pub name: &'static str,
    /// What the protocol promises, in one sentence.
    pub summary: &'static str,
    /// Whether servers converge or decide by majority.
    pub consistency: Consistency,
    /// Returns the types of the messages between servers, as [`Message::kinds`](splitbrain_core::machine::Message::kinds) does.
    pub message_types: fn() -> &'static [&'static str],
    /// Creates a server.
    pub server: &'static MakeServer,
}

/// A function that creates a server.
pub type MakeServer = dyn Fn(Setup) -> Box<dyn AnyMachine> + Send + Sync;

impl fmt::Debug for Protocol {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Protocol").field(&self.name).finish()
    }
}

/// All protocols. The first is the default.
pub const PROTOCOLS: &[Protocol] = &[gossip::PROTOCOL, multi_paxos::PROTOCOL, raft::PROTOCOL];

impl Protocol {
    /// Returns the types of all messages that nodes send, each once: between servers, from clients, and to clients.
    pub fn all_message_types(&self) -> impl Iterator<Item = &'static str> + use<> {
        let own = (self.message_types)();
        let others = Request::TYPES.iter().chain(Response::TYPES).filter(|kind| !own.contains(kind));
        own.iter().chain(others).copied()
    }

    /// Returns the names of all protocols.
    pub fn names() -> Vec<&'static str> {
        PROTOCOLS.iter().map(|protocol| protocol.name).collect()
    }

    /// Returns the protocol with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        PROTOCOLS.iter().find(|protocol| protocol.name == name)
    }
}
