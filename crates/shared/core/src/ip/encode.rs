//! Writes IP packets: those of the supervisor's stack, and the segments, resets and ACKs that the network adds.
//!
//! All have correct lengths and checksums. The source and the destination of a packet must be of the same family,
//! and its data must fit into one packet.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use etherparse::icmpv4::DestUnreachableHeader;
use etherparse::icmpv6::DestUnreachableCode;
use etherparse::{
    Icmpv4Type, Icmpv6Type, IpDscp, IpEcn, IpHeaders, IpNumber, Ipv4Header, Ipv6Header, PacketBuilder, TcpHeader,
};

use crate::ip::{IpPacket, Marks, Segment};

/// The length of the largest IP packet on a link.
const MTU: usize = 1_500;
const DATA_FITS: &str = "the data fits into a packet";

/// Returns a TCP header with the flags that [`Segment`] names, and without ports, a window or options.
#[must_use]
pub fn tcp_header(flags: u8, sequence: u32, acknowledgement: u32) -> TcpHeader {
    let has = |flag| flags & flag != 0;
    TcpHeader {
        sequence_number: sequence,
        acknowledgment_number: acknowledgement,
        fin: has(Segment::FIN),
        syn: has(Segment::SYN),
        rst: has(Segment::RST),
        psh: has(Segment::PSH),
        ack: has(Segment::ACK),
        urg: has(Segment::URG),
        ..TcpHeader::default()
    }
}

/// Returns the IP packet of a TCP segment. It has the ports of `from` and `to`.
#[must_use]
pub fn tcp_packet(from: SocketAddr, to: SocketAddr, marks: Marks, header: TcpHeader, data: &[u8]) -> Vec<u8> {
    // `PacketBuilder` has room for 9 kB of extension headers, which it would copy several times for each packet.
    let mut tcp = TcpHeader { source_port: from.port(), destination_port: to.port(), ..header };
    let length = tcp.header_len() + data.len();
    match (from.ip(), to.ip()) {
        (IpAddr::V4(from), IpAddr::V4(to)) => {
            let mut ip = Ipv4Header { protocol: IpNumber::TCP, ..ipv4_header(from, to, marks) };
            ip.set_payload_len(length).expect(DATA_FITS);
            ip.header_checksum = ip.calc_header_checksum();
            tcp.checksum = tcp.calc_checksum_ipv4(&ip, data).expect(DATA_FITS);
            [ip.to_bytes().as_slice(), tcp.to_bytes().as_slice(), data].concat()
        }
        (IpAddr::V6(from), IpAddr::V6(to)) => {
            let mut ip = Ipv6Header { next_header: IpNumber::TCP, ..ipv6_header(from, to, marks) };
            ip.set_payload_length(length).expect(DATA_FITS);
            tcp.checksum = tcp.calc_checksum_ipv6(&ip, data).expect(DATA_FITS);
            [ip.to_bytes().as_slice(), tcp.to_bytes().as_slice(), data].concat()
        }
        _ => unreachable!("{from} and {to} are of different families"),
    }
}

fn assemble_tcp(ip: IpHeaders, tcp: TcpHeader, data: &[u8]) -> Vec<u8> {
    let builder = PacketBuilder::ip(ip).tcp_header(tcp);
    let mut packet = Vec::with_capacity(builder.size(data.len()));
    builder.write_to_vec(&mut packet, data).expect(DATA_FITS);
    packet
}

/// Returns the IP packet of a UDP datagram.
#[must_use]
pub fn udp_packet(from: SocketAddr, to: SocketAddr, marks: Marks, data: &[u8]) -> Vec<u8> {
    let builder = PacketBuilder::ip(ip_header(from.ip(), to.ip(), marks)).udp(from.port(), to.port());
    let mut packet = Vec::with_capacity(builder.size(data.len()));
    builder.write_to_vec(&mut packet, data).expect(DATA_FITS);
    packet
}

/// Returns the IP packet of the ICMP error "port unreachable" about the packet `quote`.
#[must_use]
pub fn port_unreachable_packet(from: IpAddr, to: IpAddr, marks: Marks, quote: &[u8]) -> Vec<u8> {
    let builder = PacketBuilder::ip(ip_header(from, to, marks));
    let mut packet = Vec::new();
    let written = if from.is_ipv4() {
        builder.icmpv4(Icmpv4Type::DestinationUnreachable(DestUnreachableHeader::Port)).write_to_vec(&mut packet, quote)
    } else {
        builder.icmpv6(Icmpv6Type::DestinationUnreachable(DestUnreachableCode::Port)).write_to_vec(&mut packet, quote)
    };
    written.expect(DATA_FITS);
    packet
}

