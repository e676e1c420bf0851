//! The inode numbers and file times that a node sees. The files themselves keep the host's.
//!
//! A file that a node has created or changed has times from that node's clock. Any other regular file
//! has its real modification time, because interpreters and build tools validate their caches by it.
//! Everything else dates from the node's boot. Reading a file changes no time, as with `noatime`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use splitbrain_core::base::{Draw, NodeName};

use crate::machine::journal::{Journal, JournalEntry};
use crate::machine::mounts::Mounts;
use crate::state::Supervisor;
use crate::time::{ClockId, MICROSECOND, SECOND};

/// The numbers of files that nodes create are below this, and all others from here on. All of them are
/// exact as JavaScript numbers.
const FIRST_NAMED_NUMBER: u64 = 1 << 51;

/// The host's device and inode number of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct InodeKey {
    pub device: u64,
    inode: u64,
}

impl InodeKey {
    pub fn of(file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino() }
    }
}

/// The times of a file, in nanoseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileTimes {
    pub access: i64,
    pub modify: i64,
    pub change: i64,
    pub birth: i64,
}

impl FileTimes {
    pub fn all(date: i64) -> Self {
        Self { access: date, modify: date, change: date, birth: date }
    }
}

#[derive(Default)]
struct Record {
    number: Option<u64>,
    times: Option<FileTimes>,
    /// Its last name is gone, so the host may give its inode to another file.
    is_deleted: bool,
    /// Whether a program has read its times since they last changed.
    was_read: bool,
}

/// All files that a node has looked at or changed.
pub struct Inodes {
    pub mounts: Mounts,
    records: BTreeMap<InodeKey, Record>,
    /// How many files have got their number from each name, by the hash of that.
    namesakes: BTreeMap<u64, u64>,
    last_created: u64,
    journal: Option<Journal>,
    /// What has changed in this step.
    changed: BTreeSet<InodeKey>,
    has_read_journal: bool,
}

impl Inodes {
    /// Each node, in each of its incarnations, has a range of its own for the files that it creates.
    pub fn new(node: NodeName, incarnation: u64) -> Self {
        let range = (node.kind as u64 * 1_000 + u64::from(node.number % 1_000)) << 10 | incarnation % (1 << 10);
        Self {
            mounts: Mounts::of_this_process(),
            records: BTreeMap::new(),
            namesakes: BTreeMap::new(),
            last_created: (range + 1) << 29,
            journal: None,
            changed: BTreeSet::new(),
            has_read_journal: false,
        }
    }

    /// Shares file times with the other nodes.
    pub fn open_journal(&mut self, path: &Path) {
        self.journal = Journal::open(path);
    }

    /// Returns the virtual number of a file. At first sight it is derived from `name`, so that it does not
    /// depend on which other files the host has.
    pub fn number(&mut self, key: InodeKey, name: impl FnOnce() -> String) -> u64 {
        if let Some(number) = self.record(key).number {
            return number;
        }
        let first = number_of_name(&name());
        let namesakes = self.namesakes.entry(first).and_modify(|count| *count += 1).or_default();
        let number = first + *namesakes;
        *self.record(key).number.insert(number)
    }

    /// Returns whether a node has created a file in this run.
    pub fn was_created(&self, key: InodeKey) -> bool {
        self.records.get(&key).is_some_and(|record| record.number.is_some_and(|number| number < FIRST_NAMED_NUMBER))
    }

    /// Drops what is known about a deleted file whose inode now belongs to `file`.
    pub fn forget_predecessor(&mut self, file: &Metadata) {
        let record = self.record(InodeKey::of(file));
        if record.is_deleted && file.nlink() > 0 {
            *record = Record::default();
        }
    }

    /// Tells the other nodes what has changed in this step.
    pub fn end_step(&mut self) {
        self.has_read_journal = false;
        let changed = std::mem::take(&mut self.changed);
        let Some(journal) = &mut self.journal else { return };
        let persistent = changed.into_iter().filter(|key| self.mounts.of_device(key.device).is_persistent());
        journal.append(persistent.filter_map(|key| {
            let Record { number, times, is_deleted, .. } = self.records[&key];
            let FileTimes { access, modify, change, birth } = times?;
            let number = number.filter(|number| *number < FIRST_NAMED_NUMBER).unwrap_or(0);
            let times = [access, modify, change, birth];
            Some(JournalEntry { device: key.device, inode: key.inode, number, is_deleted: is_deleted.into(), times })
        }));
    }

