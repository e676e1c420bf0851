//! Names the requests of PostgreSQL's simple and extended query protocols by their statements.
//!
//! The replies that count are the messages `ReadyForQuery`, because an implicit transaction commits just before one.

use std::collections::BTreeMap;

use splitbrain_core::framing::take_bytes;

use super::framing::{Answers, ReplyPacket, RequestPacket};
use super::name::{CallName, CallPurpose, NamedRequest, ReplyKind, key_template};
use super::sql;
use super::sql_literals::StringSyntax;

/// The first half of the code in a request for encryption or cancellation.
const NEGOTIATION: [u8; 2] = [0x04, 0xd2];
const MAJOR_VERSION: [u8; 2] = [0, 3];

/// What later messages of a connection depend on.
#[derive(Debug, Default)]
pub(super) struct PostgresSession {
    has_started: bool,
    requests: MessageReader,
    replies: MessageReader,
    /// Whether the first `ReadyForQuery` has come, and no replication has begun. Replies are counted only then.
    is_ready: bool,
    /// How many messages of the caller get a `ReadyForQuery`, and how many have got it.
    sync_points: u64,
    ready_count: u64,
    /// Whether a statement follows the last of those messages.
    has_open_statement: bool,
    /// Whether the last message asks for the output so far, without a commit.
    has_flushed: bool,
    is_simple_query: bool,
    /// Whether the callee waits for the rows of `COPY`.
    is_copying: bool,
    /// What the messages since the last counted reply have shown.
    outcome: Option<ReplyKind>,
    string_syntax: StringSyntax,
    prepared: BTreeMap<Vec<u8>, NamedRequest>,
    last_statement: Option<CallName>,
    /// The first statement of the transaction that has changed rows. It tells one `COMMIT` from another.
    first_write: Option<CallName>,
}

/// Splits one direction into messages.
#[derive(Debug, Default)]
struct MessageReader {
    /// The part of a message's type and length that has been sent.
    header: Vec<u8>,
    /// The bytes of the last message that are still to come.
    missing: usize,
}

pub(super) fn is_startup(data: &[u8]) -> bool {
    let Some((length, rest)) = data.split_first_chunk() else { return false };
    u32::from_be_bytes(*length) as usize == data.len()
        && (rest.starts_with(&MAJOR_VERSION) || rest.starts_with(&NEGOTIATION))
}

/// Names a notification that comes without a request.
fn pushed(data: &[u8]) -> Option<CallName> {
    let messages = MessageReader::default().split(data);
    if !data.starts_with(b"A\0") || messages.iter().any(|(tag, _)| *tag != b'A') {
        return None;
    }
    let (_, body) = messages.first()?;
    let channel = string(body.get(size_of::<u32>()..)?, 0);
    Some(CallName::new(&format!("LISTEN {}", key_template(channel)), CallPurpose::Write))
}

impl PostgresSession {
    pub fn is_within_request(&self) -> bool {
        self.requests.is_within_message()
    }

    pub fn request(&mut self, data: &[u8]) -> RequestPacket {
        if !self.has_started {
            self.has_started = data.get(4..6) != Some(&NEGOTIATION);
            return if self.has_started {
                RequestPacket::Begins(session_call("connect"), 0..=0)
            } else {
                RequestPacket::Unnamed
            };
        }
        let mut statements = Vec::new();
        let mut setup = None;
        for (tag, body) in self.requests.split(data) {
            self.count_request(tag);
            match tag {
                b'Q' => statements.push(statement(string(body, 0), self.string_syntax)),
                b'P' => {
                    self.prepared.insert(string(body, 0).to_vec(), statement(string(body, 1), self.string_syntax));
                    setup = Some("prepare");
                }
                b'B' => statements.extend(self.prepared.get(string(body, 1)).cloned()),
                b'c' => statements.push(NamedRequest::without_text(CallName::new("end of COPY", CallPurpose::Write))),
                b'p' => setup = Some("authenticate"),
                // The others belong to a statement that one of these names.
                _ => {}
            }
        }
        let Some(request) = self.call_of(&statements).or_else(|| setup.map(session_call)) else {
            return RequestPacket::Unnamed;
        };
        let reply = self.sync_points + u64::from(self.has_open_statement);
        RequestPacket::Begins(request, reply..=reply)
    }

    fn count_request(&mut self, tag: u8) {
        if tag == b'Q' || tag == b'E' {
            self.is_simple_query = tag == b'Q';
        }
        let is_sync_point = match tag {
            b'Q' | b'F' => true,
            // The callee ignores `Sync` among the rows.
            b'S' => !self.is_copying,
            // The end of the rows, or their failure, ends a simple query.
            b'c' | b'f' => std::mem::take(&mut self.is_copying) && self.is_simple_query,
            _ => false,
        };
        if is_sync_point {
            self.sync_points += 1;
            self.has_open_statement = false;
        } else if b"PBEc".contains(&tag) {
            self.has_open_statement = true;
        }
        self.has_flushed = tag == b'H';
    }

