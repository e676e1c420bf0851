//! The calls on a TCP socket that does not listen. Each makes its checks in Linux's order.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::libc;
use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use splitbrain_core::ip::Marks;

use crate::ancillary::ControlWriter;
use crate::message::{Drain, Fetch, ReadRequest, ReadResult, WriteRequest};
use crate::options::{CORK, FIN_TIMEOUT_SECONDS, LOW_WATER, MAX_SEGMENT, URGENT_INLINE};
use crate::packet::{Hop, NetPacket, PacketBody, TcpSegment};
use crate::socket::{Reported, Socket, SocketId};
use crate::stack::{READABLE, Stack, WRITABLE};
use crate::tcp::{TcpConnection, TcpState, UrgentByte};

/// The headers of IPv4 and TCP, and of IPv6 and TCP.
const HEADER_BYTES: [u32; 2] = [40, 60];

/// With so many packets waiting to leave a node of a shared machine, further writes are joined.
const MAX_SEPARATE_WRITES: usize = 256;

/// How much a read takes from the buffer.
struct Portion {
    /// 1 if it skips the urgent byte.
    skipped: usize,
    length: usize,
    is_at_mark: bool,
}

impl Stack {
    pub(crate) fn connect_stream(&mut self, id: SocketId, name: &[u8]) -> Result<()> {
        let socket = &self.sockets[id];
        match (socket.reported, socket.state()) {
            (Reported::Disconnecting, _) => Err(Errno::INVAL),
            (Reported::Unconnected, TcpState::Closed) => self.open_connection(id, name).and(Err(Errno::INPROGRESS)),
            (Reported::Connected | Reported::Unconnected, _) => Err(Errno::ISCONN),
            (Reported::Connecting, _) => self.finish_connect(id),
        }
    }

    /// Returns the outcome of a `connect` that has failed with `EINPROGRESS`.
    ///
    /// # Errors
    /// `EALREADY` while the handshake goes on, and otherwise why it has failed.
    pub fn finish_connect(&mut self, id: SocketId) -> Result<()> {
        let socket = &mut self.sockets[id];
        match socket.state() {
            state if state.is_handshake() => Err(Errno::ALREADY),
            TcpState::Closed => {
                let error = socket.error.take().unwrap_or(Errno::CONNABORTED);
                self.disconnect_stream(id);
                Err(error)
            }
            _ => {
                socket.reported = Reported::Connected;
                Ok(())
            }
        }
    }

    fn open_connection(&mut self, id: SocketId, name: &[u8]) -> Result<()> {
        let socket = &self.sockets[id];
        let to = socket.family.parse(name)?;
        if self.routes.is_group(to.ip()) {
            return Err(Errno::NETUNREACH);
        }
        let [from, to_ip] = self.route_from(socket, to.ip())?;
        if self.routes.is_shared && !self.routes.is_local(to_ip) {
            return Err(Errno::NETUNREACH);
        }
        let to = SocketAddr::new(to_ip, to.port());
        let from = SocketAddr::new(from, self.port_for_connection(id, from, to).ok_or(Errno::ADDRNOTAVAIL)?);
        if let Some(old) = self.connections.get(&[from, to]).copied() {
            self.discard_connection(old);
        }
        let payload = PacketBody::Tcp(TcpSegment::default());
        let hop =
            self.hop_of(id, &NetPacket { source: from, destination: to, marks: Marks::default(), payload, hop: None });
        let connection = Some(Box::new(self.new_connection(id, to_ip, hop)));
        let socket = &mut self.sockets[id];
        (socket.local, socket.peer, socket.connection) = (from, Some(to), connection);
        (socket.reported, socket.error, socket.hop) = (Reported::Connecting, None, hop);
        self.hold_port(id, from.port());
        self.connections.insert([from, to], id);
        self.drive(id, TcpConnection::open);
        Ok(())
    }

