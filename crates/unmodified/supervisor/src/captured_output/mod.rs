//! Lets the node's log and the output of its commands only grow, as a terminal or a pipe would.
//!
//! They are regular files, so that a writer never blocks. A program reaches them through its fds, and by paths such as
//! `/dev/stderr`. Whatever it asks for, each write goes to the end, and nothing else changes the content.
//!
//! The log has `O_APPEND`, because not every write to it causes a stop. The output of a command does not, because
//! `sendfile` and `splice` refuse such a file.

pub mod state;

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use nix::libc;
use splitbrain_disk::HostInode;

use crate::arch::Stat;
use crate::arguments::FcntlArgs;
use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::ids::{Fd, Tid};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;

struct InodeAndLength {
    inode: HostInode,
    length: u64,
}

impl Supervisor {
    /// Executes an `F_SETFL` on the log with `O_APPEND` added, in a stop that does not count.
    pub fn keep_log_appending(&self, tid: Tid, syscall: &Registers) -> io::Result<()> {
        let Some(corrected) = self.with_append_kept(tid, syscall) else { return Ok(()) };
        let result = self.inject(tid).and_then(|mut thread| thread.syscall(libc::SYS_fcntl, &corrected.args()));
        Ok(syscall.returning(result.map_or_else(failure, u64::cast_signed)).store(tid)?)
    }

    /// Returns other registers for a syscall that would clear `O_APPEND` on the log.
    pub fn with_append_kept(&self, tid: Tid, syscall: &Registers) -> Option<Registers> {
        let FcntlArgs { command, arg: flags, .. } = syscall.decode();
        let append = libc::O_APPEND as u64;
        if syscall.number() != libc::SYS_fcntl || command != libc::F_SETFL || flags & append != 0 {
            return None;
        }
        let is_log =
            self.status_of_fd(tid, syscall.fd()).is_some_and(|file| self.captured_output.log == Some(file.inode));
        is_log.then(|| syscall.with_arg(2, flags | append))
    }

    /// Moves the position of an fd to the end before a write, if it is the output of a command.
    pub fn seek_to_end_of_output(&self, tid: Tid, file: &Descriptor) {
        let may_be_elsewhere = if matches!(file.kind, FileKind::Unknown) {
            self.tasks.process_of(tid).command.is_some() && self.is_output(tid, file)
        } else {
            self.captured_output.of_commands.contains(&file.inode)
                && self.open_file(tid, file).is_none_or(|open| open.position != open.metadata.len())
        };
        if may_be_elsewhere && let Ok(mut thread) = self.inject(tid) {
            // This cannot fail for a regular file.
            let _ = thread.syscall(libc::SYS_lseek, &[file.fd.0 as u64, 0, libc::SEEK_END as u64]);
        }
    }

    /// Returns the offset at which a positioned write must take place, if the fd is captured output.
    pub fn end_of_output(&self, tid: Tid, file: &Descriptor) -> Option<u64> {
        if !self.is_output(tid, file) {
            return None;
        }
        self.status_of_fd(tid, file.fd).map(|file| file.length)
    }

    /// Returns whether an fd is captured output.
    pub fn is_output(&self, tid: Tid, file: &Descriptor) -> bool {
        if matches!(file.kind, FileKind::Unknown) {
            return self.is_hidden_output(tid, file.fd);
        }
        self.captured_output.contains(file.inode)
    }

    /// Returns whether a resolved path of a thread leads to captured output.
    pub fn is_output_at(&self, tid: Tid, path: &Path) -> bool {
        match fs::metadata(path) {
            Ok(file) => self.captured_output.contains(HostInode::of(&file)),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                fd_named_by(path).is_some_and(|fd| self.is_hidden_output(tid, fd))
            }
            // The program's own syscall reports a path that leads nowhere.
            Err(_) => false,
        }
    }

    fn is_hidden_output(&self, tid: Tid, fd: Fd) -> bool {
        self.status_of_fd(tid, fd).is_some_and(|file| self.captured_output.contains(file.inode))
    }

    fn status_of_fd(&self, tid: Tid, fd: Fd) -> Option<InodeAndLength> {
        match fs::metadata(fd_link(tid, fd)) {
            Ok(file) => Some(InodeAndLength { inode: HostInode::of(&file), length: file.len() }),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => self.status_of_hidden_fd(tid, fd),
            // The fd is not open, or the thread has died.
            Err(_) => None,
        }
    }

    /// A process that is not dumpable hides its files from the supervisor, so its own thread must examine them.
    fn status_of_hidden_fd(&self, tid: Tid, fd: Fd) -> Option<InodeAndLength> {
        let memory = &self.tasks.process_of(tid).memory;
        let scratch = self.scratch(tid);
        let overwritten = memory.peek_bytes(scratch, size_of::<Stat>());
        // This fails if the fd is not open, or the thread has died.
        self.inject(tid).ok()?.syscall(libc::SYS_fstat, &[fd.0 as u64, scratch]).ok()?;
        let status = memory.peek::<Stat>(scratch);
        memory.poke_bytes(scratch, &overwritten);
        let Stat { st_dev, st_ino, st_size, .. } = status?;
        Some(InodeAndLength { inode: HostInode { device: st_dev, inode: st_ino }, length: st_size })
    }
}

/// Returns the fd in a path such as `/proc/7/fd/1`.
fn fd_named_by(path: &Path) -> Option<Fd> {
    if !path.starts_with("/proc") || !path.parent()?.ends_with("fd") {
        return None;
    }
    path.file_name()?.to_str()?.parse().ok().map(Fd)
}
