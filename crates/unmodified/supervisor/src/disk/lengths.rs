//! The disk calls that change the length of a file, or the space that is allocated to it.

use std::fs::Metadata;
use std::path::Path;

use nix::libc;
use rustix::io::Errno;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskOperation};
use splitbrain_disk::{FileChange, LogLimit, SpaceChange};

use crate::disk::names::DiskChange;
use crate::disk::{Disk, DiskContext, call_on};
use crate::time::Nanoseconds;

/// The modes of `fallocate` after which the range reads as zeroes.
const ZEROES: i32 = libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE;

impl Disk {
    /// Begins `truncate`, or an `open` for writing. `length` is `None` if that does not truncate.
    pub(super) fn begin_truncate(
        &mut self,
        context: DiskContext<'_>,
        file: &Path,
        metadata: &Metadata,
        length: Option<u64>,
    ) -> Result<DiskChange, Errno> {
        self.note_closed_files(context.tasks);
        self.finish_syncs(context.now);
        let mut change = DiskChange::default();
        let Some(length) = length else { return Ok(change) };
        let changes_length = metadata.is_file() && length != metadata.len() && i64::try_from(length).is_ok();
        if changes_length && let Some(name) = self.name_at(file) {
            let call = DiskCall { bytes: Some(length), ..call_on(DiskOperation::Resize, &name) };
            change = self.begin_change(call, vec![FileChange::Resize { file, metadata, length }])?;
        }
        change.space = Some((SpaceChange::Truncate(length), metadata.clone()));
        Ok(change)
    }

    /// Begins `fallocate`.
    pub(super) fn begin_allocate(
        &mut self,
        now: Nanoseconds,
        file: &Path,
        metadata: &Metadata,
        mode: i32,
        start: u64,
        length: u64,
    ) -> Result<DiskChange, Errno> {
        self.finish_syncs(now);
        let end = start.saturating_add(length);
        let is_valid = metadata.is_file() && length > 0 && i64::try_from(end).is_ok();
        if !is_valid {
            // The kernel will refuse it.
            return Ok(DiskChange::default());
        }
        let Some(name) = self.name_at(file) else { return Ok(DiskChange::default()) };
        let space = match mode & !libc::FALLOC_FL_ZERO_RANGE {
            0 => SpaceChange::Fill(start..end),
            libc::FALLOC_FL_KEEP_SIZE => SpaceChange::Reserve(start..end),
            mode if mode & libc::FALLOC_FL_PUNCH_HOLE != 0 => SpaceChange::Punch(start..end),
            _ => SpaceChange::Shift,
        };
        let fault = self.lacks_space(&space, file, metadata).then_some(CallFault::Full);
        let new_length = if mode & libc::FALLOC_FL_KEEP_SIZE == 0 { end.max(metadata.len()) } else { metadata.len() };
        let resize = FileChange::Resize { file, metadata, length: new_length };
        let call = DiskCall { bytes: Some(new_length), fault, ..call_on(DiskOperation::Resize, &name) };
        let change = match mode & !libc::FALLOC_FL_KEEP_SIZE {
            0 => self.begin_change(call, vec![resize]),
            mode if mode & !ZEROES == 0 => {
                let call =
                    DiskCall { operation: DiskOperation::Write, offset: Some(start), bytes: Some(length), ..call };
                self.begin_change(call, vec![FileChange::PunchHole { file, metadata, range: start..end }, resize])
            }
            _ => self.begin_irreversible(call, resize, LogLimit::ShiftedRange),
        };
        Ok(DiskChange { space: Some((space, metadata.clone())), ..change? })
    }
}
