//! The unsynced changes of the content and length of one file.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::page_set::{WHOLE_FILE, overlap};
use crate::pages::{PAGE_BYTES, Pages, split};
use crate::tree::HostInode;

/// The position of a change among all changes of the directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position(pub u64);

impl Position {
    /// Comes after every change.
    pub const END: Self = Self(u64::MAX);

    pub fn take_next(&mut self) -> Self {
        self.0 += 1;
        *self
    }
}

/// Oldest first.
#[derive(Default, Serialize, Deserialize)]
pub struct FileLog {
    /// The file's path in the data directory at its last change.
    pub path: String,
    pub edits: VecDeque<Edit>,
    /// The parts of writes that a failed sync has marked clean, by page. Only a later write to the page saves them.
    pub dropped: BTreeMap<u64, Vec<Edit>>,
    /// Whether writeback has failed, and no sync of this file has said so.
    pub has_unreported_error: bool,
    #[serde(skip)]
    pub mapping: Option<MappedFile>,
}

/// How to take back one change.
#[derive(Clone, Serialize, Deserialize)]
pub struct Edit {
    pub position: Position,
    /// `None` for stores into a mapping.
    pub call: Option<u64>,
    pub kind: EditKind,
    /// The length that the file gets back.
    pub old_length: u64,
    /// What was overwritten or cut off.
    pub old: Pages,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum EditKind {
    Write(Range<u64>),
    Resize(u64),
}

/// A file with a shared, writable mapping. Stores need no syscall, so they are found by comparison.
pub struct MappedFile {
    pub inode: HostInode,
    pub file: File,
    /// The content without the stores that are not in the log yet.
    pub known: Pages,
}

impl Edit {
    /// Returns the range of a write. That of a resize is empty.
    pub fn range(&self) -> Range<u64> {
        if let EditKind::Write(range) = &self.kind { range.clone() } else { 0..0 }
    }

    pub fn is_resize(&self) -> bool {
        matches!(self.kind, EditKind::Resize(_))
    }

    /// Returns the part of a write that is in a range.
    fn part(&self, range: &Range<u64>) -> Option<Self> {
        let part = overlap(&self.range(), range);
        (!part.is_empty()).then(|| Self { old: self.old.part(part.clone()), kind: EditKind::Write(part), ..*self })
    }

    /// Shortens a write to a file that was truncated later. Returns whether anything is left.
    fn cut_at(&mut self, length: u64) -> bool {
        let EditKind::Write(range) = &mut self.kind else { return true };
        range.end = range.end.min(length);
        self.old.truncate(length);
        !range.is_empty()
    }
}

impl FileLog {
    pub fn is_empty(&self) -> bool {
        self.edits.is_empty() && self.dropped.is_empty() && self.mapping.is_none() && !self.has_unreported_error
    }

    pub fn has_unsynced_writes(&self) -> bool {
        self.edits.iter().any(|edit| !edit.is_resize())
    }

    pub fn has_unsynced_writes_in(&self, range: &Range<u64>) -> bool {
        self.edits.iter().any(|edit| !overlap(&edit.range(), range).is_empty())
    }

    pub fn all_edits(&self) -> impl Iterator<Item = &Edit> {
        self.edits.iter().chain(self.dropped.values().flatten())
    }

    fn take_up_to(&mut self, last: Position) -> Vec<Edit> {
        let count = self.edits.partition_point(|edit| edit.position <= last);
        self.edits.drain(..count).collect()
    }

    /// Makes the changes up to `last` durable.
    pub fn sync(&mut self, last: Position) {
        for edit in self.take_up_to(last) {
            match edit.kind {
                _ if self.dropped.is_empty() => {}
                EditKind::Write(range) => self.save_dropped(range),
                EditKind::Resize(length) => self.cut_dropped(length),
            }
        }
    }

