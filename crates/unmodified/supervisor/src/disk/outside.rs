//! Tells [`OutsideFiles`] what the node does with files outside its data directory.
//!
//! This adds no ptrace stop, because that would change the order of threads. `pread` and read-only mappings do not
//! stop, so a file counts as read when it is opened for reading.

use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::fs::OFlags;
use splitbrain_disk::{Actor, HostInode, LogLimit, OutsideFiles, OutsideUse, SyncTarget};

use crate::descriptors::{Descriptor, fd_link};
use crate::disk::writes::RequestedWrite;
use crate::disk::{Disk, gaps, real_path};
use crate::ids::{Fd, Tid};
use crate::namespaces::state::EmulatedNamespaces;
use crate::network::is_script_command;
use crate::state::Supervisor;

const STDERR: Fd = Fd(libc::STDERR_FILENO);

/// Returns a path as UTF-8, and relative to the working directory if it is below that.
fn shown(real: &Path, namespaces: Option<&EmulatedNamespaces>) -> PathBuf {
    let real = &namespaces.map_or_else(|| real.to_owned(), |it| it.paths.in_node(real));
    let directory = std::env::current_dir().unwrap_or_default();
    real.strip_prefix(directory).unwrap_or(real).to_string_lossy().into_owned().into()
}

impl Disk {
    /// Reports only the first file of each use, since a store may have thousands.
    pub(super) fn report_outside_file(&mut self, usage: OutsideUse, path: &Path) {
        if self.reported_uses.insert(usage) {
            self.unreported_gaps.push(gaps::of_outside_file(&self.node_name, usage, path));
        }
    }
}

impl Supervisor {
    fn outside_files(&mut self) -> Option<&mut OutsideFiles> {
        self.disk.as_mut().map(|disk| &mut disk.notes.outside)
    }

    pub(super) fn follows_outside(&self, file: HostInode) -> bool {
        self.disk.as_ref().is_some_and(|disk| disk.notes.outside.follows(file))
    }

    fn actor_of(&self, tid: Tid) -> Actor {
        match self.tasks.process_of(tid).command {
            Some(command) if is_script_command(command) => Actor::Script,
            Some(_) => Actor::Request,
            None => Actor::Server,
        }
    }

    /// Follows a file that was created or opened for writing, if it is outside and survives a crash.
    pub fn follow_if_outside(&mut self, path: &Path, flags: OFlags) {
        let Some(disk) = &mut self.disk else { return };
        if let Some(real) = real_path(path).filter(|real| !real.starts_with(&disk.root))
            && let Ok(file) = fs::metadata(path)
            && self.inodes.mount_of(HostInode::of(&file)).is_persistent()
        {
            disk.notes.outside.note_opened(
                &file,
                path,
                &shown(&real, self.namespaces.as_ref()),
                flags.bits().cast_signed() & libc::O_DSYNC != 0,
            );
            self.note_outside_path(path, HostInode::of(&file));
        }
    }

    /// Notes whether the path of a followed file leads through a symbolic link in the data directory.
    fn note_outside_path(&mut self, path: &Path, inode: HostInode) {
        let Some(disk) = &mut self.disk else { return };
        let followed = self.namespaces.iter().flat_map(|it| &it.followed_links).map(PathBuf::as_path);
        if disk.notes.outside.follows(inode)
            && path.ancestors().chain(followed).any(|entry| entry.is_symlink() && disk.name_of_entry(entry).is_some())
        {
            disk.notes.outside.note_linked(inode);
        }
    }

