//! Directories for temporary files, and for those that outlive a run.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use splitbrain_core::run_directory::remove_tree;

/// The number of bytes that are written to find out whether a file system is full.
const PROBE_BYTES: usize = 4096;

/// A directory that exists until this is dropped. Unlike that of `tempfile`, it is removed whatever modes its files have.
#[derive(Debug)]
pub struct TemporaryDirectory(PathBuf);

impl TemporaryDirectory {
    /// Creates a directory in `$TMPDIR`.
    ///
    /// # Errors
    /// It cannot be created.
    pub fn new() -> io::Result<Self> {
        Self::new_in(&std::env::temp_dir())
    }

    /// Creates a directory in `parent`.
    ///
    /// # Errors
    /// It cannot be created.
    pub fn new_in(parent: &Path) -> io::Result<Self> {
        Ok(Self(tempfile::tempdir_in(parent)?.keep()))
    }

    /// Creates a directory in `$TMPDIR` whose name begins with `prefix`.
    ///
    /// # Errors
    /// It cannot be created.
    pub fn with_prefix(prefix: &str) -> io::Result<Self> {
        Ok(Self(tempfile::TempDir::with_prefix(prefix)?.keep()))
    }

    /// Takes over the directory at an absolute path.
    #[must_use]
    pub fn adopt(path: PathBuf) -> Self {
        Self(path)
    }

    /// Returns its absolute path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Removes the directory.
    ///
    /// # Errors
    /// Something in it cannot be removed. Dropping ignores that.
    pub fn close(self) -> io::Result<()> {
        remove_tree(&self.0)
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        // A destructor cannot return an error. Callers that need it use `close`.
        let _ = remove_tree(&self.0);
    }
}

/// Returns the error of a write into `directory` if its file system is full. This writes a file, because quotas and
/// reserved blocks count as well.
#[must_use]
pub fn full_file_system(directory: &Path) -> Option<io::Error> {
    let written = tempfile::tempfile_in(directory).and_then(|mut file| file.write_all(&[0; PROBE_BYTES]));
    match written {
        Err(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => Some(error),
        Ok(()) | Err(_) => None,
    }
}

/// Returns the directory for what outlives a run: the records of failures.
#[must_use]
pub fn keep_directory() -> PathBuf {
    let chosen = std::env::var_os("SPLITBRAIN_KEEP_DIR").filter(|value| !value.is_empty());
    chosen.map_or_else(std::env::temp_dir, PathBuf::from)
}

/// Creates a directory that git ignores, unless it exists.
///
/// # Errors
/// It cannot be created.
pub fn create_untracked_directory(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    fs::write(path.join(".gitignore"), "*\n")
}

/// Creates a directory that only this user can enter, unless it exists.
///
/// # Errors
/// It cannot be created. Or another user has created it first, which a predictable name allows.
pub fn create_private_directory(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let metadata = fs::symlink_metadata(path)?;
    let is_own = metadata.is_dir() && metadata.uid() == rustix::process::geteuid().as_raw();
    if is_own { Ok(()) } else { Err(io::Error::other("it is not a directory that you own")) }
}
