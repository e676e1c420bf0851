//! Finds the IP packets among messages.
//!
//! By the wall clock, packets come from network devices as [`Payload::Packet`]. In virtual time they come from
//! supervisors, as messages whose body has the packet in hexadecimal digits.

use std::borrow::Cow;

use serde::Deserialize;

use crate::machine::Payload;

/// The body of a message that is a packet in virtual time.
#[derive(Deserialize)]
struct PacketBody<'a> {
    packet: &'a str,
}

/// Returns whether messages of this type may be packets: `tcp:80`, `udp:53`, `icmp`.
fn is_packet_type(message_type: &str) -> bool {
    let protocol = message_type.split_once(':').map_or(message_type, |(protocol, _port)| protocol);
    matches!(protocol, "tcp" | "udp" | "icmp" | "ip")
}

/// Returns whether a message may be a packet. This is fast, because it reads only the type of the message.
#[must_use]
pub fn is_packet(payload: &Payload) -> bool {
    match payload {
        Payload::Packet(_) => true,
        Payload::Text(body) => is_packet_type(&body.kind),
        Payload::Request(_) | Payload::Response(_) | Payload::Peer(_) => false,
    }
}

/// Returns the packet in the body of a message, or `None` if the message is none.
#[must_use]
pub fn packet_in_body(message_type: &str, body: &str) -> Option<Vec<u8>> {
    if !is_packet_type(message_type) {
        return None;
    }
    let PacketBody { packet } = serde_json::from_str(body).ok()?;
    const_hex::decode(packet).ok()
}

/// Returns the packet that a message is, from the header of IP on, or `None` if the message is none.
#[must_use]
pub fn ip_packet(payload: &Payload) -> Option<Cow<'_, [u8]>> {
    match payload {
        // The packet follows a description by the sender's device, which is no part of it.
        Payload::Packet(packet) => Some(packet.bytes[packet.bytes.len() - packet.length..].into()),
        Payload::Text(body) => packet_in_body(&body.kind, &body.json).map(Cow::Owned),
        Payload::Request(_) | Payload::Response(_) | Payload::Peer(_) => None,
    }
}
