//! Copies the master's working directory for a node, so that the files that its program writes reach neither the
//! user's directory nor the next run.
//!
//! What is large and only read is linked instead: see [`is_linked_in_project`].

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use splitbrain_container::marked_target;
use splitbrain_os::temporary::keep_directory;
use splitbrain_os::tree_copy::{EntryChoice, can_be_copied, copy_contents};

/// The limits of a copy. Each node of each run gets one.
const MAX_ENTRIES: u64 = 10_000;
const MAX_BYTES: u64 = 100 << 20;
/// A larger executable file is linked.
const MAX_EXECUTABLE_BYTES: u64 = 1 << 20;
/// The entries that mark a Python or conda environment, a cache such as Cargo's `target`, and the directory of a run.
const MARKERS: [&str; 4] = ["pyvenv.cfg", "conda-meta", "CACHEDIR.TAG", "trace.jsonl"];

/// Fills the directory `to`, unless it has files from an earlier start. `nodes` is the directory of all nodes.
///
/// # Errors
/// The working directory exceeds a limit, or a file cannot be copied.
pub fn copy_working_directory(to: &Path, nodes: &Path) -> io::Result<()> {
    if fs::read_dir(to)?.next().is_some() {
        return Ok(());
    }
    let root = Path::new(".").canonicalize()?;
    let nodes = nodes.canonicalize()?;
    // A temporary directory that does not exist has no files to leave out.
    let temporary = std::env::temp_dir().canonicalize().unwrap_or_default();
    let kept = keep_directory().canonicalize().unwrap_or_default();
    let mut project = ProjectCopy { root: root.clone(), nodes, temporary, kept, entries: 0, bytes: 0 };
    copy_contents(&root, to, |path, file| project.choose(path, file))?;
    Ok(())
}

struct ProjectCopy {
    root: PathBuf,
    nodes: PathBuf,
    temporary: PathBuf,
    /// The directory of saved records.
    kept: PathBuf,
    entries: u64,
    bytes: u64,
}

impl ProjectCopy {
    fn choose(&mut self, path: &Path, file: &Metadata) -> io::Result<EntryChoice> {
        // Python would write its cache through a link.
        if path.ends_with("__pycache__") || self.belongs_to_a_run(path) {
            return Ok(EntryChoice::Skip);
        }
        self.entries += 1;
        if self.entries > MAX_ENTRIES {
            return Err(too_large(&format!("{MAX_ENTRIES} files")));
        }
        if file.is_symlink() {
            return self.target_in_copy(path).map(EntryChoice::Link);
        }
        if is_linked_in_project(path, file) || !can_be_copied(path, file) {
            return Ok(EntryChoice::Link(marked_target(path)));
        }
        if file.is_file() {
            self.bytes += file.len();
        }
        if self.bytes > MAX_BYTES {
            return Err(too_large(&format!("{} MiB", MAX_BYTES >> 20)));
        }
        // The mode does not depend on the umask of the checkout.
        Ok(EntryChoice::Copy(if file.is_dir() || is_executable(file) { 0o755 } else { 0o644 }))
    }

    /// The directory of this run may be in the working directory, and so may the temporary files of any run.
    fn belongs_to_a_run(&self, path: &Path) -> bool {
        let is_run_directory = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"splitbrain-"));
        path == self.nodes
            || Some(path) == self.nodes.parent()
            || path == self.kept && self.kept != self.temporary
            || is_run_directory && path.parent() == Some(&self.temporary)
    }

    /// Returns the target for the copy of a link: the copy of its target if there is one, and otherwise the original.
    fn target_in_copy(&self, link: &Path) -> io::Result<PathBuf> {
        let given = fs::read_link(link)?;
        let target = link.canonicalize().unwrap_or(given);
        let (Ok(inside), Ok(link)) = (target.strip_prefix(&self.root), link.strip_prefix(&self.root)) else {
            return Ok(target);
        };
        let to_root: PathBuf = link.components().skip(1).map(|_| "..").collect();
        Ok(Path::new(".").join(to_root).join(inside))
    }
}

/// Returns whether a node's copy of the project links a file, because it is usually large and only read: a hidden
/// directory such as `.git`, installed packages, a directory with a marker, or a large program.
fn is_linked_in_project(path: &Path, file: &Metadata) -> bool {
    if !file.is_dir() {
        return file.is_file() && is_executable(file) && file.len() > MAX_EXECUTABLE_BYTES;
    }
    let name = path.file_name().unwrap_or_default();
    name.as_encoded_bytes().starts_with(b".")
        || name == "node_modules"
        || MARKERS.iter().any(|marker| path.join(marker).exists())
}

fn is_executable(file: &Metadata) -> bool {
    file.permissions().mode() & 0o100 != 0
}

fn too_large(limit: &str) -> io::Error {
    io::Error::other(format!(
        "it has more than {limit}; start `master` in your project's directory, or add `folder=.` to the `run` line to \
         run without a copy"
    ))
}
