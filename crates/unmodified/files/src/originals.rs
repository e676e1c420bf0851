//! Recognizes the user's files among those of a node.
//!
//! The originals are listed before a node can move them, and supervisors add those that their programs remove. A move
//! keeps the inode of a file, or else its times, and a copy keeps its first bytes. A file of a node counts as moved if
//! it matches an original that has disappeared. Other copies and unpacked archives do not count.
//!
//! Deliberately missing: an unlisted file that a program without a supervisor copies and removes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsString;
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::SystemTime;

use splitbrain_os::platform::platform;

use crate::original_file::{Fingerprint, OriginalFile, REMOVED_FILES};

/// The mode bit of directories that all users share, such as `/tmp`.
const STICKY: u32 = 0o1000;
/// The number of entries that are listed below one of the user's directories, nearest first.
const MAX_LISTED: usize = 10_000;
/// How many of them get a sample of their content.
const MAX_SAMPLED: usize = 200;

/// A reason to compare a file with an original.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Clue {
    Fingerprint(Fingerprint),
    /// A copy keeps its length if it is renamed, and its name if it grows. The sample must match too.
    Length(u64),
    Name(OsString),
}

fn clues_of_copy(path: &Path, length: u64) -> [Clue; 2] {
    [Clue::Length(length), Clue::Name(path.file_name().unwrap_or_default().to_owned())]
}

/// The user files that nodes may move. The runs of a search share one list.
pub struct UserFiles {
    /// Later files are the work of nodes.
    started: SystemTime,
    listed: BTreeSet<PathBuf>,
    /// The originals that are not yet in the index, which a run needs only if its nodes have files.
    unindexed: Vec<OriginalFile>,
    originals: BTreeMap<Clue, Vec<Rc<OriginalFile>>>,
    /// The originals that were found in this run.
    found: BTreeSet<PathBuf>,
}

impl Default for UserFiles {
    fn default() -> Self {
        Self {
            started: SystemTime::now(),
            listed: BTreeSet::new(),
            unindexed: Vec::new(),
            originals: BTreeMap::new(),
            found: BTreeSet::new(),
        }
    }
}

impl UserFiles {
    /// Lists the working directory and the paths in a command line, which may be that of a shell, unless they are listed.
    pub fn list(&mut self, words: &[String]) {
        let parts =
            words.iter().flat_map(|word| word.split(|c: char| c.is_whitespace() || "'\";&|<>()=*?".contains(c)));
        for root in ["."].into_iter().chain(words.iter().map(String::as_str)).chain(parts).map(Path::new) {
            // Most words are not paths.
            let Ok(metadata) = root.metadata() else { continue };
            if !self.listed.insert(root.to_owned()) {
                continue;
            }
            // In a shared directory, the files of similar runs come and go.
            let sampled = if metadata.mode() & STICKY == 0 { MAX_SAMPLED } else { 0 };
            for (index, (path, file)) in files_below(root, MAX_LISTED).enumerate() {
                let describe = if index < sampled { OriginalFile::with_sample } else { OriginalFile::new };
                self.unindexed.push(describe(path, &file));
            }
        }
    }

    /// Adds the files whose removal supervisors have reported in the directory of all nodes.
    pub(super) fn add_removed(&mut self, nodes: &Path) {
        let path = nodes.join(REMOVED_FILES);
        // The file exists only if a supervisor has reported a removal.
        let Ok(lines) = fs::read_to_string(&path) else { return };
        // It describes the host, so it must not stay in the record.
        // If it stays nevertheless, its originals are only added twice.
        let _ = fs::remove_file(path);
        for original in lines.lines().flat_map(serde_json::from_str) {
            self.unindexed.push(original);
        }
    }

    fn index(&mut self, original: OriginalFile) {
        if original.born.is_none_or(|time| time > self.started) {
            return;
        }
        let mut clues: Vec<_> = original.fingerprints.iter().copied().map(Clue::Fingerprint).collect();
        if original.has_sample() {
            clues.extend(clues_of_copy(&original.path, original.length));
        }
        let original = Rc::new(original);
        for clue in clues {
            self.originals.entry(clue).or_default().push(Rc::clone(&original));
        }
    }

