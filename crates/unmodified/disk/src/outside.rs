//! Decides whether a test rests on files outside the data directory, which a power loss leaves as they are.
//!
//! Most such files are harmless: logs, pid files, caches, and the script's own records of acknowledgements. What tells
//! data from them is that the tested system reads it back after the crash.
//!
//! Deliberately missing: tests whether a file exists, and files that one node writes and another reads.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use splitbrain_core::wire::program_disk::{DiskCall, DiskModel, DiskOperation};
use splitbrain_os::file_names::{is_cache, is_lock, is_log, may_hold_data};
use splitbrain_os::marker_files::may_be_data_name;
use splitbrain_os::platform::platform;

use crate::log::SyncTarget;
use crate::tree::HostInode;

/// How many files are followed.
pub const MAX_OUTSIDE_FILES: usize = 100_000;
const MAX_PID_FILE_BYTES: u64 = 16;

/// On whose behalf a process runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Actor {
    /// A command of the script, such as `exec`.
    Script,
    /// A command or adapter that executes requests.
    Request,
    /// The server's own program, or a process that it has started.
    Server,
}

/// What a file outside the data directory means for the test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OutsideUse {
    /// Data is read that a real power loss could have taken.
    UnsyncedData,
    /// Data is read that was synced. The result holds, but no disk fault can reach the file.
    SyncedData,
    /// A command of the script reads what the store has not synced. That is data, or the store's own record.
    PossibleRecord,
    /// The file may be data, because the data directory has none.
    PossibleData,
    /// A command of the script has read what another has written, and nothing in the data directory to compare it with.
    OnlySource,
    /// The server lists a directory with an empty file from before the crash, whose name may be data.
    ListedName,
    /// It is the first file beyond [`MAX_OUTSIDE_FILES`].
    NotFollowed,
}

/// The files that a node has opened for writing outside its data directory.
#[derive(Default, Serialize, Deserialize)]
pub struct OutsideFiles {
    files: BTreeMap<HostInode, OutsideFile>,
    unsynced_data: BTreeSet<HostInode>,
    /// The directory of each file whose name is not durable.
    unsynced_names: BTreeMap<HostInode, HostInode>,
    /// The files from before a crash whose names may be data.
    surviving_names: BTreeSet<HostInode>,
    first_not_followed: Option<PathBuf>,
    disk_use: DiskUse,
    /// Whether the server accepts connections. The script's commands are then its clients, and not the store.
    has_listened: bool,
    /// The processes that crashes have ended.
    crashed_pids: BTreeSet<i32>,
    /// Whether files of the script's commands have survived a crash, and nobody has looked into the data directory since.
    is_disk_unread: bool,
    /// The first of these files that a command has read meanwhile.
    unmatched_record: Option<PathBuf>,
}

/// What the node has put into its data directory, apart from pid and lock files.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum DiskUse {
    #[default]
    Nothing,
    UnsyncedNames,
    Data,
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
    /// It was mapped, or written at an offset, as databases do. A record is written from its beginning to its end.
    has_random_access: bool,
    /// It was opened through a symbolic link in the data directory, so it is part of the store, and not a record.
    is_linked: bool,
    /// Set while it has content from before a crash.
    survival: Option<Survival>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Survival {
    writer: Actor,
    was_unsynced: bool,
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
        if is_cache(path) {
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
        self.surviving_names.remove(&file);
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
        self.note_random_access(inode);
        self.files.entry(inode).and_modify(|file| file.is_mapped = true);
    }

    /// Notes a write at an offset that the program has chosen.
    pub fn note_random_access(&mut self, inode: HostInode) {
        self.files.entry(inode).and_modify(|file| file.has_random_access = true);
    }

    /// Notes that a file was truncated to zero.
    pub fn note_emptied(&mut self, inode: HostInode) {
        self.files.entry(inode).and_modify(|file| (file.writer, file.survival) = (None, None));
        self.surviving_names.remove(&inode);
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
        if self.disk_use == DiskUse::Data || is_lock(call.file.as_ref()) {
            return;
        }
        self.disk_use = match call.operation {
            DiskOperation::Create => DiskUse::UnsyncedNames,
            DiskOperation::Sync if self.disk_use == DiskUse::Nothing => DiskUse::Nothing,
            _ => DiskUse::Data,
        };
    }

    /// Notes that the files that were written so far are setup. One counts as data again once it is written.
    pub fn end_setup(&mut self) {
        // Stores into a mapping are not seen, so they may come at any time.
        for file in self.files.values_mut().filter(|file| !file.is_mapped && file.survival.is_none()) {
            file.writer = None;
        }
    }

    /// Notes that the server accepts connections.
    pub fn note_listener(&mut self) {
        self.has_listened = true;
    }
}

