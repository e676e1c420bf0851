//! Connects the disk to the supervisor: lends it what it needs, and applies its decisions.
//!
//! On a node without a disk, the hooks only inform `wipes.rs`, and every sync succeeds at once.

use std::fs::{self, Metadata};
use std::io;
use std::path::Path;

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use splitbrain_core::wire::program_disk::DiskOrder;
use splitbrain_core::wire::supervisor::SupervisorEvent;
use splitbrain_disk::{FileChange, HostInode, SyncTarget};

use crate::abi::Address;
use crate::abi::{Iovec, encode_all};
use crate::action::SyscallAction::{self, Execute, PassAs, PassThrough};
use crate::action::{Handled, OnExit, execute};
use crate::descriptors::{Descriptor, FileKind, fd_link, open_fds};
use crate::disk::names::DiskChange;
use crate::disk::syncs::{SyncEnd, SyncOutcome};
use crate::disk::writes::{DiskWrite, DueSync, OpenFile, RequestedWrite, WriteDestination};
use crate::disk::{Disk, DiskContext};
use crate::ids::Tid;
use crate::maps::Mapping;
use crate::process::VDSO_DATA_OFFSET;
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::state::Supervisor;
use crate::syscalls::transfer::buffers_of;

impl Supervisor {
    fn disk_with_context(&mut self) -> Option<(&mut Disk, DiskContext<'_>)> {
        let disk = self.disk.as_mut()?;
        let context = DiskContext {
            now: self.clock.now(),
            tasks: &self.tasks,
            inodes: &self.inodes,
            redirection: self.redirection.as_ref(),
        };
        Some((disk, context))
    }

    /// Returns the position and the metadata of an open file.
    pub fn open_file(&self, tid: Tid, file: &Descriptor) -> Option<OpenFile> {
        OpenFile::of(&self.tasks, tid, file.fd)
    }

    /// Returns `None` if the write is no disk call. `request` returns `None` if the syscall will write nothing. It may
    /// cost syscalls, so it is called only for a file that matters to a crash.
    pub fn begin_disk_write(
        &mut self,
        tid: Tid,
        file: &Descriptor,
        request: &dyn Fn(&Self) -> Option<RequestedWrite>,
    ) -> Result<Option<DiskWrite>, Errno> {
        let Some(disk) = &self.disk else { return Ok(None) };
        let Some(destination) = disk.destination_of(tid, file) else { return Ok(None) };
        let Some(request) = request(self) else { return Ok(None) };
        let Some((disk, context)) = self.disk_with_context() else { return Ok(None) };
        match destination {
            WriteDestination::Disk(name) => disk.begin_write(context, tid, file.fd, &name, &request),
            WriteDestination::Outside => {
                disk.note_outside_write(context.tasks, tid, file.inode, &request);
                Ok(None)
            }
        }
    }

    /// Returns whether the kernel has no reason to refuse a write, or to cut it short.
    fn will_write_all(&self, syscall: &Registers, write: &DiskWrite) -> bool {
        /// Every file system allows a file of this size.
        const SAFE_FILE_BYTES: u64 = u32::MAX as u64;
        let [size_limit, _] = self.tasks.process_of(write.tid).limits.0[libc::RLIMIT_FSIZE as usize];
        let may_be_too_large = write.start + write.length > size_limit.min(SAFE_FILE_BYTES);
        let may_have_bad_flags = syscall.number() == libc::SYS_pwritev2;
        if may_be_too_large || may_have_bad_flags {
            return false;
        }
        let memory = self.memory(write.tid);
        buffers_of(memory, syscall).is_some_and(|buffers| memory.is_surely_readable(&buffers))
    }

