//! Lets the node's log and the output of its commands only grow, as a terminal or a pipe would.
//!
//! They are regular files, so that a writer never blocks. A program reaches them through its fds, and by paths such as
//! `/dev/stderr`. Whatever it asks for, each write goes to the end, and nothing else changes the content.
//!
//! The log has `O_APPEND`, because not every write to it causes a stop. The output of a command does not, because
//! `sendfile` and `splice` refuse such a file.

pub mod state;

use std::{fs, io};

use nix::libc;
use splitbrain_disk::HostInode;

use crate::captured_output::state::STREAMS;
use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::ids::Tid;
use crate::registers::{Registers, failure};
use crate::state::Supervisor;

impl Supervisor {
    /// Executes an `F_SETFL` on the log with `O_APPEND` added, in a stop that does not count.
    pub fn keep_log_appending(&self, tid: Tid, syscall: &Registers) -> io::Result<()> {
        let Some(corrected) = self.with_append_kept(tid, syscall) else { return Ok(()) };
        let result = self.inject(tid).and_then(|mut thread| thread.syscall(libc::SYS_fcntl, &corrected.args()));
        Ok(syscall.returning(result.map_or_else(failure, u64::cast_signed)).store(tid)?)
    }

    /// Returns other registers for a syscall that would clear `O_APPEND` on the log.
    pub fn with_append_kept(&self, tid: Tid, syscall: &Registers) -> Option<Registers> {
        let [_, command, flags, ..] = syscall.args();
        let append = libc::O_APPEND as u64;
        if syscall.number() != libc::SYS_fcntl || command as i32 != libc::F_SETFL || flags & append != 0 {
            return None;
        }
        let is_log = match fs::metadata(fd_link(tid, syscall.fd())) {
            Ok(file) => self.captured_output.log == Some(HostInode::of(&file)),
            Err(_) => STREAMS.contains(&syscall.fd()) && self.tasks.process_of(tid).command.is_none(),
        };
        is_log.then(|| syscall.with_arg(2, flags | append))
    }

    /// Moves the position of an fd to the end before a write, if it is the output of a command.
    pub fn seek_to_end_of_output(&self, tid: Tid, file: &Descriptor) {
        let may_be_elsewhere = if matches!(file.kind, FileKind::Unknown) {
            STREAMS.contains(&file.fd) && self.tasks.process_of(tid).command.is_some()
        } else {
            self.captured_output.of_commands.contains(&file.inode)
                && self.open_file(tid, file).is_none_or(|open| open.position != open.metadata.len())
        };
        if may_be_elsewhere && let Ok(mut thread) = self.inject(tid) {
            // This fails only for a hidden file that is a pipe.
            let _ = thread.syscall(libc::SYS_lseek, &[file.fd.0 as u64, 0, libc::SEEK_END as u64]);
        }
    }

    /// Returns the offset at which a positioned write must take place, if the fd is captured output.
    pub fn end_of_output(&self, tid: Tid, file: &Descriptor) -> Option<u64> {
        if !self.captured_output.contains(file.inode) {
            return None;
        }
        fs::metadata(fd_link(tid, file.fd)).ok().map(|file| file.len())
    }
}
