//! One TCP connection, and the inbox that collects what arrives on all connections of a node.
//!
//! Outgoing frames are written at once, without waiting for a task to run, as far as the kernel accepts them. The rest
//! follows when the kernel accepts more. If too many bytes wait, the connection is closed and they are lost, as on any
//! network.
//!
//! The node empties its inbox as a whole: however many messages have arrived, their records are synced once. While the
//! inbox holds more than [`bounds::INBOX_BYTES`], nothing more is read.
//!
//! A network that drops all packets does not end a connection. The kernel repeats them at intervals of up to two
//! minutes, even if the network works again. So a connection without any received data is
//! [detected](Connection::take_activity) and closed.
//!
//! With a secret, the reader runs the key exchange first, and only decrypted frames reach the inbox.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::rc::Rc;

use bytes::BytesMut;
use tokio::io::AsyncRead;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::task::JoinSet;
use tokio_util::io::InspectReader;

use crate::node::bounds;
use crate::node::frame::{Frame, FrameReader};
use crate::node::key_exchange::{self, KeyExchangeError, Offer};
use crate::node::outbound::{Outbound, Protection};
use crate::node::secret::Secret;
use crate::node::system;
use splitbrain_core::base::NodeName;

/// The number of a connection of this node, in the order in which they were opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// Which end has opened a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opener {
    /// This node has dialed.
    ThisNode,
    /// This node has accepted the connection.
    OtherEnd,
}

/// An event at the sockets of a node.
#[derive(Debug)]
pub enum InboxEvent {
    /// Another node connected to this one.
    Accepted(TcpStream),
    /// This node connected to a server. The permit is kept until the handshake has ended.
    Dialed(NodeName, TcpStream, OwnedSemaphorePermit),
    /// This node could not connect to a server. It keeps trying.
    Unreachable(NodeName),
    /// The host name of a server cannot be resolved, with the reason in words. This node keeps trying.
    Unknown(NodeName, String),
    /// A frame arrived. It comes without its length field.
    Frame(ConnectionId, BytesMut),
    /// The key exchange of a connection has failed. Nothing more is read from it.
    Unauthenticated(ConnectionId, Box<KeyExchangeError>),
    /// A connection has ended, with the reason in words.
    Closed(ConnectionId, String),
}

/// The events that the node has not handled yet, in order.
#[derive(Debug, Default)]
pub struct Inbox {
    events: RefCell<VecDeque<InboxEvent>>,
    bytes: Cell<usize>,
    filled: Notify,
    emptied: Notify,
}

impl Inbox {
    /// Adds an event, and wakes the node.
    pub fn put(&self, event: InboxEvent) {
        if let InboxEvent::Frame(_, frame) = &event {
            // The size of the event counts too: otherwise empty frames could fill the memory.
            self.bytes.set(self.bytes.get() + frame.len() + size_of::<InboxEvent>());
        }
        self.events.borrow_mut().push_back(event);
        self.filled.notify_one();
    }

    /// Waits until there may be an event.
    pub async fn filled(&self) {
        self.filled.notified().await;
    }

    /// Waits until the inbox is no longer full.
    async fn has_room(&self) {
        while self.bytes.get() >= bounds::INBOX_BYTES {
            self.emptied.notified().await;
        }
    }

    /// Takes the next event.
    #[must_use]
    pub fn take(&self) -> Option<InboxEvent> {
        let event = self.events.borrow_mut().pop_front();
        // The node always takes all events in a row, so the bytes are counted down at once when none is left.
        if event.is_none() {
            self.bytes.set(0);
            self.emptied.notify_waiters();
        }
        event
    }
}

/// An open connection. It is closed when this is dropped.
#[derive(Debug)]
pub struct Connection {
    shared: Rc<Shared>,
    _tasks: JoinSet<()>,
}

/// The state that a connection shares with its reader and its writer task.
#[derive(Debug)]
struct Shared {
    id: ConnectionId,
    stream: OwnedWriteHalf,
    inbox: Rc<Inbox>,
    outbound: RefCell<Outbound>,
    /// Whether too many bytes wait. Then nothing more is sent, and an event in the inbox closes the connection.
    is_overfull: Cell<bool>,
    /// The node at the other end, after its introduction.
    peer: Cell<Option<NodeName>>,
    /// Wakes the reader when the other end has been admitted.
    identified: Notify,
    /// Wakes the writer when the kernel accepts no more bytes.
    blocked: Notify,
    /// Wakes the reader when the writer has written everything.
    drained: Notify,
    /// Whether anything was sent since the last check.
    has_sent: Cell<bool>,
    /// Whether anything has arrived since the last check.
    has_received: Cell<bool>,
    /// The number of checks in a row without any received data. `None` unless the other end is an admitted server.
    silent_checks: Cell<Option<u32>>,
}

