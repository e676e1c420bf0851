//! The log of a node: the records that its machine keeps, in one file. Each step with records appends one
//! [frame](frame).
//!
//! The first record of the first frame names the protocol, the cluster and the node. A log that belongs to another node
//! is refused, and not changed.
//!
//! In virtual time the master decides what a loss of power destroys, and then truncates the file. So a sync is only
//! reported there. In real time the node syncs the file itself ([`Log::sync`]).
//!
//! Deliberately missing: compaction, because chains keep all their blocks.

mod folder;
pub mod frame;
mod medium;
mod synced;

pub use folder::{FolderError, LockedFolder, sync_folder};
pub use medium::{LogFile, Medium, MemoryFolder, MemoryMedium, Preamble};
pub use synced::SyncedLogFile;

use std::{fmt, io};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;
use splitbrain_core::wire::disk::{DiskOutput, DiskSpace, FileName};

/// The version of the log's format. Logs of other versions are refused.
const FORMAT: u32 = 1;

/// The owner of a log. It is the first record of the log, as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogOwner {
    /// The version of the log's format.
    format: u32,
    /// The protocol that the node runs.
    pub protocol: String,
    /// The cluster of the node.
    pub cluster: String,
    /// The name of the node.
    pub node: NodeName,
}

impl LogOwner {
    /// Returns the owner of a log in the current format.
    #[must_use]
    pub fn new(protocol: &str, cluster: &str, node: NodeName) -> Self {
        Self { format: FORMAT, protocol: protocol.to_owned(), cluster: cluster.to_owned(), node }
    }
}

/// Writes for instance `server 1 of the cluster "main", which runs gossip`.
impl fmt::Display for LogOwner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, cluster, node, format: _ } = self;
        write!(formatter, "{} of the cluster {cluster:?}, which runs {protocol}", node.in_words())
    }
}

/// Why a log cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct LogError {
    /// The name of the log file.
    pub place: String,
    /// The reason.
    pub problem: LogProblem,
}

/// The reasons for which a log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LogProblem {
    /// The file cannot be read.
    #[error("could not read it: {0}")]
    Unreadable(io::Error),
    /// The file cannot be written.
    #[error("could not {attempt} it: {source}; nothing that was acknowledged is lost")]
    Unwritable {
        /// The operation that failed.
        attempt: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A frame before the end of the log is corrupt.
    #[error("{0}. Nothing was changed; restore the file from a backup, or use an empty data directory")]
    Corrupt(frame::Corrupt),
    /// The end of the log is missing or damaged, although it was synced.
    #[error(
        "the log was synced up to offset {synced}, but is intact only up to offset {whole}: its end has been truncated \
         or damaged. Nothing was changed; restore the file from a backup, or use an empty data directory"
    )]
    CutShort {
        /// The end of the synced part, as an offset in the file.
        synced: u64,
        /// The end of the last good frame, as an offset in the file.
        whole: u64,
    },
    /// The log belongs to another node.
    #[error(
        "this log belongs to {found}, but this is {expected}. Nothing was changed; each server needs its own data \
         directory"
    )]
    Foreign {
        /// The owner of the log.
        found: Box<LogOwner>,
        /// The node that tried to open the log.
        expected: Box<LogOwner>,
    },
    /// The file is not a log, or is a log of another version.
    #[error(
        "not a splitbrain log of format version {FORMAT}. Nothing was changed; each server needs its own data directory"
    )]
    Unknown,
}

/// An open log.
pub struct Log {
    medium: Box<dyn Medium>,
    /// The name of the log in errors.
    pub(super) place: String,
    /// While the disk is full, appends fail.
    pub(super) space: DiskSpace,
    /// The sequence number of the next frame.
    frames: u64,
    /// The length of the log, in bytes.
    length: u64,
    /// The records of the next frame.
    records: Vec<Vec<u8>>,
    /// The record that names the owner, until the first frame is written.
    founding: Option<Vec<u8>>,
    /// The buffer in which frames are encoded.
    frame: Vec<u8>,
}

/// A log that was opened, with its contents.
pub struct OpenedLog {
    /// The log.
    pub log: Log,
    /// The records in the log, without the one that names the owner.
    pub records: Vec<Vec<u8>>,
    /// The change to the file, if a torn write was cut off at its end.
    pub cut: Option<DiskOutput>,
}

