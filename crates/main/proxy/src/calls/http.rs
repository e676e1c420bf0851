//! Follows the messages of HTTP/1, and names its requests by their method and path.
//!
//! A head is parsed line by line, because a message counts from its start line, and a head may have any size.

use std::collections::VecDeque;

use httparse::{Request, Response};
use splitbrain_core::framing::LineJoiner;
use splitbrain_core::http::{BodyReader, with_header};

use super::framing::{Answers, ReplyPacket, RequestPacket};
use super::name::{CallName, CallPurpose, MAX_SHOWN_BYTES, NamedRequest, ReplyKind, key_template};

const SWITCHING_PROTOCOLS: u16 = 101;

/// The state of a connection.
#[derive(Debug, Default)]
pub(super) struct HttpSession {
    requests: MessageReader,
    responses: MessageReader,
    /// The methods of the requests without a final response.
    methods: VecDeque<RequestMethod>,
    final_responses: u64,
}

/// The methods that change the framing of their response (RFC 9112, section 6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestMethod {
    Head,
    Connect,
    Other,
}

/// Finds the start lines in one direction.
#[derive(Debug, Default)]
struct MessageReader {
    lines: LineJoiner,
    part: MessagePart,
    /// What follows the headers, as far as they have told.
    body: BodyReader,
    /// Whether the headers may announce a body.
    may_have_body: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum MessagePart {
    #[default]
    StartLine,
    Headers,
    Body,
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
            self.methods.push_back(RequestMethod::of(&line));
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
        let mut packet = ReplyPacket { continues_message: !self.responses.may_begin_event(), ..ReplyPacket::default() };
        let mut rest = data;
        while let Some(line) = self.responses.next_start_line(&mut rest) {
            let Some(status) = status(&line) else { continue };
            let Some(kind) = kind_of(status) else {
                self.responses.may_have_body = false;
                continue;
            };
            let method = self.methods.pop_front().unwrap_or(RequestMethod::Other);
            let is_head = method == RequestMethod::Head;
            packet.opens_tunnel |= method == RequestMethod::Connect && (200..300).contains(&status);
            let is_without_body = is_head || packet.opens_tunnel || [SWITCHING_PROTOCOLS, 204, 304].contains(&status);
            self.responses.may_have_body = !is_without_body;
            if self.responses.may_have_body {
                self.responses.body = BodyReader::until_close();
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
        self.final_responses + self.methods.len() as u64
    }
}

impl RequestMethod {
    fn of(start_line: &[u8]) -> Self {
        match start_line.split(|byte| *byte == b' ').next() {
            Some(b"HEAD") => Self::Head,
            Some(b"CONNECT") => Self::Connect,
            _ => Self::Other,
        }
    }
}

impl MessageReader {
    fn is_between_messages(&self) -> bool {
        self.part == MessagePart::StartLine && !self.lines.is_within_line()
    }

    /// A stream of events begins a chunk for each, or has no length.
    fn may_begin_event(&self) -> bool {
        let is_streaming = self.body.is_between_chunks() || self.body.lasts_until_close();
        self.is_between_messages() || self.part == MessagePart::Body && is_streaming
    }

    /// Consumes data up to the end of the next start line, and returns that line.
    fn next_start_line(&mut self, data: &mut &[u8]) -> Option<Vec<u8>> {
        while !data.is_empty() {
            match self.part {
                MessagePart::StartLine => {
                    let line = self.lines.take(data)?;
                    // Blank lines may precede a message.
                    if !line.is_empty() {
                        *self = Self { part: MessagePart::Headers, may_have_body: true, ..Self::default() };
                        return Some(line);
                    }
                }
                MessagePart::Headers => self.read_header(data),
                MessagePart::Body => {
                    // No later message can be found after broken framing.
                    if self.body.read(data, |_| ()).is_err() {
                        self.body = BodyReader::until_close();
                    }
                }
            }
            if self.part == MessagePart::Body && self.body.is_complete() {
                self.part = MessagePart::StartLine;
            }
        }
        None
    }

    fn read_header(&mut self, data: &mut &[u8]) {
        let Some(line) = self.lines.take(data) else { return };
        if line.is_empty() {
            self.part = MessagePart::Body;
        } else if self.may_have_body {
            // It is up to the recipient to reject an invalid header.
            let _ = with_header(&line, |header| self.body.note_header(header));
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
    let mut request = Request::new(&mut []);
    request.parse(line).ok()?;
    let Request { method: Some(method), path: Some(target), version: Some(_), .. } = request else { return None };
    if !method.bytes().all(|byte| byte.is_ascii_uppercase()) {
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

fn status(line: &[u8]) -> Option<u16> {
    let mut response = Response::new(&mut []);
    // An invalid reason phrase does not change the status.
    let _ = response.parse(line);
    response.code
}
