//! Connects a server or client with the other nodes, and sends messages to them.
//!
//! Both ends of a new connection introduce themselves. A node that does not belong to the cluster is refused, with the
//! reason. When the connection to a server is lost that this node has dialed, it is dialed again.

mod sending;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;

use bytes::BytesMut;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::task::JoinSet;

use crate::node::cluster::ClusterAddresses;
use crate::node::connection::{Connection, ConnectionActivity, ConnectionId, Inbox, InboxEvent, Opener};
use crate::node::frame::{self, ChainHead, Frame, PeerLink};
use crate::node::handshake::{Handshake, HandshakeError};
use crate::node::key_exchange::KeyExchangeError;
use crate::node::message_log::MessageLog;
use crate::node::options::{HandshakeSlots, RemarkPrinter, StandaloneOptions};
use crate::node::refusal_log::RefusalLog;
use crate::node::secret::Secret;
use crate::node::system::RealClock;
use crate::node::timer_queue::TimerQueue;
use crate::node::{bounds, dialing};
use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::machine::Message;

/// The connections of a node.
pub struct Peers {
    /// The introduction of this node.
    pub own: Handshake,
    /// The events of all connections.
    pub inbox: Rc<Inbox>,
    /// The time that each message waits before it leaves.
    pub delay: Span,
    /// The head of this node's chain, if it is a running server under consensus.
    pub head: Option<ChainHead>,
    /// The head that each server was last told on its current connection.
    told_heads: BTreeMap<NodeName, ChainHead>,
    connections: BTreeMap<ConnectionId, (Connection, RemoteEnd)>,
    /// The number of connections that were opened so far, from which new ones are numbered.
    opened: u64,
    /// The connections of the nodes that have introduced themselves.
    admitted: BTreeMap<NodeName, ConnectionId>,
    /// Tells the task that dials each server that its connection is lost.
    dialers: BTreeMap<NodeName, Rc<Notify>>,
    /// The tasks that dial and listen. They end when this is dropped.
    tasks: JoinSet<()>,
    /// The nodes to which the link is cut, at this end or at the other one.
    cuts: BTreeSet<NodeName>,
    /// Frames that wait for `--delay`, and the size of all of them.
    delayed: TimerQueue<(NodeName, Rc<[u8]>)>,
    delayed_bytes: usize,
    /// The last message between servers, with its frame. A broadcast is encoded only once.
    encoded: Option<EncodedMessage>,
    /// The connections that got frames since the last push.
    unpushed: BTreeSet<ConnectionId>,
    /// The time of the next check for silent connections.
    next_look: Time,
    /// Events about connections that this node has closed itself.
    events: VecDeque<PeerEvent>,
    secret: Option<Secret>,
    handshakes: HandshakeSlots,
    refusals: RefusalLog,
    /// The clock of `refusals`.
    clock: RealClock,
    messages: MessageLog,
    remarks: RemarkPrinter,
}

/// A message between servers, and its frame.
type EncodedMessage = (Rc<dyn Message>, Rc<[u8]>);

/// The node at the other end of a connection.
enum RemoteEnd {
    /// A node that has connected to this one, and has not introduced itself.
    Stranger,
    /// A server that this node has dialed, and that has not answered yet.
    Dialed { server: NodeName, _slot: OwnedSemaphorePermit },
    /// A node that has introduced itself, and was admitted.
    Admitted(NodeName),
}

/// An event that the server or client has to handle.
#[derive(Debug)]
pub enum PeerEvent {
    /// A node of this cluster has introduced itself. It has to be [admitted](Peers::admit) or [refused](Peers::refuse).
    Introduced(ConnectionId, Box<Handshake>),
    /// An admitted node has sent a frame.
    Frame(NodeName, BytesMut),
    /// The connection with an admitted node has ended, with the reason in words.
    Lost(NodeName, String),
    /// A server cannot be reached.
    Unreachable(NodeName),
    /// A server refuses this node, or this node refuses what runs at the server's address. The text was printed.
    Refused(NodeName, String),
}

