//! Records who has written and synced the files outside the data directory, which a power loss leaves as they are.
//!
//! [`SurvivorRead`] decides what a later read of one means.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use splitbrain_core::finding::Code;
use splitbrain_core::wire::program_disk::{DiskCall, DiskModel, DiskOperation};
use splitbrain_files::{Actor, SurvivedFault, SurvivorRead, is_in_cache};
use splitbrain_os::file_content::FileContent;
use splitbrain_os::platform::platform;

use crate::log::SyncTarget;
use crate::tree::HostInode;

/// How many files are followed.
pub const MAX_OUTSIDE_FILES: usize = 100_000;

/// The files that a node has opened for writing outside its data directory.
#[derive(Default, Serialize, Deserialize)]
pub struct OutsideFiles {
    files: BTreeMap<HostInode, OutsideFile>,
    unsynced_data: BTreeSet<HostInode>,
    /// The directory of each file whose name is not durable.
    unsynced_names: BTreeMap<HostInode, HostInode>,
    first_not_followed: Option<PathBuf>,
    has_changed_disk: bool,
    /// Whether the server accepts connections. The script's commands are then its clients.
    has_listened: bool,
    /// The processes that crashes have ended.
    crashed_pids: Vec<i32>,
}

/// A file outside the data directory from which the tested system has read its data after a crash.
pub struct RecoveredFile {
    /// Its path for messages.
    pub path: PathBuf,
    /// The kind of the crash.
    pub fault: SurvivedFault,
    /// What that means for the test.
    pub code: Code,
}

#[derive(Default, Serialize, Deserialize)]
struct OutsideFile {
    path: PathBuf,
    /// Another node may delete the file, and the host then reuses its inode.
    created: Option<SystemTime>,
    /// The greatest of those that have written.
    writer: Option<Actor>,
    is_synchronous: bool,
    /// Stores need no syscall, so such a file may be unsynced at any time.
    is_mapped: bool,
    /// It was opened through a symbolic link in the data directory, so it is part of the store.
    is_linked: bool,
    /// Set while it has content from before a crash.
    survival: Option<Survival>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Survival {
    writer: Actor,
    fault: SurvivedFault,
    had_data_on_disk: bool,
}

/// Before a crash.
impl OutsideFiles {
    /// Follows a file that was opened for writing. `access` leads to it, and `path` is for messages.
    pub fn note_opened(&mut self, file: &Metadata, access: &Path, path: &Path, is_synchronous: bool) {
        let (inode, created) = (HostInode::of(file), platform().birth_time(access, file));
        if let Some(known) = self.files.get_mut(&inode).filter(|known| known.created == created) {
            known.is_synchronous = is_synchronous;
            return;
        }
        self.forget(inode);
        if is_in_cache(path) {
            return;
        }
        let path = path.to_owned();
        if self.files.len() < MAX_OUTSIDE_FILES {
            self.files.insert(inode, OutsideFile { path, created, is_synchronous, ..OutsideFile::default() });
        } else {
            self.first_not_followed.get_or_insert(path);
        }
    }

    /// Returns whether changes of a file are of interest.
    #[must_use]
    pub fn follows(&self, file: HostInode) -> bool {
        self.files.contains_key(&file)
    }

    /// Returns whether a file was written since its last sync.
    #[must_use]
    pub fn has_unsynced_data(&self, file: HostInode) -> bool {
        self.unsynced_data.contains(&file)
    }

    /// Stops following a file.
    pub fn forget(&mut self, file: HostInode) {
        self.files.remove(&file);
        self.unsynced_data.remove(&file);
        self.unsynced_names.remove(&file);
    }

    /// Notes that a file has a new name.
    pub fn note_name(&mut self, inode: HostInode, path: &Path, directory: HostInode) {
        if let Some(file) = self.files.get_mut(&inode) {
            path.clone_into(&mut file.path);
            self.unsynced_names.insert(inode, directory);
        }
    }

    /// Notes that a file was opened through a symbolic link in the data directory.
    pub fn note_linked(&mut self, inode: HostInode) {
        self.files.entry(inode).and_modify(|file| file.is_linked = true);
    }