    /// Extends the action for a syscall, so that it finishes the write that has begun.
    pub fn with_disk_write(&mut self, syscall: &Registers, write: Option<DiskWrite>, action: SyscallAction) -> Handled {
        let Some(write) = write else { return Ok(action) };
        let needs_exit_stop = self.disk.as_ref().is_some_and(|disk| disk.needs_exit_stop(&write));
        let (rewritten, on_exit): (_, OnExit) = match action {
            Execute(rewritten, on_exit) => (rewritten, on_exit),
            PassThrough if needs_exit_stop => {
                // Stops end turns, and so the disk must add none to the count.
                let cost = self.run_queue.cost;
                let on_exit = move |supervisor: &mut Self, _| {
                    supervisor.run_queue.cost = cost;
                    Ok(PassThrough)
                };
                (*syscall, Box::new(on_exit))
            }
            // This saves nearly all writes a second stop.
            PassThrough if self.will_write_all(syscall, &write) => {
                let length = write.length;
                self.finish_disk_write(write, length);
                return Ok(PassThrough);
            }
            PassThrough => {
                let after = move |supervisor: &mut Self, result: i64| {
                    if let Ok(written) = u64::try_from(result) {
                        supervisor.finish_disk_write(write, written);
                    }
                };
                return Ok(PassAs(*syscall, Box::new(after)));
            }
            other => return Ok(other),
        };
        let rewritten = match write.limit() {
            Some(length) => self.shortened(write.tid, rewritten, length),
            None => rewritten,
        };
        execute(rewritten, move |supervisor, result| {
            let action = on_exit(supervisor, result);
            let Ok(written) = u64::try_from(result) else { return action };
            match supervisor.finish_disk_write(write, written) {
                Some(sync_end) => sync_end.action(result),
                None => action,
            }
        })
    }

    /// Returns a syscall that writes only the first `length` bytes of the given one.
    fn shortened(&self, tid: Tid, syscall: Registers, length: u64) -> Registers {
        match syscall.number() {
            libc::SYS_write | libc::SYS_pwrite64 => syscall.with_arg(2, length),
            libc::SYS_sendfile => syscall.with_arg(3, length),
            libc::SYS_splice | libc::SYS_copy_file_range => syscall.with_arg(4, length),
            _ => {
                let mut buffers = Iovec::prefix(&buffers_of(self.memory(tid), &syscall).unwrap_or_default(), length);
                // No more fit into the scratch area. The write is then shorter still, which programs must allow for.
                buffers.truncate(VDSO_DATA_OFFSET as usize / size_of::<Iovec>());
                syscall.with_arg(1, self.write_scratch(tid, &encode_all(&buffers))).with_arg(2, buffers.len() as u64)
            }
        }
    }

    /// Logs a write. Returns its end, if it is slow or synchronous.
    pub fn finish_disk_write(&mut self, write: DiskWrite, written: u64) -> Option<SyncEnd> {
        let delay = write.returns_at.map(|time| SyncEnd { error: None, time: Some(time) });
        let sync = self.disk.as_mut()?.finish_write(write, written).and_then(|due| self.sync_after_write(due));
        delay.into_iter().chain(sync).reduce(SyncEnd::and)
    }

    fn sync_after_write(&mut self, DueSync { tid, fd, range }: DueSync) -> Option<SyncEnd> {
        let file = self.descriptor(tid, fd).ok()?;
        let target = SyncTarget::FileRange { file: file.inode, start: range.start, end: range.end };
        Some(self.sync_through(tid, &file, target))
    }

    /// Lets the kernel execute a read of a regular file, with the faults of the disk.
    pub fn read_from_disk(&mut self, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
        self.check_disk_read(tid, file)?;
        let end = self.end_of_disk_read(tid, file);
        if end.time.is_none() { Ok(PassThrough) } else { execute(*syscall, move |_, result| end.action(result)) }
    }

    /// Returns when a read ends that begins now.
    pub fn end_of_disk_read(&mut self, tid: Tid, file: &Descriptor) -> SyncEnd {
        let now = self.clock.now();
        SyncEnd { error: None, time: self.disk.as_mut().and_then(|disk| disk.delay_read(tid, file, now)) }
    }

