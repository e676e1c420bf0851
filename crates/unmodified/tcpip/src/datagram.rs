//! The calls on a UDP socket, and the packets that arrive for it. See udp(7).

use std::net::{IpAddr, SocketAddr};

use nix::libc;
use rustix::event::PollFlags;
use rustix::io::{Errno, Result};

use crate::ancillary::{ControlWriter, Overrides};
use crate::message::{Drain, Fetch, ReadRequest, ReadResult, WriteRequest};
use crate::options::{self as option, CORE_BUFFER_BYTES};
use crate::packet::{NetPacket, PacketBody};
use crate::routes::Device;
use crate::sockaddr::{Family, family_number, sockaddr_of};
use crate::socket::{Delivery, Socket, SocketId, SocketProtocol};
use crate::stack::{READABLE, Stack, WRITABLE};

/// For IPv4 and for IPv6: the IP and UDP headers, the largest payload, and how much of one ICMP quotes.
const HEADER_BYTES: [usize; 2] = [28, 48];
const MAX_PAYLOAD_BYTES: [usize; 2] = [65_507, 65_527];
const MAX_QUOTED_BYTES: [usize; 2] = [520, 1_184];
/// What Linux charges to the receive buffer for each datagram, beside its data.
const OVERHEAD_BYTES: usize = 768;

fn data_of(packet: &NetPacket) -> &[u8] {
    match &packet.payload {
        PacketBody::Udp(data) | PacketBody::PortUnreachable(data) => data,
        PacketBody::Tcp(segment) => &segment.data,
    }
}

impl Stack {
    pub(crate) fn connect_datagram(&mut self, id: SocketId, name: &[u8]) -> Result<()> {
        self.autobind(id).map_err(|_| Errno::AGAIN)?;
        let socket = &self.sockets[id];
        let takes_v4 = family_number(name)? == libc::AF_INET && !socket.is_v6_only();
        if socket.is_v6_only() && family_number(name)? == libc::AF_INET {
            return Err(Errno::AFNOSUPPORT);
        }
        let to = if takes_v4 { Family::V4 } else { socket.family }.parse(name)?;
        let [from, to_ip] = self.route_from(socket, to.ip())?;
        self.check_broadcast(socket, to_ip)?;
        let socket = &mut self.sockets[id];
        socket.peer = Some(SocketAddr::new(to_ip, to.port()));
        if socket.local.ip().is_unspecified() {
            socket.local.set_ip(from);
        }
        let port = socket.local.port();
        self.hold_port(id, port);
        Ok(())
    }

    pub(crate) fn disconnect_datagram(&mut self, id: SocketId) {
        self.release_port(id);
        let socket = &mut self.sockets[id];
        socket.forget_peer();
        if !socket.holds_port {
            socket.local.set_port(0);
        }
    }

    fn check_broadcast(&self, socket: &Socket, to: IpAddr) -> Result<()> {
        if self.routes.is_broadcast(to) && !socket.options.is_on(option::BROADCAST) {
            Err(Errno::ACCESS)
        } else {
            Ok(())
        }
    }

    pub(crate) fn write_datagram(
        &mut self,
        id: SocketId,
        request: &WriteRequest<'_>,
        fetch: Fetch<'_>,
    ) -> Result<usize> {
        self.autobind(id).map_err(|_| Errno::AGAIN)?;
        let (mut packet, device) = match self.sockets[id].corked.take() {
            Some(corked) => corked,
            None => self.begin_datagram(&self.sockets[id], request)?,
        };
        self.check_size(id, &packet, data_of(&packet).len() + request.length)?;
        let socket = &mut self.sockets[id];
        socket.check_error()?;
        if socket.is_write_shut {
            return Err(Errno::PIPE);
        }
        let data = Some(fetch(request.length)?).filter(|data| data.len() == request.length).ok_or(Errno::FAULT)?;
        packet.payload = PacketBody::Udp([data_of(&packet), &data].concat());
        socket.corked = Some((packet, device));
        if !request.has(libc::MSG_MORE) && !socket.options.is_on(option::DATAGRAM_CORK) {
            self.uncork_datagram(id);
        }
        Ok(request.length)
    }

