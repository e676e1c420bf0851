//! Syncs, which may lie, fail or take time. None reaches the host's disk.

use std::fs;

use rustix::io::Errno;
use splitbrain_core::fault::DiskAccess;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskOperation, FailingCalls};
use splitbrain_disk::{HostInode, StartedSync, SyncTarget};

use crate::action::Handled;
use crate::action::SyscallAction::{Block, Return};
use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::disk::mappings::is_mapped_by;
use crate::disk::{Disk, DiskContext, ROOT, RunningSync, UNNAMED, after, call_on};
use crate::ids::Tid;
use crate::machine::mounts::{self, Mount};
use crate::registers::failure;
use crate::tasks::Tasks;
use crate::time::Nanoseconds;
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

/// What the disk has decided about a sync.
#[derive(Default)]
#[must_use]
pub(super) struct SyncOutcome {
    pub end: SyncEnd,
    /// What it has failed to write. Linux reports that to everybody who has such a file open.
    pub failed: Vec<SyncTarget>,
    /// Whether it also reports, and clears, an error that is pending on its fd.
    pub checks_descriptor: bool,
}

impl Disk {
    /// Lets the syncs take effect that have ended by `now`.
    pub(super) fn finish_syncs(&mut self, now: Nanoseconds) {
        let count = self.running_syncs.partition_point(|sync| sync.end <= now);
        for sync in self.running_syncs.drain(..count).filter_map(|sync| sync.saves) {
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
        for sync in self.running_syncs.iter_mut().filter_map(|sync| sync.saves.take()) {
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

    /// Syncs a part of this disk, which is called `name` in reports and in the patterns of faults.
    pub(super) fn sync(&mut self, context: DiskContext<'_>, target: SyncTarget, name: &str) -> SyncOutcome {
        self.note_closed_files(context.tasks);
        self.log.forget_uncopied_mappings(is_mapped_by(context.tasks));
        self.finish_syncs(context.now);

        let sync = self.log.start_sync(target);
        let failing = self.failing_in(sync, target, name);
        let fault = if !failing.is_empty() {
            Some(CallFault::Fail)
        } else if self.faults.lies {
            Some(CallFault::Lie)
        } else if self.faults.sync_time.is_some() {
            Some(CallFault::Slow)
        } else {
            None
        };
        if let Err(error) = self.begin_call(DiskCall { fault, ..call_on(DiskOperation::Sync, name) }) {
            return SyncOutcome { end: SyncEnd { error: Some(error), time: None }, ..SyncOutcome::default() };
        }
        for failed in &failing {
            let sync = self.log.start_sync(*failed);
            self.log.fail_sync(sync);
        }
        let had_error = target.file().is_some_and(|inode| self.log.take_error(inode));
        let saves = !self.faults.lies && !failing.contains(&target);
        let time = self.queue_sync(saves.then_some(sync), context.now);
        let error = if had_error || !failing.is_empty() { Some(Errno::IO) } else { None };
        SyncOutcome { end: SyncEnd { error, time }, failed: failing, checks_descriptor: false }
    }

    /// Queues a sync, and returns when it will end; `None` if it has ended at once.
    fn queue_sync(&mut self, saves: Option<StartedSync>, now: Nanoseconds) -> Option<Nanoseconds> {
        // Syncs run one at a time, also those that come when the disk is no longer slow.
        let start = self.running_syncs.back().map_or(now, |last| last.end);
        let end = after(start, self.faults.sync_time.unwrap_or_default());
        self.running_syncs.push_back(RunningSync { end, saves });
        self.finish_syncs(now);
        (end > now).then_some(end)
    }

    /// Tells the log which files are closed. A file that a process has written to stays in its descriptor table until then.
    pub(super) fn note_closed_files(&mut self, tasks: &Tasks) {
        let is_open = |inode| {
            let mut processes = tasks.processes().filter(|(_, process)| !process.is_zombie);
            processes.any(|(_, process)| process.descriptors.entries().iter().any(|file| file.inode == inode))
        };
        self.log.note_closed(is_open);
    }

    /// Syncs this disk and the files outside it.
    pub(super) fn sync_everything(&mut self, context: DiskContext<'_>) -> SyncOutcome {
        let outcome = self.sync(context, SyncTarget::Everything, ROOT);
        if outcome.end.error.is_none() {
            self.note_outside_sync(SyncTarget::Everything);
        }
        outcome
    }

    /// Syncs the file system of a file. The node's own mount table decides which that is.
    pub(super) fn sync_file_system(&mut self, context: DiskContext<'_>, tid: Tid, file: &Descriptor) -> SyncOutcome {
        let is_memfd =
            || fs::read_link(fd_link(tid, file.fd)).is_ok_and(|path| path.to_string_lossy().starts_with("/memfd:"));
        let mount = match &file.kind {
            FileKind::Unknown => return self.sync_everything(context),
            FileKind::Substitute(substitute) => Mount::of_path(&substitute.file.path),
            FileKind::Regular | FileKind::Directory | FileKind::Pipe if !is_memfd() => {
                context.inodes.mount_of(file.inode)
            }
            _ => return SyncOutcome::default(),
        };
        let data_mount = match fs::metadata(&self.root) {
            Ok(data) => context.inodes.mount_of(HostInode::of(&data)),
            // The node has removed its data directory.
            Err(_) => &mounts::ROOT,
        };
        if mount == data_mount {
            return self.sync_everything(context);
        }
        if mount.is_persistent() {
            self.note_outside_sync(SyncTarget::Everything);
        }
        SyncOutcome::default()
    }

    /// Syncs an open file, or the part of it that `target` names.
    pub(super) fn sync_through(
        &mut self,
        context: DiskContext<'_>,
        tid: Tid,
        file: &Descriptor,
        target: SyncTarget,
    ) -> SyncOutcome {
        if matches!(file.kind, FileKind::Unknown) {
            // A sync that is missed would make a correct program lose data.
            return self.sync_everything(context);
        }
        let Some(name) = self.name_of_open(tid, file) else {
            self.note_outside_sync(target);
            return SyncOutcome::default();
        };
        SyncOutcome { checks_descriptor: true, ..self.sync(context, target, &name) }
    }
}
