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

mod copy;
mod directory;
mod error;
pub mod frame;
mod medium;
mod owner;
mod reader;
mod synced;

pub use copy::{CopyProblem, LogCopy};
pub use directory::{FolderError, LockedFolder, sync_folder};
pub(super) use error::REPAIR;
pub use error::{LogError, LogProblem};
pub use medium::{LogFile, Medium, MemoryFolder, MemoryMedium, Preamble};
pub use owner::LogOwner;
pub use reader::{Corrupt, FrameEnd, LogReader, Recovered, recover_frames};
pub use synced::SyncedLogFile;

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use splitbrain_core::wire::disk::{DiskOutput, DiskSpace, FileName};

use crate::node::log::frame::FrameHeader;
use crate::node::log::medium::SharedMedium;
use crate::node::log::owner::{FORMAT, FirstRecord};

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
    owner_record: Option<Vec<u8>>,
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
        let mut recovery = LogRecovery::begin(medium, place, owner)?;
        let mut records = Vec::new();
        while let Some(more) = recovery.next_frame()? {
            records.extend(more);
        }
        let (log, cut) = recovery.finish()?;
        Ok(OpenedLog { log, records, cut })
    }

    /// Marks a new, empty log as the output of one run of `server restore`.
    pub fn mark_as_restored(&mut self, owner: LogOwner, restore_id: u64) {
        debug_assert!(self.owner_record.is_some(), "the first frame is written already");
        let first = FirstRecord { owner, restore_id: Some(restore_id) };
        self.owner_record = Some(serde_json::to_vec(&first).expect("an owner is representable in JSON"));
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
        if let Some(owner) = self.owner_record.take() {
            self.records.insert(0, owner);
        }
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
        let reader = contents.reader();
        let owner = owner.clone();
        let mut recovery = Self { contents, owner, reader, end: FrameEnd::default(), has_records: false };
        // Reading the first frame checks the owner.
        let first_frame = recovery.next_frame()?;
        recovery.has_records = first_frame.is_some_and(|records| !records.is_empty());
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
        let frame = self.reader.next_frame(&mut self.end).map_err(|source| self.contents.unreadable(source))?;
        let Some(mut records) = frame else { return Ok(None) };
        if self.end.frames() == 1 {
            // A first frame without records has no owner, and fails the check.
            let first = if records.is_empty() { Vec::new() } else { records.remove(0) };
            check_owner(&first, &self.owner).map_err(|problem| self.contents.error(problem))?;
        }
        Ok(Some(records))
    }

    /// Cuts off a torn write after the last good frame, which must have been read. Returns the log, and that change.
    ///
    /// # Errors
    /// What follows the last good frame is not a torn write, or the file cannot be read or truncated.
    pub fn finish(mut self) -> Result<(Log, Option<DiskOutput>), LogError> {
        let cut = self.cut_torn_write().map_err(|problem| self.contents.error(problem))?;
        let Self { contents: LogContents { medium, place }, owner, end, .. } = self;
        // The owner is written with the first records, so that opening a log changes nothing.
        let owner_record = if end.frames() == 0 {
            Some(serde_json::to_vec(&owner).expect("an owner is representable in JSON"))
        } else {
            None
        };
        let log =
            Log { medium, place, space: DiskSpace::Space, end, records: Vec::new(), owner_record, frame: Vec::new() };
        Ok((log, cut))
    }

    /// Truncates the file after the last good frame, but only if a torn write explains what follows that frame.
    fn cut_torn_write(&mut self) -> Result<Option<DiskOutput>, LogProblem> {
        let reader = &mut self.reader;
        let length = self.end.offset;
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
        let has_trailing_bytes = reader.reaches(length + 1).map_err(LogProblem::Unreadable)?;
        if !has_trailing_bytes {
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
