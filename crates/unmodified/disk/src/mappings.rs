//! The part of the undo log that finds stores into mapped files. They need no syscall, so files are compared.

use std::fs::{self, File};
use std::ops::Range;
use std::path::Path;

use crate::file_log::{Edit, EditKind, MappedFile};
use crate::kept::Subject;
use crate::log::UndoLog;
use crate::page_set::WHOLE_FILE;
use crate::pages::{PAGE_BYTES, Pages};
use crate::tree::{FileId, HostInode};
use crate::uncopied::UncopiedMapping;

impl UndoLog {
    /// Notes that a file can be changed through a mapping from now on.
    pub fn note_mapping(&mut self, file: &Path, path: &str) {
        // Without its inode, the log cannot track the file.
        let Ok(metadata) = fs::metadata(file) else { return };
        let (id, inode) = (self.provisional_id_of(&metadata), HostInode::of(&metadata));
        if self.has_copy(id) {
            return;
        }
        // A file that cannot be opened or copied is tracked as an uncopied mapping, which records the limit.
        let file = File::open(file).ok();
        let known = file.as_ref().and_then(|file| Pages::read(file, 0..metadata.len(), self.limit).ok());
        match (file, known) {
            (Some(file), Some(known)) => {
                // The file may have been too large when it was last mapped.
                self.end_uncopied_mapping(id);
                let id = self.id_of(&metadata);
                let log = self.files.entry(id).or_default();
                (log.mapping, log.path) = (Some(MappedFile { inode, file, known }), path.to_owned());
            }
            (file, _) => {
                self.uncopied.entry(id).or_insert_with(|| UncopiedMapping::new(inode, path.to_owned(), file, None));
            }
        }
    }

    /// Returns whether a file may have a writable mapping.
    #[must_use]
    pub fn is_mapped(&self, file: HostInode) -> bool {
        self.ids.get(&file).is_some_and(|id| self.has_copy(*id) || self.uncopied.contains_key(id))
    }

    fn has_copy(&self, id: FileId) -> bool {
        self.files.get(&id).is_some_and(|log| log.mapping.is_some())
    }

    /// Frees the copies of the files that are no longer mapped.
    pub fn forget_mappings(&mut self, is_still_mapped: impl Fn(HostInode) -> bool) {
        let is_unmapped = |mapped: &MappedFile| !is_still_mapped(mapped.inode);
        let unmapped = self.files.iter().filter(|(_, log)| log.mapping.as_ref().is_some_and(is_unmapped));
        for id in unmapped.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.find_stores(id, &WHOLE_FILE);
            self.change_file(id, |log| log.mapping = None);
        }
        self.keep_bounded();
    }

    /// Stops watching the files without a copy that are no longer mapped. Call this before a sync.
    pub fn forget_uncopied_mappings(&mut self, is_still_mapped: impl Fn(HostInode) -> bool) {
        let unmapped = self.uncopied.iter().filter(|(_, mapping)| !is_still_mapped(mapping.inode));
        for id in unmapped.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.end_uncopied_mapping(id);
        }
    }

    fn end_uncopied_mapping(&mut self, id: FileId) {
        self.find_kept_stores(id, &WHOLE_FILE);
        self.uncopied.remove(&id);
    }

    /// Notes that the lowest bit of a byte has flipped on the disk, so that a power loss does not take it for a store.
    pub fn note_flip(&mut self, file: HostInode, offset: u64) {
        let Some(id) = self.ids.get(&file) else { return };
        let range = offset..offset + 1;
        if let Some(mapping) = self.uncopied.get_mut(id) {
            mapping.take_changes(&range);
        } else if let Some(MappedFile { known, .. }) = self.files.get_mut(id).and_then(|log| log.mapping.as_mut()) {
            let mut flipped = Pages::default();
            flipped.insert(offset, &[known.bytes(&range)[0] ^ 1]);
            known.update(range, &flipped);
        }
    }

    /// Notes what a syscall has done to a file, so that it is not taken for a store.
    pub(crate) fn update_mapping(&mut self, id: FileId, edit: &Edit) {
        if let Some(MappedFile { file, known, .. }) = self.files.get_mut(&id).and_then(|log| log.mapping.as_mut()) {
            match &edit.kind {
                EditKind::Resize(length) => known.truncate(*length),
                EditKind::Write(range) => match Pages::read(file, range.clone(), self.limit) {
                    Ok(written) => known.update(range.clone(), &written),
                    Err(_) => self.abandon_copy(id),
                },
            }
        }
        if let Some(mapping) = self.uncopied.get_mut(&id) {
            mapping.take_changes(&match &edit.kind {
                EditKind::Resize(length) => *length..edit.old_length,
                EditKind::Write(range) => range.clone(),
            });
        }
    }

    fn abandon_copy(&mut self, id: FileId) {
        if let Some(log) = self.files.get_mut(&id)
            && let Some(MappedFile { inode, file, known }) = log.mapping.take()
        {
            self.uncopied.insert(id, UncopiedMapping::new(inode, log.path.clone(), Some(file), Some(&known)));
        }
    }

    /// `pages` begins and ends at page boundaries.
    pub(crate) fn find_stores(&mut self, id: FileId, pages: &Range<u64>) {
        if let Some(log) = self.files.get_mut(&id) {
            match log.find_stores(pages, &mut self.last_position, self.limit) {
                Ok(count) => self.size_at_most += count * PAGE_BYTES,
                Err(_) => self.abandon_copy(id),
            }
        }
        self.find_kept_stores(id, pages);
    }

    pub(crate) fn find_kept_stores(&mut self, id: FileId, range: &Range<u64>) {
        let Some(mapping) = self.uncopied.get_mut(&id) else { return };
        let now = self.kept.now(self.last_position);
        for page in mapping.take_changes(range) {
            self.kept.add(Subject::Data(id), &page, now, &mapping.path, mapping.limit);
        }
    }

    pub(crate) fn find_all_stores(&mut self) {
        let others = self.uncopied.keys().filter(|id| !self.files.contains_key(id));
        for id in self.files.keys().chain(others).copied().collect::<Vec<_>>() {
            self.find_stores(id, &WHOLE_FILE);
        }
    }
}
