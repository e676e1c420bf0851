//! The undo log of a directory: notes changes, drops the notes at syncs, and keeps its size bounded.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use splitbrain_core::wire::program_disk::DiskModel;

use crate::file_log::{Edit, EditKind, FileLog, Position};
use crate::kept::{KeptChange, KeptLog, KeptOrder, LogLimit, Subject};
use crate::names::{NameChange, NameEntry, NameLog, Removed, Slot};
use crate::page_set::{WHOLE_FILE, pages_around};
use crate::pages::{PAGE_BYTES, Pages};
use crate::tree::{Attributes, DeletedFile, FileId, HostInode, Tree};
use crate::uncopied::UncopiedMapping;

/// How much of the latest changes the log keeps. Older ones count as written back, as a kernel does under memory
/// pressure. A change counts as the bytes that it has replaced, and at least as a page.
pub const LOG_BYTES: u64 = 256 << 20;

/// The changes of a directory that a power loss can still take.
#[derive(Default, Serialize, Deserialize)]
pub struct UndoLog {
    pub(crate) model: DiskModel,
    pub(crate) limit: u64,
    pub(crate) files: BTreeMap<FileId, FileLog>,
    pub(crate) names: NameLog,
    pub(crate) ids: BTreeMap<HostInode, FileId>,
    /// The files of which an unsynced change has removed a name.
    pub(crate) deleted: BTreeMap<FileId, DeletedFile>,
    /// How many unsynced changes have removed a name of each file.
    removals: BTreeMap<FileId, u64>,
    /// The files that were truncated to zero, and not closed since.
    truncated: BTreeMap<FileId, HostInode>,
    last_id: u64,
    /// Counts down, so that it stays above `last_id`.
    last_provisional_id: u64,
    pub(crate) last_position: Position,
    /// The size when it was last measured, plus what was added since.
    pub(crate) size_at_most: u64,
    pub(crate) kept: KeptLog,
    /// The mapped files that are too large to copy, or unreadable.
    #[serde(skip)]
    pub(crate) uncopied: BTreeMap<FileId, UncopiedMapping>,
}

