//! Records what a node does to files outside its own directories, so that the run can start again.
//!
//! A file is examined just before and just after each syscall that may change it. A change that is not recorded in this
//! way counts as another program's, so an omission or an error here can only prevent a rerun.
//!
//! Deliberately missing: stores into shared mappings, asynchronous writes, and writes that cause no ptrace stop.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use splitbrain_container::PROJECT_FOLDER;
use splitbrain_os::platform::{NO_ATIME, platform};

use crate::journal::{FileVersion, InitialFile, JournalRecord, Transition, is_node_entry};

/// The content of a file in the working directory is saved up to this length, and of all files up to this sum.
const MAX_FILE_BYTES: u64 = 1 << 20;
const MAX_SAVED_BYTES: u64 = 16 << 20;
/// How many changes are recorded. Each costs a ptrace stop, and may add a line to the journal.
const MAX_CHANGES: u64 = 100_000;

/// The writer of the journal.
pub struct ChangeRecorder {
    /// The directory of all nodes, without links.
    nodes: PathBuf,
    /// The master's working directory.
    project: PathBuf,
    /// The file systems that end with the node, or hold no stored files.
    ignored_devices: Vec<u64>,
    described: BTreeSet<PathBuf>,
    /// The device and inode of each file that has been at a described path.
    inodes: BTreeSet<(u64, u64)>,
    saved_bytes: u64,
    changes: u64,
    /// The transitions of this step, by path.
    unwritten: BTreeMap<PathBuf, Vec<Transition>>,
}

/// A path that a syscall is about to change.
pub struct PendingChange {
    path: PathBuf,
    before: Option<FileVersion>,
}

impl PendingChange {
    /// Returns the length that the file has had before the syscall.
    #[must_use]
    pub fn length(&self) -> u64 {
        self.before.and_then(|version| version.written).map_or(0, |(length, _)| length)
    }
}

impl ChangeRecorder {
    /// Returns `None` if the directory of all nodes is out of reach.
    #[must_use]
    pub fn new(nodes: &Path, project: PathBuf, ignored_devices: Vec<u64>) -> Option<Self> {
        Some(Self {
            nodes: platform().real_path(nodes).ok()?,
            project,
            ignored_devices,
            described: BTreeSet::new(),
            inodes: BTreeSet::new(),
            saved_bytes: 0,
            changes: 0,
            unwritten: BTreeMap::new(),
        })
    }

    /// Returns whether changes through an fd with this device and inode are of interest.
    #[must_use]
    pub fn follows(&self, device: u64, inode: u64) -> bool {
        self.changes < MAX_CHANGES && self.inodes.contains(&(device, inode))
    }

    /// Begins a change of the directory entry at a path. Returns `None` if it needs no record.
    pub fn begin_entry_change(&mut self, path: &Path) -> Option<PendingChange> {
        self.begin(entry_without_links(path).ok()?)
    }

    /// Begins a change of the file to which a path leads. Returns `None` if it needs no record.
    pub fn begin_file_change(&mut self, path: &Path) -> Option<PendingChange> {
        self.begin(platform().real_path(path).ok()?)
    }

    fn begin(&mut self, path: PathBuf) -> Option<PendingChange> {
        self.describe(&path, |path| path.symlink_metadata().ok())?;
        let before = self.examine(&path).as_ref().map(FileVersion::of);
        (self.changes < MAX_CHANGES).then_some(PendingChange { path, before })
    }

    /// Records a change whose syscall has succeeded. If the file is now longer than `max_length`, another program has
    /// written to it at the same time.
    pub fn finish(&mut self, change: PendingChange, max_length: u64) {
        let PendingChange { path, before } = change;
        self.changes += 1;
        let file = self.examine(&path);
        if file.as_ref().is_some_and(|file| file.is_file() && file.len() > max_length) {
            return;
        }
        let after = file.as_ref().map(FileVersion::of);
        let transitions = self.unwritten.entry(path.clone()).or_default();
        match transitions.last_mut() {
            Some(last) if last.after == before => last.after = after,
            _ if after == before => {}
            _ => transitions.push(Transition { path: path.into(), before, after }),
        }
    }

    /// Records that a syscall which replaces nothing has created the entry at a path.
    pub fn note_creation(&mut self, path: &Path) {
        if let Ok(path) = entry_without_links(path)
            && self.describe(&path, |_| None).is_some()
        {
            self.finish(PendingChange { path, before: None }, 0);
        }
    }

    /// Writes the changes of a step to the journal, before another node can take a step.
    pub fn end_step(&mut self) {
        if self.unwritten.is_empty() {
            return;
        }
        let transitions = std::mem::take(&mut self.unwritten).into_values().flatten();
        let records: Vec<_> = transitions.map(JournalRecord::Change).collect();
        if !records.is_empty() {
            // After an error the master takes these changes for another program's.
            let _ = JournalRecord::append_all(&records, &self.nodes);
        }
    }

    fn examine(&mut self, path: &Path) -> Option<Metadata> {
        let file = path.symlink_metadata().ok()?;
        if self.changes < MAX_CHANGES {
            self.inodes.insert((file.dev(), file.ino()));
        }
        Some(file)
    }

    /// Writes the initial state of a path to the journal, unless that has it. Returns `None` if the path is the node's own.
    fn describe(&mut self, path: &Path, initial: fn(&Path) -> Option<Metadata>) -> Option<()> {
        if is_node_entry(path, &self.nodes) {
            return None;
        }
        if self.described.contains(path) {
            return Some(());
        }
        let directory = path.parent().unwrap_or(path).metadata().ok()?;
        if self.ignored_devices.contains(&directory.dev()) {
            return None;
        }
        self.described.insert(path.to_owned());
        let file = initial(path);
        let record = JournalRecord::Initial(InitialFile {
            path: path.into(),
            directory: (directory.dev(), directory.ino()),
            version: file.as_ref().map(FileVersion::of),
            content: file.as_ref().and_then(|file| self.content_to_save(path, file)),
        });
        // The program's syscall must not depend on the journal. The master checks that an attempt repeats.
        let _ = JournalRecord::append_all(&[record], &self.nodes);
        Some(())
    }

    fn content_to_save(&mut self, path: &Path, file: &Metadata) -> Option<Vec<u8>> {
        // Elsewhere, other programs of the host may depend on the file too.
        let is_in_project = path.starts_with(PROJECT_FOLDER) || path.starts_with(&self.project);
        if !is_in_project || !file.is_file() || file.len() > MAX_FILE_BYTES.min(MAX_SAVED_BYTES - self.saved_bytes) {
            return None;
        }
        self.saved_bytes += file.len();
        // The master recognizes a moved file by its access time.
        let file = rustix::fs::open(path, NO_ATIME.unwrap_or(OFlags::empty()) | OFlags::CLOEXEC, Mode::empty()).ok()?;
        let mut content = Vec::new();
        fs::File::from(file).read_to_end(&mut content).ok()?;
        Some(content)
    }
}

fn entry_without_links(path: &Path) -> io::Result<PathBuf> {
    let (directory, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(platform().real_path(directory)?.join(name))
}
