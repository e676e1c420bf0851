//! The limits of servers and clients in real time: sizes, counts and timeouts.

use splitbrain_core::base::{Span, limits};

/// The longest frame of a node that has not introduced itself yet, in bytes.
pub const FIRST_FRAME_BYTES: usize = 8 * 1024;
/// The longest frame of a client, in bytes. It holds one operation, with its key and value.
pub const REQUEST_FRAME_BYTES: usize = 1024 * 1024;
/// The longest frame of a server, in bytes. It holds a piece of the server's state, which exceeds
/// [`limits::CHUNK_BYTES`] if a single value does.
pub const PEER_FRAME_BYTES: usize = limits::LINE_BYTES;
/// The time within which a new connection has to introduce itself, including its key exchange.
pub const INTRODUCTION_LIMIT: Span = Span::seconds(5);
/// The number of connections that may wait for an introduction. One more closes the oldest of them.
pub const UNKNOWN_CONNECTIONS: usize = 256;
/// The number of handshakes that one process has in progress with each server. Far more would exceed
/// [`UNKNOWN_CONNECTIONS`] or [`INTRODUCTION_LIMIT`], and be repeated without end.
pub const HANDSHAKES: usize = 32;
/// The number of clients that may be connected to a server.
pub const CLIENTS: usize = 4096;
/// The size of a node's inbox, in bytes, for all connections together. A full inbox stops all reads.
pub const INBOX_BYTES: usize = 8 * 1024 * 1024;
/// The number of outputs after which a server executes them, even if more messages wait.
pub const OUTPUTS_IN_A_TURN: usize = 1024;
/// The size of the buffer for reads from a connection, in bytes.
pub const READ_BYTES: usize = 64 * 1024;
/// The size of the unsent answers to a client, in bytes, beyond which the server reads no more requests from it.
pub const BACKLOG_BYTES: usize = 1024 * 1024;
/// The size of the unsent frames of a connection, in bytes, beyond which the connection is closed. The frames are lost,
/// as on any network.
pub const OUTBOUND_BYTES: usize = 64 * 1024 * 1024;
/// The timeout of one attempt to connect.
pub const CONNECT_LIMIT: Span = Span::seconds(2);
/// The first pause between two attempts to connect; each later one is twice as long.
pub const FIRST_PAUSE: Span = Span::milliseconds(20);
/// The longest pause between two attempts to connect.
pub const LONGEST_PAUSE: Span = Span::milliseconds(500);
/// The duration after which a connection counts as good: when it ends, the next attempt to connect follows at once.
pub const STABLE_CONNECTION_TIME: Span = Span::seconds(2);
/// The interval at which a node checks its connections. A server sends a keepalive over those on which it has sent
/// nothing since the last check.
pub const CONNECTION_CHECK_INTERVAL: Span = Span::seconds(1);
/// The number of checks in a row without any received data after which a connection is closed. Even a busy machine does
/// not delay a server for so long.
pub const SILENT_CHECKS: u32 = 5;
/// The number of different refusals that are remembered, so that each is printed only once.
pub const REFUSALS: usize = 100;
/// The time for which no refusals are printed after more than [`REFUSALS`] different ones.
pub const REFUSAL_PAUSE: Span = Span::seconds(600);
/// The shortest secret, in bytes. One recorded key exchange lets an attacker test guesses offline.
pub const MIN_SECRET_BYTES: usize = 32;
/// The largest secret file, in bytes.
pub const MAX_SECRET_BYTES: usize = 4096;
/// The number of console commands that may wait for the node.
pub const COMMANDS: usize = 1024;

/// Returns the interval at which a client prints what an operation waits for. It grows with the delay of messages:
/// max(2 s, 8 × delay).
#[must_use]
pub fn remark_after(delay: Span) -> Span {
    Span::seconds(2).max(delay.times(8))
}

/// The time limit that the client's machine gets for an operation. In real time an operation waits until it is
/// answered.
pub const OPERATION_LIMIT: Span = limits::TIME_OF_A_RUN;
/// The interval at which servers under gossip compare their stores.
pub const GOSSIP_EXCHANGE: Span = Span::seconds(1);