/// Splits a TCP packet that exceeds the MTU, as a NIC with segmentation offload does. Each segment repeats the
/// options. Returns `None` for any other packet.
#[must_use]
pub fn split_into_segments(packet: &[u8]) -> Option<Vec<Vec<u8>>> {
    if packet.len() <= MTU || Segment::parse(packet)?.has(Segment::SYN | Segment::RST) {
        return None;
    }
    let (mut ip, ..) = IpHeaders::from_slice_lax(packet).ok()?;
    let (tcp, data) = TcpHeader::from_slice(IpPacket::parse(packet)?.transport).ok()?;
    let all_header_bytes = packet.len() - data.len();
    let mss = MTU - all_header_bytes;
    let mut segments = Vec::new();
    for (index, part) in data.chunks(mss).enumerate() {
        let offset = index * mss;
        let is_last = offset + part.len() == data.len();
        segments.push(assemble_tcp(ip.clone(), header_of_part(&tcp, offset, is_last), part));
        if let IpHeaders::Ipv4(header, _) = &mut ip {
            header.identification = header.identification.wrapping_add(1);
        }
    }
    Some(segments)
}

/// Returns the header for the part at `offset` in the data of `whole`.
fn header_of_part(whole: &TcpHeader, offset: usize, is_last: bool) -> TcpHeader {
    let urgent_pointer = usize::from(whole.urgent_pointer).saturating_sub(offset) as u16;
    TcpHeader {
        sequence_number: whole.sequence_number.wrapping_add(offset as u32),
        urgent_pointer,
        urg: whole.urg && urgent_pointer > 0,
        // CWR is signaled once, so only the first segment keeps it.
        cwr: whole.cwr && offset == 0,
        // PSH and FIN mark the end of the data, so only the last segment keeps them.
        psh: whole.psh && is_last,
        fin: whole.fin && is_last,
        ..whole.clone()
    }
}

/// Returns an empty packet with the flags RST and ACK.
#[must_use]
pub fn reset_packet(from: SocketAddr, to: SocketAddr, sequence: u32, acknowledgement: u32) -> Vec<u8> {
    tcp_packet(from, to, Marks::default(), tcp_header(Segment::RST | Segment::ACK, sequence, acknowledgement), &[])
}

/// Returns an empty packet with the flag ACK.
#[must_use]
pub fn acknowledgment_packet(from: SocketAddr, to: SocketAddr, sequence: u32, acknowledgement: u32) -> Vec<u8> {
    tcp_packet(from, to, Marks::default(), tcp_header(Segment::ACK, sequence, acknowledgement), &[])
}

/// Returns a packet with the last data of a stream, and the flag FIN.
#[must_use]
pub fn closing_packet(from: SocketAddr, to: SocketAddr, sequence: u32, acknowledgement: u32, data: &[u8]) -> Vec<u8> {
    let flags = Segment::ACK | Segment::PSH | Segment::FIN;
    let header = TcpHeader { window_size: u16::MAX, ..tcp_header(flags, sequence, acknowledgement) };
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

fn ip_header(from: IpAddr, to: IpAddr, marks: Marks) -> IpHeaders {
    match (from, to) {
        (IpAddr::V4(from), IpAddr::V4(to)) => IpHeaders::Ipv4(ipv4_header(from, to, marks), Default::default()),
        (IpAddr::V6(from), IpAddr::V6(to)) => IpHeaders::Ipv6(ipv6_header(from, to, marks), Default::default()),
        _ => unreachable!("{from} and {to} are of different families"),
    }
}

fn ipv4_header(from: Ipv4Addr, to: Ipv4Addr, Marks { hop_limit, traffic_class }: Marks) -> Ipv4Header {
    Ipv4Header {
        source: from.octets(),
        destination: to.octets(),
        time_to_live: hop_limit,
        dscp: IpDscp::try_new(traffic_class >> 2).expect("it has six bits"),
        ecn: IpEcn::try_new(traffic_class & 0b11).expect("it has two bits"),
        ..Ipv4Header::default()
    }
}

fn ipv6_header(from: Ipv6Addr, to: Ipv6Addr, Marks { hop_limit, traffic_class }: Marks) -> Ipv6Header {
    Ipv6Header { source: from.octets(), destination: to.octets(), hop_limit, traffic_class, ..Ipv6Header::default() }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const CWR: u8 = 0x80;

    fn ends(is_v6: bool) -> (SocketAddr, SocketAddr) {
        let ends = if is_v6 { ["[fd00::a40:1]:5000", "[fd00::a00:2]:80"] } else { ["10.64.0.1:5000", "10.0.0.2:80"] };
        ends.map(|end| end.parse().unwrap()).into()
    }

    /// Returns a packet with this many words of TCP options. Its length and checksums are wrong, as with offload.
    fn packet(is_v6: bool, sequence: u32, flags: u8, urgent_pointer: u16, options: u8, data: &[u8]) -> Vec<u8> {
        let (from, to) = ends(is_v6);
        let options = vec![1; usize::from(options) * 4][..].try_into().unwrap();
        let header = TcpHeader { urgent_pointer, options, cwr: flags & CWR != 0, ..tcp_header(flags, sequence, 0) };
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
                let (header, _) = TcpHeader::from_slice(IpPacket::parse(bytes).unwrap().transport).unwrap();
                prop_assert_eq!(header.urgent_pointer, if is_urgent { urgent - joined.len() as u16 } else { 0 });
                joined.extend_from_slice(segment.data);
            }
            prop_assert!(joined == data);
        }
    }
}
