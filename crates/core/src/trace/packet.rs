//! Finds the IP packets among messages, and reads the headers of TCP.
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

/// An address and a port. Of an address of IPv6 these are the last bytes, which are the node's address of IPv4.
pub type Endpoint = ([u8; 4], u16);

/// A TCP segment.
#[derive(Clone, Copy, Debug)]
pub struct Segment<'a> {
    /// The sender.
    pub from: Endpoint,
    /// The recipient.
    pub to: Endpoint,
    /// The sequence number.
    pub number: u32,
    flags: u8,
    /// The part of the stream that the segment carries.
    pub data: &'a [u8],
}

impl<'a> Segment<'a> {
    /// The flag of the last segment of a stream.
    pub const FIN: u8 = 0x01;
    /// The flag of the first segment of a stream.
    pub const SYN: u8 = 0x02;
    /// The flag of a segment that breaks the connection off.
    pub const RST: u8 = 0x04;
    /// The flag of a segment that confirms what has arrived.
    pub const ACK: u8 = 0x10;

    /// Reads the headers of IP and TCP. Returns `None` for other packets.
    #[must_use]
    pub fn of(packet: &'a [u8]) -> Option<Self> {
        const TCP: u8 = 6;
        // The places of the protocol, and of the ends of both addresses. TCP and IPv4 have the lengths of their headers in words
        // of four bytes.
        let (protocol, from, to, length) = match packet.first()? >> 4 {
            6 => (6, 20, 36, 40),
            _ => (9, 12, 16, usize::from(packet[0] & 0xf) * 4),
        };
        if *packet.get(protocol)? != TCP {
            return None;
        }
        let behind_ip = packet.get(length..)?;
        let header = behind_ip.first_chunk::<20>()?;
        let address = |at: usize| [packet[at], packet[at + 1], packet[at + 2], packet[at + 3]];
        let port = |at: usize| u16::from_be_bytes([header[at], header[at + 1]]);
        Some(Self {
            from: (address(from), port(0)),
            to: (address(to), port(2)),
            number: u32::from_be_bytes([header[4], header[5], header[6], header[7]]),
            flags: header[13],
            data: behind_ip.get(usize::from(header[12] >> 4) * 4..)?,
        })
    }

    /// Returns those of `flags` that the segment has.
    #[must_use]
    pub fn has(&self, flags: u8) -> u8 {
        self.flags & flags
    }

    /// Returns the sequence number after the last byte of the data.
    #[must_use]
    pub fn end(&self) -> u32 {
        // A packet has at most 64 KiB.
        self.number.wrapping_add(self.data.len() as u32)
    }
}
