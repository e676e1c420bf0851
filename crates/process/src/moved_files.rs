//! Saves the user's files that a node has moved into its private directories or into `{data}`, before these are deleted.
//!
//! The user's files are listed before a node can move them. A move keeps the inode of a file, or else its times. So a file
//! of a node is saved if it matches a listed file that has disappeared. Copies and unpacked archives are not saved.
//!
//! Deliberately missing: a copy with new times, and a file that is neither in the working directory nor named in a command.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File, Metadata};
use std::io::{self, Write as _};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::SystemTime;

use splitbrain_container::PRIVATE_DIRECTORIES;
use splitbrain_core::base::{NodeName, counted};
use splitbrain_host::fixed_modes;

/// The file in the directory of all nodes that has the warnings about saved files, one per line.
pub const SAVED_FILES: &str = "saved-files";
/// The number of entries that are listed below one of the user's directories, nearest first.
const MAX_LISTED: usize = 10_000;

/// A property that a moved file shares with its original.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fingerprint {
    /// The inode and its birth time, because inode numbers are reused. They survive a move within a file system.
    Inode(u64, SystemTime),
    /// The size and the modification time, which survive any move.
    Modified(u64, SystemTime),
    /// The access time, which also survives a write after the move.
    Accessed(SystemTime),
}

fn fingerprints(file: &Metadata) -> impl Iterator<Item = Fingerprint> + use<> {
    let inode = file.created().map(|born| Fingerprint::Inode(file.ino(), born));
    let modified = file.modified().map(|time| Fingerprint::Modified(file.len(), time));
    [inode, modified, file.accessed().map(Fingerprint::Accessed)].into_iter().flatten()
}

/// A file of the user's as it was listed.
struct Original {
    path: PathBuf,
    fingerprints: Vec<Fingerprint>,
}

impl Original {
    /// Returns whether the file is gone, or another one has taken its place.
    fn has_disappeared(&self) -> bool {
        let identifies = |print| !matches!(print, Fingerprint::Accessed(_)) && self.fingerprints.contains(&print);
        !self.path.symlink_metadata().is_ok_and(|file| fingerprints(&file).any(identifies))
    }
}

/// The files of the user's that nodes may move. The runs of a search share one list.
pub(super) struct UserFiles {
    /// Later files are the work of nodes.
    started: SystemTime,
    listed: RefCell<BTreeSet<PathBuf>>,
    originals: RefCell<BTreeMap<Fingerprint, Vec<Rc<Original>>>>,
}

impl UserFiles {
    pub fn new() -> Self {
        Self { started: SystemTime::now(), listed: RefCell::default(), originals: RefCell::default() }
    }

    /// Lists the working directory and the paths in a command line, which may be that of a shell, unless they are listed.
    pub fn list(&self, words: &[String]) {
        let parts =
            words.iter().flat_map(|word| word.split(|c: char| c.is_whitespace() || "'\";&|<>()=*?".contains(c)));
        for root in ["."].into_iter().chain(words.iter().map(String::as_str)).chain(parts).map(Path::new) {
            if !root.exists() || !self.listed.borrow_mut().insert(root.to_owned()) {
                continue;
            }
            let is_older = |file: &Metadata| file.created().or(file.modified()).is_ok_and(|time| time <= self.started);
            for (path, file) in files_below(root, MAX_LISTED).filter(|(_, file)| is_older(file)) {
                let original = Rc::new(Original { path, fingerprints: fingerprints(&file).collect() });
                for print in &original.fingerprints {
                    self.originals.borrow_mut().entry(*print).or_default().push(Rc::clone(&original));
                }
            }
        }
    }

    /// Returns whether a file of a node is a file of the user's that has left its place.
    fn was_moved(&self, file: &Metadata) -> bool {
        let originals = self.originals.borrow();
        fingerprints(file)
            .filter_map(|print| originals.get(&print))
            .flatten()
            .any(|original| original.has_disappeared())
    }
}

/// The directories of a node that end with the run. Dropping this saves the files that were moved there.
pub(super) struct NodeDirectories {
    pub node: NodeName,
    /// The private directories, in the order of [`PRIVATE_DIRECTORIES`], unless the kernel refuses them.
    pub private: Option<[OwnedFd; 3]>,
    pub data: PathBuf,
    /// The path of [`SAVED_FILES`].
    pub warnings: PathBuf,
    pub user_files: Rc<UserFiles>,
}

