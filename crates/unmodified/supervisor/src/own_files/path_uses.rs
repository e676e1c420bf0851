//! Decides what must happen before a syscall uses a path: nothing, an unfolding, a copy, or a refusal.

use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use nix::libc;
use rustix::fs::{Access, OFlags, access};
use rustix::io::Errno;
use splitbrain_container::{FOLDER_OF_NODES, UseKind};
use splitbrain_core::base::NodeName;

use crate::action::errno_of;
use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
use crate::machine::path_walk::{LastLink, ResolvedPath};
use crate::machine::paths::HostPath;
use crate::namespaces::path_map::MountRole;
use crate::own_files::state::PathUse;
use crate::own_files::unfolding::{CopiedContent, copy_all_below, make_own, remove_dangling_link};
use crate::state::Supervisor;

/// What a use needs, given the file that is at its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Nothing,
    /// The file must have only this path in the node.
    Identity,
    /// The directory of the entry must be the node's own.
    OwnDirectory,
    /// So must the file itself.
    OwnFile(CopiedContent),
}

impl Supervisor {
    /// Resolves a path of a thread to the file that its syscall may use, or fails as that syscall must.
    pub fn resolve_for(
        &mut self,
        usage: PathUse,
        tid: Tid,
        dirfd: Fd,
        given: &[u8],
        last_link: LastLink,
    ) -> Result<Option<ResolvedPath>, Errno> {
        self.link_new_shared_files().map_err(errno_of)?;
        let resolved = self.resolve_path(tid, dirfd, given, last_link)?;
        if self.own_files.is_none() {
            return Ok(resolved);
        }
        let Some(mut path) = resolved else { return self.check_unresolved(usage, tid, dirfd, given).map(|()| None) };
        if path.content.is_some() {
            return Ok(Some(path));
        }
        if self.changed_root(tid).is_some() {
            self.check_use_in_chroot(&path, usage)?;
            self.check_start_outside_chroot(usage, tid, dirfd, given)?;
            return Ok(Some(path));
        }
        if path.is_of_kernel {
            let Some(original) = self.follow_to_original(&path, usage)? else { return Ok(Some(path)) };
            path = original;
        }
        self.prepare_resolved(&mut path, usage)?;
        Ok(Some(path))
    }

    /// Refuses a change at a valid path whose directory the supervisor may not inspect. It could be the host's.
    fn check_unresolved(&self, usage: PathUse, tid: Tid, dirfd: Fd, given: &[u8]) -> Result<(), Errno> {
        let is_valid = !given.is_empty() && given.len() < libc::PATH_MAX as usize;
        if !is_valid || !may_change(usage) {
            return Ok(());
        }
        match fs::read_link(fd_link(tid, dirfd)).map_err(errno_of) {
            // The kernel reports an fd that is no directory.
            Ok(_) | Err(Errno::NOENT) => Ok(()),
            Err(_) => Err(Errno::ROFS),
        }
    }

    /// Makes the file at a path ready for a use. The path ends outside of `/proc`.
    pub fn prepare_resolved(&mut self, path: &mut ResolvedPath, usage: PathUse) -> Result<(), Errno> {
        let Some(paths) = self.redirection.as_ref().filter(|_| self.own_files.is_some()).map(|it| &it.paths) else {
            return Ok(());
        };
        let mount = paths.mount_of(&path.in_node).map(|(_, mount)| &mount.role);
        let is_shared = mount == Some(&MountRole::Shared) || self.is_beside_data(&path.in_node);
        let is_in_tree = matches!(mount, Some(MountRole::Tree { .. }));
        let own = paths.own_path(&path.in_node).filter(|_| !self.is_beside_nodes(&path.in_node));
        let Some(own) = own else { return self.refuse_changes(path, usage) };
        let is_hidden = paths.hides(&path.in_node);
        // A client shares the project, and so can miss what a server has written there.
        if is_in_tree || is_shared {
            self.note_use(UseKind::Looked, &path.in_node);
        }
        if is_hidden && creates(usage) {
            make_own(self, path.in_node.parent().unwrap_or(&path.in_node), CopiedContent::All).map_err(errno_of)?;
        }
        if path.on_host.starts_with(&own) {
            if is_shared {
                self.note_if_changed(path, usage, UseKind::ChangedShared);
            } else if is_in_tree {
                self.note_if_changed(path, usage, UseKind::ChangedOwn);
            }
            return Ok(());
        }
        // The host's `/tmp` and `/dev/shm` are never shown as they are, because their entries come and go.
        let is_temporary = self.redirection().paths.is_temporary_directory(&path.in_node);
        match need_of(usage, path)? {
            Need::Nothing | Need::Identity if is_temporary => self.redirect_to_copy(path, &own),
            Need::Identity if self.redirection().paths.in_node(&path.on_host) != path.in_node => {
                self.keep_identity(path, &own)
            }
            Need::Nothing | Need::Identity => Ok(()),
            Need::OwnFile(_) if usage == PathUse::Pin => self.redirect_to_copy(path, &own),
            need @ (Need::OwnDirectory | Need::OwnFile(_)) => {
                self.prepare_change(path, &own, need, usage)?;
                if is_in_tree {
                    self.note_change(path, usage, UseKind::ChangedOwn);
                }
                Ok(())
            }
        }
    }

