//! Creates the files and directories that nodes see and that records contain, with the modes that the umask 022 gives.
//!
//! Servers check the modes of their directories, and some switch to another user, so the caller's umask would change
//! their runs. `master` keeps that umask for everything else, such as golden files and the top directory of a record.
//!
//! Deliberately missing: an error if a mode cannot be set. Some file systems have no modes, and can still hold a record.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

const UMASK: u32 = 0o022;

/// Sets the umask of a process that belongs to a node. Its children inherit it.
pub fn reset_umask() {
    rustix::process::umask((UMASK as rustix::fs::RawMode).into());
}

/// Creates a directory and its missing parents. A directory that exists keeps its mode, which a node may have chosen.
///
/// # Errors
/// A directory cannot be created.
pub fn create_dir_all(path: &Path) -> io::Result<()> {
    let missing: Vec<_> = path.ancestors().take_while(|directory| !directory.exists()).collect();
    fs::create_dir_all(path)?;
    for directory in missing {
        reset_directory(directory);
    }
    Ok(())
}

/// Opens a file for appending, and creates it if it is missing.
///
/// # Errors
/// The file cannot be opened.
pub fn append(path: &Path) -> io::Result<File> {
    match File::options().append(true).create_new(true).open(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => File::options().append(true).open(path),
        Err(error) => Err(error),
        Ok(file) => {
            reset_file(path);
            Ok(file)
        }
    }
}

/// Creates or overwrites a file.
///
/// # Errors
/// The file cannot be written.
pub fn write(path: &Path, text: &str) -> io::Result<()> {
    fs::write(path, text)?;
    reset_file(path);
    Ok(())
}

/// Sets the mode of a directory. An error is ignored, because some file systems have no modes.
pub fn reset_directory(path: &Path) {
    let _ = fs::set_permissions(path, Permissions::from_mode(0o777 & !UMASK));
}

/// Sets the mode of a file. An error is ignored, because some file systems have no modes.
pub fn reset_file(path: &Path) {
    let _ = fs::set_permissions(path, Permissions::from_mode(0o666 & !UMASK));
}
