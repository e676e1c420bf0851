//! Which pages of each file take space, and so can be written when the disk is full.
//!
//! This follows the program's syscalls, because the hosts' file systems differ in what they allocate.
//!
//! Deliberately missing: a power loss does not take an allocation back.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::ops::Range;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::page_set::{PageSet, WHOLE_FILE, overlap, pages_around, pages_within};
use crate::pages::{PAGE_BYTES, Pages, split};
use crate::tree::HostInode;

/// The files whose space differs from their length.
#[derive(Default, Serialize, Deserialize)]
pub struct Space(BTreeMap<HostInode, FileSpace>);

#[derive(Default, Serialize, Deserialize)]
struct FileSpace {
    /// Matters only within the length.
    holes: PageSet,
    /// Matters only beyond the length.
    reserved: PageSet,
}

/// What a syscall does to the space of a file.
#[derive(Clone, Debug)]
pub enum SpaceChange {
    /// A write, or an allocation that may extend the file.
    Fill(Range<u64>),
    /// An allocation that keeps the length.
    Reserve(Range<u64>),
    /// Frees the pages that are completely in the range.
    Punch(Range<u64>),
    /// Sets the length.
    Truncate(u64),
    /// Moves the content. The file then counts as having no holes.
    Shift,
}

impl Space {
    /// Returns whether a change needs space that the file does not have. The rest of its last page is its own.
    pub fn is_needed_for(&self, change: &SpaceChange, file: &Path, metadata: &Metadata) -> bool {
        let (SpaceChange::Fill(range) | SpaceChange::Reserve(range)) = change else { return false };
        let length = metadata.len();
        let allocated = length.next_multiple_of(PAGE_BYTES);
        let Some(space) = self.0.get(&HostInode::of(metadata)) else { return range.end > allocated };
        let inside = overlap(&pages_around(range), &(0..length));
        !space.reserved.covers(&(range.start.max(allocated)..range.end))
            || space.holes.runs_at(&inside).iter().any(|hole| has_page_of_zeros(file, overlap(hole, &inside)))
    }

    /// Returns how many bytes of a write fit on a full disk. Linux stops at the first page that needs space.
    pub fn fitting_bytes(&self, write: Range<u64>, file: &Path, metadata: &Metadata) -> u64 {
        let fits = |part: &Range<u64>| !self.is_needed_for(&SpaceChange::Fill(part.clone()), file, metadata);
        split(write, PAGE_BYTES).take_while(fits).map(|part| part.end - part.start).sum()
    }

    /// Notes a change that has succeeded. `before` is the earlier state of the file.
    pub fn record(&mut self, change: &SpaceChange, before: &Metadata) {
        let (inode, old_length) = (HostInode::of(before), before.len());
        let mut space = self.0.remove(&inode).unwrap_or_default();
        match change {
            SpaceChange::Fill(range) => {
                space.extend(old_length, range.start);
                space.holes.remove(range);
            }
            SpaceChange::Reserve(range) => {
                space.holes.remove(range);
                space.reserved.insert(range);
            }
            SpaceChange::Punch(range) => {
                space.holes.insert(&pages_within(range));
                space.reserved.remove(&pages_within(range));
            }
            SpaceChange::Truncate(length) if *length > old_length => space.extend(old_length, *length),
            SpaceChange::Truncate(length) => {
                space.holes.remove(&pages_within(&(*length..WHOLE_FILE.end)));
                space.reserved = PageSet::default();
            }
            SpaceChange::Shift => return,
        }
        if !space.holes.is_empty() || !space.reserved.is_empty() {
            self.0.insert(inode, space);
        }
    }

    /// Notes that the inode of a new file may have belonged to another one.
    pub fn forget(&mut self, new_file: HostInode) {
        self.0.remove(&new_file);
    }
}

impl FileSpace {
    fn extend(&mut self, old_length: u64, length: u64) {
        let added = old_length.next_multiple_of(PAGE_BYTES)..length;
        self.holes.insert(&added);
        for run in self.reserved.runs_at(&added) {
            self.holes.remove(&run);
        }
    }
}

/// A store into a mapping fills a hole without a syscall, and so does a power loss that brings data back.
fn has_page_of_zeros(path: &Path, hole: Range<u64>) -> bool {
    // If the file cannot be opened, the recorded hole is assumed to be still there.
    let Ok(file) = File::open(path) else { return true };
    split(hole, PAGE_BYTES).any(|page| Pages::read(&file, page, PAGE_BYTES).is_ok_and(|data| data.size() == 0))
}
