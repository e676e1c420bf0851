//! How file times follow the clock of a node.
//!
//! A file that a node has created or changed has times from that node's clock. Everything else dates
//! from the node's boot. Reading a file changes no time, as with `noatime`.
//!
//! If all of the host's files had the same time, `make` would keep an output whose source was edited
//! before the run. So the nanoseconds keep their order, and only the seconds are the same in every
//! checkout. Moving the real times back by decades would keep more, but Go would then delete its cache.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use splitbrain_disk::HostInode;

use crate::machine::inodes::{FileTimes, Record};
use crate::state::Supervisor;
use crate::time::{ClockId, MICROSECOND, SECOND};

/// Files from before 2000 keep their dates. These are deliberate, and not the time of a checkout.
const FIRST_HIDDEN_DATE: i64 = 946_684_800 * SECOND.cast_signed();
/// Each real second from this one on counts as a nanosecond. That lasts from 2020 to 2052.
const FIRST_ORDERED_SECOND: i64 = 1_600_000_000;

impl Supervisor {
    /// Returns the times of a file for a program that asks.
    pub fn read_file_times(&mut self, file: &Metadata) -> FileTimes {
        self.inodes.record(HostInode::of(file)).was_read = true;
        file_times(self, file)
    }

    /// Gives the node's copy of a file the number, the times and the mount of the original.
    pub fn note_copied(&mut self, original: &Metadata, copy: &Metadata, path: &Path) {
        let name = || path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let number = Some(self.inodes.number_of(original, name));
        let times = Some(file_times(self, original));
        let mount = Some(self.inodes.mount_of(HostInode::of(original)));
        if let Some(disk) = &mut self.disk {
            disk.note_created(HostInode::of(copy));
        }
        *self.inodes.changed_record(HostInode::of(copy)) = Record { number, times, mount, ..Record::default() };
    }

    pub fn note_created(&mut self, key: HostInode) {
        if let Some(disk) = &mut self.disk {
            disk.note_created(key);
        }
        let times = FileTimes::all(self.clock.read(ClockId::REALTIME).cast_signed());
        self.inodes.last_created += 1;
        let number = Some(self.inodes.last_created);
        *self.inodes.changed_record(key) = Record { number, times: Some(times), ..Record::default() };
    }

    /// Notes a change of the content of a file, or of the entries of a directory.
    pub fn note_modified(&mut self, key: HostInode) {
        let date = date_of_change(self, key);
        let times = self.inodes.changed_record(key).times.get_or_insert(FileTimes::all(date));
        (times.modify, times.change) = (date, date);
    }

    /// Notes a change of the inode. `file` is its state before, and `edit` gets the date of the change.
    pub fn note_changed(&mut self, file: &Metadata, edit: impl FnOnce(&mut FileTimes, i64)) {
        let mut times = file_times(self, file);
        let key = HostInode::of(file);
        times.change = date_of_change(self, key);
        let date = times.change;
        edit(&mut times, date);
        self.inodes.changed_record(key).times = Some(times);
    }

    /// Notes that a name of a file was removed. `file` is its state before.
    pub fn note_unlinked(&mut self, file: &Metadata) {
        self.note_outside_removal(file);
        self.note_changed(file, |_, _| ());
        self.inodes.changed_record(HostInode::of(file)).is_deleted = file.is_dir() || file.nlink() <= 1;
    }

    /// Fixes the times of a file that was opened for writing. A write through a mapping changes the real
    /// ones without a syscall.
    pub fn note_opened_for_writing(&mut self, file: &Metadata) {
        let times = file_times(self, file);
        if self.inodes.record(HostInode::of(file)).times.is_none() {
            self.inodes.changed_record(HostInode::of(file)).times = Some(times);
        }
    }
}

fn file_times(supervisor: &mut Supervisor, file: &Metadata) -> FileTimes {
    supervisor.inodes.forget_predecessor(file);
    let is_stored = file.is_file() && supervisor.inodes.mount_of(HostInode::of(file)).is_persistent();
    let real = file.mtime().saturating_mul(SECOND.cast_signed()).saturating_add(file.mtime_nsec());
    let boot = supervisor.boot_date().cast_signed();
    let record = supervisor.inodes.record(HostInode::of(file));
    record.times.unwrap_or(FileTimes::all(match is_stored {
        false => boot,
        true if record.needs_real_date || real < FIRST_HIDDEN_DATE.min(boot) => real,
        true => boot + file.mtime().saturating_sub(FIRST_ORDERED_SECOND).clamp(0, SECOND.cast_signed() - 1),
    }))
}

/// Returns the date of a change to a file. If a program has seen this very date on the file, the
/// change takes a microsecond. Otherwise a cache that compares times would miss it.
fn date_of_change(supervisor: &mut Supervisor, key: HostInode) -> i64 {
    let date = supervisor.clock.read(ClockId::REALTIME).cast_signed();
    let record = supervisor.inodes.record(key);
    if std::mem::take(&mut record.was_read) && record.times.is_some_and(|times| times.change == date) {
        supervisor.clock.advance_to(supervisor.clock.now() + MICROSECOND);
    }
    supervisor.clock.read(ClockId::REALTIME).cast_signed()
}