    fn call_of(&mut self, statements: &[NamedRequest]) -> Option<NamedRequest> {
        let mut request = NamedRequest::joined(statements)?;
        self.last_statement = Some(request.name.clone());
        if request.name.text.eq_ignore_ascii_case("COMMIT") {
            request.name = match &self.first_write {
                Some(write) => CallName::new(&format!("COMMIT of {}", write.text), CallPurpose::Write),
                None => CallName::new("COMMIT", CallPurpose::Read),
            };
        }
        Some(request)
    }

    pub fn reply(&mut self, data: &[u8]) -> ReplyPacket {
        let mut packet = ReplyPacket { truncated_length: data.len() / 2, ..ReplyPacket::default() };
        if !self.has_started {
            packet.switches_protocol = matches!(data, b"S" | b"G");
            return packet;
        }
        if !self.replies.is_within_message() {
            packet.pushed = pushed(data);
        }
        let is_flushed = self.has_flushed && self.ready_count == self.sync_points;
        let mut is_uncounted = !self.is_ready || is_flushed;
        let messages = self.replies.split(data);
        // A statement may send a notice long before it has its effect.
        if packet.pushed.is_some() || messages.iter().all(|(tag, _)| *tag == b'N') {
            return packet;
        }
        for (tag, body) in messages {
            self.note_outcome(tag, body);
            match tag {
                b'Z' => self.count_ready(&mut packet),
                b'S' => self.note_setting(body),
                // The callee asks for rows, or begins to replicate.
                b'G' | b'W' => {
                    self.is_copying = true;
                    self.is_ready = tag == b'G';
                    self.sync_points = self.ready_count;
                    is_uncounted = true;
                }
                b'E' if body.split(|byte| *byte == 0).any(|field| field == b"VFATAL") => is_uncounted = true,
                _ => {}
            }
        }
        if is_uncounted {
            packet.answers = Answers::All(self.outcome.take().unwrap_or(ReplyKind::Data));
        }
        packet
    }

    fn count_ready(&mut self, packet: &mut ReplyPacket) {
        // An error ends `COPY` early.
        self.is_copying = false;
        let was_ready = std::mem::replace(&mut self.is_ready, true);
        let kind = self.outcome.take().unwrap_or(ReplyKind::Data);
        if was_ready && self.ready_count < self.sync_points {
            self.ready_count += 1;
            packet.kinds.push((self.ready_count, kind));
            packet.answers = Answers::UpTo(self.ready_count);
        }
    }

    fn note_setting(&mut self, body: &[u8]) {
        match body {
            b"standard_conforming_strings\0on\0" => self.string_syntax = StringSyntax::Standard,
            b"standard_conforming_strings\0off\0" => self.string_syntax = StringSyntax::Escapes,
            // No other setting changes a name.
            _ => {}
        }
    }

    fn note_outcome(&mut self, tag: u8, body: &[u8]) {
        match tag {
            b'E' => self.outcome = Some(ReplyKind::Error),
            b'C' if body.ends_with(b" 0\0") => self.outcome = Some(ReplyKind::Empty),
            b'C' if self.first_write.is_none() => {
                self.first_write = self.last_statement.clone().filter(|name| name.purpose == CallPurpose::Write);
            }
            b'Z' if body == b"I" => self.first_write = None,
            // Rows and descriptions say nothing about the outcome.
            _ => {}
        }
    }
}

fn statement(text: &[u8], syntax: StringSyntax) -> NamedRequest {
    NamedRequest::new(sql::name_of(text, syntax), text)
}

fn session_call(name: &str) -> NamedRequest {
    NamedRequest::without_text(CallName::new(name, CallPurpose::Session))
}

impl MessageReader {
    fn is_within_message(&self) -> bool {
        !self.header.is_empty() || self.missing > 0
    }

    /// Returns the type of each message whose header ends in this data, with as much of its body as is there.
    fn split<'d>(&mut self, mut data: &'d [u8]) -> Vec<(u8, &'d [u8])> {
        let mut messages = Vec::new();
        take_bytes(&mut data, &mut self.missing);
        while let Some(byte) = data.split_off_first() {
            self.header.push(*byte);
            if let Ok([tag, length @ ..]) = <[u8; 5]>::try_from(&self.header[..]) {
                self.header.clear();
                self.missing = (u32::from_be_bytes(length) as usize).saturating_sub(length.len());
                messages.push((tag, take_bytes(&mut data, &mut self.missing)));
            }
        }
        messages
    }
}

/// Returns one of the NUL-terminated strings with which a body begins.
fn string(body: &[u8], index: usize) -> &[u8] {
    body.split(|byte| *byte == 0).nth(index).unwrap_or_default()
}