/// A change that is about to happen. The paths are those by which this process reaches the files.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the fields are the arguments of the syscalls")]
pub enum FileChange<'a> {
    Write {
        file: &'a Path,
        metadata: &'a Metadata,
        range: Range<u64>,
    },
    /// The range becomes zeros, and the length stays.
    PunchHole {
        file: &'a Path,
        metadata: &'a Metadata,
        range: Range<u64>,
    },
    Resize {
        file: &'a Path,
        metadata: &'a Metadata,
        length: u64,
    },
    Create(&'a Path),
    /// A further name for a file.
    Link(&'a Path),
    Remove(&'a Path),
    Rename {
        from: &'a Path,
        to: &'a Path,
    },
    Exchange(&'a Path, &'a Path),
}

/// How a loss names a change.
#[derive(Clone, Debug)]
pub struct CallLabel {
    /// The number of the disk call.
    pub call: u64,
    /// The path in the directory.
    pub path: String,
}

/// How to take back a change. If the change fails, this is just dropped.
pub struct PreparedChange(Prepared);

enum Prepared {
    Edits(FileId, Vec<Edit>),
    Truncation(FileId, HostInode, Edit),
    Name {
        change: NameChange,
        created: Option<PathBuf>,
        deleted: Option<(HostInode, Option<DeletedFile>)>,
    },
    Nothing,
    /// Later changes may depend on this one, so it and all earlier ones count as written back.
    Irreversible {
        subject: Subject,
        range: Range<u64>,
        limit: LogLimit,
    },
}

/// What a sync saves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub enum SyncTarget {
    File(HostInode),
    /// Under [`DiskModel::Posix`] the pages around these bytes, and otherwise the whole file.
    FileRange {
        file: HostInode,
        start: u64,
        end: u64,
    },
    /// The range of an `msync`, which [`DiskModel::Journal`] extends to whole folios.
    MappedRange {
        file: HostInode,
        start: u64,
        end: u64,
    },
    Directory(HostInode),
    Everything,
}

/// A sync in progress. It saves only the changes that were made before it began.
#[derive(Clone, Copy, Debug)]
pub struct StartedSync {
    target: SyncTarget,
    /// The inode may belong to another file when the sync ends.
    id: Option<FileId>,
    last: Position,
    start: KeptOrder,
}

impl SyncTarget {
    /// Returns the regular file that is synced.
    #[must_use]
    pub fn file(self) -> Option<HostInode> {
        match self {
            Self::File(file) | Self::FileRange { file, .. } | Self::MappedRange { file, .. } => Some(file),
            Self::Directory(_) | Self::Everything => None,
        }
    }

    fn pages(self, model: DiskModel) -> Range<u64> {
        match (self, model) {
            (Self::FileRange { start, end, .. } | Self::MappedRange { start, end, .. }, DiskModel::Posix) => {
                pages_around(&(start..end))
            }
            (Self::MappedRange { start, end, .. }, DiskModel::Journal) => {
                /// The largest unit in which Linux writes a file back.
                const FOLIO_BYTES: u64 = 2 << 20;
                pages_around(&(start / FOLIO_BYTES * FOLIO_BYTES..end.next_multiple_of(FOLIO_BYTES)))
            }
            _ => WHOLE_FILE,
        }
    }
}

impl PreparedChange {
    /// Returns whether recording the change will make everything durable, because it cannot be undone.
    #[must_use]
    pub fn is_irreversible(&self) -> bool {
        matches!(self.0, Prepared::Irreversible { .. })
    }

    /// Shortens a write to the bytes that the kernel has written.
    pub fn limit_to(&mut self, written: u64) {
        let Prepared::Edits(_, edits) = &mut self.0 else { return };
        if let [Edit { kind: EditKind::Write(range), old, .. }] = &mut edits[..] {
            range.end = range.end.min(range.start.saturating_add(written));
            old.truncate(range.end);
        }
    }
}

/// Changes.
impl UndoLog {
    /// Returns the log of a directory in which everything is synced.
    #[must_use]
    pub fn new(model: DiskModel) -> Self {
        Self { model, limit: LOG_BYTES, last_provisional_id: u64::MAX, ..Self::default() }
    }

    /// Returns what survives a power loss.
    #[must_use]
    pub fn model(&self) -> DiskModel {
        self.model
    }

    /// Reads what a change is about to replace. Nothing else may change the directory until [`UndoLog::record`].
    pub fn prepare(&mut self, change: FileChange<'_>) -> PreparedChange {
        match self.try_prepare(change.clone()) {
            Ok(prepared) => PreparedChange(prepared),
            Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
                self.prepare_irreversible(change, LogLimit::Size)
            }
            Err(_) => self.prepare_irreversible(change, LogLimit::Unreadable),
        }
    }

    /// Prepares a change that cannot be undone.
    pub fn prepare_irreversible(&mut self, change: FileChange<'_>, limit: LogLimit) -> PreparedChange {
        let (subject, range) = match change {
            FileChange::Write { metadata, range, .. } | FileChange::PunchHole { metadata, range, .. } => {
                (Subject::Data(self.provisional_id_of(metadata)), range)
            }
            FileChange::Resize { metadata, .. } => (Subject::Inode(self.provisional_id_of(metadata)), WHOLE_FILE),
            FileChange::Create(path) | FileChange::Link(path) | FileChange::Remove(path) => {
                (self.names_at(path, path), WHOLE_FILE)
            }
            FileChange::Rename { from, to } | FileChange::Exchange(from, to) => (self.names_at(from, to), WHOLE_FILE),
        };
        PreparedChange(Prepared::Irreversible { subject, range, limit })
    }

    fn names_at(&mut self, first: &Path, second: &Path) -> Subject {
        match [first, second].map(|path| fs::metadata(path.parent()?).ok()) {
            [Some(first), Some(second)] => {
                Subject::Names([self.provisional_id_of(&first), self.provisional_id_of(&second)])
            }
            _ => Subject::Unknown,
        }
    }

    fn try_prepare(&mut self, change: FileChange<'_>) -> io::Result<Prepared> {
        let edit = |kind, metadata: &Metadata, old| Edit {
            position: Position::END,
            call: None,
            kind,
            old_length: metadata.len(),
            old,
        };
        let name = |change, created| Prepared::Name { change, created, deleted: None };
        Ok(match change {
            FileChange::Write { file, metadata, range } => {
                let (id, old) = self.read_old(file, metadata, range.clone())?;
                Prepared::Edits(id, vec![edit(EditKind::Write(range), metadata, old)])
            }
            FileChange::PunchHole { file, metadata, range } => {
                let (id, old) = self.read_old(file, metadata, range)?;
                let zeroed = old.ranges().map(|piece| edit(EditKind::Write(piece.clone()), metadata, old.part(piece)));
                Prepared::Edits(id, zeroed.collect())
            }
            FileChange::Resize { metadata, length, .. } if length == metadata.len() => Prepared::Nothing,
            FileChange::Resize { file, metadata, length } => {
                let (id, old) = self.read_old(file, metadata, length..u64::MAX)?;
                let edit = edit(EditKind::Resize(length), metadata, old);
                match (length, self.model) {
                    (0, DiskModel::Journal) => Prepared::Truncation(id, HostInode::of(metadata), edit),
                    _ => Prepared::Edits(id, vec![edit]),
                }
            }
            FileChange::Create(path) => name(NameChange::Create(self.slot(path)?), Some(path.to_owned())),
            FileChange::Link(path) => name(NameChange::Create(self.slot(path)?), None),
            FileChange::Remove(path) => {
                let (slot, file) = (self.slot(path)?, fs::symlink_metadata(path)?);
                let change = NameChange::Remove(slot, self.removed(path, &file));
                Prepared::Name { change, created: None, deleted: Some(self.copy_before_removal(path, &file)?) }
            }
            FileChange::Rename { from, to } => self.prepare_rename(from, to)?,
            FileChange::Exchange(first, second) => {
                name(NameChange::Exchange(self.slot(first)?, self.slot(second)?), None)
            }
        })
    }

    fn prepare_rename(&mut self, from: &Path, to: &Path) -> io::Result<Prepared> {
        // Usually the target does not exist. If it cannot be reached, the rename fails too.
        let (moved, replaced) = (fs::symlink_metadata(from)?, fs::symlink_metadata(to).ok());
        if replaced.as_ref().map(HostInode::of) == Some(HostInode::of(&moved)) {
            return Ok(Prepared::Nothing);
        }
        let deleted = replaced.as_ref().map(|file| self.copy_before_removal(to, file)).transpose()?;
        let (replaced, moves_directory) = (replaced.map(|file| self.removed(to, &file)), moved.is_dir());
        let change = NameChange::Rename { from: self.slot(from)?, to: self.slot(to)?, replaced, moves_directory };
        Ok(Prepared::Name { change, created: None, deleted })
    }

    pub(crate) fn id_of(&mut self, file: &Metadata) -> FileId {
        let known = self.ids.get(&HostInode::of(file)).copied();
        if let Some(id) = known.filter(|id| id.0 <= self.last_id) {
            return id;
        }
        self.last_id += 1;
        let id = FileId(self.last_id);
        self.ids.insert(HostInode::of(file), id);
        if let Some(provisional) = known {
            self.kept.replace_id(provisional, id);
            if let Some(mapping) = self.uncopied.remove(&provisional) {
                self.uncopied.insert(id, mapping);
            }
        }
        id
    }

    /// Returns an id for a kept change. It uses up no regular id, because those decide what a seed tears.
    pub(crate) fn provisional_id_of(&mut self, file: &Metadata) -> FileId {
        *self.ids.entry(HostInode::of(file)).or_insert_with(|| {
            self.last_provisional_id -= 1;
            FileId(self.last_provisional_id)
        })
    }

    fn slot(&mut self, path: &Path) -> io::Result<Slot> {
        let (directory, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
        Ok(Slot { directory: self.id_of(&fs::metadata(directory)?), name: name.to_owned() })
    }

    fn removed(&mut self, path: &Path, file: &Metadata) -> Removed {
        let id = self.id_of(file);
        if file.is_dir() { Removed::Directory(id, Attributes::of(path, file)) } else { Removed::File(id) }
    }

    fn copy_before_removal(&mut self, path: &Path, file: &Metadata) -> io::Result<(HostInode, Option<DeletedFile>)> {
        let id = self.id_of(file);
        self.find_stores(id, &WHOLE_FILE);
        let copy = if file.is_dir() { None } else { Some(DeletedFile::copy(path, file, self.limit)?) };
        Ok((HostInode::of(file), copy))
    }

    fn read_old(&mut self, path: &Path, file: &Metadata, range: Range<u64>) -> io::Result<(FileId, Pages)> {
        let id = self.id_of(file);
        self.find_kept_stores(id, &range);
        let range = range.start..range.end.min(file.len());
        let old = match self.files.get(&id).and_then(|log| log.mapping.as_ref()) {
            _ if range.is_empty() => Pages::default(),
            // Stores in this range are lost or saved together with the change.
            Some(mapping) => mapping.known.part(range),
            None => Pages::read(&File::open(path)?, range, self.limit)?,
        };
        Ok((id, old))
    }

    /// Logs a change that has succeeded. A write that cannot block may be logged before it happens, unless its file
    /// [is mapped](UndoLog::is_mapped).
    pub fn record(&mut self, change: PreparedChange, label: CallLabel) {
        match change.0 {
            Prepared::Edits(id, edits) => {
                for edit in edits {
                    self.record_edit(id, edit, &label);
                }
            }
            Prepared::Truncation(id, inode, edit) => {
                self.truncated.insert(id, inode);
                self.record_edit(id, edit, &label);
            }
            Prepared::Name { change, created, deleted } => {
                // A new file may reuse the inode of a deleted one. A path that is gone again has no inode to forget.
                for file in created.iter().filter_map(|path| fs::symlink_metadata(path).ok()) {
                    self.forget(&file);
                }
                if let Some(Removed::File(id)) = change.removed() {
                    *self.removals.entry(*id).or_default() += 1;
                }
                if let Some((inode, copy)) = deleted {
                    self.note_removal(inode, copy);
                }
                let position = self.last_position.take_next();
                self.push_name(position, change, label);
            }
            Prepared::Nothing => {}
            Prepared::Irreversible { subject, range, limit } => {
                self.find_all_stores();
                self.write_back(Position::END, limit);
                self.note_kept(subject, &range, &label.path, limit);
            }
        }
        self.keep_bounded();
    }

    /// `copy` is `None` for a directory.
    fn note_removal(&mut self, inode: HostInode, copy: Option<DeletedFile>) {
        let Some(id) = self.ids.get(&inode).copied() else { return };
        if copy.as_ref().is_none_or(|copy| copy.is_gone) {
            self.ids.remove(&inode);
            self.files.entry(id).and_modify(|log| log.mapping = None);
            self.uncopied.remove(&id);
            self.truncated.remove(&id);
        }
        self.size_at_most += copy.as_ref().map_or(0, |copy| copy.content.size());
        self.deleted.extend(copy.map(|copy| (id, copy)));
    }

    /// Notes that the inode of a new file may have belonged to another one.
    pub fn forget(&mut self, new_file: &Metadata) {
        self.ids.remove(&HostInode::of(new_file));
    }

    fn record_edit(&mut self, id: FileId, mut edit: Edit, label: &CallLabel) {
        if !edit.is_resize() && edit.range().is_empty() {
            return;
        }
        (edit.position, edit.call) = (self.last_position.take_next(), Some(label.call));
        self.size_at_most += edit.old.size().max(PAGE_BYTES);
        if edit.is_resize() && self.model == DiskModel::Journal {
            self.push_name(edit.position, NameChange::Resize(id), label.clone());
        }
        self.update_mapping(id, &edit);
        let log = self.files.entry(id).or_default();
        log.path.clone_from(&label.path);
        log.edits.push_back(edit);
    }

    fn push_name(&mut self, position: Position, change: NameChange, CallLabel { call, path }: CallLabel) {
        self.size_at_most += PAGE_BYTES;
        self.names.0.push_back(NameEntry { position, call, path, change });
    }

    /// Notes which of the files that were truncated to zero and written again have been closed. Call this before an
    /// `open` for writing, a change of names, a sync or a power loss.
    pub fn note_closed(&mut self, is_open: impl Fn(HostInode) -> bool) {
        let is_written = |id: &FileId| self.files.get(id).is_some_and(FileLog::has_unsynced_writes);
        let closed = self.truncated.iter().filter(|(id, inode)| is_written(id) && !is_open(**inode));
        let closed: Vec<_> = closed.map(|(id, _)| *id).collect();
        for id in closed {
            self.truncated.remove(&id);
            let position = self.last_position.take_next();
            self.push_name(position, NameChange::Flush(id), CallLabel { call: 0, path: String::new() });
        }
    }
}

/// Changes that a power loss keeps.
impl UndoLog {
    /// Notes that a file has unsynced data of which the log has not heard.
    pub fn note_unlogged_data(&mut self, file: &Metadata, path: &str, limit: LogLimit) {
        let id = self.provisional_id_of(file);
        self.note_kept(Subject::Data(id), &(0..file.len()), path, limit);
    }

    /// Notes a change of an extended attribute.
    pub fn note_extended_attribute(&mut self, file: &Metadata, path: &str) {
        let id = self.provisional_id_of(file);
        self.note_kept(Subject::Inode(id), &WHOLE_FILE, path, LogLimit::ExtendedAttribute);
    }

    /// Notes that anything may have changed.
    pub fn note_unknown_change(&mut self, limit: LogLimit) {
        self.note_kept(Subject::Unknown, &WHOLE_FILE, "", limit);
    }

    fn note_kept(&mut self, subject: Subject, range: &Range<u64>, path: &str, limit: LogLimit) {
        let now = self.kept.now(self.last_position);
        self.kept.add(subject, range, now, path, limit);
    }

    /// Returns, for each limit, one of the unsynced changes below `root` that a power loss would keep now.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn kept_changes(&mut self, root: &Path) -> io::Result<Vec<KeptChange>> {
        self.find_all_stores();
        if self.kept.is_empty() {
            return Ok(Vec::new());
        }
        let (tree, mut changes) = (Tree::scan(root, &self.ids)?, BTreeMap::new());
        for (subject, change) in self.kept.iter() {
            // The content of a file does not matter if it has no name, and cannot get one back.
            if subject.file().is_none_or(|id| tree.path_of(id).is_some() || self.deleted.contains_key(&id)) {
                changes.entry(change.limit).or_insert_with(|| change.clone());
            }
        }
        tree.finish()?;
        Ok(changes.into_values().collect())
    }
}

