//! Listening TCP sockets: `listen`, the passive handshake, and `accept`.

use std::net::SocketAddr;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use splitbrain_core::ip::Segment;

use crate::options::DEFER_ACCEPT_SECONDS;
use crate::packet::{NetPacket, PacketBody, TcpSegment};
use crate::sockaddr::sockaddr_of;
use crate::socket::{Listener, Reported, Socket, SocketId, SocketProtocol};
use crate::stack::{READABLE, Stack};
use crate::tcp::TcpState;
use crate::time::SECOND;

/// `somaxconn`. It also limits the connections whose handshake is not complete.
const MAX_BACKLOG: u32 = 4_096;

impl Listener {
    /// As in Linux, the queue holds one more connection than the backlog says.
    fn is_full(&self) -> bool {
        self.queue.len() > self.backlog
    }
}

impl Stack {
    /// `listen`.
    ///
    /// # Errors
    /// As on Linux.
    pub fn listen(&mut self, id: SocketId, backlog: i32) -> Result<()> {
        let (socket, backlog) = (&mut self.sockets[id], backlog.cast_unsigned().min(MAX_BACKLOG) as usize);
        match (socket.transport, socket.reported, &mut socket.listener) {
            (SocketProtocol::Udp, ..) => return Err(Errno::OPNOTSUPP),
            (_, Reported::Unconnected, Some(listener)) => listener.backlog = backlog,
            (_, Reported::Unconnected, None) => {
                socket.listener = Some(Listener { backlog, ..Listener::default() });
                // Sockets with `SO_REUSEADDR` may share a port, but only one of them can listen.
                let claimed = if socket.holds_port { self.claim_port(id) } else { self.autobind(id) };
                claimed.inspect_err(|_| self.sockets[id].listener = None)?;
                self.have_listeners_changed = true;
            }
            _ => return Err(Errno::INVAL),
        }
        Ok(())
    }

    /// Checks that [`Stack::accept`] would succeed.
    ///
    /// # Errors
    /// As on Linux.
    pub fn check_accept(&self, id: SocketId) -> Result<()> {
        match &self.sockets[id] {
            Socket { transport: SocketProtocol::Udp, .. } => Err(Errno::OPNOTSUPP),
            Socket { listener: None, .. } => Err(Errno::INVAL),
            Socket { listener: Some(listener), .. } => listener.queue.front().map(drop).ok_or(Errno::AGAIN),
        }
    }

    /// `accept`. Returns the new socket, and the `sockaddr` of its peer.
    ///
    /// # Errors
    /// As on Linux.
    pub fn accept(&mut self, id: SocketId) -> Result<(SocketId, Vec<u8>)> {
        self.check_accept(id)?;
        let accepted = self.sockets[id].listener.as_mut().and_then(|it| it.queue.pop_front()).ok_or(Errno::AGAIN)?;
        let socket = &mut self.sockets[accepted];
        socket.parent = None;
        Ok((accepted, sockaddr_of(socket.family.shown(socket.peer.ok_or(Errno::CONNABORTED)?))))
    }

    /// Returns the addresses of all listeners, if they have changed since the last call.
    pub fn take_changed_listeners(&mut self) -> Option<Vec<SocketAddr>> {
        let listeners = self.receivers.range(..(SocketProtocol::Udp, 0)).flat_map(|(_, ids)| ids);
        let own = listeners.map(|id| &self.sockets[*id]).filter(|socket| socket.owner.is_none());
        std::mem::take(&mut self.have_listeners_changed).then(|| own.map(|socket| socket.local).collect())
    }

    /// Stops listening, and resets the connections that the program has not accepted.
    pub(crate) fn stop_listening(&mut self, id: SocketId) {
        let Some(Listener { queue, half_open, .. }) = self.sockets[id].listener.take() else { return };
        self.release_port(id);
        self.have_listeners_changed = true;
        for child in half_open {
            self.discard_connection(child);
        }
        for child in queue {
            self.disconnect_stream(child);
            self.sockets.by_id.remove(child);
        }
    }

    pub(crate) fn on_segment_without_connection(&mut self, packet: &NetPacket, segment: &TcpSegment) {
        if segment.is_opening()
            && let Some(id) = self.receiver_of(SocketProtocol::Tcp, packet)
        {
            self.on_syn(id, packet, segment);
        } else if let Some(reset) = segment.rejection() {
            self.transmit(packet.reply(PacketBody::Tcp(reset)));
        }
    }

    fn on_syn(&mut self, id: SocketId, packet: &NetPacket, syn: &TcpSegment) {
        // The peer retransmits a SYN that is dropped.
        let has_room = |listener: &Listener| !listener.is_full() && listener.half_open.len() < MAX_BACKLOG as usize;
        if !self.sockets[id].listener.as_ref().is_some_and(has_room) {
            return;
        }
        let mut connection = self.new_connection(id, packet.source.ip(), packet.hop);
        connection.enter(TcpState::SynReceived, self.now);
        let child = self.sockets[id].offspring([packet.destination, packet.source], connection);
        let child = self.add_connection(Socket { parent: Some(id), hop: packet.hop, ..child });
        if let Some(listener) = &mut self.sockets[id].listener {
            listener.half_open.insert(child);
        }
        self.drive(child, |connection, context| connection.on_syn(syn, context));
    }

    /// Returns whether a segment opens a new connection in place of one in `TIME_WAIT`.
    pub(crate) fn gives_way_to(&self, id: SocketId, packet: &NetPacket, segment: &TcpSegment) -> bool {
        let is_over = self.sockets[id].state() == TcpState::TimeWait;
        segment.is_opening() && is_over && self.receiver_of(SocketProtocol::Tcp, packet).is_some()
    }

    /// Returns whether a segment has to be dropped, because the listener cannot take its connection yet.
    pub(crate) fn postpones_handshake(&self, id: SocketId, segment: &TcpSegment) -> bool {
        let Socket { parent: Some(parent), connection: Some(connection), options, .. } = &self.sockets[id] else {
            return false;
        };
        let deferral = options.positive(DEFER_ACCEPT_SECONDS).unwrap_or(0) * SECOND;
        let awaits_data = segment.length() == 0 && self.now < connection.since + deferral;
        let is_full = self.sockets[*parent].listener.as_ref().is_some_and(Listener::is_full);
        connection.state == TcpState::SynReceived
            && segment.has(Segment::ACK)
            && !segment.has(Segment::RST)
            && (awaits_data || is_full)
    }

    /// Queues a connection for `accept`, or gives it up if its handshake has failed.
    pub(crate) fn on_handshake_end(&mut self, child: SocketId) {
        // The handshake has gone on although the socket, or its listener, was shut down.
        if self.sockets[child].is_write_shut && self.sockets[child].state().is_open() {
            self.drive(child, |connection, context| connection.finish(context.now));
        }
        let Some(parent) = self.sockets[child].parent else { return };
        let has_failed = self.sockets[child].state() == TcpState::Closed;
        self.sockets[child].is_orphan = has_failed;
        let options = self.sockets[parent].options.clone();
        let Some(listener) = &mut self.sockets[parent].listener else { return };
        listener.half_open.remove(&child);
        if !has_failed {
            listener.queue.push_back(child);
            self.sockets[child].options = options;
            self.wake(parent, READABLE | PollFlags::PRI);
        }
    }
}
