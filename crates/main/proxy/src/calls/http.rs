//! Frames HTTP/1 as in RFC 9112, section 6, and names its requests by their method and path.

use std::collections::VecDeque;

use super::framing::{Answers, LineReader, ReplyPacket, RequestPacket, take_bytes};
use super::name::{CallName, CallPurpose, MAX_SHOWN_BYTES, NamedRequest, ReplyKind, key_template};

const SWITCHING_PROTOCOLS: u16 = 101;

/// The state of a connection.
#[derive(Debug, Default)]
pub(super) struct HttpSession {
    requests: MessageReader,
    responses: MessageReader,
    /// For each request without a final response, whether its method is `HEAD`.
    is_head: VecDeque<bool>,
    final_responses: u64,
}

/// Finds the start lines in one direction.
#[derive(Debug, Default)]
struct MessageReader {
    lines: LineReader,
    part: MessagePart,
    /// What follows the headers, as far as they have told.
    body: MessagePart,
    /// Whether the headers may announce a body.
    may_have_body: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum MessagePart {
    #[default]
    StartLine,
    Headers,
    /// So many bytes are missing.
    Body(usize),
    ChunkSize,
    /// So many bytes are missing, with the line break.
    Chunk(usize),
    Trailers,
    UntilClose,
}

impl HttpSession {
    pub fn is_within_request(&self) -> bool {
        !self.requests.is_between_messages()
    }

    pub fn request(&mut self, data: &[u8]) -> RequestPacket {
        let continues = self.is_within_request();
        let first = self.started_requests() + 1;
        let mut rest = data;
        while let Some(line) = self.requests.next_start_line(&mut rest) {
            self.is_head.push_back(line.starts_with(b"HEAD "));
        }
        let is_within_start_line = self.requests.part == MessagePart::StartLine && self.is_within_request();
        let last = self.started_requests() + u64::from(is_within_start_line);
        if continues {
            return RequestPacket::Continues(last);
        }
        let Some(name) = request(data) else { return RequestPacket::Unnamed };
        // The headers may have credentials.
        let line = data.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let body = &data[body_offset(data)..];
        let shown = [line, &body[..body.len().min(MAX_SHOWN_BYTES)]].join(&b' ');
        RequestPacket::Begins(NamedRequest::new(name, &shown), first..=last)
    }

    pub fn reply(&mut self, data: &[u8]) -> ReplyPacket {
        // A stream of events begins a chunk for each, or has no length.
        let may_begin_event = [MessagePart::StartLine, MessagePart::ChunkSize, MessagePart::UntilClose];
        let continues_message =
            !may_begin_event.contains(&self.responses.part) || self.responses.lines.is_within_line();
        let mut packet = ReplyPacket { continues_message, ..ReplyPacket::default() };
        let mut rest = data;
        while let Some(line) = self.responses.next_start_line(&mut rest) {
            let Some(status) = status(&line) else { continue };
            let Some(kind) = kind_of(status) else {
                self.responses.may_have_body = false;
                continue;
            };
            let is_head = self.is_head.pop_front().unwrap_or(false);
            self.responses.may_have_body = !is_head && ![SWITCHING_PROTOCOLS, 204, 304].contains(&status);
            if self.responses.may_have_body {
                self.responses.body = MessagePart::UntilClose;
            }
            self.final_responses += 1;
            packet.kinds.push((self.final_responses, kind));
            packet.answers = Answers::UpTo(self.final_responses);
            packet.switches_protocol |= status == SWITCHING_PROTOCOLS;
        }
        let head = body_offset(data);
        let has_no_body = head == data.len() && self.responses.is_between_messages();
        packet.truncated_length = if has_no_body { head / 2 } else { head.midpoint(data.len()) };
        packet
    }

    fn started_requests(&self) -> u64 {
        self.final_responses + self.is_head.len() as u64
    }
}

impl MessageReader {
    fn is_between_messages(&self) -> bool {
        self.part == MessagePart::StartLine && !self.lines.is_within_line()
    }