/// At and after a crash.
impl OutsideFiles {
    /// Notes that the power fails while the processes `pids` run. Returns a file that is suspect already.
    pub fn lose_power(&mut self, is_at_call: bool, pids: &[i32]) -> Option<(OutsideUse, PathBuf)> {
        // A crash at an early call says nothing about where the data would have gone.
        let had_data_on_disk = self.disk_use == DiskUse::Data || is_at_call;
        self.crashed_pids.extend(pids);
        for (inode, file) in &mut self.files {
            let was_unsynced = std::mem::take(&mut file.is_mapped)
                || self.unsynced_data.contains(inode)
                || self.unsynced_names.contains_key(inode)
                || file.survival.is_some_and(|earlier| earlier.was_unsynced);
            file.survival = file.writer.map(|writer| Survival { writer, was_unsynced, had_data_on_disk });
            if may_be_data_name(&file.path) {
                self.surviving_names.insert(*inode);
            }
        }
        self.is_disk_unread = self.files.values().any(|file| file.writer == Some(Actor::Script));
        self.unmatched_record = None;
        if let Some(path) = self.first_not_followed.take() {
            return Some((OutsideUse::NotFollowed, path));
        }
        if had_data_on_disk {
            return None;
        }
        let written = self.files.values().filter(|file| file.writer > Some(Actor::Script)).map(|file| &file.path);
        let first =
            written.filter(|path| path.exists() && !is_lock(path) && !is_log(path) && !self.holds_pid(path)).min()?;
        Some((OutsideUse::PossibleData, first.clone()))
    }

    /// Returns whether a file is named like a log. Loggers often ask for read access, and never use it.
    #[must_use]
    pub fn may_be_log(&self, file: HostInode) -> bool {
        self.files.get(&file).is_some_and(|file| is_log(&file.path))
    }

    /// Returns whether [`Self::surviving_marker`] can find anything.
    #[must_use]
    pub fn has_surviving_names(&self) -> bool {
        !self.surviving_names.is_empty()
    }

    /// Returns the path for messages of an empty file from before a crash. This process reaches it at `access`.
    #[must_use]
    pub fn surviving_marker(&self, file: &Metadata, access: &Path) -> Option<PathBuf> {
        let known = self.files.get(self.surviving_names.get(&HostInode::of(file))?)?;
        (file.len() == 0 && platform().birth_time(access, file) == known.created).then(|| known.path.clone())
    }

    /// Returns whether [`Self::note_disk_lookup`] would change anything.
    #[must_use]
    pub fn is_disk_unread(&self) -> bool {
        self.is_disk_unread
    }

    /// Notes that a process has looked for a file in the data directory, whether or not that exists.
    pub fn note_disk_lookup(&mut self) {
        self.is_disk_unread = false;
        self.unmatched_record = None;
    }

    /// Notes that a file is read, and returns what that means, if it is known yet. This process reaches it at `access`.
    pub fn note_read(&mut self, reader: Actor, inode: HostInode, access: &Path) -> Option<(OutsideUse, PathBuf)> {
        let (usage, path) = self.use_by(reader, inode, access)?;
        if usage == OutsideUse::OnlySource {
            // The command may still read the store.
            self.unmatched_record.get_or_insert(path);
            return None;
        }
        Some((usage, path))
    }

    /// Notes that a command of the script has ended. Returns a file that it has used as the store.
    pub fn note_command_end(&mut self) -> Option<(OutsideUse, PathBuf)> {
        Some((OutsideUse::OnlySource, self.unmatched_record.take()?))
    }

    fn use_by(&self, reader: Actor, inode: HostInode, access: &Path) -> Option<(OutsideUse, PathBuf)> {
        let file = self.files.get(&inode)?;
        let Survival { writer, was_unsynced, had_data_on_disk } = file.survival?;
        let data = if was_unsynced { OutsideUse::UnsyncedData } else { OutsideUse::SyncedData };
        let usage = match (writer, reader) {
            // The script has provided an input, or reads a record of what has happened.
            (Actor::Script, Actor::Request | Actor::Server) => return None,
            (_, Actor::Request | Actor::Server) => data,
            (Actor::Request | Actor::Server, Actor::Script) if is_log(&file.path) => return None,
            (_, Actor::Script) if file.is_linked => data,
            (_, Actor::Script) if had_data_on_disk && was_unsynced && self.is_store(writer) => {
                OutsideUse::PossibleRecord
            }
            (Actor::Script, Actor::Script) if had_data_on_disk && !self.has_listened && !is_log(&file.path) => {
                if was_unsynced && file.has_random_access {
                    OutsideUse::PossibleRecord
                } else if self.is_disk_unread {
                    OutsideUse::OnlySource
                } else {
                    return None;
                }
            }
            (_, Actor::Script) if had_data_on_disk => return None,
            (Actor::Script, Actor::Script) if self.has_listened => OutsideUse::PossibleData,
            (_, Actor::Script) => data,
        };
        // A file that is gone carries no data across the crash.
        let is_same = fs::metadata(access).is_ok_and(|now| platform().birth_time(access, &now) == file.created);
        (is_same && may_hold_data(&file.path, access) && !self.holds_pid(access)).then(|| (usage, file.path.clone()))
    }

    /// Returns whether an actor is the tested system, and not one of its clients.
    fn is_store(&self, actor: Actor) -> bool {
        actor == Actor::Server || actor == Actor::Request && !self.has_listened
    }

    fn holds_pid(&self, path: &Path) -> bool {
        let is_pid = |text: String| text.trim().parse().is_ok_and(|pid| self.crashed_pids.contains(&pid));
        // An unreadable file gets no exemption as a pid file.
        fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= MAX_PID_FILE_BYTES)
            && fs::read_to_string(path).is_ok_and(is_pid)
    }
}
