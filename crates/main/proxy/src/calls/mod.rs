//! Finds the calls in TCP connections, and gives the requests of one kind the same name.
//!
//! The side that connects is the caller. HTTP/1, redis and PostgreSQL are recognized by their first request, on any
//! port. Other requests are named by their position. Scripts contain these names, so they must stay as they are.
//!
//! Deliberately missing: reassembly. A request is named by its first packet, at which a fault must be decided. For the
//! same reason, the next data of the callee counts as the reply to all requests that wait.

mod http;
mod name;
mod postgres;
mod redis;
mod sql;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use splitbrain_core::base::{Span, Time};
use splitbrain_core::ip::Segment;

pub use name::{CallName, CallPurpose, ReplyKind};
use postgres::PostgresSession;

/// Later requests of an unknown protocol share one name.
const MAX_POSITION: u32 = 12;
/// The most requests of a connection that wait for a reply.
const MAX_WAITING: usize = 16;
/// The parts of a long reply follow each other within a round trip, which takes 2 ms by default.
const MIN_PUSH_INTERVAL: Span = Span::milliseconds(3);

/// The beginning of a request or of a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallEvent {
    /// The call.
    pub name: CallName,
    /// `None` for the request.
    pub reply: Option<ReplyKind>,
}

/// Follows the calls of all connections.
#[derive(Debug, Default)]
pub struct CallTracker {
    /// By the addresses of the caller and the callee. A new connection replaces an old one.
    connections: BTreeMap<(SocketAddr, SocketAddr), Conversation>,
}

#[derive(Debug, Default)]
struct Conversation {
    protocol: WireProtocol,
    from_caller: SentBytes,
    from_callee: SentBytes,
    waiting: Vec<CallName>,
    position: u32,
    last_request_at: Time,
    last_reply_at: Time,
}

#[derive(Debug, Default)]
enum WireProtocol {
    #[default]
    Undetected,
    Http,
    Redis,
    Postgres(Box<PostgresSession>),
    /// A protocol whose requests are lines that begin with a word, such as those of memcached and NATS.
    Lines,
    Unknown,
}

/// The sequence number after the data that one side has sent.
#[derive(Debug, Default)]
struct SentBytes(Option<u32>);

impl CallTracker {
    /// Notes a segment when it is sent. Returns the request or the replies that begin in it.
    pub fn note_sent(&mut self, segment: &Segment<'_>, now: Time) -> Vec<CallEvent> {
        let (from, to) = segment.ends();
        if segment.is_initial_syn() {
            self.connections.remove(&(to, from));
            self.connections.insert((from, to), Conversation::default());
        }
        if let Some(conversation) = self.connections.get_mut(&(from, to))
            && let Some(data) = conversation.from_caller.new_data(segment)
        {
            return Vec::from_iter(conversation.request(data, to.port(), now));
        }
        if let Some(conversation) = self.connections.get_mut(&(to, from))
            && let Some(data) = conversation.from_callee.new_data(segment)
        {
            let pushed = conversation.push(from.port(), now);
            let replies = conversation.replies(data);
            return if replies.is_empty() { Vec::from_iter(pushed) } else { replies };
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

impl WireProtocol {
    fn of(first_request: &[u8]) -> Self {
        if http::request(first_request).is_some() {
            Self::Http
        } else if redis::request(first_request).is_some() {
            Self::Redis
        } else if postgres::is_startup(first_request) {
            Self::Postgres(Box::default())
        } else if first_word(first_request).is_some() {
            Self::Lines
        } else {
            Self::Unknown
        }
    }
}

impl Conversation {
    fn request(&mut self, data: &[u8], port: u16, now: Time) -> Option<CallEvent> {
        if matches!(self.protocol, WireProtocol::Undetected) {
            self.protocol = WireProtocol::of(data);
        }
        let name = match &mut self.protocol {
            WireProtocol::Http => http::request(data),
            WireProtocol::Redis => redis::request(data),
            WireProtocol::Postgres(session) => session.request(data),
            WireProtocol::Lines => first_word(data).or_else(|| self.by_position(port, now)),
            WireProtocol::Undetected | WireProtocol::Unknown => self.by_position(port, now),
        }?;
        self.last_request_at = now;
        if self.waiting.len() == MAX_WAITING {
            self.waiting.remove(0);
        }
        self.waiting.push(name.clone());
        Some(CallEvent { name, reply: None })
    }

    /// What the caller sends at one instant, without a reply in between, is one request.
    fn by_position(&mut self, port: u16, now: Time) -> Option<CallName> {
        if !self.waiting.is_empty() && now == self.last_request_at {
            return None;
        }
        self.position = MAX_POSITION.min(self.position + 1);
        let or_later = if self.position == MAX_POSITION { "+" } else { "" };
        let text = format!("request {}{or_later} on port {port}", self.position);
        Some(CallName { is_position: true, ..CallName::new(&text, CallPurpose::Write) })
    }

    /// Notes data of the callee, and names it if it neither answers a request nor continues a reply.
    fn push(&mut self, port: u16, now: Time) -> Option<CallEvent> {
        let previous = std::mem::replace(&mut self.last_reply_at, now);
        // Apart from notifications, PostgreSQL only announces its shutdown.
        if !self.waiting.is_empty()
            || now < previous + MIN_PUSH_INTERVAL
            || matches!(self.protocol, WireProtocol::Postgres(_))
        {
            return None;
        }
        let name = CallName::new(&format!("push on port {port}"), CallPurpose::Write);
        Some(CallEvent { name, reply: Some(ReplyKind::Data) })
    }

    fn replies(&mut self, data: &[u8]) -> Vec<CallEvent> {
        let (pushed, switches_protocol) = match &self.protocol {
            WireProtocol::Http => (None, http::is_upgrade(data)),
            WireProtocol::Redis => (redis::pushed(data), false),
            WireProtocol::Postgres(session) => (postgres::pushed(data), session.begins_encryption(data)),
            WireProtocol::Undetected | WireProtocol::Lines | WireProtocol::Unknown => (None, false),
        };
        if let Some(name) = pushed {
            return vec![CallEvent { name, reply: Some(ReplyKind::Data) }];
        }
        let reply = match &mut self.protocol {
            WireProtocol::Http => http::reply(data),
            WireProtocol::Redis => Some(redis::reply(data)),
            WireProtocol::Postgres(session) => session.reply(data),
            WireProtocol::Undetected | WireProtocol::Lines | WireProtocol::Unknown => Some(ReplyKind::Data),
        };
        if switches_protocol {
            self.protocol = WireProtocol::Unknown;
        }
        if reply.is_none() {
            return Vec::new();
        }
        self.waiting.drain(..).map(|name| CallEvent { name, reply }).collect()
    }
}

/// Names a line of text by its first word.
fn first_word(data: &[u8]) -> Option<CallName> {
    let end = data.iter().position(|byte| *byte == b'\n')?;
    let line = str::from_utf8(&data[..end]).ok()?;
    let word = line.split_whitespace().next()?;
    let is_word = word.chars().all(|character| character.is_ascii_alphabetic() || "-_".contains(character));
    // HTTP/2 begins with this line, and is binary afterwards.
    (is_word && !line.starts_with("PRI * HTTP/2")).then(|| CallName::new(word, CallPurpose::Write))
}
