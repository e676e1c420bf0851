//! Warns if a server recovers from a wipe with a file that it has written outside its data directory.
//!
//! This needs no [`super::Disk`]. A script that only wipes has none, and giving it one would change its trace.

use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use rustix::fs::OFlags;
use splitbrain_container::FOLDER_OF_NODES;
use splitbrain_core::wire::supervisor::Observation;
use splitbrain_disk::{Actor, HostInode};
use splitbrain_files::entries_below;
use splitbrain_os::file_names::{belongs_to_runtime, is_lock, is_log, may_hold_data};
use splitbrain_os::marker_files::{
    entries_that_may_be_data, is_marker, may_be_data_name, may_serve_as_marker, real_path_of_entry,
};
use splitbrain_os::platform::platform;

use crate::descriptors::{Descriptor, fd_link};
use crate::disk::gaps::OldFileUse;
use crate::disk::outside::{actor_of, can_read_old_data, may_use_names, shown};
use crate::disk::{gaps, real_path, root_of};
use crate::ids::Tid;
use crate::machine::inodes::ServerWrite;
use crate::machine::paths::{HostPath, PathTarget};
use crate::state::Supervisor;

/// Returns the real birth time of a file in nanoseconds, or 0 if the file system has none.
fn host_birth(path: &Path, file: &Metadata) -> u64 {
    let since_epoch = platform().birth_time(path, file).and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    since_epoch.map_or(0, |time| time.as_nanos() as u64)
}

/// Before and after a wipe.
impl Supervisor {
    /// Notes that a thread has created an entry, or opened a file for writing.
    pub fn note_writer(&mut self, tid: Tid, path: &HostPath, flags: OFlags) {
        let Ok(file) = path.metadata() else { return };
        let inode = HostInode::of(&file);
        if flags.contains(OFlags::TRUNC) {
            self.inodes.forget_server_write(inode);
        }
        // What the script's commands write is an input, or a record of the test.
        if actor_of(&self.tasks, tid) != Actor::Script {
            self.inodes.note_server_write(inode, host_birth(&path.for_supervisor, &file));
            self.note_change_after_wipe(tid, inode);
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
        let reads_data = can_read_old_data(flags) && file.is_file() && file.len() > 0;
        if !reads_data || !self.needs_wipe_checks(tid) {
            return;
        }
        let Some(name) = self.name_if_older_than_wipe(path, file) else { return };
        let is_for_logging = flags.contains(OFlags::APPEND) && is_log(&name);
        if !is_for_logging && may_hold_data(&name, path) {
            self.warn_of_old_file(OldFileUse::Read, &name);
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

    /// Checks a syscall whose result shows whether a path exists.
    pub fn check_lookup_after_wipe(&mut self, tid: Tid, target: &PathTarget) {
        let PathTarget::Host(path) = target else { return };
        if path.given.is_empty() || !self.needs_wipe_checks(tid) {
            return;
        }
        let Ok(file) = path.metadata() else { return };
        if self.write_before_wipe(HostInode::of(&file)).is_none() || !may_use_names(&self.tasks, tid) {
            return;
        }
        if is_marker(&path.for_supervisor, &file) {
            self.check_name_after_wipe(&path.for_supervisor, &file);
        } else if may_serve_as_marker(&file) {
            self.suspect(&path.for_supervisor, &file);
        }
    }

    fn suspect(&mut self, path: &Path, file: &Metadata) {
        let Some(name) = self.name_if_older_than_wipe(path, file).filter(|name| may_be_data_name(name)) else { return };
        let inode = HostInode::of(file);
        if let Some(wipe) = &mut self.last_wipe
            && wipe.examined.insert(inode)
        {
            wipe.suspects.push_back((inode, name));
        }
    }

    /// Notes that a thread writes or renames a file.
    pub fn note_change_after_wipe(&mut self, tid: Tid, file: HostInode) {
        if self.needs_wipe_checks(tid)
            && self.write_before_wipe(file).is_some()
            && let Some(wipe) = &mut self.last_wipe
        {
            wipe.changed.insert(file);
        }
    }

    /// Returns news for the master about the first old file that the server has found, and has left as it is.
    pub fn take_suspicion_after_wipe(&mut self) -> Option<Observation> {
        while let Some(&(inode, _)) = self.last_wipe.as_ref()?.suspects.front() {
            let is_old = self.write_before_wipe(inode).is_some();
            let wipe = self.last_wipe.as_mut()?;
            if is_old && !wipe.changed.contains(&inode) && !wipe.has_warned {
                break;
            }
            wipe.suspects.pop_front();
        }
        let wipe = self.last_wipe.as_mut()?;
        let suspect = wipe.suspects.front().map(|(_, name)| name);
        if suspect == wipe.reported.as_ref() {
            return None;
        }
        wipe.reported = suspect.cloned();
        let gap = suspect.map(|name| gaps::of_file_older_than_wipe(&wipe.node_name, OldFileUse::Found, name));
        Some(Observation::Suspicion(gap))
    }

    pub(super) fn check_listing_after_wipe(&mut self, tid: Tid, directory: &Path) {
        if self.needs_wipe_checks(tid) && may_use_names(&self.tasks, tid) {
            for (path, entry) in entries_that_may_be_data(directory) {
                self.check_name_after_wipe(&path, &entry);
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
        let Ok(root) = from.symlink_metadata() else { return };
        let below = root.is_dir().then(|| entries_below(from, usize::MAX));
        let moved = below.into_iter().flatten().chain([(from.to_owned(), root)]);
        let old_names = moved.filter_map(|(path, entry)| {
            let name = self.name_if_older_than_wipe(&path, &entry)?;
            let is_exempt_name = is_lock(&name) || belongs_to_runtime(&name);
            let may_be_data = if entry.is_file() { may_hold_data(&name, &path) } else { !is_exempt_name };
            may_be_data.then_some(name)
        });
        if let Some(name) = old_names.min() {
            self.warn_of_old_file(OldFileUse::MovedIntoData, &name);
        }
    }

    fn check_name_after_wipe(&mut self, path: &Path, entry: &Metadata) {
        if let Some(name) = self.name_if_older_than_wipe(path, entry).filter(|name| may_be_data_name(name)) {
            self.warn_of_old_file(OldFileUse::Found, &name);
        }
    }

    fn needs_wipe_checks(&self, tid: Tid) -> bool {
        self.last_wipe.as_ref().is_some_and(|wipe| !wipe.has_warned) && actor_of(&self.tasks, tid) != Actor::Script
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
        if self.write_before_wipe(HostInode::of(file))?.host_birth != host_birth(path, file) {
            return None;
        }
        let real = real_path_of_entry(path, file)?;
        // An image has a new root after a wipe, and its volumes are in the data directory.
        if self.is_in_image && !real.starts_with(FOLDER_OF_NODES) {
            return None;
        }
        let name = shown(&real, self.namespaces.as_ref());
        // A command of the script may have moved an archive into the data directory.
        (!self.is_in_data_directory(&real)).then_some(name)
    }

    fn warn_of_old_file(&mut self, usage: OldFileUse, name: &Path) {
        // Each start gets only one warning, since a store may have thousands of files.
        if let Some(wipe) = self.last_wipe.as_mut().filter(|wipe| !wipe.has_warned) {
            wipe.has_warned = true;
            self.unreported_gaps.push(gaps::of_file_older_than_wipe(&wipe.node_name, usage, name));
        }
    }
}
