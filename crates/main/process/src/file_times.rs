//! The file through which the supervisors of a run share the times of their nodes' files. It has the host's inode
//! numbers, so it must not stay in the run directory. The log of file uses lasts as long.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_container::FILE_USES;
use splitbrain_os::fixed_modes;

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
        if !self.exists.get() {
            // A killed run may have left one, which says nothing about this run.
            self.remove_uses();
            self.exists.set(fixed_modes::append(&self.path).is_ok());
        }
        &self.path
    }

    pub fn remove(&self) {
        if self.exists.take() {
            // The directory may be gone already.
            let _ = fs::remove_file(&self.path);
            self.remove_uses();
        }
    }

    fn remove_uses(&self) {
        // Most runs have none.
        let _ = fs::remove_file(self.path.with_file_name(FILE_USES));
    }
}

impl Drop for FileTimesJournal {
    fn drop(&mut self) {
        self.remove();
    }
}
