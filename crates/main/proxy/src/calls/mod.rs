//! Finds the calls in TCP connections, and gives the requests of one kind the same name.
//!
//! The side that connects is the caller. HTTP/1, redis and PostgreSQL are recognized by their first request, on any
//! port. Other requests are named by their position. Scripts contain these names, so they must stay as they are.
//!
//! A request is named by its first packet, at which a fault must be decided. Its reply counts only in the packet that
//! proves, by the protocol's framing, that the callee has executed all of it.
//!
//! Deliberately missing: the framing of other protocols. There, the callee's next data answers all requests that wait.

mod conversation;
mod framing;
mod http;
mod name;
mod postgres;
mod redis;
mod redis_command;
mod redis_inline;
mod resp;
mod sql;
mod sql_literals;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use splitbrain_core::base::Time;
use splitbrain_core::ip::Segment;

pub use conversation::CallEvent;
use conversation::Conversation;
pub use name::{CallName, CallPurpose, ReplyKind};

/// Follows the calls of all connections.
#[derive(Debug, Default)]
pub struct CallTracker {
    /// By the addresses of the caller and the callee. A new connection replaces an old one.
    connections: BTreeMap<(SocketAddr, SocketAddr), Connection>,
    /// Counts the segments. At most one call begins in each.
    segments: u64,
}

#[derive(Debug)]
struct Connection {
    from_caller: SentBytes,
    from_callee: SentBytes,
    conversation: Conversation,
}

/// The sequence number after the data that one side has sent.
#[derive(Debug, Default)]
struct SentBytes(Option<u32>);

impl CallTracker {
    /// Notes a segment when it is sent. Returns the request that begins in it, or the replies that count in it.
    pub fn note_sent(&mut self, segment: &Segment<'_>, now: Time) -> Vec<CallEvent> {
        let (from, to) = segment.ends();
        self.segments += 1;
        if segment.is_initial_syn() {
            let conversation = Conversation::new(to.port());
            let connection = Connection { from_caller: SentBytes(None), from_callee: SentBytes(None), conversation };
            self.connections.remove(&(to, from));
            self.connections.insert((from, to), connection);
        }
        if let Some(connection) = self.connections.get_mut(&(from, to))
            && let Some(data) = connection.from_caller.new_data(segment)
        {
            return Vec::from_iter(connection.conversation.request(data, self.segments, now));
        }
        if let Some(connection) = self.connections.get_mut(&(to, from))
            && let Some(data) = connection.from_callee.new_data(segment)
        {
            return connection.conversation.replies(data, self.segments, now);
        }
        Vec::new()
    }
}

impl SentBytes {
    /// Returns the part of a segment's data that is no retransmission, if there is one.
    fn new_data<'s>(&mut self, segment: &Segment<'s>) -> Option<&'s [u8]> {
        let repeated = self.0.map_or(0, |end| end.wrapping_sub(segment.number).cast_signed().max(0));
        let data = segment.data.get(repeated as usize..).filter(|data| !data.is_empty())?;
        self.0 = Some(segment.end());
        Some(data)
    }
}