    /// Notes a write. Returns whether the file was opened for synchronous writes.
    pub fn note_write(&mut self, inode: HostInode, writer: Actor) -> bool {
        let Some(file) = self.files.get_mut(&inode) else { return false };
        file.writer = file.writer.max(Some(writer));
        self.unsynced_data.insert(inode);
        file.is_synchronous
    }

    /// Notes a shared, writable mapping.
    pub fn note_mapping(&mut self, inode: HostInode, writer: Actor) {
        self.note_write(inode, writer);
        self.files.entry(inode).and_modify(|file| file.is_mapped = true);
    }

    /// Notes that a file was truncated to zero.
    pub fn note_emptied(&mut self, inode: HostInode) {
        self.files.entry(inode).and_modify(|file| (file.writer, file.survival) = (None, None));
    }

    /// Notes a sync, as if the files were on a disk of this model.
    pub fn note_sync(&mut self, target: SyncTarget, model: DiskModel) {
        match target {
            SyncTarget::File(file) | SyncTarget::FileRange { file, .. } | SyncTarget::MappedRange { file, .. } => {
                self.unsynced_data.remove(&file);
            }
            SyncTarget::Directory(synced) => self.unsynced_names.retain(|_, directory| *directory != synced),
            SyncTarget::Everything => self.unsynced_data.clear(),
        }
        if model == DiskModel::Journal || target == SyncTarget::Everything {
            self.unsynced_names.clear();
        }
    }

    /// Notes a call in the data directory.
    pub fn note_disk_call(&mut self, call: &DiskCall) {
        self.has_changed_disk |= call.operation != DiskOperation::Sync;
    }

    /// Notes that the files that were written so far are setup. One counts as data again once it is written.
    pub fn end_setup(&mut self) {
        // Stores into a mapping are not seen, so they may come at any time.
        for file in self.files.values_mut().filter(|file| !file.is_mapped && file.survival.is_none()) {
            file.writer = file.writer.and(Some(Actor::Setup));
        }
    }

    /// Notes that the server accepts connections.
    pub fn note_listener(&mut self) {
        self.has_listened = true;
    }
}

/// At and after a crash.
impl OutsideFiles {
    /// Notes that the power fails while the processes `pids` run. Returns the first file beyond [`MAX_OUTSIDE_FILES`].
    pub fn lose_power(&mut self, is_at_call: bool, pids: &[i32]) -> Option<PathBuf> {
        // A crash at an early call says nothing about where the data would have gone.
        let had_data_on_disk = self.has_changed_disk || is_at_call;
        self.crashed_pids.extend(pids);
        for (inode, file) in &mut self.files {
            let was_unsynced = std::mem::take(&mut file.is_mapped)
                || self.unsynced_data.contains(inode)
                || self.unsynced_names.contains_key(inode)
                || file.survival.is_some_and(|earlier| earlier.fault == SurvivedFault::CrashBeforeSync);
            let fault = if was_unsynced { SurvivedFault::CrashBeforeSync } else { SurvivedFault::CrashAfterSync };
            file.survival = file.writer.map(|writer| Survival { writer, fault, had_data_on_disk });
        }
        self.first_not_followed.take()
    }

    /// Checks a read of a file, which this process reaches at `access`.
    #[must_use]
    pub fn check_read(&self, reader: Actor, inode: HostInode, access: &Path) -> Option<RecoveredFile> {
        let file = self.files.get(&inode)?;
        let Survival { writer, fault, had_data_on_disk } = file.survival?;
        // A file that is gone carries no data across the crash.
        if platform().birth_time(access, &fs::metadata(access).ok()?) != file.created {
            return None;
        }
        let has_no_other_store = !self.has_listened && !had_data_on_disk;
        let read = SurvivorRead {
            fault,
            writer,
            reader,
            are_commands_tested: file.is_linked || has_no_other_store,
            path: &file.path,
            content: FileContent::of(access),
            ended_pids: &self.crashed_pids,
        };
        Some(RecoveredFile { code: read.code()?, fault, path: file.path.clone() })
    }
}