    /// Notes a read, and fails if a fault covers reads of the file.
    pub fn check_disk_read(&mut self, tid: Tid, file: &Descriptor) -> Result<(), Errno> {
        self.check_read_after_wipe(tid, file);
        let Some(disk) = &mut self.disk else { return Ok(()) };
        let result = disk.check_read(&self.tasks, tid, file);
        if result.is_err() {
            // Otherwise a thread that retries would never end its turn, and the fault could not be healed.
            self.count_stop(tid, STOP_COST);
        }
        result
    }

    /// Begins `truncate`, or an `open` for writing. `length` is `None` if that does not truncate.
    pub fn begin_truncate(
        &mut self,
        file: &Path,
        metadata: &Metadata,
        length: Option<u64>,
    ) -> Result<DiskChange, Errno> {
        if length == Some(0) {
            self.note_emptied(HostInode::of(metadata));
        }
        if let Some(length) = length.filter(|length| *length <= metadata.len()) {
            self.inodes.note_freed(metadata, length);
        }
        let Some((disk, context)) = self.disk_with_context() else { return Ok(DiskChange::default()) };
        disk.begin_truncate(context, file, metadata, length)
    }

    /// Begins `fallocate`.
    pub fn begin_allocate(
        &mut self,
        file: &Path,
        metadata: &Metadata,
        mode: i32,
        start: u64,
        length: u64,
    ) -> Result<DiskChange, Errno> {
        let Some(disk) = &mut self.disk else { return Ok(DiskChange::default()) };
        disk.begin_allocate(self.clock.now(), file, metadata, mode, start, length)
    }

    /// Begins to create, remove or move a name.
    pub fn begin_name_change(&mut self, change: FileChange<'_>) -> Result<DiskChange, Errno> {
        let Some((disk, context)) = self.disk_with_context() else { return Ok(DiskChange::default()) };
        disk.begin_name_change(context, change)
    }

    /// Logs a change that the kernel has executed.
    pub fn finish_change(&mut self, change: DiskChange) {
        if let Some(disk) = &mut self.disk {
            disk.finish_change(change);
        }
    }

    /// Notes that the program can store into a file through a mapping.
    pub fn map_on_disk(&mut self, tid: Tid, file: &Path) {
        if let Some(disk) = &mut self.disk {
            disk.note_outside_mapping(&self.tasks, tid, file);
            disk.note_mapping(&self.tasks, file);
        }
    }

    /// Syncs a mapping up to an address.
    pub fn sync_mapping(&mut self, mapping: &Mapping, until: Address) -> SyncEnd {
        let Some(disk) = &self.disk else { return SyncEnd::default() };
        let Some((range, name)) = disk.mapped_range(mapping, until) else { return SyncEnd::default() };
        self.run_sync(|disk, context| disk.sync(context, range, &name)).end
    }

    pub fn sync_everything(&mut self) -> SyncEnd {
        self.run_sync(Disk::sync_everything).end
    }

    pub fn sync_file_system(&mut self, tid: Tid, file: &Descriptor) -> SyncEnd {
        self.run_sync(|disk, context| disk.sync_file_system(context, tid, file)).end
    }

    pub fn sync_open_file(&mut self, tid: Tid, file: &Descriptor) -> SyncEnd {
        let target = match file.kind {
            FileKind::Directory => SyncTarget::Directory(file.inode),
            _ => SyncTarget::File(file.inode),
        };
        self.sync_through(tid, file, target)
    }

    /// Syncs an open file, or the part of it that `target` names.
    fn sync_through(&mut self, tid: Tid, file: &Descriptor, target: SyncTarget) -> SyncEnd {
        let outcome = self.run_sync(|disk, context| disk.sync_through(context, tid, file, target));
        if outcome.checks_descriptor && file.on_disk.has_sync_error.take() {
            return outcome.end.and(SyncEnd { error: Some(Errno::IO), time: None });
        }
        outcome.end
    }

