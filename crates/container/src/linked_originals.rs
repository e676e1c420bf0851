//! The user's files for which a node gets a symbolic link, and what happens when a program copies such a link.
//!
//! `cp -r`, `tar` and `mv` copy a link as a link. The program would then write to its supposed copy, and change the
//! user's original. So a node that creates a second link of this kind gets a real copy in its place.
//!
//! Deliberately missing: a limit on the size of that copy. The program has asked for it.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::Path;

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

/// Copies a file or tree as `cp -r` does, but without sockets, FIFOs and devices. Calls `on_created` with each new
/// entry, in an order that is the same on every host.
///
/// # Errors
/// `to` exists, or a file cannot be read or written.
pub fn copy_original(from: &Path, to: &Path, on_created: &mut dyn FnMut(&Path)) -> io::Result<()> {
    TreeCopy { root: None, on_created }.entry(from, to)
}

struct TreeCopy<'a> {
    /// The device and inode of the new tree, which may be inside the original.
    root: Option<(u64, u64)>,
    on_created: &'a mut dyn FnMut(&Path),
}

impl TreeCopy<'_> {
    fn entry(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let file = from.symlink_metadata()?;
        if file.is_symlink() {
            symlink(fs::read_link(from)?, to)?;
            (self.on_created)(to);
        } else if file.is_file() {
            let mut source = File::open(from)?;
            let mut copy = File::create_new(to)?;
            (self.on_created)(to);
            io::copy(&mut source, &mut copy)?;
            copy.set_permissions(file.permissions())?;
        } else if file.is_dir() && self.root != Some((file.dev(), file.ino())) {
            self.directory(from, to)?;
            fs::set_permissions(to, file.permissions())?;
        }
        Ok(())
    }

    fn directory(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let mut names = fs::read_dir(from)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
        names.sort_unstable();
        fs::create_dir(to)?;
        (self.on_created)(to);
        let created = to.symlink_metadata()?;
        self.root.get_or_insert((created.dev(), created.ino()));
        for name in names {
            self.entry(&from.join(&name), &to.join(&name))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_inside_its_original_ends() {
        let directory = tempfile::tempdir().unwrap();
        let original = directory.path();
        fs::create_dir(original.join("inner")).unwrap();
        fs::write(original.join("file"), "text").unwrap();
        let copy = original.join("inner/copy");
        let mut created = Vec::new();
        copy_original(original, &copy, &mut |path| created.push(path.to_owned())).unwrap();
        assert_eq!(created, [copy.clone(), copy.join("file"), copy.join("inner")]);
    }
}
