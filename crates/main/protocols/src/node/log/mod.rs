//! The log of a node: the records that its machine keeps, in one file. Each step with records appends one
//! [frame](frame).
//!
//! The first record of the first frame names the protocol, the cluster and the node. A log that belongs to another node
//! is refused, and not changed.
//!
//! In virtual time the master decides what a loss of power destroys, and then truncates the file. So a sync is only
//! reported there. In real time the node syncs the file itself ([`Log::sync`]).
//!
//! Deliberately missing: compaction, because chains keep all their blocks. A [checkpoint](super::checkpoint) saves
//! reading them.

mod folder;
pub mod frame;
mod medium;
mod reader;
mod synced;

pub use folder::{FolderError, LockedFolder, sync_folder};
pub use medium::{LogFile, Medium, MemoryFolder, MemoryMedium, Preamble};
pub use reader::{Corrupt, FrameEnd, LogReader, Recovered, recover_frames};
pub use synced::SyncedLogFile;

use std::cell::RefCell;
use std::rc::Rc;
use std::{fmt, io};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;
use splitbrain_core::wire::disk::{DiskOutput, DiskSpace, FileName};

use crate::node::log::frame::FrameHeader;
use crate::node::log::medium::SharedMedium;

/// The version of the log's format. Logs of other versions are refused.
const FORMAT: u32 = 1;

/// The remedy for a damaged log. A server with an older log would vote as if it had never acknowledged the later writes.
pub(super) const REPAIR: &str = "copy the damaged bytes from a backup (not the whole file, which lacks later writes), or use an empty data directory";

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
    #[error("{0}. Nothing was changed; {REPAIR}")]
    Corrupt(Corrupt),
    /// The end of the log is missing or damaged, although it was synced.
    #[error(
        "the log was synced up to offset {synced}, but is intact only up to offset {whole}: its end has been truncated \
         or damaged. Nothing was changed; {REPAIR}"
    )]
    CutShort {
        /// The end of the synced part, as an offset in the file.
        synced: u64,
        /// The end of the last good frame, as an offset in the file.
        whole: u64,
    },
    /// The log is shorter than it was at its last checkpoint.
    #[error(
        "the log ends before offset {synced}, up to which it was synced according to the file `checkpoint`, so it may \
         lack acknowledged writes. Nothing was changed; put the complete log back, or use an empty data directory"
    )]
    BehindCheckpoint {
        /// The end of the checkpoint's last frame, as an offset in the file.
        synced: u64,
    },
    /// Blocks before the checkpoint cannot be read back.
    #[error(
        "{} damaged: {why}. No damaged block was printed or sent; {REPAIR}",
        if first == last { format!("block {first} is") } else { format!("blocks {first} to {last} are") }
    )]
    DamagedBlocks {
        /// The height of the first block that cannot be read.
        first: u64,
        /// The height of the last one.
        last: u64,
        /// What is wrong with them.
        why: String,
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
    medium: SharedMedium,
    /// The name of the log in errors.
    pub(super) place: String,
    /// While the disk is full, appends fail.
    pub(super) space: DiskSpace,
    /// The end of the last frame.
    end: FrameEnd,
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
        let (mut recovery, mut records) = (LogRecovery::begin(medium, place, owner)?, Vec::new());
        while let Some(more) = recovery.next_frame()? {
            records.extend(more);
        }
        let (log, cut) = recovery.finish()?;
        Ok(OpenedLog { log, records, cut })
    }

    /// Returns the end of the last frame.
    #[must_use]
    pub fn end(&self) -> FrameEnd {
        self.end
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
        frame::write(self.end.frames(), &self.records, &mut self.frame);
        let result = match self.space {
            DiskSpace::Space => self.medium.borrow_mut().append(&self.frame),
            DiskSpace::Full => Err(io::Error::from(io::ErrorKind::StorageFull)),
        };
        result.map_err(|source| self.failed("append to", source))?;
        self.records.clear();
        self.end.advance(FrameHeader::read(&self.frame).expect("it was just written"));
        Ok(Some(DiskOutput::Append { file: FileName::log(), length: self.end.offset }))
    }

    /// Syncs the file to the disk. Only nodes in real time do this themselves.
    ///
    /// # Errors
    /// The disk failed. The node must stop, because it is unknown what is on the disk.
    pub fn sync(&mut self) -> Result<(), LogError> {
        self.medium.borrow_mut().sync().map_err(|source| self.failed("sync", source))
    }

    fn failed(&self, attempt: &'static str, source: io::Error) -> LogError {
        LogError { place: self.place.clone(), problem: LogProblem::Unwritable { attempt, source } }
    }
}

/// The file of a log, from which any frame can be read while the log grows.
#[derive(Clone)]
pub struct LogContents {
    medium: SharedMedium,
    /// The name of the log in errors.
    pub place: String,
}

impl LogContents {
    /// Returns a reader of the frames that are in the file now.
    #[must_use]
    pub fn reader(&self) -> LogReader {
        LogReader::new(Rc::clone(&self.medium))
    }

    /// Converts an offset in the log to one in its file.
    #[must_use]
    pub fn offset_in_file(&self, offset: u64) -> u64 {
        self.medium.borrow().preamble().length + offset
    }

