//! The inode numbers and file times that a node sees. The files themselves keep the host's.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

use nix::libc;
use splitbrain_core::base::{Draw, NodeName};
use splitbrain_disk::HostInode;

use crate::machine::journal::{Journal, JournalEntry};
use crate::machine::mounts::{Mount, Mounts, PROC};

/// The numbers of files that nodes create are below this, and all others from here on. All of them are
/// exact as JavaScript numbers.
const FIRST_NAMED_NUMBER: u64 = 1 << 51;

/// The tools for these files ignore nanoseconds, and most compare the real date with one in a cache.
const EXTENSIONS_WITH_REAL_DATE: [&str; 12] =
    ["py", "jar", "java", "kt", "scala", "clj", "erl", "hrl", "ex", "exs", "rb", "ts"];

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

/// The first write of this node's server to the current content of a file.
#[derive(Clone, Copy)]
pub struct ServerWrite {
    pub incarnation: u64,
    /// The file's real birth time in nanoseconds. No node sees a wipe free inodes, which the host then reuses.
    pub host_birth: u64,
}

#[derive(Default)]
pub(super) struct Record {
    pub number: Option<u64>,
    pub times: Option<FileTimes>,
    /// Its last name is gone, so the host may give its inode to another file.
    pub is_deleted: bool,
    /// Whether a program has read its times since they last changed.
    pub was_read: bool,
    /// Whether it has its real modification time until a node changes it.
    pub needs_real_date: bool,
    /// Its mount, if that is emulated and so has no device of its own.
    pub mount: Option<&'static Mount>,
    pub first_server_write: Option<ServerWrite>,
    /// How many bytes at its start count as allocated, although the host may have holes there.
    pub reserved_bytes: u64,
}

/// All files that a node has looked at or changed.
pub struct Inodes {
    pub node: NodeName,
    incarnation: u64,
    pub mounts: Mounts,
    records: BTreeMap<HostInode, Record>,
    /// How many files have got their number from each name, by the hash of that.
    namesakes: BTreeMap<u64, u64>,
    pub(super) last_created: u64,
    journal: Option<Journal>,
    /// What has changed in this step.
    changed: BTreeSet<HostInode>,
    has_read_journal: bool,
}

impl Inodes {
    /// Each node, in each of its incarnations, has a range of its own for the files that it creates.
    pub fn new(node: NodeName, incarnation: u64) -> Self {
        let range = (node.kind as u64 * 1_000 + u64::from(node.number % 1_000)) * 1_024 + incarnation % 1_024;
        Self {
            node,
            incarnation,
            mounts: Mounts::of_this_process(),
            records: BTreeMap::new(),
            namesakes: BTreeMap::new(),
            last_created: (range + 1) << 29,
            journal: None,
            changed: BTreeSet::new(),
            has_read_journal: false,
        }
    }

    /// Shares file times with the other nodes, unless the journal is out of reach, as in a sandbox.
    pub fn open_journal(&mut self, path: &Path) {
        self.journal = Journal::open(path);
    }

    /// Returns the virtual number of a file. At first sight it is derived from `name`, so that it does not
    /// depend on which other files the host has.
    pub fn number(&mut self, key: HostInode, name: impl FnOnce() -> String) -> u64 {
        if let Some(number) = self.record(key).number {
            return number;
        }
        let name = name();
        let first = number_of_name(&name);
        let namesakes = self.namesakes.entry(first).and_modify(|count| *count += 1).or_default();
        let number = first + *namesakes;
        let record = self.record(key);
        record.needs_real_date = name.rsplit_once('.').is_some_and(|(_, end)| EXTENSIONS_WITH_REAL_DATE.contains(&end));
        *record.number.insert(number)
    }

    /// Returns the inode number of a socket. Socket tables have room for 32 bits.
    pub fn number_of_socket(&mut self, key: HostInode) -> u64 {
        self.number(key, || "socket".to_owned()) & u64::from(u32::MAX >> 1)
    }

    pub fn known_number(&mut self, key: HostInode) -> Option<u64> {
        Some(self.record(key)).filter(|record| !record.is_deleted)?.number
    }

    /// Returns whether a node has created a file in this run.
    pub fn was_created(&self, key: HostInode) -> bool {
        self.records.get(&key).is_some_and(|record| record.number.is_some_and(|number| number < FIRST_NAMED_NUMBER))
    }

    /// Returns whether a node has created or changed a file in this run.
    pub fn was_changed(&mut self, key: HostInode) -> bool {
        self.record(key).times.is_some()
    }

    pub fn first_server_write(&mut self, key: HostInode) -> Option<ServerWrite> {
        let record = self.record(key);
        if record.is_deleted { None } else { record.first_server_write }
    }

    pub fn note_server_write(&mut self, key: HostInode, host_birth: u64) {
        if self.record(key).first_server_write.is_none_or(|write| write.host_birth != host_birth) {
            self.changed_record(key).first_server_write =
                Some(ServerWrite { incarnation: self.incarnation, host_birth });
        }
    }

