//! Copies a file or a tree. The caller chooses what becomes of each entry.
//!
//! Entries are created in the order of their names. Files and directories keep their modification times, which `make`
//! compares. An entry that is removed during the copy is left out.
//!
//! Deliberately missing: a limit on the size of the copy. A caller that needs one counts while it chooses.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;
use walkdir::WalkDir;

/// The unit of `st_blocks`.
const SECTOR_BYTES: u64 = 512;

/// What becomes of an entry. The contents of a directory are visited only if it is copied.
pub enum EntryChoice {
    /// The entry is left out.
    Skip,
    /// The entry becomes a symbolic link to this target.
    Link(PathBuf),
    /// The regular file or directory is copied, and gets this mode.
    Copy(u32),
}

/// Copies a file, link or tree to a new path. Returns the paths that it has created.
///
/// # Errors
/// `choose` fails or skips the original itself, a chosen entry cannot be read, or the copy cannot be written.
pub fn copy_tree(
    original: &Path,
    copy: &Path,
    mut choose: impl FnMut(&Path, &Metadata) -> io::Result<EntryChoice>,
) -> io::Result<Vec<PathBuf>> {
    let created = copy_entries(original, WalkDir::new(original).follow_root_links(false), copy, &mut choose)?;
    copy.symlink_metadata()?;
    Ok(created)
}

/// Copies what is in a directory into one that exists. Returns the paths that it has created.
///
/// # Errors
/// `choose` fails, a chosen entry cannot be read, or the copy cannot be written.
pub fn copy_contents(
    original: &Path,
    copy: &Path,
    mut choose: impl FnMut(&Path, &Metadata) -> io::Result<EntryChoice>,
) -> io::Result<Vec<PathBuf>> {
    // The walk would take a missing directory for one that was removed meanwhile.
    original.metadata()?;
    copy_entries(original, WalkDir::new(original).min_depth(1), copy, &mut choose)
}

/// Chooses to keep links and modes as they are, and to skip what [cannot be copied](can_be_copied).
///
/// # Errors
/// A link cannot be read.
pub fn unchanged(path: &Path, file: &Metadata) -> io::Result<EntryChoice> {
    if file.is_symlink() {
        return fs::read_link(path).map(EntryChoice::Link);
    }
    Ok(if can_be_copied(path, file) { EntryChoice::Copy(file.mode()) } else { EntryChoice::Skip })
}

/// Returns whether an entry is a regular file or a directory that this process may read.
#[must_use]
pub fn can_be_copied(path: &Path, file: &Metadata) -> bool {
    // With the dot, a directory must also be searchable.
    if file.is_dir() { fs::read_dir(path.join(".")).is_ok() } else { file.is_file() && File::open(path).is_ok() }
}

type Chooser<'a> = &'a mut dyn FnMut(&Path, &Metadata) -> io::Result<EntryChoice>;

fn copy_entries(original: &Path, walk: WalkDir, copy: &Path, choose: Chooser<'_>) -> io::Result<Vec<PathBuf>> {
    let mut tree = TreeCopy { root: copy, choose, created: Vec::new(), directories: Vec::new() };
    let mut entries = walk.sort_by_file_name().into_iter();
    while let Some(entry) = entries.next() {
        let Some(entry) = unless_removed(entry.map_err(io::Error::from))? else { continue };
        let relative = entry.path().strip_prefix(original).expect("a walk stays below its root");
        // Joining an empty path would append a slash, which the name of a file must not have.
        let to = if entry.depth() == 0 { copy.to_owned() } else { copy.join(relative) };
        let has_created_directory = tree.add(entry.path(), to)?;
        if entry.file_type().is_dir() && !has_created_directory {
            entries.skip_current_dir();
        }
    }
    // Directories come last: a new entry changes the time, and the mode may forbid it.
    for (path, original, mode) in tree.directories.iter().rev() {
        set_time_and_mode(&File::open(path)?, original, *mode)?;
    }
    Ok(tree.created)
}

struct TreeCopy<'a> {
    root: &'a Path,
    choose: Chooser<'a>,
    created: Vec<PathBuf>,
    /// The created directories, each with the metadata of its original and its chosen mode.
    directories: Vec<(PathBuf, Metadata, u32)>,
}

