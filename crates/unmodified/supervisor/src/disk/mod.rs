//! The simulated disk of a node: numbers the calls in the data directory, applies faults to them, and keeps the undo log.
//!
//! A node has a [`Disk`] only if the script can use it. The supervisor calls it through `hooks.rs`:
//!
//! | event | hooks | logic |
//! |---|---|---|
//! | a write or read | `begin_disk_write`, `finish_disk_write`, `read_from_disk` | `writes.rs` |
//! | a change of a length | `begin_truncate`, `begin_allocate`, `finish_change` | `lengths.rs` |
//! | a change of a name | `begin_name_change`, `finish_change` | `names.rs` |
//! | a shared mapping | `map_on_disk`, `sync_mapping` | `mappings.rs` |
//! | a sync | `sync_open_file`, `sync_file_system`, `sync_everything` | `syncs.rs` |
//! | a use of another file | `follow_if_outside`, `note_outside_*` | `outside.rs` |
//! | a control message | `on_disk_order` | `orders.rs` |
//!
//! `gaps.rs` words what a crash could not test. `wipes.rs` finds data that a wipe has missed.

pub mod descriptor_state;
mod gaps;
mod hooks;
mod lengths;
mod mappings;
pub mod names;
mod orders;
mod outside;
pub mod syncs;
#[cfg(test)]
mod tests;
mod wipes;
pub mod writes;

use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::{fs, io};

use rustix::io::Errno;
use splitbrain_container::{DiskConfig, FOLDER_OF_NODES, RawPath};
use splitbrain_core::base::{Draw, Span};
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::finding::Finding;
use splitbrain_core::wire::program_disk::{ActiveDiskFaults, CallFault, DiskCall, DiskOperation, DiskSetup};
use splitbrain_disk::{CallLabel, FileNotes, HostInode, LogLimit, PreparedChange, Space, StartedSync, UndoLog};
use splitbrain_files::SurvivedFault;
use splitbrain_os::platform::platform;

use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::ids::Tid;
use crate::machine::inodes::Inodes;
use crate::namespaces::state::PathRedirection;
use crate::tasks::Tasks;
use crate::time::{MICROSECOND, Nanoseconds};

/// The name of the data directory itself.
const ROOT: &str = ".";
/// The end of the path of a file from `O_TMPFILE`.
const UNNAMED: char = '#';
/// The file of the [`FileNotes`], next to that of the undo log.
const NOTES_FILE: &str = "notes";

/// The disk that holds the data directory of a node.
pub struct Disk {
    /// The name of the node in messages.
    node_name: String,
    /// The data directory, as the kernel writes it in `/proc`.
    root: PathBuf,
    /// In an image, the mount points at which parts of that directory appear again.
    volumes: Option<Vec<RawPath>>,
    log_file: PathBuf,
    log: UndoLog,
    notes: FileNotes,
    faults: ActiveDiskFaults,
    may_fail_reads: bool,
    /// The number of the last call.
    calls: u64,
    /// The calls of this step, for the master.
    unreported_calls: Vec<DiskCall>,
    unreported_gaps: Vec<Finding>,
    /// The files with losses that were read in this step.
    unreported_reads: Vec<String>,
    reported_survivals: BTreeSet<SurvivedFault>,
    /// The syncs of a slow disk, in the order of their ends.
    running_syncs: VecDeque<RunningSync>,
    /// How often a file was mapped for writing.
    mappings: u64,
    /// Counts renames, after which open files may have other paths.
    renames: u64,
    tearing: Draw,
    /// Once this is set, no thread runs any more.
    has_lost_power: bool,
}

/// The latest wipe of a node's data directory.
pub struct Wipe {
    /// The name of the node in messages.
    pub node_name: String,
    pub after_incarnation: u64,
}

struct RunningSync {
    end: Nanoseconds,
    /// What becomes durable at the end. A sync that saves nothing still takes its time.
    saves: Option<StartedSync>,
}

/// What the disk may read of the rest of the node.
#[derive(Clone, Copy)]
struct DiskContext<'a> {
    now: Nanoseconds,
    tasks: &'a Tasks,
    inodes: &'a Inodes,
    redirection: Option<&'a PathRedirection>,
}

