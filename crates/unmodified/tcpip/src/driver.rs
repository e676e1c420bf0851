//! Moves packets and time through the stack, and applies what a connection does to its socket.
//!
//! A packet for the node itself is delivered before the call that sent it returns, as on Linux. Data
//! for other nodes waits for [`Stack::take_packets`], so that a run of small writes becomes one packet.

use std::net::SocketAddr;

use rustix::event::PollFlags;

use crate::packet::{Hop, NetPacket, OutgoingPacket, PacketBody, TcpSegment};
use crate::routes::Device;
use crate::socket::{Socket, SocketId};
use crate::stack::{READABLE, Stack, WRITABLE};
use crate::tcp::{TcpConnection, TcpContext, TcpState};
use crate::time::Nanoseconds;
use crate::wire::{decode, encode};

/// What decides about the wakeups for a connection.
#[derive(Clone, Copy)]
struct Progress {
    state: TcpState,
    next: u64,
}

impl Progress {
    fn of(connection: &TcpConnection) -> Self {
        Self { state: connection.state, next: connection.receiver.next() }
    }
}

impl Stack {
    /// Sets the monotonic time and the date, both in nanoseconds, and fires the timers that are due.
    pub fn advance(&mut self, now: Nanoseconds, date: Nanoseconds) {
        (self.now, self.date) = (now, date);
        while let Some(&(at, id)) = self.first_timer()
            && at <= now
        {
            self.drive(id, TcpConnection::on_timer);
            self.settle();
        }
    }

    fn first_timer(&self) -> Option<&(Nanoseconds, SocketId)> {
        match (self.deadlines.first(), self.expiries.first()) {
            (Some(deadline), Some(expiry)) => Some(deadline.min(expiry)),
            (timer, None) | (None, timer) => timer,
        }
    }

    /// Returns when [`Stack::advance`] next has something to do that anyone could notice.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanoseconds> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Takes a packet from another machine.
    pub fn receive_packet(&mut self, bytes: &[u8]) {
        self.receive(None, bytes);
    }

    /// Takes a packet from another node, which may be on the same machine.
    pub fn receive_packet_from(&mut self, sender: Hop, bytes: &[u8]) {
        self.receive(self.routes.is_shared.then_some(sender), bytes);
    }

    fn receive(&mut self, hop: Option<Hop>, bytes: &[u8]) {
        let Some(packet) = decode(bytes) else { return };
        let to = packet.destination.ip();
        if self.routes.is_local(to) || self.routes.is_group(to) && matches!(packet.payload, PacketBody::Udp(_)) {
            self.deliver(NetPacket { hop, ..packet });
            self.settle();
        }
    }

    /// Returns the packets for other nodes.
    pub fn take_packets(&mut self) -> Vec<OutgoingPacket> {
        for id in std::mem::take(&mut self.unflushed) {
            self.drive(id, TcpConnection::flush);
        }
        self.unflushed.clear();
        std::mem::take(&mut self.outbox)
    }

    pub(crate) fn transmit(&mut self, packet: NetPacket) {
        match packet.hop.is_none() && self.routes.is_local(packet.destination.ip()) {
            true => self.loopback.push_back(packet),
            false => self.outbox.push(OutgoingPacket { bytes: encode(&packet), hop: packet.hop }),
        }
    }

    /// Delivers the packets that the node has sent to itself.
    pub(crate) fn settle(&mut self) {
        while let Some(packet) = self.loopback.pop_front() {
            self.deliver(packet);
        }
    }

    fn deliver(&mut self, packet: NetPacket) {
        match &packet.payload {
            PacketBody::Tcp(segment) => self.on_segment(&packet, segment),
            PacketBody::Udp(_) => {
                // A group has no interface of its own.
                let is_group = self.routes.is_group(packet.destination.ip());
                self.on_datagram(&packet, Device::of(if is_group { packet.source } else { packet.destination }.ip()));
            }
            PacketBody::PortUnreachable(_) => self.on_port_unreachable(packet),
        }
    }

    fn on_segment(&mut self, packet: &NetPacket, segment: &TcpSegment) {
        let Some(&id) = self.connections.get(&[packet.destination, packet.source]) else {
            return self.on_segment_without_connection(packet, segment);
        };
        if self.gives_way_to(id, packet, segment) {
            self.discard_connection(id);
            self.on_segment_without_connection(packet, segment);
        } else if !self.postpones_handshake(id, segment) {
            self.drive(id, |connection, context| connection.on_segment(segment, context));
        }
    }

    /// Ends a socket's connection without a packet.
    pub(crate) fn discard_connection(&mut self, id: SocketId) {
        self.drive(id, |connection, context| connection.enter(TcpState::Closed, context.now));
    }