    /// Returns an empty datagram with the addresses for a write, and the interface on which it leaves.
    fn begin_datagram(&self, socket: &Socket, request: &WriteRequest<'_>) -> Result<(NetPacket, Device)> {
        let to = socket.destination_of(request)?;
        let mut overrides = Overrides { marks: socket.options.marks_for(to.ip()), source: None, device: None };
        overrides.apply(request.control, to.ip())?;
        let [from, to_ip] = match overrides {
            Overrides { source: None, device: None, .. } => self.route_from(socket, to.ip())?,
            Overrides { source, device, .. } => {
                self.routes.route(source.unwrap_or(socket.local.ip()), device, to.ip())?
            }
        };
        self.check_broadcast(socket, to_ip)?;
        let (source, destination) = (SocketAddr::new(from, socket.local.port()), SocketAddr::new(to_ip, to.port()));
        Ok((
            NetPacket { source, destination, marks: overrides.marks, payload: PacketBody::Udp(Vec::new()), hop: None },
            Device::of(from),
        ))
    }

    fn check_size(&mut self, id: SocketId, packet: &NetPacket, length: usize) -> Result<()> {
        let (socket, to) = (&mut self.sockets[id], packet.destination.ip());
        let (family, mtu) = (usize::from(to.is_ipv6()), self.routes.mtu_to(to));
        let discovery = socket.options.for_family(to, [option::V4_MTU_DISCOVERY, option::V6_MTU_DISCOVERY]);
        let must_fit = [libc::IP_PMTUDISC_DO, libc::IP_PMTUDISC_PROBE, libc::IP_PMTUDISC_INTERFACE]
            .contains(&discovery)
            || to.is_ipv6() && socket.options.is_on(option::V6_DO_NOT_FRAGMENT);
        let fits = length + HEADER_BYTES[family] <= mtu as usize;
        if length <= MAX_PAYLOAD_BYTES[family] && (fits || !must_fit) {
            return Ok(());
        }
        if socket.wants_errors_from(to) {
            let mut reply = packet.reply(PacketBody::Udp(Vec::new()));
            if to.is_ipv4() {
                reply.source.set_port(socket.peer.map_or(0, |peer| peer.port()));
            }
            let arrival = socket.admit(reply, Device::of(to), self.date);
            socket.inbox.errors.extend(arrival.map(|arrival| Delivery { exceeded_mtu: Some(mtu), ..arrival }));
            self.wake(id, PollFlags::ERR);
        }
        Err(Errno::MSGSIZE)
    }

    /// Sends the datagram that a socket has assembled.
    pub(crate) fn uncork_datagram(&mut self, id: SocketId) {
        let Some((packet, device)) = self.sockets[id].corked.take() else { return };
        self.wake(id, WRITABLE | PollFlags::WRBAND);
        let to = packet.destination.ip();
        if !self.routes.is_group(to) {
            return self.transmit(NetPacket { hop: self.hop_of(id, &packet), ..packet });
        }
        if device == Device::Ethernet && !to.is_loopback() && packet.marks.hop_limit > 0 {
            self.transmit(packet.clone());
        }
        let loops =
            self.sockets[id].options.for_family(to, [option::V4_MULTICAST_LOOP, option::V6_MULTICAST_LOOP]) != 0;
        if loops || !to.is_multicast() || device == Device::Loopback {
            for hop in self.hops_of_group(&packet, device) {
                self.transmit(NetPacket { hop: Some(hop), ..packet.clone() });
            }
            self.on_datagram(&packet, device);
        }
    }

