//! The symbolic links that stand for the host's files in a supervised node, which sees the originals in their place.
//!
//! A directory of such links is how a node gets a directory of its own without a copy. A link costs one syscall, and
//! removing or replacing it cannot harm the original.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::own_files::{OwnFiles, TreeKind};

/// A spelling of the root directory that tells our links from those that programs make.
const MARK: &str = "/.//./.";

/// Returns the path of the original, if a link with this target stands for a file of the host.
#[must_use]
pub fn original_of_target(target: &Path) -> Option<PathBuf> {
    let is_marked = target.as_os_str().as_bytes().starts_with(MARK.as_bytes());
    is_marked.then(|| target.components().collect())
}

/// Returns the path of the original, if the entry at a path stands for a file of the host.
#[must_use]
pub fn original_of_link(link: &Path) -> Option<PathBuf> {
    original_of_target(&fs::read_link(link).ok()?)
}

/// Creates a link that stands for a file of the host, unless its name exists.
///
/// # Errors
/// The link cannot be created.
pub fn link_to_original(original: &Path, link: &Path) -> io::Result<()> {
    add_link(&marked_target(original), link)
}

/// Fills an empty directory with a link for each entry of `original` that `kind` does not hide.
///
/// # Errors
/// The original cannot be listed, or a link cannot be created.
pub fn link_entries(original: &Path, directory: &Path, kind: TreeKind) -> io::Result<()> {
    for entry in fs::read_dir(original)? {
        let entry = entry?;
        let path = entry.path();
        // An entry whose type cannot be read has disappeared.
        if entry.file_type().is_ok_and(|file_type| !kind.hides(&path, file_type)) {
            link_to_original(&path, &directory.join(entry.file_name()))?;
        }
    }
    Ok(())
}

/// Like [`link_entries`], for a directory that has another path than its original, as in `{copy}`.
///
/// # Errors
/// The original cannot be listed, or a link cannot be created.
pub fn link_entries_of_copy(files: &OwnFiles, original: &Path, directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(original)? {
        let entry = entry?;
        let path = entry.path();
        // The copy itself is in the run directory.
        if path == *files.nodes || Some(&*path) == files.nodes.parent() {
            continue;
        }
        let target = if files.shared.iter().any(|shared| **shared == path) {
            path
        } else if entry.file_type().is_ok_and(|kind| kind.is_symlink()) {
            target_in_copy(&path, &fs::read_link(&path)?, &files.project).unwrap_or_else(|| marked_target(&path))
        } else {
            marked_target(&path)
        };
        add_link(&target, &directory.join(entry.file_name()))?;
    }
    Ok(())
}

/// Returns the target for the copy of a link in the project, if the `given` one would lead elsewhere from there. The new
/// target leads to the same file of the copy, or out of it to the original.
#[must_use]
pub fn target_in_copy(link: &Path, given: &Path, project: &Path) -> Option<PathBuf> {
    let depth = link.parent()?.strip_prefix(project).ok()?.iter().count();
    if let Ok(inside) = given.strip_prefix(project) {
        return Some(std::iter::repeat_n(Path::new(".."), depth).chain([Path::new("."), inside]).collect());
    }
    let leaves_project = given.iter().take_while(|name| *name == "..").count() > depth;
    leaves_project.then(|| link.with_file_name(given))
}

fn marked_target(original: &Path) -> PathBuf {
    Path::new(MARK).join(original.strip_prefix("/").unwrap_or(original))
}

fn add_link(target: &Path, link: &Path) -> io::Result<()> {
    match symlink(target, link) {
        // A name is listed twice if another program replaces it meanwhile.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_names_its_original_and_locks_get_none() {
        let [host, own] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        for name in ["data", ".s.PGSQL.5432.lock"] {
            fs::write(host.path().join(name), "").unwrap();
        }
        for _ in 0..2 {
            link_entries(host.path(), own.path(), TreeKind::Tmp).unwrap();
        }
        assert_eq!(fs::read_dir(own.path()).unwrap().count(), 1);
        assert_eq!(original_of_link(&own.path().join("data")), Some(host.path().join("data")));
        assert_eq!(original_of_target(&host.path().join("data")), None);
    }
}
