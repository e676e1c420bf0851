//! Tells whether a node has changed anything in a directory, other than its caches.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use walkdir::WalkDir;

use crate::survivors::is_cache_path;

/// The files, links and empty directories below a root, by their relative paths. The other directories do not count,
/// because an overlay creates them on the way to a cache.
pub struct TreeState(BTreeMap<PathBuf, Version>);

/// What any change of an entry affects.
#[derive(PartialEq, Eq)]
struct Version {
    inode: u64,
    mode: u32,
    bytes: u64,
    changed: (i64, i64),
}

impl TreeState {
    /// Reads the state of a directory, on its own file system.
    #[must_use]
    pub fn of(root: &Path) -> Self {
        let relative = |path: &Path| path.strip_prefix(root).unwrap_or(path).to_owned();
        let entries = WalkDir::new(root).same_file_system(true).into_iter();
        let entries = entries.filter_entry(|entry| !is_cache_path(&relative(entry.path()))).flatten();
        let leaves = entries.filter(|entry| !entry.file_type().is_dir() || is_empty(entry.path()));
        Self(
            leaves
                .filter_map(|entry| Some((relative(entry.path()), Version::of(&entry.path().symlink_metadata().ok()?))))
                .collect(),
        )
    }

    /// Returns whether the directory no longer has this state.
    #[must_use]
    pub fn has_changed(&self, root: &Path) -> bool {
        Self::of(root).0.iter().any(|(path, version)| self.0.get(path) != Some(version))
            || self.0.keys().any(|path| root.join(path).symlink_metadata().is_err())
    }
}

impl Version {
    fn of(file: &Metadata) -> Self {
        // Programs that create and remove temporary files leave a directory as it was.
        let changed = if file.is_dir() { (0, 0) } else { (file.ctime(), file.ctime_nsec()) };
        Self { inode: file.ino(), mode: file.mode(), bytes: if file.is_dir() { 0 } else { file.len() }, changed }
    }
}

fn is_empty(directory: &Path) -> bool {
    fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_none())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn every_change_counts_unless_it_is_in_a_cache() {
        for (line, is_change) in [
            ("mkdir new", true),
            ("rm link", true),
            ("rmdir empty", true),
            ("ln -s a empty/new", true),
            ("echo more >> file", true),
            ("chmod +x file", true),
            ("mkdir -p empty/sub/__pycache__; touch empty/sub/__pycache__/a", false),
            ("touch empty/a; rm empty/a", false),
        ] {
            let root = tempfile::tempdir().unwrap();
            let shell =
                |line| assert!(Command::new("sh").args(["-ec", line]).current_dir(&root).status().unwrap().success());
            shell("mkdir empty; touch file; ln -s file link");
            let state = TreeState::of(root.path());
            shell(line);
            assert_eq!(state.has_changed(root.path()), is_change, "{line}");
        }
    }
}
