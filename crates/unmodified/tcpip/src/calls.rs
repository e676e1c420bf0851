//! The socket calls that both protocols have. Each takes the id of an open socket, and panics for any other.

use std::net::SocketAddr;

use nix::libc;
use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use splitbrain_core::base::NodeName;

use crate::message::{ReadRequest, ReadResult, WriteRequest};
use crate::options::Direction;
use crate::sockaddr::{Family, family_number, sockaddr_of};
use crate::socket::{Socket, SocketId, SocketProtocol};
use crate::stack::Stack;
use crate::tcp::TcpState;
use crate::time::{Nanoseconds, SECOND};

/// What an `ioctl` asks about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Queue {
    /// `FIONREAD`.
    Unread,
    /// `SIOCOUTQ`.
    Unacknowledged,
    /// `SIOCOUTQNSD`.
    Unsent,
    /// `SIOCATMARK`: 1 if the next byte is the urgent one.
    AtMark,
}

/// A socket as `ss` and `/proc/net` list it.
#[derive(Clone, Copy, Debug)]
pub struct SocketSummary {
    /// The socket.
    pub id: SocketId,
    /// Its state. A UDP socket is `Established` or `Closed`.
    pub state: TcpState,
    /// The local and the remote address, in the socket's family.
    pub ends: [SocketAddr; 2],
    /// The bytes in the receive queue and in the send queue. A listener has its queue length and backlog there.
    pub queues: [u32; 2],
}

impl Stack {
    /// `socket`.
    pub fn open(&mut self, transport: SocketProtocol, family: Family) -> SocketId {
        self.sockets.add(Socket::new(transport, family))
    }

    /// Closes a socket, when its last fd is gone.
    pub fn close(&mut self, id: SocketId) {
        let socket = &mut self.sockets[id];
        (socket.is_orphan, socket.is_read_shut, socket.is_write_shut) = (true, true, true);
        self.close_stream(id);
        if let Some(socket) = self.sockets.by_id.get(id)
            && socket.connection.as_ref().is_none_or(|it| it.state == TcpState::Closed)
        {
            self.release_port(id);
            self.sockets.by_id.remove(id);
        }
        self.settle();
    }

    /// Returns for how long `close` may wait, because of `SO_LINGER`.
    #[must_use]
    pub fn linger_time(&self, id: SocketId) -> Option<Nanoseconds> {
        let Socket { options, connection, .. } = &self.sockets[id];
        let seconds = u64::from(options.linger_seconds.cast_unsigned());
        (options.is_lingering && seconds > 0 && connection.is_some()).then_some(seconds * SECOND)
    }

    /// Returns whether the program has closed a socket, and its peer has not acknowledged that yet.
    #[must_use]
    pub fn is_lingering(&self, id: SocketId) -> bool {
        let is_unacknowledged = |state| matches!(state, TcpState::FinWait1 | TcpState::Closing | TcpState::LastAck);
        self.sockets.by_id.get(id).is_some_and(|socket| socket.is_orphan && is_unacknowledged(socket.state()))
    }

    /// Returns `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    #[must_use]
    pub fn timeout(&self, id: SocketId, direction: Direction) -> Option<Nanoseconds> {
        self.sockets[id].options.timeouts[direction as usize]
    }

    /// Returns the protocol of a socket.
    #[must_use]
    pub fn transport(&self, id: SocketId) -> SocketProtocol {
        self.sockets[id].transport
    }

    /// `connect`. After `EINPROGRESS` or `EALREADY`, a blocking one goes on with [`Stack::finish_connect`].
    ///
    /// # Errors
    /// As on Linux.
    pub fn connect(&mut self, id: SocketId, name: &[u8]) -> Result<()> {
        let result = match (self.transport(id), family_number(name)?) {
            (SocketProtocol::Tcp, libc::AF_UNSPEC) => {
                self.disconnect_stream(id);
                Ok(())
            }
            (SocketProtocol::Udp, libc::AF_UNSPEC) => {
                self.disconnect_datagram(id);
                Ok(())
            }
            (SocketProtocol::Tcp, _) => self.connect_stream(id, name),
            (SocketProtocol::Udp, _) => self.connect_datagram(id, name),
        };
        self.settle();
        result
    }

    /// `shutdown`.
    ///
    /// # Errors
    /// As on Linux.
    pub fn shut_down(&mut self, id: SocketId, how: i32) -> Result<()> {
        let [reads, writes] = match how {
            libc::SHUT_RD | libc::SHUT_WR | libc::SHUT_RDWR => [how != libc::SHUT_WR, how != libc::SHUT_RD],
            _ => return Err(Errno::INVAL),
        };
        let socket = &mut self.sockets[id];
        let result = if socket.transport == SocketProtocol::Tcp {
            self.shut_down_stream(id, reads, writes)
        } else {
            socket.is_read_shut |= reads;
            socket.is_write_shut |= writes;
            socket.peer.map(drop).ok_or(Errno::NOTCONN)
        };
        self.wake(id, PollFlags::all());
        self.settle();
        result
    }

    /// Writes as much as fits. `fetch` returns the next bytes, up to the given number.
    ///
    /// # Errors
    /// As on Linux, and those of `fetch`. For `EPIPE` on TCP the caller has to raise `SIGPIPE`.
    pub fn write(
        &mut self,
        id: SocketId,
        request: &WriteRequest<'_>,
        mut fetch: impl FnMut(usize) -> Result<Vec<u8>>,
    ) -> Result<usize> {
        let result = match self.transport(id) {
            SocketProtocol::Tcp => self.write_stream(id, request, &mut fetch),
            SocketProtocol::Udp => self.write_datagram(id, request, &mut fetch),
        };
        self.settle();
        result
    }

