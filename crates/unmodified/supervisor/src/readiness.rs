//! Tells whether the files of a thread are ready, and notices when they may have become so.
//!
//! The supervisor polls its duplicates of the files. Those for which a thread waits are also in an
//! edge-triggered epoll instance, so one syscall finds all that have changed. An edge is only a hint:
//! the handler of the blocked syscall polls again. Spurious edges therefore change no schedule.

use std::fs;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use rustix::event::{PollFd, PollFlags, poll};

use crate::abi::{Address, Pollfd, Timespec, encode_all};
use crate::action::SyscallAction::{PassThrough, Unsupported};
use crate::action::{Handled, execute, rewrite};
use crate::arch;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::network::{EpollId, marked_id};
use crate::poller::ZERO_TIMEOUT;
use crate::process::{VDSO_DATA_OFFSET, fdinfo_field};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::pending_signals;
use crate::wait::{Channel, EventWait, WaitReason};

/// Without `poll`, the zero timeout of `ppoll` follows the `pollfd`s in the scratch area.
const POLL_TIMEOUT_BYTES: usize = if arch::has_syscall(arch::SYS_poll) { 0 } else { size_of::<Timespec>() };

/// The kernel's `DEFAULT_POLLMASK`, for files that never block.
const ALWAYS_READY: PollFlags = PollFlags::IN.union(PollFlags::OUT).union(PollFlags::RDNORM).union(PollFlags::WRNORM);

/// A file, and the events that a thread wants from it.
pub type FileInterest = (Rc<Descriptor>, PollFlags);

/// The signal mask that a syscall sets while it waits.
#[derive(Clone, Copy)]
pub struct TemporaryMask {
    pub address: Address,
    pub blocked: u64,
}

impl TemporaryMask {
    /// If the mask unblocks a pending signal, returns the action by which the kernel delivers it, for a syscall that
    /// would otherwise wait.
    pub fn interruption(self, tid: Tid, syscall: &Registers) -> Option<Handled> {
        let args = [self.address, size_of::<u64>() as u64, 0, 0, 0, 0];
        (pending_signals(tid) & !self.blocked != 0).then(|| rewrite(syscall.replaced_by(libc::SYS_rt_sigsuspend, args)))
    }
}

impl Supervisor {
    /// Notifies the waiters of all files that have changed since the last call, and closes the IP sockets
    /// that have lost their last fd.
    pub fn collect_edges(&mut self) {
        let mut closed = Vec::new();
        self.poller.collect(|id| {
            self.tasks.waiters.notify(&Channel::File(id));
            closed.extend(self.network.as_mut().and_then(|network| network.take_closed_socket(id)));
        });
        self.has_closed_fds = false;
        // The order in which an exiting process closes its files depends on the kernel.
        closed.sort_unstable();
        for socket in closed {
            self.close_socket(socket);
        }
    }

    fn register(&self, file: &Descriptor, wanted: PollFlags) -> Option<Channel> {
        let registration = self.poller.register(file.id, file.dup.as_ref()?, file.registration.take(), wanted)?;
        file.registration.set(Some(registration));
        Some(Channel::File(file.id))
    }

