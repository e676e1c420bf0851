//! The disk calls that change the content of a file, and reads that fail or take time.

use std::fs::{self, File, Metadata};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl, tell};
use rustix::io::Errno;
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskOperation};
use splitbrain_disk::{CallLabel, FileChange, HostInode, LogLimit, PreparedChange, SpaceChange};

use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::disk::{Disk, DiskContext, after, call_on};
use crate::ids::{Fd, Tid};
use crate::process::{fdinfo, field_in};
use crate::tasks::Tasks;
use crate::time::Nanoseconds;

const RWF_NOAPPEND: i32 = 0x20;
/// The most that Linux writes in one call.
const MAX_WRITE_BYTES: u64 = 0x7fff_f000;

/// A write as the program asks for it.
pub struct RequestedWrite {
    /// `None` is the position of the file.
    pub offset: Option<u64>,
    pub length: u64,
    /// The `RWF_` flags.
    pub flags: i32,
}

impl RequestedWrite {
    pub(super) fn asks_for_sync(&self) -> bool {
        self.flags & (libc::RWF_SYNC | libc::RWF_DSYNC) != 0
    }

    /// Returns the bytes of the file that this changes; `None` if there are none, or the kernel will refuse it.
    pub(super) fn range_in(&self, file: &OpenFile) -> Option<Range<u64>> {
        let is_writable = file.flags & OFlags::ACCMODE != OFlags::RDONLY && file.metadata.is_file();
        if self.length == 0 || !is_writable {
            return None;
        }
        // On Linux, `O_APPEND` overrides even the offset of `pwrite`.
        let file_appends = file.flags.contains(OFlags::APPEND) && self.flags & RWF_NOAPPEND == 0;
        let appends = file_appends || self.flags & libc::RWF_APPEND != 0;
        let start = if appends { file.metadata.len() } else { self.offset.unwrap_or(file.position) };
        let end = start.checked_add(self.length.min(MAX_WRITE_BYTES))?;
        i64::try_from(end).is_ok().then_some(start..end)
    }
}

/// A write to the disk that has begun.
pub struct DiskWrite {
    /// `None` if the file is deleted.
    change: Option<PreparedChange>,
    label: CallLabel,
    pub(super) tid: Tid,
    fd: Fd,
    /// The earlier state of the file.
    metadata: Metadata,
    pub(super) start: u64,
    pub(super) length: u64,
    /// Whether `length` is less than the program has asked for, because the disk is full.
    pub(super) is_short: bool,
    is_synchronous: bool,
    /// When the call returns, if writes are slow.
    pub(super) returns_at: Option<Nanoseconds>,
}

impl DiskWrite {
    /// Returns how many bytes may be written, if that is not all.
    pub fn limit(&self) -> Option<u64> {
        self.is_short.then_some(self.length)
    }
}

/// The state of an open file.
pub struct OpenFile {
    pub metadata: Metadata,
    pub position: u64,
    pub(super) flags: OFlags,
}

impl OpenFile {
    /// Asks the kernel about an fd of a thread. Returns `None` if the process does not reveal it.
    pub(super) fn of(tasks: &Tasks, tid: Tid, fd: Fd) -> Option<Self> {
        if let Ok(dup) = tasks.process_of(tid).getfd(fd).map(File::from) {
            let position = tell(&dup).ok()?;
            let flags = fcntl_getfl(&dup).ok()?;
            return Some(Self { metadata: dup.metadata().ok()?, position, flags });
        }
        // Some hosts forbid `pidfd_getfd`.
        let info = fdinfo(tid, fd);
        let position = field_in(&info, "pos:")?.parse().ok()?;
        let flags = u32::from_str_radix(field_in(&info, "flags:")?, 8).ok()?;
        let metadata = fs::metadata(fd_link(tid, fd)).ok()?;
        Some(Self { metadata, position, flags: OFlags::from_bits_retain(flags) })
    }
}

/// Where a write goes, if it matters to a crash.
pub(super) enum WriteDestination {
    /// To the file with this name in the data directory.
    Disk(Rc<str>),
    /// To a file outside it that the disk follows.
    Outside,
}

/// The sync with which a synchronous write ends.
pub(super) struct DueSync {
    pub tid: Tid,
    pub fd: Fd,
    pub range: Range<u64>,
}

impl Disk {
    /// Returns whether a change needs new blocks while the disk is full.
    pub(super) fn lacks_space(&self, change: &SpaceChange, file: &Path, metadata: &Metadata) -> bool {
        self.faults.is_full && self.notes.space.is_needed_for(change, file, metadata)
    }

    pub(super) fn destination_of(&self, tid: Tid, file: &Descriptor) -> Option<WriteDestination> {
        match self.name_of_open(tid, file) {
            Some(name) => Some(WriteDestination::Disk(name)),
            None if self.notes.outside.follows(file.inode) => Some(WriteDestination::Outside),
            None => None,
        }
    }

