//! The undo log of a directory: notes changes, drops the notes at syncs, and keeps its size bounded.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use splitbrain_core::wire::program_disk::DiskModel;

use crate::file_log::{Edit, EditKind, FileLog, MappedFile, Position};
use crate::names::{NameChange, NameEntry, NameLog, Removed, Slot};
use crate::pages::{PAGE_BYTES, Pages};
use crate::tree::{Attributes, DeletedFile, FileId, HostInode};

/// How much of the latest changes the log keeps. Older ones count as written back, as a kernel does under memory
/// pressure. A change counts as the bytes that it has replaced, and at least as a page.
pub const LOG_BYTES: u64 = 256 << 20;

/// The changes of a directory that a power loss can still take.
#[derive(Serialize, Deserialize)]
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
    last_position: Position,
    /// The size when it was last measured, plus what was added since.
    size_at_most: u64,
    /// The mapped files whose stores are no longer found, until the caller takes them.
    abandoned_mappings: Vec<String>,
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
    /// A change that cannot be undone, such as a move into or out of the directory.
    Irreversible,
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
    Irreversible,
}

/// What a sync saves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub enum SyncTarget {
    File(HostInode),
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
}

impl PreparedChange {
    /// Returns whether recording the change will make everything durable, because it cannot be undone.
    #[must_use]
    pub fn is_irreversible(&self) -> bool {
        matches!(self.0, Prepared::Irreversible)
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
        Self {
            model,
            limit: LOG_BYTES,
            files: BTreeMap::new(),
            names: NameLog::default(),
            ids: BTreeMap::new(),
            deleted: BTreeMap::new(),
            removals: BTreeMap::new(),
            truncated: BTreeMap::new(),
            last_id: 0,
            last_position: Position::default(),
            size_at_most: 0,
            abandoned_mappings: Vec::new(),
        }
    }

    /// Returns an empty log with the same model.
    #[must_use]
    pub fn emptied(&self) -> Self {
        Self::new(self.model)
    }

