//! `struct sockaddr_in` and `struct sockaddr_in6`. Inside the stack an IPv4-mapped address is an IPv4 address.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::libc;
use rustix::io::{Errno, Result};

const V4_BYTES: usize = size_of::<libc::sockaddr_in>();
const V6_BYTES: usize = size_of::<libc::sockaddr_in6>();
/// Linux accepts a `sockaddr_in6` without its scope id.
const MIN_V6_BYTES: usize = 24;

/// The address family of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// `AF_INET`.
    V4,
    /// `AF_INET6`. Such a socket may also use IPv4.
    V6,
}

impl Family {
    pub(crate) fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    pub(crate) fn number(self) -> i32 {
        if self == Self::V4 { libc::AF_INET } else { libc::AF_INET6 }
    }

    pub(crate) fn wildcard(self) -> IpAddr {
        if self == Self::V4 { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() }
    }

    /// Returns an address as a socket of this family shows it.
    pub(crate) fn shown(self, address: SocketAddr) -> SocketAddr {
        if self == Self::V4 { address } else { SocketAddr::new(as_ipv6(address.ip()).into(), address.port()) }
    }

    /// Parses a `sockaddr`, whichever family it claims to have.
    pub(crate) fn parse_unchecked(self, name: &[u8]) -> Result<SocketAddr> {
        let ip = match self {
            Self::V4 if name.len() >= V4_BYTES => IpAddr::from(field::<4>(name, 4)),
            Self::V6 if name.len() >= MIN_V6_BYTES => IpAddr::from(field::<16>(name, 8)).to_canonical(),
            Self::V4 | Self::V6 => return Err(Errno::INVAL),
        };
        Ok(SocketAddr::new(ip, u16::from_be_bytes(field(name, 2))))
    }

    pub(crate) fn parse(self, name: &[u8]) -> Result<SocketAddr> {
        let address = self.parse_unchecked(name)?;
        if family_number(name)? == self.number() { Ok(address) } else { Err(Errno::AFNOSUPPORT) }
    }
}

pub fn family_number(name: &[u8]) -> Result<i32> {
    name.first_chunk().map(|bytes| u16::from_ne_bytes(*bytes).into()).ok_or(Errno::INVAL)
}

pub fn as_ipv6(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

/// Returns the bytes at an offset. The caller has checked the length.
pub fn field<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
    *bytes[offset..].first_chunk().expect("the length has been checked")
}

/// Returns the `sockaddr` of an address.
#[must_use]
pub fn sockaddr_of(address: SocketAddr) -> Vec<u8> {
    let family = (Family::of(address.ip()).number() as u16).to_ne_bytes();
    let (mut bytes, length) = match address.ip() {
        IpAddr::V4(ip) => ([&family[..], &address.port().to_be_bytes(), &ip.octets()].concat(), V4_BYTES),
        IpAddr::V6(ip) => ([&family[..], &address.port().to_be_bytes(), &[0; 4], &ip.octets()].concat(), V6_BYTES),
    };
    bytes.resize(length, 0);
    bytes
}
