//! The directories in which supervisors keep the undo logs of their disks between incarnations. A log has the host's
//! inode numbers, so it must not stay in the record.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;
use splitbrain_core::run_directory::remove_tree;
use splitbrain_host::fixed_modes;

/// The name of such a directory in that of its node.
pub const UNDO_LOG_DIRECTORY: &str = "unsynced";

/// The directories, which exist until this is dropped.
#[derive(Default)]
pub struct UndoLogs(BTreeSet<PathBuf>);

impl UndoLogs {
    /// Creates the directory of a node, and returns the path of its log.
    pub fn file_in(&mut self, node: &Path) -> Result<PathBuf, SystemError> {
        let directory = node.join(UNDO_LOG_DIRECTORY);
        let created = fixed_modes::create_dir_all(&directory).and_then(|()| std::path::absolute(&directory));
        let directory =
            created.map_err(SystemError::while_trying(|| format!("create the directory {}", directory.display())))?;
        self.0.insert(directory.clone());
        Ok(directory.join("log"))
    }
}

impl Drop for UndoLogs {
    fn drop(&mut self) {
        for directory in &self.0 {
            let _ = remove_tree(directory);
        }
    }
}
