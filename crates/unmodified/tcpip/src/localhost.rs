//! Several nodes on one machine: they have the same addresses, and share its ports.
//!
//! A stack has a stand-in for each socket of another node that holds a port. It is an ordinary [`Socket`] with an
//! `owner`, so `ports.rs` applies the same rules to all sockets of the machine. A packet that fits a stand-in best goes
//! to its owner, and a connection stays with the node that got its SYN.
//!
//! Deliberately missing: the multicast groups of stand-ins. The recipient of a datagram filters by its own.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::addresses::SHARED_ADDRESS;
use splitbrain_core::base::{Draw, NodeName, Span};
use splitbrain_core::wire::ports::{PortChange, PortClaim};

use crate::options::{REUSE_ADDRESS, REUSE_PORT, V6_ONLY};
use crate::packet::{Hop, NetPacket, OutgoingPacket};
use crate::routes::{Device, Routes};
use crate::sockaddr::Family;
use crate::socket::{Listener, Owner, Socket, SocketId, SocketProtocol};
use crate::stack::{SharedPorts, Stack};
use crate::tcp::TcpConnection;
use crate::time::MICROSECOND;

impl Stack {
    /// Returns the stack of a node that shares its machine with others.
    #[must_use]
    pub fn on_localhost(node: NodeName, seed: Draw) -> Self {
        let shared =
            SharedPorts { node, changed: BTreeSet::new(), published: BTreeMap::new(), stand_ins: BTreeMap::new() };
        let routes = Routes { address: SHARED_ADDRESS, is_shared: true };
        Self { routes, shared: Some(shared), ..Self::new(SHARED_ADDRESS, seed) }
    }

    /// Returns what the other nodes have to learn about the sockets of this one.
    pub fn take_port_changes(&mut self) -> Vec<PortChange> {
        let Some(shared) = &mut self.shared else { return Vec::new() };
        let mut changes = Vec::new();
        for id in std::mem::take(&mut shared.changed) {
            let socket = self.sockets.by_id.get(id).filter(|socket| socket.holds_port && socket.owner.is_none());
            let claim = socket.map(|socket| claim_of(socket, self.now));
            let old = match &claim {
                Some(claim) => shared.published.insert(id, claim.clone()),
                None => shared.published.remove(&id),
            };
            if claim != old {
                changes.push(PortChange { node: shared.node, socket: id.0, claim });
            }
        }
        changes
    }

    /// Follows a change of another node's socket.
    pub fn apply_port_change(&mut self, change: &PortChange) {
        let Some(mut shared) = self.shared.take() else { return };
        if let Some(old) = shared.stand_ins.remove(&(change.node, change.socket)) {
            self.sockets[old].is_orphan = true;
            self.release_port(old);
            self.sockets.by_id.remove(old);
        }
        if let Some(claim) = &change.claim {
            let id = self.sockets.add(stand_in(change.node, claim));
            self.hold_port(id, claim.local.port());
            (self.sockets[id].binding, self.bindings) = (claim.binding, self.bindings.max(claim.binding));
            shared.stand_ins.insert((change.node, change.socket), id);
        }
        self.shared = Some(shared);
    }

    /// Closes all sockets, as the end of their processes would. Returns all that is left to send: the resets, and the
    /// unacknowledged segments of the other connections. The stack must not be used afterwards.
    pub fn close_all(&mut self) -> Vec<OutgoingPacket> {
        let is_open = |socket: &Socket| !socket.is_orphan && socket.parent.is_none() && socket.owner.is_none();
        let open: Vec<_> = self.sockets.by_id.iter().filter(|(_, it)| is_open(it)).map(|(id, _)| id).collect();
        for id in open {
            let sent = self.outbox.len();
            self.close(id);
            // A connection that lives on sends the same segments below.
            if self.sockets.by_id.contains(id) {
                self.outbox.truncate(sent);
            }
        }
        let remote = self.connections.values().copied().filter(|id| self.sockets[*id].hop.is_some());
        for id in remote.collect::<Vec<_>>() {
            self.drive(id, TcpConnection::send_all_again);
        }
        std::mem::take(&mut self.outbox)
    }

    /// Returns the way to the socket that gets a SYN or a datagram of `sender`, if another node has that socket.
    pub(crate) fn hop_of(&self, sender: SocketId, packet: &NetPacket) -> Option<Hop> {
        let sender = self.shared.as_ref().map(|_| &self.sockets[sender])?;
        let candidates = self.candidates(sender.transport, packet, Device::of(packet.destination.ip()));
        let recipient = &self.sockets[self.best_of(candidates, packet)?];
        let is_reply = sender.transport == SocketProtocol::Udp && sender.is_port_fixed && !recipient.is_port_fixed;
        let service = if is_reply { packet.source } else { packet.destination };
        let hop = recipient.owner.map(|owner| Hop { node: owner.node, service_port: service.port() });
        if self.routes.is_local(packet.destination.ip()) { hop } else { None }
    }

