//! The bytes of packets between nodes. Checksums are computed for the tools that read a capture. They
//! are not verified, because no fault changes a packet.

use std::net::{IpAddr, SocketAddr};

use splitbrain_core::ip::{IpPacket, IpProtocol};

use crate::packet::{Marks, NetPacket, PacketBody, RST, SYN, TcpSegment, WINDOW_SHIFT};

const TCP: u8 = 6;
const UDP: u8 = 17;
const TCP_HEADER_BYTES: usize = 20;
/// The length of a UDP header, and of an ICMP header.
const SHORT_HEADER_BYTES: usize = 8;

// The kinds of TCP options.
const PADDING: u8 = 1;
const MSS: u8 = 2;
const WINDOW_SCALE: u8 = 3;
const SACK_PERMITTED: u8 = 4;
const SACK: u8 = 5;
const TIMESTAMPS: u8 = 8;

/// Returns the protocol number of ICMP, and the type and code of "port unreachable".
fn icmp_numbers(address: IpAddr) -> (u8, [u8; 2]) {
    if address.is_ipv4() { (1, [3, 3]) } else { (58, [1, 4]) }
}

/// Returns the IP packet of a UDP datagram that no socket has sent.
#[must_use]
pub fn udp_packet(source: SocketAddr, destination: SocketAddr, data: Vec<u8>) -> Vec<u8> {
    encode(&NetPacket { source, destination, marks: Marks::default(), payload: PacketBody::Udp(data), hop: None })
}

pub fn encode(packet: &NetPacket) -> Vec<u8> {
    let ports = [packet.source.port(), packet.destination.port()].map(u16::to_be_bytes);
    let (protocol, checksum_offset, header, data) = match &packet.payload {
        PacketBody::Tcp(segment) => (TCP, 16, tcp_header(ports.as_flattened(), segment), &segment.data),
        PacketBody::Udp(data) => {
            let length = ((SHORT_HEADER_BYTES + data.len()) as u16).to_be_bytes();
            (UDP, 6, [ports.as_flattened(), &length, &[0; 2]].concat(), data)
        }
        PacketBody::PortUnreachable(data) => {
            let (protocol, [kind, code]) = icmp_numbers(packet.source.ip());
            (protocol, 2, vec![kind, code, 0, 0, 0, 0, 0, 0], &encode(&packet.reply(PacketBody::Udp(data.clone()))))
        }
    };
    let length = (header.len() + data.len()) as u16;
    let addresses = [octets_of(packet.source.ip()), octets_of(packet.destination.ip())].concat();
    let mut bytes = ip_header(&addresses, packet.marks, protocol, length);
    let start = bytes.len();
    bytes.extend(header);
    bytes.extend(data);
    // The checksum of ICMP for IPv4 covers no pseudo-header.
    let pseudo_header = if protocol == 1 { 0 } else { sum(&addresses) + u64::from(protocol) + u64::from(length) };
    let checksum = checksum(pseudo_header + sum(&bytes[start..]));
    let checksum = if checksum == [0; 2] && protocol == UDP { [0xff; 2] } else { checksum };
    bytes[start + checksum_offset..][..2].copy_from_slice(&checksum);
    bytes
}

fn ip_header(addresses: &[u8], marks: Marks, protocol: u8, length: u16) -> Vec<u8> {
    const IPV4_HEADER_BYTES: u16 = 20;
    const DO_NOT_FRAGMENT: u8 = 0x40;
    let Marks { hop_limit, traffic_class } = marks;
    if addresses.len() > 8 {
        let [high, low] = length.to_be_bytes();
        let start = [0x60 | traffic_class >> 4, traffic_class << 4, 0, 0, high, low, protocol, hop_limit];
        return [&start, addresses].concat();
    }
    let [high, low] = (IPV4_HEADER_BYTES + length).to_be_bytes();
    let start = [0x45, traffic_class, high, low, 0, 0, DO_NOT_FRAGMENT, 0, hop_limit, protocol];
    [&start[..], &checksum(sum(&start) + sum(addresses)), addresses].concat()
}

fn tcp_header(ports: &[u8], segment: &TcpSegment) -> Vec<u8> {
    let mut header = ports.to_vec();
    header.extend([segment.sequence, segment.acknowledgement].map(u32::to_be_bytes).as_flattened());
    header.extend([0, segment.flags]);
    header.extend([segment.window, 0, segment.urgent_pointer].map(u16::to_be_bytes).as_flattened());
    if segment.has(SYN) {
        let [high, low] = segment.mss.to_be_bytes();
        header.extend([MSS, 4, high, low, PADDING, WINDOW_SCALE, 3, WINDOW_SHIFT]);
    }
    if !segment.has(RST) {
        header.extend(if segment.has(SYN) { [SACK_PERMITTED, 2] } else { [PADDING; 2] });
        header.extend([TIMESTAMPS, 10]);
        header.extend([segment.stamp, segment.echo].map(u32::to_be_bytes).as_flattened());
    }
    if !segment.sack.is_empty() {
        header.extend([PADDING, PADDING, SACK, 2 + 8 * segment.sack.len() as u8]);
        header.extend(segment.sack.as_flattened().iter().flat_map(|edge| edge.to_be_bytes()));
    }
    header[12] = (header.len() as u8 / 4) << 4;
    header
}

/// Returns the bytes of an address of either family.
#[must_use]
pub fn octets_of(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}

