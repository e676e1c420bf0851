//! The TCP protocol (RFC 9293), for one connection. It knows the options of its socket, but not its
//! addresses. Positions in a stream are 64-bit offsets from its first byte; the FIN takes one as well.

mod connection;
mod input;
mod output;
mod receiver;
mod recovery;
mod round_trip;
mod sender;
mod timers;

pub use connection::{TcpConnection, TcpContext, TcpState};
pub use receiver::UrgentByte;