/// Syncs.
impl UndoLog {
    /// Begins a sync, which has no effect until it is finished.
    pub fn start_sync(&mut self, target: SyncTarget) -> StartedSync {
        let id = match target {
            SyncTarget::File(inode)
            | SyncTarget::FileRange { file: inode, .. }
            | SyncTarget::MappedRange { file: inode, .. }
            | SyncTarget::Directory(inode) => self.ids.get(&inode).copied(),
            SyncTarget::Everything => None,
        };
        if let Some(id) = id {
            self.find_stores(id, &target.pages(self.model));
        } else if target == SyncTarget::Everything {
            self.find_all_stores();
        }
        self.keep_bounded();
        StartedSync { target, id, last: self.last_position, start: self.kept.now(self.last_position) }
    }

    /// Returns whether a sync has data of its file to write, or names of its directory.
    #[must_use]
    pub fn has_writes_for(&self, sync: StartedSync) -> bool {
        match sync.target {
            SyncTarget::File(_) | SyncTarget::FileRange { .. } | SyncTarget::MappedRange { .. } => {
                let log = sync.id.and_then(|id| self.files.get(&id));
                log.is_some_and(|log| log.has_unsynced_writes_in(&sync.target.pages(self.model)))
            }
            SyncTarget::Directory(_) => sync.id.is_some_and(|id| self.names.0.iter().any(|it| it.change.is_in(id))),
            SyncTarget::Everything => !self.names.0.is_empty() || self.files.values().any(FileLog::has_unsynced_writes),
        }
    }