/// A directory: its path for this process, and its name for the user.
type Directory = (PathBuf, &'static str);

impl NodeDirectories {
    /// Returns the node's `/tmp`, which its next start gets again.
    pub fn tmp(&self) -> Option<&OwnedFd> {
        self.private.as_ref().map(|[tmp, ..]| tmp)
    }

    /// Takes the private directories of a node that has started. Only `/tmp` still has its earlier files.
    pub fn replace(&mut self, private: Option<[OwnedFd; 3]>) {
        self.save_moved_files(self.private_directories().skip(1));
        self.private = private;
    }

    /// Saves the moved files in `{data}`.
    pub fn before_wipe(&self) {
        self.save_moved_files([self.data_directory()]);
    }

    fn private_directories(&self) -> impl Iterator<Item = Directory> {
        // They are not mounted in the namespace of this process.
        let path_of = |directory: &OwnedFd| format!("/proc/self/fd/{}", directory.as_raw_fd()).into();
        self.private.iter().flatten().map(path_of).zip(PRIVATE_DIRECTORIES)
    }

    fn data_directory(&self) -> Directory {
        (self.data.clone(), "{data}")
    }

    fn save_moved_files(&self, directories: impl IntoIterator<Item = Directory>) {
        let mut moved = Vec::new();
        for (root, name) in directories {
            for (source, metadata) in files_below(&root, usize::MAX).filter(|(_, file)| self.user_files.was_moved(file))
            {
                let path = Path::new(name).join(source.strip_prefix(&root).expect("it was found there"));
                moved.push(MovedFile { source, path, metadata });
            }
        }
        let Some(example) = moved.iter().map(|file| &file.path).min() else { return };
        let (node, count) = (self.node, counted(moved.len() as u64, "file"));
        let outcome = match save(&moved) {
            Ok(directory) => format!("saved in {}", directory.display()),
            Err(error) => format!("LOST, because saving failed: {error}"),
        };
        let warning =
            format!("{node} moved {count} of yours into a temporary directory, for example {example:?}; {outcome}");
        // This is no warning of the script, because it depends on the files of this host.
        eprintln!("warning: {warning}");
        // An error is ignored: the warning is on standard error too.
        let file = fixed_modes::append(&self.warnings);
        let _ = file.and_then(|mut file| writeln!(file, "{warning}"));
    }
}

impl Drop for NodeDirectories {
    fn drop(&mut self) {
        self.save_moved_files(self.private_directories().chain([self.data_directory()]));
    }
}

/// A file of the user's in a directory of a node.
struct MovedFile {
    /// Its path for this process, and for the user.
    source: PathBuf,
    path: PathBuf,
    metadata: Metadata,
}

/// Copies files into a new directory for temporary files, and returns that directory.
fn save(files: &[MovedFile]) -> io::Result<PathBuf> {
    let directory = tempfile::Builder::new().prefix("splitbrain-saved-").tempdir()?.keep();
    // Other users must not gain access to a file by this copy.
    fs::set_permissions(&directory, fs::Permissions::from_mode(0o700))?;
    let copy = |file: &MovedFile| {
        let target = directory.join(file.path.strip_prefix("/").unwrap_or(&file.path));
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

/// Returns the regular files among the first `max_entries` entries at or below `root`, on its own file system.
fn files_below(root: &Path, max_entries: usize) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    let entries_of =
        |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let device = fs::metadata(root).map(|root| root.dev()).ok();
    let mut unread: VecDeque<_> = if root.is_dir() { entries_of(root).collect() } else { [root.to_owned()].into() };
    let entries = std::iter::from_fn(move || {
        let path = unread.pop_front()?;
        let metadata = path.symlink_metadata().ok().filter(|entry| Some(entry.dev()) == device);
        if metadata.as_ref().is_some_and(Metadata::is_dir) && unread.len() < max_entries {
            unread.extend(entries_of(&path));
        }
        Some(metadata.filter(Metadata::is_file).map(|metadata| (path, metadata)))
    });
    entries.take(max_entries).flatten()
}
