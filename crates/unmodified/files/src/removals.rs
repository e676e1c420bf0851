//! Tells the master about the user's files that a program removes, because the node may now have their only copies.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use splitbrain_core::base::NodeName;
use splitbrain_os::fixed_modes;
use splitbrain_os::platform::platform;

use crate::original_file::{Fingerprint, OriginalFile, REMOVED_FILES, removed_data_directory};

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
        if was_renamed {
            append_description(&self.nodes, real.clone(), file)?;
        } else if !originals.iter().rev().take(MAX_COMPARED).any(|original| original.matches_sample(path)) {
            return Ok(());
        }
        copy_to_free_name(path, file, removed_data_directory(&self.nodes, self.node).join(name))
    }
}

/// A hard link would be cheaper, but the program could see it in the link count.
fn copy_to_free_name(source: &Path, file: &Metadata, mut target: PathBuf) -> io::Result<()> {
    if let Some(directory) = target.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    }
    while target.symlink_metadata().is_ok() {
        target.as_mut_os_string().push("~");
    }
    fs::copy(source, &target)?;
    File::open(target)?.set_modified(file.modified()?)
}

fn append_description(nodes: &Path, path: PathBuf, file: &Metadata) -> io::Result<OriginalFile> {
    let mut original = OriginalFile::with_sample(path, file);
    // The program has just read the file, so its access time may be that of any new file.
    original.fingerprints.retain(|print| !matches!(print, Fingerprint::Accessed(_)));
    let line = serde_json::to_string(&original)? + "\n";
    fixed_modes::append(&nodes.join(REMOVED_FILES))?.write_all(line.as_bytes())?;
    Ok(original)
}
