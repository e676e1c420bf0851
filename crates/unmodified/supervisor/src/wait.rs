//! Why a thread is blocked, and the index that finds blocked threads by cause and by deadline.
//!
//! No operation looks at a thread that it does not concern, so threads that wait cost nothing.

use std::collections::BTreeMap;
use std::fmt;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use splitbrain_tcpip::SocketId;

use crate::abi::Address;
use crate::descriptors::Descriptor;
use crate::ids::{Pid, Tid};
use crate::network::EpollId;
use crate::poller::DescriptorId;
use crate::registers::Registers;
use crate::run_queue::Ticket;
use crate::time::Nanoseconds;

/// The syscall in which a thread is blocked.
#[derive(Clone)]
pub struct Wait {
    pub syscall: Registers,
    pub reason: WaitReason,
    pub deadline: Option<Nanoseconds>,
    pub ticket: Ticket,
    pub stop: Stop,
    /// How many bytes a read or write has transferred before it blocked.
    pub transferred: u64,
}

/// The ptrace stop in which a blocked thread stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The kernel has not executed the syscall. Its handler can run again without resuming the thread.
    SyscallEntry,
    /// The kernel has executed a form of the syscall that does not block, and found nothing.
    SyscallExit,
}

/// What a blocked thread waits for, apart from its deadline and from signals.
#[derive(Clone, Debug)]
pub(crate) enum WaitReason {
    /// A wakeup of this futex whose bitset overlaps this one.
    Futex { key: FutexKey, bitset: u32 },
    /// Only its deadline or a signal.
    Sleep,
    /// The end of a pause, because it has been busy-waiting. Its syscall then returns `result`.
    Throttled { since: Nanoseconds, result: i64 },
    /// A change of memory: it is in a loop without a syscall. See `spin/`.
    Spinning { since: Nanoseconds, has_changed_memory: bool },
    /// The end of a sync on a slow disk, which no signal interrupts. Its syscall then returns `result`.
    Disk { result: i64 },
    /// The end of the time that its next syscall costs, which no signal interrupts. `result` restores a register.
    Cost { result: i64 },
    /// The end of a stall, which no signal interrupts. See `stalls/`.
    Stall,
    /// The acknowledgement of all data of a socket that it has closed with `SO_LINGER`.
    Linger(SocketId),
    /// Something that the syscall's handler detects. It runs again when one of the channels is notified.
    Event(EventWait),
    /// `SIGCONT`: its process is in a group-stop.
    GroupStop,
    /// The exit or `execve` of the child that it has created with `vfork`.
    Vfork { child: Pid },
}

/// The channels on which a thread waits, and what it keeps open meanwhile.
#[derive(Clone, Default)]
pub struct EventWait {
    pub channels: Vec<Channel>,
    /// As in Linux, a file stays open while a thread waits for it, even if another thread closes the fd.
    pub files: Vec<Rc<Descriptor>>,
    /// The reading end of a FIFO that the thread waits to open.
    pub fifo: Option<Rc<OwnedFd>>,
}

impl fmt::Debug for EventWait {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fds: Vec<_> = self.files.iter().map(|file| file.fd.0).collect();
        write!(formatter, "{:?}, fds {fds:?}", self.channels)
    }
}

/// A kind of event for which threads wait.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    Futex(FutexKey),
    /// The file may have become ready.
    File(DescriptorId),
    Socket(SocketId),
    /// An IP socket in the instance may have become ready.
    Epoll(EpollId),
    /// The process has been sent a signal, or one of its children has changed its state.
    Signals(Pid),
    /// The process has submitted asynchronous I/O.
    Aio(Pid),
    /// A semaphore or a message queue may have changed.
    Ipc,
    /// A file lock may be free, or a FIFO may have been opened. That includes other nodes, which share files.
    FileSystem,
    /// Any thread has run, or a step has begun. This is for files that the supervisor cannot watch.
    Anything,
    /// Something has happened that may end a busy-wait.
    Pause,
    /// A thread may have changed the memory that a spin loop reads.
    Memory,
    Linger(SocketId),
    Vfork(Pid),
}

/// Identifies a futex, as the kernel's `union futex_key` does.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FutexKey {
    Private(Pid, Address),
    /// In a shared mapping: the device and inode of its file, and the offset in that.
    Shared {
        file_id: String,
        offset: u64,
    },
}

impl WaitReason {
    /// Returns the reason for waiting on a single channel.
    pub fn on(channel: Channel) -> Self {
        Self::Event(EventWait { channels: vec![channel], ..EventWait::default() })
    }

