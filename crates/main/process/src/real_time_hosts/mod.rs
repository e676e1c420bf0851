//! The hosts of programs that run in real time. They take no steps, so their runs do not repeat.
//!
//! - `maelstrom_host.rs` exchanges lines with a Maelstrom program.
//! - `device_host.rs` exchanges packets with a TCP or UDP program through its TUN device. `device.rs` gets that from
//!   the node's guard, and `offload.rs` splits its large packets.
//!
//! The choice of real time is made elsewhere: in `../starting.rs` for the former, and in `../process/sockets.rs` for
//! the latter.

mod device;
mod device_host;
mod go_flags;
mod maelstrom_host;
mod offload;

pub use device::StartedNode;
pub use device_host::DeviceHost;
pub use maelstrom_host::MaelstromHost;