/// Adds up 16-bit words (RFC 1071).
fn sum(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let last = rest.first().map_or(0, |byte| u64::from(*byte) << 8);
    words.iter().map(|word| u64::from(u16::from_be_bytes(*word))).sum::<u64>() + last
}

fn checksum(mut sum: u64) -> [u8; 2] {
    while sum > 0xffff {
        sum = (sum >> 16) + (sum & 0xffff);
    }
    (!(sum as u16)).to_be_bytes()
}

/// Returns `None` for a malformed packet, and for one of another protocol.
pub fn decode(bytes: &[u8]) -> Option<NetPacket> {
    let packet = IpPacket::parse(bytes)?;
    let marks = match packet.source {
        IpAddr::V4(_) => Marks { hop_limit: bytes[8], traffic_class: bytes[1] },
        IpAddr::V6(_) => Marks { hop_limit: bytes[7], traffic_class: bytes[0] << 4 | bytes[1] >> 4 },
    };
    let payload = match packet.protocol {
        IpProtocol::Tcp => PacketBody::Tcp(decode_tcp(packet.transport)?),
        IpProtocol::Udp => PacketBody::Udp(packet.transport.get(SHORT_HEADER_BYTES..)?.to_vec()),
        IpProtocol::Icmp => return Some(NetPacket { marks, ..decode_icmp(&packet)? }),
        IpProtocol::Other => return None,
    };
    let (from, to) = packet.ports()?;
    let (source, destination) = (SocketAddr::new(packet.source, from), SocketAddr::new(packet.destination, to));
    Some(NetPacket { source, destination, marks, payload, hop: None })
}

fn decode_icmp(packet: &IpPacket<'_>) -> Option<NetPacket> {
    let (header, quote) = packet.transport.split_at_checked(SHORT_HEADER_BYTES)?;
    let is_about_udp = IpPacket::parse(quote)?.protocol == IpProtocol::Udp;
    let original = (is_about_udp && header.starts_with(&icmp_numbers(packet.source).1)).then(|| decode(quote))??;
    let PacketBody::Udp(data) = &original.payload else { return None };
    Some(original.reply(PacketBody::PortUnreachable(data.clone())))
}

fn decode_tcp(bytes: &[u8]) -> Option<TcpSegment> {
    let (header, data) = bytes.split_at_checked(usize::from(bytes.get(12)? >> 4) * 4)?;
    let mut options = header.get(TCP_HEADER_BYTES..)?;
    let mut segment = TcpSegment {
        flags: header[13],
        sequence: word(header, 4)?,
        acknowledgement: word(header, 8)?,
        window: word(header, 12)? as u16,
        urgent_pointer: word(header, 16)? as u16,
        data: data.to_vec(),
        ..TcpSegment::default()
    };
    while let [kind @ 1..=u8::MAX, rest @ ..] = options {
        let length = if *kind == PADDING { 1 } else { usize::from(*rest.first()?).max(2) };
        let (option, rest) = options.split_at_checked(length)?;
        match *kind {
            MSS => segment.mss = word(option, 0)? as u16,
            TIMESTAMPS => (segment.stamp, segment.echo) = (word(option, 2)?, word(option, 6)?),
            SACK => segment.sack = option[2..].chunks(8).filter_map(|it| Some([word(it, 0)?, word(it, 4)?])).collect(),
            _ => {}
        }
        options = rest;
    }
    Some(segment)
}

fn word(bytes: &[u8], offset: usize) -> Option<u32> {
    bytes.get(offset..)?.first_chunk().copied().map(u32::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::packet::ACK;

    fn packets(data: &[u8]) -> Vec<NetPacket> {
        let segment = TcpSegment { sequence: u32::MAX, stamp: 7, echo: 8, window: 9, ..TcpSegment::default() };
        let payloads = [
            PacketBody::Tcp(TcpSegment { flags: SYN, mss: 1_460, ..segment.clone() }),
            PacketBody::Tcp(TcpSegment {
                flags: ACK,
                sack: vec![[1, 2], [3, 4], [5, 6]],
                data: data.into(),
                ..segment
            }),
            PacketBody::Udp(data.into()),
            PacketBody::PortUnreachable(data.into()),
        ];
        let ends = [["10.0.0.1:80", "10.64.0.1:40000"], ["[fd00::a00:1]:80", "[fd00::a40:1]:40000"]];
        let packet = |[source, destination]: [SocketAddr; 2], payload: &PacketBody| {
            let marks = Marks { hop_limit: 3, traffic_class: 0xb4 };
            NetPacket { source, destination, marks, payload: payload.clone(), hop: None }
        };
        let ends = ends.map(|ends| ends.map(|end| end.parse().unwrap()));
        ends.iter().flat_map(|ends| payloads.iter().map(|payload| packet(*ends, payload))).collect()
    }

    #[test]
    fn the_checksum_is_that_of_the_example_in_rfc_1071() {
        assert_eq!(checksum(sum(&[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7])), [0x22, 0x0d]);
    }

    proptest! {
        #[test]
        fn decoding_undoes_encoding(data in vec(any::<u8>(), 0..40)) {
            for packet in packets(&data) {
                prop_assert_eq!(decode(&encode(&packet)), Some(packet));
            }
        }

        #[test]
        fn a_damaged_packet_does_not_panic(index in 0..120_usize, byte: u8, length in 0..120_usize) {
            for packet in packets(b"data") {
                let mut bytes = encode(&packet);
                bytes.get_mut(index).into_iter().for_each(|old| *old = byte);
                let _ = (decode(&bytes), decode(&bytes[..length.min(bytes.len())]));
            }
        }
    }
}
