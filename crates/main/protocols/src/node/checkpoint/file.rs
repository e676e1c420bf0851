//! The file of a checkpoint.
//!
//! ```text
//! offset  bytes
//!      0      4  magic: "SBC1"
//!      4      4  CRC-32 of everything behind it, little-endian
//!      8         postcard: the log's owner, the end of the last frame that it covers, the marks, and the machine's state
//! ```
//!
//! It is written to a second file, synced, and renamed. The directory is not synced, because the previous checkpoint is
//! valid too.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};

use splitbrain_core::ledger::StoredStateError;
use splitbrain_core::machine::StandaloneMachine;

use crate::node::checkpoint::archive::Mark;
use crate::node::log::{FrameEnd, LogOwner};

/// The first bytes of the file. The digit is the version of its format, and of the states of all protocols.
const MAGIC: &[u8; 4] = b"SBC1";
const HEADER_BYTES: usize = 8;

/// A problem with a checkpoint. No data is lost by it.
#[derive(Debug, thiserror::Error)]
#[error(
    "{}: {problem}; {}",
    path.display(),
    match problem {
        CheckpointProblem::Unwritable(_) => "no data is lost, but the next start takes longer",
        CheckpointProblem::EmptyLog => "renamed it to `checkpoint.unused`",
        _ => "rebuilding the checkpoint from the log",
    }
)]
pub struct CheckpointError {
    /// The file.
    pub path: PathBuf,
    /// The problem.
    pub problem: CheckpointProblem,
}

/// The reasons for which a checkpoint is not used or not written.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointProblem {
    /// The file cannot be read.
    #[error("could not read it: {0}")]
    Unreadable(io::Error),
    /// The file has a wrong checksum, or another format.
    #[error("it is damaged, or has an unknown format")]
    Damaged,
    /// The log has another owner, or another frame where the checkpoint was written.
    #[error("it does not match the log")]
    OtherLog,
    /// The log has no records.
    #[error("its log is missing or empty")]
    EmptyLog,
    /// The machine refuses the state.
    #[error("its state is invalid: {0}")]
    Refused(StoredStateError),
    /// The machine refuses a later record.
    #[error("the later records do not continue it ({0})")]
    NotContinued(String),
    /// The file cannot be written.
    #[error("could not write it: {0}")]
    Unwritable(io::Error),
}

/// A checkpoint that was read.
pub struct Checkpoint {
    /// The owner of its log.
    pub owner: LogOwner,
    /// The end of the last frame that it covers.
    pub end: FrameEnd,
    marks: Vec<Mark>,
    bytes: Vec<u8>,
    state_offset: usize,
}

impl Checkpoint {
    /// Decodes the contents of the file. Returns `None` for any kind of damage, because the remedy is always the same.
    fn decode(bytes: Vec<u8>) -> Option<Self> {
        let (header, body) = bytes.split_at_checked(HEADER_BYTES)?;
        if header != header_of(body) {
            return None;
        }
        let ((owner, end, marks), state) = postcard::take_from_bytes(body).ok()?;
        Some(Self { owner, end, marks, state_offset: bytes.len() - state.len(), bytes })
    }

    /// Returns the machine's state.
    pub fn state(&self) -> &[u8] {
        &self.bytes[self.state_offset..]
    }

    /// Returns the size of the file, in bytes.
    pub fn size(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Returns the marks of the log.
    pub fn into_marks(self) -> Vec<Mark> {
        self.marks
    }
}

fn header_of(body: &[u8]) -> Vec<u8> {
    [*MAGIC, crc32fast::hash(body).to_le_bytes()].concat()
}

/// The file of a checkpoint. Dropping it waits for a write that has begun.
pub struct CheckpointFile {
    path: PathBuf,
    owner: LogOwner,
    /// The write that has begun, or the reason why it could not.
    writer: Option<io::Result<JoinHandle<io::Result<()>>>>,
    /// Whether the last write has failed. Failures in a row are reported once.
    is_failing: bool,
    /// The size of the last checkpoint that was encoded, in bytes.
    last_size: usize,
}

impl CheckpointFile {
    pub fn new(path: PathBuf, owner: LogOwner) -> Self {
        Self { path, owner, writer: None, is_failing: false, last_size: 0 }
    }

    /// Reads the checkpoint, if there is one.
    pub fn read(&self) -> Result<Option<Checkpoint>, CheckpointProblem> {
        match fs::read(&self.path) {
            Ok(bytes) => Checkpoint::decode(bytes).map(Some).ok_or(CheckpointProblem::Damaged),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(CheckpointProblem::Unreadable(error)),
        }
    }

    /// Renames a checkpoint that cannot be used, so that a log which grows again is not taken for its log. It is kept because
    /// it is the last copy of the store if the log is lost. Returns whether there was one.
    pub fn set_aside(&self) -> bool {
        // If it stays, the next checkpoint replaces it or reports why it cannot.
        fs::rename(&self.path, self.path.with_extension("unused")).is_ok()
    }

    /// Encodes a checkpoint, and begins to write it. Returns its size in bytes.
    pub fn write(&mut self, end: FrameEnd, marks: &[Mark], machine: &dyn StandaloneMachine) -> u64 {
        // A buffer that grows leaves its copies resident for a while, whereas unused capacity is not resident.
        let mut body = Vec::with_capacity(2 * self.last_size);
        postcard::to_io(&(&self.owner, end, marks), &mut body).expect("memory takes any number of bytes");
        machine.save(&mut body);
        self.last_size = HEADER_BYTES + body.len();
        let path = self.path.clone();
        let builder = thread::Builder::new().name("checkpoint".to_owned());
        self.writer = Some(builder.spawn(move || replace(&path, &body)));
        self.last_size as u64
    }

    /// Returns whether a write has begun, and [`take_error`](Self::take_error) has not seen its end.
    pub fn is_being_written(&self) -> bool {
        self.writer.is_some()
    }

    /// Returns the error of a write that has ended, unless the one before it has failed too.
    pub fn take_error(&mut self) -> Option<CheckpointError> {
        if let Some(Ok(thread)) = &self.writer
            && !thread.is_finished()
        {
            return None;
        }
        let writer = self.writer.take()?;
        let result = writer.and_then(|thread| thread.join().expect("writing a file does not panic"));
        let was_failing = std::mem::replace(&mut self.is_failing, result.is_err());
        match result {
            Err(error) if !was_failing => {
                Some(CheckpointError { path: self.path.clone(), problem: CheckpointProblem::Unwritable(error) })
            }
            Ok(()) | Err(_) => None,
        }
    }
}

impl Drop for CheckpointFile {
    fn drop(&mut self) {
        // The thread must not outlive the lock on the directory. Its failure only slows down the next start.
        if let Some(Ok(thread)) = self.writer.take() {
            let _ = thread.join();
        }
    }
}

/// Replaces the file at `path`, so that a crash leaves the old checkpoint or the new one.
fn replace(path: &Path, body: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    let write = || {
        let mut file = File::create(&new)?;
        file.write_all(&header_of(body))?;
        file.write_all(body)?;
        file.sync_all()?;
        fs::rename(&new, path)
    };
    write().inspect_err(|_| {
        // An incomplete file would take up the last space on a full disk. The write's error is the one to report.
        let _ = fs::remove_file(&new);
    })
}
