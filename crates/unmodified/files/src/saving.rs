//! Creates the copies of the user's files, and the directories for them.

use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

const SAVED_PREFIX: &str = "splitbrain-saved-";

/// Returns whether a path is below a directory of saved files.
pub fn is_saved(path: &Path) -> bool {
    path.iter().rev().skip(1).any(|name| name.as_encoded_bytes().starts_with(SAVED_PREFIX.as_bytes()))
}

/// Creates a directory in `parent` that outlives the run.
pub fn create_saved_directory(parent: &Path) -> io::Result<PathBuf> {
    let directory = tempfile::Builder::new().prefix(SAVED_PREFIX).tempdir_in(parent)?.keep();
    // Other users must not gain access to a file by its copy.
    fs::set_permissions(&directory, Permissions::from_mode(0o700))?;
    Ok(directory)
}

/// Creates the directory of `target`, and returns a name in it that no file has yet.
pub fn free_name(mut target: PathBuf) -> io::Result<PathBuf> {
    if let Some(directory) = target.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    }
    while target.symlink_metadata().is_ok() {
        target.as_mut_os_string().push("~");
    }
    Ok(target)
}

/// Keeps the content of a file under the free name `target`.
pub fn copy_or_link(source: &Path, file: &Metadata, target: &Path) -> io::Result<()> {
    let Err(error) = copy_with_time(source, file, target) else { return Ok(()) };
    // The file is unreadable, or the disk is full. A hard link still works. It is only the last resort, because
    // the program can see it in the link count.
    if target.exists() {
        fs::remove_file(target)?;
    }
    fs::hard_link(source, target).or(Err(error))
}

/// Copies a file with its permissions and its modification time.
pub fn copy_with_time(source: &Path, file: &Metadata, target: &Path) -> io::Result<()> {
    fs::copy(source, target)?;
    File::open(target)?.set_modified(file.modified()?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn only_a_file_that_cannot_be_copied_gets_a_hard_link() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("readable"), "content").unwrap();
        // Not even root can open a socket.
        UnixListener::bind(root.path().join("unreadable")).unwrap();
        for (name, links) in [("readable", 1), ("unreadable", 2)] {
            let source = root.path().join(name);
            let target = source.with_extension("saved");
            copy_or_link(&source, &source.metadata().unwrap(), &target).unwrap();
            assert_eq!(target.metadata().unwrap().nlink(), links, "{name}");
        }
    }
}
