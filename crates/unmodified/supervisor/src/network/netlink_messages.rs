//! Answers netlink requests for links, addresses, routes and sockets. Sources: netlink(7), rtnetlink(7)
//! and sock_diag(7).
//!
//! Deliberately missing: changes, which fail with `EPERM`, and filters for sockets, which `ss` then
//! applies to `/proc/net` itself.

use std::net::IpAddr;

use netlink_packet_core::{
    DefaultMessage, DoneMessage, Emitable as _, ErrorMessage, NLM_F_ACK, NLM_F_DUMP, NLM_F_MULTIPART, NetlinkBuffer,
    NetlinkHeader, NetlinkMessage, NetlinkMessagePayload, NetlinkPayload, NlaBuffer, parse_ip,
};
use netlink_packet_route::address::{AddressAttribute, AddressHeaderFlags, AddressMessage, AddressScope};
use netlink_packet_route::link::{LinkAttribute, LinkFlags, LinkHeader, LinkMessage, State, Stats};
use netlink_packet_route::route::{RouteAttribute, RouteHeader, RouteMessage, RouteProtocol, RouteScope, RouteType};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use nix::libc;
use rustix::io::Errno;
use splitbrain_core::ip::octets_of;
use splitbrain_tcpip::{Family, SocketProtocol};

use crate::abi::Plain;
use crate::network::interfaces::{Interface, PREFIX_LENGTH, QUEUE_LENGTH};
use crate::network::socket_table::{SocketLister, SocketRow};

const ALIGNMENT: usize = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// The sizes of `struct ifinfomsg`, `struct rtmsg` and `struct inet_diag_req_v2`.
const LINK_BYTES: usize = 16;
const ROUTE_BYTES: usize = 12;
const DIAG_REQUEST_BYTES: usize = 56;

/// A request, whose payload is read only as far as needed. `netlink_packet_route` rejects payloads that Linux accepts,
/// such as the single byte with which Go asks for a dump.
struct Request<'a>(NetlinkBuffer<&'a [u8]>);

impl Request<'_> {
    fn is_dump(&self) -> bool {
        self.0.flags() & NLM_F_DUMP != 0
    }

    /// Returns whether the request, which begins with an address family, asks for this address.
    fn wants(&self, address: IpAddr) -> bool {
        let asked = AddressFamily::from(self.0.payload().first().copied().unwrap_or(0));
        asked == family_of(address) || ![AddressFamily::Inet, AddressFamily::Inet6].contains(&asked)
    }

    /// Finds an attribute among those after a struct of `offset` bytes.
    fn attribute(&self, offset: usize, wanted: u16) -> Option<&[u8]> {
        let mut rest = self.0.payload().get(offset..)?;
        loop {
            let attribute = NlaBuffer::new(rest).ok()?;
            if attribute.kind() == wanted {
                return Some(attribute.value());
            }
            rest = rest.get(usize::from(attribute.length()).next_multiple_of(ALIGNMENT)..)?;
        }
    }

    /// Returns a datagram for each row of the answer, and one for its end or its error.
    fn replies<Row: NetlinkMessagePayload>(&self, port_id: u32, answer: Result<Vec<Row>, Errno>) -> Vec<Vec<u8>> {
        let status = |errno: i32, echoed_bytes: usize| {
            NetlinkPayload::Error(ErrorMessage::new(-errno, self.0.inner()[..echoed_bytes].to_vec(), Vec::new()))
        };
        let (rows, end, flags) = match answer {
            Ok(rows) if self.is_dump() => (rows, Some(NetlinkPayload::Done(DoneMessage::new(0))), NLM_F_MULTIPART),
            Ok(rows) => (rows, (self.0.flags() & NLM_F_ACK != 0).then(|| status(0, NetlinkHeader::LEN)), 0),
            Err(errno) => (Vec::new(), Some(status(errno.raw_os_error(), self.0.length() as usize)), 0),
        };
        let header = NetlinkHeader::new(flags, self.0.sequence_number(), port_id);
        let datagram = |payload| {
            let mut bytes = Vec::new();
            NetlinkMessage::new(header, payload).emit(&mut bytes).expect("a reply is valid");
            bytes
        };
        rows.into_iter().map(NetlinkPayload::InnerMessage).chain(end).map(datagram).collect()
    }
}

