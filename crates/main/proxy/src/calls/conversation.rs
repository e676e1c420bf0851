//! Pairs the requests of one connection with their replies.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;

use splitbrain_core::base::{Span, Time};

use super::framing::{Answers, ReplyPacket, RequestPacket};
use super::http::{self, HttpSession};
use super::name::{CallName, CallPurpose, NamedRequest, ReplyKind};
use super::postgres::{self, PostgresSession};
use super::redis::{self, RedisSession};

/// Later requests of an unknown protocol share one name.
const MAX_POSITION: u32 = 12;
/// The most requests that wait for a reply in a known protocol, and in another, where many may never get one.
const MAX_PIPELINED: usize = 100_000;
const MAX_UNFRAMED: usize = 16;
/// Without framing, the parts of a long reply are those that follow each other within a round trip of 2 ms.
const MIN_PUSH_INTERVAL: Span = Span::milliseconds(3);

/// A request, or its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallEvent {
    /// The call.
    pub name: CallName,
    /// `None` for the request.
    pub reply: Option<ReplyKind>,
    /// A request and its reply have the same ID, which no other call of the run has.
    pub id: u64,
    /// The beginning of the request with its values, on one line.
    pub request: Arc<str>,
    /// Whether the caller would take an HTTP response that arrives now for the reply to this request.
    pub expects_http_response: bool,
    /// For a reply, how many bytes of its packet leave it incomplete.
    pub truncated_length: usize,
}

/// The calls of one connection.
#[derive(Debug, Default)]
pub(super) struct Conversation {
    /// The port of the callee.
    port: u16,
    protocol: WireProtocol,
    waiting: VecDeque<WaitingCall>,
    /// Whether the caller's last packet belongs to the last of these.
    is_last_call_current: bool,
    position: u32,
    last_request_at: Time,
    last_reply_at: Time,
}

#[derive(Debug)]
struct WaitingCall {
    request: CallEvent,
    /// The numbers of its replies.
    replies: RangeInclusive<u64>,
    /// The kind of the first of them.
    kind: ReplyKind,
}

#[derive(Debug, Default)]
enum WireProtocol {
    #[default]
    Undetected,
    Http(Box<HttpSession>),
    Redis(Box<RedisSession>),
    Postgres(Box<PostgresSession>),
    /// A protocol whose requests are lines that begin with a word, such as those of memcached and NATS.
    Lines,
    Unknown,
}

impl CallEvent {
    fn of_request(NamedRequest { name, text }: NamedRequest, id: u64) -> Self {
        Self { name, reply: None, id, request: text, expects_http_response: false, truncated_length: 0 }
    }
}

impl WireProtocol {
    fn of(first_request: &[u8]) -> Self {
        if http::request(first_request).is_some() {
            Self::Http(Box::default())
        } else if redis::begins_with_array(first_request) {
            Self::Redis(Box::default())
        } else if postgres::is_startup(first_request) {
            Self::Postgres(Box::default())
        } else if first_word(first_request).is_some() {
            Self::Lines
        } else {
            Self::Unknown
        }
    }

    /// Returns whether the caller has sent only a part of its last request.
    fn is_within_request(&self) -> bool {
        match self {
            Self::Http(session) => session.is_within_request(),
            Self::Redis(session) => session.is_within_request(),
            Self::Postgres(session) => session.is_within_request(),
            Self::Undetected | Self::Lines | Self::Unknown => false,
        }
    }

    fn max_waiting(&self) -> usize {
        match self {
            Self::Http(_) | Self::Redis(_) | Self::Postgres(_) => MAX_PIPELINED,
            Self::Undetected | Self::Lines | Self::Unknown => MAX_UNFRAMED,
        }
    }
}

/// Requests.
impl Conversation {
    pub fn new(port: u16) -> Self {
        Self { port, ..Self::default() }
    }

    /// Notes data of the caller. A request that begins in it gets this ID.
    pub fn request(&mut self, data: &[u8], id: u64, now: Time) -> Option<CallEvent> {
        match self.read_request(data, now) {
            RequestPacket::Begins(request, replies) => {
                self.last_request_at = now;
                return Some(self.begin_call(request, replies, id));
            }
            RequestPacket::Continues(last) => {
                if let Some(call) = self.waiting.back_mut()
                    && self.is_last_call_current
                {
                    call.replies = *call.replies.start()..=last;
                }
            }
            RequestPacket::Unnamed => self.is_last_call_current = false,
        }
        None
    }

    fn read_request(&mut self, data: &[u8], now: Time) -> RequestPacket {
        if matches!(self.protocol, WireProtocol::Undetected) {
            self.protocol = WireProtocol::of(data);
        }
        // The lines so far were inline commands. While one waits for its reply, this could be its payload instead.
        if matches!(self.protocol, WireProtocol::Lines) && self.waiting.is_empty() && redis::begins_with_array(data) {
            self.protocol = WireProtocol::Redis(Box::default());
        }
        let request = match &mut self.protocol {
            WireProtocol::Http(session) => return session.request(data),
            WireProtocol::Redis(session) => return session.request(data),
            WireProtocol::Postgres(session) => return session.request(data),
            WireProtocol::Lines => first_word(data).or_else(|| self.by_position(data, now)),
            WireProtocol::Undetected | WireProtocol::Unknown => self.by_position(data, now),
        };
        request.map_or(RequestPacket::Unnamed, |request| RequestPacket::Begins(request, 0..=0))
    }

