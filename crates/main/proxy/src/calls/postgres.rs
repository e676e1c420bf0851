//! Names the requests of PostgreSQL's simple and extended query protocols by their statements.

use std::collections::BTreeMap;

use super::name::{CallName, CallPurpose, ReplyKind, key_template};
use super::sql;

/// The first half of the code in a request for encryption or cancellation.
const NEGOTIATION: [u8; 2] = [0x04, 0xd2];
const MAJOR_VERSION: [u8; 2] = [0, 3];

/// What later messages of a connection depend on.
#[derive(Debug, Default)]
pub(super) struct PostgresSession {
    has_started: bool,
    requests: MessageReader,
    replies: MessageReader,
    prepared: BTreeMap<Vec<u8>, CallName>,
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
pub(super) fn pushed(data: &[u8]) -> Option<CallName> {
    let messages = MessageReader::default().split(data);
    if !data.starts_with(b"A\0") || messages.iter().any(|(tag, _)| *tag != b'A') {
        return None;
    }
    let (_, body) = messages.first()?;
    let channel = string(body.get(size_of::<u32>()..)?, 0);
    Some(CallName::new(&format!("LISTEN {}", key_template(channel)), CallPurpose::Write))
}

impl PostgresSession {
    pub fn begins_encryption(&self, reply: &[u8]) -> bool {
        !self.has_started && matches!(reply, b"S" | b"G")
    }

    /// Returns `None` for data that continues a request, or ends the session.
    pub fn request(&mut self, data: &[u8]) -> Option<CallName> {
        if !self.has_started {
            self.has_started = data.get(4..6) != Some(&NEGOTIATION);
            return self.has_started.then(|| CallName::new("connect", CallPurpose::Session));
        }
        let mut statements = Vec::new();
        let mut setup = None;
        for (tag, body) in self.requests.split(data) {
            match tag {
                b'Q' => statements.push(sql::name_of(string(body, 0))),
                b'P' => {
                    self.prepared.insert(string(body, 0).to_vec(), sql::name_of(string(body, 1)));
                    setup = Some("prepare");
                }
                b'B' => statements.extend(self.prepared.get(string(body, 1)).cloned()),
                b'c' => statements.push(CallName::new("end of COPY", CallPurpose::Write)),
                b'p' => setup = Some("authenticate"),
                // The others belong to a statement that one of these names.
                _ => {}
            }
        }
        let Some(name) = CallName::joined(&statements) else {
            return setup.map(|setup| CallName::new(setup, CallPurpose::Session));
        };
        self.last_statement = Some(name.clone());
        if !name.text.eq_ignore_ascii_case("COMMIT") {
            return Some(name);
        }
        Some(match &self.first_write {
            Some(write) => CallName::new(&format!("COMMIT of {}", write.text), CallPurpose::Write),
            None => CallName::new("COMMIT", CallPurpose::Read),
        })
    }

    /// Returns `None` for a notice, which a statement may send long before it has its effect.
    pub fn reply(&mut self, data: &[u8]) -> Option<ReplyKind> {
        if !self.has_started {
            return None;
        }
        let messages = self.replies.split(data);
        if messages.iter().all(|(tag, _)| *tag == b'N') {
            return None;
        }
        let mut kind = ReplyKind::Data;
        for (tag, body) in messages {
            match tag {
                b'E' => kind = ReplyKind::Error,
                b'C' if body.ends_with(b" 0\0") => kind = ReplyKind::Empty,
                b'C' if self.first_write.is_none() => {
                    self.first_write = self.last_statement.clone().filter(|name| name.purpose == CallPurpose::Write);
                }
                b'Z' if body == b"I" => self.first_write = None,
                // Rows and descriptions say nothing about the outcome.
                _ => {}
            }
        }
        Some(kind)
    }
}

impl MessageReader {
    /// Returns the type of each message whose header ends in this data, with as much of its body as is there.
    fn split<'d>(&mut self, mut data: &'d [u8]) -> Vec<(u8, &'d [u8])> {
        let mut messages = Vec::new();
        self.take_body(&mut data);
        while let Some(byte) = data.split_off_first() {
            self.header.push(*byte);
            if let Ok([tag, length @ ..]) = <[u8; 5]>::try_from(&self.header[..]) {
                self.header.clear();
                self.missing = (u32::from_be_bytes(length) as usize).saturating_sub(length.len());
                messages.push((tag, self.take_body(&mut data)));
            }
        }
        messages
    }

    fn take_body<'d>(&mut self, data: &mut &'d [u8]) -> &'d [u8] {
        let (body, rest) = data.split_at(self.missing.min(data.len()));
        self.missing -= body.len();
        *data = rest;
        body
    }
}

/// Returns one of the NUL-terminated strings with which a body begins.
fn string(body: &[u8], index: usize) -> &[u8] {
    body.split(|byte| *byte == 0).nth(index).unwrap_or_default()
}