    pub(crate) fn on_datagram(&mut self, packet: &NetPacket, device: Device) {
        let to = packet.destination.ip();
        let recipients = match self.routes.is_group(to) {
            true => self.group_recipients(packet, device),
            false => self.receiver_of(SocketProtocol::Udp, packet).into_iter().collect(),
        };
        if recipients.is_empty() && !self.routes.is_group(to) {
            let quoted = data_of(packet).iter().take(MAX_QUOTED_BYTES[usize::from(to.is_ipv6())]).copied().collect();
            let mut reply = packet.reply(PacketBody::PortUnreachable(quoted));
            // RFC 1812 gives ICMP errors the precedence "internetwork control".
            reply.marks.traffic_class = if to.is_ipv4() { 0xc0 | packet.marks.traffic_class & 0x1e } else { 0 };
            self.transmit(reply);
        }
        for id in recipients {
            let socket = &mut self.sockets[id];
            match socket.admit(packet.clone(), device, self.date) {
                Some(arrival) => socket.inbox.datagrams.push_back(arrival),
                None => continue,
            }
            self.wake(id, READABLE | PollFlags::PRI);
        }
    }

    /// Only a connected socket learns of a closed port, unless it has asked with `IP_RECVERR`.
    pub(crate) fn on_port_unreachable(&mut self, packet: NetPacket) {
        let Some(id) = self.receiver_of(SocketProtocol::Udp, &packet) else { return };
        let (socket, from) = (&mut self.sockets[id], packet.source.ip());
        if socket.wants_errors_from(from) {
            let arrival = socket.admit(packet, Device::of(from), self.date);
            socket.inbox.errors.extend(arrival);
        } else if socket.peer.is_none() {
            return;
        }
        socket.error = Some(Errno::CONNREFUSED);
        self.wake(id, PollFlags::ERR);
    }

    pub(crate) fn read_datagram(
        &mut self,
        id: SocketId,
        request: &ReadRequest,
        store: Drain<'_>,
    ) -> Result<ReadResult> {
        let (socket, is_error) = (&mut self.sockets[id], request.has(libc::MSG_ERRQUEUE));
        let Some(arrival) = (if is_error { Some(socket.take_error()?) } else { socket.take_datagram(request)? }) else {
            return Ok(ReadResult::default());
        };
        let data = data_of(&arrival.packet);
        let copied = data.len().min(request.room);
        store(&data[..copied])?;
        let mut control = ControlWriter::new(request.control_room);
        control.describe(socket, &arrival, self.routes);
        let result = ReadResult {
            length: if request.has(libc::MSG_TRUNC) && !is_error { data.len() } else { copied },
            flags: request.flags & libc::MSG_ERRQUEUE | if copied < data.len() { libc::MSG_TRUNC } else { 0 },
            name: sockaddr_of(socket.family.shown(arrival.packet.source)),
            ..ReadResult::default()
        };
        if is_error {
            control.add_error(socket.family, &arrival);
            if !socket.inbox.errors.is_empty() {
                self.wake(id, PollFlags::ERR);
            }
        }
        Ok(control.finish(result))
    }
}

impl Socket {
    fn wants_errors_from(&self, peer: IpAddr) -> bool {
        self.options.for_family(peer, [option::V4_REPORT_ERRORS, option::V6_REPORT_ERRORS]) != 0
    }