    /// Returns the files with unsynced writes, in a fixed order, each with its path.
    #[must_use]
    pub fn dirty_files(&self) -> Vec<(HostInode, String)> {
        let inodes: BTreeMap<_, _> = self.ids.iter().map(|(inode, id)| (*id, *inode)).collect();
        let dirty = self.files.iter().filter(|(_, log)| log.has_unsynced_writes());
        dirty.filter_map(|(id, log)| Some((*inodes.get(id)?, log.path.clone()))).collect()
    }

    /// Makes durable what a sync covers.
    pub fn finish_sync(&mut self, StartedSync { target, id, last, start }: StartedSync) {
        let is_total = target == SyncTarget::Everything;
        let saves_all_metadata = is_total || self.model == DiskModel::Journal;
        self.kept.sync(start, |subject| match subject {
            Subject::Data(_) | Subject::Unknown => is_total,
            Subject::DroppedData(_) => false,
            Subject::Inode(file) => saves_all_metadata || id == Some(file),
            Subject::Names(directories) => saves_all_metadata || id.is_some_and(|id| directories.contains(&id)),
        });
        match (target, self.model) {
            (SyncTarget::Everything, _) => return self.sync_all(last),
            (_, DiskModel::Journal) => self.sync_names(last),
            (SyncTarget::Directory(_), DiskModel::Posix) => {
                self.keep_names(|entry| entry.position <= last && id.is_some_and(|id| entry.change.is_in(id)));
            }
            (SyncTarget::File(_) | SyncTarget::FileRange { .. } | SyncTarget::MappedRange { .. }, DiskModel::Posix) => {
            }
        }
        if let Some(id) = id {
            let pages = target.pages(self.model);
            self.change_file(id, |log| log.sync_pages(&pages, last));
            self.kept.sync_data(id, &pages, start);
            // A program that syncs a file does not rely on the flush at its close.
            self.truncated.remove(&id);
        }
    }