    /// Passes the events of each file to `finish`, as `poll` would report them. The thread itself polls the
    /// files that the supervisor cannot, in place of its syscall. If no file is ready, a signal that `mask`
    /// unblocks is delivered instead.
    pub fn with_events(
        &mut self,
        tid: Tid,
        syscall: &Registers,
        interests: Vec<FileInterest>,
        mask: Option<TemporaryMask>,
        finish: impl FnOnce(&mut Self, Vec<FileInterest>, Vec<PollFlags>) -> Handled + 'static,
    ) -> Handled {
        let known = self.poll_kernel_files(tid, &interests);
        let unknown = interests.iter().zip(&known).filter(|(_, events)| events.is_none());
        let pollfds: Vec<_> = unknown
            .map(|((file, wanted), _)| Pollfd { fd: file.fd.0, events: wanted.bits().cast_signed(), revents: 0 })
            .collect();
        let interruption = || mask?.interruption(tid, syscall);
        if pollfds.is_empty() {
            let events = self.combine_events(&interests, known, &[]);
            if events.iter().all(PollFlags::is_empty)
                && let Some(interruption) = interruption()
            {
                return interruption;
            }
            return finish(self, interests, events);
        }
        if let Some(interruption) = interruption() {
            return interruption;
        }
        if (size_of_val(&pollfds[..]) + POLL_TIMEOUT_BYTES) as u64 > VDSO_DATA_OFFSET {
            return Ok(Unsupported("a poll of over 500 files in an undumpable process"));
        }
        let (poll, address) = self.poll_in_place_of(tid, syscall, &pollfds);
        execute(poll, move |supervisor, result| {
            if result < 0 {
                return Ok(PassThrough);
            }
            let answers = supervisor.memory(tid).read_array(address, pollfds.len())?;
            let events = supervisor.combine_events(&interests, known, &answers);
            finish(supervisor, interests, events)
        })
    }

    /// Replaces a syscall by a poll that does not block. Also returns the address of its `pollfd`s.
    pub fn poll_in_place_of(&self, tid: Tid, syscall: &Registers, pollfds: &[Pollfd]) -> (Registers, Address) {
        let address = self.write_scratch(tid, &[encode_all(pollfds), vec![0; POLL_TIMEOUT_BYTES]].concat());
        // A program's own seccomp filter is more likely to allow the older syscall.
        let (number, timeout) = match arch::has_syscall(arch::SYS_poll) {
            true => (arch::SYS_poll, 0),
            false => (libc::SYS_ppoll, address + size_of_val(pollfds) as u64),
        };
        (syscall.replaced_by(number, [address, pollfds.len() as u64, timeout, 0, 0, 0]), address)
    }

    /// Fills the gaps in the kernel's `known` events with the thread's `answers`, and adds the events of IP sockets.
    fn combine_events(
        &mut self,
        interests: &[FileInterest],
        known: Vec<Option<PollFlags>>,
        answers: &[Pollfd],
    ) -> Vec<PollFlags> {
        let mut answers = answers.iter().map(|answer| PollFlags::from_bits_retain(answer.revents.cast_unsigned()));
        let events = known.into_iter().zip(interests).map(|(known, (file, wanted))| {
            known.or_else(|| answers.next()).unwrap_or(PollFlags::empty()) | self.socket_events(file, *wanted)
        });
        events.collect()
    }

    /// Returns the events that the kernel has for each file; `None` where only the thread itself can tell.
    fn poll_kernel_files(&self, tid: Tid, interests: &[FileInterest]) -> Vec<Option<PollFlags>> {
        let dups = || interests.iter().map(|(file, _)| self.pollable_dup(tid, file));
        let mut pollfds: Vec<_> =
            dups().zip(interests).filter_map(|(dup, (_, wanted))| Some(PollFd::new(dup?, *wanted))).collect();
        let has_polled = pollfds.is_empty() || poll(&mut pollfds, ZERO_TIMEOUT).is_ok();
        let mut polled = pollfds.iter().map(PollFd::revents);
        let events = dups().zip(interests).map(|(dup, (file, wanted))| match file.kind {
            FileKind::Signalfd => Some(*wanted & signalfd_events(tid, file.fd)?),
            FileKind::IpSocket(_) => Some(PollFlags::empty()),
            _ if !has_kernel_readiness(file) => Some(*wanted & ALWAYS_READY),
            _ if has_polled && dup.is_some() => polled.next(),
            _ => None,
        });
        events.collect()
    }

