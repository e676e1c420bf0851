//! Reads the directory of a submission, which may hold anything: for its size, its hash, or a copy.
//!
//! Symbolic links are never followed. Pipes, sockets and devices are left out.

use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{PermissionsExt as _, lchown};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use rustix::process::geteuid;
use splitbrain_os::fixed_modes;
use splitbrain_os::tree_copy::{EntryChoice, copy_contents};
use walkdir::WalkDir;
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

/// The most bytes of a submission, also after its build. Each node gets a copy, in memory.
const MAX_BYTES: u64 = 512 << 20;
/// The deepest nesting of its directories.
const MAX_DEPTH: usize = 64;
/// The unit in which files take room.
const PAGE_BYTES: u64 = 4_096;

/// The files, links and directories of a submission, in the order of their paths.
#[derive(Clone)]
pub(super) struct FileList {
    pub folder: PathBuf,
    entries: Vec<(PathBuf, Metadata)>,
    /// The room that a copy takes.
    pub bytes: u64,
}

/// Why a directory cannot be listed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ListError {
    #[error(
        "the submission has more than {} MB of files, or more than {MAX_DEPTH} levels of directories",
        MAX_BYTES >> 20
    )]
    TooLarge,
    #[error("could not read `{}` in the submission: {source}", Path::new(".").join(path).display())]
    Unreadable { path: PathBuf, source: io::Error },
}

fn unreadable(path: &Path) -> impl FnOnce(io::Error) -> ListError {
    |source| ListError::Unreadable { path: path.to_owned(), source }
}

fn walk_error(folder: &Path, error: walkdir::Error) -> ListError {
    let path = error.path().and_then(|path| path.strip_prefix(folder).ok()).map(Path::to_owned).unwrap_or_default();
    let source = error.into_io_error().expect("only a walk that follows links can find a loop");
    ListError::Unreadable { path, source }
}

impl FileList {
    /// Lists a directory, without the directories `hidden`: a student who grades at home may have scripts and results
    /// there.
    pub fn of(folder: &Path, hidden: &[PathBuf]) -> Result<Self, ListError> {
        let mut list = Self { folder: folder.to_owned(), entries: Vec::new(), bytes: 0 };
        let walk = WalkDir::new(folder).min_depth(1).sort_by_file_name().into_iter();
        for entry in walk.filter_entry(|entry| !hidden.iter().any(|path| path == entry.path())) {
            let entry = entry.map_err(|error| walk_error(folder, error))?;
            let path = entry.path().strip_prefix(folder).expect("a walk stays below its root");
            let metadata = fs::symlink_metadata(entry.path()).map_err(unreadable(path))?;
            if metadata.is_file() {
                // A copy would fail later, when the cause could be at either end.
                access(entry.path(), Access::READ_OK).map_err(io::Error::from).map_err(unreadable(path))?;
            }
            let length = if metadata.is_file() { metadata.len() } else { 0 };
            list.bytes = list.bytes.saturating_add(length.max(1).next_multiple_of(PAGE_BYTES));
            if list.bytes > MAX_BYTES || entry.depth() > MAX_DEPTH {
                return Err(ListError::TooLarge);
            }
            if metadata.is_dir() || metadata.is_file() || metadata.is_symlink() {
                list.entries.push((path.to_owned(), metadata));
            }
        }
        Ok(list)
    }

    /// Returns a hash of names, contents, and of which files are executable.
    pub fn hash(&self) -> Result<u128, ListError> {
        let (mut hash, mut content) = (Xxh3::new(), Vec::new());
        for (path, metadata) in &self.entries {
            content.clear();
            if metadata.is_file() {
                File::open(self.folder.join(path))
                    .and_then(|mut file| file.read_to_end(&mut content))
                    .map_err(unreadable(path))?;
            }
            let target = fs::read_link(self.folder.join(path)).ok();
            hash.update(format!("{path:?} {target:?} {} {}", mode_of(metadata), content.len()).as_bytes());
            hash.update(&content);
        }
        Ok(hash.digest128())
    }

    /// Returns a hash of the order of the files by their last change, from which `make` decides what to build.
    pub fn hash_of_ages(&self) -> u128 {
        let mut files: Vec<_> = self.entries.iter().filter(|(_, metadata)| metadata.is_file()).collect();
        files.sort_by_key(|(_, metadata)| metadata.modified().ok());
        let is_older = |pair: &[&(PathBuf, Metadata)]| pair[0].1.modified().ok() < pair[1].1.modified().ok();
        let order: Vec<_> = files.windows(2).map(|pair| (&pair[0].0, is_older(pair))).collect();
        xxh3_128(format!("{order:?}").as_bytes())
    }

    /// Copies everything into a new directory, which a program in a sandbox may change.
    pub fn copy_to(&self, folder: &Path, user: u32) -> io::Result<()> {
        make_folder_for_program(folder, user)?;
        let created = copy_contents(&self.folder, folder, |path, _| self.choose(path))?;
        if created.len() < self.entries.len() {
            return Err(io::Error::other("files were removed from the submission while it was graded"));
        }
        created.iter().try_for_each(|path| give_to_program(path, user))
    }

    /// Chooses only what is listed, because only that was counted and hashed.
    fn choose(&self, path: &Path) -> io::Result<EntryChoice> {
        let relative = path.strip_prefix(&self.folder).expect("the walk stays in the directory");
        let Ok(index) = self.entries.binary_search_by(|(listed, _)| listed.as_path().cmp(relative)) else {
            return Ok(EntryChoice::Skip);
        };
        let (_, metadata) = &self.entries[index];
        Ok(if metadata.is_symlink() {
            EntryChoice::Link(fs::read_link(path)?)
        } else {
            EntryChoice::Copy(mode_of(metadata))
        })
    }
}

/// Returns the directory within a directory that has nothing else, as many archives do. Hidden files and those that
/// macOS adds do not count.
pub(super) fn only_folder_in(folder: &Path) -> Option<PathBuf> {
    let counts = |entry: &fs::DirEntry| {
        !entry.file_name().as_encoded_bytes().starts_with(b".") && entry.file_name() != "__MACOSX"
    };
    match &fs::read_dir(folder).ok()?.flatten().filter(counts).collect::<Vec<_>>()[..] {
        // The type of a link is not that of its target, so this never leads out of the submission.
        [only] if only.file_type().ok()?.is_dir() => Some(only.path()).filter(|path| path.to_str().is_some()),
        _ => None,
    }
}

/// Returns the permissions of a copy. Of the original's only that to execute counts.
fn mode_of(metadata: &Metadata) -> u32 {
    if metadata.is_dir() || metadata.permissions().mode() & 0o111 != 0 { 0o755 } else { 0o644 }
}

/// Makes a directory that a program in a sandbox may change, if it is not there.
pub(super) fn make_folder_for_program(folder: &Path, user: u32) -> io::Result<()> {
    fixed_modes::create_dir_all(folder)?;
    give_to_program(folder, user)
}

/// Makes the user of the sandboxes the owner of a file, if this process is root.
pub(super) fn give_to_program(path: &Path, user: u32) -> io::Result<()> {
    if geteuid().is_root() { lchown(path, Some(user), Some(user)) } else { Ok(()) }
}