    /// Ends the sync of a file with an error, as Linux does: the data stays readable, and later syncs succeed without
    /// saving it. A directory keeps its unsynced names.
    pub fn fail_sync(&mut self, StartedSync { target, id, last, .. }: StartedSync) {
        let (Some(_), Some(id)) = (target.file(), id) else { return };
        let pages = target.pages(self.model);
        self.kept.fail_sync(id);
        self.change_file(id, |log| {
            log.drop_writes(&pages, last);
            log.has_unreported_error = true;
        });
        if self.model == DiskModel::Journal {
            self.sync_names(last);
        }
    }

    /// Returns whether a sync has failed to write a file since this was last asked.
    pub fn take_error(&mut self, file: HostInode) -> bool {
        let log = self.ids.get(&file).and_then(|id| self.files.get_mut(id));
        log.is_some_and(|log| std::mem::take(&mut log.has_unreported_error))
    }

    pub(crate) fn change_file(&mut self, id: FileId, change: impl FnOnce(&mut FileLog)) {
        let Some(log) = self.files.get_mut(&id) else { return };
        change(log);
        if log.is_empty() {
            self.files.remove(&id);
        }
    }

    fn sync_names(&mut self, last: Position) {
        let entries = self.names.take_up_to(last);
        self.note_durable(&entries);
    }

