//! The private `/run` of a node with a network, and the fixed paths in it.
//!
//! Programs keep sockets and locks there, so otherwise nodes would interfere with each other and with programs of the
//! host. It is new at each start, and has the empty directories and the links of the host's `/run`, in which servers
//! create their sockets.

use std::fs::{DirBuilder, Metadata, Permissions};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::process::geteuid;
use splitbrain_os::fixed_modes;

use crate::node_user::HOME_FOLDER;

/// Where a node in virtual time finds the directory of all nodes. The path is the same in each run, since programs
/// write that of their data into logs and messages.
pub const FOLDER_OF_NODES: &str = "/run/splitbrain/nodes";

/// Where a node in virtual time also finds the master's working directory, whose own path differs between checkouts.
pub const PROJECT_FOLDER: &str = "/run/splitbrain/project";

/// Where the storage of a supervised node's [own files](crate::own_files) is mounted, if the host allows mounts.
pub const STORAGE_FOLDER: &str = "/run/splitbrain/own";

/// The directories of which each node has its own.
pub const PRIVATE_DIRECTORIES: [&str; 3] = ["/tmp", "/dev/shm", "/run"];

/// Creates the fixed paths of a supervised node in its private directory `run`.
pub(super) fn create_fixed_paths(run: &Path) -> io::Result<()> {
    for path in [FOLDER_OF_NODES, PROJECT_FOLDER, STORAGE_FOLDER, HOME_FOLDER] {
        fixed_modes::create_dir_all(&run.join(path.trim_start_matches("/run/")))?;
    }
    Ok(())
}

/// The directories and links in the host's `/run`: each with its relative path, its status, and the target of a link.
pub(super) struct RunSkeleton(Vec<(PathBuf, Metadata, Option<PathBuf>)>);

impl RunSkeleton {
    pub fn read(run: &Path) -> Self {
        let device = fs::metadata(run).map(|run| run.dev()).ok();
        let mut found = Vec::new();
        let mut unread = vec![PathBuf::new()];
        while let Some(directory) = unread.pop() {
            // What this user may not read stays hidden.
            for entry in fs::read_dir(run.join(&directory)).into_iter().flatten().flatten() {
                // The listing has the types, so the thousands of files of udev cost no syscall.
                if !entry.file_type().is_ok_and(|kind| kind.is_dir() || kind.is_symlink()) {
                    continue;
                }
                let Ok(metadata) = entry.metadata() else { continue };
                let path = directory.join(entry.file_name());
                if metadata.is_dir() && Some(metadata.dev()) == device {
                    // Below another mount may be whole file systems, such as those of containers.
                    unread.push(path.clone());
                }
                let target = if metadata.is_symlink() { fs::read_link(entry.path()).ok() } else { None };
                found.push((path, metadata, target));
            }
        }
        Self(found)
    }

    pub fn create_in(&self, run: &Path, keeps_owners: bool) -> io::Result<()> {
        for (path, metadata, target) in &self.0 {
            match target {
                Some(target) => symlink(target, run.join(path))?,
                None if metadata.is_dir() => DirBuilder::new().mode(0o700).create(run.join(path))?,
                None => {}
            }
        }
        // An ordinary user cannot give directories away, and owns all of them.
        let keeps_owners = keeps_owners && geteuid().is_root();
        // Permissions are set last, because nothing can be created in a directory that is read-only.
        for (path, metadata, _) in self.0.iter().filter(|(_, metadata, _)| metadata.is_dir()) {
            if keeps_owners {
                // This fails if the owner has no id in this user namespace.
                let _ = chown(run.join(path), Some(metadata.uid()), Some(metadata.gid()));
            }
            fs::set_permissions(run.join(path), Permissions::from_mode(metadata.mode()))?;
        }
        Ok(())
    }
}