    /// Notes that a file was created, linked or moved at a path.
    pub fn note_outside_name(&mut self, path: &Path) {
        let Some(disk) = &mut self.disk else { return };
        let Ok(file) = fs::symlink_metadata(path) else { return };
        let inode = HostInode::of(&file);
        if !disk.notes.outside.follows(inode) {
            return;
        }
        let Some(real) = real_path(path) else { return };
        if let Some(name) = disk.name_of_real(&real) {
            if disk.notes.outside.has_unsynced_data(inode) {
                disk.log.note_unlogged_data(&file, &name, LogLimit::Boundary);
            }
            disk.notes.outside.forget(inode);
        } else if let Some(Ok(directory)) = real.parent().map(fs::metadata) {
            disk.notes.outside.note_name(inode, &shown(&real, self.namespaces.as_ref()), HostInode::of(&directory));
        }
    }

    /// Notes that a file has lost a name. `file` is its state before.
    pub fn note_outside_removal(&mut self, file: &Metadata) {
        if file.nlink() <= 1
            && let Some(outside) = self.outside_files()
        {
            outside.forget(HostInode::of(file));
        }
    }

    pub(super) fn note_outside_write(&mut self, tid: Tid, file: &Descriptor, request: &RequestedWrite) {
        let (inode, writer) = (file.inode, self.actor_of(tid));
        let Some(outside) = self.outside_files() else { return };
        if request.offset.is_some() {
            outside.note_random_access(inode);
        }
        let is_stderr = || fs::metadata(fd_link(tid, STDERR)).is_ok_and(|stderr| HostInode::of(&stderr) == inode);
        if !outside.has_unsynced_data(inode) && is_stderr() {
            // This is a log, whatever its name is and whoever reads it.
            outside.forget(inode);
        } else if outside.note_write(inode, writer) || request.asks_for_sync() {
            self.note_outside_sync(SyncTarget::File(inode));
        }
    }

    pub(super) fn note_outside_mapping(&mut self, tid: Tid, path: &Path) {
        let writer = self.actor_of(tid);
        if let Some(outside) = self.outside_files()
            && let Ok(file) = fs::metadata(path)
        {
            outside.note_mapping(HostInode::of(&file), writer);
        }
    }

    pub(super) fn note_outside_sync(&mut self, target: SyncTarget) {
        if let Some(disk) = self.disk.as_mut().filter(|disk| !disk.faults.lies) {
            disk.notes.outside.note_sync(target, disk.log.model());
        }
    }

    /// Notes that an existing file is about to be opened.
    pub fn note_outside_open(&mut self, tid: Tid, path: &Path, file: &Metadata, flags: OFlags) {
        let inode = HostInode::of(file);
        let Some(outside) = self.outside_files() else { return };
        let is_for_logging = flags.contains(OFlags::APPEND) && outside.may_be_log(inode);
        if !flags.intersects(OFlags::WRONLY | OFlags::TRUNC | OFlags::EXCL) && !is_for_logging {
            self.note_outside_path(path, inode);
            self.note_outside_read(tid, inode, path);
        }
    }

    pub(super) fn note_outside_read(&mut self, tid: Tid, file: HostInode, access: &Path) {
        let reader = self.actor_of(tid);
        if let Some(disk) = &mut self.disk
            && let Some((usage, path)) = disk.notes.outside.note_read(reader, file, access)
        {
            disk.report_outside_file(usage, &path);
        }
    }

    /// Notes that a process opens or examines a path, which may be in the data directory.
    pub fn note_lookup_on_disk(&mut self, path: &Path) {
        let Some(disk) = self.disk.as_mut().filter(|disk| disk.notes.outside.is_disk_unread()) else { return };
        // The directories above a missing file may be lost too.
        if path.ancestors().any(|entry| disk.name_of_entry(entry).is_some()) {
            disk.notes.outside.note_disk_lookup();
        }
    }

    pub fn note_end_of_script_command(&mut self) {
        if let Some(disk) = &mut self.disk
            && let Some((usage, path)) = disk.notes.outside.note_command_end()
        {
            disk.report_outside_file(usage, &path);
        }
    }

    pub fn note_listener(&mut self, tid: Tid) {
        if self.actor_of(tid) != Actor::Script
            && let Some(outside) = self.outside_files()
        {
            outside.note_listener();
        }
    }
}
