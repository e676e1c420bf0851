//! Turns a node's own trees and shared paths into rows of its `PathMap`.

use std::io;
use std::path::Path;

use splitbrain_container::{FOLDER_OF_NODES, FileUseWriter, HOME_FOLDER, OwnFiles, PROJECT_FOLDER, TreeKind};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::fixed_modes;

use crate::machine::mounts::TMP;
use crate::namespaces::files::assign_to_mount;
use crate::namespaces::path_map::{MountRole, PathMap, PathMount};
use crate::own_files::state::{OwnFilesState, SharedChanges};
use crate::state::Supervisor;

impl Supervisor {
    /// Begins to keep the node's changes in its storage. `nodes` is this process's path of the directory of all nodes.
    pub fn use_own_files(&mut self, files: &OwnFiles, nodes: &Path, has_network: bool) -> io::Result<()> {
        let has_user = self.user().is_some();
        let paths = &mut self.redirection.get_or_insert_default().paths;
        paths.project = Some(files.project.to_path_buf());
        add_trees(paths, files)?;
        for path in &files.shared {
            paths.add(path, PathMount::in_place(path, MountRole::Shared));
        }
        // Without a network, the storage is next to the data directory, so files can move between the two.
        let role = if has_network { MountRole::Private } else { MountRole::Stored };
        paths.add(&files.nodes, PathMount::in_place(&files.nodes, role));
        if has_network {
            add_fixed_paths(paths, files, has_user)?;
        }
        self.inodes.mounts.forget_covered_directories();
        assign_to_mount(self, &files.storage.join(OwnFiles::TMP), &TMP);
        self.own_files = Some(OwnFilesState {
            config: files.clone(),
            uses: FileUseWriter::new(nodes, self.inodes.node),
            shared_changes: SharedChanges::new(files, nodes),
        });
        Ok(())
    }

    /// Tells the master what has happened to files in this step.
    pub fn report_file_uses(&mut self) {
        if let Some(files) = &mut self.own_files {
            files.shared_changes.is_current = false;
            // If the disk is full, the master reports that.
            let _ = files.uses.flush();
        }
    }
}

fn add_trees(paths: &mut PathMap, files: &OwnFiles) -> io::Result<()> {
    for tree in &files.trees {
        let storage = files.storage_of(tree);
        if tree.kind == TreeKind::Memory {
            remove_tree(&storage)?;
        }
        // An earlier start may have unfolded it.
        let source = if storage.exists() { storage.clone() } else { tree.path.to_path_buf() };
        paths.add(&tree.path, PathMount { source, role: MountRole::Tree { storage, kind: tree.kind } });
    }
    Ok(())
}

/// Adds the directories below `/run`. Those that are emulated have a row already.
fn add_fixed_paths(paths: &mut PathMap, files: &OwnFiles, has_user: bool) -> io::Result<()> {
    for path in ["/run", FOLDER_OF_NODES].map(Path::new) {
        if paths.source_at(path).is_none() {
            paths.add(path, PathMount::in_place(path, MountRole::Private));
        }
    }
    if has_user {
        let source = files.storage.join("home");
        fixed_modes::create_dir_all(&source)?;
        paths.add(HOME_FOLDER.as_ref(), PathMount { source, role: MountRole::Stored });
    }
    paths.add_alias(PROJECT_FOLDER.as_ref(), &files.project);
    Ok(())
}
