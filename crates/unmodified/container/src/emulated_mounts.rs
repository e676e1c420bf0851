//! The mounts of a node on a host that refuses them.
//!
//! They are ordinary directories. In place of mounting them, the supervisor gets a table by which it redirects the
//! program's paths.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use splitbrain_os::fixed_modes;

use crate::config::RawPath;
use crate::node_namespaces::NodeNamespaces;
use crate::private_folders::{FOLDER_OF_NODES, PRIVATE_DIRECTORIES, RunSkeleton, create_fixed_paths};

/// What a supervisor needs to stand in for the namespaces of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EmulatedMounts {
    /// Each mount point of the node, with the directory of the host that appears there. Neither path has a symlink.
    /// Later rows cover earlier ones.
    pub table: Vec<(RawPath, RawPath)>,
    /// The directories that appear as [`PRIVATE_DIRECTORIES`], as far as they are in the table.
    pub private: [Option<RawPath>; 3],
    /// The file for the node's `HostIpcKey`s.
    pub ipc_keys: RawPath,
}

impl EmulatedMounts {
    /// The name of the directory for all of this, within that of a node. It is not listed to programs.
    pub const DIRECTORY: &str = "private";

    /// Creates the directories for one start of a supervised node, in the empty directory `volatile`.
    ///
    /// # Errors
    /// A directory cannot be created.
    pub fn create(node: &NodeNamespaces, nodes: &Path, volatile: &Path) -> io::Result<Self> {
        create_directory(volatile, 0o755)?;
        let volatile = volatile.canonicalize()?;
        let run = volatile.join("run");
        // A directory that the host lacks has no links to resolve.
        let point = fs::canonicalize("/run").unwrap_or_else(|_| "/run".into());
        let mounts = Self {
            table: vec![((&point).into(), (&run).into()), (FOLDER_OF_NODES.into(), nodes.canonicalize()?.into())],
            private: [None, None, Some((&run).into())],
            ipc_keys: volatile.join("ipc-keys").into(),
        };
        File::create(&mounts.ipc_keys)?;
        create_directory(&run, 0o755)?;
        RunSkeleton::read(&point).create_in(&run, node.user.is_none())?;
        create_fixed_paths(&run)?;
        for path in node.roots_below(&point) {
            fixed_modes::create_dir_all(&mounts.on_host(path))?;
        }
        Ok(mounts)
    }

    /// Returns the mounts for a sandbox without namespaces. `private` are its [`PRIVATE_DIRECTORIES`]. Each of `others`
    /// is a directory of the host, and its path in the sandbox.
    ///
    /// # Errors
    /// A mount point cannot be created.
    pub fn of_sandbox(private: &[PathBuf; 3], others: &[(PathBuf, PathBuf)]) -> io::Result<Self> {
        let mut mounts = Self {
            table: PRIVATE_DIRECTORIES
                .iter()
                .zip(private)
                .map(|(point, source)| (point.into(), source.into()))
                .collect(),
            private: private.each_ref().map(|path| Some(path.into())),
            // A sandbox cannot create IPC objects.
            ipc_keys: "/dev/null".into(),
        };
        for (source, point) in others {
            if PRIVATE_DIRECTORIES.iter().any(|private| point.starts_with(private)) {
                fixed_modes::create_dir_all(&mounts.on_host(point))?;
            }
            mounts.table.push((point.into(), source.canonicalize()?.into()));
        }
        Ok(mounts)
    }

    fn on_host(&self, path: &Path) -> PathBuf {
        let mut rows = self.table.iter().rev();
        rows.find_map(|(point, source)| Some(source.join(path.strip_prefix(point).ok()?))).unwrap_or(path.to_owned())
    }
}

/// Creates a directory unless it exists, and sets its mode whatever the umask is.
fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    fs::create_dir_all(path)?;
    fs::set_permissions(path, Permissions::from_mode(mode))
}
