//! The node's network interfaces, `lo` and `eth0`, as `ioctl`, `/sys/class/net` and `/proc/net` show them.
//! They cannot be changed. `netlink.rs` has the fourth view.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::libc;
use rustix::io::Errno;
use splitbrain_core::addresses::ipv6_of;
use splitbrain_tcpip::{ETHERNET_MTU, LOOPBACK_MTU, Stack, sockaddr_of};

use crate::abi::{Address, NULL, Plain as _};
use crate::machine::virtual_files::Content;
use crate::memory::UserMemory;
use crate::network::Network;

/// The size of `struct ifreq`, which begins with the name.
const IFREQ_BYTES: usize = 40;
/// The length of the prefix of both IPv4 networks.
pub const PREFIX_LENGTH: u8 = 8;
pub const QUEUE_LENGTH: u32 = 1_000;

/// Each interface has a link in the first of these, and a directory in the second.
pub const SYSFS_DIRECTORIES: [&str; 2] = ["sys/class/net", "sys/devices/virtual/net"];

/// Returns the content of a file about an interface.
type Describe = fn(&Interface) -> String;

const SYSFS_FILES: [(&str, Describe); 8] = [
    ("address", |it| it.hardware_address.map(|byte| format!("{byte:02x}")).join(":")),
    ("carrier", |_| "1".to_owned()),
    ("flags", |it| format!("{:#x}", it.flags() & 0xffff & !libc::IFF_RUNNING.cast_unsigned())),
    ("ifindex", |it| it.index.to_string()),
    ("iflink", |it| it.index.to_string()),
    ("mtu", |it| it.mtu.to_string()),
    ("operstate", |it| if it.is_loopback() { "unknown" } else { "up" }.to_owned()),
    ("type", |it| it.hardware_type().to_string()),
];

pub struct Interface {
    pub index: u32,
    pub name: &'static str,
    pub mtu: u32,
    pub hardware_address: [u8; 6],
    pub v4: Ipv4Addr,
    pub v6: Ipv6Addr,
    pub v6_prefix_length: u8,
}

impl Interface {
    pub fn is_loopback(&self) -> bool {
        self.v4.is_loopback()
    }

    pub fn flags(&self) -> u32 {
        let kind = if self.is_loopback() { libc::IFF_LOOPBACK } else { libc::IFF_BROADCAST | libc::IFF_MULTICAST };
        (libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP | kind).cast_unsigned()
    }

    pub fn hardware_type(&self) -> u16 {
        if self.is_loopback() { libc::ARPHRD_LOOPBACK } else { libc::ARPHRD_ETHER }
    }

    /// Returns the address of its IPv4 network.
    pub fn v4_network(&self) -> Ipv4Addr {
        self.v4 & netmask()
    }

    pub fn broadcast(&self) -> Option<Ipv4Addr> {
        (!self.is_loopback()).then(|| self.v4 | !netmask())
    }

    pub fn v6_network(&self) -> Ipv6Addr {
        Ipv6Addr::from_bits(self.v6.to_bits() & u128::MAX << (128 - self.v6_prefix_length))
    }

    /// Returns a `struct ifreq` with its name and this value.
    fn ifreq(&self, value: &[u8]) -> Vec<u8> {
        let mut bytes = self.name.as_bytes().to_vec();
        bytes.resize(libc::IFNAMSIZ, 0);
        bytes.extend(value);
        bytes.resize(IFREQ_BYTES, 0);
        bytes
    }
}

fn netmask() -> Ipv4Addr {
    Ipv4Addr::from_bits(u32::MAX << (32 - PREFIX_LENGTH))
}

fn sockaddr(address: Ipv4Addr) -> Vec<u8> {
    sockaddr_of((address, 0).into())
}

impl Network {
    pub fn interfaces(&self) -> [Interface; 2] {
        let v4 = self.config.address;
        let [a, b, c, d] = v4.octets();
        [
            Interface {
                index: 1,
                name: "lo",
                mtu: LOOPBACK_MTU,
                hardware_address: [0; 6],
                v4: Ipv4Addr::LOCALHOST,
                v6: Ipv6Addr::LOCALHOST,
                v6_prefix_length: 128,
            },
            // The first byte marks a locally administered address.
            Interface {
                index: 2,
                name: "eth0",
                mtu: ETHERNET_MTU,
                hardware_address: [2, 0, a, b, c, d],
                v4,
                v6: ipv6_of(v4),
                v6_prefix_length: 64,
            },
        ]
    }
}

/// Looks up a path in one of the [`SYSFS_DIRECTORIES`].
pub fn interface_entry(interfaces: &[Interface], path: &str) -> Option<Content> {
    let named = |name: &str| interfaces.iter().find(|interface| interface.name == name);
    let [links, devices] = SYSFS_DIRECTORIES;
    let below = path.strip_prefix(links).or(path.strip_prefix(devices))?;
    match below.split('/').skip(1).collect::<Vec<_>>()[..] {
        [] => Some(Content::Directory(interfaces.iter().rev().map(|it| it.name.to_owned()).collect())),
        [name] if path.starts_with(links) => {
            named(name).map(|_| Content::Link(format!("../../devices/virtual/net/{name}")))
        }
        [name] => named(name).map(|_| Content::Directory(SYSFS_FILES.map(|(name, _)| name.to_owned()).into())),
        [name, file] => {
            let (_, describe) = SYSFS_FILES.iter().find(|(known, _)| *known == file)?;
            let line = describe(named(name)?) + "\n";
            Some(Content::Text(line.into()))
        }
        _ => None,
    }
}

