//! Syncs, which may lie, fail or take time. None reaches the host's disk.

use std::fs;

use rustix::io::Errno;
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskOperation, FailingCalls};
use splitbrain_disk::{HostInode, StartedSync, SyncTarget};

use crate::action::Handled;
use crate::action::SyscallAction::{Block, Return};
use crate::descriptors::{Descriptor, FileKind, fd_link, open_fds};
use crate::disk::mappings::is_mapped_by;
use crate::disk::{Disk, ROOT, UNNAMED, call_on};
use crate::ids::{Fd, Tid};
use crate::machine::mounts::{self, Mount};
use crate::registers::failure;
use crate::state::Supervisor;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::wait::WaitReason;

/// How and when a sync ends. By default it has succeeded.
#[derive(Clone, Copy, Default)]
pub struct SyncEnd {
    pub error: Option<Errno>,
    pub time: Option<Nanoseconds>,
}

impl SyncEnd {
    /// Ends the syscall that has asked for the sync, with `result` unless the sync has failed.
    pub fn action(self, result: i64) -> Handled {
        let result = self.error.map_or(result, failure);
        Ok(if self.time.is_some() { Block(WaitReason::Disk { result }, self.time) } else { Return(result) })
    }

    /// Returns the end of this sync and a later one.
    pub fn and(self, later: Self) -> Self {
        Self { error: self.error.or(later.error), time: self.time.max(later.time) }
    }
}

impl Disk {
    /// Lets the syncs take effect that have ended by `now`.
    pub(super) fn finish_syncs(&mut self, now: Nanoseconds) {
        let count = self.running_syncs.partition_point(|(end, _)| *end <= now);
        for sync in self.running_syncs.drain(..count).filter_map(|(_, sync)| sync) {
            self.log.finish_sync(sync);
        }
    }

    /// Returns the files, or the directory, that a sync fails to write. With nothing to write it does not reach the device.
    fn failing_in(&mut self, sync: StartedSync, target: SyncTarget, name: &str) -> Vec<SyncTarget> {
        let may_fail = |calls: &FailingCalls| calls.access == DiskAccess::Syncs;
        if !self.faults.failing.iter().any(may_fail) {
            return Vec::new();
        }
        // Syncs that have begun before the fault will report success, so their data must not be dropped.
        for sync in self.running_syncs.iter_mut().filter_map(|(_, sync)| sync.take()) {
            self.log.finish_sync(sync);
        }
        if target != SyncTarget::Everything {
            let fails = self.fails(DiskAccess::Syncs, name) && self.log.has_writes_for(sync);
            return if fails { vec![target] } else { Vec::new() };
        }
        // Whether the log still knows a closed file without a name depends on the host's reuse of inodes.
        let fails = |name: &str| !name.ends_with(UNNAMED) && self.fails(DiskAccess::Syncs, name);
        let failing = self.log.dirty_files().into_iter().filter(|(_, name)| fails(name));
        failing.map(|(inode, _)| SyncTarget::File(inode)).collect()
    }

    /// Returns the end of the sync, and what it has failed to write.
    fn sync(&mut self, target: SyncTarget, name: &str, now: Nanoseconds) -> (SyncEnd, Vec<SyncTarget>) {
        let sync = self.log.start_sync(target);
        let failing = self.failing_in(sync, target, name);
        let fault = match () {
            () if !failing.is_empty() => Some(CallFault::Fail),
            () if self.faults.lies => Some(CallFault::Lie),
            () => self.faults.sync_time.map(|_| CallFault::Slow),
        };
        if let Err(error) = self.begin_call(DiskCall { fault, ..call_on(DiskOperation::Sync, name) }) {
            return (SyncEnd { error: Some(error), time: None }, Vec::new());
        }
        for failed in &failing {
            let sync = self.log.start_sync(*failed);
            self.log.fail_sync(sync);
        }
        let had_error = target.file().is_some_and(|inode| self.log.take_error(inode));
        let saves = !self.faults.lies && !failing.contains(&target);
        // Syncs run one at a time, also those that come when the disk is no longer slow.
        let start = self.running_syncs.back().map_or(now, |(end, _)| *end);
        let end = start.saturating_add(self.faults.sync_time.map_or(0, |time| time.0.saturating_mul(MICROSECOND)));
        self.running_syncs.push_back((end, saves.then_some(sync)));
        self.finish_syncs(now);
        let error = (had_error || !failing.is_empty()).then_some(Errno::IO);
        (SyncEnd { error, time: (end > now).then_some(end) }, failing)
    }
}

