//! Describes files outside the node's own directories before a program changes them, so that the run can start again.
//!
//! Deliberately missing: attributes that are changed through an fd, owners, and extended attributes.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io::{self, Read as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use splitbrain_container::PROJECT_FOLDER;
use splitbrain_container::changed_files::{ChangedFile, FileVersion, is_node_entry};

use crate::machine::mounts::{Mounts, ROOT};

/// The content of a file in the working directory is saved up to this length, and of all files up to this sum.
const MAX_FILE_BYTES: u64 = 1 << 20;
const MAX_SAVED_BYTES: u64 = 16 << 20;

/// The writer of the journal.
pub struct ChangeJournal {
    /// The directory of all nodes, without links.
    nodes: PathBuf,
    mounts: Mounts,
    described: BTreeSet<PathBuf>,
    saved_bytes: u64,
}

impl ChangeJournal {
    pub fn new(nodes: &Path, mounts: Mounts) -> Option<Self> {
        Some(Self { nodes: without_links(nodes).ok()?, mounts, described: BTreeSet::new(), saved_bytes: 0 })
    }

    /// Describes the entry at a path, or with `follows_link` the file to which that leads.
    pub fn note_change(&mut self, path: &Path, follows_link: bool) {
        if let Ok(path) = if follows_link { without_links(path) } else { entry_without_links(path) } {
            // The program's syscall must not depend on the journal. The master checks that an attempt repeats.
            let _ = self.describe(&path, |path| path.symlink_metadata().ok());
        }
    }

    /// Notes that nothing was at a path.
    pub fn note_creation(&mut self, path: &Path) {
        if let Ok(path) = entry_without_links(path) {
            // An error is ignored, as above.
            let _ = self.describe(&path, |_| None);
        }
    }

    fn describe(&mut self, path: &Path, before: fn(&Path) -> Option<Metadata>) -> io::Result<()> {
        if is_node_entry(path, &self.nodes) || self.described.contains(path) {
            return Ok(());
        }
        let directory = path.parent().unwrap_or(path).metadata()?;
        if *self.mounts.of_device(directory.dev()) != ROOT {
            return Ok(());
        }
        self.described.insert(path.to_owned());
        let file = before(path);
        let content = file.as_ref().and_then(|file| self.content_to_save(path, file));
        let (directory, before) = ((directory.dev(), directory.ino()), file.as_ref().map(FileVersion::from));
        ChangedFile { path: path.into(), directory, before, content }.append(&self.nodes)
    }

    fn content_to_save(&mut self, path: &Path, file: &Metadata) -> Option<Vec<u8>> {
        // Elsewhere, other programs of the host may write to the file too.
        let is_in_project = path.starts_with(PROJECT_FOLDER) || path.starts_with(std::env::current_dir().ok()?);
        if !is_in_project || !file.is_file() || file.len() > MAX_FILE_BYTES.min(MAX_SAVED_BYTES - self.saved_bytes) {
            return None;
        }
        self.saved_bytes += file.len();
        // The master recognizes a moved file by its access time.
        let file = rustix::fs::open(path, OFlags::NOATIME | OFlags::CLOEXEC, Mode::empty()).ok()?;
        let mut content = Vec::new();
        fs::File::from(file).read_to_end(&mut content).ok()?;
        Some(content)
    }
}

/// This takes three syscalls, and `canonicalize` one for each component.
fn without_links(path: &Path) -> io::Result<PathBuf> {
    let file = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

fn entry_without_links(path: &Path) -> io::Result<PathBuf> {
    let (directory, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(without_links(directory)?.join(name))
}
