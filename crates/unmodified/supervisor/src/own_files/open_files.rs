//! Follows the originals that processes have open: keeps a change through an fd, such as `fchmod`, away from them, and
//! tracks their paths in the node.

use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use splitbrain_disk::HostInode;

use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
use crate::machine::path_walk::{LastLink, ResolvedPath};
use crate::machine::paths::HostPath;
use crate::own_files::path_uses::{is_copyable, may_change};
use crate::own_files::state::PathUse;
use crate::state::Supervisor;

impl Supervisor {
    /// Moves an fd from a file of the host to the node's own copy, before a syscall uses it in this way.
    pub fn prepare_use_of_fd(&mut self, tid: Tid, fd: Fd, usage: PathUse) -> Result<(), Errno> {
        if self.own_files.is_none() {
            return Ok(());
        }
        let link = fd_link(tid, fd);
        let Some(original) = self.original_behind(link.as_ref(), usage) else { return Ok(()) };
        let in_node = self.path_in_node(original);
        let refusal = match usage {
            PathUse::Pin => Ok(()),
            PathUse::Link => Err(Errno::XDEV),
            _ => Err(Errno::ROFS),
        };
        let Some(mut path) = self.resolve_own_path(&in_node, LastLink::Keep) else { return refusal };
        // The node may have removed or replaced the file since it has opened it.
        if fd == Fd::CWD || self.changed_root(tid).is_some() || !self.is_same_in_node(link.as_ref(), &path.on_host) {
            return refusal;
        }
        self.prepare_resolved(&mut path, usage)?;
        if self.is_of_host(&path.on_host) { refusal } else { self.reopen(tid, fd, &path.on_host) }
    }

    /// Returns the node's path for one such as `/proc/self/fd/3`, if this use would change an original through it.
    pub(super) fn follow_to_original(
        &mut self,
        link: &ResolvedPath,
        usage: PathUse,
    ) -> Result<Option<ResolvedPath>, Errno> {
        let original = may_change(usage).then(|| self.original_behind(&link.on_host, usage)).flatten();
        let Some(original) = original else { return Ok(None) };
        let in_node = self.redirection().paths.in_node(&original);
        let on_host = self.path_on_host(&in_node, LastLink::Keep);
        // The node may have removed or replaced the file since it has opened it.
        if !self.is_same_in_node(&link.on_host, &on_host) {
            return Err(Errno::ROFS);
        }
        Ok(Some(ResolvedPath { in_node, on_host, is_redirected: true, ..ResolvedPath::default() }))
    }

    /// Returns the path of the file behind a link of `/proc`, if it is a file of the host that this use could change.
    fn original_behind(&self, link: &Path, usage: PathUse) -> Option<PathBuf> {
        let real = fs::read_link(link).ok().filter(|real| real.is_absolute())?;
        let file = link.metadata().ok()?;
        // A FIFO or a socket has only attributes to change. Programs set those of their terminal and of `/dev/null`.
        let is_affected = is_copyable(&file) || (usage == PathUse::Modify && !file.file_type().is_char_device());
        (is_affected && file.nlink() > 0 && self.is_of_host(&real)).then_some(real)
    }

    /// Lets the open originals at or below a directory follow its rename.
    pub fn note_renamed_directory(&mut self, from: &HostPath, to: &HostPath, is_exchange: bool) {
        if let (Some(redirection), Some(from), Some(to)) = (&mut self.redirection, from.resolved(), to.resolved()) {
            redirection.paths.note_renamed(&from.in_node, &to.in_node, is_exchange);
        }
    }

    /// Notes that an entry is gone. If it was a directory of the host, its open original is marked as the kernel would.
    pub fn note_removed_directory(&mut self, path: &HostPath, file: &Metadata) {
        if file.is_dir()
            && !self.inodes.was_created(HostInode::of(file))
            && let (Some(redirection), Some(path)) = (&mut self.redirection, path.resolved())
        {
            let mut removed = path.in_node.clone();
            removed.as_mut_os_string().push(" (deleted)");
            redirection.paths.note_renamed(&path.in_node, &removed, false);
        }
    }

    fn is_same_in_node(&mut self, open: &Path, entry: &Path) -> bool {
        let name = || entry.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (Ok(open), Ok(entry)) = (open.metadata(), entry.symlink_metadata()) else { return false };
        self.inodes.number_of(&open, name) == self.inodes.number_of(&entry, name)
    }

    /// Makes an fd refer to the file at a path, with the same flags and offset.
    fn reopen(&mut self, tid: Tid, fd: Fd, path: &Path) -> Result<(), Errno> {
        let path = self.scratch_string(tid, path.as_os_str().as_bytes());
        let mut thread = self.inject(tid)?;
        let flags = thread.syscall(libc::SYS_fcntl, &[fd.to_arg(), libc::F_GETFL as u64])?;
        let closes_on_exec = thread.syscall(libc::SYS_fcntl, &[fd.to_arg(), libc::F_GETFD as u64])? != 0;
        let copy = thread.syscall(libc::SYS_openat, &[libc::AT_FDCWD as u64, path, flags])?;
        // An fd with `O_PATH` has no offset.
        if let Ok(offset) = thread.syscall(libc::SYS_lseek, &[fd.to_arg(), 0, libc::SEEK_CUR as u64]) {
            thread.syscall(libc::SYS_lseek, &[copy, offset, libc::SEEK_SET as u64])?;
        }
        let cloexec = if closes_on_exec { OFlags::CLOEXEC } else { OFlags::empty() };
        thread.syscall(libc::SYS_dup3, &[copy, fd.to_arg(), cloexec.bits().into()])?;
        thread.syscall(libc::SYS_close, &[copy])?;
        drop(thread);
        self.note_closed(tid, fd..=fd);
        Ok(())
    }
}
