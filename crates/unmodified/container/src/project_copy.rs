//! Copies the project for a node on a host that cannot refuse a write behind a link.
//!
//! Programs are copied too, because many keep files next to their real path.
//!
//! Deliberately missing: copies of the large directories that tools manage. They become links.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use splitbrain_os::platform::platform;
use splitbrain_os::tree_copy::{EntryChoice, can_be_copied, copy_contents};

use crate::config::RawPath;

/// Each node of each run gets a copy, so a larger project is refused.
const MAX_ENTRIES: u64 = 10_000;
const MAX_MEBIBYTES: u64 = 256;

/// The directories of Git, and of Cargo or Maven.
const TOOL_DIRECTORIES: [&str; 2] = [".git", "target"];
/// The files that mark a cache and a Python environment.
const TOOL_MARKER_FILES: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

/// Fills the directory `copy`. The paths in `shared` become links.
pub(crate) fn copy_project(project: &Path, copy: &Path, shared: &[RawPath]) -> io::Result<()> {
    // A child of another thread inherits our open files until it calls `exec`, and a program that is open for writing
    // cannot start. Such a child also inherits this lock, so taking it again waits for all of them.
    let first_lock = lock(copy)?;
    copy_entries(project, copy, shared)?;
    drop(first_lock);
    lock(copy).map(drop)
}

fn lock(directory: &Path) -> io::Result<File> {
    let file = File::open(directory)?;
    // Some file systems, such as NFS, cannot lock a directory. The copy is still correct.
    let _ = flock(&file, FlockOperation::LockExclusive);
    Ok(file)
}

fn copy_entries(project: &Path, copy: &Path, shared: &[RawPath]) -> io::Result<()> {
    let is_noexec = platform().is_noexec(copy);
    let (mut entries, mut bytes) = (0, 0);
    copy_contents(project, copy, |path, file| {
        let relative = path.strip_prefix(project).unwrap_or(path);
        let is_shared = shared.iter().any(|entry| **entry == *path);
        let could_not_run = is_noexec && file.is_file() && file.mode() & 0o111 != 0;
        let choice = if file.is_symlink() {
            EntryChoice::Link(redirected(fs::read_link(path)?, project, copy))
        } else if is_shared || could_not_run || belongs_to_tool(path, relative, file) || !can_be_copied(path, file) {
            EntryChoice::Link(path.to_owned())
        } else {
            bytes += if file.is_file() { file.len() } else { 0 };
            EntryChoice::Copy(file.mode())
        };
        entries += 1;
        if entries > MAX_ENTRIES || bytes > MAX_MEBIBYTES << 20 {
            return Err(too_large(project, relative));
        }
        Ok(choice)
    })?;
    Ok(())
}

/// Moves the absolute target of a link from the project into the copy, whatever path it uses for the project.
fn redirected(target: PathBuf, project: &Path, copy: &Path) -> PathBuf {
    let is_project = |path: &&Path| path.is_absolute() && path.canonicalize().is_ok_and(|real| real == project);
    match target.ancestors().find(is_project).and_then(|prefix| target.strip_prefix(prefix).ok()) {
        Some(inner) => copy.join(inner),
        None => target,
    }
}

fn belongs_to_tool(path: &Path, relative: &Path, file: &Metadata) -> bool {
    if !file.is_dir() {
        return false;
    }
    // `node_modules` itself is copied, because the links of a workspace lead from there back into the project.
    let is_npm_package = relative.iter().any(|name| name == "node_modules") && path.join("package.json").exists();
    is_npm_package
        || TOOL_DIRECTORIES.iter().any(|name| path.ends_with(name))
        || TOOL_MARKER_FILES.iter().any(|name| path.join(name).exists())
}

fn too_large(project: &Path, last: &Path) -> io::Error {
    io::Error::other(format!(
        "on this host each node needs a copy of {}, which exceeds {MAX_ENTRIES} files or {MAX_MEBIBYTES} MiB at `{}`; \
         run from a smaller directory, or add `share=PATH` to `run` for large directories that the nodes only read",
        project.display(),
        last.display()
    ))
}