    /// Makes the selected changes of names durable, with those that must come before them.
    pub(crate) fn keep_names(&mut self, is_selected: impl Fn(&NameEntry) -> bool) {
        let entries = self.names.take_durable(self.model, is_selected);
        self.note_durable(&entries);
    }

    fn note_durable(&mut self, entries: &[NameEntry]) {
        // One pass over a file's log saves all its lengths.
        let mut last_resizes = BTreeMap::new();
        for entry in entries {
            match (&entry.change, entry.change.removed()) {
                (NameChange::Resize(id), _) => _ = last_resizes.insert(*id, entry.position),
                (NameChange::Flush(id), _) => {
                    self.change_file(*id, |log| log.sync(entry.position));
                    self.kept.sync_data(*id, &WHOLE_FILE, KeptOrder::at(entry.position));
                }
                (_, Some(Removed::File(id))) => self.note_durable_removal(*id),
                (_, Some(Removed::Directory(..)) | None) => {}
            }
        }
        for (id, last) in last_resizes {
            self.change_file(id, |log| log.sync_length(last));
        }
    }

    fn note_durable_removal(&mut self, id: FileId) {
        let count = self.removals.remove(&id).unwrap_or(1);
        if count > 1 {
            self.removals.insert(id, count - 1);
        } else if self.deleted.remove(&id).is_some_and(|copy| copy.is_gone) {
            self.files.remove(&id);
        }
    }