    /// Returns the events of an IP socket, or those that an epoll instance has because of such sockets.
    fn socket_events(&mut self, file: &Descriptor, wanted: PollFlags) -> PollFlags {
        match (&file.kind, self.epoll_id(file)) {
            (FileKind::IpSocket(socket), _) => self.poll_socket(*socket) & (wanted | PollFlags::ERR | PollFlags::HUP),
            (_, Some(id)) if self.network().is_epoll_ready(id) => wanted & (PollFlags::IN | PollFlags::RDNORM),
            _ => PollFlags::empty(),
        }
    }

    /// Returns whether the kernel has one of these events or an error for a file; `None` if only the thread can tell.
    pub fn is_ready(&self, tid: Tid, file: &Rc<Descriptor>, wanted: PollFlags) -> Option<bool> {
        if let Some(dup) = self.pollable_dup(tid, file) {
            return poll(&mut [PollFd::new(dup, wanted)], ZERO_TIMEOUT).ok().map(|ready| ready > 0);
        }
        self.poll_kernel_files(tid, &[(Rc::clone(file), wanted)])[0].map(|events| !events.is_empty())
    }

    /// A signalfd is ready for the process that polls it. If the supervisor polled an epoll instance
    /// that contains one, the kernel would find it empty, and drop its event.
    pub fn pollable_dup<'a>(&self, tid: Tid, file: &'a Descriptor) -> Option<&'a Rc<OwnedFd>> {
        let may_contain_signalfd = matches!(file.kind, FileKind::Epoll) && self.tasks.process_of(tid).has_signalfd;
        if may_contain_signalfd || !has_kernel_readiness(file) { None } else { file.dup.as_ref() }
    }

    /// Returns the reason for waiting until one of these files, which are not ready, may have changed.
    pub fn watch(&self, tid: Tid, interests: Vec<FileInterest>) -> WaitReason {
        let (channels, files) = (Vec::with_capacity(interests.len() + 1), Vec::with_capacity(interests.len()));
        let mut watch = EventWait { channels, files, fifo: None };
        for (file, wanted) in interests {
            watch.channels.extend(file.epoll_id.get().copied().flatten().map(Channel::Epoll));
            match file.kind {
                FileKind::IpSocket(socket) => watch.channels.push(Channel::Socket(socket)),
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
        let mut channels = Vec::new();
        for line in info.lines().filter(|line| marked_id(line).is_none()).filter_map(|line| line.strip_prefix("tfd:")) {
            let mut fields = line.split_ascii_whitespace();
            let file = self.descriptor(tid, Fd(fields.next()?.parse().ok()?)).ok()?;
            let wanted = PollFlags::from_bits_truncate(u32::from_str_radix(fields.nth(1)?, 16).ok()? as u16);
            channels.push(match file.kind {
                FileKind::Signalfd => Channel::Signals(self.tasks[tid].pid),
                FileKind::Epoll | FileKind::Device => return None,
                _ => self.register(&file, wanted)?,
            });
        }
        Some(channels)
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

    /// Returns the id of an epoll instance; `None` for another file, and on a node without a network.
    pub fn epoll_id(&mut self, file: &Descriptor) -> Option<EpollId> {
        let FileKind::Epoll = file.kind else { return None };
        let network = self.network.as_mut()?;
        *file.epoll_id.get_or_init(|| network.identify_epoll(file.dup.as_ref()?))
    }
}

fn has_kernel_readiness(file: &Descriptor) -> bool {
    file.kind.can_block() && !matches!(file.kind, FileKind::Signalfd | FileKind::IpSocket(_))
}

fn signalfd_events(tid: Tid, fd: Fd) -> Option<PollFlags> {
    let mask = u64::from_str_radix(&fdinfo_field(tid.as_pid(), fd, "sigmask:")?, 16).ok()?;
    Some(if pending_signals(tid) & mask == 0 { PollFlags::empty() } else { PollFlags::IN })
}

/// Returns whether a read of one of the supervisor's own fds would not block.
pub fn is_readable(fd: &impl std::os::fd::AsFd) -> bool {
    poll(&mut [PollFd::new(fd, PollFlags::IN)], ZERO_TIMEOUT).is_ok_and(|ready| ready > 0)
}
