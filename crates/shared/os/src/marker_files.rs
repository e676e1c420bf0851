//! Decides when the name of a file may be the data of a server, although the server never reads that file.

use std::fs::{self, DirEntry, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::libc;

use crate::file_names::{USER_CACHE, belongs_to_runtime, is_lock, is_log};
use crate::platform::platform;

/// The mode bit of directories that all users share, such as `/tmp`.
pub const STICKY: u32 = 0o1000;
const EXECUTABLE: u32 = 0o100;

/// Returns whether an entry is a marker: an empty file, or a dangling, relative link, whose target may be a value.
#[must_use]
pub fn is_marker(path: &Path, entry: &Metadata) -> bool {
    if entry.is_symlink() {
        return !path.exists() && fs::read_link(path).is_ok_and(|target| target.is_relative());
    }
    entry.is_file() && entry.len() == 0
}

/// Returns whether a file with content may serve as a marker too. A program does not: `make` finds it and leaves it.
#[must_use]
pub fn may_serve_as_marker(entry: &Metadata) -> bool {
    entry.is_file() && entry.mode() & EXECUTABLE == 0
}

/// Returns whether a name may be data. Those of locks and logs are not, because correct servers look for them.
#[must_use]
pub fn may_be_data_name(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default();
    let is_numbered_segment = stem.as_encoded_bytes().iter().all(u8::is_ascii_digit);
    let is_in_log_directory = path.iter().rev().take(2).any(|name| name == "logs");
    let is_of_logger = is_log(path) || is_in_log_directory || stem == "error" || stem == "errors";
    let is_of_runtime = belongs_to_runtime(path) || path.ends_with(USER_CACHE);
    !is_lock(path) && !is_of_runtime && (is_numbered_segment || !is_of_logger)
}

/// Returns whether the process with this directory in `/proc` looks for files only to remove or replace them.
#[must_use]
pub fn only_replaces_files(process: &Path) -> bool {
    fs::read_to_string(process.join("comm")).is_ok_and(|name| ["ln", "mv", "rm"].contains(&name.trim_end()))
}

/// Returns whether the result of an `open` with these flags shows that the file existed.
#[must_use]
pub fn tests_existence(flags: i32) -> bool {
    flags & libc::O_CREAT == 0 || flags & libc::O_EXCL != 0
}

/// Returns whether a directory is the working directory, is shared like `/tmp`, or has Python modules. Runtimes list
/// these to find modules and leftovers, so a listing says little about a server.
#[must_use]
pub fn is_listed_by_runtimes(path: &Path) -> bool {
    let Ok(directory) = path.metadata() else { return false };
    let is_same = |other: Metadata| (other.dev(), other.ino()) == (directory.dev(), directory.ino());
    let is_module = |entry: DirEntry| entry.path().extension().is_some_and(|extension| extension == "py");
    directory.mode() & STICKY != 0 || fs::metadata(".").is_ok_and(is_same) || entries_of(path).any(is_module)
}

/// Ignores errors: what this process cannot list, the server cannot list either.
fn entries_of(directory: &Path) -> impl Iterator<Item = DirEntry> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

/// Returns the entries whose names may be data to a server that lists their directory, sorted by name.
pub fn entries_that_may_be_data(directory: &Path) -> impl Iterator<Item = (PathBuf, Metadata)> + use<> {
    let wants_only_markers = is_listed_by_runtimes(directory);
    let mut entries: Vec<_> = entries_of(directory).collect();
    entries.sort_by_cached_key(DirEntry::file_name);
    entries.into_iter().filter_map(move |entry| {
        let path = entry.path();
        let file = entry.metadata().ok()?;
        let is_stored = file.is_file() || file.is_dir();
        (is_stored && !wants_only_markers || is_marker(&path, &file)).then_some((path, file))
    })
}

/// Returns the path of an entry without symbolic links, other than the entry itself.
#[must_use]
pub fn real_path_of_entry(path: &Path, entry: &Metadata) -> Option<PathBuf> {
    if entry.is_symlink() {
        return Some(platform().real_path(path.parent()?).ok()?.join(path.file_name()?));
    }
    platform().real_path(path).ok()
}
