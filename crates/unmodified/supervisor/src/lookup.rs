//! Fills the descriptor table: asks the kernel what an fd refers to.

use std::cell::{Cell, OnceCell, RefCell};
use std::fs::{self, File, Metadata};
use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::rc::Rc;

use nix::libc;
use rustix::fs::fstatfs;
use rustix::io::Errno;
use rustix::net::sockopt::socket_cookie;
use splitbrain_disk::HostInode;

use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::disk::descriptor_state::DescriptorOnDisk;
use crate::ids::{Fd, Tid};
use crate::state::Supervisor;
use crate::wait::Channel;

/// The major device number of `/dev/null`, `/dev/zero` and their kin.
const MEMORY_DEVICES: u32 = 1;

/// The size that every POSIX message queue has, and the type of its file system.
const QUEUE_BYTES: u64 = 80;
const MQUEUE_MAGIC: i64 = 0x1980_0202;

impl Supervisor {
    /// Looks up an fd of a thread. Fails with `EBADF` if it is not open.
    pub fn descriptor(&self, tid: Tid, fd: Fd) -> Result<Rc<Descriptor>, Errno> {
        let table = &self.tasks.process_of(tid).descriptors;
        if let Some(known) = table.get(fd) {
            return Ok(known);
        }
        let descriptor = Rc::new(self.examine(tid, fd)?);
        table.insert(Rc::clone(&descriptor));
        Ok(descriptor)
    }

    /// Asks the kernel about an fd, without entering it into the table.
    pub fn examine(&self, tid: Tid, fd: Fd) -> Result<Descriptor, Errno> {
        let (metadata, dup) = self.status_and_dup(tid, fd)?;
        let kind = metadata.as_ref().map_or(FileKind::Unknown, |file| self.kind_of(tid, fd, file, dup.as_ref()));
        let dup = if kind.can_block() { dup.map(OwnedFd::from).map(Rc::new) } else { None };
        let inode = metadata.as_ref().map(HostInode::of).unwrap_or_default();
        Ok(self.new_descriptor(fd, kind, inode, dup))
    }

    /// Enters a new fd that cannot block into the table, which saves its first lookup.
    pub fn note_descriptor(&self, tid: Tid, fd: Fd, kind: FileKind, inode: HostInode) {
        self.tasks.process_of(tid).descriptors.insert(Rc::new(self.new_descriptor(fd, kind, inode, None)));
    }

    /// Enters an fd with this status into the table, if it is certain to be a regular file.
    pub fn note_if_regular(&self, tid: Tid, fd: Fd, file: &Metadata) {
        let is_regular = file.is_file() && file.size() != QUEUE_BYTES && self.substitutes.find(file).is_none();
        if is_regular && self.tasks.process_of(tid).descriptors.get(fd).is_none() {
            self.note_descriptor(tid, fd, FileKind::Regular, HostInode::of(file));
        }
    }

    /// Notes that the kernel closes some fds of a thread.
    pub fn note_closed(&mut self, tid: Tid, closed: RangeInclusive<Fd>) {
        self.tasks.process_of(tid).descriptors.forget(closed);
        self.has_closed_fds = self.network.is_some();
        self.tasks.waiters.notify(&Channel::FileSystem);
    }

    fn new_descriptor(&self, fd: Fd, kind: FileKind, inode: HostInode, dup: Option<Rc<OwnedFd>>) -> Descriptor {
        Descriptor {
            id: self.poller.next_id(),
            fd,
            inode,
            dup,
            kind,
            registration: Cell::new(None),
            eventfd_id: OnceCell::new(),
            epoll_id: OnceCell::new(),
            listing: RefCell::new(None),
            on_disk: DescriptorOnDisk::default(),
            is_path_only: OnceCell::new(),
        }
    }

    /// Without `pidfd_getfd`, only the files that may block are duplicated.
    fn status_and_dup(&self, tid: Tid, fd: Fd) -> Result<(Option<Metadata>, Option<File>), Errno> {
        let is_stored = |file: &Metadata| file.is_dir() || file.is_file() && file.size() != QUEUE_BYTES;
        match self.tasks.process_of(tid).getfd(fd).map(File::from) {
            Ok(dup) => return Ok((dup.metadata().ok(), Some(dup))),
            Err(_) if fd.0 < 0 => return Err(Errno::BADF),
            Err(_) => {}
        }
        match fs::metadata(fd_link(tid, fd)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Err(Errno::BADF),
            Ok(file) if is_stored(&file) => Ok((Some(file), None)),
            Ok(file) => Ok((Some(file), self.dup_fd(tid, fd).map(File::from))),
            Err(_) => Ok((None, None)),
        }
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
            kind if kind.is_socket() => {
                let cookie = dup.and_then(|dup| socket_cookie(dup).ok());
                let socket = self.network.as_ref().zip(cookie).and_then(|(it, cookie)| it.socket_with_cookie(cookie));
                socket.map_or(FileKind::Socket { cookie }, FileKind::IpSocket)
            }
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