/// Returns the content of `/proc/net/dev`. Nothing is counted.
pub fn proc_dev(interfaces: &[Interface]) -> String {
    let header = "Inter-|   Receive                                                |  Transmit\n face |bytes    packets errs \
        drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed\n";
    interfaces.iter().fold(header.to_owned(), |text, it| text + &format!("{:>6}:{}\n", it.name, "       0".repeat(16)))
}

/// Returns the content of `/proc/net/if_inet6`.
pub fn proc_if_inet6(interfaces: &[Interface]) -> String {
    let line = |it: &Interface| {
        let scope = if it.is_loopback() { 0x10 } else { 0 };
        format!("{:032x} {:02x} {:02x} {scope:02x} 80 {:>8}\n", it.v6.to_bits(), it.index, it.v6_prefix_length, it.name)
    };
    interfaces.iter().map(line).collect()
}

/// Returns the content of `/proc/net/igmp`.
pub fn proc_igmp(interfaces: &[Interface], stack: &Stack) -> String {
    let lines = interfaces.iter().map(|it| {
        let groups = stack.groups(it.index).into_iter().filter_map(|group| match group {
            IpAddr::V4(group) => {
                Some(format!("\t\t\t\t{:08X}     1 0:00000000\t\t0\n", u32::from_le_bytes(group.octets())))
            }
            IpAddr::V6(_) => None,
        });
        let groups: Vec<_> = groups.collect();
        format!("{}\t{:10}: {:5}      V3\n{}", it.index, it.name, groups.len(), groups.concat())
    });
    "Idx\tDevice    : Count Querier\tGroup    Users Timer\tReporter\n".to_owned() + &lines.collect::<String>()
}

/// Returns the content of `/proc/net/igmp6`.
pub fn proc_igmp6(interfaces: &[Interface], stack: &Stack) -> String {
    let groups = interfaces.iter().flat_map(|it| stack.groups(it.index).into_iter().map(move |group| (it, group)));
    let lines = groups.filter_map(|(it, group)| match group {
        IpAddr::V4(_) => None,
        IpAddr::V6(group) => {
            Some(format!("{:<4} {:15} {:032x}     1 0000000C 0\n", it.index, it.name, group.to_bits()))
        }
    });
    lines.collect()
}

/// Returns the content of `/proc/net/route`. There is no default route.
pub fn proc_route([_, eth0]: &[Interface; 2]) -> String {
    let [network, mask] = [eth0.v4_network(), netmask()].map(|address| u32::from_le_bytes(address.octets()));
    let header = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT";
    format!("{header}\n{}\t{network:08X}\t00000000\t0001\t0\t0\t0\t{mask:08X}\t0\t0\t0\n", eth0.name)
}

/// Returns the content of `/proc/net/ipv6_route`.
pub fn proc_ipv6_route(interfaces: &[Interface]) -> String {
    let line = |it: &Interface| {
        let network = it.v6_network().to_bits();
        let length = it.v6_prefix_length;
        let none = 0;
        format!(
            "{network:032x} {length:02x} {none:032x} 00 {none:032x} 00000100 00000001 00000000 00000001 {:>8}\n",
            it.name
        )
    };
    interfaces.iter().map(line).collect()
}

impl Network {
    /// Emulates the `SIOC` requests, which work on any socket.
    pub(super) fn interface_ioctl(&self, memory: UserMemory<'_>, request: u32, address: Address) -> Result<(), Errno> {
        let request = u64::from(request);
        let interfaces = self.interfaces();
        match request {
            libc::SIOCGIFCONF => return self.list_addresses(memory, address),
            libc::SIOCADDRT..=0x89ff => {}
            _ => return Err(Errno::NOTTY),
        }
        let ifreq = memory.read_bytes(address, IFREQ_BYTES)?;
        let (name, value) = ifreq.split_at(libc::IFNAMSIZ);
        let is_meant = |it: &&Interface| match request {
            libc::SIOCGIFNAME => it.index == u32::decode(value),
            _ => name.split(|byte| *byte == 0).next() == Some(it.name.as_bytes()),
        };
        let interface = interfaces.iter().find(is_meant).ok_or(Errno::NODEV)?;
        let value = match request {
            libc::SIOCGIFNAME | libc::SIOCGIFINDEX => interface.index.to_bytes(),
            libc::SIOCGIFFLAGS => (interface.flags() as u16).to_bytes(),
            libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => sockaddr(interface.v4),
            libc::SIOCGIFBRDADDR => sockaddr(interface.broadcast().unwrap_or(Ipv4Addr::UNSPECIFIED)),
            libc::SIOCGIFNETMASK => sockaddr(netmask()),
            libc::SIOCGIFMTU => interface.mtu.to_bytes(),
            libc::SIOCGIFTXQLEN => QUEUE_LENGTH.to_bytes(),
            libc::SIOCGIFHWADDR => [&interface.hardware_type().to_le_bytes()[..], &interface.hardware_address].concat(),
            libc::SIOCGIFMETRIC | libc::SIOCGIFMAP => Vec::new(),
            libc::SIOCETHTOOL => return Err(Errno::OPNOTSUPP),
            _ => return Err(Errno::PERM),
        };
        memory.write_bytes(address, &interface.ifreq(&value))
    }

    /// `SIOCGIFCONF`. Without a buffer, it reports the size that one needs.
    fn list_addresses(&self, memory: UserMemory<'_>, ifconf: Address) -> Result<(), Errno> {
        let [room, buffer]: [u64; 2] = memory.read(ifconf)?;
        let mut list = self.interfaces().map(|it| it.ifreq(&sockaddr(it.v4))).concat();
        if buffer != NULL {
            let whole_entries = (room as i32).max(0) as usize / IFREQ_BYTES;
            list.truncate(whole_entries * IFREQ_BYTES);
            memory.write_bytes(buffer, &list)?;
        }
        memory.write(ifconf, &(list.len() as u32))
    }
}
