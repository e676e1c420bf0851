//! The addresses of nodes with a network of their own, and the recipients of packets.
//!
//! Each node has an IPv4 address, and an IPv6 address that ends with it. In virtual time all packets are IPv4, and an
//! IPv6 address is represented by its *IPv4 alias*: the node's IPv4 address with one more bit set. So programs see both
//! families, and one stack is enough.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::base::{NodeKind, NodeName};
use crate::ip::{IpPacket, IpProtocol};

/// The address of the relay to the first external host.
pub const FIRST_RELAY: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// The kinds of nodes, and the subnet of `10.0.0.0/8` for each.
const SUBNETS: [(NodeKind, u32); 3] = [(NodeKind::Server, 0), (NodeKind::Client, 1), (NodeKind::Node, 2)];
/// The lowest bit of the node kind in an address.
const KIND_BIT: u32 = 22;
/// The bit that only IPv4 aliases have.
const ALIAS_BIT: u32 = 1 << 21;
/// The greatest number of a node that has an address of its own.
const LAST_NUMBER: u32 = ALIAS_BIT - 1;
/// The prefix of the IPv6 addresses.
const PREFIX: [u8; 12] = [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// Returns the address of a node: `10.0.0.1` for s1, `10.64.0.1` for c1, `10.128.0.0` for n0.
pub fn address_of(name: NodeName) -> Ipv4Addr {
    let subnet = SUBNETS.iter().find(|(kind, _)| *kind == name.kind).map_or(3, |(_, subnet)| *subnet);
    Ipv4Addr::from_bits(10 << 24 | subnet << KIND_BIT | name.number & LAST_NUMBER)
}

/// Returns the IPv6 address that belongs to an IPv4 address: `fd00::10.0.0.1` for `10.0.0.1`.
#[must_use]
pub fn ipv6_of(address: Ipv4Addr) -> Ipv6Addr {
    let mut octets = [0; 16];
    octets[..12].copy_from_slice(&PREFIX);
    octets[12..].copy_from_slice(&address.octets());
    octets.into()
}

/// Returns the IPv4 address that belongs to an IPv6 address.
fn ipv4_of(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let octets = address.octets();
    let last = octets.last_chunk::<4>().filter(|_| octets.starts_with(&PREFIX))?;
    Some(Ipv4Addr::from(*last))
}

/// Returns the IPv4 alias of an IPv6 address: `10.32.0.1` for that of s1, and `127.32.0.1` for `::1`. There is none for
/// addresses that no node has.
#[must_use]
pub fn to_ipv4_alias(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let address = if address.is_loopback() { Some(Ipv4Addr::LOCALHOST) } else { ipv4_of(address) };
    address.map(|address| in_family(address, true))
}

/// Returns whether this address is the alias of an IPv6 address.
#[must_use]
pub fn is_ipv4_alias(address: Ipv4Addr) -> bool {
    address.to_bits() & ALIAS_BIT != 0
}

/// Returns the plain IPv4 address, or with `is_v6` the alias of the IPv6 address that belongs to it.
#[must_use]
pub fn in_family(address: Ipv4Addr, is_v6: bool) -> Ipv4Addr {
    let address = address.to_bits() & !ALIAS_BIT;
    Ipv4Addr::from_bits(if is_v6 { address | ALIAS_BIT } else { address })
}

/// Returns the IPv6 address that an alias represents. Any other address is returned unchanged.
#[must_use]
pub fn from_ipv4_alias(address: Ipv4Addr) -> IpAddr {
    let plain = in_family(address, false);
    match is_ipv4_alias(address) {
        true if plain.is_loopback() => Ipv6Addr::LOCALHOST.into(),
        true => ipv6_of(plain).into(),
        false => address.into(),
    }
}

/// Returns the node with this address, or with this alias.
fn node_at(address: Ipv4Addr) -> Option<NodeName> {
    let bits = address.to_bits();
    let (kind, _) = SUBNETS.iter().find(|(_, subnet)| bits >> KIND_BIT == 10 << 2 | subnet)?;
    Some(NodeName { kind: *kind, number: bits & LAST_NUMBER })
}

/// Returns the recipient of an IP packet, and its message type: the protocol, with the port of the service. That is the
/// lower of the two ports, because clients use ephemeral ports.
pub fn recipient(packet: &[u8]) -> Option<(NodeName, Cow<'static, str>)> {
    let packet = IpPacket::parse(packet)?;
    let destination = match packet.destination {
        IpAddr::V4(address) => address,
        IpAddr::V6(address) => ipv4_of(address)?,
    };
    let protocol = match packet.protocol {
        IpProtocol::Tcp => "tcp",
        IpProtocol::Udp => "udp",
        IpProtocol::Icmp => "icmp",
        IpProtocol::Other => "ip",
    };
    let kind = match packet.ports() {
        Some((from, to)) => format!("{protocol}:{}", from.min(to)).into(),
        None => protocol.into(),
    };
    Some((node_at(destination)?, kind))
}

/// Returns whether this is the address of a relay to an external host.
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
    fn an_ipv4_alias_represents_an_ipv6_address() {
        for (address, alias) in
            [("fd00::10.64.0.1", "10.96.0.1"), ("fd00::a00:12c", "10.32.1.44"), ("::1", "127.32.0.1")]
        {
            let (address, alias): (Ipv6Addr, Ipv4Addr) = (address.parse().expect("v6"), alias.parse().expect("v4"));
            assert_eq!((to_ipv4_alias(address), from_ipv4_alias(alias)), (Some(alias), address.into()));
        }
        assert_eq!(to_ipv4_alias("fe80::1".parse().expect("v6")), None);
        assert_eq!(node_at([10, 96, 0, 1].into()), Some(NodeName::client(1)));
        assert_eq!(from_ipv4_alias([10, 64, 0, 1].into()), IpAddr::from([10, 64, 0, 1]));
    }
}