    /// Returns the source and destination of the packets that a socket sends to an address.
    pub(crate) fn route_from(&self, socket: &Socket, to: IpAddr) -> Result<[IpAddr; 2]> {
        // The IPv6 wildcard means IPv4 to a socket that is bound to an IPv4-mapped address.
        let is_mapped = to.is_ipv6() && to.is_unspecified() && socket.local.is_ipv4();
        let to = if is_mapped { Ipv4Addr::LOCALHOST.into() } else { to };
        if to.is_ipv4() && socket.is_v6_only() {
            return Err(Errno::NETUNREACH);
        }
        if to.is_ipv6() && socket.local.is_ipv4() {
            return Err(Errno::AFNOSUPPORT);
        }
        // A UDP socket that has connected over IPv6 may still use IPv4.
        let from =
            if to.is_ipv4() && socket.local.is_ipv6() { Ipv4Addr::UNSPECIFIED.into() } else { socket.local.ip() };
        let device = socket.options.device.or(if to.is_multicast() { socket.options.multicast_device } else { None });
        self.routes.route(from, device, to)
    }

    pub(crate) fn new_connection(&mut self, id: SocketId, peer: IpAddr, hop: Option<Hop>) -> TcpConnection {
        self.handshakes += 1;
        let mss = self.routes.mtu_to(peer).min(u16::MAX.into()) - HEADER_BYTES[usize::from(peer.is_ipv6())];
        let mss = self.sockets[id].options.positive(MAX_SEGMENT).unwrap_or(u64::MAX).min(mss.into());
        let base = self.seed.numbered(self.handshakes).below(1 << 32) as u32;
        TcpConnection::new(base, mss as u16, hop.is_none() && self.routes.is_local(peer))
    }

    /// Returns a socket to its initial state, as Linux's `tcp_disconnect` does.
    pub(crate) fn disconnect_stream(&mut self, id: SocketId) {
        self.stop_listening(id);
        self.drive(id, |connection, context| {
            let has_unsent = connection.sender.next <= connection.sender.written;
            match connection.state {
                TcpState::Closed | TcpState::TimeWait | TcpState::Listen => return,
                TcpState::Closing | TcpState::LastAck if !has_unsent => {
                    return connection.enter(TcpState::Closed, context.now);
                }
                TcpState::SynSent => {}
                _ => connection.abort(context),
            }
            connection.fail(Errno::CONNRESET, context.now);
        });
        let Some(socket) = self.sockets.get_mut(id) else { return };
        (socket.connection, socket.reported) = (None, Reported::Unconnected);
        (socket.is_read_shut, socket.is_write_shut) = (false, false);
        socket.forget_peer();
        self.note_claim(id);
        self.wake(id, PollFlags::ERR);
    }

    pub(crate) fn shut_down_stream(&mut self, id: SocketId, reads: bool, writes: bool) -> Result<()> {
        let socket = &mut self.sockets[id];
        let state = socket.state();
        if socket.reported == Reported::Connecting {
            let has_failed = state.is_handshake() || state == TcpState::Closed;
            socket.reported = if has_failed { Reported::Disconnecting } else { Reported::Connected };
        }
        match state {
            TcpState::Listen if !reads => {}
            TcpState::Listen | TcpState::SynSent => self.disconnect_stream(id),
            _ => {
                socket.is_read_shut |= reads;
                socket.is_write_shut |= writes;
                self.drive(id, |connection, context| {
                    (writes && state.is_open()).then(|| connection.finish(context.now))
                });
            }
        }
        if state == TcpState::Closed { Err(Errno::NOTCONN) } else { Ok(()) }
    }

    /// Lets the connection of a closed socket come to its end.
    pub(crate) fn close_stream(&mut self, id: SocketId) {
        self.stop_listening(id);
        let socket = &self.sockets[id];
        let has_unread = socket.connection.as_ref().is_some_and(|connection| connection.receiver.unread() > 0);
        let is_abrupt = socket.options.is_lingering && socket.options.linger_seconds == 0;
        if is_abrupt && !has_unread {
            return self.disconnect_stream(id);
        }
        self.drive(id, |connection, context| match connection.state {
            TcpState::Closed => {}
            _ if has_unread => connection.abort(context),
            TcpState::FinWait2 if context.options.get(FIN_TIMEOUT_SECONDS) < 0 => connection.abort(context),
            state => {
                connection.enter(state, context.now);
                connection.finish(context.now);
            }
        });
    }