    fn record(&mut self, key: InodeKey) -> &mut Record {
        if !std::mem::replace(&mut self.has_read_journal, true) {
            for entry in self.journal.as_mut().map(Journal::read_new).unwrap_or_default() {
                let record = self.records.entry(InodeKey { device: entry.device, inode: entry.inode }).or_default();
                let [access, modify, change, birth] = entry.times;
                record.times = Some(FileTimes { access, modify, change, birth });
                record.is_deleted = entry.is_deleted != 0;
                record.number = (entry.number != 0).then_some(entry.number).or(record.number);
            }
        }
        self.records.entry(key).or_default()
    }

    fn changed_record(&mut self, key: InodeKey) -> &mut Record {
        self.changed.insert(key);
        self.record(key)
    }
}

/// Returns the inode number of the first file with a name, or of a virtual file with this path.
pub fn number_of_name(name: &str) -> u64 {
    FIRST_NAMED_NUMBER + Draw::of(0).named(name).below(FIRST_NAMED_NUMBER)
}

impl Supervisor {
    /// Returns the times of a file for a program that asks.
    pub fn read_file_times(&mut self, file: &Metadata) -> FileTimes {
        self.inodes.record(InodeKey::of(file)).was_read = true;
        self.file_times(file)
    }

    fn file_times(&mut self, file: &Metadata) -> FileTimes {
        self.inodes.forget_predecessor(file);
        let is_stored = file.is_file() && self.inodes.mounts.of_device(file.dev()).is_persistent();
        let real = file.mtime().saturating_mul(SECOND.cast_signed()).saturating_add(file.mtime_nsec());
        let unchanged = FileTimes::all(if is_stored { real } else { self.boot_date().cast_signed() });
        self.inodes.record(InodeKey::of(file)).times.unwrap_or(unchanged)
    }

    /// Returns the date of a change to a file. If a program has seen this very date on the file, the
    /// change takes a microsecond. Otherwise a cache that compares times would miss it.
    fn date_of_change(&mut self, key: InodeKey) -> i64 {
        let date = self.clock.read(ClockId::REALTIME).cast_signed();
        let record = self.inodes.record(key);
        if std::mem::take(&mut record.was_read) && record.times.is_some_and(|times| times.change == date) {
            self.clock.advance_to(self.clock.now() + MICROSECOND);
        }
        self.clock.read(ClockId::REALTIME).cast_signed()
    }

    pub fn note_created(&mut self, key: InodeKey) {
        let times = FileTimes::all(self.clock.read(ClockId::REALTIME).cast_signed());
        self.inodes.last_created += 1;
        let number = Some(self.inodes.last_created);
        *self.inodes.changed_record(key) = Record { number, times: Some(times), ..Record::default() };
    }

    /// Notes a change of the content of a file, or of the entries of a directory.
    pub fn note_modified(&mut self, key: InodeKey) {
        let date = self.date_of_change(key);
        let times = self.inodes.changed_record(key).times.get_or_insert(FileTimes::all(date));
        (times.modify, times.change) = (date, date);
    }

    /// Notes a change of the inode. `file` is its state before, and `edit` gets the date of the change.
    pub fn note_changed(&mut self, file: &Metadata, edit: impl FnOnce(&mut FileTimes, i64)) {
        let (mut times, key) = (self.file_times(file), InodeKey::of(file));
        times.change = self.date_of_change(key);
        let date = times.change;
        edit(&mut times, date);
        self.inodes.changed_record(key).times = Some(times);
    }

    /// Notes that a name of a file was removed. `file` is its state before.
    pub fn note_unlinked(&mut self, file: &Metadata) {
        self.note_changed(file, |_, _| ());
        self.inodes.changed_record(InodeKey::of(file)).is_deleted = file.is_dir() || file.nlink() <= 1;
    }

    /// Fixes the times of a file that was opened for writing. A write through a mapping changes the real
    /// ones without a syscall.
    pub fn note_opened_for_writing(&mut self, file: &Metadata) {
        let times = self.file_times(file);
        if self.inodes.record(InodeKey::of(file)).times.is_none() {
            self.inodes.changed_record(InodeKey::of(file)).times = Some(times);
        }
    }
}
