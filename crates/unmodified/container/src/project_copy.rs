//! Copies the project for a node on a host that cannot refuse a write behind a link.
//!
//! Deliberately missing: copies of programs and of the directories that tools manage, which are large. The run
//! directory may also forbid executing files.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use splitbrain_os::tree_copy::{EntryChoice, can_be_copied, copy_contents};

use crate::config::RawPath;

/// Each node of each run gets a copy, so a larger project is refused.
const MAX_ENTRIES: u64 = 10_000;
const MAX_MEBIBYTES: u64 = 256;

/// The directories of Git, npm, and Cargo or Maven.
const TOOL_DIRECTORIES: [&str; 3] = [".git", "node_modules", "target"];
/// The files that mark a cache and a Python environment.
const TOOL_MARKS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

/// Fills the directory `copy`. The paths in `shared` become links.
pub(crate) fn copy_project(project: &Path, copy: &Path, shared: &[RawPath]) -> io::Result<()> {
    let (mut entries, mut bytes) = (0, 0);
    copy_contents(project, copy, |path, file| {
        let choice = if file.is_symlink() {
            let target = fs::read_link(path)?;
            // An absolute link within the project must not lead back to the original.
            EntryChoice::Link(target.strip_prefix(project).map_or_else(|_| target.clone(), |inner| copy.join(inner)))
        } else if shared.iter().any(|shared| **shared == *path) || !is_copied(path, file) {
            EntryChoice::Link(path.to_owned())
        } else {
            bytes += if file.is_file() { file.len() } else { 0 };
            EntryChoice::Copy(file.mode())
        };
        entries += 1;
        if entries > MAX_ENTRIES || bytes > MAX_MEBIBYTES << 20 { Err(too_large()) } else { Ok(choice) }
    })?;
    Ok(())
}

fn is_copied(path: &Path, file: &Metadata) -> bool {
    let is_program = file.is_file() && file.mode() & 0o111 != 0;
    let belongs_to_tool = file.is_dir()
        && (TOOL_DIRECTORIES.iter().any(|name| path.ends_with(name))
            || TOOL_MARKS.iter().any(|mark| path.join(mark).exists()));
    !is_program && !belongs_to_tool && can_be_copied(path, file)
}

fn too_large() -> io::Error {
    io::Error::other(format!(
        "on this host each node needs a copy of your working directory, which has more than {MAX_ENTRIES} files or \
         {MAX_MEBIBYTES} MiB; start in a smaller one, or add `share=PATH` to `run` for what the nodes only read"
    ))
}