    pub(crate) fn write_stream(&mut self, id: SocketId, request: &WriteRequest<'_>, fetch: Fetch<'_>) -> Result<usize> {
        let socket = &mut self.sockets[id];
        let state = socket.state();
        if request.has(libc::MSG_FASTOPEN) {
            return Err(Errno::OPNOTSUPP);
        }
        if socket.error.is_some() || !state.is_handshake() && (!state.is_open() || socket.is_write_shut) {
            return if request.is_continued { Ok(0) } else { Err(socket.error.take().unwrap_or(Errno::PIPE)) };
        }
        if !state.is_open() {
            return Err(Errno::AGAIN);
        }
        let connection = socket.connection.as_ref().ok_or(Errno::AGAIN)?;
        let length = request.length.min(connection.send_room(&socket.options) as usize);
        *socket.awaits_room.get_mut() |= length < request.length;
        let data = match length {
            0 if request.length > 0 => return Err(Errno::AGAIN),
            0 => return Ok(0),
            _ => fetch(length)?,
        };
        // Within one machine a write arrives before the next one is made, and many programs rely on one `read` for each.
        let leaves_at_once = socket.hop.is_some() && self.outbox.len() < MAX_SEPARATE_WRITES;
        self.drive(id, |connection, context| {
            connection.sender.write(&data);
            connection.expects_more = request.has(libc::MSG_MORE);
            if request.has(libc::MSG_OOB) {
                connection.sender.urgent_end = connection.sender.written;
            }
            if leaves_at_once && !connection.expects_more && !context.options.is_on(CORK) {
                connection.push(context);
            }
        });
        Ok(data.len())
    }

    pub(crate) fn read_stream(&mut self, id: SocketId, request: &ReadRequest, store: Drain<'_>) -> Result<ReadResult> {
        let socket = &mut self.sockets[id];
        match socket.state() {
            _ if request.has(libc::MSG_ERRQUEUE) => return Err(Errno::AGAIN),
            TcpState::Listen => return Err(Errno::NOTCONN),
            _ if request.has(libc::MSG_OOB) => return socket.read_urgent(request, store),
            _ => {}
        }
        let (had_data, Portion { skipped, length, is_at_mark }) = (socket.unread() > 0, socket.portion_for(request));
        if let Some(connection) = &mut socket.connection
            && length > 0
            && !request.has(libc::MSG_TRUNC)
        {
            store(&connection.receiver.unread_data()[skipped..][..length])?;
        }
        if request.consumes() && skipped + length > 0 {
            self.drive(id, |connection, _| connection.receiver.consume(skipped + length));
        }
        let socket = &mut self.sockets[id];
        let (copied, total) = (request.copied + length, request.copied + request.room);
        if copied == 0 && (request.room > 0 || !had_data) {
            return socket.explain_empty_read().map(|()| ReadResult::default());
        }
        let target =
            if request.has(libc::MSG_WAITALL) { total } else { total.min(socket.options.get(LOW_WATER) as usize) };
        let may_get_more = !is_at_mark && socket.error.is_none() && !socket.is_read_shut;
        let mut control = ControlWriter::new(request.control_room);
        let arrival =
            socket.connection.as_ref().and_then(|connection| connection.acks.last_data_at).unwrap_or(self.now);
        control.add_timestamp(&socket.options, self.date.saturating_sub(self.now - arrival));
        Ok(control.finish(ReadResult { length, needs_more: copied < target && may_get_more, ..ReadResult::default() }))
    }
}

impl Socket {
    fn unread(&self) -> u64 {
        self.connection.as_ref().map_or(0, |connection| connection.receiver.unread())
    }