    /// Returns whether a file of a node is a user file that has left its place. `directory` is when the
    /// node's data directory was created.
    pub(super) fn was_moved(&mut self, path: &Path, file: &Metadata, directory: Option<SystemTime>) -> bool {
        // Nothing is listed for confined programs, which cannot move the user's files.
        if self.listed.is_empty() {
            return false;
        }
        for original in std::mem::take(&mut self.unindexed) {
            self.index(original);
        }
        // A file that is older than the run was renamed into it. The directory shows the file system's own clock.
        let start = directory.map(|time| time.min(self.started));
        let birth = platform().birth_time(path, file);
        let mut was_moved = file.nlink() == 1 && birth.is_some() && birth < start;
        for clue in Fingerprint::all_of(path, file).map(Clue::Fingerprint).chain(clues_of_copy(path, file.len())) {
            let is_match = |original: &&Rc<OriginalFile>| match clue {
                Clue::Fingerprint(print) => {
                    let is_inherited = !print.may_be_from_clock(birth.unwrap_or(self.started));
                    (is_inherited || original.was_removed_by_node) && original.has_disappeared()
                }
                Clue::Length(_) | Clue::Name(_) => {
                    original.has_disappeared()
                        && original.matches_sample(path)
                        && !original.matches_sample(&original.path)
                }
            };
            if let Some(original) = self.originals.get(&clue).into_iter().flatten().find(is_match) {
                self.found.insert(original.path.to_path_buf());
                was_moved = true;
            }
        }
        was_moved
    }

    /// Forgets the originals that the last run has saved, so that equal files of later runs are not saved again.
    pub fn forget_found(&mut self) {
        let found = std::mem::take(&mut self.found);
        if !found.is_empty() {
            for originals in self.originals.values_mut() {
                originals.retain(|original| !found.contains(&*original.path));
            }
        }
    }
}

/// Returns the regular files among the [`entries_below`] a path.
pub fn files_below(root: &Path, max_entries: usize) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    entries_below(root, max_entries).filter(|(_, entry)| entry.is_file())
}

/// Returns the first `max_entries` entries below `root`, on its own file system, or `root` if it is no directory.
/// Unreadable entries are skipped, because the user's directories may contain those of other users.
pub fn entries_below(root: &Path, max_entries: usize) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    let entries_of =
        |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let device = fs::metadata(root).map(|root| root.dev()).ok();
    let mut unread: VecDeque<_> = if root.is_dir() { entries_of(root).collect() } else { [root.to_owned()].into() };
    let entries = std::iter::from_fn(move || {
        let path = unread.pop_front()?;
        let metadata = path.symlink_metadata().ok().filter(|entry| Some(entry.dev()) == device);
        if metadata.as_ref().is_some_and(Metadata::is_dir) && unread.len() < max_entries {
            unread.extend(entries_of(&path));
        }
        Some(metadata.map(|metadata| (path, metadata)))
    });
    entries.take(max_entries).flatten()
}

#[cfg(test)]
mod tests {
    use std::fs::{File, FileTimes};
    use std::time::Duration;

    use test_needs::needs;

    use super::*;

    /// Returns whether a new file counts as moved, if a file with the same size and times disappears.
    fn counts_as_moved(time_from_birth: fn(SystemTime) -> SystemTime, was_removed_by_node: bool) -> bool {
        let root = tempfile::tempdir().unwrap();
        let [original, of_node] = ["original", "of-node"].map(|name| root.path().join(name));
        fs::write(&original, "one").unwrap();
        let mut user_files = UserFiles::default();
        fs::write(&of_node, "two").unwrap();
        let time = time_from_birth(platform().birth_time(&of_node, &of_node.metadata().unwrap()).unwrap());
        for path in [&original, &of_node] {
            File::open(path).unwrap().set_times(FileTimes::new().set_accessed(time).set_modified(time)).unwrap();
        }
        user_files.list(&[original.display().to_string()]);
        user_files.unindexed.last_mut().unwrap().was_removed_by_node = was_removed_by_node;
        fs::remove_file(original).unwrap();
        user_files.was_moved(&of_node, &of_node.metadata().unwrap(), None)
    }

    #[needs(birth_times)]
    #[test]
    fn only_times_that_a_file_has_inherited_show_a_move() {
        const DAY: Duration = Duration::from_secs(86_400);
        assert!(!counts_as_moved(|birth| birth, false));
        assert!(counts_as_moved(|birth| birth - DAY, false));
        assert!(counts_as_moved(|birth| birth + DAY, false));
    }

    #[needs(birth_times)]
    #[test]
    fn a_file_that_is_written_and_moved_within_one_tick_is_found() {
        assert!(counts_as_moved(|birth| birth, true));
    }
}
