//! The part of the program's epoll instances that the kernel cannot keep: their IP sockets.
//!
//! Each instance is still the kernel's, and has all other files. The entries here behave as epoll(7)
//! says. An entry for another instance is in both places, since either may make that one readable.
//!
//! Instances have no inode of their own. So the supervisor adds a marker to each: a file that is never
//! ready, whose data is the id of the instance.

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::{fs, io};

use rustix::event::epoll::{self, EventData, EventFlags};
use rustix::event::{EventfdFlags, PollFlags, eventfd};
use rustix::io::Errno;
use splitbrain_tcpip::{SocketId, Stack};

use crate::ids::Fd;

/// The upper half of the data of a marker.
const MARKER_TAG: u64 = 0x7370_6c74;
/// The bits of an entry that are not events.
const MODES: EventFlags =
    EventFlags::ET.union(EventFlags::ONESHOT).union(EventFlags::EXCLUSIVE).union(EventFlags::WAKEUP);
/// So many closed instances may pile up before the supervisor looks for them.
const MAX_CLOSED: usize = 64;

/// Identifies an epoll instance of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EpollId(u32);

/// What an entry watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EpollMember {
    Socket(SocketId),
    Instance(EpollId),
}

/// As in Linux, an entry belongs to a file together with the fd under which it was added.
pub type EntryKey = (EpollMember, Fd);

/// The content of `struct epoll_event`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpollEvent {
    pub events: EventFlags,
    pub data: u64,
}

/// The instances that have entries.
pub struct Epolls {
    marker: OwnedFd,
    last_id: u32,
    instances: BTreeMap<EpollId, Instance>,
    watchers: BTreeMap<EpollMember, BTreeSet<(EpollId, Fd)>>,
    open_at_last_sweep: usize,
}

#[derive(Default)]
struct Instance {
    /// Each entry, and its place in `queue`.
    entries: BTreeMap<EntryKey, (EpollEvent, Option<u64>)>,
    /// The entries that may be ready, in the order in which they have become so.
    queue: BTreeMap<u64, EntryKey>,
    /// Whether the kernel's entries go first next time, because the last result had no room for them.
    is_kernels_turn: bool,
}

/// Returns the id in a line of `/proc/PID/fdinfo/FD`, if the line describes a marker.
pub fn marked_id(line: &str) -> Option<EpollId> {
    // "tfd:        5 events:       18 data: 73706c7400000001  pos:0 …"
    let data = u64::from_str_radix(line.strip_prefix("tfd:")?.split_ascii_whitespace().nth(4)?, 16).ok()?;
    (data >> 32 == MARKER_TAG).then_some(EpollId(data as u32))
}

/// Puts an entry at the end of a queue, and returns its place.
fn append(queue: &mut BTreeMap<u64, EntryKey>, key: EntryKey) -> u64 {
    let place = queue.last_key_value().map_or(0, |(last, _)| last + 1);
    queue.insert(place, key);
    place
}

/// Queues an entry if it wants one of these events, and then the entries for its instance. Adds the instances to `woken`.
fn enqueue(
    instances: &mut BTreeMap<EpollId, Instance>,
    watchers: &BTreeMap<EpollMember, BTreeSet<(EpollId, Fd)>>,
    id: EpollId,
    key: EntryKey,
    events: EventFlags,
    woken: &mut Vec<EpollId>,
) {
    let Some(Instance { entries, queue, .. }) = instances.get_mut(&id) else { return };
    let Some((_, place)) = entries.get_mut(&key).filter(|(it, _)| it.events.intersects(events)) else { return };
    place.get_or_insert_with(|| append(queue, key));
    woken.push(id);
    // The kernel has refused any loop of instances.
    let member = EpollMember::Instance(id);
    for &(outer, fd) in watchers.get(&member).into_iter().flatten() {
        enqueue(instances, watchers, outer, (member, fd), EventFlags::IN, woken);
    }
}

impl Epolls {
    pub fn new() -> io::Result<Self> {
        let marker = eventfd(0, EventfdFlags::CLOEXEC)?;
        Ok(Self { marker, last_id: 0, instances: BTreeMap::new(), watchers: BTreeMap::new(), open_at_last_sweep: 0 })
    }

    /// Returns the id of the instance of which the supervisor has this duplicate.
    pub fn identify(&mut self, dup: &OwnedFd) -> Option<EpollId> {
        let data = EventData::new_u64(MARKER_TAG << 32 | u64::from(self.last_id + 1));
        if epoll::add(dup, &self.marker, data, EventFlags::empty()).is_err() {
            return fs::read_to_string(format!("/proc/self/fdinfo/{}", dup.as_raw_fd()))
                .ok()?
                .lines()
                .find_map(marked_id);
        }
        self.last_id += 1;
        Some(EpollId(self.last_id))
    }

    pub fn add(&mut self, id: EpollId, key: EntryKey, event: EpollEvent) -> Result<(), Errno> {
        if !self.watchers.entry(key.0).or_default().insert((id, key.1)) {
            return Err(Errno::EXIST);
        }
        let disabled = EpollEvent { events: EventFlags::empty(), ..event };
        self.instances.entry(id).or_default().entries.insert(key, (disabled, None));
        self.modify(id, key, event)
    }

    pub fn modify(&mut self, id: EpollId, key: EntryKey, event: EpollEvent) -> Result<(), Errno> {
        let (entry, _) = self.instances.get_mut(&id).and_then(|it| it.entries.get_mut(&key)).ok_or(Errno::NOENT)?;
        if entry.events.contains(EventFlags::EXCLUSIVE) {
            return Err(Errno::INVAL);
        }
        *entry = EpollEvent { events: event.events | EventFlags::ERR | EventFlags::HUP, ..event };
        Ok(())
    }

