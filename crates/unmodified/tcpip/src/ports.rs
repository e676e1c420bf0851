//! Which sockets may share a port, which port a socket gets, and which socket gets a packet.
//! See socket(7), ip(7) and ipv6(7). A node has no privileged ports.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use nix::libc;
use rustix::io::{Errno, Result};

use crate::options::{BIND_WITHOUT_PORT, REUSE_ADDRESS, REUSE_PORT, V4_FREE_BIND, V6_FREE_BIND, V6_ONLY};
use crate::packet::NetPacket;
use crate::routes::Device;
use crate::sockaddr::{Family, family_number};
use crate::socket::{Socket, SocketId, SocketProtocol};
use crate::stack::Stack;
use crate::tcp::TcpState;
use crate::time::SECOND;

/// The range of ephemeral ports: `ip_local_port_range`.
const FIRST_PORT: u64 = 32_768;
const PORTS: u64 = 28_000;

type PortIndex = BTreeMap<(SocketProtocol, u16), BTreeSet<SocketId>>;

fn remove_from(index: &mut PortIndex, key: (SocketProtocol, u16), id: SocketId) {
    if index.get_mut(&key).is_some_and(|sockets| sockets.remove(&id) && sockets.is_empty()) {
        index.remove(&key);
    }
}

/// Returns whether `other` keeps a socket from using its port.
fn conflicts(socket: &Socket, other: &Socket) -> bool {
    let meet = |ends: (Option<IpAddr>, Option<IpAddr>)| {
        ends.0.zip(ends.1).is_some_and(|(one, other)| one == other || one.is_unspecified() || other.is_unspecified())
    };
    let are_apart = socket.options.device.zip(other.options.device).is_some_and(|(one, other)| one != other);
    let both_have = |option| socket.options.is_on(option) && other.options.is_on(option);
    let may_share = both_have(REUSE_PORT) || both_have(REUSE_ADDRESS) && other.listener.is_none();
    // Linux gives a dual-stack socket with an IPv6 address the IPv4 address 127.0.0.6.
    let meets_in_disguise = socket.family == Family::V4
        && socket.local.ip().is_unspecified()
        && other.local.is_ipv6()
        && !other.is_v6_only();
    (socket.reach().into_iter().zip(other.reach()).any(meet) || meets_in_disguise) && !are_apart && !may_share
}

/// Returns whether another node still uses a socket.
fn is_in_use_elsewhere(socket: &Socket) -> bool {
    socket.owner.is_some_and(|owner| !owner.is_expiring)
}

impl Stack {
    /// `bind`.
    ///
    /// # Errors
    /// As on Linux.
    pub fn bind(&mut self, id: SocketId, name: &[u8]) -> Result<()> {
        let address = self.check_binding(&self.sockets[id], name)?;
        let socket = &mut self.sockets[id];
        let unbound = SocketAddr::new(socket.family.wildcard(), socket.local.port());
        let was_v6_only = socket.is_v6_only();
        socket.local = address;
        socket.options.set(V6_ONLY, (was_v6_only || address.is_ipv6() && !address.ip().is_unspecified()).into());
        if address.port() != 0 || !socket.options.is_on(BIND_WITHOUT_PORT) {
            self.claim_port(id).inspect_err(|_| {
                self.sockets[id].local = unbound;
                self.sockets[id].options.set(V6_ONLY, was_v6_only.into());
            })?;
        }
        let socket = &mut self.sockets[id];
        socket.is_address_fixed |= address.ip() != unbound.ip();
        socket.is_port_fixed |= address.port() != 0;
        socket.peer = None;
        Ok(())
    }

    /// Returns the address in a `sockaddr`. The checks are in Linux's order.
    fn check_binding(&self, socket: &Socket, name: &[u8]) -> Result<SocketAddr> {
        let address = socket.family.parse_unchecked(name)?;
        let ip = address.ip();
        let is_legacy = socket.family == Family::V4 && family_number(name)? == libc::AF_UNSPEC && ip.is_unspecified();
        let is_free = socket.options.is_on(V4_FREE_BIND) || socket.options.is_on(V6_FREE_BIND);
        let exists = ip.is_unspecified() || self.routes.is_local(ip) || self.routes.is_group(ip) || is_free;
        match socket.family {
            family if family_number(name)? != family.number() && !is_legacy => Err(Errno::AFNOSUPPORT),
            Family::V4 if !exists => Err(Errno::ADDRNOTAVAIL),
            _ if socket.holds_port || socket.state() != TcpState::Closed => Err(Errno::INVAL),
            _ if ip.is_ipv4() && socket.is_v6_only() => Err(Errno::INVAL),
            _ if ip.is_ipv6() && ip.is_multicast() && socket.transport == SocketProtocol::Tcp => Err(Errno::INVAL),
            _ if !exists => Err(Errno::ADDRNOTAVAIL),
            _ => Ok(address),
        }
    }

    /// Takes the port in a socket's address, or for 0 an ephemeral one.
    pub(crate) fn claim_port(&mut self, id: SocketId) -> Result<()> {
        let port = match self.sockets[id].local.port() {
            0 => self.ephemeral_port(|stack, port| stack.is_port_free(id, port)),
            port => Some(port).filter(|port| self.may_use_port(id, *port)),
        };
        self.hold_port(id, port.ok_or(Errno::ADDRINUSE)?);
        Ok(())
    }

    /// Gives a socket an ephemeral port, unless it has a port.
    pub(crate) fn autobind(&mut self, id: SocketId) -> Result<()> {
        if self.sockets[id].holds_port {
            return Ok(());
        }
        self.sockets[id].local.set_port(0);
        self.claim_port(id)
    }

