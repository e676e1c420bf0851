//! The network: one switch that every message between nodes passes through.
//!
//! - Which faults does a link have, and how is one added? `fault/mod.rs` lists them.
//! - Why was a message lost, held or late? `message.rs` decides that: in [`Switch::send`] when a message is sent, and
//!   in [`Switch::arrive`] when it reaches the end of its link.
//! - Is a link cut one way? See [`Switch::is_cut_one_way`]. Every fault is set for one direction.
//! - Which links does `partition` cut? `partition.rs` computes them.
//! - Which packets does `reset` send? `open_connections.rs` builds them.
//! - Who has a port under `network=localhost`? See `port_table.rs`. `orphans.rs` closes the connections of dead nodes.
//! - Why is there a warning that a fault did nothing? `registry.rs` counts the effects of each command's faults.
//!
//! Deliberately missing: the queues of messages in flight and held, and which nodes are alive. They belong to the
//! [cluster](splitbrain_orchestrator).

mod faults;
mod link;
mod message;
mod open_connections;
mod orphans;
mod partition;
mod port_table;
mod registry;
mod switch;

pub use link::{LinkEnds, both_ways, is_between_clients};
pub use message::{Arrival, ArrivalResult, HoldBypass, SendKind, SendResult, SentMessage, Transit};
pub use open_connections::{InjectedReset, OpenConnections};
pub use orphans::{MachineAnswer, OrphanedConnections};
pub use partition::Partition;
pub use port_table::PortTable;
pub use registry::FaultId;
pub use switch::Switch;