impl TreeCopy<'_> {
    /// Returns whether the entry has become a directory.
    fn add(&mut self, from: &Path, to: PathBuf) -> io::Result<bool> {
        let Some(file) = unless_removed(from.symlink_metadata())? else { return Ok(false) };
        // If the original itself is already at the root, creating the copy must fail.
        if to != self.root && self.is_root(&file) {
            return Ok(false);
        }
        let choice = unless_removed((self.choose)(from, &file))?.unwrap_or(EntryChoice::Skip);
        let is_directory = file.is_dir() && matches!(choice, EntryChoice::Copy(_));
        match choice {
            EntryChoice::Skip => return Ok(false),
            EntryChoice::Link(target) => symlink(target, &to)?,
            EntryChoice::Copy(mode) if is_directory => {
                fs::create_dir(&to)?;
                self.directories.push((to.clone(), file, mode));
            }
            EntryChoice::Copy(mode) => {
                let Some(source) = unless_removed(File::open(from))? else { return Ok(false) };
                let copy = File::create_new(&to)?;
                copy_content(&source, &copy)?;
                set_time_and_mode(&copy, &file, mode)?;
            }
        }
        self.created.push(to);
        Ok(is_directory)
    }

    /// The copy may be inside the original.
    fn is_root(&self, file: &Metadata) -> bool {
        file.is_dir() && self.root.metadata().is_ok_and(|root| (root.dev(), root.ino()) == (file.dev(), file.ino()))
    }
}

fn unless_removed<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn set_time_and_mode(copy: &File, original: &Metadata, mode: u32) -> io::Result<()> {
    copy.set_modified(original.modified()?)?;
    copy.set_permissions(Permissions::from_mode(mode))
}

/// Fills an empty file, and keeps holes. A database may have a sparse file that is larger than the disk.
fn copy_content(mut source: &File, mut copy: &File) -> io::Result<()> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_into_own_source_terminates_and_preserves_timestamps() {
        let directory = tempfile::tempdir().unwrap();
        let original = directory.path();
        let file = File::create(original.join("file")).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        fs::create_dir(original.join("inner")).unwrap();
        let copy = original.join("inner/copy");
        assert_eq!(
            copy_tree(original, &copy, unchanged).unwrap(),
            [copy.clone(), copy.join("file"), copy.join("inner")]
        );
        assert_eq!(copy.join("file").metadata().unwrap().mtime(), 0);
    }

    #[test]
    fn directory_is_entered_only_if_it_is_copied() {
        let [original, copy] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        for name in ["copied", "linked", "skipped"] {
            fs::create_dir(original.path().join(name)).unwrap();
            fs::write(original.path().join(name).join("file"), name).unwrap();
        }
        let created = copy_contents(original.path(), copy.path(), |path, _| {
            Ok(match path.file_name().unwrap().to_str().unwrap() {
                "linked" => EntryChoice::Link(path.to_owned()),
                "skipped" => EntryChoice::Skip,
                _ => EntryChoice::Copy(0o750),
            })
        });
        assert_eq!(created.unwrap(), ["copied", "copied/file", "linked"].map(|name| copy.path().join(name)));
        assert_eq!(fs::read_to_string(copy.path().join("copied/file")).unwrap(), "copied");
        assert_eq!(copy.path().join("copied").metadata().unwrap().mode() & 0o777, 0o750);
    }

    #[test]
    fn original_may_be_a_file_or_a_link_and_must_exist() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        fs::write(path("file"), "text").unwrap();
        symlink(".", path("link")).unwrap();
        copy_tree(&path("file"), &path("a"), unchanged).unwrap();
        assert_eq!(fs::read_to_string(path("a")).unwrap(), "text");
        assert_eq!(copy_tree(&path("link"), &path("b"), unchanged).unwrap(), [path("b")]);
        assert_eq!(fs::read_link(path("b")).unwrap(), Path::new("."));
        assert!(copy_tree(&path("missing"), &path("c"), unchanged).is_err());
        assert!(copy_contents(&path("missing"), directory.path(), unchanged).is_err());
    }
}
