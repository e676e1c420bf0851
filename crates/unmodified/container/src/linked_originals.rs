//! The user's files for which a node gets a symbolic link, and what happens when a program copies such a link.
//!
//! `cp -r`, `tar` and `mv` copy a link as a link. The program would then write to its supposed copy, and change the
//! user's original. So a second link of this kind leads to a private copy of the original. It stays a link, because
//! `cp` would refuse to copy the first link over a directory, as it must when a restarted server repeats its setup.
//!
//! Deliberately missing: a limit on the size of that copy, and its removal before the end of the run.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

/// A larger executable file is linked.
const MAX_EXECUTABLE_BYTES: u64 = 1 << 20;
/// The entries that mark a Python or conda environment, a cache such as Cargo's `target`, and the record of a run.
const MARKERS: [&str; 4] = ["pyvenv.cfg", "conda-meta", "CACHEDIR.TAG", "trace.jsonl"];

/// Returns whether a node's copy of the project links a file, because it is usually large and only read: a hidden
/// directory such as `.git`, installed packages, a directory with a marker, or a large program.
#[must_use]
pub fn is_linked_in_project(path: &Path, file: &Metadata) -> bool {
    if !file.is_dir() {
        let is_executable = file.is_file() && file.permissions().mode() & 0o100 != 0;
        return is_executable && file.len() > MAX_EXECUTABLE_BYTES;
    }
    let name = path.file_name().unwrap_or_default();
    name.as_encoded_bytes().starts_with(b".")
        || name == "node_modules"
        || MARKERS.iter().any(|marker| path.join(marker).exists())
}

/// The directory in which a node keeps its private copies, each in a numbered subdirectory.
pub struct PrivateCopies(PathBuf);

impl PrivateCopies {
    /// Returns the one inside a directory that belongs to the node.
    #[must_use]
    pub fn inside(directory: &Path) -> Self {
        Self(directory.join(".splitbrain-copies"))
    }

    /// Returns whether a path is that of a copy. A second link to it needs a copy of its own too.
    #[must_use]
    pub fn contains(&self, path: &Path) -> bool {
        path.strip_prefix(&self.0).is_ok_and(|inside| inside.iter().count() == 2)
    }

    /// Copies a file or tree with its modes and times, and returns the path of the copy. Calls `on_created` with each
    /// new entry. Sockets, FIFOs, devices and unreadable entries are left out.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn add(&self, original: &Path, on_created: &mut dyn FnMut(&Path)) -> io::Result<PathBuf> {
        if fs::create_dir(&self.0).is_ok() {
            fs::set_permissions(&self.0, Permissions::from_mode(0o755))?;
            on_created(&self.0);
        }
        let directory = self.create_numbered_directory()?;
        on_created(&directory);
        let copy = directory.join(original.file_name().unwrap_or_default());
        let copies = self.0.metadata()?;
        TreeCopy { excluded: (copies.dev(), copies.ino()), on_created }.entry(original, &copy)?;
        Ok(copy)
    }

    fn create_numbered_directory(&self) -> io::Result<PathBuf> {
        let mut number = 1;
        loop {
            let directory = self.0.join(number.to_string());
            match fs::create_dir(&directory) {
                Ok(()) => return fs::set_permissions(&directory, Permissions::from_mode(0o755)).map(|()| directory),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                Err(error) => return Err(error),
            }
        }
    }
}

struct TreeCopy<'a> {
    /// The device and inode of the directory of copies, which may be inside the original.
    excluded: (u64, u64),
    on_created: &'a mut dyn FnMut(&Path),
}

impl TreeCopy<'_> {
    fn entry(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let Ok(file) = from.symlink_metadata() else { return Ok(()) };
        if file.is_symlink() {
            symlink(fs::read_link(from)?, to)?;
            (self.on_created)(to);
            return Ok(());
        }
        let copy = if file.is_file() {
            let Ok(mut source) = File::open(from) else { return Ok(()) };
            let mut copy = File::create_new(to)?;
            io::copy(&mut source, &mut copy)?;
            copy
        } else if file.is_dir() && self.excluded != (file.dev(), file.ino()) {
            let Ok(entries) = fs::read_dir(from) else { return Ok(()) };
            fs::create_dir(to)?;
            for entry in entries {
                let name = entry?.file_name();
                self.entry(&from.join(&name), &to.join(&name))?;
            }
            File::open(to)?
        } else {
            return Ok(());
        };
        copy.set_modified(file.modified()?)?;
        copy.set_permissions(file.permissions())?;
        (self.on_created)(to);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_inside_its_original_ends_and_keeps_the_times() {
        let directory = tempfile::tempdir().unwrap();
        let original = directory.path();
        let file = File::create(original.join("file")).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        let copies = PrivateCopies::inside(original);
        let copy = copies.add(original, &mut |_| ()).unwrap();
        assert!(copies.contains(&copy));
        assert_eq!(fs::read_dir(&copy).unwrap().count(), 1);
        assert_eq!(copy.join("file").metadata().unwrap().mtime(), 0);
        assert_ne!(copies.add(original, &mut |_| ()).unwrap(), copy);
    }
}
