//! Writes IP packets: those of the supervisor's stack, and the segments, resets and ACKs that the network adds.
//!
//! All have correct lengths and checksums. The source and the destination of a packet must be of the same family.

use std::net::{IpAddr, SocketAddr};

use crate::ip::{
    ICMP_PROTOCOL, ICMPV6_PROTOCOL, IPV6_HEADER_BYTES, IpPacket, MIN_HEADER_BYTES, Marks, Segment, TCP_PROTOCOL,
    TcpHeader, UDP_HEADER_BYTES, UDP_PROTOCOL,
};

/// The length of the largest IP packet on a link.
const MTU: usize = 1_500;
// The offsets of the header fields that are filled in after a packet is assembled.
const IPV4_LENGTH: usize = 2;
const IPV4_IDENTIFICATION: usize = 4;
const IPV4_CHECKSUM: usize = 10;
const IPV6_PAYLOAD_LENGTH: usize = 4;
const TCP_CHECKSUM: usize = 16;
const UDP_CHECKSUM: usize = 6;
const ICMP_CHECKSUM: usize = 2;

/// The flag "congestion window reduced".
const CWR: u8 = 0x80;

/// Returns the IP packet of a TCP segment.
#[must_use]
pub fn tcp_packet(from: SocketAddr, to: SocketAddr, marks: Marks, header: TcpHeader<'_>, data: &[u8]) -> Vec<u8> {
    assemble(&ip_header(from.ip(), to.ip(), marks, TCP_PROTOCOL), &tcp_header(from, to, header), data)
}

/// Returns the IP packet of a UDP datagram.
#[must_use]
pub fn udp_packet(from: SocketAddr, to: SocketAddr, marks: Marks, data: &[u8]) -> Vec<u8> {
    let header = [from.port(), to.port(), (UDP_HEADER_BYTES + data.len()) as u16, 0].map(u16::to_be_bytes);
    assemble(&ip_header(from.ip(), to.ip(), marks, UDP_PROTOCOL), header.as_flattened(), data)
}

/// Returns the IP packet of an ICMP error about the packet `quote`.
#[must_use]
pub fn icmp_packet(from: IpAddr, to: IpAddr, marks: Marks, kind: u8, code: u8, quote: &[u8]) -> Vec<u8> {
    let protocol = if from.is_ipv4() { ICMP_PROTOCOL } else { ICMPV6_PROTOCOL };
    assemble(&ip_header(from, to, marks, protocol), &[kind, code, 0, 0, 0, 0, 0, 0], quote)
}

/// Splits a TCP packet that exceeds the MTU, as a NIC with segmentation offload does. Each segment repeats the
/// options. Returns `None` for any other packet.
#[must_use]
pub fn split_into_segments(packet: &[u8]) -> Option<Vec<Vec<u8>>> {
    let whole = Segment::parse(packet)?;
    if packet.len() <= MTU || whole.has(Segment::SYN | Segment::RST) {
        return None;
    }
    let (from, to) = whole.ends();
    let ip_header_bytes = packet.len() - IpPacket::parse(packet)?.transport.len();
    let mut ip = packet[..ip_header_bytes].to_vec();
    let all_header_bytes = packet.len() - whole.data.len();
    let mss = MTU - all_header_bytes;
    let mut segments = Vec::new();
    for (index, data) in whole.data.chunks(mss).enumerate() {
        let header = header_of_part(&whole, index * mss, data.len());
        segments.push(assemble(&ip, &tcp_header(from, to, header), data));
        if from.is_ipv4() {
            let identification = u16::from_be_bytes([ip[IPV4_IDENTIFICATION], ip[IPV4_IDENTIFICATION + 1]]);
            put(&mut ip, IPV4_IDENTIFICATION, identification.wrapping_add(1).to_be_bytes());
        }
    }
    Some(segments)
}

/// Returns the header for the `length` bytes at `offset` in the data of `whole`.
fn header_of_part<'a>(whole: &Segment<'a>, offset: usize, length: usize) -> TcpHeader<'a> {
    let mut header = TcpHeader {
        sequence: whole.number.wrapping_add(offset as u32),
        urgent_pointer: usize::from(whole.header.urgent_pointer).saturating_sub(offset) as u16,
        ..whole.header
    };
    // CWR is signaled once, so only the first segment keeps it.
    if offset > 0 {
        header.flags &= !CWR;
    }
    // PSH and FIN mark the end of the data, so only the last segment keeps them.
    if offset + length < whole.data.len() {
        header.flags &= !(Segment::PSH | Segment::FIN);
    }
    if header.urgent_pointer == 0 {
        header.flags &= !Segment::URG;
    }
    header
}

/// Returns an empty packet with the flags RST and ACK.
#[must_use]
pub fn reset_packet(from: SocketAddr, to: SocketAddr, sequence: u32, acknowledgement: u32) -> Vec<u8> {
    let header = TcpHeader { sequence, acknowledgement, flags: Segment::RST | Segment::ACK, ..TcpHeader::default() };
    tcp_packet(from, to, Marks::default(), header, &[])
}

