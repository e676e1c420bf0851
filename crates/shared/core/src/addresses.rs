//! The addresses of nodes with a network of their own, and the recipients of packets.
//!
//! Each node has an IPv4 address, and an IPv6 address that ends with it.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use crate::base::{NodeKind, NodeName};
use crate::ip::{IpPacket, IpProtocol};

/// The address of the relay to the first external host.
pub const FIRST_RELAY: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// The address of `eth0` on the machine that the nodes of `network=localhost` share. It is not in `10.0.0.0/8`, because
/// programs find their own address by connecting to `10.255.255.255`, which must not be a broadcast address.
pub const SHARED_ADDRESS: Ipv4Addr = Ipv4Addr::new(172, 16, 0, 1);

/// The kinds of nodes, and the subnet of `10.0.0.0/8` for each.
const SUBNETS: [(NodeKind, u32); 3] = [(NodeKind::Server, 0), (NodeKind::Client, 1), (NodeKind::Node, 2)];
/// The subnet of the name server, of servers that have moved, and of the kinds that send no packets.
const SPARE_SUBNET: u32 = 3;

/// The second bytes of the addresses that a server gets when it moves, in turn. They are in the spare subnet.
const MOVED_BLOCKS: RangeInclusive<u8> = 193..=254;

/// The network `10.0.0.0/8`.
const NETWORK: u32 = 10 << 24;

/// The lowest bit of the node kind in an address.
const KIND_BIT: u32 = 22;
/// The greatest number of a node that has an address of its own.
const LAST_NUMBER: u32 = (1 << 21) - 1;
/// The prefix of the IPv6 addresses.
const PREFIX: [u8; 12] = [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// Returns the address of a node: `10.0.0.1` for s1, `10.64.0.1` for c1, `10.128.0.0` for n0.
pub fn address_of(name: NodeName) -> Ipv4Addr {
    let subnet = match SUBNETS.iter().find(|(kind, _)| *kind == name.kind) {
        Some((_, subnet)) => *subnet,
        None => SPARE_SUBNET,
    };
    let host = name.number & LAST_NUMBER;
    Ipv4Addr::from_bits(NETWORK | (subnet << KIND_BIT) | host)
}

/// Returns the address that follows the present one of a node: `10.193.0.1` after `10.0.0.1`, and then `10.194.0.1`.
/// Returns `None` unless the node is one of s0 to s65535.
#[must_use]
pub fn next_address(node: NodeName, present: Ipv4Addr) -> Option<Ipv4Addr> {
    if node.kind != NodeKind::Server {
        return None;
    }
    let [high, low] = u16::try_from(node.number).ok()?.to_be_bytes();
    let next = present.octets()[1] + 1;
    let block = if MOVED_BLOCKS.contains(&next) { next } else { *MOVED_BLOCKS.start() };
    Some(Ipv4Addr::new(10, block, high, low))
}

/// Returns whether this is the address of a server that has moved.
#[must_use]
pub fn is_moved(address: Ipv4Addr) -> bool {
    let [network, block, ..] = address.octets();
    network == 10 && MOVED_BLOCKS.contains(&block)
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
    let [.., a, b, c, d] = octets;
    octets.starts_with(&PREFIX).then(|| Ipv4Addr::new(a, b, c, d))
}

/// Returns the node that has or had this address.
#[must_use]
pub fn node_at(address: Ipv4Addr) -> Option<NodeName> {
    if is_moved(address) {
        let [.., high, low] = address.octets();
        return Some(NodeName::server(u16::from_be_bytes([high, low]).into()));
    }
    let bits = address.to_bits();
    let prefix = bits & (u32::MAX << KIND_BIT);
    let (kind, _) = SUBNETS.iter().find(|(_, subnet)| prefix == NETWORK | (subnet << KIND_BIT))?;
    Some(NodeName { kind: *kind, number: bits & LAST_NUMBER })
}

/// Who an IP packet is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipients {
    /// No node has its destination address.
    Nobody,
    /// The node with that address.
    One(NodeName),
    /// It is a broadcast or multicast.
    All,
}

