//! The journal in which supervisors describe files outside the nodes' own directories, and what programs do to them.
//!
//! A record is a line of JSON, followed by the content of the file if that was saved.

use std::fs::{self, File, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use splitbrain_container::{EmulatedMounts, RawPath};

/// The name of the journal in the directory of all nodes.
const JOURNAL: &str = "changed-files";
/// The entries in the directory of a node that each attempt at a run creates again. They need no journal.
pub const NODE_ENTRIES: [&str; 5] = ["data", "files", "commands", "log", EmulatedMounts::DIRECTORY];

/// An entry of the journal. Its path is in the node's mount namespace, and has no symbolic links.
#[derive(Debug, Serialize, Deserialize)]
pub enum JournalRecord {
    Initial(InitialFile),
    Change(Transition),
}

/// What was at a path before a node first tried to change it.
#[derive(Debug, Serialize, Deserialize)]
pub struct InitialFile {
    pub path: RawPath,
    /// The device and inode of its directory.
    pub directory: (u64, u64),
    /// `None` if nothing was there.
    pub version: Option<FileVersion>,
    /// Its content, if that was saved.
    #[serde(skip)]
    pub content: Option<Vec<u8>>,
}

/// What was at a path just before and just after one or more consecutive syscalls of a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct Transition {
    pub path: RawPath,
    pub before: Option<FileVersion>,
    pub after: Option<FileVersion>,
}

/// What shows that a file has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileVersion {
    inode: u64,
    /// Its type and permissions.
    pub mode: u32,
    /// Its length and modification time. A directory has none, because its entries are described on their own.
    pub written: Option<(u64, SystemTime)>,
    /// The time of the last change to the inode, which no program can set. A directory has its birth time instead.
    stamp: Option<(i64, i64)>,
}

impl FileVersion {
    /// Returns the version of the entry at a path, or `None` if there is none.
    pub fn at(path: &Path) -> Option<Self> {
        path.symlink_metadata().ok().as_ref().map(Self::of)
    }

    pub fn of(file: &Metadata) -> Self {
        if file.is_dir() {
            let born = file.created().ok().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
            let stamp = born.map(|born| (born.as_secs().cast_signed(), born.subsec_nanos().into()));
            return Self { inode: file.ino(), mode: file.mode(), written: None, stamp };
        }
        // An earlier time cannot be serialized.
        let written = file.modified().ok().map(|time| (file.len(), time.max(SystemTime::UNIX_EPOCH)));
        Self { inode: file.ino(), mode: file.mode(), written, stamp: Some((file.ctime(), file.ctime_nsec())) }
    }

    /// Returns whether two versions have the same content and permissions. Adding or removing a link changes neither.
    pub fn are_equivalent(one: Option<Self>, other: Option<Self>) -> bool {
        let without_stamp = |version| Self { stamp: None, ..version };
        one.map(without_stamp) == other.map(without_stamp)
    }
}

impl JournalRecord {
    /// Appends records with one `write`, because several nodes may work at the same time.
    pub fn append_all(records: &[Self], nodes: &Path) -> io::Result<()> {
        let mut bytes = Vec::new();
        for record in records {
            let content = match record {
                Self::Initial(file) => file.content.as_deref(),
                Self::Change(_) => None,
            };
            serde_json::to_writer(&mut bytes, &(record, content.map(<[u8]>::len)))?;
            bytes.push(b'\n');
            bytes.extend_from_slice(content.unwrap_or_default());
        }
        File::options().append(true).create(true).mode(0o600).open(nodes.join(JOURNAL))?.write_all(&bytes)
    }

    /// Returns all records, oldest first.
    pub fn read_all(nodes: &Path) -> io::Result<Vec<Self>> {
        let bytes = match fs::read(nodes.join(JOURNAL)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            bytes => bytes?,
        };
        let mut records = Vec::new();
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            let end = rest.iter().position(|byte| *byte == b'\n').ok_or(io::ErrorKind::UnexpectedEof)?;
            let (mut record, length): (Self, Option<usize>) = serde_json::from_slice(&rest[..end])?;
            rest = &rest[end + 1..];
            if let (Self::Initial(file), Some(length)) = (&mut record, length) {
                file.content = Some(rest.split_off(..length).ok_or(io::ErrorKind::UnexpectedEof)?.to_vec());
            }
            records.push(record);
        }
        Ok(records)
    }
}

/// Removes the journal from the directory of all nodes.
pub fn remove_journal(nodes: &Path) {
    // Most runs have none.
    let _ = fs::remove_file(nodes.join(JOURNAL));
}

/// Returns whether a path is at or below one of the [`NODE_ENTRIES`].
pub fn is_node_entry(path: &Path, nodes: &Path) -> bool {
    let entry = path.strip_prefix(nodes).ok().and_then(|inside| inside.iter().nth(1));
    entry.is_some_and(|entry| NODE_ENTRIES.iter().any(|name| entry == *name))
}