/// Returns an empty packet with the flag ACK.
#[must_use]
pub fn acknowledgment_packet(from: SocketAddr, to: SocketAddr, sequence: u32, acknowledgement: u32) -> Vec<u8> {
    let header = TcpHeader { sequence, acknowledgement, flags: Segment::ACK, ..TcpHeader::default() };
    tcp_packet(from, to, Marks::default(), header, &[])
}

/// Returns a packet with the last data of a stream, and the flag FIN.
#[must_use]
pub fn closing_packet(from: SocketAddr, to: SocketAddr, sequence: u32, acknowledgement: u32, data: &[u8]) -> Vec<u8> {
    let flags = Segment::ACK | Segment::PSH | Segment::FIN;
    let header = TcpHeader { sequence, acknowledgement, flags, window: u16::MAX, ..TcpHeader::default() };
    tcp_packet(from, to, Marks::default(), header, data)
}

/// Returns the bytes of an address of either family.
#[must_use]
pub fn octets_of(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}

/// Returns an IP header without its length and checksum, which [`assemble`] fills in.
fn ip_header(from: IpAddr, to: IpAddr, marks: Marks, protocol: u8) -> Vec<u8> {
    const DO_NOT_FRAGMENT: u8 = 0x40;
    let Marks { hop_limit, traffic_class } = marks;
    if let (IpAddr::V4(from), IpAddr::V4(to)) = (from, to) {
        let fixed = [0x45, traffic_class, 0, 0, 0, 0, DO_NOT_FRAGMENT, 0, hop_limit, protocol, 0, 0];
        return [&fixed[..], &from.octets(), &to.octets()].concat();
    }
    let fixed = [0x60 | traffic_class >> 4, traffic_class << 4, 0, 0, 0, 0, protocol, hop_limit];
    [&fixed[..], &octets_of(from), &octets_of(to)].concat()
}

fn tcp_header(from: SocketAddr, to: SocketAddr, header: TcpHeader<'_>) -> Vec<u8> {
    let words = ((MIN_HEADER_BYTES + header.options.len()) / 4) as u8;
    let ports = [from.port(), to.port()].map(u16::to_be_bytes);
    let numbers = [header.sequence, header.acknowledgement].map(u32::to_be_bytes);
    let rest = [header.window, 0, header.urgent_pointer].map(u16::to_be_bytes);
    [ports.as_flattened(), numbers.as_flattened(), &[words << 4, header.flags], rest.as_flattened(), header.options]
        .concat()
}

/// Joins the parts of a packet, and fills in its length and checksums. That of `transport_header` must be zero.
fn assemble(ip_header: &[u8], transport_header: &[u8], data: &[u8]) -> Vec<u8> {
    let mut packet = [ip_header, transport_header, data].concat();
    let total_length = packet.len() as u16;
    let (ip, transport) = packet.split_at_mut(ip_header.len());
    let length = transport.len() as u16;
    let is_ipv4 = ip[0] >> 4 == 4;
    let (protocol, addresses) = if is_ipv4 {
        put(ip, IPV4_LENGTH, total_length.to_be_bytes());
        // The checksum covers its own field, which a copied header has set already.
        put(ip, IPV4_CHECKSUM, [0; 2]);
        put(ip, IPV4_CHECKSUM, checksum(sum(ip)));
        (ip[9], &ip[12..MIN_HEADER_BYTES])
    } else {
        put(ip, IPV6_PAYLOAD_LENGTH, length.to_be_bytes());
        (ip[6], &ip[8..IPV6_HEADER_BYTES])
    };
    // The pseudo-headers of both families differ only in the order of words and in zeros, which change no sum.
    let pseudo_header =
        if protocol == ICMP_PROTOCOL { 0 } else { sum(addresses) + u64::from(protocol) + u64::from(length) };
    let checksum = checksum(pseudo_header + sum(transport));
    match protocol {
        TCP_PROTOCOL => put(transport, TCP_CHECKSUM, checksum),
        // In UDP, zero means that there is no checksum.
        UDP_PROTOCOL if checksum == [0; 2] => put(transport, UDP_CHECKSUM, [0xff; 2]),
        UDP_PROTOCOL => put(transport, UDP_CHECKSUM, checksum),
        _ => put(transport, ICMP_CHECKSUM, checksum),
    }
    packet
}

/// Adds up 16-bit words (RFC 1071).
fn sum(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    // An odd last byte is padded with a zero.
    let last = rest.first().map_or(0, |byte| u64::from(*byte) << 8);
    words.iter().map(|word| u64::from(u16::from_be_bytes(*word))).sum::<u64>() + last
}

/// Folds the carries into 16 bits, and returns the ones' complement (RFC 1071).
fn checksum(mut sum: u64) -> [u8; 2] {
    while sum > 0xffff {
        sum = (sum >> 16) + (sum & 0xffff);
    }
    (!(sum as u16)).to_be_bytes()
}

