//! The TCP and UDP sockets of one node, with the results, errors and timers of Linux.
//!
//! A [`Stack`] is a state machine. It makes no syscall and reads no clock: socket calls, packets and
//! the time go in, and packets and wakeups come out. No call blocks. Where Linux would wait, the call
//! fails with `EAGAIN`, and the caller repeats it after a wakeup.
//!
//! This is not built on `smoltcp`, which has neither Linux's timers (200 ms to 120 s, keepalive counts,
//! 60 s of `TIME_WAIT`), nor recovery from several losses in a window, nor the states that a program
//! sees through the socket calls.
//!
//! # Differences from Linux
//! The manual lists those that programs are likely to notice. These are the others:
//!
//! - `SO_TIMESTAMPING`, `SO_ZEROCOPY`, `SO_MAX_PACING_RATE`, `TCP_INQ` and `IP_MINTTL` are among the options that fail.
//! - `TCP_CONGESTION` accepts only `bbr`.
//! - In the supervisor, closing an epoll fd ends another thread's wait on it, and `EPOLLEXCLUSIVE` wakes every epoll
//!   instance. `recvmmsg` honors its timeout while it waits.
//!
//! `tests/supervisor/socket_sequences.c` compares random sequences of calls with the kernel's loopback interface. It
//! leaves out five quirks of Linux:
//!
//! - Newer kernels do not let a closed socket change between listening and connecting.
//! - A disconnected UDP socket remembers its IPv6 peer.
//! - A bound socket remembers `SO_REUSEADDR` or `SO_REUSEPORT` after the option is cleared.
//! - Older kernels let a socket join a listener with `SO_REUSEPORT`, although a socket without that option has the port.
//! - A TCP socket reports its peer's hop limit as its own multicast hop limit.
//!
//! Deliberately missing: raw sockets, SCTP, MPTCP, TCP Fast Open, ECN, IP options, fragmentation (a
//! datagram travels whole), and the autotuning of buffers.
//!
//! # Files, in reading order
//! | file | job |
//! |---|---|
//! | `stack.rs`, `socket.rs`, `id_map.rs` | the state |
//! | `calls.rs` | the socket calls that both protocols have |
//! | `driver.rs` | moves packets, and fires timers |
//! | `backlog.rs` | the packets that have waited for a paused node |
//! | `ports.rs`, `routes.rs` | `bind`, which socket gets a packet, and which address sends one |
//! | `localhost.rs` | the sockets of other nodes, if all share one machine |
//! | `stream.rs`, `listener.rs` | the calls on TCP sockets |
//! | `forecast.rs` | what the next reads and writes on a TCP socket will return |
//! | `tcp/` | the protocol: one connection, without its socket |
//! | `datagram.rs`, `multicast.rs`, `ancillary.rs` | UDP |
//! | `options.rs`, `sockopt.rs` | the table of socket options, and the calls that use it |
//! | `packet.rs`, `wire.rs`, `sockaddr.rs` | packets and addresses, and their bytes |

#![cfg(target_os = "linux")]

mod ancillary;
mod backlog;
mod calls;
mod datagram;
mod driver;
mod forecast;
mod id_map;
mod listener;
mod localhost;
mod message;
mod multicast;
mod options;
mod packet;
mod ports;
mod routes;
mod sockaddr;
mod socket;
mod sockopt;
mod stack;
mod stream;
mod tcp;
#[cfg(test)]
mod tests;
mod time;
mod wire;

pub use calls::{Queue, SocketSummary};
pub use forecast::Forecast;
pub use id_map::IdMap;
pub use message::{ReadRequest, ReadResult, WriteRequest};
pub use options::{CORE_BUFFER_BYTES, Direction, OptionValue};
pub use packet::{Hop, OutgoingPacket};
pub use routes::{ETHERNET_MTU, LOOPBACK_MTU};
pub use sockaddr::{Family, sockaddr_of};
pub use socket::{SocketId, SocketProtocol};
pub use stack::{Stack, Wakeup};
pub use tcp::TcpState;
pub use time::{MICROSECOND, MILLISECOND, Nanoseconds, SECOND};
