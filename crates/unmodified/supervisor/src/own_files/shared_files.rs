//! Shows a node the files that another node has really created, as a client does, in a directory that it has unfolded.

use std::path::Path;
use std::{fs, io};

use splitbrain_container::{FileUse, OwnFiles, UseKind, link_to_original};

use crate::own_files::state::SharedChanges;
use crate::state::Supervisor;

/// The file in the storage that says how much of the log of file uses the node has applied. Otherwise a restart would
/// bring back the files that it has removed since.
const APPLIED: &str = "applied-uses";

impl SharedChanges {
    pub(super) fn new(files: &OwnFiles, nodes: &Path) -> Self {
        // The first start has no such file.
        let offset = fs::read_to_string(files.storage.join(APPLIED)).ok().and_then(|text| text.parse().ok());
        Self { nodes: nodes.to_owned(), offset: offset.unwrap_or(0), is_current: false }
    }
}

impl Supervisor {
    /// Adds a marked link for each new shared file whose directory the node has unfolded.
    pub(super) fn link_new_shared_files(&mut self) -> io::Result<()> {
        let (Some(files), Some(redirection)) = (&mut self.own_files, &self.redirection) else { return Ok(()) };
        let changes = &mut files.shared_changes;
        if !redirection.paths.has_unfolded_tree() || std::mem::replace(&mut changes.is_current, true) {
            return Ok(());
        }
        let mut uses = FileUse::read_after(&changes.nodes, &mut changes.offset);
        uses.retain(|entry| entry.kind == UseKind::ChangedShared && entry.node != self.inodes.node);
        for FileUse { path, .. } in &uses {
            let Some((directory, own)) = path.parent().zip(redirection.paths.own_path(path)) else { continue };
            let is_unfolded = own != *path && own.parent() == Some(&redirection.paths.on_host(directory));
            if is_unfolded && redirection.paths.source_at(path).is_none() && path.symlink_metadata().is_ok() {
                // The node may have removed or protected the directory.
                let _ = link_to_original(path, &own);
            }
        }
        if uses.is_empty() { Ok(()) } else { fs::write(files.config.storage.join(APPLIED), changes.offset.to_string()) }
    }
}
