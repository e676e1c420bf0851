//! Warns if a server recovers from a wipe with a file that it has written outside its data directory.
//!
//! This needs no [`super::Disk`]. A script that only wipes has none, and giving it one would change its trace.

use std::fs::{self, Metadata};
use std::path::Path;

use rustix::fs::OFlags;
use splitbrain_disk::{Actor, HostInode};
use splitbrain_os::file_names::{is_cache, is_lock, is_log};

use crate::descriptors::{Descriptor, fd_link};
use crate::disk::outside::{actor_of, can_read_old_data, shown};
use crate::disk::{gaps, real_path, root_of};
use crate::ids::Tid;
use crate::state::Supervisor;

impl Supervisor {
    /// Notes that a thread has created a file, or opened it for writing.
    pub fn note_writer(&mut self, tid: Tid, file: HostInode, flags: OFlags) {
        if flags.contains(OFlags::TRUNC) {
            self.inodes.forget_server_write(file);
        }
        // What the script's commands write is an input, or a record of the test.
        if actor_of(&self.tasks, tid) != Actor::Script {
            self.inodes.note_server_write(file);
        }
    }

    /// Notes that a file is truncated to zero. The server may still have it open, and fill it again.
    pub(super) fn note_emptied(&mut self, file: HostInode) {
        if self.inodes.first_server_write(file).is_some() {
            self.inodes.forget_server_write(file);
            self.inodes.note_server_write(file);
        }
    }

    /// Checks a read. Only that tells a write-ahead log from the file of a logger, which is opened in the same way.
    pub(super) fn check_read_after_wipe(&mut self, tid: Tid, file: &Descriptor) {
        if self.is_older_than_wipe(file.inode) {
            let path = fd_link(tid, file.fd);
            if let Ok(metadata) = fs::metadata(&path) {
                self.warn_if_older_than_wipe(tid, path.as_ref(), &metadata, OFlags::RDONLY);
            }
        }
    }

    fn is_older_than_wipe(&mut self, file: HostInode) -> bool {
        let Some(wipe) = &self.last_wipe else { return false };
        self.inodes.first_server_write(file).is_some_and(|incarnation| incarnation <= wipe.after_incarnation)
    }

    /// Checks an existing file that a thread is about to open.
    pub fn warn_if_older_than_wipe(&mut self, tid: Tid, path: &Path, file: &Metadata, flags: OFlags) {
        if !self.is_older_than_wipe(HostInode::of(file)) {
            return;
        }
        let reads_data = can_read_old_data(flags) && file.is_file() && file.len() > 0;
        if !reads_data || actor_of(&self.tasks, tid) == Actor::Script {
            return;
        }
        let Some(real) = real_path(path) else { return };
        // The master copies a project into the wiped directory, and the copies may get the inodes of the wiped files.
        let is_copy = self.data_directory.clone().is_some_and(|data| real.starts_with(root_of(data)));
        let name = shown(&real, self.namespaces.as_ref());
        let is_for_logging = flags.contains(OFlags::APPEND) && is_log(&name);
        if is_copy || is_for_logging || is_lock(&name) || is_cache(&name) {
            return;
        }
        // Each start gets only one warning, since a store may have thousands of files.
        if let Some(wipe) = self.last_wipe.take() {
            self.unreported_gaps.push(gaps::of_file_older_than_wipe(&wipe.node_name, &name));
        }
    }
}
