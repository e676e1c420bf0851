//! Records whose golden files the directory of a system holds.
//!
//! The directory is named after the path of the system file from the working directory. So two files can claim the same
//! one, if they are used from different directories.

use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;
use splitbrain_os::children::ChildProcesses;

use crate::directory::{LockedDirectory, read};
use crate::system_file::{SystemFile, relative_to};

/// The file with the path from a golden directory to its system file.
const OWNER_FILE: &str = ".system";

/// Records that a directory holds the golden files of a system, before they are written.
///
/// # Errors
/// It holds those of another system file, or cannot be written.
pub fn claim_for_system(directory: &Path, system: &SystemFile) -> Result<(), SystemError> {
    claim_directory(&LockedDirectory::acquire(directory, &ChildProcesses::default())?, &system.path)
}

/// Records that a directory holds the golden files of `system`. Fails if it holds those of another file that still exists.
pub(super) fn claim_directory(locked: &LockedDirectory<'_>, system: &Path) -> Result<(), SystemError> {
    let attempt = || format!("accept the golden files of {} in {}", system.display(), locked.path().display());
    let system = system.canonicalize().map_err(SystemError::while_trying(attempt))?;
    let directory = locked.path().canonicalize().map_err(SystemError::while_trying(attempt))?;
    if let Some(owner) = read_owner(&directory)?
        && owner != system
    {
        let reason = format!(
            "the directory holds those of {}; rename one of the two files, or give each its own --snapshots",
            owner.display()
        );
        return Err(SystemError::while_trying(attempt)(std::io::Error::other(reason)));
    }
    locked.write(OWNER_FILE, &format!("{}\n", relative_to(&system, &directory).display()))
}

/// Returns the canonical path of the system file that a directory records, if that file exists.
fn read_owner(directory: &Path) -> Result<Option<PathBuf>, SystemError> {
    let Some(bytes) = read(&directory.join(OWNER_FILE))? else { return Ok(None) };
    let recorded = String::from_utf8_lossy(&bytes);
    Ok(directory.join(recorded.trim_end_matches(['\r', '\n'])).canonicalize().ok())
}