    /// Numbers a write to the file `name`, and saves what it will overwrite. Returns `None` if it will change nothing.
    pub(super) fn begin_write(
        &mut self,
        context: DiskContext<'_>,
        tid: Tid,
        fd: Fd,
        name: &str,
        request: &RequestedWrite,
    ) -> Result<Option<DiskWrite>, Errno> {
        let Some(file) = OpenFile::of(context.tasks, tid, fd) else { return Ok(None) };
        self.finish_syncs(context.now);
        let Some(Range { start, end }) = request.range_in(&file) else { return Ok(None) };
        let OpenFile { metadata, flags, .. } = file;
        let link = fd_link(tid, fd);
        let (length, fault) = self.apply_write_faults(name, start..end, link.as_ref(), &metadata);
        let end = start + length;
        let call = DiskCall { offset: Some(start), bytes: Some(length), fault, ..call_on(DiskOperation::Write, name) };
        let label = self.begin_call(call)?;

        // A file from `O_TMPFILE` can still get a name.
        let can_survive = metadata.nlink() > 0 || flags.contains(OFlags::TMPFILE);
        let change = if can_survive {
            Some(self.log.prepare(FileChange::Write { file: link.as_ref(), metadata: &metadata, range: start..end }))
        } else {
            None
        };
        // `O_SYNC` includes this bit.
        let is_synchronous = flags.bits().cast_signed() & libc::O_DSYNC != 0 || request.asks_for_sync();
        let is_short = fault == Some(CallFault::Short);
        let returns_at = self.faults.write_time.map(|time| after(context.now, time));
        Ok(Some(DiskWrite { change, label, tid, fd, metadata, start, length, is_short, is_synchronous, returns_at }))
    }

    /// Returns the length with which a write goes to the disk, and the fault that hits it.
    fn apply_write_faults(
        &self,
        name: &str,
        range: Range<u64>,
        file: &Path,
        metadata: &Metadata,
    ) -> (u64, Option<CallFault>) {
        let length = range.end - range.start;
        if self.fails(DiskAccess::Writes, name) {
            return (length, Some(CallFault::Fail));
        }
        let fitting = if self.faults.is_full { self.notes.space.fitting_bytes(range, file, metadata) } else { length };
        match fitting {
            0 => (length, Some(CallFault::Full)),
            _ if fitting < length => (fitting, Some(CallFault::Short)),
            _ => (length, self.faults.write_time.map(|_| CallFault::Slow)),
        }
    }

    /// Returns whether a write can be logged only after the kernel has executed it.
    pub(super) fn needs_exit_stop(&self, write: &DiskWrite) -> bool {
        let has_fault = write.is_short || write.returns_at.is_some();
        has_fault || write.is_synchronous || self.log.is_mapped(HostInode::of(&write.metadata))
    }

    /// Logs the first `written` bytes of a write.
    pub(super) fn finish_write(&mut self, write: DiskWrite, written: u64) -> Option<DueSync> {
        let range = write.start..write.start + written;
        self.notes.space.record(&SpaceChange::Fill(range.clone()), &write.metadata);
        if let Some(mut change) = write.change {
            change.limit_to(written);
            self.record(change, write.label);
        }
        write.is_synchronous.then_some(DueSync { tid: write.tid, fd: write.fd, range })
    }

    /// Notes a write of a process that does not reveal its files. Its standard streams are taken for what they were.
    pub(super) fn note_hidden_write(&mut self, file: &Descriptor, now: Nanoseconds) {
        if matches!(file.kind, FileKind::Unknown) && file.fd.0 > libc::STDERR_FILENO {
            self.finish_syncs(now);
            self.log.note_unknown_change(LogLimit::HiddenProcess);
        }
    }

    /// Returns when a read that begins now ends, if reads of the file are slow.
    pub(super) fn delay_read(&mut self, tid: Tid, file: &Descriptor, now: Nanoseconds) -> Option<Nanoseconds> {
        let time = self.faults.read_time?;
        let name = self.name_of_open(tid, file)?;
        self.unreported_calls.push(DiskCall { fault: Some(CallFault::Slow), ..call_on(DiskOperation::Read, &name) });
        Some(after(now, time))
    }

    /// Notes a read, and fails if a fault covers reads of the file.
    pub(super) fn check_read(&mut self, tasks: &Tasks, tid: Tid, file: &Descriptor) -> Result<(), Errno> {
        if self.notes.outside.follows(file.inode) {
            self.note_outside_read(tasks, tid, file.inode, fd_link(tid, file.fd).as_ref());
        }
        // Finding the name may cost a syscall.
        if self.faults.failing.is_empty() {
            return Ok(());
        }
        let Some(name) = self.name_of_open(tid, file) else { return Ok(()) };
        if !self.fails(DiskAccess::Reads, &name) {
            return Ok(());
        }
        self.unreported_calls.push(DiskCall { fault: Some(CallFault::Fail), ..call_on(DiskOperation::Read, &name) });
        Err(Errno::IO)
    }
}
