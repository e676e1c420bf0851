//! Applies the undo log to the real files, and says what was lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use splitbrain_core::base::Draw;
use splitbrain_core::wire::program_disk::{DiskLoss, DiskModel, DiskOperation, KeptChanges};

use crate::file_log::{Edit, FileLog, Position};
use crate::log::{SyncTarget, UndoLog};
use crate::names::{NameChange, Removed, Slot};
use crate::pages::{PAGE_BYTES, split};
use crate::tearing::{SECTOR_BYTES, Survivors, last_surviving_resize, surviving_names};
use crate::tree::{HostInode, Tree};

/// The result of a power loss.
#[derive(Debug)]
pub struct PowerLoss {
    /// What was lost, oldest first.
    pub losses: Vec<DiskLoss>,
    /// The deleted files and directories that are back, under new inodes.
    pub restored: Vec<HostInode>,
    /// Whether anything was unsynced.
    pub had_unsynced_changes: bool,
}

impl UndoLog {
    /// Undoes unsynced changes below `root`: all of them, or with `tearing` those that it chooses. No process may use
    /// the directory meanwhile.
    ///
    /// # Errors
    /// If the files cannot be changed.
    pub fn lose_power(mut self, root: &Path, tearing: Option<Draw>) -> io::Result<PowerLoss> {
        self.find_all_stores();
        let had_unsynced_changes =
            !self.names.0.is_empty() || self.files.values().any(|log| log.all_edits().next().is_some());
        if !had_unsynced_changes {
            return Ok(PowerLoss { losses: Vec::new(), restored: Vec::new(), had_unsynced_changes });
        }
        if let Some(draw) = tearing {
            let positions: Vec<_> = self.names.0.iter().map(|entry| entry.position).collect();
            self.keep_names(surviving_names(self.model, &positions, draw.named("names")));
        }
        let (mut tree, mut losses) = (Tree::scan(root, &self.ids)?, Vec::new());
        while let Some(entry) = self.names.0.pop_back() {
            let Some(operation) = self.undo_name(&mut tree, &entry.change)? else { continue };
            losses.push((entry.position, loss_of_call(operation, entry.path, entry.call)));
        }
        for (id, log) in self.files {
            let undo = FileUndo { file: tree.open(id)?, model: self.model, lost: BTreeMap::new() };
            losses.extend(undo.apply(log, tearing.map(|draw| draw.numbered(id.0)))?);
        }
        losses.sort_by_key(|(position, _)| *position);
        let losses = losses.into_iter().map(|(_, loss)| loss).collect();
        Ok(PowerLoss { losses, restored: tree.finish()?, had_unsynced_changes })
    }

    /// Makes changes durable, as if the kernel had written them back just before a power loss.
    pub fn keep(&mut self, kept: KeptChanges) {
        match kept {
            KeptChanges::Nothing => {}
            KeptChanges::Names => {
                self.find_all_stores();
                // A flush saves data, so it happens only if a later name depends on it.
                self.keep_names(|entry| !matches!(entry.change, NameChange::Flush(_)));
                for log in self.files.values_mut() {
                    log.sync_length(Position::END);
                }
            }
            KeptChanges::All => {
                let sync = self.start_sync(SyncTarget::Everything);
                self.finish_sync(sync);
            }
        }
    }

    /// A change in a directory that is gone needs no undoing.
    fn undo_name(&self, tree: &mut Tree, change: &NameChange) -> io::Result<Option<DiskOperation>> {
        let path = |tree: &Tree, slot: &Slot| Some(tree.path_of(slot.directory)?.join(&slot.name));
        let restore = |tree: &mut Tree, slot, removed: &Removed| match (path(tree, slot), removed) {
            (Some(path), Removed::File(id)) => tree.restore_file(*id, &path, self.deleted.get(id)),
            (Some(path), Removed::Directory(id, attributes)) => tree.restore_directory(*id, &path, attributes),
            (None, _) => Ok(()),
        };
        let operation = match change {
            NameChange::Create(slot) => {
                if let Some(path) = path(tree, slot) {
                    tree.remove(&path)?;
                }
                DiskOperation::Create
            }
            NameChange::Remove(slot, removed) => restore(tree, slot, removed).map(|()| DiskOperation::Remove)?,
            NameChange::Rename { from, to, replaced, .. } => {
                match (path(tree, to), path(tree, from)) {
                    (Some(now), Some(before)) => tree.rename(&now, &before)?,
                    (Some(now), None) => tree.remove(&now)?,
                    (None, _) => {}
                }
                if let Some(replaced) = replaced {
                    restore(tree, to, replaced)?;
                }
                DiskOperation::Rename
            }
            NameChange::Exchange(first, second) => {
                if let (Some(one), Some(other)) = (path(tree, first), path(tree, second)) {
                    tree.exchange(&one, &other)?;
                }
                DiskOperation::Rename
            }
            NameChange::Resize(_) | NameChange::Flush(_) => return Ok(None),
        };
        Ok(Some(operation))
    }
}

fn loss_of_call(operation: DiskOperation, file: String, call: u64) -> DiskLoss {
    DiskLoss { operation, file, calls: vec![call], bytes: None, is_torn: false }
}

