//! The file through which the supervisors of a run share the times of their nodes' files. It has the host's inode
//! numbers, so it must not stay in the record.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_host::fixed_modes;

/// The file, which exists from its first use until it is dropped.
#[derive(Default)]
pub struct FileTimesJournal {
    path: PathBuf,
    exists: Cell<bool>,
}

impl FileTimesJournal {
    pub fn new(path: PathBuf) -> Self {
        Self { path, exists: Cell::new(false) }
    }

    /// Creates the file if necessary. If that fails, so does creating the node's log, which is reported.
    pub fn path(&self) -> &Path {
        self.exists.set(self.exists.get() || fixed_modes::append(&self.path).is_ok());
        &self.path
    }

    pub fn remove(&self) {
        if self.exists.take() {
            // The directory may be gone already.
            let _ = fs::remove_file(&self.path);
        }
    }
}

impl Drop for FileTimesJournal {
    fn drop(&mut self) {
        self.remove();
    }
}
