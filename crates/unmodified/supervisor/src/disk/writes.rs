//! The disk calls that change the content or length of a file, and reads that fail.

use std::fs::{self, File, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl, tell};
use rustix::io::Errno;
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskOperation};
use splitbrain_disk::{CallLabel, FileChange, HostInode, LogLimit, PreparedChange, SpaceChange, SyncTarget};

use crate::action::SyscallAction::{self, Execute, PassThrough};
use crate::action::{Handled, OnExit, execute};
use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::disk::names::DiskChange;
use crate::disk::syncs::SyncEnd;
use crate::disk::{Disk, call_on};
use crate::ids::{Fd, Tid};
use crate::process::{fdinfo, field_in};
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::state::Supervisor;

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
}

/// A write to the disk that has begun.
pub struct DiskWrite {
    /// `None` if the file is deleted.
    change: Option<PreparedChange>,
    label: CallLabel,
    writer: (Tid, Fd),
    /// The earlier state of the file.
    metadata: Metadata,
    start: u64,
    length: u64,
    is_synchronous: bool,
}

/// The state of an open file.
pub struct OpenFile {
    pub metadata: Metadata,
    pub position: u64,
    flags: OFlags,
}

impl Disk {
    fn lacks_space(&self, change: &SpaceChange, file: &Path, metadata: &Metadata) -> bool {
        self.faults.is_full && self.notes.space.is_needed_for(change, file, metadata)
    }
}

impl Supervisor {
    pub fn open_file(&self, tid: Tid, file: &Descriptor) -> Option<OpenFile> {
        if let Ok(dup) = self.tasks.process_of(tid).getfd(file.fd).map(File::from) {
            let (position, flags) = (tell(&dup).ok()?, fcntl_getfl(&dup).ok()?);
            return Some(OpenFile { metadata: dup.metadata().ok()?, position, flags });
        }
        let info = fdinfo(tid, file.fd);
        let position = field_in(&info, "pos:")?.parse().ok()?;
        let flags = OFlags::from_bits_retain(u32::from_str_radix(field_in(&info, "flags:")?, 8).ok()?);
        Some(OpenFile { metadata: fs::metadata(fd_link(tid, file.fd)).ok()?, position, flags })
    }

    fn name_on_disk(&self, tid: Tid, file: &Descriptor) -> Option<Rc<str>> {
        self.disk.as_ref()?.name_of_open(tid, file)
    }

    /// Extends the action for a syscall, so that it finishes the write that has begun.
    pub fn with_disk_write(&mut self, syscall: &Registers, write: Option<DiskWrite>, action: SyscallAction) -> Handled {
        let Some(write) = write else { return Ok(action) };
        let is_mapped = self.disk.as_ref().is_some_and(|disk| disk.log.is_mapped(HostInode::of(&write.metadata)));
        let (rewritten, on_exit): (_, OnExit) = match action {
            Execute(rewritten, on_exit) => (rewritten, on_exit),
            PassThrough if write.is_synchronous || is_mapped => {
                // Stops end turns, and so the disk must add none to the count.
                let cost = self.run_queue.cost;
                let on_exit = move |supervisor: &mut Self, _| {
                    supervisor.run_queue.cost = cost;
                    Ok(PassThrough)
                };
                (*syscall, Box::new(on_exit))
            }
            // Such a write is short only if it has a bad pointer, which is not worth a second stop for all others.
            PassThrough => {
                let length = write.length;
                self.finish_disk_write(write, length);
                return Ok(PassThrough);
            }
            other => return Ok(other),
        };
        execute(rewritten, move |supervisor, result| {
            let action = on_exit(supervisor, result);
            let end = u64::try_from(result).ok().and_then(|written| supervisor.finish_disk_write(write, written));
            end.map_or(action, |end| end.action(result))
        })
    }

    /// Returns `None` if the write is no disk call. `request` returns `None` if the syscall will write nothing.
    pub fn begin_disk_write(
        &mut self,
        tid: Tid,
        file: &Descriptor,
        request: &dyn Fn(&Self) -> Option<RequestedWrite>,
    ) -> Result<Option<DiskWrite>, Errno> {
        if self.follows_outside(file.inode) && self.name_on_disk(tid, file).is_none() {
            if let Some(request) = request(self) {
                self.note_outside_write(tid, file, &request);
            }
            return Ok(None);
        }
        let facts = || Some((self.name_on_disk(tid, file)?, request(self)?, self.open_file(tid, file)?));
        let Some((name, request, OpenFile { metadata, position, flags })) = facts() else { return Ok(None) };
        let appends = flags.contains(OFlags::APPEND) && request.flags & RWF_NOAPPEND == 0;
        let appends = appends || request.flags & libc::RWF_APPEND != 0;
        let start = if appends { metadata.len() } else { request.offset.unwrap_or(position) };
        let length = request.length.min(MAX_WRITE_BYTES);
        let is_valid = length > 0 && flags & OFlags::ACCMODE != OFlags::RDONLY && metadata.is_file();
        let end = start.checked_add(length).filter(|end| is_valid && i64::try_from(*end).is_ok());
        let (Some(end), Some(disk)) = (end, self.disk_at_present()) else { return Ok(None) };
        let link = fd_link(tid, file.fd);
        let fault = if disk.fails(DiskAccess::Writes, &name) {
            Some(CallFault::Fail)
        } else {
            disk.lacks_space(&SpaceChange::Fill(start..end), link.as_ref(), &metadata).then_some(CallFault::Full)
        };
        let call = DiskCall { offset: Some(start), bytes: Some(length), fault, ..call_on(DiskOperation::Write, &name) };
        let label = disk.begin_call(call)?;
        let change = (metadata.nlink() > 0 || flags.contains(OFlags::TMPFILE)).then(|| {
            disk.log.prepare(FileChange::Write { file: link.as_ref(), metadata: &metadata, range: start..end })
        });
        // `O_SYNC` includes this bit.
        let is_synchronous = flags.bits().cast_signed() & libc::O_DSYNC != 0 || request.asks_for_sync();
        Ok(Some(DiskWrite { change, label, writer: (tid, file.fd), metadata, start, length, is_synchronous }))
    }

