//! The hosts of a program that uses TCP or UDP, and does not know the node protocol.
//!
//! In virtual time its supervisor sends packets as messages (`../process_host.rs`). In real time it has a network device, whose
//! packets the master reads and writes: `device.rs` gets the device from the node's guard, and `device_host.rs` is the
//! host. `addresses.rs` writes the hosts file of all nodes.

mod addresses;
mod device;
mod device_host;
mod offload;

pub use addresses::HostsFile;
pub use device::StartedNode;
pub use device_host::NetworkedHost;
