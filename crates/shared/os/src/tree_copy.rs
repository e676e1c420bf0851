//! Copies a file or a tree.
//!
//! Deliberately missing: a limit on the size of the copy.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

/// The unit of `st_blocks`.
const SECTOR_BYTES: u64 = 512;

/// Fills an empty file, and keeps holes. A database may have a sparse file that is larger than the disk.
///
/// # Errors
/// A file cannot be read or written.
pub fn copy_content(mut source: &File, mut copy: &File) -> io::Result<()> {
    let metadata = source.metadata()?;
    if metadata.blocks() * SECTOR_BYTES >= metadata.len() {
        return io::copy(&mut source, &mut copy).map(drop);
    }
    let mut end = 0;
    loop {
        let start = match seek(source, SeekFrom::Data(end)) {
            Err(Errno::NXIO) => return copy.set_len(metadata.len()),
            start => start?,
        };
        end = seek(source, SeekFrom::Hole(start))?;
        seek(source, SeekFrom::Start(start))?;
        seek(copy, SeekFrom::Start(start))?;
        io::copy(&mut source.take(end - start), &mut copy)?;
    }
}

/// Copies a file or tree with its modes and times. Calls `on_created` with each new entry. Sockets, FIFOs, devices and
/// unreadable entries are left out.
///
/// # Errors
/// The copy cannot be written.
pub fn copy_tree(original: &Path, copy: &Path, on_created: &mut dyn FnMut(&Path)) -> io::Result<()> {
    TreeCopy { excluded: None, on_created }.entry(original, copy)?;
    // It is an error if the original itself was left out.
    copy.symlink_metadata().map(drop)
}

struct TreeCopy<'a> {
    /// The device and inode of the copy, which may be inside the original.
    excluded: Option<(u64, u64)>,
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
            let Ok(source) = File::open(from) else { return Ok(()) };
            let copy = File::create_new(to)?;
            copy_content(&source, &copy)?;
            copy
        } else if file.is_dir() && self.excluded != Some((file.dev(), file.ino())) {
            let Ok(entries) = fs::read_dir(from) else { return Ok(()) };
            fs::create_dir(to)?;
            let created = to.metadata()?;
            self.excluded.get_or_insert((created.dev(), created.ino()));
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
    fn copy_into_own_source_terminates_and_preserves_timestamps() {
        let directory = tempfile::tempdir().unwrap();
        let original = directory.path();
        let file = File::create(original.join("file")).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        let copy = original.join("copy");
        copy_tree(original, &copy, &mut |_| ()).unwrap();
        assert_eq!(fs::read_dir(&copy).unwrap().count(), 1);
        assert_eq!(copy.join("file").metadata().unwrap().mtime(), 0);
    }
}