    /// Consumes data up to the end of the next start line, and returns that line.
    fn next_start_line(&mut self, data: &mut &[u8]) -> Option<Vec<u8>> {
        while !data.is_empty() {
            if let MessagePart::Body(missing) | MessagePart::Chunk(missing) = &mut self.part {
                take_bytes(data, missing);
            } else if self.part == MessagePart::UntilClose {
                *data = &[];
            } else {
                let line = self.lines.take(data)?;
                if self.part == MessagePart::StartLine && !line.is_empty() {
                    *self = Self { part: MessagePart::Headers, may_have_body: true, ..Self::default() };
                    return Some(line);
                }
                self.note_line(&String::from_utf8_lossy(&line).to_lowercase());
            }
            match self.part {
                MessagePart::Body(0) => self.part = MessagePart::StartLine,
                MessagePart::Chunk(0) => self.part = MessagePart::ChunkSize,
                _ => {}
            }
        }
        None
    }

    fn note_line(&mut self, line: &str) {
        match self.part {
            MessagePart::Headers if line.is_empty() => self.part = self.body,
            MessagePart::Headers if self.may_have_body => self.note_header(line),
            MessagePart::ChunkSize => {
                let digits = line.split(';').next().unwrap_or_default().trim();
                self.part = match usize::from_str_radix(digits, 16) {
                    Ok(0) => MessagePart::Trailers,
                    Ok(size) => MessagePart::Chunk(size.saturating_add(b"\r\n".len())),
                    Err(_) => MessagePart::UntilClose,
                };
            }
            MessagePart::Trailers if line.is_empty() => self.part = MessagePart::StartLine,
            // Trailers, and blank lines before a message, say nothing about the framing.
            _ => {}
        }
    }

    fn note_header(&mut self, line: &str) {
        let Some((name, value)) = line.split_once(':') else { return };
        if name == "transfer-encoding" && value.ends_with("chunked") {
            self.body = MessagePart::ChunkSize;
        } else if name == "content-length"
            && self.body != MessagePart::ChunkSize
            && let Ok(length) = value.trim().parse()
        {
            self.body = MessagePart::Body(length);
        }
    }
}

/// Returns where the body of the first message begins in a packet, or else the length of the packet.
fn body_offset(data: &[u8]) -> usize {
    const END_OF_HEADERS: &[u8] = b"\r\n\r\n";
    let end = data.windows(END_OF_HEADERS.len()).position(|bytes| bytes == END_OF_HEADERS);
    end.map_or(data.len(), |end| end + END_OF_HEADERS.len())
}

/// Names the request with which a packet begins.
pub(super) fn request(data: &[u8]) -> Option<CallName> {
    let line = data.split(|byte| b"\r\n".contains(byte)).next()?;
    let (method, rest) = str::from_utf8(line).ok()?.split_once(' ')?;
    let (target, version) = rest.split_once(' ')?;
    if !version.starts_with("HTTP/1.") || !method.bytes().all(|byte| byte.is_ascii_uppercase()) {
        return None;
    }
    let path = target.split('?').next()?;
    let parts: Vec<_> = path.split('/').map(template_of_part).collect();
    let purpose = if ["GET", "HEAD", "OPTIONS"].contains(&method) { CallPurpose::Read } else { CallPurpose::Write };
    Some(CallName::new(&format!("{method} {}", parts.join("/")), purpose))
}

fn template_of_part(part: &str) -> String {
    let is_version = matches!(part.as_bytes(), [b'v', b'0'..=b'9']);
    if is_version { part.to_owned() } else { key_template(part.as_bytes()) }
}

/// Returns `None` for an interim response.
fn kind_of(status: u16) -> Option<ReplyKind> {
    match status {
        100 | 102..200 => None,
        204 | 404 => Some(ReplyKind::Empty),
        400.. => Some(ReplyKind::Error),
        _ => Some(ReplyKind::Data),
    }
}

fn status(data: &[u8]) -> Option<u16> {
    let digits = data.strip_prefix(b"HTTP/1.")?.get(2..5)?;
    str::from_utf8(digits).ok()?.parse().ok()
}
