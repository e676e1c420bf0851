//! The descriptor table: what each fd of a process refers to.
//!
//! The kernel owns the fds, and this table caches what the supervisor has found out about them. An
//! entry is made at the first lookup, by asking the kernel, and dropped when the fd is closed or
//! replaced. Emulated state belongs to the open file (a socket's cookie, a substitute's inode), never
//! to the number. So an fd from `dup`, `fork`, `execve` or `SCM_RIGHTS` needs no bookkeeping.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl, fstatfs};
use rustix::io::Errno;
use rustix::net::sockopt::socket_cookie;

use crate::ids::{Fd, Tid};
use crate::machine::inodes::InodeKey;
use crate::machine::substitutes::Substitute;
use crate::process::fdinfo_field;
use crate::readiness::Registration;
use crate::state::Supervisor;
use crate::syscalls::directories::Listing;

/// The major device number of `/dev/null`, `/dev/zero` and their kin.
const MEMORY_DEVICES: u32 = 1;

/// The size that every POSIX message queue has, and the type of its file system.
const QUEUE_BYTES: u64 = 80;
const MQUEUE_MAGIC: i64 = 0x1980_0202;

/// The known fds of a process.
#[derive(Default)]
pub struct DescriptorTable(RefCell<BTreeMap<Fd, Rc<Descriptor>>>);

/// Identifies an entry of a table. No id is used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DescriptorId(pub u64);

/// An open fd of a process.
pub struct Descriptor {
    pub id: DescriptorId,
    pub fd: Fd,
    pub kind: FileKind,
    pub inode: InodeKey,
    /// The supervisor's duplicate of a file that can block. `None` for other files, and if the kernel
    /// denies `pidfd_getfd`, as it does in Docker by default.
    pub dup: Option<Rc<OwnedFd>>,
    /// Its entry in the supervisor's epoll instance, once a thread has waited for it.
    pub registration: Cell<Option<Registration>>,
    /// The entries of a directory that is being read.
    pub listing: RefCell<Option<Listing>>,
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
    /// The cookie is `SO_COOKIE`, which all duplicates share. It is unknown without a duplicate.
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
    /// Drops the entries of fds that the kernel is about to close. A duplicate would keep the file open.
    pub fn forget(&self, fds: RangeInclusive<Fd>) {
        let mut entries = self.0.borrow_mut();
        let closed: Vec<_> = entries.range(fds).map(|(fd, _)| *fd).collect();
        closed.iter().for_each(|fd| drop(entries.remove(fd)));
    }

    pub fn entries(&self) -> Vec<Rc<Descriptor>> {
        self.0.borrow().values().cloned().collect()
    }
}

impl FileKind {
    /// Returns whether a read or a write may have to wait.
    pub fn can_block(&self) -> bool {
        !matches!(self, Self::Regular | Self::Directory | Self::Substitute(_) | Self::MemoryDevice)
    }
}

impl Descriptor {
    /// Returns the current status flags and access mode of the open file.
    pub fn flags(&self, tid: Tid) -> OFlags {
        let from_proc = || u32::from_str_radix(&fdinfo_field(tid.as_pid(), self.fd, "flags:")?, 8).ok();
        let flags = self.dup.as_ref().and_then(|dup| fcntl_getfl(dup).ok());
        flags.or_else(|| from_proc().map(OFlags::from_bits_retain)).unwrap_or(OFlags::RDWR)
    }
}

impl Supervisor {
    /// Looks up an fd of a thread. Fails with `EBADF` if it is not open.
    pub fn descriptor(&self, tid: Tid, fd: Fd) -> Result<Rc<Descriptor>, Errno> {
        let table = &self.tasks.process_of(tid).descriptors;
        if let Some(known) = table.0.borrow().get(&fd) {
            return Ok(Rc::clone(known));
        }
        let descriptor = Rc::new(self.examine(tid, fd)?);
        table.0.borrow_mut().insert(fd, Rc::clone(&descriptor));
        Ok(descriptor)
    }

    fn examine(&self, tid: Tid, fd: Fd) -> Result<Descriptor, Errno> {
        let dup = self.tasks.process_of(tid).dup_fd(fd).map(File::from);
        let metadata = match dup.as_ref().map_or_else(|| fs::metadata(fd_link(tid, fd)), File::metadata) {
            Err(error) if error.kind() == ErrorKind::NotFound || fd.0 < 0 => return Err(Errno::BADF),
            metadata => metadata.ok(),
        };
        let kind = metadata.as_ref().map_or(FileKind::Unknown, |file| self.kind_of(tid, fd, file, dup.as_ref()));
        let dup = dup.map(OwnedFd::from).or_else(|| self.streams.dup_if_stdin(metadata.as_ref()?));
        Ok(Descriptor {
            id: self.poller.next_id(),
            fd,
            inode: metadata.as_ref().map(InodeKey::of).unwrap_or_default(),
            dup: dup.filter(|_| kind.can_block()).map(Rc::new),
            kind,
            registration: Cell::new(None),
            listing: RefCell::new(None),
        })
    }

    fn kind_of(&self, tid: Tid, fd: Fd, file: &Metadata, dup: Option<&File>) -> FileKind {
        let is_queue = || {
            file.size() == QUEUE_BYTES && dup.is_some_and(|dup| fstatfs(dup).is_ok_and(|it| it.f_type == MQUEUE_MAGIC))
        };
        match file.file_type() {
            kind if kind.is_file() && is_queue() => FileKind::Notifier,
            kind if kind.is_file() => self.substitutes.find(file).map_or(FileKind::Regular, FileKind::Substitute),
            kind if kind.is_dir() => FileKind::Directory,
            kind if kind.is_fifo() => FileKind::Pipe,
            kind if kind.is_socket() => FileKind::Socket { cookie: dup.and_then(|dup| socket_cookie(dup).ok()) },
            kind if kind.is_char_device() && libc::major(file.rdev()) == MEMORY_DEVICES => FileKind::MemoryDevice,
            kind if kind.is_char_device() || kind.is_block_device() => FileKind::Device,
            _ => match fs::read_link(fd_link(tid, fd)).unwrap_or_default().to_str() {
                Some("anon_inode:[eventpoll]") => FileKind::Epoll,
                Some("anon_inode:[signalfd]") => FileKind::Signalfd,
                _ => FileKind::Notifier,
            },
        }
    }
}

/// Returns the path by which the supervisor reaches the file of a tracee's fd.
pub fn fd_link(tid: Tid, fd: Fd) -> String {
    format!("/proc/{tid}/fd/{fd}")
}

/// Returns the open fds of a thread, in ascending order.
pub fn open_fds(tid: Tid) -> Vec<Fd> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok().map(Fd)).collect()
}
