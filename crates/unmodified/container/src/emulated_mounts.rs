//! The private directories of a node on a host that refuses mounts.
//!
//! They are ordinary directories with the same entries as those of `private_folders.rs`. In place of mounting them,
//! the supervisor gets a table by which it redirects the program's paths.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};
use splitbrain_os::fixed_modes;

use crate::config::RawPath;
use crate::node_namespaces::NodeNamespaces;
use crate::node_user::HOME_FOLDER;
use crate::private_folders::{
    FOLDER_OF_NODES, HOME_IN_TMP, LinkStyle, MACHINE, PRIVATE_DIRECTORIES, PROJECT_FOLDER, RunSkeleton,
    host_directory_of, is_linked_in_memory, is_linked_in_tmp, link_host_entries, shared_entries,
};

/// What a supervisor needs to stand in for the namespaces of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EmulatedMounts {
    /// Each mount point of the node, with the directory of the host that appears there. Neither path has a symlink.
    /// Later rows cover earlier ones.
    pub table: Vec<(RawPath, RawPath)>,
    /// The directories that appear as [`PRIVATE_DIRECTORIES`].
    pub private: [RawPath; 3],
    /// Whether `/tmp` is new. The other two always are.
    pub is_first_start: bool,
    /// The file for the node's `HostIpcKey`s.
    pub ipc_keys: RawPath,
}

impl EmulatedMounts {
    /// The name of the directory for all of this, within that of a node. It is not listed to programs.
    pub const DIRECTORY: &str = "private";

    /// Creates the directories for one start of a node. `lasting` is a directory that is the same at each start, and
    /// `volatile` an empty one within it.
    ///
    /// # Errors
    /// A directory cannot be created.
    pub fn create(node: &NodeNamespaces, lasting: &Path, volatile: &Path) -> io::Result<Self> {
        // Everybody may write to the directories within, and only root's programs can become another user.
        create_directory(lasting, if geteuid().is_root() { 0o711 } else { 0o700 })?;
        create_directory(volatile, 0o755)?;
        let (lasting, volatile) = (lasting.canonicalize()?, volatile.canonicalize()?);
        let private = [lasting.join("tmp"), volatile.join("shm"), volatile.join("run")];
        // A directory that the host lacks has no links to resolve.
        let points = PRIVATE_DIRECTORIES.map(|path| fs::canonicalize(path).unwrap_or_else(|_| path.into()));
        let ([tmp, memory, run], [tmp_point, memory_point, run_point]) = (&private, &points);
        let mut mounts = Self {
            table: points.iter().zip(&private).map(|(point, source)| (point.into(), source.into())).collect(),
            private: private.each_ref().map(RawPath::from),
            is_first_start: !tmp.exists(),
            ipc_keys: volatile.join("ipc-keys").into(),
        };
        File::create(&mounts.ipc_keys)?;
        create_directory(run, 0o755)?;
        RunSkeleton::read(run_point).create_in(run, node.user.is_none())?;
        create_directory(&mounts.on_host(Path::new(MACHINE)), 0o755)?;
        create_directory(memory, 0o1777)?;
        link_host_entries(memory_point, memory_point, memory, LinkStyle::Marked, is_linked_in_memory)?;
        if mounts.is_first_start {
            create_directory(tmp, 0o1777)?;
            link_host_entries(tmp_point, tmp_point, tmp, LinkStyle::Marked, is_linked_in_tmp)?;
        }
        if node.user.is_some() {
            create_mount_point(&tmp.join(HOME_IN_TMP))?;
            mounts.bind(HOME_FOLDER, tmp.join(HOME_IN_TMP))?;
        }
        for point in [tmp_point, memory_point] {
            mounts.uncover(point, &node.shared)?;
        }
        if let Some(nodes) = &node.nodes {
            mounts.bind(FOLDER_OF_NODES, nodes.canonicalize()?)?;
        }
        // A working directory that was removed needs no second path.
        if let Ok(project) = std::env::current_dir() {
            mounts.bind(PROJECT_FOLDER, project)?;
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
            private: private.each_ref().map(RawPath::from),
            // A sandbox has no journal of file times, from which anything could be stale.
            is_first_start: false,
            // Nor can it create IPC objects.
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

    /// Makes the host's directory at `point` reachable, and its shared entries at their own paths.
    fn uncover(&mut self, point: &Path, shared: &[RawPath]) -> io::Result<()> {
        let Some(names) = shared_entries(point, shared) else { return self.bind(point, point.to_owned()) };
        for name in names {
            self.bind(point.join(name), point.join(name))?;
        }
        self.bind(host_directory_of(point), point.to_owned())
    }

    fn bind(&mut self, point: impl AsRef<Path>, source: PathBuf) -> io::Result<()> {
        create_mount_point(&self.on_host(point.as_ref()))?;
        self.table.push((point.as_ref().into(), source.into()));
        Ok(())
    }

    fn on_host(&self, path: &Path) -> PathBuf {
        let mut rows = self.table.iter().rev();
        rows.find_map(|(point, source)| Some(source.join(path.strip_prefix(point).ok()?))).unwrap_or(path.to_owned())
    }
}

fn create_mount_point(path: &Path) -> io::Result<()> {
    if path.is_symlink() {
        fs::remove_file(path)?;
    }
    if path.exists() { Ok(()) } else { create_directory(path, 0o755) }
}

/// Creates a directory unless it exists, and sets its mode whatever the umask is.
fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    fs::create_dir_all(path)?;
    fs::set_permissions(path, Permissions::from_mode(mode))
}
