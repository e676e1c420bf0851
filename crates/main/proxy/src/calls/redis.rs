//! Counts the commands and replies of redis, and finds the commands with which a packet begins.

use std::collections::VecDeque;

use super::framing::{Answers, ReplyPacket, RequestPacket};
use super::name::{CallName, CallPurpose, MAX_SHOWN_BYTES, NamedRequest, ReplyKind, key_template};
use super::redis_command::name_of;
use super::redis_inline::inline_words;
use super::resp::{RespReader, ValueBoundary};

/// After these, a command no longer has exactly one reply.
const STREAMING_COMMANDS: [&str; 10] = [
    "SUBSCRIBE",
    "PSUBSCRIBE",
    "SSUBSCRIBE",
    "UNSUBSCRIBE",
    "PUNSUBSCRIBE",
    "SUNSUBSCRIBE",
    "MONITOR",
    "SYNC",
    "PSYNC",
    "REPLCONF",
];
const EMPTY_REPLIES: [&[u8]; 6] = [b"$-1", b"*-1", b"*0", b":0", b"%0", b"_"];

/// The state of a connection.
#[derive(Debug, Default)]
pub(super) struct RedisSession {
    requests: RespReader,
    replies: RespReader,
    /// How many have begun.
    command_count: u64,
    reply_count: u64,
    is_in_transaction: bool,
    /// For each complete command without a reply, whether only a later `EXEC` executes it.
    is_queued: VecDeque<bool>,
    is_streaming: bool,
}

impl RedisSession {
    pub fn is_within_request(&self) -> bool {
        self.requests.is_within_value()
    }

    pub fn request(&mut self, data: &[u8]) -> RequestPacket {
        let continues = self.is_within_request();
        let first = self.command_count + 1;
        for boundary in self.requests.read(data) {
            match boundary {
                ValueBoundary::Begins(_) => self.command_count += 1,
                ValueBoundary::Ends(words) => self.note_command(&words),
            }
        }
        let is_within_first_line = self.is_within_request() && !self.requests.has_begun_value();
        let last = self.command_count + u64::from(is_within_first_line);
        if continues {
            return RequestPacket::Continues(last);
        }
        request(data).map_or(RequestPacket::Unnamed, |request| RequestPacket::Begins(request, first..=last))
    }

    fn note_command(&mut self, words: &[String]) {
        let command = words.first().map_or("", String::as_str);
        match command {
            "MULTI" => self.is_in_transaction = true,
            "EXEC" | "DISCARD" | "RESET" => self.is_in_transaction = false,
            _ => self.is_streaming |= STREAMING_COMMANDS.contains(&command) || words == ["CLIENT", "REPLY"],
        }
        if !self.is_streaming {
            self.is_queued.push_back(self.is_in_transaction);
        }
    }

    pub fn reply(&mut self, data: &[u8]) -> ReplyPacket {
        // The snapshot for a replica breaks the framing.
        let is_framed = !self.replies.has_untyped_line;
        let continues_message = is_framed && self.replies.is_within_value();
        let pushed = if continues_message { None } else { pushed(data) };
        let truncated_length = data.len() / 2;
        let mut packet = ReplyPacket { pushed, continues_message, truncated_length, ..ReplyPacket::default() };
        for boundary in self.replies.read(data) {
            match boundary {
                ValueBoundary::Begins(line) if !line.starts_with(b">") => self.note_reply(&line, &mut packet),
                ValueBoundary::Begins(_) | ValueBoundary::Ends(_) => {}
            }
        }
        if self.is_streaming || !is_framed {
            let first_line = data.split(|byte| *byte == b'\r').next().unwrap_or_default();
            packet.answers = if continues_message { Answers::Nothing } else { Answers::All(kind_of(first_line)) };
        }
        packet
    }

    fn note_reply(&mut self, line: &[u8], packet: &mut ReplyPacket) {
        // An error that announces the end of the connection answers no command.
        let Some(is_queued) = self.is_queued.pop_front() else { return };
        self.reply_count += 1;
        packet.kinds.push((self.reply_count, kind_of(line)));
        // A caller that has sent nothing more is waiting for `QUEUED`.
        let has_sent_more = self.command_count > self.reply_count || self.is_within_request();
        if !is_queued || !has_sent_more {
            packet.answers = Answers::UpTo(self.reply_count);
        }
    }
}

/// Returns whether a packet begins with a command that is an array. An inline command could be of another protocol.
pub(super) fn begins_with_array(mut data: &[u8]) -> bool {
    take_array(&mut data).is_some_and(|words| !words.is_empty())
}

/// Names the commands with which a packet begins.
fn request(mut data: &[u8]) -> Option<NamedRequest> {
    let mut commands = Vec::new();
    while let Some(line) = data.split_inclusive(|byte| *byte == b'\n').next() {
        if line.starts_with(b"*") {
            let Some(words) = take_array(&mut data) else { break };
            commands.extend(command(&words));
        } else {
            let words = inline_words(line);
            commands.extend(command(&Vec::from_iter(words.iter().map(Vec::as_slice))));
            data = &data[line.len()..];
        }
    }
    NamedRequest::joined(&commands)
}

fn command(words: &[&[u8]]) -> Option<NamedRequest> {
    let name = name_of(words)?;
    if name.purpose == CallPurpose::Session {
        return Some(NamedRequest::without_text(name));
    }
    let shown: Vec<_> = words.iter().map(|word| &word[..word.len().min(MAX_SHOWN_BYTES)]).collect();
    Some(NamedRequest::new(name, &shown.join(&b' ')))
}

/// Classifies a reply by its first line.
fn kind_of(line: &[u8]) -> ReplyKind {
    if line.starts_with(b"-") {
        ReplyKind::Error
    } else if EMPTY_REPLIES.contains(&line) {
        ReplyKind::Empty
    } else {
        ReplyKind::Data
    }
}

/// Names a message for a subscriber.
fn pushed(mut data: &[u8]) -> Option<CallName> {
    match take_array(&mut data)?[..] {
        [b"message" | b"smessage", channel, _] | [b"pmessage", channel, _, _] => {
            Some(CallName::new(&format!("SUBSCRIBE {}", key_template(channel)), CallPurpose::Write))
        }
        _ => None,
    }
}

/// Takes an array of strings, or as many of them as the packet has.
fn take_array<'d>(data: &mut &'d [u8]) -> Option<Vec<&'d [u8]>> {
    let count = take_length(data, b"*>")?;
    let strings: Vec<_> = (0..count).map_while(|_| take_string(data)).collect();
    if strings.len() < count {
        // The rest of the packet is part of this array, even if it looks like commands.
        *data = &[];
    }
    Some(strings)
}

fn take_string<'d>(data: &mut &'d [u8]) -> Option<&'d [u8]> {
    let length = take_length(data, b"$")?;
    let string = data.split_off(..length)?;
    *data = data.strip_prefix(b"\r\n").unwrap_or_default();
    Some(string)
}

fn take_length(data: &mut &[u8], marks: &[u8]) -> Option<usize> {
    let (mark, rest) = data.split_first()?;
    if !marks.contains(mark) {
        return None;
    }
    let (digits, rest) = rest.split_at(rest.iter().take_while(|byte| byte.is_ascii_digit()).count());
    *data = rest.strip_prefix(b"\r\n")?;
    str::from_utf8(digits).ok()?.parse().ok()
}
