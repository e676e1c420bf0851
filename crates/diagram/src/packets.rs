//! Packets of programs that talk TCP, in virtual time: a diagram shows the data that they carry.
//!
//! Packets without data open and close connections, and confirm others. There are more of them than of those with data,
//! so they are shown only if they were lost, or broke a connection off.

use serde_json::json;
use splitbrain_core::ip::{IpPacket, Segment};
use splitbrain_core::trace::packet_in_body;

/// The most characters of the data that are shown.
const LETTERS: usize = 200;

/// The body of a packet without data.
pub(super) const WITHOUT_DATA: &str = "{}";

/// Returns the body under which a packet is shown, or `None` if the message is none.
pub(super) fn shown_body(kind: &str, body: &str) -> Option<String> {
    let packet = packet_in_body(kind, body)?;
    if let Some(data) = IpPacket::parse(&packet).and_then(|packet| packet.datagram()) {
        return Some(body_with(&in_words(data)));
    }
    let segment = Segment::parse(&packet);
    let data = segment.map_or(&*packet, |segment| segment.data);
    if segment.is_some_and(|segment| segment.has(Segment::RST)) {
        return Some(reset_body());
    }
    if data.is_empty() {
        return Some(WITHOUT_DATA.to_owned());
    }
    Some(body_with(&in_words(data)))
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

/// Returns the text at the beginning of the data on one line, and the number of bytes if there is more than text.
fn in_words(data: &[u8]) -> String {
    let all = String::from_utf8_lossy(data);
    let is_text = |letter: &char| *letter != '\u{fffd}' && (!letter.is_control() || letter.is_whitespace());
    let text: String = all.chars().take_while(is_text).take(LETTERS).collect();
    let is_whole = text.len() == data.len();
    let words: Vec<_> = text.split_whitespace().collect();
    let length = (!is_whole).then(|| format!("({} B)", data.len()));
    words.into_iter().map(str::to_owned).chain(length).collect::<Vec<_>>().join(" ")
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
            assert_eq!(shown_body("udp:7", &body).unwrap(), r#"{"data":"hi"}"#);
        }
    }

    #[test]
    fn data_is_shown_as_text_as_far_as_it_is_text() {
        let shown = [b"put color\tgreen\n".as_slice(), b"\x00\x01\x02", b"POST /raft\r\n\r\n\x0a\x08\x00", b"\xff"];
        let shown = shown.map(in_words);
        assert_eq!(shown, ["put color green", "(3 B)", "POST /raft (17 B)", "(1 B)"]);
    }
}
