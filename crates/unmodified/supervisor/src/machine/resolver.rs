//! Resolves a path for a thread or for the supervisor: chooses where the walk starts, and what covers the host's files.
//!
//! All of `/proc` and `/sys` is virtual, so a file there that has no emulation does not exist. In `/dev` and `/etc`
//! only some files are. Nothing is cached, because other nodes and the user can change a link at any time.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;

use crate::descriptors::{FileKind, fd_link};
use crate::ids::{Fd, Tid};
use crate::machine::path_walk::{LastLink, Overlay, ResolvedPath, StartDirectory, host_path_behind, walk};
use crate::machine::process_files::process_entry;
use crate::machine::system_files::system_entry;
use crate::machine::virtual_files::{Content, VirtualEntry, is_all_virtual, may_be_virtual};
use crate::namespaces::path_map::{NO_MOUNTS, PathMap};
use crate::state::Supervisor;

impl Supervisor {
    /// Resolves a path of a thread. Returns `None` if it is invalid, or begins in a directory without a path.
    pub fn resolve_path(
        &mut self,
        tid: Tid,
        dirfd: Fd,
        given: &[u8],
        last_link: LastLink,
    ) -> Result<Option<ResolvedPath>, Errno> {
        if given.is_empty() || given.len() >= libc::PATH_MAX as usize {
            return Ok(None);
        }
        let is_absolute = given.starts_with(b"/");
        if !is_absolute && let Some(directory) = self.virtual_directory(tid, dirfd) {
            let absolute = [directory.as_bytes(), b"/", given].concat();
            return self.resolve_path(tid, dirfd, &absolute, last_link)?.ok_or(Errno::NAMETOOLONG).map(Some);
        }
        let chroot = self.changed_root(tid).map(PathMap::of_chroot);
        let mut overlay = ThreadOverlay { supervisor: self, tid, chroot };
        let start = if is_absolute { Some(StartDirectory::default()) } else { overlay.start_at(dirfd) };
        let Some(start) = start else { return Ok(None) };
        let on_host = start.of_kernel.join(OsStr::from_bytes(given));
        let in_node: PathBuf = on_host.components().collect();
        let mounts = overlay.mounts();
        // A marked link at the end is never kept.
        let followed = if mounts.has_marked_links() { LastLink::Follow } else { last_link };
        let is_in_place = start.in_node == start.of_kernel && mounts.is_in_place(&in_node);
        if is_in_place && is_plain(&on_host, followed) {
            return Ok(Some(ResolvedPath { in_node, on_host, ..ResolvedPath::default() }));
        }
        walk(&mut overlay, &start, given, last_link).map(Some)
    }

    /// Resolves a path of the node, which may be relative to the master's working directory, through the emulated mounts.
    pub fn resolve_own_path(&self, path: &Path, last_link: LastLink) -> Option<ResolvedPath> {
        let mounts = &self.redirection.as_ref()?.paths;
        let of_kernel = std::env::current_dir().unwrap_or_default();
        let start = StartDirectory { in_node: mounts.in_node(&of_kernel), of_kernel };
        walk(&mut SupervisorOverlay(mounts), &start, path.as_os_str().as_bytes(), last_link).ok()
    }

    /// Returns the path of a directory fd or of the working directory, if that is virtual.
    pub fn virtual_directory(&self, tid: Tid, dirfd: Fd) -> Option<String> {
        if dirfd == Fd::CWD {
            return self.tasks.process_of(tid).virtual_cwd.clone();
        }
        match &self.descriptor(tid, dirfd).ok()?.kind {
            FileKind::Substitute(substitute) => substitute.file.directory_path(),
            _ => None,
        }
    }

    /// Returns the root directory of a thread that is in a `chroot`.
    pub fn changed_root(&self, tid: Tid) -> Option<PathBuf> {
        if !self.tasks.process_of(tid).has_called_chroot {
            return None;
        }
        fs::read_link(format!("/proc/{tid}/root")).ok().filter(|root| root != Path::new("/"))
    }
}

/// Returns whether an absolute path certainly has no virtual file and no symlink to follow. That is true of most, and
/// takes one syscall to find out, where a walk takes one for each component.
fn is_plain(path: &Path, last_link: LastLink) -> bool {
    if may_be_virtual(path) || path.iter().any(|name| name == "..") {
        return false;
    }
    // With `O_DIRECTORY`, other files yield no fd that would have to be closed.
    let mut flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    flags.set(OFlags::NOFOLLOW, last_link != LastLink::Follow);
    // A symlink causes `ELOOP`. On a host that lacks this syscall, all paths are walked.
    let opened = openat2(CWD, path, flags, Mode::empty(), ResolveFlags::NO_SYMLINKS);
    matches!(opened, Ok(_) | Err(Errno::NOENT | Errno::NOTDIR))
}

/// A thread sees the mounts and the virtual files.
struct ThreadOverlay<'a> {
    supervisor: &'a mut Supervisor,
    tid: Tid,
    chroot: Option<PathMap>,
}

impl ThreadOverlay<'_> {
    /// Returns where a path begins that is relative to a directory fd or to the working directory.
    fn start_at(&self, dirfd: Fd) -> Option<StartDirectory> {
        let of_kernel = host_path_behind(fd_link(self.tid, dirfd).as_ref())?;
        let in_node = self.mounts().in_node(&of_kernel);
        let entered = self.supervisor.tasks.process_of(self.tid).entered_directory.as_ref();
        let entered = entered.filter(|entered| **entered != in_node && self.mounts().on_host(entered) == of_kernel);
        Some(StartDirectory { in_node: entered.cloned().unwrap_or(in_node), of_kernel })
    }
}

impl Overlay for ThreadOverlay<'_> {
    fn mounts(&self) -> &PathMap {
        let emulated = self.supervisor.redirection.as_ref().map(|redirection| &redirection.paths);
        self.chroot.as_ref().or(emulated).unwrap_or(&NO_MOUNTS)
    }

    fn entry(&mut self, path: &Path, is_listed: bool) -> Result<Option<VirtualEntry>, Errno> {
        if !may_be_virtual(path) {
            return Ok(None);
        }
        let text = path.to_string_lossy();
        let relative = text.trim_start_matches('/');
        if !is_all_virtual(path) {
            let entry = system_entry(self.supervisor, self.tid, relative, false);
            return Ok(entry.filter(|entry| !matches!(entry, VirtualEntry::Virtual(Content::Directory(_)))));
        }
        let entry = match relative.split('/').collect::<Vec<_>>()[..] {
            ["proc", id, ref rest @ ..] if id.starts_with(|first: char| first.is_ascii_digit()) => {
                process_entry(self.supervisor, id, rest, is_listed)
            }
            _ => system_entry(self.supervisor, self.tid, relative, is_listed),
        };
        entry.ok_or(Errno::NOENT).map(Some)
    }

    fn open_directory(&self, link: &Path) -> Option<String> {
        self.supervisor.substitutes.find(&fs::metadata(link).ok()?)?.file.directory_path()
    }
}

/// The supervisor sees the mounts, and the kernel's `/proc`.
struct SupervisorOverlay<'a>(&'a PathMap);

impl Overlay for SupervisorOverlay<'_> {
    fn mounts(&self) -> &PathMap {
        self.0
    }

    fn entry(&mut self, path: &Path, _is_listed: bool) -> Result<Option<VirtualEntry>, Errno> {
        Ok((path.as_os_str() == "/proc").then(|| VirtualEntry::Host("/proc".to_owned())))
    }

    fn open_directory(&self, _link: &Path) -> Option<String> {
        None
    }
}