impl Log {
    /// Opens a log, which errors call `place`. An empty one becomes the log of the node that opens it.
    ///
    /// # Errors
    /// The log is corrupt, belongs to another node, or cannot be read.
    pub fn open(medium: Box<dyn Medium>, place: String, owner: &LogOwner) -> Result<OpenedLog, LogError> {
        let (space, records, frame) = (DiskSpace::Space, Vec::new(), Vec::new());
        let mut log = Self { medium, place, space, frames: 0, length: 0, records, founding: None, frame };
        match log.recover(owner) {
            Ok((records, cut)) => Ok(OpenedLog { log, records, cut }),
            Err(problem) => Err(LogError { place: log.place, problem }),
        }
    }

    /// Reads the records, and cuts off a torn write at the end of the file.
    fn recover(&mut self, owner: &LogOwner) -> Result<(Vec<Vec<u8>>, Option<DiskOutput>), LogProblem> {
        let bytes = self.medium.read().map_err(LogProblem::Unreadable)?;
        let Preamble { length: preamble, synced } = self.medium.preamble();
        let corrupt = |corrupt: frame::Corrupt| LogProblem::Corrupt(corrupt.behind(preamble));
        let frame::Recovered { mut records, frames, length } = frame::recover(&bytes).map_err(corrupt)?;
        // Without this check, the file of a user would count as a torn write, and would be cut off.
        if frames == 0 && !frame::may_be_torn(&bytes) {
            return Err(LogProblem::Unknown);
        }
        (self.frames, self.length) = (frames, length as u64);
        // The owner is written with the first records, so that opening a log changes nothing.
        if records.is_empty() {
            self.founding = Some(serde_json::to_vec(owner).expect("an owner is representable in JSON"));
        } else {
            check_owner(&records.remove(0), owner)?;
        }
        // A torn write was not synced yet. If a part is missing that was synced, the file was damaged afterwards.
        if self.length < synced {
            return Err(LogProblem::CutShort { synced: preamble + synced, whole: preamble + self.length });
        }
        if length == bytes.len() {
            return Ok((records, None));
        }
        let attempt = "remove a torn write from";
        self.medium.truncate(self.length).map_err(|source| LogProblem::Unwritable { attempt, source })?;
        Ok((records, Some(DiskOutput::Truncate { file: FileName::log(), length: self.length })))
    }

    /// Adds a record to the next frame.
    pub fn add(&mut self, record: Vec<u8>) {
        self.records.push(record);
    }

    /// Writes the next frame, if it has records. Returns the change to the file.
    ///
    /// # Errors
    /// The disk is full, or the file cannot be written. The records stay in the next frame.
    pub fn append(&mut self) -> Result<Option<DiskOutput>, LogError> {
        if self.records.is_empty() {
            return Ok(None);
        }
        // The owner is the first record of the first frame.
        self.records.splice(0..0, self.founding.take());
        self.frame.clear();
        frame::write(self.frames, &self.records, &mut self.frame);
        let result = match self.space {
            DiskSpace::Space => self.medium.append(&self.frame),
            DiskSpace::Full => Err(io::Error::from(io::ErrorKind::StorageFull)),
        };
        result.map_err(|source| self.failed("append to", source))?;
        self.records.clear();
        self.frames += 1;
        self.length += self.frame.len() as u64;
        Ok(Some(DiskOutput::Append { file: FileName::log(), length: self.length }))
    }

    /// Syncs the file to the disk. Only nodes in real time do this themselves.
    ///
    /// # Errors
    /// The disk failed. The node must stop, because it is unknown what is on the disk.
    pub fn sync(&mut self) -> Result<(), LogError> {
        self.medium.sync().map_err(|source| self.failed("sync", source))
    }

    fn failed(&self, attempt: &'static str, source: io::Error) -> LogError {
        LogError { place: self.place.clone(), problem: LogProblem::Unwritable { attempt, source } }
    }
}

/// Checks that the first record of a log names the expected owner.
fn check_owner(first_record: &[u8], expected: &LogOwner) -> Result<(), LogProblem> {
    match serde_json::from_slice::<LogOwner>(first_record) {
        Ok(found) if found == *expected => Ok(()),
        Ok(found) if found.format == FORMAT => {
            Err(LogProblem::Foreign { found: Box::new(found), expected: Box::new(expected.clone()) })
        }
        Ok(_) | Err(_) => Err(LogProblem::Unknown),
    }
}

#[cfg(test)]
mod tests;