    /// Logs a write. Returns the end of its sync, if it is synchronous.
    pub fn finish_disk_write(&mut self, write: DiskWrite, written: u64) -> Option<SyncEnd> {
        let DiskWrite { change, label, writer: (tid, fd), metadata, start, is_synchronous, .. } = write;
        let (disk, end) = (self.disk.as_mut()?, start + written);
        disk.notes.space.record(&SpaceChange::Fill(start..end), &metadata);
        if let Some(mut change) = change {
            change.limit_to(written);
            disk.record(change, label);
        }
        let file = is_synchronous.then(|| self.descriptor(tid, fd))?.ok()?;
        Some(self.sync_through(tid, &file, SyncTarget::FileRange { file: file.inode, start, end }))
    }

    /// Notes a write of a process that does not reveal its files. Its standard streams are taken for what they were.
    pub fn note_hidden_write(&mut self, file: &Descriptor) {
        if matches!(file.kind, FileKind::Unknown)
            && file.fd.0 > libc::STDERR_FILENO
            && let Some(disk) = self.disk_at_present()
        {
            disk.log.note_unknown_change(LogLimit::HiddenProcess);
        }
    }

    /// Begins `truncate`, or an `open` for writing. `length` is `None` if that does not truncate.
    pub fn begin_truncate(
        &mut self,
        file: &Path,
        metadata: &Metadata,
        length: Option<u64>,
    ) -> Result<DiskChange, Errno> {
        self.note_closed_files();
        let mut change = DiskChange::default();
        let (Some(disk), Some(length)) = (self.disk_at_present(), length) else { return Ok(change) };
        if metadata.is_file()
            && length != metadata.len()
            && i64::try_from(length).is_ok()
            && let Some(name) = disk.name_at(file)
        {
            let call = DiskCall { bytes: Some(length), ..call_on(DiskOperation::Resize, &name) };
            change = disk.begin_change(call, vec![FileChange::Resize { file, metadata, length }])?;
        }
        Ok(DiskChange { space: Some((SpaceChange::Truncate(length), metadata.clone())), ..change })
    }

    /// Begins `fallocate`.
    pub fn begin_allocate(
        &mut self,
        file: &Path,
        metadata: &Metadata,
        syscall: &Registers,
    ) -> Result<DiskChange, Errno> {
        const ZEROES: i32 = libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE;
        let [_, mode, start, length, ..] = syscall.args();
        let (mode, end) = (mode as i32, start.saturating_add(length));
        let is_valid = metadata.is_file() && length > 0 && i64::try_from(end).is_ok();
        let disk = match self.disk_at_present() {
            Some(disk) if is_valid => disk,
            _ => return Ok(DiskChange::default()),
        };
        let Some(name) = disk.name_at(file) else { return Ok(DiskChange::default()) };
        let space = match mode & !libc::FALLOC_FL_ZERO_RANGE {
            0 => SpaceChange::Fill(start..end),
            libc::FALLOC_FL_KEEP_SIZE => SpaceChange::Reserve(start..end),
            mode if mode & libc::FALLOC_FL_PUNCH_HOLE != 0 => SpaceChange::Punch(start..end),
            _ => SpaceChange::Shift,
        };
        let fault = disk.lacks_space(&space, file, metadata).then_some(CallFault::Full);
        let new_length = if mode & libc::FALLOC_FL_KEEP_SIZE == 0 { end.max(metadata.len()) } else { metadata.len() };
        let resize = FileChange::Resize { file, metadata, length: new_length };
        let call = DiskCall { bytes: Some(new_length), fault, ..call_on(DiskOperation::Resize, &name) };
        let change = match mode & !libc::FALLOC_FL_KEEP_SIZE {
            0 => disk.begin_change(call, vec![resize]),
            mode if mode & !ZEROES == 0 => {
                let call =
                    DiskCall { operation: DiskOperation::Write, offset: Some(start), bytes: Some(length), ..call };
                disk.begin_change(call, vec![FileChange::PunchHole { file, metadata, range: start..end }, resize])
            }
            _ => disk.begin_irreversible(call, resize, LogLimit::ShiftedRange),
        };
        Ok(DiskChange { space: Some((space, metadata.clone())), ..change? })
    }

    /// Notes a read, and fails if reads of the file fail.
    pub fn check_disk_read(&mut self, tid: Tid, file: &Descriptor) -> Result<(), Errno> {
        if self.follows_outside(file.inode) {
            self.note_outside_read(tid, file.inode, fd_link(tid, file.fd).as_ref());
        }
        let Some(disk) = self.disk.as_mut().filter(|disk| !disk.faults.failing.is_empty()) else { return Ok(()) };
        let Some(name) = disk.name_of_open(tid, file).filter(|name| disk.fails(DiskAccess::Reads, name)) else {
            return Ok(());
        };
        disk.unreported_calls.push(DiskCall { fault: Some(CallFault::Fail), ..call_on(DiskOperation::Read, &name) });
        // Otherwise a thread that retries would never end its turn, and the fault could not be healed.
        self.count_stop(tid, STOP_COST);
        Err(Errno::IO)
    }
}
