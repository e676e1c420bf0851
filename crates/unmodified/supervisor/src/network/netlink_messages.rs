//! Answers netlink requests for links, addresses, routes and sockets. Sources: netlink(7), rtnetlink(7)
//! and sock_diag(7).
//!
//! Deliberately missing: changes, which fail with `EPERM`, and filters for sockets, which `ss` then
//! applies to `/proc/net` itself.

use std::net::IpAddr;

use nix::libc;
use rustix::io::Errno;
use splitbrain_core::ip::octets_of;
use splitbrain_tcpip::{Family, SocketProtocol};

use crate::abi::{Plain, plain_structs};
use crate::network::interfaces::{Interface, PREFIX_LENGTH, QUEUE_LENGTH};
use crate::network::socket_table::{SocketLister, SocketRow};

const HEADER_BYTES: usize = size_of::<Nlmsghdr>();
const ALIGNMENT: usize = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// The sizes of `struct ifinfomsg`, `struct rtmsg` and `struct inet_diag_req_v2`.
const LINK_BYTES: usize = 16;
const ROUTE_BYTES: usize = 12;
const DIAG_REQUEST_BYTES: usize = 56;

plain_structs! {
    /// `struct nlmsghdr`.
    pub struct Nlmsghdr {
        pub nlmsg_len: u32,
        pub nlmsg_type: u16,
        pub nlmsg_flags: u16,
        pub nlmsg_seq: u32,
        pub nlmsg_pid: u32,
    }
}

/// The type and the payload of a reply.
type Message = (u16, Vec<u8>);

struct Request<'a> {
    kind: u16,
    is_dump: bool,
    payload: &'a [u8],
}

impl Request<'_> {
    /// Returns whether the request, which begins with an address family, asks for this address.
    fn wants(&self, address: IpAddr) -> bool {
        let asked = self.payload.first().copied().unwrap_or(0);
        asked == family_of(address) || ![libc::AF_INET, libc::AF_INET6].contains(&asked.into())
    }

    /// Finds an attribute among those after a struct of `offset` bytes.
    fn attribute(&self, offset: usize, wanted: u16) -> Option<&[u8]> {
        let mut rest = self.payload.get(offset..)?;
        loop {
            let [length, kind] = <[u16; 2]>::decode(rest.get(..4)?);
            let value = rest.get(4..usize::from(length))?;
            if kind == wanted {
                return Some(value);
            }
            rest = rest.get(usize::from(length).next_multiple_of(ALIGNMENT)..)?;
        }
    }
}

