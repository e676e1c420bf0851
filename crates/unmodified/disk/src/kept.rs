//! The unsynced changes that the undo log cannot take back, so that a power loss keeps them.
//!
//! Each is listed until a sync has made it durable. If none is listed, the limits of the log have made no difference.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::file_log::Position;
use crate::page_set::PageSet;
use crate::tree::FileId;

/// Why the log cannot take a change back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LogLimit {
    /// The unsynced changes exceed [`LOG_BYTES`](crate::LOG_BYTES).
    Size,
    /// The content of a mapped file does.
    MappingSize,
    /// This process cannot read a file.
    Unreadable,
    /// A file was moved into or out of the directory, or the directory itself was changed.
    Boundary,
    /// A range was collapsed or inserted.
    ShiftedRange,
    /// An extended attribute was changed.
    ExtendedAttribute,
    /// A process does not reveal to which file it writes.
    HiddenProcess,
    /// The log of the last incarnation is missing.
    MissingLog,
}

/// An unsynced change that a power loss keeps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptChange {
    /// The path in the directory.
    pub path: String,
    /// Why it is kept.
    pub limit: LogLimit,
}

/// What has changed. This decides which syncs make the change durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Data(FileId),
    /// Data that a failed sync has marked clean. No sync saves it.
    DroppedData(FileId),
    /// The length or the attributes.
    Inode(FileId),
    /// Entries of two directories, which differ only for a move.
    Names([FileId; 2]),
    Unknown,
}

/// Orders kept changes and the starts of syncs. They take no positions, because torn crashes depend on those.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeptOrder(Position, u64);

#[derive(Default, Serialize, Deserialize)]
pub struct KeptLog {
    entries: BTreeMap<Subject, Entry>,
    moments: u64,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    change: KeptChange,
    latest: KeptOrder,
    /// Matters only for data.
    pages: PageSet,
}

impl KeptOrder {
    /// Returns the moment of a change in the log.
    pub fn at(position: Position) -> Self {
        Self(position, 0)
    }
}

impl Subject {
    pub fn file(self) -> Option<FileId> {
        match self {
            Self::Data(id) | Self::DroppedData(id) | Self::Inode(id) => Some(id),
            Self::Names(_) | Self::Unknown => None,
        }
    }
}

impl KeptLog {
    /// Returns a moment after all earlier ones.
    pub fn now(&mut self, last: Position) -> KeptOrder {
        self.moments += 1;
        KeptOrder(last, self.moments)
    }

    pub fn add(&mut self, subject: Subject, range: &Range<u64>, moment: KeptOrder, path: &str, limit: LogLimit) {
        let entry = self.entries.entry(subject).or_insert_with(|| Entry {
            change: KeptChange { path: path.to_owned(), limit },
            latest: moment,
            pages: PageSet::default(),
        });
        entry.latest = entry.latest.max(moment);
        entry.pages.insert(range);
    }

    /// Removes what a sync that began at `start` has saved.
    pub fn sync(&mut self, start: KeptOrder, is_saved: impl Fn(Subject) -> bool) {
        self.entries.retain(|subject, entry| entry.latest > start || !is_saved(*subject));
    }

    pub fn sync_data(&mut self, id: FileId, range: &Range<u64>, start: KeptOrder) {
        if let Some(entry) = self.entries.get_mut(&Subject::Data(id))
            && entry.latest <= start
        {
            entry.pages.remove(range);
            if entry.pages.is_empty() {
                self.entries.remove(&Subject::Data(id));
            }
        }
    }

    pub fn fail_sync(&mut self, id: FileId) {
        if let Some(entry) = self.entries.remove(&Subject::Data(id)) {
            self.entries.insert(Subject::DroppedData(id), entry);
        }
    }

    pub fn replace_id(&mut self, old: FileId, new: FileId) {
        let replace = |id| if id == old { new } else { id };
        for (subject, entry) in std::mem::take(&mut self.entries) {
            let subject = match subject {
                Subject::Data(id) => Subject::Data(replace(id)),
                Subject::DroppedData(id) => Subject::DroppedData(replace(id)),
                Subject::Inode(id) => Subject::Inode(replace(id)),
                Subject::Names(directories) => Subject::Names(directories.map(replace)),
                Subject::Unknown => Subject::Unknown,
            };
            self.entries.insert(subject, entry);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (Subject, &KeptChange)> {
        self.entries.iter().map(|(subject, entry)| (*subject, &entry.change))
    }
}