    pub fn delete(&mut self, id: EpollId, key: EntryKey) -> Result<(), Errno> {
        let instance = self.instances.get_mut(&id).ok_or(Errno::NOENT)?;
        if let (_, Some(place)) = instance.entries.remove(&key).ok_or(Errno::NOENT)? {
            instance.queue.remove(&place);
        }
        if instance.entries.is_empty() {
            self.instances.remove(&id);
        }
        if self.watchers.get_mut(&key.0).is_some_and(|watchers| watchers.remove(&(id, key.1)) && watchers.is_empty()) {
            self.watchers.remove(&key.0);
        }
        Ok(())
    }

    /// Removes a file that has been closed from all instances.
    pub fn forget(&mut self, member: EpollMember) {
        for (id, fd) in self.watchers.get(&member).cloned().unwrap_or_default() {
            self.delete(id, (member, fd)).expect("each watcher has an entry");
        }
    }

    /// Returns whether so many instances have appeared that [`Epolls::keep_only`] is worth its cost.
    pub fn needs_sweep(&self) -> bool {
        self.instances.len() > 2 * self.open_at_last_sweep + MAX_CLOSED
    }

    pub fn keep_only(&mut self, open: &BTreeSet<EpollId>) {
        let closed: Vec<_> = self.instances.keys().filter(|id| !open.contains(id)).copied().collect();
        for id in closed {
            let keys: Vec<_> = self.instances.get(&id).into_iter().flat_map(|it| it.entries.keys()).copied().collect();
            for key in keys {
                self.delete(id, key).expect("the entry exists");
            }
            self.forget(EpollMember::Instance(id));
        }
        self.open_at_last_sweep = self.instances.len();
    }

    /// Queues the entries that want one of these events. Returns the instances that may have become ready.
    pub fn wake(&mut self, member: EpollMember, events: PollFlags) -> Vec<EpollId> {
        let (mut woken, events) = (Vec::new(), EventFlags::from_bits_truncate(events.bits().into()));
        for &(id, fd) in self.watchers.get(&member).into_iter().flatten() {
            enqueue(&mut self.instances, &self.watchers, id, (member, fd), events, &mut woken);
        }
        woken
    }

    /// Like [`Epolls::wake`], for an entry that has been added or changed, if it is ready.
    pub fn wake_if_ready(&mut self, id: EpollId, key: EntryKey, stack: &Stack) -> Vec<EpollId> {
        let (mut woken, events) = (Vec::new(), self.events_of(key.0, stack));
        enqueue(&mut self.instances, &self.watchers, id, key, events, &mut woken);
        woken
    }

    fn events_of(&self, member: EpollMember, stack: &Stack) -> EventFlags {
        match member {
            EpollMember::Socket(socket) => EventFlags::from_bits_truncate(stack.poll(socket).bits().into()),
            EpollMember::Instance(id) if self.is_ready(id, stack) => EventFlags::IN | EventFlags::RDNORM,
            EpollMember::Instance(_) => EventFlags::empty(),
        }
    }

    /// Returns the queued entries in order, each with what it reports now. That may be no event.
    fn queued<'a>(&'a self, id: EpollId, stack: &'a Stack) -> impl Iterator<Item = EpollEvent> + 'a {
        self.instances.get(&id).into_iter().flat_map(move |instance| {
            instance.queue.values().map(move |key| {
                let (entry, _) = instance.entries[key];
                EpollEvent { events: entry.events & self.events_of(key.0, stack), ..entry }
            })
        })
    }

    pub fn is_ready(&self, id: EpollId, stack: &Stack) -> bool {
        self.queued(id, stack).any(|event| !event.events.is_empty())
    }

    pub fn is_any_ready(&self, stack: &Stack) -> bool {
        self.instances.keys().any(|id| self.is_ready(*id, stack))
    }

    /// Returns up to `room` events. They count as reported only if `report` succeeds.
    pub fn take_events(
        &mut self,
        id: EpollId,
        stack: &Stack,
        room: usize,
        report: impl FnOnce(&[EpollEvent]) -> Result<(), Errno>,
    ) -> Result<Vec<EpollEvent>, Errno> {
        let (mut seen, mut ready) = (Vec::new(), Vec::new());
        for event in self.queued(id, stack) {
            if ready.len() == room {
                break;
            }
            seen.push(!event.events.is_empty());
            ready.extend(Some(event).filter(|event| !event.events.is_empty()));
        }
        report(&ready)?;
        let Some(Instance { entries, queue, is_kernels_turn }) = self.instances.get_mut(&id) else { return Ok(ready) };
        *is_kernels_turn = ready.len() == room;
        for was_ready in seen {
            let (_, key) = queue.pop_first().expect("the entry is queued");
            let (entry, place) = entries.get_mut(&key).expect("a queued entry exists");
            let stays_ready = was_ready && !entry.events.intersects(EventFlags::ET | EventFlags::ONESHOT);
            *place = stays_ready.then(|| append(queue, key));
            if was_ready && entry.events.contains(EventFlags::ONESHOT) {
                entry.events &= MODES;
            }
        }
        Ok(ready)
    }

    /// Returns whether the kernel's entries go first this time.
    pub fn take_kernels_turn(&mut self, id: EpollId) -> bool {
        self.instances.get_mut(&id).is_some_and(|instance| std::mem::take(&mut instance.is_kernels_turn))
    }

    /// Returns the data of the entries for other instances, which the kernel may report as well.
    pub fn nested_data(&self, id: EpollId) -> Vec<u64> {
        let Some(instance) = self.instances.get(&id) else { return Vec::new() };
        let first = (EpollMember::Instance(EpollId(0)), Fd(0));
        instance.entries.range(first..).map(|(_, (entry, _))| entry.data).collect()
    }
}