    /// Returns whether every change of the file at a path is refused.
    pub fn is_read_only(&self, tid: Tid, path: &HostPath) -> bool {
        let Some(path) = path.resolved() else { return false };
        self.own_files.is_some()
            && self.changed_root(tid).is_none()
            && !path.is_of_kernel
            && self.redirection().paths.own_path(&path.in_node).is_none()
            && path.on_host.metadata().is_ok_and(|file| is_copyable(&file))
    }

    /// Copies a directory that is about to become the root of a process. No link leads out of that.
    pub fn prepare_chroot(&mut self, path: &ResolvedPath) -> Result<(), Errno> {
        if self.own_files.is_none() || path.in_node.parent().is_none() {
            return Ok(());
        }
        copy_all_below(self, &path.in_node).map_err(errno_of)
    }

    /// Returns the part of a path that is in the directory of all nodes.
    fn in_nodes<'a>(&self, path: &'a Path) -> Option<&'a Path> {
        let files = self.own_files.as_ref()?;
        path.strip_prefix(FOLDER_OF_NODES).or(path.strip_prefix(&files.config.nodes)).ok()
    }

    /// Returns whether a path is in the directory of a node, but not in its data directory, as `{data}.old` is.
    fn is_beside_data(&self, path: &Path) -> bool {
        self.in_nodes(path).is_some_and(|inside| inside.iter().nth(1).is_none_or(|it| it != "files" && it != "data"))
    }

    /// Returns whether a path is next to the directories of the nodes, where they could exchange files.
    fn is_beside_nodes(&self, path: &Path) -> bool {
        let first = self.in_nodes(path).and_then(|inside| inside.iter().next());
        first.is_some_and(|name| name.to_string_lossy().parse::<NodeName>().is_err())
    }

    fn refuse_changes(&mut self, path: &ResolvedPath, usage: PathUse) -> Result<(), Errno> {
        // A link fails for another reason: it would cross mounts.
        if !may_change(usage) || usage == PathUse::Link {
            return Ok(());
        }
        if matches!(need_of(usage, path)?, Need::Nothing | Need::Identity) {
            return Ok(());
        }
        self.note_use(UseKind::Refused, &path.in_node);
        Err(Errno::ROFS)
    }

    /// In a `chroot` no path is redirected, so a change works only where the file is the node's own already.
    fn check_use_in_chroot(&mut self, path: &ResolvedPath, usage: PathUse) -> Result<(), Errno> {
        if path.is_of_kernel || !self.is_of_host(&path.on_host) { Ok(()) } else { self.refuse_changes(path, usage) }
    }

    /// A working directory or a directory fd can stay outside a `chroot`, where the walk does not know the paths.
    fn check_start_outside_chroot(&self, usage: PathUse, tid: Tid, dirfd: Fd, given: &[u8]) -> Result<(), Errno> {
        if !may_change(usage) || given.starts_with(b"/") {
            return Ok(());
        }
        let start = fs::read_link(fd_link(tid, dirfd)).map_err(errno_of)?;
        if self.changed_root(tid).is_some_and(|root| start.starts_with(root)) {
            return Ok(());
        }
        let path = start.join(OsStr::from_bytes(given));
        let directory = path.parent().and_then(|directory| directory.canonicalize().ok());
        let is_of_host = directory.into_iter().chain(path.canonicalize()).any(|real| self.is_of_host(&real));
        if is_of_host { Err(Errno::ROFS) } else { Ok(()) }
    }

    /// Returns whether a path that the kernel has reported is the host's, and not shared.
    pub(super) fn is_of_host(&self, real: &Path) -> bool {
        let paths = &self.redirection().paths;
        paths.own_path(&paths.in_node(real)).is_none_or(|own| !real.starts_with(own))
    }

    /// Makes sure that the path which the kernel reports for a file leads back to this path of the node.
    fn keep_identity(&mut self, path: &mut ResolvedPath, own: &Path) -> Result<(), Errno> {
        if path.on_host.is_dir() {
            return self.redirect_to_copy(path, own);
        }
        self.redirection_mut().paths.prefer(path);
        Ok(())
    }

    fn redirect_to_copy(&mut self, path: &mut ResolvedPath, own: &Path) -> Result<(), Errno> {
        make_own(self, &path.in_node, CopiedContent::All).map_err(errno_of)?;
        path.redirect_to(own);
        Ok(())
    }

    fn prepare_change(&mut self, path: &mut ResolvedPath, own: &Path, need: Need, usage: PathUse) -> Result<(), Errno> {
        if let Need::OwnFile(content) = need {
            // A crash must be able to undo the truncation of a file in `{copy}`.
            let content = if self.disk.is_some() { CopiedContent::All } else { content };
            make_own(self, &path.in_node, content).map_err(errno_of)?;
            let is_special = path.on_host.symlink_metadata().is_ok_and(|file| !is_copyable(&file));
            if is_special && usage == PathUse::Modify {
                return self.refuse_changes(path, usage);
            }
        } else {
            make_own(self, path.in_node.parent().unwrap_or(&path.in_node), CopiedContent::All).map_err(errno_of)?;
            remove_dangling_link(own);
        }
        path.redirect_to(own);
        Ok(())
    }

    fn note_if_changed(&mut self, path: &ResolvedPath, usage: PathUse, kind: UseKind) {
        if may_change(usage) && matches!(need_of(usage, path), Ok(Need::OwnDirectory | Need::OwnFile(_))) {
            self.note_change(path, usage, kind);
        }
    }

    fn note_change(&mut self, path: &ResolvedPath, usage: PathUse, kind: UseKind) {
        let is_unnamed = matches!(usage, PathUse::Open(flags) if flags.contains(OFlags::TMPFILE));
        if !is_unnamed {
            // A shared path is the same for all nodes, and an alias may not be.
            self.note_use(kind, if kind == UseKind::ChangedShared { path.entry() } else { &path.in_node });
        }
    }

    fn note_use(&mut self, kind: UseKind, path: &Path) {
        if let Some(files) = &mut self.own_files {
            files.uses.note(kind, path);
        }
    }
}