    /// Makes the writes to some pages durable, up to `last`.
    pub fn sync_pages(&mut self, pages: &Range<u64>, last: Position) {
        if *pages == WHOLE_FILE {
            return self.sync(last);
        }
        for edit in self.take_writes(pages, last) {
            self.save_dropped(edit.range());
        }
    }

    /// Removes the writes to some pages up to `last`, and makes the length durable that is needed to read them.
    fn take_writes(&mut self, pages: &Range<u64>, last: Position) -> Vec<Edit> {
        if pages.is_empty() {
            return Vec::new();
        }
        self.sync_length(last);
        let (mut taken, mut rest) = (Vec::new(), Vec::new());
        for edit in self.take_up_to(last) {
            if let Some(inside) = edit.part(pages) {
                taken.push(inside);
                rest.extend(edit.part(&(0..pages.start)));
                rest.extend(edit.part(&(pages.end..WHOLE_FILE.end)));
            } else {
                rest.push(edit);
            }
        }
        let length = taken.iter().map(|edit| edit.range().end).max().unwrap_or(0);
        for edit in rest.into_iter().rev() {
            self.edits.push_front(Edit { old_length: edit.old_length.max(length), ..edit });
        }
        taken
    }

    /// Writeback saves whole pages, and so what a failed sync has left in them.
    pub fn save_dropped(&mut self, range: Range<u64>) {
        for piece in split(range, PAGE_BYTES) {
            self.dropped.remove(&(piece.start / PAGE_BYTES));
        }
    }

    fn cut_dropped(&mut self, length: u64) {
        self.dropped.retain(|_, edits| {
            edits.retain_mut(|edit| edit.cut_at(length));
            !edits.is_empty()
        });
    }

    /// Makes the changes of the length up to `last` durable, but not the data.
    pub fn sync_length(&mut self, last: Position) {
        let is_saved = |edit: &Edit| edit.is_resize() && edit.position <= last;
        let Some(index) = self.edits.iter().rposition(is_saved) else { return };
        let earlier: Vec<_> = self.edits.drain(..=index).collect();
        let (mut length, mut shortest) = (None, u64::MAX);
        for mut edit in earlier.into_iter().rev() {
            if let EditKind::Resize(new) = edit.kind {
                (length, shortest) = (length.or(Some(new)), shortest.min(new));
            } else if edit.cut_at(shortest) {
                // Without the write, its range is zeros.
                self.edits.push_front(Edit { old_length: length.unwrap_or(shortest), ..edit });
            }
        }
        self.cut_dropped(shortest);
    }

    /// Marks the writes to some pages up to `last` clean without saving them, as Linux does when writeback fails.
    pub fn drop_writes(&mut self, pages: &Range<u64>, last: Position) {
        for edit in self.take_writes(pages, last) {
            for piece in split(edit.range(), PAGE_BYTES) {
                let (page, old) = (piece.start / PAGE_BYTES, edit.old.part(piece.clone()));
                self.dropped.entry(page).or_default().push(Edit { kind: EditKind::Write(piece), old, ..edit });
            }
        }
    }

    /// Logs the new stores into some pages of the mapping. Returns how many pages have changed.
    pub fn find_stores(&mut self, pages: &Range<u64>, last: &mut Position, limit: u64) -> io::Result<u64> {
        let Some(MappedFile { file, known, .. }) = &mut self.mapping else { return Ok(0) };
        // The copy must not outgrow the limit by many small steps.
        let pages = if known.size_at_most() > limit { &WHOLE_FILE } else { pages };
        let length = file.metadata()?.len();
        let changes = known.changes_in(file, overlap(pages, &(0..length)), limit)?;
        known.truncate(length);
        let count = changes.pages.len() as u64;
        for page in changes.pages {
            let (position, old) = (last.take_next(), known.part(page.clone()));
            known.insert(page.start, &changes.content.bytes(&page));
            self.edits.push_back(Edit { position, call: None, kind: EditKind::Write(page), old_length: length, old });
        }
        Ok(count)
    }
}
