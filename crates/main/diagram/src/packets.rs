//! Packets of programs that talk TCP, in virtual time: a diagram shows the data that they carry.
//!
//! Packets without data open and close connections, and confirm others. There are more of them than of those with data,
//! so they are shown only if they were lost, or broke a connection off.

use serde_json::json;
use splitbrain_core::base::Time;
use splitbrain_core::ip::{IpPacket, Segment};
use splitbrain_core::trace::packet_in_body;
use splitbrain_proxy::{CallEvent, CallTracker};

use crate::message_words::first_word;

/// The most characters of the data that are shown.
const MAX_CHARS: usize = 200;
/// The least length of lines of text before binary data that are taken for a header, as in HTTP or RESP.
const LEAST_HEADER_BYTES: usize = 8;
/// The least part of an HTTP chunk that is recognized without its end. Less may be lines of text with numbers.
const LEAST_PARTIAL_CHUNK_BYTES: usize = 512;

/// The body of a packet without data.
pub(super) const WITHOUT_DATA: &str = "{}";

/// A packet as it is shown.
pub(super) struct ShownPacket {
    pub body: String,
    /// The first word of its data, if they are text.
    pub word: Option<String>,
}

/// Returns how a packet is shown, or `None` if the message is none.
pub(super) fn shown_packet(kind: &str, body: &str, calls: &mut CallTracker, now: Time) -> Option<ShownPacket> {
    let packet = packet_in_body(kind, body)?;
    if let Some(data) = IpPacket::parse(&packet).and_then(|packet| packet.datagram()) {
        let words = in_words(data);
        return Some(ShownPacket { body: body_with(&words), word: first_word(&words) });
    }
    let segment = Segment::parse(&packet);
    let events = segment.map(|segment| calls.note_sent(&segment, now)).unwrap_or_default();
    let data = segment.map_or(&*packet, |segment| segment.data);
    if segment.is_some_and(|segment| segment.has(Segment::RST)) {
        return Some(ShownPacket { body: reset_body(), word: None });
    }
    if data.is_empty() {
        return Some(ShownPacket { body: WITHOUT_DATA.to_owned(), word: None });
    }
    let words = in_words(data);
    let body = match events.first() {
        // In a narrow column, a position would hide the data, which says more.
        Some(CallEvent { name, reply: None, .. }) if name.is_position => body_with(&format!("{words} [{}]", name.text)),
        Some(CallEvent { name, reply: None, .. }) if !words.starts_with(&*name.text) => {
            body_with(&format!("[{}] {words}", name.text))
        }
        Some(_) | None => body_with(&words),
    };
    Some(ShownPacket { body, word: first_word(&words) })
}

/// Returns the body under which a RST is shown.
pub(super) fn reset_body() -> String {
    body_with("reset")
}

/// Returns the body under which a later segment of a packet is shown. The first one shows the data.
pub(super) fn segment_body(position: u64, count: u64) -> String {
    body_with(&format!("(segment {position} of {count})"))
}

fn body_with(data: &str) -> String {
    json!({"data": data}).to_string()
}

/// Returns text on one line, with the number of bytes if that is not all. Of binary data it returns only that number,
/// because bytes that happen to be letters mean nothing.
fn in_words(data: &[u8]) -> String {
    if is_http_chunk(data) {
        return format!("({} B, HTTP chunk)", data.len());
    }
    let all = String::from_utf8_lossy(data);
    let is_text = |c: &char| *c != '\u{fffd}' && (!c.is_control() || c.is_whitespace());
    let text: String = all.chars().take_while(is_text).take(MAX_CHARS).collect();
    let is_whole = text.len() == data.len();
    let is_binary = !is_whole && text.chars().count() < MAX_CHARS;
    let header = || text.rsplit_once("\r\n").map(|(lines, _)| lines).filter(|lines| lines.len() >= LEAST_HEADER_BYTES);
    let shown = if is_binary { header().unwrap_or_default() } else { text.as_str() };
    let words: Vec<_> = shown.split_whitespace().collect();
    let size = (!is_whole || words.is_empty()).then(|| format!("({} B)", data.len()));
    words.into_iter().chain(size.as_deref()).collect::<Vec<_>>().join(" ")
}

/// Returns whether data begin with a chunk of HTTP/1.1 (RFC 9112, section 7.1): a size in hexadecimal, and that many
/// bytes, each followed by CRLF.
fn is_http_chunk(data: &[u8]) -> bool {
    let (digits, rest) = data.split_at(data.iter().take_while(|byte| byte.is_ascii_hexdigit()).count());
    let size = usize::from_str_radix(&String::from_utf8_lossy(digits), 16);
    let (Ok(size), Some(content)) = (size, rest.strip_prefix(b"\r\n")) else { return false };
    content.get(size..).map_or(content.len() >= LEAST_PARTIAL_CHUNK_BYTES, |end| end.starts_with(b"\r\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_datagram_shows_its_data_in_both_families_whatever_its_destination() {
        let broadcast = [0x45, 0, 0, 30, 0, 0, 0, 0, 64, 17, 0, 0, 10, 0, 0, 1, 255, 255, 255, 255];
        let multicast = [&[0x60, 0, 0, 0, 0, 10, 17, 1][..], &[0xfd; 16], &[0xff; 16]].concat();
        for header in [&broadcast[..], &multicast] {
            let packet = [header, &[0, 7, 0, 7, 0, 10, 0, 0], b"hi"].concat();
            let body = splitbrain_core::trace::packet_body("udp:7", &packet);
            let shown = shown_packet("udp:7", &body, &mut CallTracker::default(), Time(0)).unwrap();
            assert_eq!(shown.body, r#"{"data":"hi"}"#);
        }
    }

    #[test]
    fn printable_part_of_payload_is_shown_as_text() {
        let shown = [b"put color\tgreen\n".as_slice(), b"\x00\x01\x02", b"POST /raft\r\n\r\n\x0a\x08\x00", b"\xff"];
        let shown = shown.map(in_words);
        assert_eq!(shown, ["put color green", "(3 B)", "POST /raft (17 B)", "(1 B)"]);
    }

    #[test]
    fn chunks_and_binary_data_are_shown_by_size() {
        let long = [b"1000\r\n".as_slice(), &[b'a'; 600]].concat();
        for (data, shown) in [
            (b"1\r\n\x00\r\n".as_slice(), "(6 B, HTTP chunk)"),
            (b"a\r\n{\"key\":12}\r\n", "(15 B, HTTP chunk)"),
            (b"0\r\n\r\n", "(5 B, HTTP chunk)"),
            (&long, "(606 B, HTTP chunk)"),
            (b"Q\x00\x00\x00\x0dselect 1\x00", "(14 B)"),
            (b"a\r\n\x00", "(4 B)"),
            (b"\n", "(1 B)"),
            (b"12\r\n", "12"),
            (b"12\r\n13\r\n", "12 13"),
        ] {
            assert_eq!(in_words(data), shown);
        }
    }
}
