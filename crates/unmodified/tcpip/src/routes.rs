//! The node's addresses, and the routes from them. `lo` has `127.0.0.0/8` and `::1`. `eth0` is in
//! `10.0.0.0/8` and `fd00::/64`, and also carries broadcast and multicast. There is no gateway.
//!
//! A machine that several nodes share has its `eth0` in another network. It has a route to every address, with a loopback
//! address as the source: programs connect a UDP socket to a public address to find the one at which peers reach them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use rustix::io::{Errno, Result};
use splitbrain_core::addresses::ipv6_of;

/// The MTU of `eth0`. As with segmentation offload, a TCP packet may hold many segments.
pub const ETHERNET_MTU: u32 = 1_500;
/// The MTU of `lo`.
pub const LOOPBACK_MTU: u32 = 65_536;

/// A network interface, with its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Device {
    Loopback = 1,
    Ethernet = 2,
}

#[derive(Clone, Copy, Debug)]
pub struct Routes {
    pub address: Ipv4Addr,
    /// Whether other nodes have the same addresses.
    pub is_shared: bool,
}

impl Device {
    pub const ALL: [Self; 2] = [Self::Loopback, Self::Ethernet];

    /// Returns `None` for the index 0, which leaves the choice to the stack.
    pub fn with_index(index: i32) -> Result<Option<Self>> {
        let device = Self::ALL.into_iter().find(|device| *device as i32 == index);
        if device.is_none() && index != 0 { Err(Errno::NODEV) } else { Ok(device) }
    }

    /// Returns the interface on which a packet with this address travels.
    pub fn of(address: IpAddr) -> Self {
        if address.is_loopback() { Self::Loopback } else { Self::Ethernet }
    }

    pub fn name(self) -> &'static str {
        if self == Self::Loopback { "lo" } else { "eth0" }
    }
}

impl Routes {
    pub fn is_local(self, address: IpAddr) -> bool {
        let is_own = address == self.address || address == ipv6_of(self.address);
        is_own || address.is_loopback() && !self.is_broadcast(address)
    }

    pub fn is_broadcast(self, address: IpAddr) -> bool {
        let IpAddr::V4(address) = address else { return false };
        let [network, host @ ..] = address.octets();
        host == [255; 3] && [255, 127, self.address.octets()[0]].contains(&network)
    }

    /// Returns whether any number of sockets may receive what is sent to an address.
    pub fn is_group(self, address: IpAddr) -> bool {
        address.is_multicast() || self.is_broadcast(address)
    }

    pub fn mtu_to(self, address: IpAddr) -> u32 {
        let mtu = if self.is_local(address) { LOOPBACK_MTU } else { ETHERNET_MTU };
        // The length of an IPv4 packet has 16 bits.
        if address.is_ipv4() { mtu.min(u16::MAX.into()) } else { mtu }
    }

    /// Returns the address of an interface, in the family of `other`.
    pub fn address_of(self, device: Device, other: IpAddr) -> IpAddr {
        match (device, other) {
            (Device::Loopback, IpAddr::V4(_)) => Ipv4Addr::LOCALHOST.into(),
            (Device::Loopback, IpAddr::V6(_)) => Ipv6Addr::LOCALHOST.into(),
            (Device::Ethernet, IpAddr::V4(_)) => self.address.into(),
            (Device::Ethernet, IpAddr::V6(_)) => ipv6_of(self.address).into(),
        }
    }

    /// Returns the source and destination of packets from a socket's address to `to`.
    pub fn route(self, bound: IpAddr, device: Option<Device>, to: IpAddr) -> Result<[IpAddr; 2]> {
        let from = Some(bound).filter(|bound| !bound.is_unspecified() && !self.is_group(*bound));
        // As a destination, the wildcard means this node.
        let to = match from {
            Some(from) if to.is_unspecified() && (from.is_ipv4() || to.is_ipv4()) => from,
            _ if to.is_unspecified() => self.address_of(Device::Loopback, to),
            _ => to,
        };
        let is_on_link = match to {
            IpAddr::V4(to) => to.octets()[0] == self.address.octets()[0],
            IpAddr::V6(to) => to.segments()[..4] == ipv6_of(self.address).segments()[..4],
        };
        let leaves = !self.is_local(to) && !self.is_group(to);
        if leaves && self.is_shared {
            let from = from.unwrap_or_else(|| self.address_of(Device::Loopback, to));
            return if from.is_ipv4() == to.is_ipv4() { Ok([from, to]) } else { Err(Errno::NETUNREACH) };
        }
        match from.unwrap_or_else(|| self.address_of(device.unwrap_or(Device::of(to)), to)) {
            from if from.is_ipv4() != to.is_ipv4() || !self.is_local(from) => Err(Errno::NETUNREACH),
            _ if leaves && (!is_on_link || device == Some(Device::Loopback)) => Err(Errno::NETUNREACH),
            from if leaves && from.is_loopback() => Err(Errno::INVAL),
            from => Ok([from, to]),
        }
    }
}
