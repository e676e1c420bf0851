//! The proxy: every message between two nodes passes through it, and it injects the faults of the network.
//!
//! A [`Proxy`] has one link for each direction between two nodes. A link can be cut, and it can drop, hold, lose,
//! duplicate, reorder, throttle and delay messages. [`splitbrain_core::fault`] defines these faults.
//!
//! The proxy only decides. Its caller keeps the messages, and asks twice about each:
//!
//! 1. When a node sends the message, [`Proxy::send`] says whether it is lost or held, or else when it arrives.
//! 2. At that time, [`Proxy::arrive`] says whether a newer hold stops it. If the [epoch](Proxy::epoch) of its link has
//!    changed, the link was cut in between, and the message is lost.
//!
//! The proxy does no I/O and reads no clock. Each fault has its own random numbers for each link and message type. So
//! a seed determines all decisions, and removing one fault from a script does not reshuffle the others.
//!
//! | File | Contents |
//! |---|---|
//! | `proxy.rs` | Sets, clears and reads the faults of all links. |
//! | `message.rs` | Decides whether a message is lost, held, delayed or duplicated. |
//! | `link.rs`, `faults.rs` | One direction of a link, and the index of its faults. |
//! | `registry.rs` | Counts the effects of faults, for the warning that one had none. |
//! | `partition.rs` | Computes the links that each shape of partition cuts. |
//! | `open_connections.rs` | Tracks TCP sequence numbers, and builds the packets of `reset`. |
//! | `calls` | Finds and names the requests and replies in TCP connections. |
//! | `port_table.rs`, `orphans.rs` | The shared ports of `network=localhost`, and the connections of its dead nodes. |
//!
//! Deliberately missing: the queues of messages in flight and held, and which nodes are alive. They belong to the
//! orchestrator.

mod calls;
mod faults;
mod link;
mod message;
mod open_connections;
mod orphans;
mod partition;
mod port_table;
mod proxy;
mod registry;

pub use calls::{CallEvent, CallName, CallPurpose, CallTracker, ReplyKind};
pub use link::{LinkEnds, both_ways, is_between_clients};
pub use message::{Arrival, ArrivalResult, HoldBypass, SendKind, SendResult, SentMessage, Transit};
pub use open_connections::{InjectedReset, OpenConnections};
pub use orphans::{MachineAnswer, OrphanedConnections};
pub use partition::Partition;
pub use port_table::PortTable;
pub use proxy::Proxy;
pub use registry::FaultId;
