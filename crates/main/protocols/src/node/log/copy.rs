//! Reads a log without changing or locking it. It may have been copied while its server was writing.

use std::cell::RefCell;
use std::fs::File;
use std::io;
use std::rc::Rc;

use crate::node::log::medium::read_range;
use crate::node::log::owner::{FORMAT, FirstRecord};
use crate::node::log::synced::{PREAMBLE_BYTES, read_preamble};
use crate::node::log::{FrameEnd, LogOwner, LogReader, Medium, Preamble};

/// Why a copy of a log cannot be read to its end.
#[derive(Debug, thiserror::Error)]
pub enum CopyProblem {
    /// The file cannot be read.
    #[error("could not read it: {0}")]
    Unreadable(#[from] io::Error),
    /// It does not begin like a log.
    #[error("it is not the log of a splitbrain server, or its beginning is damaged; leave it out")]
    Unknown,
    /// Something that was synced is missing.
    #[error("it is damaged or truncated at offset {0}")]
    Damaged(u64),
    /// The synced length is unknown.
    #[error("its header is damaged, so its end may be missing")]
    DamagedHeader,
    /// A frame is intact, but a record in it is wrong.
    #[error("it has an invalid record: {0}")]
    InvalidRecord(String),
}

/// A log that is read from its beginning.
pub struct LogCopy {
    /// The server that has written it.
    pub owner: LogOwner,
    /// Identifies the run of `server restore` that has created it.
    pub restore_id: Option<u64>,
    reader: LogReader,
    preamble: Preamble,
    end: FrameEnd,
}

impl LogCopy {
    /// Reads whose log a file is.
    ///
    /// # Errors
    /// It is no log, or cannot be read.
    pub fn open(file: File) -> Result<Self, CopyProblem> {
        match Self::after(read_preamble(&file)?, file.try_clone()?) {
            // The frames may be intact behind a damaged preamble. Whether they are complete is then unknown.
            Err(CopyProblem::Unknown) => Self::after(Preamble { length: PREAMBLE_BYTES, synced: u64::MAX }, file),
            result => result,
        }
    }

    fn after(preamble: Preamble, file: File) -> Result<Self, CopyProblem> {
        let mut reader = LogReader::new(Rc::new(RefCell::new(Box::new(ReadOnlyFile { file, preamble }))));
        let records = reader.next_frame(&mut FrameEnd::default())?.unwrap_or_default();
        let first = records.first().and_then(|record| serde_json::from_slice::<FirstRecord>(record).ok());
        let first = first.filter(|first| first.owner.format == FORMAT).ok_or(CopyProblem::Unknown)?;
        Ok(Self { owner: first.owner, restore_id: first.restore_id, reader, preamble, end: FrameEnd::default() })
    }

    /// Returns to the first frame.
    pub fn rewind(&mut self) {
        self.end = FrameEnd::default();
    }

    /// Returns the records of the next frame, without the owner; `None` at the end.
    ///
    /// # Errors
    /// A synced frame is missing, or the file cannot be read.
    pub fn next_frame(&mut self) -> Result<Option<Vec<Vec<u8>>>, CopyProblem> {
        if let Some(records) = self.reader.next_frame(&mut self.end)? {
            let owner_records = usize::from(self.end.frames() == 1);
            return Ok(Some(records.into_iter().skip(owner_records).collect()));
        }
        // After the synced length, a copy may have gaps where it has overtaken the server. Format 1 lacks that length.
        let is_damaged = match self.preamble {
            Preamble { length: 0, .. } => self.reader.find_corruption(self.end)?.is_some(),
            Preamble { synced: u64::MAX, .. } => return Err(CopyProblem::DamagedHeader),
            Preamble { synced, .. } => self.end.offset < synced,
        };
        if is_damaged { Err(CopyProblem::Damaged(self.preamble.length + self.end.offset)) } else { Ok(None) }
    }
}

struct ReadOnlyFile {
    file: File,
    preamble: Preamble,
}

impl Medium for ReadOnlyFile {
    fn read(&self, offset: u64, count: usize) -> io::Result<Vec<u8>> {
        read_range(&self.file, self.preamble.length.saturating_add(offset), count)
    }

    fn append(&mut self, _bytes: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn truncate(&mut self, _length: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
