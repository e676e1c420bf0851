//! Tells the master about the user's files that a program removes, because the node may now have their only copies.

use std::fs::Metadata;
use std::io::{self, Write as _};
use std::path::Path;

use splitbrain_host::fixed_modes;
use splitbrain_host::original_file::{Fingerprint, OriginalFile, REMOVED_FILES};

use crate::machine::inodes::InodeKey;
use crate::state::Supervisor;

impl Supervisor {
    /// Describes a file that is about to be removed, unless it belongs to the run.
    pub fn report_removal(&mut self, path: &Path, file: &Metadata) {
        if file.is_file()
            && !self.inodes.was_created(InodeKey::of(file))
            && let Some(nodes) = &self.inodes.directory_of_nodes
        {
            // After an error, the master still knows the files that it has listed.
            let _ = append_description(nodes, path, file);
        }
    }
}

fn append_description(nodes: &Path, path: &Path, file: &Metadata) -> io::Result<()> {
    let path = path.canonicalize()?;
    if path.starts_with(nodes.canonicalize()?) {
        return Ok(());
    }
    let mut original = OriginalFile::with_sample(path, file);
    // The program has just read the file, so its access time may be that of any new file.
    original.fingerprints.retain(|print| !matches!(print, Fingerprint::Accessed(_)));
    let line = serde_json::to_string(&original)? + "\n";
    fixed_modes::append(&nodes.join(REMOVED_FILES))?.write_all(line.as_bytes())
}
