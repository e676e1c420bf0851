//! Converts packets to and from bytes: the options of TCP, and ICMP errors. `splitbrain_core::ip` has the headers.

use std::net::SocketAddr;

use etherparse::icmpv4::DestUnreachableHeader;
use etherparse::icmpv6::DestUnreachableCode;
use etherparse::{
    Icmpv4Header, Icmpv4Type, Icmpv6Header, Icmpv6Type, TcpHeader, TcpOptionElement, TcpOptions, TcpSlice,
};
use splitbrain_core::ip::{
    IpPacket, IpProtocol, Marks, Segment, flags_of, port_unreachable_packet, tcp_header, tcp_packet, udp_packet,
};

use crate::packet::{NetPacket, PacketBody, TcpSegment, WINDOW_SHIFT};

pub fn encode(packet: &NetPacket) -> Vec<u8> {
    let NetPacket { source, destination, marks, .. } = *packet;
    match &packet.payload {
        PacketBody::Tcp(segment) => {
            let header = TcpHeader {
                window_size: segment.window,
                urgent_pointer: segment.urgent_pointer,
                options: encode_options(segment),
                ..tcp_header(segment.flags, segment.sequence, segment.acknowledgement)
            };
            tcp_packet(source, destination, marks, header, &segment.data)
        }
        PacketBody::Udp(data) => udp_packet(source, destination, marks, data),
        PacketBody::PortUnreachable(data) => {
            let quote = udp_packet(destination, source, Marks::default(), data);
            port_unreachable_packet(source.ip(), destination.ip(), marks, &quote)
        }
    }
}

fn encode_options(segment: &TcpSegment) -> TcpOptions {
    use TcpOptionElement::{
        MaximumSegmentSize, Noop, SelectiveAcknowledgement, SelectiveAcknowledgementPermitted, Timestamp, WindowScale,
    };
    let stamps = Timestamp(segment.stamp, segment.echo);
    let sack = |index: usize| segment.sack.get(index).map(|&[start, end]| (start, end));
    let options: &[_] = if segment.has(Segment::RST) {
        &[]
    } else if segment.has(Segment::SYN) {
        &[MaximumSegmentSize(segment.mss), Noop, WindowScale(WINDOW_SHIFT), SelectiveAcknowledgementPermitted, stamps]
    } else if let Some(first) = sack(0) {
        &[Noop, Noop, stamps, Noop, Noop, SelectiveAcknowledgement(first, [1, 2, 3].map(sack))]
    } else {
        &[Noop, Noop, stamps]
    };
    TcpOptions::try_from_elements(options).expect("a segment has at most three SACK ranges")
}

/// Returns `None` for a malformed packet, and for one of another protocol.
pub fn decode(bytes: &[u8]) -> Option<NetPacket> {
    let packet = IpPacket::parse(bytes)?;
    let marks = packet.marks;
    let payload = match packet.protocol {
        IpProtocol::Tcp => PacketBody::Tcp(decode_tcp(packet.transport)?),
        IpProtocol::Udp => PacketBody::Udp(packet.datagram()?.to_vec()),
        IpProtocol::Icmp => return Some(NetPacket { marks, ..decode_icmp(&packet)? }),
        IpProtocol::Other => return None,
    };
    let (from, to) = packet.ports()?;
    let (source, destination) = (SocketAddr::new(packet.source, from), SocketAddr::new(packet.destination, to));
    Some(NetPacket { source, destination, marks, payload, hop: None })
}

fn decode_icmp(packet: &IpPacket<'_>) -> Option<NetPacket> {
    let (is_port_unreachable, quote) = if packet.source.is_ipv4() {
        let (header, quote) = Icmpv4Header::from_slice(packet.transport).ok()?;
        (header.icmp_type == Icmpv4Type::DestinationUnreachable(DestUnreachableHeader::Port), quote)
    } else {
        let (header, quote) = Icmpv6Header::from_slice(packet.transport).ok()?;
        (header.icmp_type == Icmpv6Type::DestinationUnreachable(DestUnreachableCode::Port), quote)
    };
    if !is_port_unreachable || IpPacket::parse(quote)?.protocol != IpProtocol::Udp {
        return None;
    }
    let original = decode(quote)?;
    let PacketBody::Udp(data) = &original.payload else { return None };
    Some(original.reply(PacketBody::PortUnreachable(data.clone())))
}

fn decode_tcp(bytes: &[u8]) -> Option<TcpSegment> {
    let tcp = TcpSlice::from_slice(bytes).ok()?;
    let mut segment = TcpSegment {
        flags: flags_of(&tcp),
        sequence: tcp.sequence_number(),
        acknowledgement: tcp.acknowledgment_number(),
        window: tcp.window_size(),
        urgent_pointer: tcp.urgent_pointer(),
        data: tcp.payload().to_vec(),
        ..TcpSegment::default()
    };
    // An unknown option ends the list, but the segment is still valid.
    for option in tcp.options_iterator().map_while(Result::ok) {
        match option {
            TcpOptionElement::MaximumSegmentSize(mss) => segment.mss = mss,
            TcpOptionElement::Timestamp(stamp, echo) => (segment.stamp, segment.echo) = (stamp, echo),
            TcpOptionElement::SelectiveAcknowledgement(first, others) => {
                segment.sack = std::iter::once(first).chain(others.into_iter().flatten()).map(Into::into).collect();
            }
            _ => {}
        }
    }
    Some(segment)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn packets(data: &[u8]) -> Vec<NetPacket> {
        let segment = TcpSegment { sequence: u32::MAX, stamp: 7, echo: 8, window: 9, ..TcpSegment::default() };
        let payloads = [
            PacketBody::Tcp(TcpSegment { flags: Segment::SYN, mss: 1_460, ..segment.clone() }),
            PacketBody::Tcp(TcpSegment {
                flags: Segment::ACK,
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

    proptest! {
        #[test]
        fn packets_round_trip(data in vec(any::<u8>(), 0..40)) {
            for packet in packets(&data) {
                prop_assert_eq!(decode(&encode(&packet)), Some(packet));
            }
        }

        #[test]
        fn a_damaged_packet_does_not_panic(index in 0..120_usize, byte: u8, length in 0..120_usize) {
            for packet in packets(b"data") {
                let mut bytes = encode(&packet);
                if let Some(old) = bytes.get_mut(index) {
                    *old = byte;
                }
                let _ = (decode(&bytes), decode(&bytes[..length.min(bytes.len())]));
            }
        }
    }
}
