//! The state of a connection, and what a program can do to it.

use rustix::io::Errno;

use crate::options::{RECEIVE_BUFFER, SEND_BUFFER, SocketOptions, UNSENT_LOW_WATER, WINDOW_CLAMP};
use crate::packet::TcpSegment;
use crate::tcp::receiver::Receiver;
use crate::tcp::sender::Sender;
use crate::time::Nanoseconds;

/// The size of a buffer that the program has not set. Linux starts with less, and grows it with the traffic.
const DEFAULT_BUFFER_BYTES: u64 = 460_800;
/// The size with which Linux starts the send buffer of a local connection.
const LOCAL_SEND_BUFFER_BYTES: u64 = 2_626_560;

/// The state of a TCP socket, with Linux's number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TcpState {
    /// Data flows in both directions.
    Established = 1,
    /// `connect` waits for an answer.
    SynSent = 2,
    /// A SYN has been answered.
    SynReceived = 3,
    /// This end has closed, and its FIN is not acknowledged yet.
    FinWait1 = 4,
    /// This end has closed, and the peer has not.
    FinWait2 = 5,
    /// Both ends have closed, this one first.
    TimeWait = 6,
    /// There is no connection.
    #[default]
    Closed = 7,
    /// The peer has closed, and this end has not.
    CloseWait = 8,
    /// Both ends have closed, the peer first.
    LastAck = 9,
    /// The socket accepts connections.
    Listen = 10,
    /// Both ends have closed at the same time.
    Closing = 11,
}

/// What a connection needs to know of its socket.
#[derive(Clone, Copy)]
pub struct TcpContext<'a> {
    pub now: Nanoseconds,
    pub options: &'a SocketOptions,
    pub is_read_shut: bool,
    /// Whether the program has closed the socket.
    pub is_orphan: bool,
}

/// When the next acknowledgement has to be sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct AckSchedule {
    pub due: Option<Nanoseconds>,
    /// Whether the program tends to answer, so that an acknowledgement can wait for its data.
    pub is_interactive: bool,
    pub last_data_at: Option<Nanoseconds>,
}

/// The SYNs, window probes or keepalive probes that the peer has not answered.
#[derive(Clone, Copy, Debug, Default)]
pub struct Probes {
    pub count: u32,
    pub last_at: Nanoseconds,
}

#[derive(Debug, Default)]
pub struct TcpConnection {
    pub state: TcpState,
    /// When the state, or the ownership of the socket, last changed.
    pub since: Nanoseconds,
    /// Whether the peer is on this node.
    pub is_local: bool,
    /// The sequence numbers of the first byte of each stream. The SYN has the one before.
    pub own_base: u32,
    pub peer_base: u32,
    /// The MSS that this end announces.
    pub own_mss: u16,
    pub sender: Sender,
    pub receiver: Receiver,
    pub acks: AckSchedule,
    pub peer_stamp: u32,
    pub last_heard_at: Nanoseconds,
    pub probes: Probes,
    /// Since when the peer's window is closed, and how often it has been probed.
    pub window_closed: Option<(Nanoseconds, u32)>,
    /// Whether the last write had `MSG_MORE`.
    pub expects_more: bool,
    /// When data that is held back by that, or by `TCP_CORK`, is sent all the same.
    pub uncork_at: Option<Nanoseconds>,
    /// The results for the socket: packets, why the connection has failed, and a new urgent mark.
    pub outgoing: Vec<TcpSegment>,
    pub error: Option<Errno>,
    pub has_new_mark: bool,
}

impl TcpState {
    pub(crate) fn is_handshake(self) -> bool {
        matches!(self, Self::SynSent | Self::SynReceived)
    }

    /// Returns whether the program may still write.
    pub(crate) fn is_open(self) -> bool {
        matches!(self, Self::Established | Self::CloseWait)
    }
}

impl TcpConnection {
    /// Returns a connection that has not sent or received its SYN yet.
    pub fn new(own_base: u32, own_mss: u16, is_local: bool) -> Self {
        Self { is_local, own_base, own_mss, sender: Sender::new(own_mss.into()), ..Self::default() }
    }

    pub fn enter(&mut self, state: TcpState, now: Nanoseconds) {
        (self.state, self.since) = (state, now);
        if state == TcpState::Closed {
            self.sender.discard();
        }
    }

    /// Ends the connection without a packet.
    pub fn fail(&mut self, error: Errno, now: Nanoseconds) {
        self.error = Some(error);
        self.enter(TcpState::Closed, now);
    }

    /// Ends the stream that the program writes.
    pub fn finish(&mut self, now: Nanoseconds) {
        match self.state {
            TcpState::SynSent => return self.enter(TcpState::Closed, now),
            TcpState::Established | TcpState::SynReceived => self.enter(TcpState::FinWait1, now),
            TcpState::CloseWait => self.enter(TcpState::LastAck, now),
            _ => {}
        }
        self.sender.is_finished = true;
    }

    /// Moves the state `TIME_WAIT` into a connection of its own. This one is closed, and keeps its unread data.
    pub fn split_off_time_wait(&mut self) -> Self {
        let mut remains = Self::new(self.own_base.wrapping_add(self.sender.next as u32), self.own_mss, self.is_local);
        remains.peer_base = self.peer_base.wrapping_add(self.receiver.next() as u32);
        remains.enter(TcpState::TimeWait, self.since);
        self.enter(TcpState::Closed, self.since);
        remains
    }

    pub fn send_capacity(connection: Option<&Self>, options: &SocketOptions) -> u64 {
        let is_local = connection.is_some_and(|connection| connection.is_local);
        options.positive(SEND_BUFFER).unwrap_or(if is_local { LOCAL_SEND_BUFFER_BYTES } else { DEFAULT_BUFFER_BYTES })
    }

    /// Linux reserves half of a size that the program has set for its own overhead.
    pub fn receive_capacity(options: &SocketOptions) -> u64 {
        let buffer = options.positive(RECEIVE_BUFFER).map_or(DEFAULT_BUFFER_BYTES, |size| size / 2);
        options.positive(WINDOW_CLAMP).map_or(buffer, |clamp| clamp.min(buffer))
    }

    /// Returns how many bytes the program may write now.
    pub fn send_room(&self, options: &SocketOptions) -> u64 {
        let is_backlogged = options.positive(UNSENT_LOW_WATER).is_some_and(|limit| self.sender.unsent() >= limit);
        if is_backlogged { 0 } else { Self::send_capacity(Some(self), options).saturating_sub(self.sender.queued()) }
    }

    /// As in Linux, a socket counts as writable when a third of its buffer is free.
    pub fn is_writable(&self, options: &SocketOptions) -> bool {
        self.send_room(options) >= (self.sender.queued() / 2).max(1)
    }
}