    /// Returns the ways to all other nodes that have a socket for a broadcast or multicast.
    pub(crate) fn hops_of_group(&self, packet: &NetPacket, device: Device) -> Vec<Hop> {
        let candidates = self.candidates(SocketProtocol::Udp, packet, device);
        let nodes: BTreeSet<_> = candidates.iter().filter_map(|id| Some(self.sockets[*id].owner?.node)).collect();
        nodes.into_iter().map(|node| Hop { node, service_port: packet.destination.port() }).collect()
    }
}

fn claim_of(socket: &Socket, now: u64) -> PortClaim {
    let [_, expiry] = socket.scheduled;
    PortClaim {
        is_tcp: socket.transport == SocketProtocol::Tcp,
        is_ipv6: socket.family == Family::V6,
        local: socket.local,
        peer: socket.peer,
        is_listening: socket.listener.is_some(),
        is_port_fixed: socket.is_port_fixed,
        is_v6_only: socket.is_v6_only(),
        reuses_address: socket.options.is_on(REUSE_ADDRESS),
        reuses_port: socket.options.is_on(REUSE_PORT),
        device: socket.options.device.map_or(0, |device| device as i32),
        binding: socket.binding,
        expires_in: expiry.map(|expiry| Span(expiry.saturating_sub(now) / MICROSECOND)),
    }
}

fn stand_in(node: NodeName, claim: &PortClaim) -> Socket {
    let transport = if claim.is_tcp { SocketProtocol::Tcp } else { SocketProtocol::Udp };
    let mut socket = Socket {
        owner: Some(Owner { node, is_expiring: claim.expires_in.is_some() }),
        local: claim.local,
        peer: claim.peer,
        listener: claim.is_listening.then(Listener::default),
        is_port_fixed: claim.is_port_fixed,
        ..Socket::new(transport, if claim.is_ipv6 { Family::V6 } else { Family::V4 })
    };
    socket.options.device = Device::with_index(claim.device).ok().flatten();
    for (option, is_on) in
        [(V6_ONLY, claim.is_v6_only), (REUSE_ADDRESS, claim.reuses_address), (REUSE_PORT, claim.reuses_port)]
    {
        socket.options.set(option, is_on.into());
    }
    socket
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use rustix::io::Errno;

    use super::*;
    use crate::sockaddr::sockaddr_of;

    fn name(address: &str) -> Vec<u8> {
        sockaddr_of(address.parse::<SocketAddr>().unwrap())
    }

    /// Both have the same seed, and so try the same ephemeral ports.
    fn stacks() -> [Stack; 2] {
        [1, 2].map(|number| Stack::on_localhost(NodeName::server(number), Draw::of(0)))
    }

    fn tell(from: &mut Stack, to: &mut Stack) {
        for change in &from.take_port_changes() {
            to.apply_port_change(change);
        }
    }

    #[test]
    fn node_skips_ephemeral_ports_of_other_nodes() {
        let [mut first, mut second] = stacks();
        let listener = first.open(SocketProtocol::Tcp, Family::V4);
        first.bind(listener, &name("127.0.0.1:80")).and_then(|()| first.listen(listener, 5)).unwrap();
        let connect = |stack: &mut Stack| {
            let socket = stack.open(SocketProtocol::Tcp, Family::V4);
            assert_eq!(stack.connect(socket, &name("127.0.0.1:80")), Err(Errno::INPROGRESS));
            stack.local_name(socket)
        };
        let taken = connect(&mut first);
        tell(&mut first, &mut second);
        assert_ne!(connect(&mut second), taken);
        let hops = [first, second].map(|mut stack| stack.take_packets().iter().map(|it| it.hop).collect::<Vec<_>>());
        assert_eq!(hops, [vec![], vec![Some(Hop { node: NodeName::server(1), service_port: 80 })]]);
    }

    #[test]
    fn the_route_to_any_other_host_starts_at_the_loopback_address() {
        let [mut stack, _] = stacks();
        for to in ["192.0.2.1:80", "10.255.255.255:1", "172.16.0.2:80", "[2001:db8::1]:80"] {
            let socket = stack.open(SocketProtocol::Udp, if to.starts_with('[') { Family::V6 } else { Family::V4 });
            assert_eq!(stack.connect(socket, &name(to)), Ok(()), "{to}");
            assert!(stack.sockets[socket].local.ip().is_loopback(), "{to}");
        }
    }
}