fn put<const N: usize>(bytes: &mut [u8], offset: usize, value: [u8; N]) {
    bytes[offset..offset + N].copy_from_slice(&value);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ends(is_v6: bool) -> (SocketAddr, SocketAddr) {
        let ends = if is_v6 { ["[fd00::a40:1]:5000", "[fd00::a00:2]:80"] } else { ["10.64.0.1:5000", "10.0.0.2:80"] };
        ends.map(|end| end.parse().unwrap()).into()
    }

    /// Returns a packet with this many words of TCP options. Its length and checksums are wrong, as with offload.
    fn packet(is_v6: bool, sequence: u32, flags: u8, urgent_pointer: u16, options: u8, data: &[u8]) -> Vec<u8> {
        let (from, to) = ends(is_v6);
        let options = &vec![1; usize::from(options) * 4];
        let header = TcpHeader { sequence, flags, urgent_pointer, options, ..TcpHeader::default() };
        [&tcp_packet(from, to, Marks::default(), header, &[]), data].concat()
    }

    /// Validates a packet as its recipient does: a sum in ones' complement is a remainder modulo 65,535.
    fn is_valid(bytes: &[u8]) -> bool {
        let verifies = |bytes: &[u8]| bytes.iter().fold(0, |rest, byte| (rest * 256 + u32::from(*byte)) % 0xffff) == 0;
        let tcp = IpPacket::parse(bytes).unwrap().transport;
        let length = (tcp.len() as u32).to_be_bytes();
        let (is_ip_valid, pseudo_header) = if bytes[0] >> 4 == 4 {
            let is_valid = bytes[2..4] == (bytes.len() as u16).to_be_bytes() && verifies(&bytes[..20]);
            (is_valid, [&bytes[12..20], &[0, 6], &length[2..]].concat())
        } else {
            (bytes[4..6] == length[2..], [&bytes[8..40], &length, &[0, 0, 0, 6]].concat())
        };
        is_ip_valid && verifies(&[&pseudo_header, tcp].concat())
    }

    #[test]
    fn the_checksum_is_that_of_the_example_in_rfc_1071() {
        assert_eq!(checksum(sum(&[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7])), [0x22, 0x0d]);
    }

    #[test]
    fn the_mss_follows_from_the_headers() {
        for (is_v6, options, mss) in [(false, 0, 1460), (false, 3, 1448), (true, 3, 1428)] {
            let split = |length| split_into_segments(&packet(is_v6, 0, Segment::ACK, 0, options, &vec![0; length]));
            assert_eq!(split(mss), None);
            let lengths: Vec<_> = split(mss + 1).unwrap().iter().map(Vec::len).collect();
            assert_eq!(lengths, [MTU, MTU - mss + 1]);
        }
    }

    #[test]
    fn a_large_datagram_is_not_split() {
        let mut datagram = packet(false, 0, Segment::ACK, 0, 0, &[0; 4000]);
        datagram[9] = 17;
        assert_eq!(split_into_segments(&datagram), None);
    }

    proptest! {
        #[test]
        fn a_reset_is_valid(is_v6: bool, number: u32, acknowledged: u32) {
            let (from, to) = ends(is_v6);
            let bytes = reset_packet(from, to, number, acknowledged);
            let reset = Segment::parse(&bytes).unwrap();
            prop_assert!(is_valid(&bytes) && reset.has(Segment::RST));
            prop_assert_eq!((reset.ends(), reset.number), (ends(is_v6), number));
            prop_assert_eq!(reset.acknowledged(), Some(acknowledged));
        }

        #[test]
        fn segments_are_valid_and_add_up_to_the_packet(
            is_v6: bool,
            number in prop_oneof![any::<u32>(), u32::MAX - 9_000..],
            flags: u8,
            urgent in prop_oneof![1..12_000_u16, Just(1448), Just(1449)],
            options in prop_oneof![Just(3), 0..=10_u8],
            length in prop_oneof![9 => 1_461..9_000_usize, 1 => Just(65_400)],
        ) {
            let flags = flags & !(Segment::SYN | Segment::RST);
            let data: Vec<_> = (0..length).map(|index| (index % 251) as u8).collect();
            let segments = split_into_segments(&packet(is_v6, number, flags, urgent, options, &data)).unwrap();
            let mut joined = Vec::new();
            for (index, bytes) in segments.iter().enumerate() {
                let (segment, is_last) = (Segment::parse(bytes).unwrap(), index + 1 == segments.len());
                prop_assert!(is_valid(bytes) && (bytes.len() == MTU || is_last && bytes.len() < MTU));
                prop_assert_eq!((segment.ends(), segment.number), (ends(is_v6), number.wrapping_add(joined.len() as u32)));
                let is_urgent = usize::from(urgent) > joined.len();
                let kept = [
                    (Segment::PSH, is_last),
                    (Segment::FIN, is_last),
                    (CWR, index == 0),
                    (Segment::URG, is_urgent),
                    (Segment::ACK, true),
                ];
                for (flag, is_kept) in kept {
                    prop_assert_eq!(segment.has(flag), flags & flag != 0 && is_kept);
                }
                prop_assert_eq!(segment.header.urgent_pointer, if is_urgent { urgent - joined.len() as u16 } else { 0 });
                joined.extend_from_slice(segment.data);
            }
            prop_assert!(joined == data);
        }
    }
}
