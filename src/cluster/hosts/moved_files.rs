//! Saves files that a node has moved into its private directories, which are in memory and end with the node or the run.
//!
//! A move between file systems is a copy that keeps the times of the file, and then a removal. So a file that is older than
//! the node has come from outside. It is saved, with a warning, unless the working directory still has its original.
//!
//! Deliberately missing: a copy that gets new times, which looks like any file that the node has written.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use crate::base::{NodeName, counted};
use crate::container::PRIVATE_DIRECTORIES;

/// The year 2000, in seconds since 1970. A program in virtual time gives such times to files of its own.
const VIRTUAL_DATES: Range<i64> = 946_684_800..978_307_200;
/// The number of entries of the working directory that are searched for originals.
const MAX_SEARCHED: usize = 100_000;

/// The time of a file, in seconds and nanoseconds since 1970.
type FileTime = (i64, i64);

/// The private directories of a node. Dropping this saves the files that were moved there.
pub(super) struct PrivateDirectories {
    node: NodeName,
    /// The directories, in the order of [`PRIVATE_DIRECTORIES`].
    directories: [OwnedFd; 3],
    /// When the node first started.
    started: FileTime,
}

impl PrivateDirectories {
    pub fn new(node: NodeName, directories: [OwnedFd; 3]) -> Self {
        let started = fs::metadata(path_of(&directories[0])).map_or((0, 0), |root| (root.ctime(), root.ctime_nsec()));
        Self { node, directories, started }
    }

    /// Returns the node's `/tmp`, which its next start gets again.
    pub fn tmp(&self) -> &OwnedFd {
        &self.directories[0]
    }

    /// Takes the directories of a restarted node. Only `/tmp` still has its files.
    pub fn replace(&mut self, directories: [OwnedFd; 3]) {
        self.save_moved_files(1);
        self.directories = directories;
    }

    /// Saves the moved files in the directories from the index `first` on.
    fn save_moved_files(&self, first: usize) {
        let mut moved = Vec::new();
        for (directory, name) in self.directories.iter().zip(PRIVATE_DIRECTORIES).skip(first) {
            let root = path_of(directory);
            for (source, metadata) in files_below(&root, usize::MAX).filter(|(_, file)| self.is_from_outside(file)) {
                let path = Path::new(name).join(source.strip_prefix(&root).expect("it was found there"));
                moved.push(MovedFile { source, path, metadata });
            }
        }
        moved.retain(MovedFile::is_first_seen);
        if !moved.is_empty() {
            for (original, metadata) in files_below(Path::new("."), MAX_SEARCHED) {
                moved.retain(|file| !file.is_copy_of(&original, &metadata));
            }
        }
        let Some(example) = moved.iter().map(|file| &file.path).min() else { return };
        let (node, count) = (self.node, counted(moved.len() as u64, "file"));
        let outcome = match save(&moved) {
            Ok(directory) => format!("saved in {}", directory.display()),
            Err(error) => format!("LOST, because saving failed: {error}"),
        };
        // This is no warning of the script, because it depends on the files of this host.
        eprintln!(
            "warning: {node} has moved or copied {count} into a private directory that ends with the node, such as {example:?}; {outcome}"
        );
    }

    fn is_from_outside(&self, file: &Metadata) -> bool {
        // File times are coarse, so a file that the node has written may seem as old as the node.
        let is_backdated =
            |time: io::Result<_>| file.created().ok().zip(time.ok()).is_none_or(|(born, time)| time < born);
        let is_old = |time: FileTime| time <= self.started && !VIRTUAL_DATES.contains(&time.0);
        // A write after the move leaves the access time as it was.
        is_old(modified(file)) && is_backdated(file.modified())
            || is_old((file.atime(), file.atime_nsec())) && is_backdated(file.accessed())
    }
}

impl Drop for PrivateDirectories {
    fn drop(&mut self) {
        self.save_moved_files(0);
    }
}

/// A file in a private directory that has come from outside.
struct MovedFile {
    /// Its path for this process, and for the node.
    source: PathBuf,
    path: PathBuf,
    metadata: Metadata,
}

impl MovedFile {
    /// Returns whether no node has had this file before. Each run of a search may unpack the same archive.
    fn is_first_seen(&self) -> bool {
        static SEEN: Mutex<BTreeSet<(PathBuf, FileTime, u128)>> = Mutex::new(BTreeSet::new());
        let Ok(content) = fs::read(&self.source) else { return true };
        let key = (self.path.clone(), modified(&self.metadata), xxhash_rust::xxh3::xxh3_128(&content));
        SEEN.lock().unwrap_or_else(PoisonError::into_inner).insert(key)
    }

    fn is_copy_of(&self, original: &Path, metadata: &Metadata) -> bool {
        // An archive keeps only whole seconds.
        (metadata.len(), metadata.mtime()) == (self.metadata.len(), self.metadata.mtime())
            && fs::read(original).is_ok_and(|content| fs::read(&self.source).is_ok_and(|own| own == content))
    }
}

/// Copies files into a new directory for temporary files, and returns that directory.
fn save(files: &[MovedFile]) -> io::Result<PathBuf> {
    let directory = tempfile::Builder::new().prefix("splitbrain-saved-").tempdir()?.keep();
    // Other users must not gain access to a file by this copy.
    fs::set_permissions(&directory, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
    let copy = |file: &MovedFile| {
        let target = directory.join(file.path.strip_prefix("/").expect("it is absolute"));
        target.parent().into_iter().try_for_each(fs::create_dir_all)?;
        fs::copy(&file.source, &target)?;
        File::open(target)?.set_modified(file.metadata.modified()?)
    };
    // One failure must not keep the other files from being saved.
    let errors: Vec<_> = files.iter().filter_map(|file| copy(file).err()).collect();
    match errors.first() {
        Some(error) => Err(io::Error::other(format!("{error}; any others are in {}", directory.display()))),
        None => Ok(directory),
    }
}

/// Returns the regular files among the first `max_entries` entries below a directory, on its own file system.
fn files_below(root: &Path, max_entries: usize) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    let entries_of =
        |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let device = fs::metadata(root).map(|root| root.dev()).ok();
    let mut unread: std::collections::VecDeque<_> = entries_of(root).collect();
    let entries = std::iter::from_fn(move || {
        let path = unread.pop_front()?;
        let metadata = path.symlink_metadata().ok().filter(|entry| Some(entry.dev()) == device);
        if metadata.as_ref().is_some_and(Metadata::is_dir) {
            unread.extend(entries_of(&path));
        }
        Some(metadata.filter(Metadata::is_file).map(|metadata| (path, metadata)))
    });
    entries.take(max_entries).flatten()
}

fn modified(file: &Metadata) -> FileTime {
    (file.mtime(), file.mtime_nsec())
}

/// Returns a path to a directory that is not mounted in the namespace of this process.
fn path_of(directory: &OwnedFd) -> PathBuf {
    format!("/proc/self/fd/{}", directory.as_raw_fd()).into()
}