/// Returns a call that has no number and no details yet.
fn call_on(operation: DiskOperation, file: &str) -> DiskCall {
    DiskCall { number: None, operation, file: file.to_owned(), to: None, offset: None, bytes: None, fault: None }
}

/// Returns when a call ends that takes this time.
fn after(start: Nanoseconds, time: Span) -> Nanoseconds {
    start.saturating_add(time.0.saturating_mul(MICROSECOND))
}

/// Returns the path that the kernel has for a file.
fn real_path(path: &Path) -> Option<PathBuf> {
    platform().real_path(path).ok()
}

/// Returns the kernel's path of the data directory. If a node has replaced it by a link, the files behind that link
/// are not on its disk.
fn root_of(data: PathBuf) -> PathBuf {
    if data.is_symlink() { data } else { fs::canonicalize(&data).unwrap_or(data) }
}

/// Returns a path in the data directory as text.
fn shown(path: &Path) -> String {
    if path.as_os_str().is_empty() { ROOT.to_owned() } else { path.to_string_lossy().into_owned() }
}

impl Disk {
    /// Opens the disk, with what the node's last incarnation has saved. `tearing` decides what a torn crash keeps.
    pub fn open(node_name: String, config: &DiskConfig, data: PathBuf, tearing: Draw) -> io::Result<Self> {
        let DiskSetup { model, may_fail_reads, calls, continues_log, faults } = config.setup.clone();
        let log_file = config.log_file.to_path_buf();
        let mut log = UndoLog::new(model);
        if continues_log {
            match fs::read(&log_file) {
                Ok(bytes) => log = UndoLog::load(&bytes)?,
                Err(_) => log.note_unknown_change(LogLimit::MissingLog),
            }
        }
        let notes_file = log_file.with_file_name(NOTES_FILE);
        let mut notes = match fs::read(&notes_file) {
            Ok(bytes) => FileNotes::load(&bytes)?,
            // The first incarnation has no notes.
            Err(_) => FileNotes::default(),
        };
        if fs::read_dir(&data).is_ok_and(|mut entries| entries.next().is_none()) {
            // The directory may have been wiped.
            notes.space = Space::default();
        }
        for file in [&log_file, &notes_file] {
            // A later incarnation must not load stale state. The file may not exist.
            let _ = fs::remove_file(file);
        }
        Ok(Self {
            node_name,
            root: root_of(data),
            volumes: None,
            log_file,
            log,
            notes,
            faults,
            may_fail_reads,
            calls,
            unreported_calls: Vec::new(),
            unreported_gaps: Vec::new(),
            unreported_reads: Vec::new(),
            reported_survivals: BTreeSet::new(),
            running_syncs: VecDeque::new(),
            mappings: 0,
            renames: 0,
            tearing,
            has_lost_power: false,
        })
    }

    pub fn with_volumes(self, volumes: Option<Vec<RawPath>>) -> Self {
        Self { volumes, ..self }
    }

    /// Returns whether a scheduled crash has happened.
    pub fn has_lost_power(&self) -> bool {
        self.has_lost_power
    }

    /// Returns whether the script can make reads fail or slow, so that they have to stop.
    pub fn may_fail_reads(&self) -> bool {
        self.may_fail_reads
    }

    /// Takes the calls that the master has not seen.
    pub fn take_calls(&mut self) -> impl Iterator<Item = DiskCall> {
        self.unreported_calls.drain(..)
    }

    /// Takes the gaps that the master has not seen.
    pub fn take_gaps(&mut self) -> impl Iterator<Item = Finding> {
        self.unreported_gaps.drain(..)
    }

    /// Takes the files with losses that were read, and that the master has not heard of.
    pub fn take_reads_of_losses(&mut self) -> impl Iterator<Item = String> {
        self.unreported_reads.drain(..)
    }

    /// Notes that a process needs a file to exist. A crash may have undone its creation.
    pub fn note_needed_file(&mut self, path: &Path) {
        if !self.notes.unread_losses.is_empty() && !path.exists() {
            self.note_read_of_loss(path);
        }
    }

