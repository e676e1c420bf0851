//! Views of packets that are the same for IPv4 and IPv6. `encode.rs` writes packets, and `etherparse` has the formats.
//!
//! Any bytes are accepted as input: a truncated or malformed header gives `None`.
//!
//! Deliberately missing: IPv6 extension headers, and checks of checksums and of the total length. No fault changes a
//! packet, and with segmentation offload its checksum is not even computed yet.

mod encode;

pub use encode::{
    acknowledgment_packet, closing_packet, octets_of, port_unreachable_packet, reset_packet, split_into_segments,
    tcp_header, tcp_packet, udp_packet,
};

use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};

use etherparse::{IpNumber, Ipv4HeaderSlice, Ipv6HeaderSlice, TcpSlice, UdpHeader};

/// The hop limit that Linux gives a packet by default.
pub const DEFAULT_HOP_LIMIT: u8 = 64;

/// An IPv4 or IPv6 packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpPacket<'a> {
    /// The source address.
    pub source: IpAddr,
    /// The destination address.
    pub destination: IpAddr,
    /// The hop limit and the traffic class.
    pub marks: Marks,
    /// The protocol of the payload.
    pub protocol: IpProtocol,
    /// The transport header and its data. Empty in a fragment other than the first, which has no such header.
    pub transport: &'a [u8],
}

/// The fields of an IP header that a program can choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marks {
    /// In IPv4, the time to live.
    pub hop_limit: u8,
    /// In IPv4, the type of service.
    pub traffic_class: u8,
}

impl Default for Marks {
    fn default() -> Self {
        Self { hop_limit: DEFAULT_HOP_LIMIT, traffic_class: 0 }
    }
}

/// The protocol of a packet's payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpProtocol {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
    /// ICMP or `ICMPv6`.
    Icmp,
    /// Any other protocol, or an IPv6 extension header.
    Other,
}

impl IpProtocol {
    fn from_number(number: IpNumber) -> Self {
        match number {
            IpNumber::TCP => Self::Tcp,
            IpNumber::UDP => Self::Udp,
            IpNumber::ICMP | IpNumber::IPV6_ICMP => Self::Icmp,
            _ => Self::Other,
        }
    }
}

impl<'a> IpPacket<'a> {
    /// Parses the IP header at the start of `bytes`.
    #[must_use]
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        Self::parse_v4(bytes).or_else(|| Self::parse_v6(bytes))
    }

    fn parse_v4(bytes: &'a [u8]) -> Option<Self> {
        let header = Ipv4HeaderSlice::from_slice(bytes).ok()?;
        let is_first_fragment = header.fragments_offset().value() == 0;
        Some(Self {
            source: header.source().into(),
            destination: header.destination().into(),
            marks: Marks { hop_limit: header.ttl(), traffic_class: header.dcp().value() << 2 | header.ecn().value() },
            protocol: IpProtocol::from_number(header.protocol()),
            transport: if is_first_fragment { &bytes[header.slice().len()..] } else { &[] },
        })
    }

    fn parse_v6(bytes: &'a [u8]) -> Option<Self> {
        let header = Ipv6HeaderSlice::from_slice(bytes).ok()?;
        Some(Self {
            source: header.source().into(),
            destination: header.destination().into(),
            marks: Marks { hop_limit: header.hop_limit(), traffic_class: header.traffic_class() },
            protocol: IpProtocol::from_number(header.next_header()),
            transport: &bytes[header.slice().len()..],
        })
    }

    /// Returns the source port and the destination port of a TCP or UDP packet.
    #[must_use]
    pub fn ports(&self) -> Option<(u16, u16)> {
        match self.protocol {
            IpProtocol::Tcp => {
                TcpSlice::from_slice(self.transport).ok().map(|tcp| (tcp.source_port(), tcp.destination_port()))
            }
            IpProtocol::Udp => {
                UdpHeader::from_slice(self.transport).ok().map(|(udp, _)| (udp.source_port, udp.destination_port))
            }
            IpProtocol::Icmp | IpProtocol::Other => None,
        }
    }

    /// Returns the data of a UDP packet.
    #[must_use]
    pub fn datagram(&self) -> Option<&'a [u8]> {
        if self.protocol == IpProtocol::Udp { self.transport.get(UdpHeader::LEN..) } else { None }
    }
}