impl SocketLister<'_> {
    /// Returns a datagram for each reply to the requests that the socket with this port id has sent.
    pub fn answer_netlink(&mut self, protocol: i32, port_id: u32, mut bytes: &[u8]) -> Vec<Vec<u8>> {
        let mut datagrams = Vec::new();
        while let Ok(request) = NetlinkBuffer::new(bytes).map(Request) {
            datagrams.extend(match protocol {
                libc::NETLINK_ROUTE => request.replies(port_id, answer_route(&self.network.interfaces(), &request)),
                _ => request.replies(port_id, self.answer_sock_diag(&request)),
            });
            bytes = bytes.get((request.0.length() as usize).next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        datagrams
    }

    fn answer_sock_diag(&mut self, request: &Request<'_>) -> Result<Vec<DefaultMessage>, Errno> {
        let payload = request.0.payload();
        let [family, protocol, ..] = *payload else { return Err(Errno::INVAL) };
        let (protocol, ip_family) = match (i32::from(family), i32::from(protocol)) {
            _ if request.0.message_type() != SOCK_DIAG_BY_FAMILY => return Err(Errno::OPNOTSUPP),
            (libc::AF_INET, libc::IPPROTO_TCP) => (SocketProtocol::Tcp, Family::V4),
            (libc::AF_INET, libc::IPPROTO_UDP) => (SocketProtocol::Udp, Family::V4),
            (libc::AF_INET6, libc::IPPROTO_TCP) => (SocketProtocol::Tcp, Family::V6),
            (libc::AF_INET6, libc::IPPROTO_UDP) => (SocketProtocol::Udp, Family::V6),
            _ => return Err(Errno::NOENT),
        };
        if !request.is_dump() || payload.len() != DIAG_REQUEST_BYTES {
            return Err(Errno::OPNOTSUPP);
        }
        // A bit for each wanted state, then the local and the remote port, where 0 matches any.
        let states = u32::decode(&payload[4..]);
        let ports = <[[u8; 2]; 2]>::decode(&payload[8..]);
        let has_ports =
            |row: &SocketRow| (0..2).all(|end| [0, row.ends[end].port()].contains(&u16::from_be_bytes(ports[end])));
        let rows = self.socket_table(protocol, ip_family).into_iter();
        let rows = rows.filter(|row| states >> row.state as u8 & 1 == 1 && has_ports(row));
        Ok(rows.map(|row| DefaultMessage::new(SOCK_DIAG_BY_FAMILY, inet_diag_msg(family, &row))).collect())
    }
}

fn answer_route(interfaces: &[Interface], request: &Request<'_>) -> Result<Vec<RouteNetlinkMessage>, Errno> {
    /// The types come in groups of four: new, delete, get and set.
    const GET: u16 = 2;
    let addresses =
        interfaces.iter().map(|it| (it, it.v4.into())).chain(interfaces.iter().map(|it| (it, it.v6.into())));
    let addresses = addresses.filter(|(_, address)| request.wants(*address));
    match request.0.message_type() {
        kind if kind % 4 != GET => Err(Errno::PERM),
        libc::RTM_GETLINK if request.is_dump() => Ok(interfaces.iter().map(link).collect()),
        libc::RTM_GETLINK => {
            let index = LinkHeader::parse(request.0.payload()).map_err(|_| Errno::INVAL)?.index;
            let name =
                request.attribute(LINK_BYTES, libc::IFLA_IFNAME).and_then(|name| name.split(|byte| *byte == 0).next());
            let found =
                interfaces.iter().find(|it| it.index == index || index == 0 && name == Some(it.name.as_bytes()));
            Ok(vec![link(found.ok_or(Errno::NODEV)?)])
        }
        libc::RTM_GETADDR if request.is_dump() => Ok(addresses.map(|(it, own)| address(it, own)).collect()),
        libc::RTM_GETROUTE if request.is_dump() => {
            Ok(addresses.filter(|(it, _)| !it.is_loopback()).map(|(it, own)| route(it, own, None)).collect())
        }
        libc::RTM_GETROUTE => {
            route_to(interfaces, request.attribute(ROUTE_BYTES, libc::RTA_DST).ok_or(Errno::NETUNREACH)?)
        }
        // Such as neighbors and rules.
        _ if request.is_dump() => Ok(Vec::new()),
        _ => Err(Errno::OPNOTSUPP),
    }
}

fn route_to(interfaces: &[Interface], destination: &[u8]) -> Result<Vec<RouteNetlinkMessage>, Errno> {
    let to = parse_ip(destination).map_err(|_| Errno::INVAL)?;
    let own = |it: &Interface| if to.is_ipv4() { IpAddr::from(it.v4) } else { it.v6.into() };
    let reaches = |it: &&Interface| {
        let (network, length) = network_of(it, own(it));
        destination.starts_with(&octets_of(network)[..usize::from(length / 8)])
    };
    let interface = interfaces.iter().find(reaches).ok_or(Errno::NETUNREACH)?;
    Ok(vec![route(interface, own(interface), Some(to))])
}

fn family_of(address: IpAddr) -> AddressFamily {
    if address.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 }
}

/// Returns the network of one of the interface's addresses, and the length of its prefix.
fn network_of(interface: &Interface, own: IpAddr) -> (IpAddr, u8) {
    match own {
        IpAddr::V4(_) => (interface.v4_network().into(), PREFIX_LENGTH),
        IpAddr::V6(_) => (interface.v6_network().into(), interface.v6_prefix_length),
    }
}