impl SocketLister<'_> {
    /// Returns a datagram for each reply to the requests that the socket with this port id has sent.
    pub fn answer_netlink(&mut self, protocol: i32, port_id: u32, mut bytes: &[u8]) -> Vec<Vec<u8>> {
        let mut datagrams = Vec::new();
        while let Some(header) = bytes.get(..HEADER_BYTES).map(Nlmsghdr::decode)
            && let Some(payload) = bytes.get(HEADER_BYTES..header.nlmsg_len as usize)
        {
            let has_flags = |flags: i32| i32::from(header.nlmsg_flags) & flags != 0;
            let request = Request { kind: header.nlmsg_type, is_dump: has_flags(libc::NLM_F_DUMP), payload };
            let answer = match protocol {
                libc::NETLINK_ROUTE => answer_route(&self.network.interfaces(), &request),
                _ => self.answer_sock_diag(&request),
            };
            let status = |errno: i32, echo: &[u8]| (libc::NLMSG_ERROR as u16, [&(-errno).to_bytes(), echo].concat());
            let (replies, flags) = match answer {
                Ok(rows) if request.is_dump => {
                    ([rows, vec![(libc::NLMSG_DONE as u16, vec![0; 4])]].concat(), libc::NLM_F_MULTI)
                }
                Ok(rows) if has_flags(libc::NLM_F_ACK) => ([rows, vec![status(0, &bytes[..HEADER_BYTES])]].concat(), 0),
                Ok(rows) => (rows, 0),
                Err(errno) => (vec![status(errno.raw_os_error(), &bytes[..HEADER_BYTES + payload.len()])], 0),
            };
            for (nlmsg_type, payload) in replies {
                let nlmsg_len = (HEADER_BYTES + payload.len()) as u32;
                let reply = Nlmsghdr { nlmsg_len, nlmsg_type, nlmsg_flags: flags as u16, nlmsg_pid: port_id, ..header };
                datagrams.push([reply.to_bytes(), payload].concat());
            }
            bytes = bytes.get((header.nlmsg_len as usize).next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        datagrams
    }

    fn answer_sock_diag(&mut self, request: &Request<'_>) -> Result<Vec<Message>, Errno> {
        let [family, protocol, ..] = *request.payload else { return Err(Errno::INVAL) };
        let (protocol, ip_family) = match (i32::from(family), i32::from(protocol)) {
            _ if request.kind != SOCK_DIAG_BY_FAMILY => return Err(Errno::OPNOTSUPP),
            (libc::AF_INET, libc::IPPROTO_TCP) => (SocketProtocol::Tcp, Family::V4),
            (libc::AF_INET, libc::IPPROTO_UDP) => (SocketProtocol::Udp, Family::V4),
            (libc::AF_INET6, libc::IPPROTO_TCP) => (SocketProtocol::Tcp, Family::V6),
            (libc::AF_INET6, libc::IPPROTO_UDP) => (SocketProtocol::Udp, Family::V6),
            _ => return Err(Errno::NOENT),
        };
        if !request.is_dump || request.payload.len() != DIAG_REQUEST_BYTES {
            return Err(Errno::OPNOTSUPP);
        }
        // A bit for each wanted state, then the local and the remote port, where 0 matches any.
        let states = u32::decode(&request.payload[4..]);
        let ports = <[[u8; 2]; 2]>::decode(&request.payload[8..]);
        let has_ports =
            |row: &SocketRow| (0..2).all(|end| [0, row.ends[end].port()].contains(&u16::from_be_bytes(ports[end])));
        let rows = self.socket_table(protocol, ip_family).into_iter();
        let rows = rows.filter(|row| states >> row.state as u8 & 1 == 1 && has_ports(row));
        Ok(rows.map(|row| (SOCK_DIAG_BY_FAMILY, inet_diag_msg(family, &row))).collect())
    }
}

fn answer_route(interfaces: &[Interface], request: &Request<'_>) -> Result<Vec<Message>, Errno> {
    /// The types come in groups of four: new, delete, get and set.
    const GET: u16 = 2;
    let addresses =
        interfaces.iter().map(|it| (it, it.v4.into())).chain(interfaces.iter().map(|it| (it, it.v6.into())));
    let addresses = addresses.filter(|(_, address)| request.wants(*address));
    match request.kind {
        kind if kind % 4 != GET => Err(Errno::PERM),
        libc::RTM_GETLINK if request.is_dump => Ok(interfaces.iter().map(link).collect()),
        libc::RTM_GETLINK => {
            let index = u32::decode(request.payload.get(4..8).ok_or(Errno::INVAL)?);
            let name =
                request.attribute(LINK_BYTES, libc::IFLA_IFNAME).and_then(|name| name.split(|byte| *byte == 0).next());
            let found =
                interfaces.iter().find(|it| it.index == index || index == 0 && name == Some(it.name.as_bytes()));
            Ok(vec![link(found.ok_or(Errno::NODEV)?)])
        }
        libc::RTM_GETADDR if request.is_dump => Ok(addresses.map(|(it, own)| address(it, own)).collect()),
        libc::RTM_GETROUTE if request.is_dump => {
            Ok(addresses.filter(|(it, _)| !it.is_loopback()).map(|(it, own)| route(it, own, None)).collect())
        }
        libc::RTM_GETROUTE => {
            route_to(interfaces, request.attribute(ROUTE_BYTES, libc::RTA_DST).ok_or(Errno::NETUNREACH)?)
        }
        // Such as neighbors and rules.
        _ if request.is_dump => Ok(Vec::new()),
        _ => Err(Errno::OPNOTSUPP),
    }
}

fn route_to(interfaces: &[Interface], destination: &[u8]) -> Result<Vec<Message>, Errno> {
    let to = if let Ok(octets) = <[u8; 4]>::try_from(destination) {
        IpAddr::from(octets)
    } else if let Ok(octets) = <[u8; 16]>::try_from(destination) {
        IpAddr::from(octets)
    } else {
        return Err(Errno::INVAL);
    };
    let own = |it: &Interface| if to.is_ipv4() { IpAddr::from(it.v4) } else { it.v6.into() };
    let reaches = |it: &&Interface| {
        let (network, length) = network_of(it, own(it));
        destination.starts_with(&octets_of(network)[..usize::from(length / 8)])
    };
    let interface = interfaces.iter().find(reaches).ok_or(Errno::NETUNREACH)?;
    Ok(vec![route(interface, own(interface), Some(to))])
}

fn family_of(address: IpAddr) -> u8 {
    (if address.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 }) as u8
}

