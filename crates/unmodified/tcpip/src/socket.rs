//! The state of one socket.

use std::cell::Cell;
use std::collections::{BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use rustix::io::{Errno, Result};
use splitbrain_core::base::NodeName;

use crate::options::{SocketOptions, V6_ONLY};
use crate::packet::{Hop, NetPacket};
use crate::routes::Device;
use crate::sockaddr::Family;
use crate::tcp::{TcpConnection, TcpState};
use crate::time::Nanoseconds;

/// Identifies a socket of a node. No id is used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SocketId(pub u64);

/// The protocol of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SocketProtocol {
    /// `SOCK_STREAM`.
    Tcp,
    /// `SOCK_DGRAM`.
    Udp,
}

/// What the calls of `connect` on a TCP socket have reported: Linux's `socket_state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reported {
    Unconnected,
    Connecting,
    Connected,
    /// It was shut down after a failed `connect`, and cannot be used again.
    Disconnecting,
}

/// A TCP socket has a `listener`, a `connection` or neither. Only a UDP socket uses `inbox`.
#[derive(Debug)]
pub struct Socket {
    pub transport: SocketProtocol,
    pub family: Family,
    pub options: SocketOptions,
    pub local: SocketAddr,
    pub peer: Option<SocketAddr>,
    /// Whether it is in the table of ports. `local` may still show a port that it has released.
    pub holds_port: bool,
    /// Orders sockets by when they got their address. Of two that fit a packet equally well, the later one gets it.
    pub binding: u64,
    /// What the program has chosen with `bind`. That outlives a connection.
    pub is_address_fixed: bool,
    pub is_port_fixed: bool,
    /// `SO_ERROR`.
    pub error: Option<Errno>,
    pub is_read_shut: bool,
    pub is_write_shut: bool,
    /// Whether a writer has found no room, and has to be woken.
    pub awaits_room: Cell<bool>,
    /// Whether the program has closed it. It lives on until its connection has ended.
    pub is_orphan: bool,
    pub reported: Reported,
    pub listener: Option<Listener>,
    pub connection: Option<Box<TcpConnection>>,
    /// The listener from which it has not been accepted yet.
    pub parent: Option<SocketId>,
    /// Its entries in the stack's indexes of deadlines and of expiries.
    pub scheduled: [Option<Nanoseconds>; 2],
    pub inbox: DatagramQueues,
    pub memberships: Vec<Membership>,
    /// The datagram that `MSG_MORE` or `UDP_CORK` is assembling.
    pub corked: Option<(NetPacket, Device)>,
    /// On a shared machine, the way to the other end of its connection, if another node has that.
    pub hop: Option<Hop>,
    /// Present if this only stands in for a socket of another node.
    pub owner: Option<Owner>,
    /// Whether it has a forecast that is not outdated, and the local peer whose forecast depends on it.
    pub has_forecast: bool,
    pub forecast_of_peer: Option<SocketId>,
}

/// The node that really has a socket.
#[derive(Clone, Copy, Debug)]
pub struct Owner {
    pub node: NodeName,
    /// Whether the socket is closed, and only waits for a timeout.
    pub is_expiring: bool,
}

#[derive(Debug, Default)]
pub struct Listener {
    pub backlog: usize,
    /// The connections that `accept` returns, and those whose handshake is not complete.
    pub queue: VecDeque<SocketId>,
    pub half_open: BTreeSet<SocketId>,
}

/// What a UDP socket has received.
#[derive(Debug, Default)]
pub struct DatagramQueues {
    pub datagrams: VecDeque<Delivery>,
    /// The errors for `MSG_ERRQUEUE`.
    pub errors: VecDeque<Delivery>,
    /// What both queues count against `SO_RCVBUF`.
    pub bytes: usize,
    pub drops: u32,
}

#[derive(Clone, Debug)]
pub struct Delivery {
    pub packet: NetPacket,
    pub device: Device,
    pub date: Nanoseconds,
    /// How many datagrams the socket had dropped before this one.
    pub drops: u32,
    /// Whether the socket wanted to know the interface when the packet arrived. Linux finds that out only then.
    pub has_info: bool,
    /// For the error of a write that was too long: the MTU. `packet` is then empty, and comes from the recipient.
    pub exceeded_mtu: Option<u32>,
}

/// A multicast group that a socket has joined, for all senders or for one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Membership {
    pub group: IpAddr,
    pub device: Device,
    pub source: Option<IpAddr>,
}

impl Socket {
    pub fn new(transport: SocketProtocol, family: Family) -> Self {
        Self {
            transport,
            family,
            options: SocketOptions::default(),
            local: SocketAddr::new(family.wildcard(), 0),
            peer: None,
            holds_port: false,
            binding: 0,
            is_address_fixed: false,
            is_port_fixed: false,
            error: None,
            is_read_shut: false,
            is_write_shut: false,
            awaits_room: Cell::new(false),
            is_orphan: false,
            reported: Reported::Unconnected,
            listener: None,
            connection: None,
            parent: None,
            scheduled: [None; 2],
            inbox: DatagramQueues::default(),
            memberships: Vec::new(),
            corked: None,
            hop: None,
            owner: None,
            has_forecast: false,
            forecast_of_peer: None,
        }
    }

    /// Returns a socket with the same options, for a connection between two addresses.
    pub fn offspring(&self, [local, peer]: [SocketAddr; 2], connection: TcpConnection) -> Self {
        Self {
            options: self.options.clone(),
            local,
            peer: Some(peer),
            is_address_fixed: self.is_address_fixed,
            is_read_shut: self.is_read_shut,
            is_write_shut: self.is_write_shut,
            reported: Reported::Connected,
            hop: self.hop,
            connection: Some(Box::new(connection)),
            ..Self::new(SocketProtocol::Tcp, self.family)
        }
    }

    /// Linux uses two of TCP's states for UDP as well.
    pub fn state(&self) -> TcpState {
        match (&self.connection, &self.listener) {
            (Some(connection), _) => connection.state,
            (None, Some(_)) => TcpState::Listen,
            (None, None) if self.peer.is_some() => TcpState::Established,
            (None, None) => TcpState::Closed,
        }
    }

    pub fn is_v6_only(&self) -> bool {
        self.options.is_on(V6_ONLY)
    }

    /// Returns the IPv4 address and the IPv6 address at which it receives. Either may be a wildcard.
    pub fn reach(&self) -> [Option<IpAddr>; 2] {
        match self.local.ip() {
            ip @ IpAddr::V4(_) => [Some(ip), None],
            ip => [(ip.is_unspecified() && !self.is_v6_only()).then_some(Ipv4Addr::UNSPECIFIED.into()), Some(ip)],
        }
    }

    /// Returns whether its address and interface fit a packet to this address.
    pub fn receives_at(&self, to: IpAddr, device: Device) -> bool {
        let fits = |own: IpAddr| own.is_unspecified() || own == to;
        self.reach()[usize::from(to.is_ipv6())].is_some_and(fits) && self.options.device.is_none_or(|own| own == device)
    }

    /// Forgets the peer, and the address that the route to it has chosen.
    pub fn forget_peer(&mut self) {
        self.peer = None;
        if !self.is_address_fixed {
            self.local.set_ip(self.family.wildcard());
        }
    }

    pub fn check_error(&mut self) -> Result<()> {
        self.error.take().map_or(Ok(()), Err)
    }
}