    /// Lets the disk decide about a sync, and passes its failures on to the open files.
    fn run_sync(&mut self, sync: impl FnOnce(&mut Disk, DiskContext<'_>) -> SyncOutcome) -> SyncOutcome {
        let Some((disk, context)) = self.disk_with_context() else { return SyncOutcome::default() };
        let outcome = sync(disk, context);
        for inode in outcome.failed.iter().copied().filter_map(SyncTarget::file) {
            self.set_sync_errors(inode);
        }
        outcome
    }

    /// Makes the next sync fail on each fd that refers to a file, as Linux does after a failed writeback.
    fn set_sync_errors(&self, inode: HostInode) {
        for (_, process) in self.tasks.processes() {
            let Some(&tid) = process.threads.first() else { continue };
            for fd in open_fds(tid) {
                let is_of_file = fs::metadata(fd_link(tid, fd)).is_ok_and(|file| HostInode::of(&file) == inode);
                if is_of_file && let Ok(file) = self.descriptor(tid, fd) {
                    file.on_disk.has_sync_error.set(true);
                }
            }
        }
    }

    /// Executes a control message of the master, and returns the response.
    pub fn on_disk_order(&mut self, order: DiskOrder) -> Vec<SupervisorEvent> {
        let mut events = Vec::new();
        let done = match self.execute_disk_order(order, &mut events) {
            Ok(had_unsynced_changes) => SupervisorEvent::DiskOrderDone { had_unsynced_changes, error: None },
            Err(error) => {
                SupervisorEvent::DiskOrderDone { had_unsynced_changes: false, error: Some(error.to_string()) }
            }
        };
        events.push(done);
        events
    }

    /// Returns whether a power loss has found unsynced changes.
    fn execute_disk_order(&mut self, order: DiskOrder, events: &mut Vec<SupervisorEvent>) -> io::Result<bool> {
        let Some((disk, context)) = self.disk_with_context() else {
            return Err(io::Error::other("the node has no simulated disk"));
        };
        let Some(loss) = disk.execute(context, order, events)? else { return Ok(false) };
        // A restored file has a new inode on the host. That changes the disk's notes, so they are saved last.
        for inode in loss.restored {
            self.note_created(inode);
        }
        self.inodes.end_step();
        if let Some(disk) = &self.disk {
            disk.save_notes()?;
        }
        events.extend(loss.losses.into_iter().map(SupervisorEvent::DiskLoss));
        Ok(loss.had_unsynced_changes)
    }

    pub fn note_hidden_write(&mut self, file: &Descriptor) {
        if let Some(disk) = &mut self.disk {
            disk.note_hidden_write(file, self.clock.now());
        }
    }

    pub fn note_extended_attribute(&mut self, path: &Path, file: &Metadata) {
        if let Some(disk) = &mut self.disk {
            disk.note_extended_attribute(path, file, self.clock.now());
        }
    }

    pub fn note_unnamed_file(&mut self, file: &Metadata) {
        if let Some(disk) = &mut self.disk {
            disk.note_unnamed_file(file);
        }
    }

    pub fn note_needed_file(&mut self, path: &Path) {
        if let Some(disk) = &mut self.disk {
            disk.note_needed_file(path);
        }
    }

    pub fn follow_if_outside(&mut self, path: &Path, flags: OFlags) {
        if let Some((disk, context)) = self.disk_with_context() {
            disk.follow_if_outside(context, path, flags);
        }
    }

    pub fn note_outside_open(&mut self, tid: Tid, path: &Path, file: &Metadata, flags: OFlags) {
        if let Some((disk, context)) = self.disk_with_context() {
            disk.note_outside_open(context, tid, path, HostInode::of(file), flags);
        }
    }

    pub fn note_outside_name(&mut self, path: &Path) {
        if let Some((disk, context)) = self.disk_with_context() {
            disk.note_outside_name(context, path);
        }
    }

    pub fn note_outside_removal(&mut self, file: &Metadata) {
        if let Some(disk) = &mut self.disk {
            disk.note_outside_removal(file);
        }
    }
}