/// A TCP segment. In `from` and `to`, an IPv6 address is reduced to its last four bytes, which are the IPv4 address of
/// the same node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment<'a> {
    /// The source.
    pub from: SocketAddrV4,
    /// The destination.
    pub to: SocketAddrV4,
    /// The sequence number.
    pub number: u32,
    ends: (SocketAddr, SocketAddr),
    acknowledgement: u32,
    flags: u8,
    /// The part of the stream that the segment carries.
    pub data: &'a [u8],
}

impl<'a> Segment<'a> {
    /// The flag of the last segment of a stream.
    pub const FIN: u8 = 0x01;
    /// The flag of the first segment of a stream.
    pub const SYN: u8 = 0x02;
    /// The flag of a segment that resets the connection.
    pub const RST: u8 = 0x04;
    /// The flag of a segment that acknowledges data.
    pub const ACK: u8 = 0x10;
    /// The flag of the last segment of a write.
    pub const PSH: u8 = 0x08;
    /// The flag of a segment with an urgent pointer.
    pub const URG: u8 = 0x20;

    /// Parses the IP and TCP headers. Returns `None` for packets of other protocols.
    #[must_use]
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        let packet = IpPacket::parse(bytes)?;
        if packet.protocol != IpProtocol::Tcp {
            return None;
        }
        let tcp = TcpSlice::from_slice(packet.transport).ok()?;
        let (source_port, destination_port) = (tcp.source_port(), tcp.destination_port());
        Some(Self {
            from: SocketAddrV4::new(last_four_bytes(packet.source), source_port),
            to: SocketAddrV4::new(last_four_bytes(packet.destination), destination_port),
            number: tcp.sequence_number(),
            ends: ((packet.source, source_port).into(), (packet.destination, destination_port).into()),
            acknowledgement: tcp.acknowledgment_number(),
            flags: flags_of(&tcp),
            data: tcp.payload(),
        })
    }

    /// Returns the source and the destination.
    #[must_use]
    pub fn ends(&self) -> (SocketAddr, SocketAddr) {
        self.ends
    }

    /// Returns the acknowledgment number, if the segment has the flag ACK.
    #[must_use]
    pub fn acknowledged(&self) -> Option<u32> {
        self.has(Self::ACK).then_some(self.acknowledgement)
    }

    /// Returns the sequence number after the segment. A SYN and a FIN each take one.
    #[must_use]
    pub fn next_number(&self) -> u32 {
        self.end().wrapping_add(u32::from(self.has(Self::SYN)) + u32::from(self.has(Self::FIN)))
    }

    /// Returns whether the segment has this flag.
    #[must_use]
    pub fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Returns whether the segment asks for a connection: a SYN without an ACK.
    #[must_use]
    pub fn is_initial_syn(&self) -> bool {
        self.has(Self::SYN) && !self.has(Self::ACK)
    }

    /// Returns the sequence number after the last byte of the data.
    #[must_use]
    pub fn end(&self) -> u32 {
        // A packet has at most 64 KiB.
        self.number.wrapping_add(self.data.len() as u32)
    }
}

/// Returns the flags of a TCP header, as the bits that [`Segment`] names. etherparse has them only one by one.
#[must_use]
pub fn flags_of(tcp: &TcpSlice<'_>) -> u8 {
    const FLAGS_OFFSET: usize = 13;
    tcp.header_slice()[FLAGS_OFFSET]
}