    pub fn forget_server_write(&mut self, key: HostInode) {
        self.changed_record(key).first_server_write = None;
    }

    /// Drops what is known about a deleted file whose inode now belongs to `file`.
    pub fn forget_predecessor(&mut self, file: &Metadata) {
        let record = self.record(HostInode::of(file));
        if record.is_deleted && file.nlink() > 0 {
            *record = Record::default();
        }
    }

    /// Drops what is known about the inode of a file that the master has just created.
    pub fn forget(&mut self, file: &Metadata) {
        *self.record(HostInode::of(file)) = Record::default();
    }

    pub fn mount_of(&self, key: HostInode) -> &'static Mount {
        self.records.get(&key).and_then(|record| record.mount).unwrap_or_else(|| self.mounts.of_device(key.device))
    }

    pub fn assign_to_mount(&mut self, file: &Metadata, mount: &'static Mount) {
        self.forget_predecessor(file);
        self.record(HostInode::of(file)).mount = Some(mount);
    }

    /// Notes the new top directory of an emulated mount.
    pub fn note_mount_point(&mut self, directory: &Metadata, mount: &'static Mount) {
        self.forget(directory);
        self.assign_to_mount(directory, mount);
    }

    /// Notes in which directory a file was created.
    pub fn inherit_mount(&mut self, file: &Metadata, directory: Option<&Metadata>) {
        let mount = directory.and_then(|directory| self.record(HostInode::of(directory)).mount);
        self.record(HostInode::of(file)).mount = mount;
    }

    /// Tells the other nodes what has changed in this step.
    pub fn end_step(&mut self) {
        self.has_read_journal = false;
        if self.changed.is_empty() {
            return;
        }
        let mut changed = std::mem::take(&mut self.changed);
        changed.retain(|key| self.mount_of(*key).is_persistent());
        let Some(journal) = &mut self.journal else { return };
        journal.append(changed.into_iter().filter_map(|key| {
            let Record { number, times, is_deleted, first_server_write, reserved_bytes, .. } = self.records[&key];
            let FileTimes { access, modify, change, birth } = times?;
            let number = number.filter(|number| *number < FIRST_NAMED_NUMBER).unwrap_or(0);
            let times = [access, modify, change, birth];
            Some(JournalEntry {
                device: key.device,
                inode: key.inode,
                number,
                is_deleted: is_deleted.into(),
                times,
                author: author_id(self.node),
                first_server_write: first_server_write.map_or(0, |write| write.incarnation + 1),
                host_birth: first_server_write.map_or(0, |write| write.host_birth),
                reserved_bytes,
            })
        }));
    }

    pub(super) fn record(&mut self, key: HostInode) -> &mut Record {
        if !std::mem::replace(&mut self.has_read_journal, true) {
            for entry in self.journal.as_mut().map(Journal::read_new).unwrap_or_default() {
                let record = self.records.entry(HostInode { device: entry.device, inode: entry.inode }).or_default();
                let [access, modify, change, birth] = entry.times;
                record.times = Some(FileTimes { access, modify, change, birth });
                if record.is_deleted && entry.is_deleted == 0 {
                    record.mount = None;
                }
                let is_new_file = entry.number != 0 && record.number != Some(entry.number);
                if entry.author == author_id(self.node) {
                    let write = |incarnation| ServerWrite { incarnation, host_birth: entry.host_birth };
                    record.first_server_write = entry.first_server_write.checked_sub(1).map(write);
                } else if is_new_file {
                    record.first_server_write = None;
                }
                record.is_deleted = entry.is_deleted != 0;
                record.reserved_bytes = entry.reserved_bytes;
                let named = record.number.filter(|number| *number >= FIRST_NAMED_NUMBER);
                record.number = (entry.number != 0).then_some(entry.number).or(named);
            }
        }
        self.records.entry(key).or_default()
    }

    pub(super) fn changed_record(&mut self, key: HostInode) -> &mut Record {
        self.changed.insert(key);
        self.record(key)
    }

    /// Returns the inode number that a node sees for a file of the host. `name` is its last component.
    pub fn number_of(&mut self, file: &Metadata, name: impl FnOnce() -> String) -> u64 {
        self.forget_predecessor(file);
        let key = HostInode::of(file);
        match file.file_type() {
            // The kernel renumbers these whenever it drops them from its cache.
            _ if *self.mounts.of_device(file.dev()) == PROC => number_of_name(&name()),
            kind if kind.is_socket() => self.number_of_socket(key),
            kind if kind.is_fifo() => self.number(key, || "pipe".to_owned()),
            _ if file.mode() & libc::S_IFMT == 0 => self.number(key, String::new),
            _ => self.number(key, name),
        }
    }
}

/// Returns the inode number of the first file with a name, or of a virtual file with this path.
pub fn number_of_name(name: &str) -> u64 {
    FIRST_NAMED_NUMBER + Draw::of(0).named(name).below(FIRST_NAMED_NUMBER)
}

fn author_id(node: NodeName) -> u64 {
    ((node.kind as u64) << u32::BITS) | u64::from(node.number)
}