    /// Returns the recipient of a write. An `AF_INET6` socket first finds out which family that has.
    fn destination_of(&self, request: &WriteRequest<'_>) -> Result<SocketAddr> {
        let named = match (self.family, request.name.map(|name| (name, family_number(name)))) {
            (_, None) | (Family::V6, Some((_, Ok(libc::AF_UNSPEC)))) => None,
            (_, Some((name, Ok(libc::AF_UNSPEC | libc::AF_INET)))) => Some(Family::V4.parse_unchecked(name)),
            (Family::V4, Some((name, _))) => Some(Family::V4.parse(name)),
            (Family::V6, Some((name, Ok(libc::AF_INET6)))) => Some(Ok(Family::V6.parse(name)?)),
            (Family::V6, Some(_)) => return Err(Errno::INVAL),
        };
        let to = named.unwrap_or(self.peer.ok_or(Errno::DESTADDRREQ));
        let means_v4 = |to: SocketAddr| to.is_ipv4() || to.ip().is_unspecified() && self.local.is_ipv4();
        let is_v4 = self.family == Family::V4 || to.map_or(named.is_some(), means_v4);
        // Only a connected socket that uses its own family can send to port 0.
        let is_named = named.is_some() || is_v4 && self.family == Family::V6;
        match to {
            _ if is_v4 && self.is_v6_only() => Err(Errno::NETUNREACH),
            _ if is_v4 && request.length > u16::MAX.into() => Err(Errno::MSGSIZE),
            _ if is_v4 && request.has(libc::MSG_OOB) => Err(Errno::OPNOTSUPP),
            Ok(to) if to.port() == 0 && is_named => Err(Errno::INVAL),
            to => to,
        }
    }

    /// Charges a packet to the receive buffer. Returns `None` if that is full.
    fn admit(&mut self, packet: NetPacket, device: Device, date: u64) -> Option<Delivery> {
        let capacity = self.options.positive(option::RECEIVE_BUFFER).unwrap_or(CORE_BUFFER_BYTES as u64);
        if self.inbox.bytes as u64 > capacity {
            self.inbox.drops = self.inbox.drops.wrapping_add(1);
            return None;
        }
        self.inbox.bytes += data_of(&packet).len() + OVERHEAD_BYTES;
        let has_info = self.options.is_on(option::V4_REPORT_INFO) || self.options.is_on(option::V6_REPORT_INFO);
        Some(Delivery { packet, device, date, drops: self.inbox.drops, has_info, exceeded_mtu: None })
    }

    fn release(&mut self, arrival: Option<Delivery>) -> Option<Delivery> {
        arrival.inspect(|arrival| self.inbox.bytes -= data_of(&arrival.packet).len() + OVERHEAD_BYTES)
    }

    /// Returns `None` at the end, which only a blocking read sees after `shutdown`.
    fn take_datagram(&mut self, request: &ReadRequest) -> Result<Option<Delivery>> {
        self.check_error()?;
        match self.inbox.datagrams.front() {
            None if self.is_read_shut && request.may_block => Ok(None),
            None => Err(Errno::AGAIN),
            Some(first) if !request.consumes() => Ok(Some(first.clone())),
            Some(_) => {
                let first = self.inbox.datagrams.pop_front();
                Ok(self.release(first))
            }
        }
    }

    fn take_error(&mut self) -> Result<Delivery> {
        let first = self.inbox.errors.pop_front();
        let first = self.release(first).ok_or(Errno::AGAIN)?;
        let is_refusal = |error: &Delivery| error.exceeded_mtu.is_none();
        if self.inbox.errors.front().is_some_and(is_refusal) {
            self.error = Some(Errno::CONNREFUSED);
        } else if is_refusal(&first) {
            self.error = None;
        }
        Ok(first)
    }

    /// Empties the queue of errors, when the program no longer wants them.
    pub(crate) fn forget_errors(&mut self) {
        while let Some(first) = self.inbox.errors.pop_front() {
            self.release(Some(first));
        }
    }

    /// Returns the result of `FIONREAD`.
    pub(crate) fn next_datagram_bytes(&self) -> usize {
        self.inbox.datagrams.front().map_or(0, |first| data_of(&first.packet).len())
    }

    pub(crate) fn poll_datagram(&self) -> PollFlags {
        let readable = if self.inbox.datagrams.is_empty() { PollFlags::empty() } else { READABLE };
        self.poll_shared() | readable | WRITABLE | PollFlags::WRBAND
    }
}
