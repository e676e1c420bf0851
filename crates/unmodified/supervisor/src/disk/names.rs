//! The disk calls that create, remove or move names.

use std::fs::{self, Metadata};
use std::path::Path;

use rustix::io::Errno;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskOperation};
use splitbrain_disk::{CallLabel, FileChange, HostInode, LogLimit, PreparedChange, SpaceChange};

use crate::disk::{Disk, DiskContext, ROOT, call_on};
use crate::time::Nanoseconds;

/// A disk call that has begun, or nothing. It is logged only if the kernel executes it.
#[derive(Default)]
pub struct DiskChange {
    pub(super) changes: Vec<(PreparedChange, CallLabel)>,
    /// The change of the allocated space, with the earlier state of the file.
    pub(super) space: Option<(SpaceChange, Metadata)>,
}

impl Disk {
    /// Numbers a call, and saves what is needed to undo its changes.
    pub(super) fn begin_change(&mut self, call: DiskCall, changes: Vec<FileChange<'_>>) -> Result<DiskChange, Errno> {
        let label = self.begin_call(call)?;
        let changes = changes.into_iter().map(|change| (self.log.prepare(change), label.clone())).collect();
        Ok(DiskChange { changes, space: None })
    }

    /// Numbers a call whose change a crash cannot undo, because of `limit`.
    pub(super) fn begin_irreversible(
        &mut self,
        call: DiskCall,
        change: FileChange<'_>,
        limit: LogLimit,
    ) -> Result<DiskChange, Errno> {
        let label = self.begin_call(call)?;
        Ok(DiskChange { changes: vec![(self.log.prepare_irreversible(change, limit), label)], space: None })
    }

    /// Returns the call of a change in the data directory, and whether the change stays inside it.
    fn describe(&self, change: &FileChange<'_>) -> Option<(DiskCall, bool)> {
        let exists = |path: &Path| fs::symlink_metadata(path).is_ok();
        match *change {
            // The kernel will refuse these. Programs make many such calls just in case, so they get no number.
            FileChange::Create(path) | FileChange::Link(path) if exists(path) => None,
            FileChange::Remove(path) | FileChange::Rename { from: path, .. } if !exists(path) => None,
            FileChange::Create(path) | FileChange::Link(path) => {
                let fault = self.faults.is_full.then_some(CallFault::Full);
                Some((DiskCall { fault, ..call_on(DiskOperation::Create, &self.name_of_entry(path)?) }, true))
            }
            FileChange::Remove(path) => Some((call_on(DiskOperation::Remove, &self.name_of_entry(path)?), true)),
            FileChange::Rename { from, to } | FileChange::Exchange(from, to) => {
                let from = self.name_of_entry(from);
                let to = self.name_of_entry(to);
                // Undoing a move across the boundary would change files outside the run.
                let can_be_undone = from.is_some() && to.is_some();
                let call = call_on(DiskOperation::Rename, from.as_ref().or(to.as_ref())?);
                Some((DiskCall { to: if can_be_undone { to } else { None }, ..call }, can_be_undone))
            }
            FileChange::Write { .. } | FileChange::PunchHole { .. } | FileChange::Resize { .. } => None,
        }
    }

    /// Begins a change of names, if it is in the data directory.
    pub(super) fn begin_name_change(
        &mut self,
        context: DiskContext<'_>,
        change: FileChange<'_>,
    ) -> Result<DiskChange, Errno> {
        let Some((call, can_be_undone)) = self.describe(&change) else { return Ok(DiskChange::default()) };
        self.note_closed_files(context.tasks);
        self.finish_syncs(context.now);
        if call.operation == DiskOperation::Rename {
            self.renames += 1;
        }
        // The entry of the data directory itself is outside of it.
        if can_be_undone && call.file != ROOT {
            self.begin_change(call, vec![change])
        } else {
            self.begin_irreversible(call, change, LogLimit::Boundary)
        }
    }

    /// Logs a change that the kernel has executed.
    pub(super) fn finish_change(&mut self, DiskChange { changes, space }: DiskChange) {
        for (change, label) in changes {
            self.record(change, label);
        }
        if let Some((change, before)) = space {
            self.notes.space.record(&change, &before);
            if matches!(change, SpaceChange::Truncate(0)) {
                self.notes.outside.note_emptied(HostInode::of(&before));
            }
        }
    }

    /// Notes a change of an extended attribute, which is no disk call.
    pub(super) fn note_extended_attribute(&mut self, path: &Path, file: &Metadata, now: Nanoseconds) {
        self.finish_syncs(now);
        if let Some(name) = self.name_at(path) {
            self.log.note_extended_attribute(file, &name);
        }
    }

    /// Notes a new file that has no name yet. The log may know its inode from a deleted file.
    pub(super) fn note_unnamed_file(&mut self, file: &Metadata) {
        self.log.forget(file);
    }
}
