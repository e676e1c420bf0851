//! Converts packets to and from bytes: the options of TCP, and ICMP errors. `splitbrain_core::ip` has the headers.

use std::net::{IpAddr, SocketAddr};

use splitbrain_core::ip::{IpPacket, IpProtocol, Marks, Segment, TcpHeader, icmp_packet, tcp_packet, udp_packet};

use crate::packet::{NetPacket, PacketBody, TcpSegment, WINDOW_SHIFT};

const ICMP_HEADER_BYTES: usize = 8;
const MAX_OPTION_BYTES: usize = 40;

// The kinds of TCP options.
const PADDING: u8 = 1;
const MSS: u8 = 2;
const WINDOW_SCALE: u8 = 3;
const SACK_PERMITTED: u8 = 4;
const SACK: u8 = 5;
const TIMESTAMPS: u8 = 8;

/// Returns the ICMP type and code of "port unreachable".
fn port_unreachable(address: IpAddr) -> [u8; 2] {
    if address.is_ipv4() { [3, 3] } else { [1, 4] }
}

pub fn encode(packet: &NetPacket) -> Vec<u8> {
    let NetPacket { source, destination, marks, .. } = *packet;
    match &packet.payload {
        PacketBody::Tcp(segment) => {
            let TcpSegment { sequence, acknowledgement, flags, window, urgent_pointer, .. } = *segment;
            let options = &encode_options(segment);
            let header = TcpHeader { sequence, acknowledgement, flags, window, urgent_pointer, options };
            tcp_packet(source, destination, marks, header, &segment.data)
        }
        PacketBody::Udp(data) => udp_packet(source, destination, marks, data),
        PacketBody::PortUnreachable(data) => {
            let [kind, code] = port_unreachable(source.ip());
            let quote = udp_packet(destination, source, Marks::default(), data);
            icmp_packet(source.ip(), destination.ip(), marks, kind, code, &quote)
        }
    }
}

fn encode_options(segment: &TcpSegment) -> Vec<u8> {
    let mut options = Vec::with_capacity(MAX_OPTION_BYTES);
    if segment.has(Segment::SYN) {
        let [high, low] = segment.mss.to_be_bytes();
        options.extend([MSS, 4, high, low, PADDING, WINDOW_SCALE, 3, WINDOW_SHIFT]);
    }
    if !segment.has(Segment::RST) {
        options.extend(if segment.has(Segment::SYN) { [SACK_PERMITTED, 2] } else { [PADDING; 2] });
        options.extend([TIMESTAMPS, 10]);
        options.extend([segment.stamp, segment.echo].map(u32::to_be_bytes).as_flattened());
    }
    if !segment.sack.is_empty() {
        options.extend([PADDING, PADDING, SACK, 2 + 8 * segment.sack.len() as u8]);
        options.extend(segment.sack.as_flattened().iter().flat_map(|edge| edge.to_be_bytes()));
    }
    options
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
    let (header, quote) = packet.transport.split_at_checked(ICMP_HEADER_BYTES)?;
    if IpPacket::parse(quote)?.protocol != IpProtocol::Udp || !header.starts_with(&port_unreachable(packet.source)) {
        return None;
    }
    let original = decode(quote)?;
    let PacketBody::Udp(data) = &original.payload else { return None };
    Some(original.reply(PacketBody::PortUnreachable(data.clone())))
}

fn decode_tcp(bytes: &[u8]) -> Option<TcpSegment> {
    let (header, data) = TcpHeader::parse(bytes)?;
    let TcpHeader { sequence, acknowledgement, flags, window, urgent_pointer, mut options } = header;
    let data = data.to_vec();
    let mut segment =
        TcpSegment { sequence, acknowledgement, flags, window, urgent_pointer, data, ..TcpSegment::default() };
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