    /// Reads what has arrived, and passes it to `store`.
    ///
    /// # Errors
    /// As on Linux, and those of `store`. After one of these TCP keeps the data, and UDP does not.
    pub fn read(
        &mut self,
        id: SocketId,
        request: &ReadRequest,
        mut store: impl FnMut(&[u8]) -> Result<()>,
    ) -> Result<ReadResult> {
        let result = match self.transport(id) {
            SocketProtocol::Tcp => self.read_stream(id, request, &mut store),
            SocketProtocol::Udp => self.read_datagram(id, request, &mut store),
        };
        self.settle();
        result
    }

    /// Keeps an error for the next call, as `recvmmsg` does with one that follows a message.
    pub fn defer_error(&mut self, id: SocketId, error: Errno) {
        self.sockets[id].error = Some(error);
    }

    /// Takes the pending error.
    ///
    /// # Errors
    /// That error.
    pub fn check_error(&mut self, id: SocketId) -> Result<()> {
        self.sockets[id].check_error()
    }

    /// Returns the events that `poll` reports.
    #[must_use]
    pub fn poll(&self, id: SocketId) -> PollFlags {
        let socket = &self.sockets[id];
        if socket.transport == SocketProtocol::Tcp { socket.poll_stream() } else { socket.poll_datagram() }
    }

    /// `getsockname`.
    #[must_use]
    pub fn local_name(&self, id: SocketId) -> Vec<u8> {
        let socket = &self.sockets[id];
        sockaddr_of(socket.family.shown(socket.local))
    }

    /// `getpeername`.
    ///
    /// # Errors
    /// `ENOTCONN`, also while connecting and after a reset.
    pub fn peer_name(&self, id: SocketId) -> Result<Vec<u8>> {
        let socket = &self.sockets[id];
        let peer = socket
            .peer
            .filter(|peer| peer.port() != 0 && !matches!(socket.state(), TcpState::Closed | TcpState::SynSent));
        Ok(sockaddr_of(socket.family.shown(peer.ok_or(Errno::NOTCONN)?)))
    }

    /// Returns the local address and the peer's, also while connecting and after a reset.
    #[must_use]
    pub fn ends(&self, id: SocketId) -> (SocketAddr, Option<SocketAddr>) {
        (self.sockets[id].local, self.sockets[id].peer)
    }

    /// On a shared machine, returns the other node that has the peer of a connection.
    #[must_use]
    pub fn peer_on_localhost(&self, id: SocketId) -> Option<NodeName> {
        self.sockets[id].hop.map(|hop| hop.node)
    }

    /// Answers an `ioctl`.
    ///
    /// # Errors
    /// As on Linux.
    pub fn queue_length(&self, id: SocketId, queue: Queue) -> Result<u32> {
        let socket = &self.sockets[id];
        let connection = socket.connection.as_deref();
        let length = match (socket.transport, queue) {
            (SocketProtocol::Udp, Queue::Unread) => socket.next_datagram_bytes() as u64,
            (SocketProtocol::Udp, Queue::Unacknowledged) => 0,
            (SocketProtocol::Udp, Queue::Unsent | Queue::AtMark) => return Err(Errno::NOTTY),
            (SocketProtocol::Tcp, Queue::AtMark) => connection.is_some_and(|it| it.receiver.is_at_mark()).into(),
            (SocketProtocol::Tcp, _) if socket.listener.is_some() => return Err(Errno::INVAL),
            (SocketProtocol::Tcp, Queue::Unread) => socket.readable_bytes(),
            (SocketProtocol::Tcp, Queue::Unacknowledged) => connection.map_or(0, |it| it.sender.queued()),
            (SocketProtocol::Tcp, Queue::Unsent) => connection.map_or(0, |it| it.sender.unsent()),
        };
        Ok(length as u32)
    }

    /// Lists the sockets that have a port or a connection. Listeners come first, as in Linux.
    #[must_use]
    pub fn summaries(&self, transport: SocketProtocol, family: Family) -> Vec<SocketSummary> {
        let is_listed = |socket: &Socket| {
            let is_active =
                if transport == SocketProtocol::Udp { socket.holds_port } else { socket.state() != TcpState::Closed };
            let is_foreign_connection = socket.owner.is_some() && socket.peer.is_some();
            (socket.transport, socket.family) == (transport, family) && is_active && !is_foreign_connection
        };
        let summary = |(id, socket): (SocketId, &Socket)| {
            let queues = match (&socket.listener, &socket.connection) {
                (Some(listener), _) => [listener.queue.len() as u64, listener.backlog as u64],
                (_, Some(connection)) => [connection.receiver.unread(), connection.sender.queued()],
                (None, None) => [socket.inbox.bytes as u64, 0],
            };
            let ends = [socket.local, socket.peer.unwrap_or(SocketAddr::new(family.wildcard(), 0))];
            SocketSummary {
                id,
                state: socket.state(),
                ends: ends.map(|end| family.shown(end)),
                queues: queues.map(|it| it as u32),
            }
        };
        let mut summaries: Vec<_> =
            self.sockets.by_id.iter().filter(|(_, socket)| is_listed(socket)).map(summary).collect();
        summaries.sort_by_key(|summary| summary.state != TcpState::Listen);
        summaries
    }
}