/// Returns the network of one of the interface's addresses, and the length of its prefix.
fn network_of(interface: &Interface, own: IpAddr) -> (IpAddr, u8) {
    match own {
        IpAddr::V4(_) => (interface.v4_network().into(), PREFIX_LENGTH),
        IpAddr::V6(_) => (interface.v6_network().into(), interface.v6_prefix_length),
    }
}

fn with_attributes(mut bytes: Vec<u8>, attributes: &[(u16, Vec<u8>)]) -> Vec<u8> {
    for (kind, value) in attributes {
        bytes.extend([4 + value.len() as u16, *kind].to_bytes().into_iter().chain(value.iter().copied()));
        bytes.resize(bytes.len().next_multiple_of(ALIGNMENT), 0);
    }
    bytes
}

fn link(interface: &Interface) -> Message {
    /// The size of `struct rtnl_link_stats`.
    const STATISTICS_BYTES: usize = 96;
    let state = if interface.is_loopback() { libc::IF_OPER_UNKNOWN } else { libc::IF_OPER_UP };
    let ifinfomsg =
        [[0, interface.hardware_type()].to_bytes(), [interface.index, interface.flags(), 0].to_bytes()].concat();
    let attributes = [
        (libc::IFLA_IFNAME, format!("{}\0", interface.name).into_bytes()),
        (libc::IFLA_TXQLEN, QUEUE_LENGTH.to_bytes()),
        (libc::IFLA_OPERSTATE, vec![state as u8]),
        (libc::IFLA_MTU, interface.mtu.to_bytes()),
        (libc::IFLA_ADDRESS, interface.hardware_address.into()),
        (libc::IFLA_BROADCAST, vec![if interface.is_loopback() { 0 } else { 0xff }; 6]),
        (libc::IFLA_STATS, vec![0; STATISTICS_BYTES]),
    ];
    (libc::RTM_NEWLINK, with_attributes(ifinfomsg, &attributes))
}

fn address(interface: &Interface, own: IpAddr) -> Message {
    let scope = if interface.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
    let start = [family_of(own), network_of(interface, own).1, libc::IFA_F_PERMANENT as u8, scope];
    let mut attributes = vec![(libc::IFA_ADDRESS, octets_of(own))];
    if own.is_ipv4() {
        attributes.extend([
            (libc::IFA_LOCAL, octets_of(own)),
            (libc::IFA_LABEL, format!("{}\0", interface.name).into_bytes()),
        ]);
        if let Some(broadcast) = interface.broadcast() {
            attributes.push((libc::IFA_BROADCAST, broadcast.octets().into()));
        }
    }
    (libc::RTM_NEWADDR, with_attributes([start.to_bytes(), interface.index.to_bytes()].concat(), &attributes))
}

/// Returns the route to a host, or else to the network of the interface.
fn route(interface: &Interface, own: IpAddr, host: Option<IpAddr>) -> Message {
    let (destination, length) = host.map_or(network_of(interface, own), |host| (host, octets_of(host).len() as u8 * 8));
    let scope = if own.is_ipv4() { libc::RT_SCOPE_LINK } else { libc::RT_SCOPE_UNIVERSE };
    let prefix = [family_of(own), length, 0, 0];
    let rtmsg = [prefix, [libc::RT_TABLE_MAIN, libc::RTPROT_KERNEL, scope, libc::RTN_UNICAST], [0; 4]].concat();
    let attributes = [
        (libc::RTA_TABLE, u32::from(libc::RT_TABLE_MAIN).to_bytes()),
        (libc::RTA_DST, octets_of(destination)),
        (libc::RTA_PREFSRC, octets_of(own)),
        (libc::RTA_OIF, interface.index.to_bytes()),
    ];
    (libc::RTM_NEWROUTE, with_attributes(rtmsg, &attributes))
}

fn inet_diag_msg(family: u8, SocketRow { state, ends, queues, uid, inode }: &SocketRow) -> Vec<u8> {
    let ports = ends.map(|end| end.port().to_be_bytes()).concat();
    let addresses = ends.map(|end| [octets_of(end.ip()), vec![0; 12]].concat()[..16].to_vec()).concat();
    // The interface, the cookie, the timer, the two queues, the owner and the inode.
    let rest = [0, *inode, 0, 0, queues[0], queues[1], *uid, *inode].to_bytes();
    [vec![family, *state as u8, 0, 0], ports, addresses, rest].concat()
}