    fn with_channels(&self, visit: impl FnOnce(&[Channel])) {
        match self {
            Self::Futex { key, .. } => visit(&[Channel::Futex(key.clone())]),
            Self::Throttled { .. } => visit(&[Channel::Pause]),
            Self::Spinning { .. } => visit(&[Channel::Memory]),
            Self::Linger(socket) => visit(&[Channel::Linger(*socket)]),
            Self::Event(watch) => visit(&watch.channels),
            Self::Vfork { child } => visit(&[Channel::Vfork(*child)]),
            Self::Sleep | Self::GroupStop | Self::Disk { .. } | Self::Cost { .. } | Self::Stall => {}
        }
    }
}

impl Channel {
    fn is_readiness(&self) -> bool {
        matches!(self, Self::File(_) | Self::Socket(_) | Self::Epoll(_))
    }

    /// Returns the index of a channel that is consulted in every turn or step, although hardly any thread waits on it.
    fn fixed_index(&self) -> Option<usize> {
        match self {
            Self::FileSystem => Some(0),
            Self::Anything => Some(1),
            Self::Pause => Some(2),
            Self::Memory => Some(3),
            _ => None,
        }
    }
}

/// The threads on each channel, longest waiter first.
#[derive(Default)]
struct ChannelLists {
    fixed: [BTreeMap<Ticket, Tid>; 4],
    others: BTreeMap<Channel, BTreeMap<Ticket, Tid>>,
}

impl ChannelLists {
    #[inline]
    fn get(&self, channel: &Channel) -> Option<&BTreeMap<Ticket, Tid>> {
        match channel.fixed_index() {
            Some(index) => (!self.fixed[index].is_empty()).then_some(&self.fixed[index]),
            None => self.others.get(channel),
        }
    }

    fn add(&mut self, channels: &[Channel], ticket: Ticket, tid: Tid) {
        for channel in channels {
            match channel.fixed_index() {
                Some(index) => self.fixed[index].insert(ticket, tid),
                None => self.others.entry(channel.clone()).or_default().insert(ticket, tid),
            };
        }
    }

    fn remove(&mut self, channels: &[Channel], ticket: Ticket) {
        for channel in channels {
            if let Some(index) = channel.fixed_index() {
                self.fixed[index].remove(&ticket);
            } else if let Some(waiters) = self.others.get_mut(channel) {
                waiters.remove(&ticket);
                if waiters.is_empty() {
                    self.others.remove(channel);
                }
            }
        }
    }
}

/// The index of the blocked threads. Each list has the longest waiter first.
#[derive(Default)]
pub struct Waiters {
    by_channel: ChannelLists,
    /// The last thread that has begun to wait for a few files, and its channels. It enters `by_channel` only when the
    /// next one comes, so an event loop that blocks and wakes changes no list.
    newest: Option<(Ticket, Tid)>,
    newest_channels: Vec<Channel>,
    by_deadline: BTreeMap<(Nanoseconds, Ticket), Tid>,
    /// The threads of which a channel has been notified since they blocked.
    notified: BTreeMap<Ticket, Tid>,
}

impl Waiters {
    pub fn add(&mut self, tid: Tid, wait: &Wait) {
        /// So many channels are searched one by one.
        const MAX_NEWEST_CHANNELS: usize = 128;
        wait.reason.with_channels(|channels| {
            if channels.len() > MAX_NEWEST_CHANNELS || !channels.iter().all(Channel::is_readiness) {
                return self.by_channel.add(channels, wait.ticket, tid);
            }
            if let Some((ticket, older)) = self.newest.replace((wait.ticket, tid)) {
                self.by_channel.add(&self.newest_channels, ticket, older);
            }
            channels.clone_into(&mut self.newest_channels);
        });
        self.by_deadline.extend(wait.deadline.map(|deadline| ((deadline, wait.ticket), tid)));
    }

    pub fn remove(&mut self, wait: &Wait) {
        if self.newest.take_if(|(ticket, _)| *ticket == wait.ticket).is_none() {
            wait.reason.with_channels(|channels| self.by_channel.remove(channels, wait.ticket));
        }
        if let Some(deadline) = wait.deadline {
            self.by_deadline.remove(&(deadline, wait.ticket));
        }
        self.notified.remove(&wait.ticket);
    }

