//! The sockets of a node, and the indexes that find them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::{Index, IndexMut};

use rustix::event::PollFlags;
use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::wire::ports::PortClaim;

use crate::id_map::IdMap;
use crate::packet::{NetPacket, OutgoingPacket};
use crate::routes::Routes;
use crate::socket::{Socket, SocketId, SocketProtocol};
use crate::time::Nanoseconds;

/// The events of a wakeup for new data, and for new room.
pub const READABLE: PollFlags = PollFlags::IN.union(PollFlags::RDNORM);
pub const WRITABLE: PollFlags = PollFlags::OUT.union(PollFlags::WRNORM);

/// The network stack of a node.
///
/// 1. `ports` has each socket that holds a port, and `receivers` those of them that listen or use UDP.
/// 2. `connections` has each connection that is not closed.
/// 3. `loopback` is empty between calls.
#[derive(Debug)]
pub struct Stack {
    pub(crate) routes: Routes,
    pub(crate) seed: Draw,
    pub(crate) now: Nanoseconds,
    /// `CLOCK_REALTIME`, for the timestamps of datagrams.
    pub(crate) date: Nanoseconds,
    pub(crate) sockets: Sockets,
    pub(crate) ports: BTreeMap<(SocketProtocol, u16), BTreeSet<SocketId>>,
    pub(crate) receivers: BTreeMap<(SocketProtocol, u16), BTreeSet<SocketId>>,
    /// By local and remote address.
    pub(crate) connections: BTreeMap<[SocketAddr; 2], SocketId>,
    /// Counts the ephemeral ports that were tried, the initial sequence numbers, and the changes of addresses.
    pub(crate) ports_tried: u64,
    pub(crate) handshakes: u64,
    pub(crate) bindings: u64,
    /// When connections have something to do.
    pub(crate) deadlines: BTreeSet<(Nanoseconds, SocketId)>,
    /// When connections end unnoticed. That can wait until the time passes anyway.
    pub(crate) expiries: BTreeSet<(Nanoseconds, SocketId)>,
    /// The connections to other nodes that may have something to send, in the order of their last changes.
    pub(crate) unflushed: Vec<SocketId>,
    pub(crate) loopback: VecDeque<NetPacket>,
    pub(crate) outbox: Vec<OutgoingPacket>,
    pub(crate) wakeups: Vec<Wakeup>,
    pub(crate) have_listeners_changed: bool,
    /// `None` if the node has a machine of its own.
    pub(crate) shared: Option<SharedPorts>,
}

/// What a node of a shared machine has told the others, and has heard from them.
#[derive(Debug)]
pub struct SharedPorts {
    pub node: NodeName,
    /// The sockets whose claims may differ from those in `published`.
    pub changed: BTreeSet<SocketId>,
    pub published: BTreeMap<SocketId, PortClaim>,
    /// By the owner, and the number of the socket there.
    pub stand_ins: BTreeMap<(NodeName, u64), SocketId>,
}

/// Something has happened that threads, or epoll instances, may be waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wakeup {
    /// Where it has happened.
    pub socket: SocketId,
    /// The events that may have begun. `PRI` alone announces urgent data.
    pub events: PollFlags,
}

#[derive(Debug, Default)]
pub struct Sockets {
    /// A socket is changed only through [`Sockets::get_mut`] or by indexing, which outdates its forecast.
    pub by_id: IdMap<SocketId, Socket>,
    pub outdated: Vec<SocketId>,
    last_id: u64,
}

impl Stack {
    /// `seed` determines ephemeral ports and sequence numbers.
    #[must_use]
    pub fn new(address: Ipv4Addr, seed: Draw) -> Self {
        Self {
            routes: Routes { address, is_shared: false },
            seed,
            now: 0,
            date: 0,
            sockets: Sockets::default(),
            ports: BTreeMap::new(),
            receivers: BTreeMap::new(),
            connections: BTreeMap::new(),
            ports_tried: seed.named("ports").below(1 << 32),
            handshakes: 0,
            bindings: 0,
            deadlines: BTreeSet::new(),
            expiries: BTreeSet::new(),
            unflushed: Vec::new(),
            loopback: VecDeque::new(),
            outbox: Vec::new(),
            wakeups: Vec::new(),
            have_listeners_changed: false,
            shared: None,
        }
    }

    /// Notes that other nodes may have to learn something new about a socket.
    pub(crate) fn note_claim(&mut self, socket: SocketId) {
        if let Some(shared) = &mut self.shared {
            shared.changed.insert(socket);
        }
    }

    pub(crate) fn wake(&mut self, socket: SocketId, events: PollFlags) {
        self.wakeups.push(Wakeup { socket, events });
    }

    /// Returns the wakeups that have not been taken.
    #[must_use]
    pub fn wakeups(&self) -> &[Wakeup] {
        &self.wakeups
    }

    /// Returns the wakeups since the last call.
    pub fn take_wakeups(&mut self) -> Vec<Wakeup> {
        std::mem::take(&mut self.wakeups)
    }
}

impl Sockets {
    pub fn add(&mut self, socket: Socket) -> SocketId {
        self.last_id += 1;
        self.by_id.insert(SocketId(self.last_id), socket);
        SocketId(self.last_id)
    }

    pub fn get_mut(&mut self, id: SocketId) -> Option<&mut Socket> {
        let socket = self.by_id.get_mut(id)?;
        if socket.has_forecast {
            socket.has_forecast = false;
            self.outdated.push(id);
        }
        if let Some(peer) = socket.forecast_of_peer.take() {
            self.outdated.push(peer);
        }
        Some(socket)
    }
}

impl Index<SocketId> for Sockets {
    type Output = Socket;

    fn index(&self, id: SocketId) -> &Socket {
        self.by_id.get(id).expect("the socket is open")
    }
}

impl IndexMut<SocketId> for Sockets {
    fn index_mut(&mut self, id: SocketId) -> &mut Socket {
        self.get_mut(id).expect("the socket is open")
    }
}