impl Supervisor {
    /// Returns the disk, after the syncs that have ended have taken effect.
    pub(super) fn disk_at_present(&mut self) -> Option<&mut Disk> {
        let disk = self.disk.as_mut()?;
        disk.finish_syncs(self.clock.now());
        Some(disk)
    }

    /// A file that a process has written to stays in its descriptor table until it is closed.
    pub(super) fn note_closed_files(&mut self) {
        let is_open = |inode| {
            let mut processes = self.tasks.processes().filter(|(_, process)| !process.is_zombie);
            processes.any(|(_, it)| it.descriptors.entries().iter().any(|file| file.inode == inode))
        };
        if let Some(disk) = &mut self.disk {
            disk.log.note_closed(is_open);
        }
    }

    pub fn sync_disk(&mut self, target: SyncTarget, name: &str) -> SyncEnd {
        self.note_closed_files();
        if let Some(disk) = &mut self.disk {
            disk.log.forget_uncopied_mappings(is_mapped_by(&self.tasks));
        }
        let now = self.clock.now();
        let (end, failed) = self.disk_at_present().map(|disk| disk.sync(target, name, now)).unwrap_or_default();
        for inode in failed.into_iter().filter_map(SyncTarget::file) {
            self.tell_open_files(inode);
        }
        end
    }

    pub fn sync_everything(&mut self) -> SyncEnd {
        let end = self.sync_disk(SyncTarget::Everything, ROOT);
        if end.error.is_none() {
            self.note_outside_sync(SyncTarget::Everything);
        }
        end
    }

    /// Syncs the file system of a file. The node's own mount table decides which that is.
    pub fn sync_file_system(&mut self, tid: Tid, file: &Descriptor) -> SyncEnd {
        let is_memfd =
            || fs::read_link(fd_link(tid, file.fd)).is_ok_and(|path| path.to_string_lossy().starts_with("/memfd:"));
        let mount = match &file.kind {
            FileKind::Unknown => return self.sync_everything(),
            FileKind::Substitute(substitute) => Mount::of_path(&substitute.file.path),
            FileKind::Regular | FileKind::Directory | FileKind::Pipe if !is_memfd() => self.inodes.mount_of(file.inode),
            _ => return SyncEnd::default(),
        };
        let data = self.disk.as_ref().and_then(|disk| fs::metadata(&disk.root).ok());
        if mount == data.map_or(&mounts::ROOT, |data| self.inodes.mount_of(HostInode::of(&data))) {
            return self.sync_everything();
        }
        if mount.is_persistent() {
            self.note_outside_sync(SyncTarget::Everything);
        }
        SyncEnd::default()
    }

    pub fn sync_open_file(&mut self, tid: Tid, file: &Descriptor) -> SyncEnd {
        let inode = file.inode;
        let is_directory = matches!(file.kind, FileKind::Directory);
        self.sync_through(tid, file, if is_directory { SyncTarget::Directory(inode) } else { SyncTarget::File(inode) })
    }

    /// Syncs an open file, or a part of it.
    pub(super) fn sync_through(&mut self, tid: Tid, file: &Descriptor, target: SyncTarget) -> SyncEnd {
        match (&file.kind, self.disk.as_ref().and_then(|disk| disk.name_of_open(tid, file))) {
            // A sync that is missed would make a correct program lose data.
            (FileKind::Unknown, _) => self.sync_everything(),
            (_, Some(name)) => {
                let end = self.sync_disk(target, &name);
                end.and(SyncEnd { error: file.has_sync_error.take().then_some(Errno::IO), time: None })
            }
            (_, None) => {
                self.note_outside_sync(target);
                SyncEnd::default()
            }
        }
    }

    /// Linux reports a failed writeback to everybody who has the file open.
    fn tell_open_files(&self, file: HostInode) {
        for tid in self.tasks.processes().filter_map(|(_, process)| process.threads.first().copied()) {
            let is_of_file = |fd: &Fd| fs::metadata(fd_link(tid, *fd)).is_ok_and(|it| HostInode::of(&it) == file);
            let files = open_fds(tid).into_iter().filter(is_of_file).filter_map(|fd| self.descriptor(tid, fd).ok());
            for file in files {
                file.has_sync_error.set(true);
            }
        }
    }
}