/// Returns whether a use can change anything, whatever file is at its path.
pub(super) fn may_change(usage: PathUse) -> bool {
    match usage {
        PathUse::Look | PathUse::Hold | PathUse::Pin => false,
        PathUse::Open(flags) => {
            !flags.contains(OFlags::PATH) && flags.intersects(OFlags::ACCMODE | OFlags::CREATE | OFlags::TRUNC)
        }
        PathUse::Create | PathUse::Replace | PathUse::Remove | PathUse::Move | PathUse::Link | PathUse::Modify => true,
    }
}

/// Fails as the kernel would if the file is missing or exists. The kernel must not decide that about a file of the
/// host, which may come or go in between.
fn need_of(usage: PathUse, path: &ResolvedPath) -> Result<Need, Errno> {
    match usage {
        PathUse::Look => return Ok(Need::Nothing),
        PathUse::Hold | PathUse::Open(_) if !may_change(usage) => return Ok(Need::Identity),
        _ => {}
    }
    let file = match path.entry().symlink_metadata().map_err(errno_of) {
        Ok(file) => file,
        Err(Errno::NOENT) if creates(usage) && path.on_host.parent().is_some_and(Path::is_dir) => {
            return Ok(Need::OwnDirectory);
        }
        Err(errno) => return Err(errno),
    };
    match usage {
        PathUse::Create => Err(Errno::EXIST),
        PathUse::Open(flags) if flags.contains(OFlags::CREATE) && path.host_bytes().ends_with(b"/") => {
            Err(Errno::ISDIR)
        }
        PathUse::Open(flags) => need_of_open(flags, &path.on_host, &file),
        // The kernel must see that the link stands for a directory.
        PathUse::Replace | PathUse::Remove if !file.is_dir() => Ok(Need::OwnDirectory),
        _ => Ok(Need::OwnFile(CopiedContent::All)),
    }
}

fn creates(usage: PathUse) -> bool {
    match usage {
        PathUse::Open(flags) => flags.contains(OFlags::CREATE),
        usage => [PathUse::Create, PathUse::Replace].contains(&usage),
    }
}

/// Decides an `open` that may change the file that exists at a path.
fn need_of_open(flags: OFlags, path: &Path, file: &Metadata) -> Result<Need, Errno> {
    if flags.contains(OFlags::CREATE | OFlags::EXCL) {
        return Err(Errno::EXIST);
    }
    let is_changed = if flags.contains(OFlags::TMPFILE) { file.is_dir() } else { file.is_file() };
    if !is_changed {
        // It is a device, a FIFO, or an error.
        return Ok(Need::Nothing);
    }
    let is_emptied = flags.contains(OFlags::TRUNC) && !flags.contains(OFlags::DIRECTORY);
    let needs_no_content = is_emptied && access(path, Access::WRITE_OK).is_ok();
    Ok(Need::OwnFile(if needs_no_content { CopiedContent::Nothing } else { CopiedContent::All }))
}

/// Returns whether a file can be copied, unlike a device, a FIFO or a socket.
pub(super) fn is_copyable(file: &Metadata) -> bool {
    file.is_file() || file.is_dir() || file.is_symlink()
}