    fn begin_call(&mut self, request: NamedRequest, replies: RangeInclusive<u64>, id: u64) -> CallEvent {
        let expects_http_response = matches!(self.protocol, WireProtocol::Http(_)) && self.waiting.is_empty();
        let request = CallEvent { expects_http_response, ..CallEvent::of_request(request, id) };
        if self.waiting.len() >= self.protocol.max_waiting() {
            self.waiting.pop_front();
        }
        self.waiting.push_back(WaitingCall { request: request.clone(), replies, kind: ReplyKind::Data });
        self.is_last_call_current = true;
        request
    }

    /// What the caller sends at one instant, without a reply in between, is one request.
    fn by_position(&mut self, data: &[u8], now: Time) -> Option<NamedRequest> {
        if !self.waiting.is_empty() && now == self.last_request_at {
            return None;
        }
        self.position = MAX_POSITION.min(self.position + 1);
        let or_later = if self.position == MAX_POSITION { "+" } else { "" };
        let name = CallName::of_position(&format!("request {}{or_later} on port {}", self.position, self.port));
        Some(NamedRequest::new(name, data))
    }
}

/// Replies.
impl Conversation {
    /// Notes data of the callee. A push that begins in it gets this ID.
    pub fn replies(&mut self, data: &[u8], id: u64, now: Time) -> Vec<CallEvent> {
        let packet = self.read_reply(data);
        let pushed = packet.pushed.clone().or_else(|| self.unrequested(&packet, now));
        self.last_reply_at = now;
        let mut events = Vec::new();
        if let Some(name) = pushed {
            let push = CallEvent::of_request(NamedRequest::new(name, data), id);
            events.push(CallEvent { reply: Some(ReplyKind::Data), ..push });
        }
        self.note_kinds(&packet.kinds);
        // Without counted replies, the packet of a push is taken to have nothing else.
        if events.is_empty() || matches!(packet.answers, Answers::UpTo(_)) {
            events.extend(self.take_answered(packet.answers));
        }
        if packet.switches_protocol {
            self.protocol = WireProtocol::Unknown;
        }
        if packet.opens_tunnel {
            *self = Self { last_reply_at: now, ..Self::new(self.port) };
        }
        // A longer part of a shared packet could contain a whole reply.
        let truncated_length = if events.len() > 1 { 1 } else { packet.truncated_length };
        for event in &mut events {
            event.truncated_length = truncated_length;
        }
        events
    }

    fn read_reply(&mut self, data: &[u8]) -> ReplyPacket {
        match &mut self.protocol {
            WireProtocol::Http(session) => session.reply(data),
            WireProtocol::Redis(session) => session.reply(data),
            WireProtocol::Postgres(session) => session.reply(data),
            WireProtocol::Undetected | WireProtocol::Lines | WireProtocol::Unknown => ReplyPacket {
                answers: Answers::All(ReplyKind::Data),
                truncated_length: data.len() / 2,
                ..ReplyPacket::default()
            },
        }
    }

    /// Names data that neither answers a request nor continues a reply.
    fn unrequested(&self, packet: &ReplyPacket, now: Time) -> Option<CallName> {
        // Apart from notifications, PostgreSQL only announces its shutdown.
        let may_push = !matches!(self.protocol, WireProtocol::Postgres(_));
        let is_continuation = packet.continues_message || now < self.last_reply_at + MIN_PUSH_INTERVAL;
        let is_push = may_push && self.waiting.is_empty() && !is_continuation;
        is_push.then(|| CallName::of_position(&format!("push on port {}", self.port)))
    }

    fn note_kinds(&mut self, kinds: &[(u64, ReplyKind)]) {
        let Some(&(last, _)) = kinds.last() else { return };
        let Some(&(first, _)) = kinds.first() else { return };
        let begin = self.waiting.partition_point(|call| *call.replies.start() < first);
        for call in self.waiting.range_mut(begin..).take_while(|call| *call.replies.start() <= last) {
            if let Ok(index) = kinds.binary_search_by_key(call.replies.start(), |(number, _)| *number) {
                call.kind = kinds[index].1;
            }
        }
    }

    fn take_answered(&mut self, answers: Answers) -> Vec<CallEvent> {
        let is_last_incomplete = self.is_last_call_current && self.protocol.is_within_request();
        let complete = self.waiting.len().saturating_sub(usize::from(is_last_incomplete));
        let count = match answers {
            Answers::Nothing => 0,
            Answers::UpTo(last) => self.waiting.partition_point(|call| *call.replies.end() <= last),
            Answers::All(_) => complete,
        };
        if count == self.waiting.len() {
            self.is_last_call_current = false;
        }
        let reply_of = |call: WaitingCall| {
            let kind = if let Answers::All(kind) = answers { kind } else { call.kind };
            CallEvent { reply: Some(kind), ..call.request }
        };
        // An HTTP server may refuse a request before its end. It has not executed that, so this is no reply.
        let executed = if matches!(self.protocol, WireProtocol::Http(_)) { complete } else { count };
        self.waiting.drain(..count).take(executed).map(reply_of).collect()
    }
}

/// Names a line of text by its first word.
fn first_word(data: &[u8]) -> Option<NamedRequest> {
    let end = data.iter().position(|byte| *byte == b'\n')?;
    let line = str::from_utf8(&data[..end]).ok()?;
    let word = line.split_whitespace().next()?;
    let is_word = word.chars().all(|character| character.is_ascii_alphabetic() || "-_".contains(character));
    // HTTP/2 begins with this line, and is binary afterwards.
    let is_request = is_word && !line.starts_with("PRI * HTTP/2");
    is_request.then(|| NamedRequest::new(CallName::new(word, CallPurpose::Write), line.as_bytes()))
}
