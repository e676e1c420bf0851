//! Multicast groups, and who receives a datagram for a group or for a broadcast address.
//! Every node gets every such packet, as on a hub, so there is no IGMP.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::libc::{self, SOL_IP, SOL_IPV6};
use rustix::io::{Errno, Result};

use crate::options::{OptionValue, V4_MULTICAST_ALL, V6_MULTICAST_ALL};
use crate::packet::NetPacket;
use crate::routes::Device;
use crate::sockaddr::{Family, field};
use crate::socket::{Membership, SocketId, SocketProtocol};
use crate::stack::Stack;

/// The groups of which every node is a member.
const ALL_NODES: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(224, 0, 0, 1)), IpAddr::V6(Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1))];
/// `igmp_max_memberships` times `igmp_max_msf`.
const MAX_MEMBERSHIPS: usize = 200;
/// The size of `sockaddr_storage`, and its offset in `group_req`.
const STORAGE_BYTES: usize = 128;
const GROUP_OFFSET: usize = 8;

impl Stack {
    /// Sets an option for multicast. Returns `None` for any other option.
    pub(crate) fn set_multicast_option(
        &mut self,
        id: SocketId,
        key: (i32, i32),
        value: OptionValue<'_>,
    ) -> Option<Result<()>> {
        let family = if key.0 == SOL_IP { Family::V4 } else { Family::V6 };
        let (membership, joins) = match key {
            (SOL_IP, libc::IP_MULTICAST_IF) | (SOL_IPV6, libc::IPV6_MULTICAST_IF) => {
                return Some(self.set_multicast_device(id, family, value));
            }
            (SOL_IP, libc::IP_ADD_MEMBERSHIP | libc::IP_DROP_MEMBERSHIP) => {
                (self.parse_v4_request(value), key.1 == libc::IP_ADD_MEMBERSHIP)
            }
            (SOL_IP, libc::IP_ADD_SOURCE_MEMBERSHIP | libc::IP_DROP_SOURCE_MEMBERSHIP) => {
                (self.parse_v4_source_request(value), key.1 == libc::IP_ADD_SOURCE_MEMBERSHIP)
            }
            (SOL_IPV6, libc::IPV6_ADD_MEMBERSHIP | libc::IPV6_DROP_MEMBERSHIP) => {
                (parse_v6_request(value), key.1 == libc::IPV6_ADD_MEMBERSHIP)
            }
            (SOL_IP | SOL_IPV6, libc::MCAST_JOIN_GROUP | libc::MCAST_LEAVE_GROUP) => {
                (parse_group_request(value, family, 1), key.1 == libc::MCAST_JOIN_GROUP)
            }
            (SOL_IP | SOL_IPV6, libc::MCAST_JOIN_SOURCE_GROUP | libc::MCAST_LEAVE_SOURCE_GROUP) => {
                (parse_group_request(value, family, 2), key.1 == libc::MCAST_JOIN_SOURCE_GROUP)
            }
            _ => return None,
        };
        Some(match self.sockets[id].transport {
            SocketProtocol::Tcp => Err(Errno::PROTO),
            SocketProtocol::Udp if joins => membership.and_then(|membership| self.join(id, membership)),
            SocketProtocol::Udp => membership.and_then(|membership| self.leave(id, membership)),
        })
    }

    fn join(&mut self, id: SocketId, new: Membership) -> Result<()> {
        let memberships = &mut self.sockets[id].memberships;
        match new {
            _ if !new.group.is_multicast() => return Err(Errno::INVAL),
            _ if memberships.contains(&new) => return Err(Errno::ADDRINUSE),
            _ if memberships.len() >= MAX_MEMBERSHIPS => return Err(Errno::NOBUFS),
            _ => memberships.push(new),
        }
        Ok(())
    }

    fn leave(&mut self, id: SocketId, old: Membership) -> Result<()> {
        let memberships = &mut self.sockets[id].memberships;
        let before = memberships.len();
        memberships.retain(|it| *it != Membership { source: old.source.or(it.source), ..old });
        if memberships.len() < before { Ok(()) } else { Err(Errno::ADDRNOTAVAIL) }
    }

    fn set_multicast_device(&mut self, id: SocketId, family: Family, value: OptionValue<'_>) -> Result<()> {
        let device = match (self.sockets[id].transport, family) {
            (SocketProtocol::Tcp, Family::V4) => Err(Errno::INVAL),
            (SocketProtocol::Tcp, Family::V6) => Err(Errno::NOPROTOOPT),
            (SocketProtocol::Udp, Family::V6) => Device::with_index(value.integer()?),
            // `in_addr`, `ip_mreq` or `ip_mreqn`.
            (SocketProtocol::Udp, Family::V4) => {
                let bytes = value.take(value.length.clamp(4, 12) / 4 * 4)?;
                self.v4_device(if bytes.len() > 4 { &bytes[4..] } else { bytes }).map_err(|_| Errno::ADDRNOTAVAIL)
            }
        };
        self.sockets[id].options.multicast_device = device?;
        Ok(())
    }

