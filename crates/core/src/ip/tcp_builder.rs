//! Builds the TCP packets that the network adds to those of programs: segments of a large packet, resets and ACKs.
//!
//! All packets built here have correct lengths and checksums, in IPv4 and IPv6.

use std::net::{IpAddr, SocketAddr};

use crate::ip::{IPV6_HEADER_BYTES, IpPacket, MIN_HEADER_BYTES, Segment, TCP_PROTOCOL, field};

/// The length of the largest IP packet on a link.
const MTU: usize = 1_500;
const HOP_LIMIT: u8 = 64;

// Offsets in the TCP header.
const SEQUENCE_NUMBER: usize = 4;
const FLAGS: usize = 13;
const CHECKSUM: usize = 16;
const URGENT_POINTER: usize = 18;

// Flags that only segmentation looks at.
const PSH: u8 = 0x08;
const URG: u8 = 0x20;
const CWR: u8 = 0x80;

/// Splits a TCP packet that exceeds the MTU, as a NIC with segmentation offload does. Each segment repeats the
/// options. Returns `None` for any other packet.
#[must_use]
pub fn split_into_segments(packet: &[u8]) -> Option<Vec<Vec<u8>>> {
    let whole = Segment::parse(packet).filter(|whole| packet.len() > MTU && !whole.has(Segment::SYN | Segment::RST))?;
    let tcp_start = packet.len() - IpPacket::parse(packet)?.transport.len();
    let headers = &packet[..packet.len() - whole.data.len()];
    let urgent = usize::from(u16::from_be_bytes(field(headers, tcp_start + URGENT_POINTER)?));
    let mss = MTU - headers.len();
    let segment = |(index, data): (usize, &[u8])| {
        let offset = index * mss;
        let mut bytes = [headers, data].concat();
        let (ip, tcp) = bytes.split_at_mut(tcp_start);
        if whole.ends().0.is_ipv4() {
            let identification = u16::from_be_bytes([ip[4], ip[5]]).wrapping_add(index as u16);
            put(ip, 4, identification.to_be_bytes());
        }
        put(tcp, SEQUENCE_NUMBER, whole.number.wrapping_add(offset as u32).to_be_bytes());
        if index > 0 {
            tcp[FLAGS] &= !CWR;
        }
        if offset + data.len() < whole.data.len() {
            tcp[FLAGS] &= !(PSH | Segment::FIN);
        }
        // The pointer is relative to the segment, and points behind the urgent byte.
        put(tcp, URGENT_POINTER, (urgent.saturating_sub(offset) as u16).to_be_bytes());
        if urgent <= offset {
            tcp[FLAGS] &= !URG;
        }
        finish(bytes, tcp_start)
    };
    Some(whole.data.chunks(mss).enumerate().map(segment).collect())
}

/// Returns a packet with the flags RST and ACK, from the first endpoint to the second.
///
/// # Panics
/// If the endpoints are of different families.
#[must_use]
pub fn reset_packet(ends: (SocketAddr, SocketAddr), number: u32, acknowledged: u32) -> Vec<u8> {
    empty_packet(ends, [number, acknowledged], Segment::RST | Segment::ACK)
}

/// Does the same as [`reset_packet`], with only the flag ACK.
#[must_use]
pub fn acknowledgment_packet(ends: (SocketAddr, SocketAddr), number: u32, acknowledged: u32) -> Vec<u8> {
    empty_packet(ends, [number, acknowledged], Segment::ACK)
}

fn empty_packet((from, to): (SocketAddr, SocketAddr), numbers: [u32; 2], flags: u8) -> Vec<u8> {
    const DO_NOT_FRAGMENT: u8 = 0x40;
    let mut bytes = match (from.ip(), to.ip()) {
        (IpAddr::V4(from), IpAddr::V4(to)) => {
            let fixed = [0x45, 0, 0, 0, 0, 0, DO_NOT_FRAGMENT, 0, HOP_LIMIT, TCP_PROTOCOL, 0, 0];
            [&fixed[..], &from.octets(), &to.octets()].concat()
        }
        (IpAddr::V6(from), IpAddr::V6(to)) => {
            [&[0x60, 0, 0, 0, 0, 0, TCP_PROTOCOL, HOP_LIMIT][..], &from.octets(), &to.octets()].concat()
        }
        _ => panic!("{from} and {to} are of different families"),
    };
    let tcp_start = bytes.len();
    bytes.extend([from.port(), to.port()].map(u16::to_be_bytes).as_flattened());
    bytes.extend(numbers.map(u32::to_be_bytes).as_flattened());
    bytes.extend([((MIN_HEADER_BYTES / 4) << 4) as u8, flags, 0, 0, 0, 0, 0, 0]);
    finish(bytes, tcp_start)
}