    /// Changes the connection of a socket, if it has one, and applies the consequences.
    pub(crate) fn drive<T>(
        &mut self,
        id: SocketId,
        act: impl FnOnce(&mut TcpConnection, TcpContext<'_>) -> T,
    ) -> Option<T> {
        let socket = self.sockets.get_mut(id)?;
        let Socket { connection: Some(connection), options, is_read_shut, is_orphan, hop, .. } = socket else {
            return None;
        };
        let context = TcpContext { now: self.now, options, is_read_shut: *is_read_shut, is_orphan: *is_orphan };
        let before = Progress::of(connection);
        let result = act(connection, context);
        // The connection is about to be replaced by what `TIME_WAIT` needs, which owes no acknowledgement.
        // On a shared machine, a FIN must not fall behind a later write to another socket.
        if connection.is_local
            || connection.state == TcpState::TimeWait
            || hop.is_some() && connection.sender.is_finished
        {
            connection.flush(context);
        } else if self.unflushed.last() != Some(&id) {
            self.unflushed.push(id);
        }
        let segments = std::mem::take(&mut connection.outgoing);
        if let Some(ends) = socket.peer.map(|peer| [socket.local, peer]) {
            self.transmit_segments(id, ends, segments);
            self.apply_progress(id, ends, before);
        }
        Some(result)
    }

    fn transmit_segments(&mut self, id: SocketId, [source, destination]: [SocketAddr; 2], segments: Vec<TcpSegment>) {
        for segment in segments {
            let (marks, hop) = (self.sockets[id].options.marks_for(destination.ip()), self.sockets[id].hop);
            self.transmit(NetPacket { source, destination, marks, payload: PacketBody::Tcp(segment), hop });
        }
    }

    fn apply_progress(&mut self, id: SocketId, ends: [SocketAddr; 2], before: Progress) {
        let socket = &mut self.sockets[id];
        let connection = socket.connection.as_mut().expect("the socket has a connection");
        let (after, has_new_mark) = (Progress::of(connection), std::mem::take(&mut connection.has_new_mark));
        let has_room = socket.awaits_room.get() && connection.is_writable(&socket.options);
        let is_time_wait_new = after.state == TcpState::TimeWait && before.state != TcpState::TimeWait;
        let remains = is_time_wait_new.then(|| connection.split_off_time_wait());
        socket.error = connection.error.take().or(socket.error);
        socket.is_read_shut |= connection.receiver.has_ended();
        *socket.awaits_room.get_mut() &= !has_room;
        let has_data = after.next > before.next && (has_new_mark || socket.has_enough_to_read());
        let causes = [
            (has_new_mark, PollFlags::PRI),
            (after.state != before.state, PollFlags::all()),
            (has_data, READABLE | PollFlags::PRI),
            (has_room, WRITABLE),
        ];
        for (applies, events) in causes {
            if applies {
                self.wake(id, events);
            }
        }
        self.reschedule(id);
        if before.state == TcpState::SynReceived && after.state != TcpState::SynReceived {
            self.on_handshake_end(id);
        }
        if before.state != TcpState::Closed && self.sockets[id].state() == TcpState::Closed {
            self.connections.remove(&ends);
            if let Some(remains) = remains {
                self.add_connection(Socket { is_orphan: true, ..self.sockets[id].offspring(ends, remains) });
            }
            self.on_connection_end(id);
        }
    }

    /// Enters a socket that has a connection into all indexes.
    pub(crate) fn add_connection(&mut self, socket: Socket) -> SocketId {
        let ends = [socket.local, socket.peer.expect("a connection has a peer")];
        let id = self.sockets.add(socket);
        self.connections.insert(ends, id);
        self.hold_port(id, ends[0].port());
        self.reschedule(id);
        id
    }

    fn on_connection_end(&mut self, id: SocketId) {
        self.release_port(id);
        let socket = &mut self.sockets[id];
        (socket.is_read_shut, socket.is_write_shut) = (true, true);
        if socket.is_orphan {
            self.sockets.by_id.remove(id);
        }
    }

    fn reschedule(&mut self, id: SocketId) {
        let Socket { connection: Some(connection), options, is_read_shut, is_orphan, scheduled, .. } =
            &mut self.sockets[id]
        else {
            return;
        };
        let context = TcpContext { now: self.now, options, is_read_shut: *is_read_shut, is_orphan: *is_orphan };
        let times = [connection.deadline(options), connection.expiry(context)];
        if let Some(shared) = &mut self.shared
            && scheduled[1] != times[1]
        {
            shared.changed.insert(id);
        }
        for (index, timers) in [&mut self.deadlines, &mut self.expiries].into_iter().enumerate() {
            if scheduled[index] != times[index] {
                if let Some(old) = std::mem::replace(&mut scheduled[index], times[index]) {
                    timers.remove(&(old, id));
                }
                timers.extend(times[index].map(|new| (new, id)));
            }
        }
    }
}
