//! IP packets as messages.
//!
//! In virtual time a supervisor sends a packet as a message whose body has it in hexadecimal, and traces keep that
//! form. In real time packets come from network devices as [`Payload::Packet`](crate::machine::Payload::Packet).
//!
//! Deliberately missing: the headers of a packet, which [`crate::ip`] parses.

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::base::NodeName;
use crate::trace::LossReason;
use crate::wire::json::split_near;

// The text of a packet's body.
const BEFORE_TYPE: &str = r#"{"type":""#;
const BEFORE_PACKET: &str = r#"","packet":""#;
const AFTER_PACKET: &str = r#""}"#;

/// What happens to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketFate {
    /// The first node sends it to the second. Neither a duplicate nor the release of a held packet counts again.
    Sent((NodeName, NodeName)),
    /// It arrives at its recipient.
    Arrived,
    /// It is lost.
    Lost(LossReason),
}

/// The body of a message that is a packet in virtual time.
#[derive(Deserialize)]
struct PacketBody<'a> {
    packet: &'a str,
    /// A user's request or its reply may have any type and fields, but always has one of these two.
    msg_id: Option<IgnoredAny>,
    in_reply_to: Option<IgnoredAny>,
}

/// Returns whether messages of this type may be packets: `tcp:80`, `udp:53`, `icmp`.
fn is_packet_type(message_type: &str) -> bool {
    let protocol = split_near(message_type, b':').map_or(message_type, |(protocol, _port)| protocol);
    matches!(protocol, "tcp" | "udp" | "icmp" | "ip")
}

/// Returns the body of a message that is this packet.
#[must_use]
pub fn packet_body(message_type: &str, packet: &[u8]) -> String {
    [BEFORE_TYPE, message_type, BEFORE_PACKET, &const_hex::encode(packet), AFTER_PACKET].concat()
}

/// Decodes the packet in the body of a message. Returns `None` if the message is not a packet.
#[must_use]
pub fn packet_in_body(message_type: &str, body: &str) -> Option<Vec<u8>> {
    if !is_packet_type(message_type) {
        return None;
    }
    // The text of `packet_body` needs no JSON parser.
    if let Some(packet) = parse_canonical_body(message_type, body) {
        return Some(packet);
    }
    let body: PacketBody<'_> = serde_json::from_str(body).ok()?;
    if body.msg_id.is_some() || body.in_reply_to.is_some() {
        return None;
    }
    const_hex::decode(body.packet).ok()
}

/// Decodes a body that is written exactly as [`packet_body`] writes it.
fn parse_canonical_body(message_type: &str, body: &str) -> Option<Vec<u8>> {
    let after_type = body.strip_prefix(BEFORE_TYPE)?.strip_prefix(message_type)?;
    let hex = after_type.strip_prefix(BEFORE_PACKET)?.strip_suffix(AFTER_PACKET)?;
    const_hex::decode(hex).ok()
}
