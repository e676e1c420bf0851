//! Lists the files that a node has left in a directory.

use std::fs::Metadata;
use std::path::{Path, PathBuf};

use walkdir::WalkDir;

/// Returns the regular files at or below `root`, on its own file system. Those that cannot be read are skipped.
pub fn files_below(root: &Path) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    let entries = WalkDir::new(root).follow_root_links(false).same_file_system(true).into_iter().flatten();
    let files = entries.filter(|entry| entry.file_type().is_file());
    files.filter_map(|entry| Some((entry.path().to_owned(), entry.path().symlink_metadata().ok()?)))
}