/// The result of a check of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionActivity {
    /// This node has sent something since the last check.
    Busy,
    /// This node has sent nothing since the last check.
    Idle,
    /// Nothing has arrived for so long that the connection counts as broken.
    Silent,
}

impl Connection {
    /// Takes over a stream, and starts to read from it.
    #[must_use]
    pub fn open(id: ConnectionId, stream: TcpStream, opener: Opener, secret: Option<Secret>, inbox: Rc<Inbox>) -> Self {
        // This fails if the stream is already closed, which the reader reports.
        let _ = stream.set_nodelay(true);
        let (reading, writing) = stream.into_split();
        let protection = if secret.is_some() { Protection::AwaitingKeys } else { Protection::Plaintext };
        let shared = Rc::new(Shared {
            id,
            stream: writing,
            inbox,
            outbound: RefCell::new(Outbound::new(protection)),
            is_overfull: Cell::new(false),
            peer: Cell::new(None),
            identified: Notify::new(),
            blocked: Notify::new(),
            drained: Notify::new(),
            has_sent: Cell::new(false),
            has_received: Cell::new(false),
            silent_checks: Cell::new(None),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn_local(Rc::clone(&shared).read(reading, opener, secret));
        tasks.spawn_local(Rc::clone(&shared).write());
        Self { shared, _tasks: tasks }
    }

    /// Sets which node is at the other end. The reader continues after this, with the frame limit for that kind of
    /// node.
    pub fn identify(&self, peer: NodeName) {
        self.shared.peer.set(Some(peer));
        self.shared.identified.notify_one();
    }

    /// Returns the IP address of the other end, unless the connection is broken.
    #[must_use]
    pub fn remote_address(&self) -> Option<IpAddr> {
        self.shared.stream.peer_addr().ok().map(|address| address.ip())
    }

    /// Returns whether too many bytes wait. Then nothing more is sent, and the connection is about to be closed.
    #[must_use]
    pub fn is_overfull(&self) -> bool {
        self.shared.is_overfull.get()
    }

    /// Notes that the other end sends keepalives. From now on its silence means that the connection is broken.
    pub fn expect_signs(&self) {
        self.shared.silent_checks.set(Some(0));
    }

    /// Checks what has happened since the last check. Silence is measured in checks, and not in time: if this node was
    /// stopped for a while, it reads what has arrived before the next check.
    #[must_use]
    pub fn take_activity(&self) -> ConnectionActivity {
        let Shared { outbound, has_sent, has_received, silent_checks, .. } = &*self.shared;
        let has_received = match outbound.borrow().protection() {
            Protection::Plaintext | Protection::AwaitingKeys => has_received.replace(false),
            // Otherwise a forged length field would keep a useless connection open for as long as bytes trickle in.
            Protection::Encrypted(cipher) => cipher.take_activity(),
        };
        silent_checks.set(silent_checks.get().map(|checks| if has_received { 0 } else { checks + 1 }));
        let has_sent = has_sent.replace(false) || outbound.borrow().bytes() > 0;
        match silent_checks.get() {
            Some(checks) if checks >= bounds::SILENT_CHECKS => ConnectionActivity::Silent,
            Some(_) | None if has_sent => ConnectionActivity::Busy,
            Some(_) | None => ConnectionActivity::Idle,
        }
    }

    /// Adds frames to those that leave with the next [push](Self::push).
    pub fn send(&self, frames: &[u8]) {
        let Shared { id, inbox, outbound, is_overfull, has_sent, .. } = &*self.shared;
        if is_overfull.get() {
            return;
        }
        has_sent.set(true);
        let mut outbound = outbound.borrow_mut();
        outbound.add(frames);
        if outbound.bytes() > bounds::OUTBOUND_BYTES {
            is_overfull.set(true);
            inbox.put(InboxEvent::Closed(*id, "the send buffer is full".to_owned()));
        }
    }

    /// Writes as many bytes as the kernel accepts now. The writer task sends the rest.
    pub fn push(&self) {
        self.shared.start_writing();
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // Frames such as a refusal were added just before the connection is closed.
        self.push();
    }
}

impl Shared {
    /// Writes as many bytes as the kernel accepts now. Returns whether all are written.
    fn push(&self) -> bool {
        let mut outbound = self.outbound.borrow_mut();
        loop {
            let bytes = outbound.writable();
            if bytes.is_empty() {
                return true;
            }
            let written = match self.stream.try_write(bytes) {
                Ok(count) => count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return false,
                Err(error) if error.kind() == ErrorKind::Interrupted => 0,
                // The connection is broken, which the reader reports.
                Err(_) => bytes.len(),
            };
            outbound.advance(written);
        }
    }

    /// Writes as many bytes as the kernel accepts now, and leaves the rest to the writer task.
    fn start_writing(&self) {
        if !self.push() {
            self.blocked.notify_one();
        }
    }

    /// Writes the bytes that the kernel did not accept at once.
    async fn write(self: Rc<Self>) {
        loop {
            self.blocked.notified().await;
            // An error means that the connection is broken, which the reader reports.
            while !self.push() && self.stream.writable().await.is_ok() {}
            self.drained.notify_one();
        }
    }

    /// Reads frames into the inbox until the connection ends.
    async fn read(self: Rc<Self>, stream: OwnedReadHalf, opener: Opener, secret: Option<Secret>) {
        // A part of a frame is a keepalive too: a long one may take longer than a connection may be silent.
        let mut frames = FrameReader::new(InspectReader::new(stream, |_| self.has_received.set(true)));
        let first = async {
            if let Some(secret) = &secret {
                self.exchange_keys(&mut frames, opener, secret).await?;
            }
            frames.next().await.map_err(KeyExchangeError::Closed)
        };
        // One limit covers all steps, however slowly their bytes arrive.
        let end = match system::within(bounds::INTRODUCTION_LIMIT, first).await {
            Some(Ok(first)) => {
                self.inbox.put(InboxEvent::Frame(self.id, first));
                let Err(why) = self.read_frames(&mut frames).await;
                InboxEvent::Closed(self.id, why)
            }
            Some(Err(KeyExchangeError::Closed(why))) => InboxEvent::Closed(self.id, why),
            Some(Err(error)) => InboxEvent::Unauthenticated(self.id, Box::new(error)),
            None => InboxEvent::Closed(self.id, "the peer did not send a handshake".to_owned()),
        };
        self.inbox.put(end);
    }

    /// Runs the key exchange, and then encrypts both directions. A refusal is the only other plaintext that is sent.
    async fn exchange_keys(
        &self,
        frames: &mut FrameReader<impl AsyncRead + Unpin>,
        opener: Opener,
        secret: &Secret,
    ) -> Result<(), KeyExchangeError> {
        let send = |frame: &[u8]| {
            self.outbound.borrow_mut().add_key_exchange(frame);
            self.start_writing();
        };
        let cipher = match opener {
            Opener::ThisNode => {
                let (offer, frame) = Offer::new(secret)?;
                send(&frame);
                offer.finish(&frames.next().await.map_err(KeyExchangeError::Closed)?)
            }
            Opener::OtherEnd => {
                let offer = frames.next().await.map_err(KeyExchangeError::Closed)?;
                key_exchange::reply(secret, &offer).map(|(cipher, frame)| {
                    send(&frame);
                    cipher
                })
            }
        };
        if let Err(KeyExchangeError::Refused(_, error)) = &cipher {
            send(&Frame::Refused(error.to_string()).to_bytes());
        }
        let cipher = Rc::new(cipher?);
        frames.decrypt_with(Rc::clone(&cipher));
        self.outbound.borrow_mut().encrypt_with(cipher);
        self.start_writing();
        Ok(())
    }

    /// Reads the frames after the first one into the inbox until the connection ends, and returns the reason.
    async fn read_frames(
        &self,
        frames: &mut FrameReader<impl AsyncRead + Unpin>,
    ) -> Result<std::convert::Infallible, String> {
        // The node decides now whether to admit the other end. Until then the short limit for frames is in force.
        self.identified.notified().await;
        let is_server = self.peer.get().is_some_and(NodeName::is_server);
        frames.set_limit(if is_server { bounds::PEER_FRAME_BYTES } else { bounds::REQUEST_FRAME_BYTES });
        loop {
            self.inbox.has_room().await;
            // A client that does not read its answers is not read from either. Servers are always read from: two
            // servers that each wait until the other one reads would wait forever.
            while !is_server && self.outbound.borrow().bytes() > bounds::BACKLOG_BYTES {
                self.drained.notified().await;
            }
            let frame = frames.next().await?;
            self.inbox.put(InboxEvent::Frame(self.id, frame));
        }
    }
}
