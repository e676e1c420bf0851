//! Names the requests of redis by their command and first key.

use super::name::{CallName, CallPurpose, ReplyKind, key_template, short_hash};

/// Their arguments are no keys, and may be passwords.
const SESSION_COMMANDS: [&str; 10] =
    ["AUTH", "HELLO", "PING", "ECHO", "SELECT", "CLIENT", "INFO", "COMMAND", "QUIT", "MULTI"];
const READ_COMMANDS: [&str; 14] = [
    "GET", "MGET", "EXISTS", "TTL", "PTTL", "HGET", "HMGET", "HGETALL", "LLEN", "LRANGE", "SMEMBERS", "ZRANGE", "SCAN",
    "TIME",
];
const EMPTY_REPLIES: [&[u8]; 6] = [b"$-1\r", b"*-1\r", b"*0\r", b":0\r", b"%0\r", b"_\r"];

/// Returns `None` for data that continues a request.
pub(super) fn request(mut data: &[u8]) -> Option<CallName> {
    let mut names = Vec::new();
    while let Some(words) = take_array(&mut data) {
        names.extend(name_of(&words));
    }
    CallName::joined(&names)
}

fn name_of(words: &[&[u8]]) -> Option<CallName> {
    let (command, arguments) = words.split_first()?;
    let mut text = String::from_utf8_lossy(command).to_uppercase();
    if SESSION_COMMANDS.contains(&&*text) {
        return Some(CallName::new(&text, CallPurpose::Session));
    }
    let purpose = if READ_COMMANDS.contains(&&*text) { CallPurpose::Read } else { CallPurpose::Write };
    let key = match (&*text, arguments) {
        ("EVAL" | "EVALSHA" | "EVAL_RO" | "EVALSHA_RO", [script, key_count, rest @ ..]) => {
            text += &format!(" {}", short_hash(script));
            if *key_count == b"0" { None } else { rest.first() }
        }
        ("XREAD" | "XREADGROUP", _) => {
            arguments.iter().skip_while(|word| !word.eq_ignore_ascii_case(b"STREAMS")).nth(1)
        }
        _ => arguments.first(),
    };
    if let Some(key) = key {
        text += &format!(" {}", key_template(key));
    }
    Some(CallName::new(&text, purpose))
}

pub(super) fn reply(data: &[u8]) -> ReplyKind {
    if data.starts_with(b"-") {
        ReplyKind::Error
    } else if EMPTY_REPLIES.iter().any(|empty| data.starts_with(empty)) {
        ReplyKind::Empty
    } else {
        ReplyKind::Data
    }
}

/// Names a message for a subscriber.
pub(super) fn pushed(mut data: &[u8]) -> Option<CallName> {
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
    let take_string = |_| {
        let length = take_length(data, b"$")?;
        let string = data.split_off(..length)?;
        *data = data.strip_prefix(b"\r\n").unwrap_or_default();
        Some(string)
    };
    Some((0..count).map_while(take_string).collect())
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