/// Fills in the length and the checksums of a TCP packet that fits the MTU.
fn finish(mut packet: Vec<u8>, tcp_start: usize) -> Vec<u8> {
    let total_length = packet.len() as u16;
    let (ip, tcp) = packet.split_at_mut(tcp_start);
    let tcp_length = (tcp.len() as u16).to_be_bytes();
    let addresses = if ip[0] >> 4 == 4 {
        put(ip, 2, total_length.to_be_bytes());
        put(ip, 10, [0; 2]);
        let sum = checksum(&[ip]);
        put(ip, 10, sum);
        &ip[12..MIN_HEADER_BYTES]
    } else {
        put(ip, 4, tcp_length);
        &ip[8..IPV6_HEADER_BYTES]
    };
    put(tcp, CHECKSUM, [0; 2]);
    // The pseudo-headers of both families differ only in the order of words and in zeros, which change no sum.
    let sum = checksum(&[addresses, &[0, TCP_PROTOCOL], &tcp_length, tcp]);
    put(tcp, CHECKSUM, sum);
    packet
}

/// Returns the Internet checksum (RFC 1071). Only the last part may have an odd length.
fn checksum(parts: &[&[u8]]) -> [u8; 2] {
    let word = |pair: &[u8]| u32::from(u16::from_be_bytes([pair[0], pair.get(1).copied().unwrap_or(0)]));
    let mut sum: u32 = parts.iter().flat_map(|part| part.chunks(2)).map(word).sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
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
    fn packet(is_v6: bool, (number, flags, urgent): (u32, u8, u16), options: u8, data: &[u8]) -> Vec<u8> {
        let mut bytes = reset_packet(ends(is_v6), number, 77);
        let tcp_start = bytes.len() - MIN_HEADER_BYTES;
        put(&mut bytes, tcp_start + FLAGS - 1, [(5 + options) << 4, flags]);
        put(&mut bytes, tcp_start + URGENT_POINTER, urgent.to_be_bytes());
        [&bytes, &vec![1; usize::from(options) * 4], data].concat()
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
    fn the_mss_follows_from_the_headers() {
        for (is_v6, options, mss) in [(false, 0, 1460), (false, 3, 1448), (true, 3, 1428)] {
            let split = |length| split_into_segments(&packet(is_v6, (0, Segment::ACK, 0), options, &vec![0; length]));
            assert_eq!(split(mss), None);
            let lengths: Vec<_> = split(mss + 1).unwrap().iter().map(Vec::len).collect();
            assert_eq!(lengths, [MTU, MTU - mss + 1]);
        }
    }

    #[test]
    fn a_large_datagram_is_not_split() {
        let mut datagram = packet(false, (0, Segment::ACK, 0), 0, &[0; 4000]);
        datagram[9] = 17;
        assert_eq!(split_into_segments(&datagram), None);
    }

    proptest! {
        #[test]
        fn a_reset_is_valid(is_v6: bool, number: u32, acknowledged: u32) {
            let bytes = reset_packet(ends(is_v6), number, acknowledged);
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
            let segments = split_into_segments(&packet(is_v6, (number, flags, urgent), options, &data)).unwrap();
            let mut joined = Vec::new();
            for (index, bytes) in segments.iter().enumerate() {
                let (segment, is_last) = (Segment::parse(bytes).unwrap(), index + 1 == segments.len());
                prop_assert!(is_valid(bytes) && (bytes.len() == MTU || is_last && bytes.len() < MTU));
                prop_assert_eq!((segment.ends(), segment.number), (ends(is_v6), number.wrapping_add(joined.len() as u32)));
                let is_urgent = usize::from(urgent) > joined.len();
                let kept = [(PSH, is_last), (Segment::FIN, is_last), (CWR, index == 0), (URG, is_urgent), (Segment::ACK, true)];
                for (flag, is_kept) in kept {
                    prop_assert_eq!(segment.has(flag), flags & flag != 0 && is_kept);
                }
                let pointer = field(IpPacket::parse(bytes).unwrap().transport, URGENT_POINTER).map(u16::from_be_bytes);
                prop_assert_eq!(pointer, Some(if is_urgent { urgent - joined.len() as u16 } else { 0 }));
                joined.extend_from_slice(segment.data);
            }
            prop_assert!(joined == data);
        }
    }
}