/// Returns who an IP packet is for.
#[must_use]
pub fn recipients(packet: &[u8]) -> Recipients {
    let Some(packet) = IpPacket::parse(packet) else { return Recipients::Nobody };
    if packet.destination.is_multicast() || is_broadcast(packet.destination) {
        return Recipients::All;
    }
    let node = match packet.destination {
        IpAddr::V4(address) => node_at(address),
        IpAddr::V6(address) => ipv4_of(address).and_then(node_at),
    };
    node.map_or(Recipients::Nobody, Recipients::One)
}

/// Returns whether this is the broadcast address of the nodes' network, or the limited one.
fn is_broadcast(address: IpAddr) -> bool {
    address == Ipv4Addr::new(10, 255, 255, 255) || address == Ipv4Addr::BROADCAST
}

/// Returns the recipient of an IP packet for a single node, and its [`message_type`].
#[must_use]
pub fn recipient(packet: &[u8]) -> Option<(NodeName, Cow<'static, str>)> {
    let Recipients::One(node) = recipients(packet) else { return None };
    Some((node, message_type(packet)))
}

/// Returns the message type of an IP packet: the protocol, with the port of the service. That is the lower of the two
/// ports, because clients use ephemeral ports.
#[must_use]
pub fn message_type(packet: &[u8]) -> Cow<'static, str> {
    message_type_with(packet, u16::min)
}

/// Does the same as [`message_type`], with a function that returns the port of the service for the two ports.
pub fn message_type_with(packet: &[u8], service_port: impl FnOnce(u16, u16) -> u16) -> Cow<'static, str> {
    let Some(packet) = IpPacket::parse(packet) else { return "ip".into() };
    let protocol = match packet.protocol {
        IpProtocol::Tcp => "tcp",
        IpProtocol::Udp => "udp",
        IpProtocol::Icmp => "icmp",
        IpProtocol::Other => "ip",
    };
    let Some((from, to)) = packet.ports() else { return protocol.into() };
    let port = service_port(from, to);
    // This runs for every packet, and is faster than `format!`.
    [protocol, ":", itoa::Buffer::new().format(port)].concat().into()
}

/// Returns whether this is the address of a relay to an external host.
pub fn is_relay(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V4(ip) if ip.is_loopback() && ip >= FIRST_RELAY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_maps_back_to_its_node() {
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
    fn message_type_has_the_service_port() {
        // What follows the ports in a TCP header.
        let rest = [0, 0, 0, 0, 0, 0, 0, 0, 5 << 4, 0, 0, 0, 0, 0, 0, 0];
        let packet = |protocol: u8, ports: [u8; 4]| {
            let header = [0x45, 0, 0, 40, 0, 0, 0, 0, 64, protocol, 0, 0, 10, 64, 0, 1, 10, 0, 0, 2];
            recipient(&[&header[..], &ports, &rest].concat())
        };
        let to = NodeName::server(2);
        assert_eq!(packet(6, [0, 80, 200, 0]), Some((to, "tcp:80".into())));
        assert_eq!(packet(17, [200, 0, 0, 53]), Some((to, "udp:53".into())));
        assert_eq!(packet(1, [8, 0, 0, 0]), Some((to, "icmp".into())));
        assert_eq!(recipient(&[0x60; 40]), None);
        let of_v6 = [
            &[0x60, 0, 0, 0, 0, 20, 6, 64][..],
            &[0; 16],
            &ipv6_of([10, 0, 0, 2].into()).octets(),
            &[200, 0, 0, 80],
            &rest,
        ];
        assert_eq!(recipient(&of_v6.concat()), Some((to, "tcp:80".into())));
    }

    #[test]
    fn a_broadcast_or_multicast_is_for_all_nodes() {
        let to = |address: [u8; 4]| {
            recipients(&[&[0x45, 0, 0, 20, 0, 0, 0, 0, 64, 17, 0, 0, 10, 0, 0, 1][..], &address].concat())
        };
        assert_eq!([[239, 1, 2, 3], [10, 255, 255, 255], [255; 4]].map(to), [Recipients::All; 3]);
        assert_eq!(
            [[10, 0, 0, 255], [11, 255, 255, 255]].map(to),
            [Recipients::One(NodeName::server(255)), Recipients::Nobody]
        );
    }
}
