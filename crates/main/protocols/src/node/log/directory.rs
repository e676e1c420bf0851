//! The data directory of a node. It is locked while the node runs.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use splitbrain_core::base::SystemError;

/// A data directory. The lock on it is released when this is dropped.
#[derive(Debug)]
pub struct LockedFolder {
    path: PathBuf,
    handle: Flock<File>,
}

/// Why a node cannot use a directory.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    /// Another node has locked the directory.
    #[error(
        "the data directory {} is in use: this server is already running, or another server uses it; each server needs \
         its own directory",
        .0.display()
    )]
    InUse(PathBuf),
    /// The path exists, and is not a directory.
    #[error("{} is not a directory; each server needs its own data directory", .0.display())]
    NoFolder(PathBuf),
    /// The directory, or a file in it, cannot be created, opened or locked.
    #[error(transparent)]
    System(#[from] SystemError),
}

impl FolderError {
    /// Returns a function for `map_err`, which adds the operation and the path to an error.
    pub fn while_trying(attempt: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let attempt = format!("{attempt} {}", path.display());
        move |source| Self::System(SystemError { attempt, source })
    }
}

impl LockedFolder {
    /// Returns whether a node has locked a directory.
    #[must_use]
    pub fn is_in_use(directory: &Path) -> bool {
        let Ok(handle) = File::open(directory) else { return false };
        matches!(Flock::lock(handle, FlockArg::LockSharedNonblock), Err((_, nix::errno::Errno::EWOULDBLOCK)))
    }

    /// Locks a directory, and creates it if it does not exist.
    ///
    /// # Errors
    /// Another node has locked the directory, or it cannot be created, opened or locked.
    pub fn open(directory: &Path) -> Result<Self, FolderError> {
        let failed = FolderError::while_trying;
        if directory.exists() && !directory.is_dir() {
            return Err(FolderError::NoFolder(directory.to_path_buf()));
        }
        fs::create_dir_all(directory).map_err(failed("create the data directory", directory))?;
        let handle = File::open(directory).map_err(failed("open the data directory", directory))?;
        // The lock is on the directory itself, so no lock file is needed.
        let lock = Flock::lock(handle, FlockArg::LockExclusiveNonblock).map_err(|(_, error)| match error {
            nix::errno::Errno::EWOULDBLOCK => FolderError::InUse(directory.to_path_buf()),
            other => failed("lock the data directory", directory)(other.into()),
        })?;
        Ok(Self { path: directory.to_path_buf(), handle: lock })
    }

    /// Returns the path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Syncs the directory, so that the names of its files survive a loss of power. Returns false if the file system
    /// [cannot](sync_folder) do that.
    ///
    /// # Errors
    /// The disk failed.
    pub fn sync(&self) -> Result<bool, FolderError> {
        sync_folder(&self.handle).map_err(FolderError::while_trying("sync the data directory", &self.path))
    }
}

/// Syncs a directory, so that the names in it survive a loss of power. Returns false if the file system has no sync for
/// directories, such as that of the shared directories of VirtualBox.
///
/// # Errors
/// The disk failed.
pub fn sync_folder(directory: &File) -> io::Result<bool> {
    match directory.sync_all() {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(false),
        Err(error) => Err(error),
    }
}
