//! The unsynced changes of names, and the order in which they become durable.

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsString;

use serde::{Deserialize, Serialize};
use splitbrain_core::wire::program_disk::DiskModel;

use crate::file_log::Position;
use crate::kept::Subject;
use crate::tree::{Attributes, FileId};

/// A name in a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Slot {
    pub directory: FileId,
    pub name: OsString,
}

/// What a name referred to before it was removed or replaced.
#[derive(Clone, Serialize, Deserialize)]
pub enum Removed {
    /// Anything but a directory. It has another name, or the log has a copy.
    File(FileId),
    Directory(FileId, Attributes),
}

#[derive(Clone, Serialize, Deserialize)]
pub enum NameChange {
    Create(Slot),
    Remove(Slot, Removed),
    Rename {
        from: Slot,
        to: Slot,
        replaced: Option<Removed>,
        moves_directory: bool,
    },
    Exchange(Slot, Slot),
    /// A journal keeps lengths in order with names. The file's own log has the details.
    Resize(FileId),
    /// ext4 and XFS write a file back when it is closed, if it was truncated to zero.
    Flush(FileId),
}

#[derive(Serialize, Deserialize)]
pub struct NameEntry {
    pub position: Position,
    pub call: u64,
    pub path: String,
    pub change: NameChange,
}

/// Oldest first.
#[derive(Default, Serialize, Deserialize)]
pub struct NameLog(pub VecDeque<NameEntry>);

impl NameChange {
    fn slots(&self) -> impl Iterator<Item = &Slot> {
        let slots = match self {
            Self::Create(slot) | Self::Remove(slot, _) => [Some(slot), None],
            Self::Rename { from, to, .. } | Self::Exchange(from, to) => [Some(from), Some(to)],
            Self::Resize(_) | Self::Flush(_) => [None, None],
        };
        slots.into_iter().flatten()
    }

    pub fn subject(&self) -> Subject {
        match self {
            Self::Create(slot) | Self::Remove(slot, _) => Subject::Names([slot.directory; 2]),
            Self::Rename { from, to, .. } | Self::Exchange(from, to) => Subject::Names([from.directory, to.directory]),
            Self::Resize(id) | Self::Flush(id) => Subject::Inode(*id),
        }
    }

    pub fn is_in(&self, directory: FileId) -> bool {
        self.slots().any(|slot| slot.directory == directory)
    }

    pub fn removed(&self) -> Option<&Removed> {
        match self {
            Self::Remove(_, removed) => Some(removed),
            Self::Rename { replaced, .. } => replaced.as_ref(),
            Self::Create(_) | Self::Exchange(..) | Self::Resize(_) | Self::Flush(_) => None,
        }
    }

    fn may_move_directory(&self) -> bool {
        matches!(self, Self::Rename { moves_directory: true, .. } | Self::Exchange(..))
    }
}

/// The earlier changes without which durable ones would leave no valid tree.
#[derive(Default)]
struct Prerequisites {
    slots: BTreeSet<Slot>,
    /// A directory must be empty before it is removed.
    emptied: BTreeSet<FileId>,
    /// Undoing only an earlier move of a directory could put that directory below itself.
    has_directory_moves: bool,
}

impl Prerequisites {
    fn include(&self, change: &NameChange) -> bool {
        self.has_directory_moves && change.may_move_directory()
            || change.slots().any(|slot| self.slots.contains(slot) || self.emptied.contains(&slot.directory))
    }

    fn add_those_of(&mut self, change: &NameChange) {
        self.slots.extend(change.slots().cloned());
        self.has_directory_moves |= change.may_move_directory();
        if let Some(Removed::Directory(directory, _)) = change.removed() {
            self.emptied.insert(*directory);
        }
    }
}

impl NameLog {
    /// Removes the changes up to `last`, and returns them.
    pub fn take_up_to(&mut self, last: Position) -> Vec<NameEntry> {
        let count = self.0.partition_point(|entry| entry.position <= last);
        self.0.drain(..count).collect()
    }

    /// Removes the selected changes with those that the model makes durable before them, and returns them in order.
    pub fn take_durable(&mut self, model: DiskModel, is_selected: impl Fn(&NameEntry) -> bool) -> Vec<NameEntry> {
        let Some(last) = self.0.iter().rposition(&is_selected) else { return Vec::new() };
        if model == DiskModel::Journal {
            return self.0.drain(..=last).collect();
        }
        let (mut needed, mut durable) = (Prerequisites::default(), Vec::new());
        let mut rest = self.0.split_off(last + 1);
        while let Some(entry) = self.0.pop_back() {
            if is_selected(&entry) || needed.include(&entry.change) {
                needed.add_those_of(&entry.change);
                durable.push(entry);
            } else {
                rest.push_front(entry);
            }
        }
        self.0 = rest;
        durable.reverse();
        durable
    }
}
