//! Writes commands and reads replies in RESP 2, as the "Redis serialization protocol specification" defines them.

use serde_json::Value as Json;
use splitbrain_core::base::byte_text::text_of_bytes;

use super::conversation::Failure;

/// The deepest reply to our commands is that of `XRANGE`, with three levels.
const MAX_DEPTH: usize = 8;

/// A reply of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// A simple string or a bulk string.
    Bytes(Vec<u8>),
    Integer(i64),
    Null,
    Array(Vec<Reply>),
    Error(String),
}

impl Reply {
    pub fn to_json(&self) -> Json {
        match self {
            Self::Bytes(bytes) => text_of_bytes(bytes).into(),
            Self::Integer(number) => (*number).into(),
            Self::Null => Json::Null,
            Self::Array(elements) => elements.iter().map(Self::to_json).collect(),
            Self::Error(text) => text.as_str().into(),
        }
    }
}

enum NoReply {
    Incomplete,
    Invalid,
}

pub(super) fn command(words: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        bytes.extend(format!("${}\r\n", word.len()).bytes());
        bytes.extend_from_slice(word);
        bytes.extend(b"\r\n");
    }
    bytes
}

/// Removes the first reply from what has been received. Returns `None` if it is incomplete.
pub(super) fn take_reply(received: &mut Vec<u8>) -> Option<Result<Reply, Failure>> {
    let mut rest = &received[..];
    match read_reply(&mut rest, 0) {
        Ok(reply) => {
            received.drain(..received.len() - rest.len());
            Some(Ok(reply))
        }
        Err(NoReply::Incomplete) => None,
        Err(NoReply::Invalid) => Some(Err(Failure::not_understood("is not in Redis's protocol", received))),
    }
}

fn read_reply(bytes: &mut &[u8], depth: usize) -> Result<Reply, NoReply> {
    let end = memchr::memmem::find(bytes, b"\r\n").ok_or(NoReply::Incomplete)?;
    let (kind, line) = bytes[..end].split_first().ok_or(NoReply::Invalid)?;
    *bytes = &bytes[end + 2..];
    let number = || str::from_utf8(line).ok().and_then(|text| text.parse::<i64>().ok()).ok_or(NoReply::Invalid);
    let length = || usize::try_from(number()?).map_err(|_| NoReply::Invalid);
    match kind {
        b'+' => Ok(Reply::Bytes(line.to_vec())),
        b'-' => Ok(Reply::Error(String::from_utf8_lossy(line).into_owned())),
        b':' => Ok(Reply::Integer(number()?)),
        b'$' | b'*' if line == b"-1" => Ok(Reply::Null),
        b'$' => {
            let (content, rest) = bytes.split_at_checked(length()?).ok_or(NoReply::Incomplete)?;
            let (line_end, rest) = rest.split_at_checked(2).ok_or(NoReply::Incomplete)?;
            *bytes = rest;
            if line_end == b"\r\n" { Ok(Reply::Bytes(content.to_vec())) } else { Err(NoReply::Invalid) }
        }
        b'*' if depth < MAX_DEPTH => {
            let elements = (0..length()?).map(|_| read_reply(bytes, depth + 1));
            Ok(Reply::Array(elements.collect::<Result<_, _>>()?))
        }
        _ => Err(NoReply::Invalid),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_says_how_long_its_words_are() {
        assert_eq!(command(&[b"SET", b"\xff", b"\r\n"]), b"*3\r\n$3\r\nSET\r\n$1\r\n\xff\r\n$2\r\n\r\n\r\n");
    }

    #[test]
    fn a_reply_counts_when_it_is_whole() {
        let bytes = b"*4\r\n$2\r\n\r\n\r\n:-7\r\n$-1\r\n*1\r\n-NO\r\n";
        for end in 0..bytes.len() {
            assert_eq!(take_reply(&mut bytes[..end].to_vec()), None, "{end}");
        }
        let mut received = [&bytes[..], b"+"].concat();
        let inner = Reply::Array(vec![Reply::Error("NO".into())]);
        let expected = Reply::Array(vec![Reply::Bytes(b"\r\n".into()), Reply::Integer(-7), Reply::Null, inner]);
        assert_eq!(take_reply(&mut received), Some(Ok(expected)));
        assert_eq!(received, b"+");
    }

    #[test]
    fn another_protocol_is_an_error() {
        for text in ["HTTP/1.1 400\r\n", "\r\n", "$1\r\nabc\r\n", "$-2\r\n", ":x\r\n", &"*1\r\n".repeat(100)] {
            assert!(matches!(take_reply(&mut text.into()), Some(Err(_))), "{text:?}");
        }
    }
}
