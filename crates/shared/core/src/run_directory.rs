//! Changes and removes the directories of a run, in which nodes may have left any modes and links.
//!
//! Nothing here follows a symbolic link, or changes a file that also has a name outside the directory.
//!
//! Deliberately missing: protection from a process that replaces entries at the same time.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

/// Removes whatever is at a path, with everything below it, even read-only directories. The path need not exist.
///
/// # Errors
/// Something cannot be removed, for example because it belongs to another user.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    let remove = || if path.symlink_metadata()?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match remove() {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let _access = OwnerAccess::to_directories(path);
            remove()
        }
        result => result,
    }
}

/// Permissions that the owner of some files has until this is dropped. If one cannot be granted, the later access
/// reports the error.
#[must_use]
pub struct OwnerAccess(Vec<(PathBuf, Permissions)>);

impl OwnerAccess {
    /// Lets the owner list and change all directories at or below `root`, on its own file system.
    pub fn to_directories(root: &Path) -> Self {
        let mut access = Self(Vec::new());
        let mut pending = vec![root.to_owned()];
        let mut root_device = None;
        // Errors are skipped: the caller's own access runs into them, and reports them.
        while let Some(path) = pending.pop() {
            let Ok(metadata) = path.symlink_metadata() else { continue };
            let root_device = *root_device.get_or_insert(metadata.dev());
            if !metadata.is_dir() || metadata.dev() != root_device {
                continue;
            }
            access.grant(&path, &metadata, 0o700);
            let Ok(entries) = fs::read_dir(path) else { continue };
            for entry in entries.flatten() {
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    pending.push(entry.path());
                }
            }
        }
        access
    }

    /// Lets the owner read a regular file.
    pub fn to_read(path: &Path) -> Self {
        Self::to_file(path, 0o400)
    }

    /// Lets the owner read and write a regular file.
    pub fn to_write(path: &Path) -> Self {
        Self::to_file(path, 0o600)
    }

    fn to_file(path: &Path, bits: u32) -> Self {
        let mut access = Self(Vec::new());
        if let Ok(file) = path.symlink_metadata()
            && file.is_file()
        {
            access.grant(path, &file, bits);
        }
        access
    }

    /// Adds permission bits to a file, and remembers the old ones if that has changed them.
    fn grant(&mut self, path: &Path, file: &Metadata, bits: u32) {
        if file.mode() & bits == bits {
            return;
        }
        let widened = Permissions::from_mode(file.mode() | bits);
        if fs::set_permissions(path, widened).is_ok() {
            self.0.push((path.to_owned(), file.permissions()));
        }
    }
}

impl Drop for OwnerAccess {
    fn drop(&mut self) {
        // Children come first, while their parents can still be searched. Some may have been removed.
        for (path, permissions) in self.0.drain(..).rev() {
            let _ = fs::set_permissions(path, permissions);
        }
    }
}

/// If a regular file has more hard links than `names`, replaces it under these names by one copy, so that a change
/// does not reach the other links. Returns whether it did.
///
/// # Errors
/// The file cannot be copied.
pub fn detach_from_other_links(names: &[PathBuf]) -> io::Result<bool> {
    let Some((first, others)) = names.split_first() else { return Ok(false) };
    let file = first.symlink_metadata()?;
    if !file.is_file() || file.nlink() <= names.len() as u64 {
        return Ok(false);
    }
    let mut original = {
        let _access = OwnerAccess::to_read(first);
        File::open(first)?
    };
    fs::remove_file(first)?;
    let mut copy = File::create_new(first)?;
    io::copy(&mut original, &mut copy)?;
    // Only root can keep another owner.
    let _ = fchown(&copy, Some(file.uid()), Some(file.gid()));
    copy.set_permissions(file.permissions())?;
    for name in others {
        fs::remove_file(name)?;
        fs::hard_link(first, name)?;
    }
    Ok(true)
}
