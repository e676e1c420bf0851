//! The simulated disk of a node: numbers the calls in the data directory, applies faults to them, and keeps the undo log.
//!
//! The handlers of file syscalls pass their calls to `writes.rs`, `names.rs`, `mappings.rs` and `syncs.rs`. `orders.rs` serves the master.
//! `outside.rs` watches the other files, and `gaps.rs` words what a crash could not test.
//! A node has a disk only if the script can use it, and these functions do nothing otherwise.

mod gaps;
mod mappings;
pub mod names;
mod orders;
mod outside;
pub mod syncs;
pub mod writes;

use std::collections::{BTreeSet, VecDeque};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::{fs, io};

use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use splitbrain_container::DiskConfig;
use splitbrain_core::base::Draw;
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::gap::Gap;
use splitbrain_core::wire::program_disk::{ActiveDiskFaults, CallFault, DiskCall, DiskOperation, DiskSetup};
use splitbrain_disk::{CallLabel, FileNotes, LogLimit, OutsideUse, PreparedChange, Space, StartedSync, UndoLog};

use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::ids::Tid;
use crate::time::Nanoseconds;

/// The name of the data directory itself.
const ROOT: &str = ".";
/// The end of the path of a file from `O_TMPFILE`.
const UNNAMED: char = '#';
/// The file of the [`FileNotes`], next to that of the undo log.
const NOTES_FILE: &str = "notes";

pub struct Disk {
    /// The name of the node in messages.
    node_name: String,
    /// The data directory, as the kernel writes it in `/proc`.
    root: PathBuf,
    log_file: PathBuf,
    log: UndoLog,
    pub notes: FileNotes,
    faults: ActiveDiskFaults,
    pub may_fail_reads: bool,
    /// The number of the last call.
    calls: u64,
    /// The calls of this step, for the master.
    pub unreported_calls: Vec<DiskCall>,
    pub unreported_gaps: Vec<Gap>,
    reported_uses: BTreeSet<OutsideUse>,
    /// The syncs of a slow disk, by their ends. One that saves nothing still takes its time.
    running_syncs: VecDeque<(Nanoseconds, Option<StartedSync>)>,
    /// How often a file was mapped for writing.
    mappings: u64,
    /// Counts renames, after which open files may have other paths.
    renames: u64,
    tearing: Draw,
    /// Once this is set, no thread runs any more.
    pub has_lost_power: bool,
}

/// Returns a call that has no number and no details yet.
fn call_on(operation: DiskOperation, file: &str) -> DiskCall {
    DiskCall { number: None, operation, file: file.to_owned(), to: None, offset: None, bytes: None, fault: None }
}

/// Returns the path that the kernel has for a file.
fn real_path(path: &Path) -> Option<PathBuf> {
    let file = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()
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
        let mut notes =
            fs::read(&notes_file).map_or_else(|_| Ok(FileNotes::default()), |bytes| FileNotes::load(&bytes))?;
        if fs::read_dir(&data).is_ok_and(|mut entries| entries.next().is_none()) {
            // The directory may have been wiped.
            notes.space = Space::default();
        }
        for file in [&log_file, &notes_file] {
            let _ = fs::remove_file(file);
        }
        Ok(Self {
            node_name,
            root: root_of(data),
            log_file,
            log,
            notes,
            faults,
            may_fail_reads,
            calls,
            unreported_calls: Vec::new(),
            unreported_gaps: Vec::new(),
            reported_uses: BTreeSet::new(),
            running_syncs: VecDeque::new(),
            mappings: 0,
            renames: 0,
            tearing,
            has_lost_power: false,
        })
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
            (self.has_lost_power, call.fault) = (true, Some(CallFault::Crash));
        }
        let result = match (call.fault, call.operation) {
            (Some(CallFault::Full), _) => Err(Errno::NOSPC),
            // A sync that fails still changes the state of its file.
            (Some(CallFault::Fail), DiskOperation::Sync)
            | (Some(CallFault::Lie | CallFault::Slow | CallFault::WriteBack) | None, _) => {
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
    fn name_of_real(&self, real: &Path) -> Option<String> {
        let name = shown(real.strip_prefix(&self.root).ok()?);
        let deleted = match name.strip_suffix(" (deleted)") {
            Some(deleted) if !real.exists() => deleted,
            _ => return Some(name),
        };
        // The name of a file from `O_TMPFILE` is its inode number on the host.
        let without_number = deleted.trim_end_matches(|character: char| character.is_ascii_digit());
        Some(if without_number.ends_with(UNNAMED) { without_number } else { deleted }.to_owned())
    }

    /// Follows all links.
    fn name_at(&self, path: &Path) -> Option<String> {
        self.name_of_real(&real_path(path)?)
    }

    /// Returns the name of a directory entry, which need not exist.
    fn name_of_entry(&self, path: &Path) -> Option<String> {
        let real = real_path(path.parent()?)?.join(path.file_name()?);
        Some(shown(real.strip_prefix(&self.root).ok()?))
    }

    fn name_of_open(&self, tid: Tid, file: &Descriptor) -> Option<Rc<str>> {
        if !matches!(file.kind, FileKind::Regular | FileKind::Directory) {
            return None;
        }
        let mut known = file.name_on_disk.borrow_mut();
        known.take_if(|(renames, _)| *renames != self.renames);
        let find = || self.name_of_real(&fs::read_link(fd_link(tid, file.fd)).ok()?).map(Rc::from);
        known.get_or_insert_with(|| (self.renames, find())).1.clone()
    }
}
