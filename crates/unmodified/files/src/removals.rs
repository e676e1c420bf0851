//! Tells the master about the user's files that a program removes, because the node may now have their only copies.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use splitbrain_core::base::NodeName;
use splitbrain_os::fixed_modes;
use splitbrain_os::platform::platform;

use crate::original_file::{Fingerprint, OriginalFile, REMOVED_FILES, removed_data_directory};
use crate::saving::{copy_or_link, free_name};

/// With how many removed originals of its length a file is compared, latest first. Each comparison reads it.
const MAX_COMPARED: usize = 200;

/// What a supervisor knows about the removals of its node.
pub struct RemovalRecorder {
    node: NodeName,
    /// The directory of all nodes.
    nodes: PathBuf,
    /// The node's data directory, if it has one.
    data: Option<PathBuf>,
    /// The user's files that the node has removed, by length.
    originals: BTreeMap<u64, Vec<OriginalFile>>,
}

impl RemovalRecorder {
    /// Takes the directory of all nodes, and the node's data directory.
    #[must_use]
    pub fn new(node: NodeName, nodes: PathBuf, data: Option<PathBuf>) -> Self {
        Self { node, nodes, data, originals: BTreeMap::new() }
    }

    /// Describes a file that no node has created, and that is about to be removed, unless it belongs to the run.
    pub fn report_removal(&mut self, path: &Path, file: &Metadata) {
        // After an error, the master still knows the files that it has listed.
        if file.is_file()
            && let Ok(path) = path.canonicalize()
            && self.nodes.canonicalize().is_ok_and(|nodes| !path.starts_with(nodes))
            && let Ok(original) = append_description(&self.nodes, path, file)
        {
            self.originals.entry(original.length).or_default().push(original);
        }
    }

    /// Copies a file that is about to lose its last name in `{data}`, if it may be the user's. The master could not
    /// recognize what a tool such as `sed -i` or `gunzip` leaves in its place. `was_created` says whether a node has
    /// created the file.
    pub fn keep_if_moved(&self, path: &Path, file: &Metadata, was_created: bool) {
        if file.is_file() && file.nlink() == 1 {
            // The program's syscall must not depend on whether the host can make the copy.
            let _ = self.copy_if_moved(path, file, was_created);
        }
    }

    fn copy_if_moved(&self, path: &Path, file: &Metadata, was_created: bool) -> io::Result<()> {
        let Some(data) = &self.data else { return Ok(()) };
        let was_renamed =
            !was_created && platform().birth_time(path, file) < platform().birth_time(data, &data.metadata()?);
        let originals = self.originals.get(&file.len()).map_or(&[][..], Vec::as_slice);
        if (!was_renamed && originals.is_empty()) || data.is_symlink() {
            return Ok(());
        }
        let real = path.canonicalize()?;
        let Ok(name) = real.strip_prefix(data.canonicalize()?) else { return Ok(()) };
        if !was_renamed && !originals.iter().rev().take(MAX_COMPARED).any(|original| original.matches_sample(path)) {
            return Ok(());
        }
        // The master recognizes a copy only by its description, but the file itself also by its birth time.
        let may_copy = !was_renamed || append_description(&self.nodes, real.clone(), file).is_ok();
        let target = free_name(removed_data_directory(&self.nodes, self.node).join(name))?;
        if may_copy { copy_or_link(path, file, &target) } else { fs::hard_link(path, target) }
    }
}

fn append_description(nodes: &Path, path: PathBuf, file: &Metadata) -> io::Result<OriginalFile> {
    let mut original = OriginalFile::with_sample(path, file);
    original.was_removed_by_node = true;
    // The program has just read the file, so its access time may be that of any new file.
    original.fingerprints.retain(|print| !matches!(print, Fingerprint::Accessed(_)));
    let line = serde_json::to_string(&original)? + "\n";
    fixed_modes::append(&nodes.join(REMOVED_FILES))?.write_all(line.as_bytes())?;
    Ok(original)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::fs::File;
    use std::os::unix::ffi::OsStrExt as _;

    use test_needs::needs;

    use super::*;

    #[needs(birth_times)]
    #[test]
    fn moved_file_that_cannot_be_described_is_kept_as_a_hard_link() {
        let nodes = tempfile::tempdir().unwrap();
        let original = nodes.path().join("notes");
        fs::write(&original, "only copy").unwrap();
        let born = |path: &Path| platform().birth_time(path, &path.metadata().unwrap()).unwrap();
        // Birth times are coarse, and the data directory must be younger than the file.
        let mut directories = std::iter::repeat_with(|| tempfile::tempdir_in(&nodes).unwrap());
        let data = directories.find(|data| born(data.path()) > born(&original)).unwrap();
        let moved = data.path().join("notes");
        fs::rename(original, &moved).unwrap();
        // Not even root can append to a directory.
        fs::create_dir(nodes.path().join(REMOVED_FILES)).unwrap();

        let recorder = RemovalRecorder::new(NodeName::server(1), nodes.path().into(), Some(data.path().into()));
        let file = moved.metadata().unwrap();
        recorder.keep_if_moved(&moved, &file, false);
        fs::remove_file(moved).unwrap();

        let kept = removed_data_directory(nodes.path(), "s1").join("notes");
        assert_eq!(kept.metadata().unwrap().ino(), file.ino());
        assert_eq!(fs::read_to_string(kept).unwrap(), "only copy");
    }

    #[test]
    fn moved_file_with_non_utf8_name_is_kept() {
        let root = tempfile::tempdir().unwrap();
        let name = OsStr::from_bytes(b"caf\xe9");
        let nodes = root.path().join("nodes");
        let data = nodes.join("s1");
        fs::create_dir_all(&data).unwrap();
        let original = root.path().join(name);
        let moved = data.join(name);
        fs::write(&original, "only copy").unwrap();
        File::open(&original).unwrap().sync_all().unwrap();
        fs::copy(&original, &moved).unwrap();

        let mut recorder = RemovalRecorder::new(NodeName::server(1), nodes.clone(), Some(data));
        recorder.report_removal(&original, &original.metadata().unwrap());
        recorder.keep_if_moved(&moved, &moved.metadata().unwrap(), true);

        assert_eq!(fs::read_to_string(removed_data_directory(&nodes, "s1").join(name)).unwrap(), "only copy");
        let description = fs::read(nodes.join(REMOVED_FILES)).unwrap();
        assert_eq!(serde_json::from_slice::<OriginalFile>(&description).unwrap().path.file_name(), Some(name));
    }
}