    fn holders(&self, transport: SocketProtocol, port: u16) -> impl Iterator<Item = (SocketId, &Socket)> {
        self.ports.get(&(transport, port)).into_iter().flatten().map(|id| (*id, &self.sockets[*id]))
    }

    fn is_port_free(&self, id: SocketId, port: u16) -> bool {
        self.holders(self.sockets[id].transport, port).next().is_none()
    }

    fn may_use_port(&self, id: SocketId, port: u16) -> bool {
        let socket = &self.sockets[id];
        !self.holders(socket.transport, port).any(|(other_id, other)| other_id != id && conflicts(socket, other))
    }

    fn ephemeral_port(&mut self, is_suitable: impl Fn(&Self, u16) -> bool) -> Option<u16> {
        (0..PORTS).find_map(|_| {
            self.ports_tried += 1;
            Some((FIRST_PORT + self.ports_tried % PORTS) as u16).filter(|port| is_suitable(self, *port))
        })
    }

    /// Chooses the local port of a new connection. Connections to different peers may share one.
    pub(crate) fn port_for_connection(&mut self, id: SocketId, from: IpAddr, to: SocketAddr) -> Option<u16> {
        // As with `tcp_tw_reuse=1`, a connection in `TIME_WAIT` gives way after a second. Computing takes no virtual
        // time, so programs open far more connections in a minute than they could on a real machine.
        let is_unique = |stack: &Self, port| {
            let old = stack.connections.get(&[SocketAddr::new(from, port), to]);
            let old = old.and_then(|old| stack.sockets[*old].connection.as_ref());
            old.is_none_or(|old| old.state == TcpState::TimeWait && old.since + SECOND <= stack.now)
        };
        let socket = &self.sockets[id];
        if socket.holds_port {
            let from = SocketAddr::new(from, socket.local.port());
            let is_twin = |other: &Socket| is_in_use_elsewhere(other) && (other.local, other.peer) == (from, Some(to));
            let has_twin =
                self.shared.is_some() && self.holders(SocketProtocol::Tcp, from.port()).any(|it| is_twin(it.1));
            let old = self.connections.get(&[from, to]);
            let is_free = old.is_none_or(|old| self.sockets[*old].state() == TcpState::TimeWait);
            return (is_free && !has_twin).then_some(from.port());
        }
        self.ephemeral_port(|stack, port| {
            let may_share = |other: &Socket| other.peer.is_some() && !is_in_use_elsewhere(other);
            let are_connections = stack.holders(SocketProtocol::Tcp, port).all(|(_, other)| may_share(other));
            are_connections && is_unique(stack, port) && SocketAddr::new(from, port) != to
        })
    }

    pub(crate) fn hold_port(&mut self, id: SocketId, port: u16) {
        self.note_claim(id);
        let socket = &mut self.sockets[id];
        socket.local.set_port(port);
        self.bindings += 1;
        (socket.holds_port, socket.binding) = (true, self.bindings);
        self.ports.entry((socket.transport, port)).or_default().insert(id);
        if socket.transport == SocketProtocol::Udp || socket.listener.is_some() {
            self.receivers.entry((socket.transport, port)).or_default().insert(id);
        }
    }

    /// Makes a socket stop receiving. It keeps a port that the program has chosen, until it is closed.
    pub(crate) fn release_port(&mut self, id: SocketId) {
        self.note_claim(id);
        let socket = &mut self.sockets[id];
        let key = (socket.transport, socket.local.port());
        socket.holds_port &= socket.is_port_fixed && !socket.is_orphan;
        if !socket.holds_port {
            remove_from(&mut self.ports, key, id);
        }
        if !socket.holds_port || socket.transport == SocketProtocol::Tcp {
            remove_from(&mut self.receivers, key, id);
        }
    }

    /// Returns the listeners or UDP sockets that a packet fits, on all nodes of the machine.
    pub(crate) fn candidates(&self, transport: SocketProtocol, packet: &NetPacket, device: Device) -> Vec<SocketId> {
        let fits = |id: &SocketId| {
            let socket = &self.sockets[*id];
            let is_peer =
                |peer: SocketAddr| peer.ip() == packet.source.ip() && [0, packet.source.port()].contains(&peer.port());
            socket.receives_at(packet.destination.ip(), device) && socket.peer.is_none_or(is_peer)
        };
        let Some(receivers) = self.receivers.get(&(transport, packet.destination.port())) else { return Vec::new() };
        receivers.iter().copied().filter(fits).collect()
    }

    /// Returns the socket of this node that gets a packet.
    pub(crate) fn receiver_of(&self, transport: SocketProtocol, packet: &NetPacket) -> Option<SocketId> {
        let mut candidates = self.candidates(transport, packet, Device::of(packet.destination.ip()));
        candidates.retain(|id| self.sockets[*id].owner.is_none());
        self.best_of(candidates, packet)
    }

    /// Returns the socket that fits a packet most closely. Among those with `SO_REUSEPORT`, its source decides.
    pub(crate) fn best_of(&self, mut candidates: Vec<SocketId>, packet: &NetPacket) -> Option<SocketId> {
        let score = |id: &SocketId| {
            let Socket { local, peer, options, family, .. } = &self.sockets[*id];
            (!local.ip().is_unspecified(), peer.is_some(), options.device.is_some(), *family == Family::V4)
        };
        let best = candidates.iter().map(score).max()?;
        candidates.retain(|id| score(id) == best);
        candidates.sort_by_key(|id| self.sockets[*id].binding);
        let newest = *candidates.last()?;
        candidates.retain(|id| self.sockets[*id].options.is_on(REUSE_PORT) && self.sockets[*id].peer.is_none());
        if candidates.last() != Some(&newest) {
            return Some(newest);
        }
        let draw = self.seed.named(&packet.source.to_string());
        Some(candidates[draw.below(candidates.len() as u64) as usize])
    }
}