impl Peers {
    /// Returns the peers of a node that has no connections yet.
    #[must_use]
    pub fn new(options: &StandaloneOptions, session: Option<u64>, remarks: RemarkPrinter) -> Self {
        Self {
            own: Handshake::of(options, session),
            inbox: Rc::default(),
            delay: options.delay,
            connections: BTreeMap::new(),
            head: None,
            told_heads: BTreeMap::new(),
            opened: 0,
            admitted: BTreeMap::new(),
            dialers: BTreeMap::new(),
            tasks: JoinSet::new(),
            cuts: BTreeSet::new(),
            delayed: TimerQueue::default(),
            delayed_bytes: 0,
            encoded: None,
            unpushed: BTreeSet::new(),
            next_look: Time(0),
            events: VecDeque::new(),
            secret: options.secret.clone(),
            handshakes: options.handshakes.clone(),
            refusals: RefusalLog::default(),
            clock: RealClock::begin(),
            messages: MessageLog::new(options.shown_messages, Rc::clone(&remarks)),
            remarks,
        }
    }

    /// Starts to connect to some servers of a cluster, and keeps them connected.
    pub fn dial(&mut self, cluster: &ClusterAddresses, is_chosen: impl Fn(NodeName) -> bool) {
        for (&server, address) in cluster.addresses.iter().filter(|(server, _)| is_chosen(**server)) {
            let lost = Rc::clone(self.dialers.entry(server).or_default());
            let slots = self.handshakes.of(server);
            self.tasks.spawn_local(dialing::dial(server, address.clone(), slots, Rc::clone(&self.inbox), lost));
        }
    }