    fn sync_all(&mut self, last: Position) {
        self.sync_names(last);
        self.files.retain(|_, log| {
            log.sync(last);
            !log.is_empty()
        });
    }
}

/// The bound, and the end of an incarnation.
impl UndoLog {
    fn write_back(&mut self, last: Position, limit: LogLimit) {
        for (id, log) in &mut self.files {
            for edit in log.edits.iter().take_while(|edit| edit.position <= last) {
                let subject = if edit.is_resize() { Subject::Inode(*id) } else { Subject::Data(*id) };
                self.kept.add(subject, &edit.range(), KeptOrder::at(edit.position), &log.path, limit);
            }
            let dropped_pages = log.dropped.len();
            log.dropped.retain(|_, edits| edits.iter().any(|edit| edit.position > last));
            if log.dropped.len() < dropped_pages {
                self.kept.add(Subject::DroppedData(*id), &WHOLE_FILE, KeptOrder::at(last), &log.path, limit);
            }
        }
        for entry in self.names.0.iter().take_while(|entry| entry.position <= last) {
            self.kept.add(entry.change.subject(), &WHOLE_FILE, KeptOrder::at(entry.position), &entry.path, limit);
        }
        self.sync_all(last);
    }

    pub(crate) fn keep_bounded(&mut self) {
        // Measuring takes linear time, so the log may grow by a quarter in between.
        if self.size_at_most <= self.limit + self.limit / 4 {
            return;
        }
        let edits = self.files.values().flat_map(FileLog::all_edits).map(|edit| (edit.position, edit.old.size()));
        let names = self.names.0.iter().map(|entry| match entry.change.removed() {
            Some(Removed::File(id)) => (entry.position, self.deleted.get(id).map_or(0, |copy| copy.content.size())),
            Some(Removed::Directory(..)) | None => (entry.position, 0),
        });
        let mut sizes: Vec<_> = edits.chain(names).map(|(position, size)| (position, size.max(PAGE_BYTES))).collect();
        sizes.sort_unstable();
        self.size_at_most = 0;
        for (position, size) in sizes.into_iter().rev() {
            if self.size_at_most + size > self.limit {
                return self.write_back(position, LogLimit::Size);
            }
            self.size_at_most += size;
        }
    }

    /// Encodes the log when all processes that use the directory end, so that a later power loss can still use it.
    #[must_use]
    pub fn save(mut self) -> Vec<u8> {
        self.find_all_stores();
        self.note_closed(|_| false);
        postcard::to_stdvec(&self).expect("the log consists of plain data")
    }

    /// Decodes what [`UndoLog::save`] has returned.
    ///
    /// # Errors
    /// If the bytes are something else.
    pub fn load(bytes: &[u8]) -> io::Result<Self> {
        postcard::from_bytes(bytes).map_err(io::Error::other)
    }
}