    /// Returns the threads on a channel. Those that wait for files can only be notified.
    #[inline]
    pub fn on(&self, channel: &Channel) -> impl Iterator<Item = Tid> + use<'_> {
        assert!(!channel.is_readiness(), "the list of a file lacks the newest waiter");
        self.by_channel.get(channel).map(BTreeMap::values).unwrap_or_default().copied()
    }

    /// Returns whether [`Waiters::on`] has any thread.
    pub fn has_any_on(&self, channel: &Channel) -> bool {
        self.by_channel.get(channel).is_some()
    }

    pub fn has_shared_futexes(&self) -> bool {
        let first = Channel::Futex(FutexKey::Shared { file_id: String::new(), offset: 0 });
        matches!(self.by_channel.others.range(first..).next(), Some((Channel::Futex(_), _)))
    }

    /// Returns the threads that have a deadline, the earliest first.
    pub fn deadlines(&self) -> impl Iterator<Item = (Nanoseconds, Tid)> {
        self.by_deadline.iter().map(|((deadline, _), tid)| (*deadline, *tid))
    }

    /// Makes the threads on a channel try their syscalls again, when no thread is runnable.
    #[inline]
    pub fn notify(&mut self, channel: &Channel) {
        if let Some(waiters) = self.by_channel.get(channel) {
            self.notified.extend(waiters);
        }
        if let Some((ticket, tid)) = self.newest
            && channel.is_readiness()
            && self.newest_channels.contains(channel)
        {
            self.notified.insert(ticket, tid);
        }
    }

    /// Like [`Waiters::notify`], but leaves out the thread that has caused the event. The channel is not that of a file.
    #[inline]
    pub fn notify_others(&mut self, channel: &Channel, cause: Tid) {
        if let Some(waiters) = self.by_channel.get(channel) {
            self.notified.extend(waiters.iter().filter(|(_, tid)| **tid != cause));
        }
    }

    pub fn notify_thread(&mut self, ticket: Ticket, tid: Tid) {
        self.notified.insert(ticket, tid);
    }

    pub fn notified_count(&self) -> usize {
        self.notified.len()
    }

    /// Returns the notified threads, longest waiter first.
    pub fn notified(&self) -> impl Iterator<Item = (Ticket, Tid)> {
        self.notified.iter().map(|(ticket, tid)| (*ticket, *tid))
    }

    pub fn clear_notification(&mut self, ticket: Ticket) {
        self.notified.remove(&ticket);
    }

    pub fn take_notified(&mut self) -> Option<Tid> {
        self.notified.pop_first().map(|(_, tid)| tid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_queue::RunQueue;

    fn block(waiters: &mut Waiters, queue: &mut RunQueue, tid: i32, channel: Channel, deadline: Option<u64>) -> Wait {
        let (syscall, reason, ticket) = (Registers::zeroed(), WaitReason::on(channel), queue.next_ticket());
        let wait = Wait { syscall, reason, deadline, ticket, stop: Stop::SyscallEntry, transferred: 0 };
        waiters.add(Tid::from_raw(tid), &wait);
        wait
    }

    #[test]
    fn notified_threads_come_in_the_order_in_which_they_blocked() {
        let (mut waiters, mut queue) = (Waiters::default(), RunQueue::default());
        for (tid, channel) in [(30, Channel::Ipc), (10, Channel::FileSystem), (20, Channel::Ipc), (5, Channel::Pause)] {
            block(&mut waiters, &mut queue, tid, channel, None);
        }
        waiters.notify(&Channel::FileSystem);
        waiters.notify(&Channel::Ipc);
        let order: Vec<_> = std::iter::from_fn(|| waiters.take_notified()).map(Tid::as_raw).collect();
        assert_eq!(order, [30, 10, 20]);
    }

    #[test]
    fn a_file_notifies_its_older_waiters_and_the_newest_while_that_waits() {
        let (mut waiters, mut queue) = (Waiters::default(), RunQueue::default());
        let file = |id| Channel::File(DescriptorId(id));
        let waits = [(3, 1), (2, 2), (1, 1)].map(|(tid, id)| block(&mut waiters, &mut queue, tid, file(id), None));
        let notified = |waiters: &mut Waiters, id| {
            waiters.notify(&file(id));
            std::iter::from_fn(|| waiters.take_notified()).map(Tid::as_raw).collect::<Vec<_>>()
        };
        assert_eq!(notified(&mut waiters, 1), [3, 1]);
        assert_eq!(notified(&mut waiters, 2), [2]);
        waiters.remove(&waits[2]);
        assert_eq!(notified(&mut waiters, 1), [3]);
    }

    #[test]
    fn a_thread_that_wakes_leaves_every_list() {
        let (mut waiters, mut queue) = (Waiters::default(), RunQueue::default());
        let first = block(&mut waiters, &mut queue, 1, Channel::Ipc, Some(7));
        block(&mut waiters, &mut queue, 2, Channel::Pause, Some(9));
        waiters.notify(&Channel::Ipc);
        waiters.remove(&first);
        assert_eq!(waiters.take_notified(), None);
        assert_eq!(waiters.on(&Channel::Ipc).count(), 0);
        assert_eq!(waiters.deadlines().collect::<Vec<_>>(), [(9, Tid::from_raw(2))]);
    }
}
