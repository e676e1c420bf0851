//! The addresses of nodes with a network of their own, and the recipients of packets.
//!
//! Each node has an address of IPv4, and one of IPv6 that ends with it. In virtual time there are only packets of IPv4, in which
//! a stand-in has the place of an address of IPv6: the same address of IPv4 with one more bit. So programs see both families,
//! and one stack is enough.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::base::{NodeKind, NodeName};

/// The address for the first host outside.
pub const FIRST_RELAY: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// The kinds of nodes, and the subnet of `10.0.0.0/8` for each.
const SUBNETS: [(NodeKind, u32); 3] = [(NodeKind::Server, 0), (NodeKind::Client, 1), (NodeKind::Node, 2)];
/// Where the kind of a node begins in its address.
const KIND_BIT: u32 = 22;
/// The bit that only stand-ins have.
const STAND_IN: u32 = 1 << 21;
/// The greatest number of a node that has an address of its own.
const LAST_NUMBER: u32 = STAND_IN - 1;
/// How the addresses of IPv6 begin.
const PREFIX: [u8; 12] = [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// Returns the address of a node: `10.0.0.1` for s1, `10.64.0.1` for c1, `10.128.0.0` for n0.
pub fn address_of(name: NodeName) -> Ipv4Addr {
    let subnet = SUBNETS.iter().find(|(kind, _)| *kind == name.kind).map_or(3, |(_, subnet)| *subnet);
    Ipv4Addr::from_bits(10 << 24 | subnet << KIND_BIT | name.number & LAST_NUMBER)
}

/// Returns the address of IPv6 that belongs to one of IPv4: `fd00::10.0.0.1` for `10.0.0.1`.
#[must_use]
pub fn ipv6_of(address: Ipv4Addr) -> Ipv6Addr {
    let mut octets = [0; 16];
    octets[..12].copy_from_slice(&PREFIX);
    octets[12..].copy_from_slice(&address.octets());
    octets.into()
}

/// Returns the address of IPv4 that belongs to one of IPv6.
fn ipv4_of(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let octets = address.octets();
    let last = octets.last_chunk::<4>().filter(|_| octets.starts_with(&PREFIX))?;
    Some(Ipv4Addr::from(*last))
}

/// Returns the stand-in for an address of IPv6: `10.32.0.1` for that of s1, and `127.32.0.1` for `::1`. There is none for
/// addresses that no node has.
#[must_use]
pub fn stand_in_for(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let address = if address.is_loopback() { Some(Ipv4Addr::LOCALHOST) } else { ipv4_of(address) };
    address.map(|address| in_family(address, true))
}

/// Returns whether this address stands for one of IPv6.
#[must_use]
pub fn is_stand_in(address: Ipv4Addr) -> bool {
    address.to_bits() & STAND_IN != 0
}

/// Returns an address of IPv4, or the stand-in for the address of IPv6 that belongs to it.
#[must_use]
pub fn in_family(address: Ipv4Addr, is_v6: bool) -> Ipv4Addr {
    let address = address.to_bits() & !STAND_IN;
    Ipv4Addr::from_bits(if is_v6 { address | STAND_IN } else { address })
}

/// Returns the address for which this one stands. An address that is no stand-in is returned as it is.
#[must_use]
pub fn behind(address: Ipv4Addr) -> IpAddr {
    let plain = in_family(address, false);
    match is_stand_in(address) {
        true if plain.is_loopback() => Ipv6Addr::LOCALHOST.into(),
        true => ipv6_of(plain).into(),
        false => address.into(),
    }
}

/// Returns the node with this address, or with this stand-in.
fn node_at(address: Ipv4Addr) -> Option<NodeName> {
    let bits = address.to_bits();
    let (kind, _) = SUBNETS.iter().find(|(_, subnet)| bits >> KIND_BIT == 10 << 2 | subnet)?;
    Some(NodeName { kind: *kind, number: bits & LAST_NUMBER })
}

/// What the header of IP says of a packet.
struct Header {
    to: Ipv4Addr,
    protocol: u8,
    length: usize,
    /// Whether the header of the protocol follows. Only the first fragment of a packet has it.
    is_first: bool,
}

impl Header {
    fn of(packet: &[u8]) -> Option<Self> {
        match packet.first()? >> 4 {
            4 => {
                let to: [u8; 4] = packet.get(16..20)?.try_into().expect("four bytes");
                let is_first = u16::from_be_bytes([packet[6], packet[7]]) & 0x1fff == 0;
                Some(Self { to: to.into(), protocol: packet[9], length: usize::from(packet[0] & 0xf) * 4, is_first })
            }
            6 => {
                let to: [u8; 16] = packet.get(24..40)?.try_into().expect("16 bytes");
                Some(Self { to: ipv4_of(to.into())?, protocol: packet[6], length: 40, is_first: true })
            }
            _ => None,
        }
    }
}

/// Returns the recipient of an IP packet, and its protocol with the port of the service. That is the lower one of both
/// ports, because clients use high ports.
pub fn recipient(packet: &[u8]) -> Option<(NodeName, Cow<'static, str>)> {
    let Header { to, protocol, length, is_first } = Header::of(packet)?;
    let ports = packet.get(length..length + 4).map(|ports| {
        let port = |at: usize| u16::from_be_bytes([ports[at], ports[at + 1]]);
        port(0).min(port(2))
    });
    let kind = match (protocol, ports.filter(|_| is_first)) {
        (1 | 58, _) => "icmp".into(),
        (6, None) => "tcp".into(),
        (17, None) => "udp".into(),
        (6, Some(port)) => format!("tcp:{port}").into(),
        (17, Some(port)) => format!("udp:{port}").into(),
        _ => "ip".into(),
    };
    Some((node_at(to)?, kind))
}

/// Returns whether this is an address for a host outside.
pub fn is_relay(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V4(ip) if ip.is_loopback() && ip >= FIRST_RELAY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_its_node() {
        for (name, address) in [
            (NodeName::server(1), "10.0.0.1"),
            (NodeName::server(300), "10.0.1.44"),
            (NodeName::client(2), "10.64.0.2"),
            (NodeName::node(0), "10.128.0.0"),
        ] {
            assert_eq!((address_of(name).to_string().as_str(), node_at(address_of(name))), (address, Some(name)));
        }
        assert_eq!([[224, 0, 0, 22], [10, 192, 0, 1]].map(|other| node_at(other.into())), [None, None]);
    }

    #[test]
    fn a_packet_is_named_by_the_port_of_its_service() {
        let packet = |protocol: u8, ports: [u8; 4]| {
            let header = [0x45, 0, 0, 24, 0, 0, 0, 0, 64, protocol, 0, 0, 10, 64, 0, 1, 10, 0, 0, 2];
            recipient(&[&header[..], &ports].concat())
        };
        let to = NodeName::server(2);
        assert_eq!(packet(6, [0, 80, 200, 0]), Some((to, "tcp:80".into())));
        assert_eq!(packet(17, [200, 0, 0, 53]), Some((to, "udp:53".into())));
        assert_eq!(packet(1, [8, 0, 0, 0]), Some((to, "icmp".into())));
        assert_eq!(recipient(&[0x60; 40]), None);
        let of_v6 =
            [&[0x60, 0, 0, 0, 0, 4, 6, 64][..], &[0; 16], &ipv6_of([10, 0, 0, 2].into()).octets(), &[200, 0, 0, 80]];
        assert_eq!(recipient(&of_v6.concat()), Some((to, "tcp:80".into())));
    }

    #[test]
    fn a_stand_in_is_an_address_of_ipv6() {
        for (address, stand_in) in
            [("fd00::10.64.0.1", "10.96.0.1"), ("fd00::a00:12c", "10.32.1.44"), ("::1", "127.32.0.1")]
        {
            let (address, stand_in): (Ipv6Addr, Ipv4Addr) =
                (address.parse().expect("v6"), stand_in.parse().expect("v4"));
            assert_eq!((stand_in_for(address), behind(stand_in)), (Some(stand_in), address.into()));
        }
        assert_eq!(stand_in_for("fe80::1".parse().expect("v6")), None);
        assert_eq!(node_at([10, 96, 0, 1].into()), Some(NodeName::client(1)));
        assert_eq!(behind([10, 64, 0, 1].into()), IpAddr::from([10, 64, 0, 1]));
    }
}
