//! Runs standalone servers and clients: the built-in state machines over TCP, in real time, one per process. It leaves
//! out the simulator, on which it does not depend, and the consoles, which are in [`console`](crate::console).
//!
//! `server 1` and `client 1` are such processes; docs/start/first-cluster.md shows them in use.
//!
//! # How it runs the machines
//!
//! All decisions are made by a [machine](splitbrain_core::machine): its inputs are messages and due timers, and its outputs are
//! messages, timers and records for its log. In a simulation, the master takes the inputs from one
//! event queue with virtual time. Here they come from sockets and from a clock, and the outputs go to sockets, timers
//! and a log file that is synced.
//!
//! # A `put`, from the typed line to its response
//!
//! 1. splitbrain-console reads the line. The console parses it with the table of
//!    commands that scripts use, and gives the operation to the client.
//! 2. [`client`] gives the operation to the machine of the client's session, which returns a request to the
//!    leader. `peers.rs` encodes the request as a frame (`frame.rs`), and `connection.rs` writes it to the socket.
//! 3. [`server`] gives the request to the machine of its protocol, and [`engine`] executes the outputs: records are
//!    synced, then messages are sent. The machine responds when a majority of the servers has the operation.
//! 4. The response returns the same way, and `console/terminal.rs` prints it above the line that is being typed.
//!
//! Before that, the cluster has to be [bootstrapped](founding), and each connection begins with a handshake
//! (`handshake.rs`). If the nodes have a [secret], a key exchange (`key_exchange.rs`) comes first, and everything after
//! it is encrypted (`cipher.rs`).
//!
//! # Guarantees
//!
//! 1. A message is sent only after every record on which it depends is on disk, as in the simulator.
//! 2. No received data crashes a server. A frame that a correct node would not send closes its connection, and changes
//!    nothing else.
//! 3. All data that is kept for other nodes is [bounded](bounds).
//! 4. With a secret, the server or client sees no frame of a node that lacks the secret.
//!
//! The clock, random numbers and signals enter through one file, `system.rs`. Only the Noise library takes its own random
//! numbers, for keys.
//!
//! # Not implemented
//!
//! Permissions: a program that has the secret can act as any client or server. Without a secret, so can any program
//! that reaches a server's port; by default servers listen only on this machine. Membership changes are not implemented
//! either.

pub mod bounds;
mod cipher;
pub mod client;
pub mod cluster;
mod connection;
mod dialing;
pub mod engine;
pub mod folder;
pub mod founding;
mod frame;
mod handshake;
mod key_exchange;
pub mod members;
mod message_log;
mod nomination;
pub mod options;
mod outbound;
mod peers;
pub mod recording;
mod refusal_log;
pub mod secret;
pub mod server;
pub mod system;
mod timer_queue;
