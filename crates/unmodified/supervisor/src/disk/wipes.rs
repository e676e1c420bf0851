//! Warns if a server recovers from a wipe with a file that it has written outside its data directory.
//!
//! This needs no [`super::Disk`]. A script that only wipes has none, because a disk stops the program at more syscalls.

use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use rustix::fs::OFlags;
use splitbrain_container::FOLDER_OF_NODES;
use splitbrain_disk::HostInode;
use splitbrain_files::{Actor, SurvivorRead, files_below};
use splitbrain_os::file_content::FileContent;
use splitbrain_os::platform::platform;

use crate::descriptors::{Descriptor, fd_link};
use crate::disk::gaps::OldFileUse;
use crate::disk::outside::{actor_of, counts_as_read, shown};
use crate::disk::{gaps, real_path, root_of};
use crate::ids::Tid;
use crate::machine::inodes::ServerWrite;
use crate::machine::paths::HostPath;
use crate::state::Supervisor;

/// Returns the real birth time of a file in nanoseconds, or 0 if the file system has none.
fn host_birth(path: &Path, file: &Metadata) -> u64 {
    let since_epoch = platform().birth_time(path, file).and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    since_epoch.map_or(0, |time| time.as_nanos() as u64)
}

/// Before and after a wipe.
impl Supervisor {
    /// Notes that a thread has created a file, or opened a file for writing.
    pub fn note_writer(&mut self, tid: Tid, path: &HostPath, flags: OFlags) {
        let Ok(file) = path.metadata() else { return };
        let inode = HostInode::of(&file);
        if flags.contains(OFlags::TRUNC) {
            self.inodes.forget_server_write(inode);
        }
        // What the script's commands write is an input, or a record of the test.
        if actor_of(&self.tasks, tid) != Actor::Script {
            self.inodes.note_server_write(inode, host_birth(&path.for_supervisor, &file));
        }
    }

    /// Notes that a file is truncated to zero. The server may still have it open, and fill it again.
    pub(super) fn note_emptied(&mut self, file: HostInode) {
        if let Some(write) = self.inodes.first_server_write(file) {
            self.inodes.forget_server_write(file);
            self.inodes.note_server_write(file, write.host_birth);
        }
    }
}

/// After a wipe.
impl Supervisor {
    /// Checks an existing file that a thread is about to open.
    pub fn check_open_after_wipe(&mut self, tid: Tid, path: &Path, file: &Metadata, flags: OFlags) {
        if counts_as_read(flags) && self.needs_wipe_checks(tid) {
            self.check_use_after_wipe(OldFileUse::Read, path, file);
        }
    }

    /// Checks a read. Only that tells a write-ahead log from the file of a logger, which is opened in the same way.
    pub(super) fn check_read_after_wipe(&mut self, tid: Tid, file: &Descriptor) {
        if self.write_before_wipe(file.inode).is_some() {
            let path = fd_link(tid, file.fd);
            if let Ok(metadata) = fs::metadata(&path) {
                self.check_open_after_wipe(tid, path.as_ref(), &metadata, OFlags::RDONLY);
            }
        }
    }

    /// Checks a `rename` or `link`, because the other checks skip the data directory.
    pub fn check_move_after_wipe(&mut self, tid: Tid, from: &Path, to: &Path) {
        let is_in_data = |entry: &Path| {
            let real = entry.parent().and_then(real_path).zip(entry.file_name());
            real.is_some_and(|(directory, name)| self.is_in_data_directory(&directory.join(name)))
        };
        if !self.needs_wipe_checks(tid) || !is_in_data(to) || is_in_data(from) {
            return;
        }
        let mut moved: Vec<_> = files_below(from).collect();
        // The order of a listing depends on the host.
        moved.sort_by(|(one, _), (other, _)| one.cmp(other));
        for (path, entry) in moved {
            self.check_use_after_wipe(OldFileUse::MovedIntoData, &path, &entry);
        }
    }

    fn check_use_after_wipe(&mut self, usage: OldFileUse, path: &Path, file: &Metadata) {
        let Some(name) = self.name_if_older_than_wipe(path, file) else { return };
        let Some(code) = SurvivorRead::after_wipe(&name, FileContent::of(path)).code() else { return };
        // Each start gets only one warning, since a store may have thousands of files.
        if let Some(wipe) = self.last_wipe.take() {
            self.unreported_gaps.push(gaps::of_file_older_than_wipe(&wipe.node_name, usage, &name, code));
        }
    }

    fn needs_wipe_checks(&self, tid: Tid) -> bool {
        self.last_wipe.is_some() && actor_of(&self.tasks, tid) == Actor::Server
    }

    fn is_in_data_directory(&self, real: &Path) -> bool {
        self.data_directory.clone().is_some_and(|data| real.starts_with(root_of(data)))
    }

    fn write_before_wipe(&mut self, file: HostInode) -> Option<ServerWrite> {
        let wipe = self.last_wipe.as_ref()?;
        self.inodes.first_server_write(file).filter(|write| write.incarnation <= wipe.after_incarnation)
    }

    /// Returns the path for the user of an outside file that the server has written before the wipe.
    fn name_if_older_than_wipe(&mut self, path: &Path, file: &Metadata) -> Option<PathBuf> {
        if !file.is_file() || self.write_before_wipe(HostInode::of(file))?.host_birth != host_birth(path, file) {
            return None;
        }
        let real = real_path(path)?;
        // An image has a new root after a wipe, and its volumes are in the data directory.
        if self.is_in_image && !real.starts_with(FOLDER_OF_NODES) {
            return None;
        }
        let name = shown(&real, self.redirection.as_ref());
        // A command of the script may have moved an archive into the data directory.
        (!self.is_in_data_directory(&real)).then_some(name)
    }
}
