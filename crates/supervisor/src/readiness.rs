//! Tells whether the files of a thread are ready, and notices when they may have become so.
//!
//! The supervisor polls its duplicates of the files. Those for which a thread waits are also in an
//! edge-triggered epoll instance, so one syscall finds all that have changed. An edge is only a hint:
//! the handler of the blocked syscall polls again. Spurious edges therefore change no schedule.

use std::fs;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::event::{PollFd, PollFlags, poll};

use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::poller::ZERO_TIMEOUT;
use crate::process::fdinfo_field;
use crate::state::Supervisor;
use crate::tracing::pending_signals;
use crate::wait::{Channel, EventWait, WaitReason};

/// The kernel's `DEFAULT_POLLMASK`, for files that never block.
const ALWAYS_READY: PollFlags = PollFlags::IN.union(PollFlags::OUT).union(PollFlags::RDNORM).union(PollFlags::WRNORM);

/// A file, and the events that a thread wants from it.
pub type Interest = (Rc<Descriptor>, PollFlags);

impl Supervisor {
    /// Notifies the waiters of all files that have changed since the last call.
    pub fn collect_edges(&mut self) {
        self.poller.collect(|id| self.tasks.waiters.notify(&Channel::File(id)));
    }

    fn register(&self, file: &Descriptor, wanted: PollFlags) -> Option<Channel> {
        file.registration.set(Some(self.poller.register(
            file.id,
            file.dup.as_ref()?,
            file.registration.take(),
            wanted,
        )?));
        Some(Channel::File(file.id))
    }

    /// Returns the events of each file, as `poll` would. Returns `None` if only the thread itself can tell.
    pub fn poll_files(&self, tid: Tid, interests: &[Interest]) -> Option<Vec<PollFlags>> {
        let mut pollfds = Vec::new();
        for (file, wanted) in interests.iter().filter(|(file, _)| has_kernel_readiness(file)) {
            pollfds.push(PollFd::new(self.pollable_dup(tid, file)?, *wanted));
        }
        if !pollfds.is_empty() {
            poll(&mut pollfds, ZERO_TIMEOUT).ok()?;
        }
        let mut polled = pollfds.iter().map(PollFd::revents);
        let events = interests.iter().map(|(file, wanted)| match file.kind {
            FileKind::Signalfd => Some(*wanted & signalfd_events(tid, file.fd)?),
            _ if has_kernel_readiness(file) => polled.next(),
            _ => Some(*wanted & ALWAYS_READY),
        });
        events.collect()
    }

    /// Returns whether a file has one of these events or an error; `None` if only the thread can tell.
    pub fn is_ready(&self, tid: Tid, file: &Rc<Descriptor>, wanted: PollFlags) -> Option<bool> {
        Some(!self.poll_files(tid, &[(Rc::clone(file), wanted)])?[0].is_empty())
    }

    /// A signalfd is ready for the process that polls it. If the supervisor polled an epoll instance
    /// that contains one, the kernel would find it empty, and drop its event.
    fn pollable_dup<'a>(&self, tid: Tid, file: &'a Descriptor) -> Option<&'a Rc<OwnedFd>> {
        let may_contain_signalfd = matches!(file.kind, FileKind::Epoll) && self.tasks.process_of(tid).has_signalfd;
        file.dup.as_ref().filter(|_| !may_contain_signalfd)
    }

    /// Returns the reason for waiting until one of these files, which are not ready, may have changed.
    pub fn watch(&self, tid: Tid, interests: Vec<Interest>) -> WaitReason {
        let mut watch = EventWait::default();
        for (file, wanted) in interests {
            match file.kind {
                FileKind::Signalfd => watch.channels.push(Channel::Signals(self.tasks[tid].pid)),
                FileKind::Epoll if self.tasks.process_of(tid).has_signalfd => {
                    watch.channels.extend(self.channels_of_members(tid, &file).unwrap_or(vec![Channel::Anything]));
                }
                // A kernel thread passes data through a terminal, in real time. Polling waits for that thread.
                FileKind::Device => watch.channels.push(Channel::Anything),
                _ if file.kind.can_block() => {
                    watch.channels.push(self.register(&file, wanted).unwrap_or(Channel::Anything));
                }
                _ => {}
            }
            watch.files.push(file);
        }
        WaitReason::Event(watch)
    }

    /// Watches the members of an epoll instance that the supervisor must not poll. Returns `None` if
    /// another thread could change them meanwhile, or if they cannot be watched.
    fn channels_of_members(&self, tid: Tid, epoll: &Descriptor) -> Option<Vec<Channel>> {
        if self.tasks.process_of(tid).threads.len() > 1 {
            return None;
        }
        let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{}", epoll.fd)).ok()?;
        // "tfd:        5 events:       19 data: …"
        let members = info.lines().filter_map(|line| line.strip_prefix("tfd:")).map(|line| {
            let mut fields = line.split_ascii_whitespace();
            let file = self.descriptor(tid, Fd(fields.next()?.parse().ok()?)).ok()?;
            let wanted = PollFlags::from_bits_truncate(u32::from_str_radix(fields.nth(1)?, 16).ok()? as u16);
            match file.kind {
                FileKind::Signalfd => Some(Channel::Signals(self.tasks[tid].pid)),
                FileKind::Epoll | FileKind::Device => None,
                _ => self.register(&file, wanted),
            }
        });
        members.collect()
    }

    /// Stops polling the epoll instances of a process that is about to create a signalfd.
    pub fn note_signalfd(&mut self, tid: Tid) {
        let process = self.tasks.process_of_mut(tid);
        process.has_signalfd = true;
        for file in process.descriptors.entries().iter().filter(|file| matches!(file.kind, FileKind::Epoll)) {
            file.registration.set(None);
            self.tasks.waiters.notify(&Channel::File(file.id));
        }
    }
}

fn has_kernel_readiness(file: &Descriptor) -> bool {
    file.kind.can_block() && !matches!(file.kind, FileKind::Signalfd)
}

fn signalfd_events(tid: Tid, fd: Fd) -> Option<PollFlags> {
    let mask = u64::from_str_radix(&fdinfo_field(tid.as_pid(), fd, "sigmask:")?, 16).ok()?;
    Some(if pending_signals(tid) & mask == 0 { PollFlags::empty() } else { PollFlags::IN })
}

/// Returns whether a read of one of the supervisor's own fds would not block.
pub fn is_readable(fd: &impl std::os::fd::AsFd) -> bool {
    poll(&mut [PollFd::new(fd, PollFlags::IN)], ZERO_TIMEOUT).is_ok_and(|ready| ready > 0)
}