    /// Returns the error for a problem of this log.
    #[must_use]
    pub fn error(&self, problem: LogProblem) -> LogError {
        LogError { place: self.place.clone(), problem }
    }

    fn unreadable(&self, source: io::Error) -> LogError {
        self.error(LogProblem::Unreadable(source))
    }
}

/// A log that is being opened. Its records are read frame by frame, and only [`finish`](Self::finish) changes the file.
pub struct LogRecovery {
    /// The file.
    pub contents: LogContents,
    /// The node that opens the log.
    pub owner: LogOwner,
    reader: LogReader,
    /// The end of the frames that were read or skipped.
    end: FrameEnd,
    has_records: bool,
}

impl LogRecovery {
    /// Checks the owner of a log, which errors call `place`.
    ///
    /// # Errors
    /// The log belongs to another node, or cannot be read.
    pub fn begin(medium: Box<dyn Medium>, place: String, owner: &LogOwner) -> Result<Self, LogError> {
        let contents = LogContents { medium: Rc::new(RefCell::new(medium)), place };
        let (reader, owner) = (contents.reader(), owner.clone());
        let mut recovery = Self { contents, owner, reader, end: FrameEnd::default(), has_records: false };
        recovery.has_records = recovery.next_frame()?.is_some_and(|records| !records.is_empty());
        recovery.rewind();
        Ok(recovery)
    }

    /// Returns whether the log has records of its machine.
    #[must_use]
    pub fn has_records(&self) -> bool {
        self.has_records
    }

    /// Returns the end of the frames that were read or skipped.
    #[must_use]
    pub fn end(&self) -> FrameEnd {
        self.end
    }

    /// Returns to the first frame.
    pub fn rewind(&mut self) {
        self.end = FrameEnd::default();
    }

    /// Skips the frames up to `end`, which this node has synced. Returns false, and skips nothing, if the log has another
    /// frame there.
    ///
    /// # Errors
    /// The log is shorter, or cannot be read.
    pub fn skip_to(&mut self, end: FrameEnd) -> Result<bool, LogError> {
        let unreadable = |source| self.contents.unreadable(source);
        if !self.reader.reaches(end.offset).map_err(unreadable)? {
            let synced = self.contents.offset_in_file(end.offset);
            return Err(self.contents.error(LogProblem::BehindCheckpoint { synced }));
        }
        let has_frame = self.reader.has(end).map_err(unreadable)?;
        if has_frame {
            self.end = end;
        }
        Ok(has_frame)
    }

    /// Returns the records of the next frame, without the one that names the owner, or `None` after the last good frame.
    ///
    /// # Errors
    /// The log belongs to another node, or cannot be read.
    pub fn next_frame(&mut self) -> Result<Option<Vec<Vec<u8>>>, LogError> {
        let mut records = self.reader.next_frame(&mut self.end).map_err(|source| self.contents.unreadable(source))?;
        if let Some(records) = &mut records
            && self.end.frames() == 1
        {
            let first = if records.is_empty() { Vec::new() } else { records.remove(0) };
            check_owner(&first, &self.owner).map_err(|problem| self.contents.error(problem))?;
        }
        Ok(records)
    }

    /// Cuts off a torn write after the last good frame, which must have been read. Returns the log, and that change.
    ///
    /// # Errors
    /// What follows the last good frame is not a torn write, or the file cannot be read or truncated.
    pub fn finish(mut self) -> Result<(Log, Option<DiskOutput>), LogError> {
        let cut = self.cut_torn_write().map_err(|problem| self.contents.error(problem))?;
        let Self { contents: LogContents { medium, place }, owner, end, .. } = self;
        // The owner is written with the first records, so that opening a log changes nothing.
        let founding =
            (end.frames() == 0).then(|| serde_json::to_vec(&owner).expect("an owner is representable in JSON"));
        Ok((Log { medium, place, space: DiskSpace::Space, end, records: Vec::new(), founding, frame: Vec::new() }, cut))
    }

    fn cut_torn_write(&mut self) -> Result<Option<DiskOutput>, LogProblem> {
        let (reader, length) = (&mut self.reader, self.end.offset);
        let Preamble { length: preamble, synced } = self.contents.medium.borrow().preamble();
        if let Some(Corrupt { offset, good }) = reader.find_corruption(self.end).map_err(LogProblem::Unreadable)? {
            return Err(LogProblem::Corrupt(Corrupt { offset: preamble + offset, good: preamble + good }));
        }
        // Without this check, the file of a user would count as a torn write, and would be cut off.
        if length == 0 && !reader.may_be_torn().map_err(LogProblem::Unreadable)? {
            return Err(LogProblem::Unknown);
        }
        // A torn write was not synced yet. If a part is missing that was synced, the file was damaged afterwards.
        if length < synced {
            return Err(LogProblem::CutShort { synced: preamble + synced, whole: preamble + length });
        }
        if !reader.reaches(length + 1).map_err(LogProblem::Unreadable)? {
            return Ok(None);
        }
        let truncated = self.contents.medium.borrow_mut().truncate(length);
        truncated.map_err(|source| LogProblem::Unwritable { attempt: "remove a torn write from", source })?;
        Ok(Some(DiskOutput::Truncate { file: FileName::log(), length }))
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