fn link(interface: &Interface) -> RouteNetlinkMessage {
    let mut link = LinkMessage::default();
    link.header.index = interface.index;
    link.header.link_layer_type = interface.hardware_type().into();
    link.header.flags = LinkFlags::from_bits_retain(interface.flags());
    link.attributes = vec![
        LinkAttribute::IfName(interface.name.into()),
        LinkAttribute::TxQueueLen(QUEUE_LENGTH),
        LinkAttribute::OperState(if interface.is_loopback() { State::Unknown } else { State::Up }),
        LinkAttribute::Mtu(interface.mtu),
        LinkAttribute::Address(interface.hardware_address.into()),
        LinkAttribute::Broadcast(vec![if interface.is_loopback() { 0 } else { 0xff }; 6]),
        LinkAttribute::Stats(Stats::default()),
    ];
    RouteNetlinkMessage::NewLink(link)
}

fn address(interface: &Interface, own: IpAddr) -> RouteNetlinkMessage {
    let mut address = AddressMessage::default();
    address.header.family = family_of(own);
    address.header.prefix_len = network_of(interface, own).1;
    address.header.flags = AddressHeaderFlags::Permanent;
    address.header.scope = if interface.is_loopback() { AddressScope::Host } else { AddressScope::Universe };
    address.header.index = interface.index;
    address.attributes.push(AddressAttribute::Address(own));
    if own.is_ipv4() {
        address.attributes.extend([AddressAttribute::Local(own), AddressAttribute::Label(interface.name.into())]);
        address.attributes.extend(interface.broadcast().map(AddressAttribute::Broadcast));
    }
    RouteNetlinkMessage::NewAddress(address)
}

/// Returns the route to a host, or else to the network of the interface.
fn route(interface: &Interface, own: IpAddr, host: Option<IpAddr>) -> RouteNetlinkMessage {
    let (destination, length) = host.map_or(network_of(interface, own), |host| (host, octets_of(host).len() as u8 * 8));
    let mut route = RouteMessage::default();
    route.header.address_family = family_of(own);
    route.header.destination_prefix_length = length;
    route.header.table = RouteHeader::RT_TABLE_MAIN;
    route.header.protocol = RouteProtocol::Kernel;
    route.header.scope = if own.is_ipv4() { RouteScope::Link } else { RouteScope::Universe };
    route.header.kind = RouteType::Unicast;
    route.attributes = vec![
        RouteAttribute::Table(RouteHeader::RT_TABLE_MAIN.into()),
        RouteAttribute::Destination(destination.into()),
        RouteAttribute::PrefSource(own.into()),
        RouteAttribute::Oif(interface.index),
    ];
    RouteNetlinkMessage::NewRoute(route)
}

/// Encodes a socket for `sock_diag`, a family of netlink that netlink-packet-route does not cover.
fn inet_diag_msg(family: u8, SocketRow { state, ends, queues, uid, inode }: &SocketRow) -> Vec<u8> {
    let ports = ends.map(|end| end.port().to_be_bytes()).concat();
    let addresses = ends.map(|end| [octets_of(end.ip()), vec![0; 12]].concat()[..16].to_vec()).concat();
    // The interface, the cookie, the timer, the two queues, the owner and the inode.
    let rest = [0, *inode, 0, 0, queues[0], queues[1], *uid, *inode].to_bytes();
    [vec![family, *state as u8, 0, 0], ports, addresses, rest].concat()
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;

    #[test]
    fn a_dump_can_be_requested_with_only_an_address_family() {
        let (v4, v6) = (Ipv4Addr::LOCALHOST, Ipv6Addr::LOCALHOST);
        let lo = Interface { index: 1, name: "lo", mtu: 0, hardware_address: [0; 6], v4, v6, v6_prefix_length: 128 };
        let mut bytes = Vec::new();
        let payload = DefaultMessage::new(libc::RTM_GETADDR, vec![libc::AF_INET6 as u8]);
        NetlinkMessage::new(NetlinkHeader::new(NLM_F_DUMP, 7, 0), payload.into()).emit(&mut bytes).unwrap();
        let request = Request(NetlinkBuffer::new(&bytes[..]).unwrap());

        let replies = request.replies(9, answer_route(&[lo], &request));
        let replies =
            Vec::from_iter(replies.iter().map(|reply| NetlinkMessage::deserialize(reply).unwrap().into_parts()));
        let [
            (header, NetlinkPayload::InnerMessage(RouteNetlinkMessage::NewAddress(row))),
            (_, NetlinkPayload::Done(_)),
        ] = &replies[..]
        else {
            panic!("{replies:?}")
        };
        assert_eq!((header.flags, header.sequence_number, header.port_number), (NLM_F_MULTIPART, 7, 9));
        assert_eq!(row.attributes, [AddressAttribute::Address(v6.into())]);
    }
}