    /// Notes that a process reads a file, or finds it missing. A crash may have undone a change of it.
    fn note_read_of_loss(&mut self, path: &Path) {
        if self.notes.unread_losses.is_empty() {
            return;
        }
        let name = self.name_at(path).or_else(|| self.name_of_entry(path));
        self.unreported_reads.extend(name.and_then(|name| self.notes.unread_losses.take(&name)));
    }

    /// Notes a new file. The host may have given it the inode of a deleted one, whose notes no longer apply.
    pub fn note_created(&mut self, inode: HostInode) {
        self.notes.forget(inode);
    }

    /// Numbers a call, and reports it with its fault. Fails if the call must not take effect.
    fn begin_call(&mut self, mut call: DiskCall) -> Result<CallLabel, Errno> {
        if self.has_lost_power {
            return Err(Errno::IO);
        }
        self.notes.outside.note_disk_call(&call);
        self.calls += 1;
        call.number = Some(self.calls);
        if self.faults.crash_at.is_some_and(|number| number <= self.calls) {
            self.has_lost_power = true;
            call.fault = Some(CallFault::Crash);
        }
        let result = match (call.fault, call.operation) {
            (Some(CallFault::Full), _) => Err(Errno::NOSPC),
            // A sync that fails still changes the state of its file.
            (Some(CallFault::Fail), DiskOperation::Sync)
            | (Some(CallFault::Short | CallFault::Lie | CallFault::Slow | CallFault::WriteBack) | None, _) => {
                Ok(CallLabel { call: self.calls, path: call.file.clone() })
            }
            (Some(CallFault::Fail | CallFault::Crash), _) => Err(Errno::IO),
        };
        self.unreported_calls.push(call);
        result
    }

    /// Logs a change that the kernel has executed.
    fn record(&mut self, change: PreparedChange, label: CallLabel) {
        if let Some(call) = self.unreported_calls.last_mut()
            && change.is_irreversible()
        {
            call.fault = Some(CallFault::WriteBack);
        }
        self.log.record(change, label);
    }

    fn fails(&self, access: DiskAccess, file: &str) -> bool {
        self.faults.failing.iter().any(|calls| calls.include(access, file))
    }

    /// Returns whether a path leads to a disk that has no space left.
    pub fn is_full_at(&self, path: &Path) -> bool {
        self.faults.is_full && self.name_at(path).is_some()
    }

    /// Returns the path in the data directory of what the kernel calls `real`; `None` if that is outside.
    fn path_on_disk<'a>(&self, real: &'a Path) -> Option<&'a Path> {
        let is_in_volume = self.volumes.iter().flatten().any(|volume| real.starts_with(volume));
        // The directory of all nodes is mounted over a volume at `/run`.
        let base = if is_in_volume && !real.starts_with(FOLDER_OF_NODES) { Path::new("/") } else { &self.root };
        real.strip_prefix(base).ok()
    }

    /// Returns that path as text, also for a deleted file.
    fn name_of_real(&self, real: &Path) -> Option<String> {
        let name = shown(self.path_on_disk(real)?);
        let deleted = match name.strip_suffix(" (deleted)") {
            Some(deleted) if !real.exists() => deleted,
            _ => return Some(name),
        };
        // The name of a file from `O_TMPFILE` is its inode number on the host.
        let without_number = deleted.trim_end_matches(|character: char| character.is_ascii_digit());
        Some(if without_number.ends_with(UNNAMED) { without_number } else { deleted }.to_owned())
    }

    /// Returns the name in the data directory of the file to which a path leads, after all symbolic links.
    fn name_at(&self, path: &Path) -> Option<String> {
        self.name_of_real(&real_path(path)?)
    }

    /// Returns the name of a directory entry, which need not exist.
    fn name_of_entry(&self, path: &Path) -> Option<String> {
        let real = real_path(path.parent()?)?.join(path.file_name()?);
        Some(shown(self.path_on_disk(&real)?))
    }

    /// Returns the name of an open file in the data directory; `None` if it is outside.
    fn name_of_open(&self, tid: Tid, file: &Descriptor) -> Option<Rc<str>> {
        if !matches!(file.kind, FileKind::Regular | FileKind::Directory) {
            return None;
        }
        file.on_disk.cached_name(self.renames, || {
            let real = fs::read_link(fd_link(tid, file.fd)).ok()?;
            self.name_of_real(&real).map(Rc::from)
        })
    }
}
