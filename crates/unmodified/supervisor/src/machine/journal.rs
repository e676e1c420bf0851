//! The file through which the supervisors of a run share file times, and keep them across restarts.
//!
//! Each supervisor appends its changes at the end of a step, and reads those of the others when it
//! first needs a file time in a step. Only one node is in a step at a time.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use crate::abi::{Plain as _, encode_all, plain_structs};

/// How many entries are read with one syscall.
const ENTRIES_PER_READ: usize = 32;

plain_structs! {
    /// The state of an inode after a step.
    pub struct JournalEntry {
        pub device: u64,
        pub inode: u64,
        /// Its virtual number if a node has created it, and otherwise 0.
        pub number: u64,
        pub is_deleted: u64,
        /// Access, modification, change and birth.
        pub times: [i64; 4],
        /// Identifies the node that has appended the entry.
        pub author: u64,
        /// One more than the incarnation in which the author's server first wrote the file, or 0 if it has not.
        pub first_server_write: u64,
        /// The real birth time of the file that it wrote.
        pub host_birth: u64,
        /// How many bytes at its start count as allocated.
        pub reserved_bytes: u64,
    }
}

/// An open journal.
pub struct Journal {
    file: File,
    /// How many bytes have been read.
    offset: u64,
}

impl Journal {
    /// Returns `None` if the file is out of reach, as in the sandbox of `master grade`.
    pub fn open(path: &Path) -> Option<Self> {
        File::options().read(true).append(true).open(path).ok().map(|file| Self { file, offset: 0 })
    }

    /// Returns the entries that have been appended since the last call.
    pub fn read_new(&mut self) -> Vec<JournalEntry> {
        let (mut entries, mut bytes) = (Vec::new(), [0; ENTRIES_PER_READ * size_of::<JournalEntry>()]);
        loop {
            let length = self.file.read_at(&mut bytes, self.offset).unwrap_or(0);
            let new = bytes[..length].chunks_exact(size_of::<JournalEntry>());
            self.offset += (new.len() * size_of::<JournalEntry>()) as u64;
            entries.extend(new.map(JournalEntry::decode));
            if length < bytes.len() {
                return entries;
            }
        }
    }

    pub fn append(&mut self, entries: impl Iterator<Item = JournalEntry>) {
        let bytes = encode_all(&entries.collect::<Vec<_>>());
        // If the disk is full, the master reports that. The other nodes then see the host's file times.
        let _ = self.file.write_all(&bytes);
    }
}
