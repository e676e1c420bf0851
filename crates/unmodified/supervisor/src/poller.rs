//! The edge-triggered epoll instance in which the supervisor keeps the files for which threads wait.

use rustix::buffer::spare_capacity;
use rustix::event::epoll::{self, Event, EventData, EventFlags};
use rustix::event::{PollFlags, Timespec};
use std::cell::Cell;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

pub const ZERO_TIMEOUT: Option<&Timespec> = Some(&Timespec { tv_sec: 0, tv_nsec: 0 });
/// How many edges are fetched with one syscall.
const EDGES_PER_BATCH: usize = 256;

/// Identifies an entry of a descriptor table. No id is used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DescriptorId(pub u64);

/// The supervisor's epoll instance.
pub struct Poller {
    epoll: Rc<OwnedFd>,
    last_id: Cell<u64>,
    edges: Vec<Event>,
}

/// The entry of a file in the [`Poller`]. Closing the duplicate would not remove it.
pub struct Registration {
    epoll: Rc<OwnedFd>,
    dup: Rc<OwnedFd>,
    events: EventFlags,
}

impl Drop for Registration {
    fn drop(&mut self) {
        // Both fds are open and the entry exists, so this cannot fail.
        let _ = epoll::delete(&self.epoll, &self.dup);
    }
}

impl Poller {
    pub fn new() -> io::Result<Self> {
        let epoll = Rc::new(epoll::create(epoll::CreateFlags::CLOEXEC)?);
        Ok(Self { epoll, last_id: Cell::new(0), edges: Vec::with_capacity(EDGES_PER_BATCH) })
    }

    pub fn next_id(&self) -> DescriptorId {
        self.last_id.set(self.last_id.get() + 1);
        DescriptorId(self.last_id.get())
    }

    /// Starts to report the edges of a file, or more kinds of them. Returns `None` if that is impossible.
    pub fn register(
        &self,
        id: DescriptorId,
        dup: &Rc<OwnedFd>,
        old: Option<Registration>,
        wanted: PollFlags,
    ) -> Option<Registration> {
        let (data, wanted) =
            (EventData::new_u64(id.0), EventFlags::from_bits_truncate(wanted.bits().into()) | EventFlags::ET);
        let Some(mut old) = old else {
            epoll::add(&self.epoll, dup, data, wanted).ok()?;
            return Some(Registration { epoll: Rc::clone(&self.epoll), dup: Rc::clone(dup), events: wanted });
        };
        if !old.events.contains(wanted) {
            old.events |= wanted;
            epoll::modify(&self.epoll, dup, data, old.events).ok()?;
        }
        Some(old)
    }

    /// Calls `on_edge` for each file that has changed since the last call.
    pub fn collect(&mut self, mut on_edge: impl FnMut(DescriptorId)) {
        loop {
            self.edges.clear();
            // With a zero timeout and a valid instance, this cannot fail.
            let _ = epoll::wait(&self.epoll, spare_capacity(&mut self.edges), ZERO_TIMEOUT);
            for edge in &self.edges {
                on_edge(DescriptorId(edge.data.u64()));
            }
            if self.edges.len() < EDGES_PER_BATCH {
                return;
            }
        }
    }
}