    /// Returns the interface with an IPv4 address, or with the index that may follow the address.
    fn v4_device(&self, bytes: &[u8]) -> Result<Option<Device>> {
        let address = IpAddr::from(field::<4>(bytes, 0));
        match bytes.get(4..).and_then(<[u8]>::first_chunk).map_or(0, |index| i32::from_ne_bytes(*index)) {
            0 if self.routes.is_local(address) => Ok(Some(Device::of(address))),
            0 if !address.is_unspecified() => Err(Errno::NODEV),
            index => Device::with_index(index),
        }
    }

    /// Parses `ip_mreq` or `ip_mreqn`.
    fn parse_v4_request(&self, value: OptionValue<'_>) -> Result<Membership> {
        let bytes = value.take(if value.length < 12 { 8 } else { 12 })?;
        Ok(membership(field::<4>(bytes, 0).into(), self.v4_device(&bytes[4..])?))
    }

    /// Parses `ip_mreq_source`.
    fn parse_v4_source_request(&self, value: OptionValue<'_>) -> Result<Membership> {
        let bytes = value.take(12)?;
        let any_source = membership(field::<4>(bytes, 0).into(), self.v4_device(&bytes[4..8])?);
        Ok(Membership { source: Some(field::<4>(bytes, 8).into()), ..any_source })
    }

    /// Returns the groups of which the node is a member on the interface with this index.
    #[must_use]
    pub fn groups(&self, interface: u32) -> BTreeSet<IpAddr> {
        let memberships = self.sockets.by_id.iter().flat_map(|(_, socket)| &socket.memberships);
        memberships.filter(|it| it.device as u32 == interface).map(|it| it.group).chain(ALL_NODES).collect()
    }

    pub(crate) fn group_recipients(&self, packet: &NetPacket, device: Device) -> Vec<SocketId> {
        let (group, source) = (packet.destination.ip(), packet.source.ip());
        let memberships = |id: &SocketId| {
            self.sockets[*id].memberships.iter().filter(move |it| (it.group, it.device) == (group, device))
        };
        let admits = |it: &Membership| it.source.is_none_or(|wanted| wanted == source);
        let node_is_member = || {
            let sockets = self.sockets.by_id.iter();
            ALL_NODES.contains(&group) || sockets.flat_map(|(id, _)| memberships(&id)).any(admits)
        };
        let mut recipients = self.candidates(SocketProtocol::Udp, packet, device);
        // By default a socket also gets the groups that other sockets have joined.
        recipients.retain(|id| match memberships(id).next() {
            _ if self.sockets[*id].owner.is_some() => false,
            _ if !group.is_multicast() => true,
            Some(_) => memberships(id).any(admits),
            None => {
                self.sockets[*id].options.for_family(group, [V4_MULTICAST_ALL, V6_MULTICAST_ALL]) != 0
                    && node_is_member()
            }
        });
        recipients
    }
}

fn membership(group: IpAddr, device: Option<Device>) -> Membership {
    Membership { group, device: device.unwrap_or(Device::Ethernet), source: None }
}

/// Parses `ipv6_mreq`.
fn parse_v6_request(value: OptionValue<'_>) -> Result<Membership> {
    let bytes = value.take(size_of::<libc::ipv6_mreq>())?;
    Ok(membership(field::<16>(bytes, 0).into(), Device::with_index(i32::from_ne_bytes(field(bytes, 16)))?))
}

/// Parses `group_req`, which has one address, or `group_source_req`, which has two.
fn parse_group_request(value: OptionValue<'_>, family: Family, addresses: usize) -> Result<Membership> {
    let bytes = value.take(GROUP_OFFSET + addresses * STORAGE_BYTES)?;
    let mut addresses = bytes[GROUP_OFFSET..].chunks(STORAGE_BYTES).map(|name| family.parse(name).map(|it| it.ip()));
    let mut next = || addresses.next().transpose().map_err(|_| Errno::ADDRNOTAVAIL);
    let any_source = membership(next()?.ok_or(Errno::INVAL)?, Device::with_index(i32::from_ne_bytes(field(bytes, 0)))?);
    Ok(Membership { source: next()?, ..any_source })
}