    /// Reads what a change is about to replace. Nothing else may change the directory until [`UndoLog::record`].
    pub fn prepare(&mut self, change: FileChange<'_>) -> PreparedChange {
        // The program may use a file that this process cannot read, or replace more than the log can hold.
        PreparedChange(self.try_prepare(change).unwrap_or(Prepared::Irreversible))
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
            FileChange::Irreversible => Prepared::Irreversible,
        })
    }

    fn prepare_rename(&mut self, from: &Path, to: &Path) -> io::Result<Prepared> {
        let (moved, replaced) = (fs::symlink_metadata(from)?, fs::symlink_metadata(to).ok());
        if replaced.as_ref().map(HostInode::of) == Some(HostInode::of(&moved)) {
            return Ok(Prepared::Nothing);
        }
        let deleted = replaced.as_ref().map(|file| self.copy_before_removal(to, file)).transpose()?;
        let (replaced, moves_directory) = (replaced.map(|file| self.removed(to, &file)), moved.is_dir());
        let change = NameChange::Rename { from: self.slot(from)?, to: self.slot(to)?, replaced, moves_directory };
        Ok(Prepared::Name { change, created: None, deleted })
    }

    fn id_of(&mut self, file: &Metadata) -> FileId {
        *self.ids.entry(HostInode::of(file)).or_insert_with(|| {
            self.last_id += 1;
            FileId(self.last_id)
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
        self.find_stores(id);
        Ok((HostInode::of(file), (!file.is_dir()).then(|| DeletedFile::copy(path, file, self.limit)).transpose()?))
    }

    fn read_old(&mut self, path: &Path, file: &Metadata, range: Range<u64>) -> io::Result<(FileId, Pages)> {
        let (id, range) = (self.id_of(file), range.start..range.end.min(file.len()));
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
            Prepared::Edits(id, edits) => edits.into_iter().for_each(|edit| self.record_edit(id, edit, &label)),
            Prepared::Truncation(id, inode, edit) => {
                self.truncated.insert(id, inode);
                self.record_edit(id, edit, &label);
            }
            Prepared::Name { change, created, deleted } => {
                created.iter().filter_map(|path| fs::symlink_metadata(path).ok()).for_each(|file| self.forget(&file));
                if let Some(Removed::File(id)) = change.removed() {
                    *self.removals.entry(*id).or_default() += 1;
                }
                deleted.into_iter().for_each(|(inode, copy)| self.note_removal(inode, copy));
                let position = self.last_position.take_next();
                self.push_name(position, change, label);
            }
            Prepared::Nothing => {}
            Prepared::Irreversible => {
                self.find_all_stores();
                self.write_back(Position::END);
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
        let log = self.files.entry(id).or_default();
        log.path.clone_from(&label.path);
        if let Some(MappedFile { file, known }) = &mut log.mapping {
            match &edit.kind {
                EditKind::Resize(length) => known.truncate(*length),
                EditKind::Write(range) => match Pages::read(file, range.clone(), self.limit) {
                    Ok(written) => known.update(range.clone(), &written),
                    Err(_) => self.abandoned_mappings.extend(log.mapping.take().map(|_| label.path.clone())),
                },
            }
        }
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

/// Mapped files.
impl UndoLog {
    /// Notes that a file can be changed through a mapping from now on.
    pub fn note_mapping(&mut self, file: &Path, path: &str) {
        if self.copy_mapped_file(file, path).is_err() {
            self.abandoned_mappings.push(path.to_owned());
        }
    }

    /// Returns the mapped files that have turned out to be unreadable or larger than [`LOG_BYTES`]. Their stores survive.
    pub fn take_abandoned_mappings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.abandoned_mappings)
    }

    /// Frees the copies of the files that are no longer mapped.
    pub fn forget_mappings(&mut self, is_still_mapped: impl Fn(HostInode) -> bool) {
        let is_unmapped =
            |mapped: &MappedFile| mapped.file.metadata().is_ok_and(|it| !is_still_mapped(HostInode::of(&it)));
        let unmapped = self.files.iter().filter(|(_, log)| log.mapping.as_ref().is_some_and(is_unmapped));
        for id in unmapped.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.find_stores(id);
            self.change_file(id, |log| log.mapping = None);
        }
        self.keep_bounded();
    }

    /// Notes that the lowest bit of a byte has flipped on the disk, so that a power loss does not take it for a store.
    pub fn note_flip(&mut self, file: HostInode, offset: u64) {
        let log = self.ids.get(&file).and_then(|id| self.files.get_mut(id));
        let Some(MappedFile { known, .. }) = log.and_then(|log| log.mapping.as_mut()) else { return };
        let (range, mut flipped) = (offset..offset + 1, Pages::default());
        flipped.insert(offset, &[known.bytes(&range)[0] ^ 1]);
        known.update(range, &flipped);
    }

    fn copy_mapped_file(&mut self, file: &Path, path: &str) -> io::Result<()> {
        let file = File::open(file)?;
        let metadata = file.metadata()?;
        if self.is_mapped(HostInode::of(&metadata)) {
            return Ok(());
        }
        let known = Pages::read(&file, 0..metadata.len(), self.limit)?;
        let id = self.id_of(&metadata);
        let log = self.files.entry(id).or_default();
        (log.mapping, log.path) = (Some(MappedFile { file, known }), path.to_owned());
        Ok(())
    }

    /// Returns whether a file may have a writable mapping.
    #[must_use]
    pub fn is_mapped(&self, file: HostInode) -> bool {
        self.ids.get(&file).and_then(|id| self.files.get(id)).is_some_and(|log| log.mapping.is_some())
    }

    fn find_stores(&mut self, id: FileId) {
        let Some(log) = self.files.get_mut(&id) else { return };
        match log.find_stores(&mut self.last_position, self.limit) {
            Ok(pages) => self.size_at_most += pages * PAGE_BYTES,
            Err(_) => self.abandoned_mappings.extend(log.mapping.take().map(|_| log.path.clone())),
        }
    }

    pub(crate) fn find_all_stores(&mut self) {
        self.files.keys().copied().collect::<Vec<_>>().into_iter().for_each(|id| self.find_stores(id));
    }
}

/// Syncs.
impl UndoLog {
    /// Begins a sync, which has no effect until it is finished.
    pub fn start_sync(&mut self, target: SyncTarget) -> StartedSync {
        let id = match target {
            SyncTarget::File(inode) | SyncTarget::Directory(inode) => self.ids.get(&inode).copied(),
            SyncTarget::Everything => None,
        };
        match target {
            SyncTarget::Everything => self.find_all_stores(),
            SyncTarget::File(_) | SyncTarget::Directory(_) => id.into_iter().for_each(|id| self.find_stores(id)),
        }
        self.keep_bounded();
        StartedSync { target, id, last: self.last_position }
    }

    /// Returns whether a sync has data of its file to write, or names of its directory.
    #[must_use]
    pub fn has_writes_for(&self, sync: StartedSync) -> bool {
        match sync.target {
            SyncTarget::File(_) => sync.id.and_then(|id| self.files.get(&id)).is_some_and(FileLog::has_unsynced_writes),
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
    pub fn finish_sync(&mut self, StartedSync { target, id, last }: StartedSync) {
        match (target, self.model) {
            (SyncTarget::Everything, _) => return self.sync_all(last),
            (_, DiskModel::Journal) => self.sync_names(last),
            (SyncTarget::Directory(_), DiskModel::Posix) => {
                self.keep_names(|entry| entry.position <= last && id.is_some_and(|id| entry.change.is_in(id)));
            }
            (SyncTarget::File(_), DiskModel::Posix) => {}
        }
        if let Some(id) = id {
            self.change_file(id, |log| log.sync(last));
            // A program that syncs a file does not rely on the flush at its close.
            self.truncated.remove(&id);
        }
    }

    /// Ends the sync of a file with an error, as Linux does: the data stays readable, and later syncs succeed without
    /// saving it. A directory keeps its unsynced names.
    pub fn fail_sync(&mut self, StartedSync { target, id, last }: StartedSync) {
        let (SyncTarget::File(_), Some(id)) = (target, id) else { return };
        self.change_file(id, |log| {
            log.drop_writes(last);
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

    fn change_file(&mut self, id: FileId, change: impl FnOnce(&mut FileLog)) {
        if self.files.get_mut(&id).is_some_and(|log| {
            change(log);
            log.is_empty()
        }) {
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
                (NameChange::Flush(id), _) => self.change_file(*id, |log| log.sync(entry.position)),
                (_, Some(Removed::File(id))) => self.note_durable_removal(*id),
                (_, Some(Removed::Directory(..)) | None) => {}
            }
        }
        last_resizes.into_iter().for_each(|(id, last)| self.change_file(id, |log| log.sync_length(last)));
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
    fn write_back(&mut self, last: Position) {
        for log in self.files.values_mut() {
            log.dropped.retain(|_, edits| edits.iter().any(|edit| edit.position > last));
        }
        self.sync_all(last);
    }

    fn keep_bounded(&mut self) {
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
                return self.write_back(position);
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
