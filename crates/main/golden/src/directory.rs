//! Reads and writes directories of golden files, and finds golden files that no script makes.
//!
//! A writer holds a lock on the directory. Without it, a runner could take the partial file of another runner for one
//! that a crash has left, and remove it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::fcntl::Flock;
use splitbrain_core::base::SystemError;
use splitbrain_core::base::limits::GOLDEN_LOCK_WALL_SECONDS;
use splitbrain_os::children::ChildProcesses;
use splitbrain_os::file_lock::lock_within;
use splitbrain_os::whole_file::{PARTIAL, write_whole};

use crate::case::{GOLDEN_EXTENSION, TRANSCRIPT};
use crate::comparison::{self, check_is_golden};

/// Returns the names of the golden files in a directory. Subdirectories belong to other cases, and hidden files are
/// ignored.
///
/// # Errors
/// If the directory exists and cannot be read.
pub(super) fn golden_files(directory: &Path) -> Result<BTreeSet<String>, SystemError> {
    let is_golden = |name: &String| {
        let path = directory.join(name);
        !is_hidden(&path) && has_golden_extension(&path) && !path.is_dir()
    };
    Ok(entries(directory)?.iter().map(|path| name_of(path)).filter(is_golden).collect())
}

/// Returns whether the name of a file begins with a dot.
pub(super) fn is_hidden(path: &Path) -> bool {
    name_of(path).starts_with('.')
}

/// Reads a golden file, which may be absent.
pub(super) fn read(path: &Path) -> Result<Option<Vec<u8>>, SystemError> {
    comparison::read(path).map_err(SystemError::while_trying(|| format!("read the golden file {}", path.display())))
}

/// Returns the paths of everything in a directory, which may be absent.
pub(super) fn entries(directory: &Path) -> Result<Vec<PathBuf>, SystemError> {
    let read = || match fs::read_dir(directory) {
        Ok(entries) => entries.map(|entry| Ok(entry?.path())).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    };
    read().map_err(SystemError::while_trying(|| format!("read the directory {}", directory.display())))
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// A directory of golden files, locked against other writers.
pub(super) struct LockedDirectory<'a> {
    directory: &'a Path,
    _lock: Flock<File>,
}

impl<'a> LockedDirectory<'a> {
    /// Creates the directory if it is absent, locks it, and removes partial files that a crash has left. Fails when
    /// `processes` are shutting down, because an interrupted runner must not write.
    ///
    /// # Errors
    /// If the directory cannot be made or locked, another process holds the lock for too long, or the runner is
    /// interrupted.
    pub(super) fn acquire(directory: &'a Path, processes: &ChildProcesses) -> Result<Self, SystemError> {
        let lock = lock(directory, processes)
            .map_err(SystemError::while_trying(|| format!("create and lock the directory {}", directory.display())))?;
        for path in entries(directory)?.iter().filter(|path| is_partial_golden(&name_of(path))) {
            remove(path)?;
        }
        Ok(Self { directory, _lock: lock })
    }

    pub(super) fn path(&self) -> &Path {
        self.directory
    }

    /// Writes a file atomically.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(super) fn write(&self, name: &str, text: &str) -> Result<(), SystemError> {
        write_whole(&self.directory.join(name), text)
    }
}

/// Locks a directory, and creates it if it is absent.
fn lock(directory: &Path, processes: &ChildProcesses) -> io::Result<Flock<File>> {
    check_not_interrupted(processes)?;
    fs::create_dir_all(directory)?;
    let lock = lock_within(File::open(directory)?, GOLDEN_LOCK_WALL_SECONDS, &|| processes.is_shutting_down());
    // An interruption while the lock was taken counts too.
    check_not_interrupted(processes)?;
    lock
}

/// Fails if the runner is interrupted. An interrupted runner must not write.
fn check_not_interrupted(processes: &ChildProcesses) -> io::Result<()> {
    if processes.is_shutting_down() { Err(interrupted()) } else { Ok(()) }
}

/// The error of an interrupted runner, which writes nothing.
pub(super) fn interrupted() -> io::Error {
    io::Error::new(io::ErrorKind::Interrupted, "the test run was interrupted")
}

/// Returns whether a file has the name of a golden file that is being written: `.transcript.txt.XXXXXX.partial`.
fn is_partial_golden(name: &str) -> bool {
    let Some(name) = name.strip_prefix('.') else { return false };
    let Some(name) = name.strip_suffix(PARTIAL) else { return false };
    let Some((golden, _random)) = name.rsplit_once('.') else { return false };
    has_golden_extension(Path::new(golden))
}

fn has_golden_extension(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == GOLDEN_EXTENSION)
}

pub(super) fn remove(path: &Path) -> Result<(), SystemError> {
    fs::remove_file(path).map_err(SystemError::while_trying(|| format!("remove {}", path.display())))
}

/// Returns the golden files below `snapshots` that no script in `scripts` makes, sorted. Directories in `owned` are
/// left out, because their files are compared when their script runs.
///
/// # Errors
/// If a directory cannot be read.
pub(super) fn unreferenced(
    scripts: &Path,
    snapshots: &Path,
    owned: &BTreeSet<PathBuf>,
) -> Result<Vec<PathBuf>, SystemError> {
    // A directory of scripts that cannot be resolved is not among those that are searched.
    let scripts = fs::canonicalize(scripts).ok();
    let is_of_scripts = |directory: &Path| scripts.is_some() && fs::canonicalize(directory).ok() == scripts;
    // A directory that also holds the scripts may hold anything. Only files beside a transcript are then taken for
    // golden files, because the user is told to remove those that no script makes.
    let holds_anything = match (fs::canonicalize(snapshots), &scripts) {
        (Ok(snapshots), Some(scripts)) => scripts.starts_with(&snapshots),
        (Ok(_) | Err(_), Some(_) | None) => false,
    };
    let mut files = Vec::new();
    let mut directories = vec![snapshots.to_owned()];
    while let Some(directory) = directories.pop() {
        if is_of_scripts(&directory) {
            continue;
        }
        let mut entries = entries(&directory)?;
        entries.retain(|path| !is_hidden(path));
        let may_hold_goldens = !holds_anything || entries.iter().any(|path| path.ends_with(TRANSCRIPT));
        let is_orphaned = may_hold_goldens && !owned.contains(directory.as_path());
        for path in entries {
            // The user is told to remove these files, so files that are no golden files must not be among them.
            let is_golden = || {
                has_golden_extension(&path)
                    && fs::read(&path).is_ok_and(|file| check_is_golden(&name_of(&path), &file).is_ok())
            };
            // Links are not followed: their targets may belong to another project.
            if fs::symlink_metadata(&path).is_ok_and(|found| found.is_dir()) {
                directories.push(path);
            } else if is_orphaned && is_golden() {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}
