//! Tells [`splitbrain_disk::OutsideFiles`] what the node does with files outside its data directory.
//!
//! This adds no ptrace stop, because that would change the order of threads. `pread` and read-only mappings do not
//! stop, so a file counts as read when it is opened for reading. A file that is opened for appending counts only when
//! `read` is called, because loggers often ask for read access and never use it.

use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::fs::OFlags;
use splitbrain_disk::{HostInode, LogLimit, SyncTarget};
use splitbrain_files::Actor;

use crate::descriptors::fd_link;
use crate::disk::writes::RequestedWrite;
use crate::disk::{Disk, DiskContext, gaps, real_path};
use crate::ids::{Fd, Tid};
use crate::namespaces::state::PathRedirection;
use crate::network::is_script_command;
use crate::tasks::Tasks;

const STDERR: Fd = Fd(libc::STDERR_FILENO);

/// Returns a path as UTF-8, and relative to the working directory if it is below that.
pub(super) fn shown(real: &Path, redirection: Option<&PathRedirection>) -> PathBuf {
    let real = &redirection.map_or_else(|| real.to_owned(), |it| it.paths.in_node(real));
    // Without a working directory, the path stays absolute.
    let directory = std::env::current_dir().unwrap_or_default();
    let relative = if directory.parent().is_some() { real.strip_prefix(&directory).unwrap_or(real) } else { real };
    relative.to_string_lossy().into_owned().into()
}

/// Returns on whose behalf a thread runs.
pub(super) fn actor_of(tasks: &Tasks, tid: Tid) -> Actor {
    match tasks.process_of(tid).command {
        Some(command) if is_script_command(command) => Actor::Script,
        Some(_) | None => Actor::Server,
    }
}

fn can_read_old_data(flags: OFlags) -> bool {
    !flags.intersects(OFlags::WRONLY | OFlags::TRUNC | OFlags::EXCL)
}

/// Returns whether an `open` with these flags counts as a read.
pub(super) fn counts_as_read(flags: OFlags) -> bool {
    can_read_old_data(flags) && !flags.contains(OFlags::APPEND)
}

fn is_stderr(tid: Tid, file: HostInode) -> bool {
    fs::metadata(fd_link(tid, STDERR)).is_ok_and(|stderr| HostInode::of(&stderr) == file)
}

impl Disk {
    /// Follows a file that was created or opened for writing, if it is outside and survives a crash.
    pub(super) fn follow_if_outside(&mut self, context: DiskContext<'_>, path: &Path, flags: OFlags) {
        let Some(real) = real_path(path) else { return };
        if self.path_on_disk(&real).is_some() {
            return;
        }
        let Ok(file) = fs::metadata(path) else { return };
        let inode = HostInode::of(&file);
        if !context.inodes.mount_of(inode).is_persistent() {
            return;
        }
        let is_synchronous = flags.bits().cast_signed() & libc::O_DSYNC != 0;
        self.notes.outside.note_opened(&file, path, &shown(&real, context.redirection), is_synchronous);
        self.note_outside_path(context, path, inode);
    }

    /// Notes whether the path of a followed file leads through a symbolic link in the data directory.
    fn note_outside_path(&mut self, context: DiskContext<'_>, path: &Path, inode: HostInode) {
        if !self.notes.outside.follows(inode) {
            return;
        }
        // Emulated mounts have resolved some links already, which `path` no longer shows.
        let followed = context.redirection.iter().flat_map(|it| &it.followed_links).map(PathBuf::as_path);
        let is_link_on_disk = |entry: &Path| entry.is_symlink() && self.name_of_entry(entry).is_some();
        if path.ancestors().chain(followed).any(is_link_on_disk) {
            self.notes.outside.note_linked(inode);
        }
    }

    /// Notes that a file was created, linked or moved at a path.
    pub(super) fn note_outside_name(&mut self, context: DiskContext<'_>, path: &Path) {
        let Ok(file) = fs::symlink_metadata(path) else { return };
        let inode = HostInode::of(&file);
        if !self.notes.outside.follows(inode) {
            return;
        }
        let Some(real) = real_path(path) else { return };
        if let Some(name) = self.name_of_real(&real) {
            // The file has entered the data directory, but the undo log has not seen its writes.
            if self.notes.outside.has_unsynced_data(inode) {
                self.log.note_unlogged_data(&file, &name, LogLimit::Boundary);
            }
            self.notes.outside.forget(inode);
        } else if let Some(Ok(directory)) = real.parent().map(fs::metadata) {
            self.notes.outside.note_name(inode, &shown(&real, context.redirection), HostInode::of(&directory));
        }
    }

    /// Notes that a file has lost a name. `file` is its state before.
    pub(super) fn note_outside_removal(&mut self, file: &Metadata) {
        if file.nlink() <= 1 {
            self.notes.outside.forget(HostInode::of(file));
        }
    }

    pub(super) fn note_outside_write(&mut self, tasks: &Tasks, tid: Tid, inode: HostInode, request: &RequestedWrite) {
        let outside = &mut self.notes.outside;
        if !outside.has_unsynced_data(inode) && is_stderr(tid, inode) {
            // This is a log, whatever its name is and whoever reads it.
            outside.forget(inode);
            return;
        }
        let is_synchronous = outside.note_write(inode, actor_of(tasks, tid));
        if is_synchronous || request.asks_for_sync() {
            self.note_outside_sync(SyncTarget::File(inode));
        }
    }

    pub(super) fn note_outside_mapping(&mut self, tasks: &Tasks, tid: Tid, path: &Path) {
        if let Ok(file) = fs::metadata(path) {
            self.notes.outside.note_mapping(HostInode::of(&file), actor_of(tasks, tid));
        }
    }

    pub(super) fn note_outside_sync(&mut self, target: SyncTarget) {
        if !self.faults.lies {
            self.notes.outside.note_sync(target, self.log.model());
        }
    }

    /// Notes that an existing file is about to be opened.
    pub(super) fn note_outside_open(
        &mut self,
        context: DiskContext<'_>,
        tid: Tid,
        path: &Path,
        inode: HostInode,
        flags: OFlags,
    ) {
        if can_read_old_data(flags) {
            self.note_read_of_loss(path);
        }
        if counts_as_read(flags) {
            self.note_outside_path(context, path, inode);
            self.note_outside_read(context.tasks, tid, inode, path);
        }
    }

    /// Notes a read of a file, which the supervisor reaches by the path `access`.
    pub(super) fn note_outside_read(&mut self, tasks: &Tasks, tid: Tid, file: HostInode, access: &Path) {
        let Some(recovered) = self.notes.outside.check_read(actor_of(tasks, tid), file, access) else { return };
        // A store may have thousands of files.
        if self.reported_survivals.insert(recovered.fault) {
            self.unreported_gaps.push(gaps::of_recovered_file(&self.node_name, &recovered, self.volumes.is_some()));
        }
    }

    /// Notes that a thread calls `listen`.
    pub fn note_listener(&mut self, tasks: &Tasks, tid: Tid) {
        if actor_of(tasks, tid) != Actor::Script {
            self.notes.outside.note_listener();
        }
    }
}
