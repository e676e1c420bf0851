//! The descriptor table: what each fd of a process refers to.
//!
//! The kernel owns the fds, and this table caches what the supervisor has found out about them. An
//! entry is made at the first lookup or `fstat`, by asking the kernel, and dropped when the fd is
//! closed or replaced. Emulated state belongs to the open file (a socket's cookie, a substitute's inode), never
//! to the number. So an fd from `dup`, `fork`, `execve` or `SCM_RIGHTS` needs no bookkeeping.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::fs::{self};
use std::ops::RangeInclusive;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::fs::{OFlags, fcntl_getfl};
use splitbrain_disk::HostInode;
use splitbrain_tcpip::SocketId;

use crate::disk::descriptor_state::DescriptorOnDisk;
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Substitute;
use crate::network::EpollId;
use crate::poller::{DescriptorId, Registration};
use crate::process::fdinfo_field;
use crate::timers::EventfdId;

/// The known fds of a process.
#[derive(Default)]
pub struct DescriptorTable {
    entries: RefCell<BTreeMap<Fd, Rc<Descriptor>>>,
    closures: Cell<u64>,
}

/// An open fd of a process.
pub struct Descriptor {
    pub id: DescriptorId,
    pub fd: Fd,
    pub kind: FileKind,
    pub inode: HostInode,
    /// The supervisor's duplicate of a file that can block. `None` for other files, and if the process
    /// is undumpable.
    pub dup: Option<Rc<OwnedFd>>,
    /// Its entry in the supervisor's epoll instance, once a thread has waited for it.
    pub registration: Cell<Option<Registration>>,
    /// What identifies an eventfd, once a syscall for timerfds has asked.
    pub eventfd_id: OnceCell<Option<EventfdId>>,
    /// What identifies an epoll instance, once a syscall has used it.
    pub epoll_id: OnceCell<Option<EpollId>>,
    /// The entries of a directory that is being read.
    pub listing: RefCell<Option<Listing>>,
    pub on_disk: DescriptorOnDisk,
    /// Whether it has `O_PATH`, once a sync has asked. That flag never changes.
    pub is_path_only: OnceCell<bool>,
}

/// The entries of a directory at the time when a program began to read it.
pub type Listing = Rc<[DirectoryEntry]>;

pub struct DirectoryEntry {
    pub name: Vec<u8>,
    pub number: u64,
    pub mode: u32,
}

/// What kind of file an fd refers to.
pub enum FileKind {
    Regular,
    Directory,
    /// A file that the supervisor provides in place of the host's.
    Substitute(Rc<Substitute>),
    /// A device that never blocks, such as `/dev/null`.
    MemoryDevice,
    /// Any other device, such as a terminal.
    Device,
    /// A pipe or a FIFO.
    Pipe,
    /// A TCP or UDP socket of the node's own stack.
    IpSocket(SocketId),
    /// Any other socket. The cookie is `SO_COOKIE`, which all duplicates share. It is unknown without a duplicate.
    Socket {
        cookie: Option<u64>,
    },
    Epoll,
    Signalfd,
    /// An eventfd (and so a timerfd), a pidfd, an inotify instance or a POSIX message queue.
    Notifier,
    /// The process is not dumpable, so the kernel reveals nothing.
    Unknown,
}

impl DescriptorTable {
    pub fn get(&self, fd: Fd) -> Option<Rc<Descriptor>> {
        self.entries.borrow().get(&fd).cloned()
    }

    pub fn insert(&self, descriptor: Rc<Descriptor>) {
        self.entries.borrow_mut().insert(descriptor.fd, descriptor);
    }

    /// Drops the entries of fds that the kernel is about to close. A duplicate would keep the file open.
    pub fn forget(&self, fds: RangeInclusive<Fd>) {
        let mut entries = self.entries.borrow_mut();
        let closed: Vec<_> = entries.range(fds).map(|(fd, _)| *fd).collect();
        for fd in &closed {
            entries.remove(fd);
        }
        self.closures.set(self.closures.get() + closed.len() as u64);
    }

    /// Returns how many entries have been dropped.
    pub fn closures(&self) -> u64 {
        self.closures.get()
    }

    pub fn entries(&self) -> Vec<Rc<Descriptor>> {
        self.entries.borrow().values().cloned().collect()
    }
}

impl FileKind {
    /// Returns whether a read or a write may have to wait.
    pub fn can_block(&self) -> bool {
        !matches!(self, Self::Regular | Self::Directory | Self::Substitute(_) | Self::MemoryDevice)
    }
}

impl Descriptor {
    pub fn ip_socket(&self) -> Option<SocketId> {
        if let FileKind::IpSocket(socket) = self.kind { Some(socket) } else { None }
    }

    /// Returns the current status flags and access mode of the open file.
    pub fn flags(&self, tid: Tid) -> OFlags {
        let from_proc = || u32::from_str_radix(&fdinfo_field(tid.as_pid(), self.fd, "flags:")?, 8).ok();
        let flags = self.dup.as_ref().and_then(|dup| fcntl_getfl(dup).ok());
        flags.or_else(|| from_proc().map(OFlags::from_bits_retain)).unwrap_or(OFlags::RDWR)
    }
}

/// Returns the path by which the supervisor reaches the file of a tracee's fd, or its working directory.
pub fn fd_link(tid: Tid, fd: Fd) -> String {
    if fd == Fd::CWD { format!("/proc/{tid}/cwd") } else { format!("/proc/{tid}/fd/{fd}") }
}

/// Returns the open fds of a thread, in ascending order.
pub fn open_fds(tid: Tid) -> Vec<Fd> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok().map(Fd)).collect()
}