/// Undoes the changes of one file.
struct FileUndo {
    /// `None` if it has lost its name. Its writes are then only counted.
    file: Option<File>,
    model: DiskModel,
    lost: BTreeMap<Position, LostWrite>,
}

struct LostWrite {
    call: Option<u64>,
    bytes: u64,
    is_torn: bool,
}

impl FileUndo {
    fn apply(mut self, mut log: FileLog, tearing: Option<Draw>) -> io::Result<Vec<(Position, DiskLoss)>> {
        let tearing = if self.file.is_some() { tearing } else { None };
        if let (Some(draw), DiskModel::Posix) = (tearing, self.model) {
            let resizes: Vec<_> = log.edits.iter().filter(|edit| edit.is_resize()).map(|edit| edit.position).collect();
            log.sync_length(last_surviving_resize(&resizes, draw));
        }
        // Old and new content must not mix, so a lost resize takes all later writes with it.
        let (mut writes, mut losses) = (Vec::from(std::mem::take(&mut log.edits)), Vec::new());
        let first_resize = writes.iter().position(Edit::is_resize).unwrap_or(writes.len());
        for edit in writes.drain(first_resize..).rev() {
            self.undo_whole(&edit)?;
            if let Some(call) = edit.call
                && edit.is_resize()
            {
                losses.push((edit.position, loss_of_call(DiskOperation::Resize, log.path.clone(), call)));
            }
        }
        if !writes.is_empty() {
            self.undo_writes(&writes, &Survivors::choose(&writes, tearing), &mut log)?;
        }
        let length = self.length()?;
        for edit in log.dropped.values().flat_map(|edits| edits.iter().rev()) {
            let range = edit.range();
            self.restore(edit, range.start..range.end.min(length))?;
            self.note_lost(edit, range.end - range.start);
        }
        losses.extend(
            [DiskOperation::Write, DiskOperation::MappedWrite].map(|it| self.loss(it, &log.path)).into_iter().flatten(),
        );
        Ok(losses)
    }

    fn length(&self) -> io::Result<u64> {
        self.file.as_ref().map_or(Ok(0), |file| Ok(file.metadata()?.len()))
    }

    fn undo_whole(&mut self, edit: &Edit) -> io::Result<()> {
        let range = edit.range();
        self.note_lost(edit, range.end - range.start);
        let Some(file) = &self.file else { return Ok(()) };
        file.set_len(edit.old_length)?;
        if edit.is_resize() {
            edit.old.write_to(file)
        } else {
            self.restore(edit, range.start..range.end.min(edit.old_length))
        }
    }

    fn undo_writes(&mut self, writes: &[Edit], survivors: &Survivors, log: &mut FileLog) -> io::Result<()> {
        let length = survivors.length.min(self.length()?);
        // The sectors into which a surviving append has gone. They were written with everything before it.
        let mut appended = BTreeSet::new();
        for (index, edit) in writes.iter().enumerate().rev() {
            let range = edit.range();
            let first_new = range.start.max(edit.old_length);
            // A journal extends a file only after the new data is on the disk.
            let keeps_append = self.model == DiskModel::Journal && first_new < range.end.min(length);
            appended.extend(keeps_append.then_some(first_new / SECTOR_BYTES));
            let mut lost = range.end.saturating_sub(length.max(range.start));
            for piece in split(range.start..range.end.min(length), SECTOR_BYTES) {
                let is_kept = keeps_append && piece.end > first_new
                    || appended.contains(&(piece.start / SECTOR_BYTES))
                    || index < survivors.writes_in_sector(piece.start);
                if is_kept {
                    log.save_dropped(piece);
                } else {
                    lost += piece.end - piece.start;
                    self.restore(edit, piece)?;
                }
            }
            self.note_lost(edit, lost);
            self.lost.entry(edit.position).and_modify(|write| write.is_torn = lost < range.end - range.start);
        }
        self.file.as_ref().map_or(Ok(()), |file| file.set_len(length))
    }

    fn restore(&self, edit: &Edit, range: Range<u64>) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        for piece in split(range, PAGE_BYTES) {
            file.write_all_at(&edit.old.bytes(&piece), piece.start)?;
        }
        Ok(())
    }

    fn note_lost(&mut self, edit: &Edit, bytes: u64) {
        if bytes > 0 {
            let new = LostWrite { call: edit.call, bytes: 0, is_torn: false };
            self.lost.entry(edit.position).or_insert(new).bytes += bytes;
        }
    }

    /// Sums up the lost writes of one kind.
    fn loss(&self, operation: DiskOperation, path: &str) -> Option<(Position, DiskLoss)> {
        let writes = self.lost.iter().filter(|(_, write)| write.call.is_some() == (operation == DiskOperation::Write));
        let mut calls: Vec<_> = writes.clone().filter_map(|(_, write)| write.call).collect();
        calls.dedup();
        let bytes = Some(writes.clone().map(|(_, write)| write.bytes).sum());
        let is_torn = writes.clone().any(|(_, write)| write.is_torn);
        Some((*writes.clone().next()?.0, DiskLoss { operation, file: path.to_owned(), calls, bytes, is_torn }))
    }
}
