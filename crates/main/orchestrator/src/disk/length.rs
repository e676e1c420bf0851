//! The length of a file, and how much of it survives a loss of power.

/// The length of a file, in bytes.
///
/// Invariants:
/// 1. `synced` is not greater than the length.
/// 2. The ends of unsynced appends are ascending, and the last one is the length.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FileLength {
    /// How many bytes survive a loss of power.
    synced: u64,
    /// The end of each append that is not synced.
    unsynced: Vec<u64>,
}

impl FileLength {
    pub fn length(&self) -> u64 {
        self.unsynced.last().copied().unwrap_or(self.synced)
    }

    /// Returns how many bytes survive a loss of power.
    pub fn synced(&self) -> u64 {
        self.synced
    }

    pub fn unsynced_appends(&self) -> usize {
        self.unsynced.len()
    }

    pub fn append_up_to(&mut self, length: u64) {
        self.unsynced.push(length);
    }

    /// Marks the first `length` bytes as synced. A slow sync may have begun before the file was truncated, so `length`
    /// may exceed the present one.
    pub fn sync_up_to(&mut self, length: u64) {
        let length = length.min(self.length());
        self.synced = self.synced.max(length);
        self.unsynced.retain(|end| *end > length);
    }

    pub fn truncate(&mut self, length: u64) {
        self.synced = self.synced.min(length);
        self.unsynced.retain(|end| *end < length);
        // The rest of a truncated append is still not synced.
        if self.synced < length {
            self.unsynced.push(length);
        }
    }

    /// Removes everything that is not synced. If `tears`, the first half of the last unsynced append stays, with
    /// everything before it. Returns how many appends lost something, and where the last one was torn.
    pub fn lose_power(&mut self, tears: bool) -> (usize, Option<u64>) {
        let unsynced = std::mem::take(&mut self.unsynced);
        match unsynced.split_last() {
            Some((last, before)) if tears => {
                let start_of_last = before.last().copied().unwrap_or(self.synced);
                let middle = (start_of_last + last) / 2;
                self.synced = middle;
                (1, Some(middle))
            }
            Some(_) | None => (unsynced.len(), None),
        }
    }
}