    pub(crate) fn has_peer_finished(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.receiver.has_ended())
    }

    fn distance_to_mark(&self) -> Option<u64> {
        self.connection.as_ref()?.receiver.distance_to_mark()
    }

    /// A read stops before the urgent byte. The next one skips it, unless it is inline.
    fn portion_for(&self, request: &ReadRequest) -> Portion {
        let (unread, mark) = (self.unread() as usize, self.distance_to_mark().map(|distance| distance as usize));
        if mark == Some(0) && request.copied > 0 {
            return Portion { skipped: 0, length: 0, is_at_mark: true };
        }
        let skips = mark == Some(0) && !self.options.is_on(URGENT_INLINE) && unread > 0 && request.room > 0;
        let mark = mark.filter(|distance| *distance > 0);
        let length = request.room.min(unread - usize::from(skips)).min(mark.unwrap_or(usize::MAX));
        Portion { skipped: skips.into(), length, is_at_mark: mark == Some(length) }
    }

    /// Succeeds if a read that has found nothing is at the end of the stream.
    fn explain_empty_read(&mut self) -> Result<()> {
        if self.has_peer_finished() {
            return Ok(());
        }
        self.check_error()?;
        match self.state() {
            _ if self.is_read_shut => Ok(()),
            TcpState::Closed => Err(Errno::NOTCONN),
            _ => Err(Errno::AGAIN),
        }
    }

    fn read_urgent(&mut self, request: &ReadRequest, store: Drain<'_>) -> Result<ReadResult> {
        if self.options.is_on(URGENT_INLINE) {
            return Err(Errno::INVAL);
        }
        let connection = self.connection.as_mut().ok_or(Errno::INVAL)?;
        let was_reset = connection.state == TcpState::Closed && !connection.receiver.has_ended();
        let (_, byte) = connection.receiver.urgent.as_mut().ok_or(Errno::INVAL)?;
        let value = match *byte {
            UrgentByte::Read => return Err(Errno::INVAL),
            _ if was_reset => return Err(Errno::NOTCONN),
            UrgentByte::Announced if self.is_read_shut => return Ok(ReadResult::default()),
            UrgentByte::Announced => return Err(Errno::AGAIN),
            UrgentByte::Available(value) => value,
        };
        if request.consumes() {
            *byte = UrgentByte::Read;
        }
        let length = request.room.min(1);
        store(&[value][..if request.has(libc::MSG_TRUNC) { 0 } else { length }])?;
        let flags = libc::MSG_OOB | if length == 0 { libc::MSG_TRUNC } else { 0 };
        Ok(ReadResult { length, flags, ..ReadResult::default() })
    }

    /// Returns the result of `FIONREAD`.
    pub(crate) fn readable_bytes(&self) -> u64 {
        match self.distance_to_mark() {
            Some(distance) if !self.options.is_on(URGENT_INLINE) => distance.min(self.unread()),
            _ => self.unread(),
        }
    }

    /// Returns whether the data reaches `SO_RCVLOWAT`, or fills so much of the buffer that no more will come.
    pub(crate) fn has_enough_to_read(&self) -> bool {
        let skipped = u64::from(self.distance_to_mark() == Some(0) && !self.options.is_on(URGENT_INLINE));
        let target = (self.options.get(LOW_WATER) as u64).min(TcpConnection::receive_capacity(&self.options) / 2);
        self.unread() >= target + skipped
    }

    pub(crate) fn poll_stream(&self) -> PollFlags {
        if let Some(listener) = &self.listener {
            return if listener.queue.is_empty() { PollFlags::empty() } else { READABLE };
        }
        let (state, connection) = (self.state(), self.connection.as_ref());
        let has_room = self.is_write_shut || connection.is_none_or(|connection| connection.is_writable(&self.options));
        let urgent = connection.and_then(|connection| connection.receiver.urgent);
        self.awaits_room.set(self.awaits_room.get() || !has_room);
        let mut events = PollFlags::empty();
        events.set(PollFlags::HUP, state == TcpState::Closed);
        events.set(READABLE, self.has_enough_to_read());
        events.set(WRITABLE, has_room && !state.is_handshake());
        events.set(PollFlags::PRI, matches!(urgent, Some((_, UrgentByte::Available(_)))));
        events | self.poll_shared()
    }

    /// Returns the events that mean the same in both protocols.
    pub(crate) fn poll_shared(&self) -> PollFlags {
        let mut events = PollFlags::empty();
        events.set(PollFlags::HUP, self.is_read_shut && self.is_write_shut);
        events.set(READABLE | PollFlags::RDHUP, self.is_read_shut);
        events.set(PollFlags::ERR, self.error.is_some() || !self.inbox.errors.is_empty());
        events
    }
}