fn last_four_bytes(address: IpAddr) -> Ipv4Addr {
    match address {
        IpAddr::V4(address) => address,
        IpAddr::V6(address) => Ipv4Addr::from_bits(address.to_bits() as u32),
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const DATA: &[u8] = b"PING";
    const MIN_HEADER_BYTES: usize = 20;
    const IPV6_HEADER_BYTES: usize = 40;

    /// Returns an IPv4 header from 10.64.0.1 to 10.0.0.2, with this many words of options.
    fn v4(protocol: u8, options: u8) -> Vec<u8> {
        let mut header = vec![0x45 + options, 0, 0, 0, 0, 0, 0x40, 0, 64, protocol, 0, 0, 10, 64, 0, 1, 10, 0, 0, 2];
        header.extend(vec![1; usize::from(options) * 4]);
        header
    }

    /// Returns an IPv6 header between the same nodes.
    fn v6(protocol: u8) -> Vec<u8> {
        let prefix = [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        [&[0x60, 0, 0, 0, 0, 0, protocol, 64][..], &prefix, &[10, 64, 0, 1], &prefix, &[10, 0, 0, 2]].concat()
    }

    /// Returns a TCP header from port 5000 to port 80, with this many words of options.
    fn tcp(flags: u8, options: u8) -> Vec<u8> {
        let mut header = vec![0x13, 0x88, 0, 80, 0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 0, (5 + options) << 4, flags];
        header.extend(vec![1; 6 + usize::from(options) * 4]);
        header
    }

    #[test]
    fn a_segment_parses_in_both_families_with_any_options_unless_a_header_is_truncated() {
        let (of_v4, of_v6) = (["10.64.0.1:5000", "10.0.0.2:80"], ["[fd00::a40:1]:5000", "[fd00::a00:2]:80"]);
        for (ip, ends) in [(v4(6, 0), of_v4), (v4(6, 10), of_v4), (v6(6), of_v6)] {
            for options in [0, 3, 10] {
                let bytes = [&ip, &tcp(Segment::ACK, options), DATA].concat();
                let segment = Segment::parse(&bytes).unwrap();
                assert_eq!(segment.ends(), ends.map(|end| end.parse().unwrap()).into());
                assert_eq!((segment.number, segment.acknowledged(), segment.data), (u32::MAX - 1, Some(0), DATA));
                assert_eq!(segment.end(), 2, "sequence numbers wrap around");
                for length in 0..bytes.len() {
                    assert_eq!(IpPacket::parse(&bytes[..length]).is_some(), length >= ip.len(), "{length}");
                    assert_eq!(Segment::parse(&bytes[..length]).is_some(), length >= bytes.len() - DATA.len());
                }
            }
        }
    }

    #[test]
    fn only_tcp_and_udp_have_ports_and_only_tcp_has_segments() {
        use IpProtocol::{Icmp, Other, Tcp, Udp};
        let ports = Some((5000, 80));
        for (number, expected) in
            [(6, (Tcp, ports)), (17, (Udp, ports)), (1, (Icmp, None)), (58, (Icmp, None)), (0, (Other, None))]
        {
            for ip in [v4(number, 0), v6(number)] {
                let bytes = [ip, tcp(0, 0)].concat();
                let packet = IpPacket::parse(&bytes).unwrap();
                assert_eq!((packet.protocol, packet.ports()), expected);
                assert_eq!(Segment::parse(&bytes).is_some(), packet.protocol == Tcp);
            }
        }
    }

    #[test]
    fn only_the_first_fragment_has_ports() {
        for (flags_and_offset, ports) in [([0x20, 0], Some((5000, 80))), ([0x20, 1], None), ([0x01, 0], None)] {
            let mut bytes = [v4(17, 0), tcp(0, 0)].concat();
            bytes[6..8].copy_from_slice(&flags_and_offset);
            assert_eq!(IpPacket::parse(&bytes).unwrap().ports(), ports);
        }
    }

    #[test]
    fn an_unknown_version_and_a_header_length_below_the_minimum_are_rejected() {
        for (offset, byte) in [(0, 0x55), (0, 0x44), (0, 0x40), (32, 0x40)] {
            let mut bytes = [v4(6, 0), tcp(0, 0)].concat();
            bytes[offset] = byte;
            assert_eq!(Segment::parse(&bytes), None, "{byte:#x} at {offset}");
        }
    }

    #[test]
    fn only_a_syn_without_an_ack_asks_for_a_connection() {
        let asks = |flags| Segment::parse(&[v4(6, 0), tcp(flags, 0)].concat()).unwrap().is_initial_syn();
        assert_eq!([Segment::SYN, Segment::SYN | Segment::ACK, Segment::RST].map(asks), [true, false, false]);
    }

    proptest! {
        /// The start of a valid header lets most cases get past the version and the protocol.
        #[test]
        fn random_bytes_never_panic_and_data_follows_both_headers(
            header in prop_oneof![Just(v4(6, 0)), Just(v6(6))],
            kept in 0..=IPV6_HEADER_BYTES,
            rest in vec(any::<u8>(), 0..128),
        ) {
            let bytes = [&header[..kept.min(header.len())], &rest].concat();
            if let Some(packet) = IpPacket::parse(&bytes) {
                prop_assert!(bytes.ends_with(packet.transport));
                prop_assert!(packet.transport.len() + MIN_HEADER_BYTES <= bytes.len());
                prop_assert!(packet.ports().is_none() || packet.transport.len() >= 4);
            }
            if let Some(segment) = Segment::parse(&bytes) {
                prop_assert!(bytes.ends_with(segment.data));
                prop_assert!(segment.data.len() + 2 * MIN_HEADER_BYTES <= bytes.len());
            }
        }
    }
}