    /// Starts to accept connections at the first of these addresses that works, and returns it.
    ///
    /// # Errors
    /// The kernel refuses: another process listens there, or the address does not belong to this machine.
    pub async fn listen(&mut self, places: &[SocketAddr]) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind(places).await?;
        let bound = listener.local_addr()?;
        self.tasks.spawn_local(dialing::accept(listener, Rc::clone(&self.inbox)));
        Ok(bound)
    }

    /// Returns the next event. Handles introductions and closed connections on the way.
    pub fn next_event(&mut self) -> Option<PeerEvent> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Some(event);
            }
            match self.inbox.take()? {
                InboxEvent::Accepted(stream) => {
                    self.close_oldest_stranger();
                    self.open(stream, RemoteEnd::Stranger);
                }
                InboxEvent::Dialed(server, stream, slot) => {
                    let id = self.open(stream, RemoteEnd::Dialed { server, _slot: slot });
                    // The node that has dialed introduces itself first. The other one answers if it admits this node.
                    self.introduce_self(id);
                }
                InboxEvent::Unreachable(server) => return Some(PeerEvent::Unreachable(server)),
                InboxEvent::Unknown(server, why) => {
                    self.remark_once(&format!("cannot resolve the host name of {} yet: {why}", server.in_words()));
                    return Some(PeerEvent::Unreachable(server));
                }
                InboxEvent::Unauthenticated(id, error) => self.take_failed_key_exchange(id, *error),
                InboxEvent::Closed(id, why) => self.close(id, &why),
                InboxEvent::Frame(id, frame) => match self.connections.get(&id) {
                    // The connection is about to be closed, because the other end does not read.
                    Some((connection, _)) if connection.is_overfull() => {}
                    Some((_, RemoteEnd::Admitted(node))) => return Some(PeerEvent::Frame(*node, frame)),
                    Some((_, RemoteEnd::Stranger | RemoteEnd::Dialed { .. })) => self.take_introduction(id, &frame),
                    None => {}
                },
            }
        }
    }

    fn open(&mut self, stream: TcpStream, end: RemoteEnd) -> ConnectionId {
        self.opened += 1;
        let id = ConnectionId(self.opened);
        let opener = if matches!(end, RemoteEnd::Stranger) { Opener::OtherEnd } else { Opener::ThisNode };
        let connection = Connection::open(id, stream, opener, self.secret.clone(), Rc::clone(&self.inbox));
        self.connections.insert(id, (connection, end));
        id
    }

    /// Closes the oldest connection without an introduction if there are too many of them.
    fn close_oldest_stranger(&mut self) {
        let strangers = self.connections.iter().filter(|(_, (_, end))| matches!(end, RemoteEnd::Stranger));
        // Connections are numbered in the order in which they were opened, so the first one is the oldest.
        let strangers: Vec<_> = strangers.map(|(id, _)| *id).collect();
        if strangers.len() >= bounds::UNKNOWN_CONNECTIONS {
            self.connections.remove(&strangers[0]);
        }
    }

    /// Handles the first frame of a connection, which is an introduction or a refusal.
    fn take_introduction(&mut self, id: ConnectionId, frame: &[u8]) {
        let dialed = self.dialed(id);
        if let (Some(_), Ok(Frame::Refused(why))) = (dialed, frame::read(frame)) {
            return self.take_refusal(id, &why);
        }
        match frame::read_introduction(frame) {
            Ok(other) => match self.own.check(&other).and_then(|()| other.check_expected(dialed)) {
                Ok(()) => self.events.push_back(PeerEvent::Introduced(id, Box::new(other))),
                Err(error) => self.refuse(id, Some(other.node), &error),
            },
            Err(error) => self.refuse(id, None, &error),
        }
    }

    /// Reports why a key exchange failed, and closes its connection.
    fn take_failed_key_exchange(&mut self, id: ConnectionId, error: KeyExchangeError) {
        let Some((connection, _)) = self.connections.get(&id) else { return };
        // A name that the other end claims is not authenticated, so its address is printed too.
        let address = connection.remote_address().map(|address| format!(" from {address}")).unwrap_or_default();
        match (error, self.dialed(id)) {
            (KeyExchangeError::Closed(why), _) => self.close(id, &why),
            (KeyExchangeError::RefusedByPeer(why), _) => self.take_refusal(id, &why),
            (KeyExchangeError::Refused(_, error), Some(server)) => {
                self.close_refused(id, format!("refused {}: {error}", server.in_words()));
            }
            (KeyExchangeError::Refused(claimed, error), None) => {
                self.close_refused(id, format!("refused {}{address}: {error}", in_words(claimed)));
            }
        }
    }

    /// Handles the refusal by a server that this node has dialed.
    fn take_refusal(&mut self, id: ConnectionId, why: &str) {
        let refusal = format!("{} refused {}: {why}", in_words(self.dialed(id)), self.own.node.in_words());
        self.close_refused(id, refusal);
    }

    /// Returns the server that this node has dialed over a connection, until that server is admitted.
    #[must_use]
    pub fn dialed(&self, id: ConnectionId) -> Option<NodeName> {
        match self.connections.get(&id) {
            Some((_, RemoteEnd::Dialed { server, .. })) => Some(*server),
            Some((_, RemoteEnd::Stranger | RemoteEnd::Admitted(_))) | None => None,
        }
    }

    /// Sends the introduction of this node.
    pub fn introduce_self(&mut self, id: ConnectionId) {
        let introduction = Frame::Introduction(Box::new(self.own.clone())).to_bytes();
        self.add(id, &introduction);
    }

    /// Refuses the other end and closes the connection. The reason goes to the other end, and to the user as a remark.
    pub fn refuse(&mut self, id: ConnectionId, other: Option<NodeName>, error: &HandshakeError) {
        // If this node has dialed the other end, the user knows it as the server at that address, whichever node runs
        // there.
        let who = in_words(self.dialed(id).or(other));
        self.add(id, &Frame::Refused(error.to_string()).to_bytes());
        self.close_refused(id, format!("refused {who}: {error}"));
    }

    /// Prints a refusal by either end, and closes the connection, whose other end is not admitted.
    fn close_refused(&mut self, id: ConnectionId, refusal: String) {
        self.remark_once(&refusal);
        if let Some((_, RemoteEnd::Dialed { server, .. })) = self.connections.remove(&id) {
            self.dial_again(server);
            self.events.push_back(PeerEvent::Refused(server, refusal));
        }
    }

    /// Admits the node at the other end. An earlier connection of the same node is closed.
    pub fn admit(&mut self, id: ConnectionId, node: NodeName) {
        let Some((connection, end)) = self.connections.get_mut(&id) else { return };
        connection.identify(node);
        *end = RemoteEnd::Admitted(node);
        // Only servers send keepalives.
        if node.is_server() {
            connection.expect_signs();
        }
        self.told_heads.remove(&node);
        if let Some(earlier) = self.admitted.insert(node, id) {
            self.connections.remove(&earlier);
        }
    }

    /// Closes the connection with an admitted node.
    pub fn disconnect(&mut self, node: NodeName, why: &str) {
        if let Some(id) = self.admitted.get(&node) {
            self.close(*id, why);
        }
    }

    /// Closes a connection. Frames that wait for it are lost, except for those that the kernel accepts now.
    fn close(&mut self, id: ConnectionId, why: &str) {
        let (node, event) = match self.connections.remove(&id) {
            None | Some((_, RemoteEnd::Stranger)) => return,
            Some((_, RemoteEnd::Dialed { server, .. })) => (server, PeerEvent::Unreachable(server)),
            Some((_, RemoteEnd::Admitted(node))) => {
                self.admitted.remove(&node);
                (node, PeerEvent::Lost(node, why.to_owned()))
            }
        };
        self.dial_again(node);
        self.events.push_back(event);
    }

    /// Tells the task that dials a node, if there is one, that its connection is closed.
    fn dial_again(&self, node: NodeName) {
        // The node may be connected again over another connection. Then there is no need to dial it.
        if !self.is_connected(node)
            && let Some(dialer) = self.dialers.get(&node)
        {
            dialer.notify_one();
        }
    }

    /// Closes silent connections, if the next check is due. Returns the nodes to which nothing was sent since the last
    /// check, so that a server can send them a keepalive.
    pub fn look_at_connections(&mut self, now: Time) -> Vec<NodeName> {
        if now < self.next_look {
            return Vec::new();
        }
        self.next_look = now + bounds::CONNECTION_CHECK_INTERVAL;
        let (mut idle, mut silent) = (Vec::new(), Vec::new());
        for (node, id) in &self.admitted {
            match self.connections.get(id).map(|(connection, _)| connection.take_activity()) {
                Some(ConnectionActivity::Idle) => idle.push(*node),
                Some(ConnectionActivity::Silent) => silent.push(*node),
                Some(ConnectionActivity::Busy) | None => {}
            }
        }
        let span = bounds::CONNECTION_CHECK_INTERVAL.times(u64::from(bounds::SILENT_CHECKS));
        // A loop of its own, because `disconnect` changes `admitted`.
        for node in silent {
            self.disconnect(node, &format!("nothing was received for {span}"));
        }
        idle
    }

    /// Returns the time of the next check for silent connections.
    #[must_use]
    pub fn next_look(&self) -> Option<Time> {
        if self.admitted.is_empty() { None } else { Some(self.next_look) }
    }

    /// Prints a remark, unless it was already printed.
    fn remark_once(&mut self, text: &str) {
        if let Some(remark) = self.refusals.note(self.clock.now(), text) {
            (self.remarks)(&remark);
        }
    }

    /// Returns whether a node is connected and admitted.
    #[must_use]
    pub fn is_connected(&self, node: NodeName) -> bool {
        self.admitted.contains_key(&node)
    }

    /// Returns the connected servers. Servers sort before clients, so this does not iterate over thousands of clients.
    pub fn servers(&self) -> impl Iterator<Item = NodeName> {
        self.admitted.keys().copied().take_while(|node| node.is_server())
    }

    /// Returns the servers that are connected over links that are not cut.
    pub fn reachable_servers(&self) -> impl Iterator<Item = NodeName> {
        self.servers().filter(|server| !self.is_cut(*server))
    }

    /// Returns the connected clients.
    pub fn clients(&self) -> impl Iterator<Item = NodeName> {
        self.admitted.keys().rev().copied().take_while(|node| !node.is_server())
    }

    /// Returns whether the link to a node is cut.
    #[must_use]
    pub fn is_cut(&self, node: NodeName) -> bool {
        self.cuts.contains(&node)
    }

    /// Returns all nodes to which the link is cut.
    pub fn cut_nodes(&self) -> impl Iterator<Item = NodeName> {
        self.cuts.iter().copied()
    }

    /// Cuts or restores the link to a node, and returns whether that is a change. A cut loses the delayed messages.
    pub fn set_link(&mut self, node: NodeName, link: PeerLink) -> bool {
        if link == PeerLink::Open {
            return self.cuts.remove(&node);
        }
        let Self { delayed, delayed_bytes, .. } = self;
        delayed.retain(|(to, frame)| {
            let is_kept = *to != node;
            *delayed_bytes -= if is_kept { 0 } else { frame.len() };
            is_kept
        });
        self.cuts.insert(node)
    }
}

/// Names the other end of a connection in a refusal.
fn in_words(node: Option<NodeName>) -> String {
    node.map_or_else(|| "a connection".to_owned(), NodeName::in_words)
}
