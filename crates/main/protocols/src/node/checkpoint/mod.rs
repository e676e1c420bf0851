//! Checkpoints, with which the memory and the restart time of a server follow its live data, and not its history.
//!
//! The log stays complete, and is the only source of truth. Two things are derived from it:
//!
//! - `archive.rs` keeps *marks*, about one for each MiB of the log. The blocks between two marks can be read back, so the
//!   machine evicts all but the last few of these segments from memory.
//! - `file.rs` stores the machine's state at the end of a frame, with the marks. A restart reads only later frames.
//!
//! Guarantees:
//! 1. A checkpoint covers only frames that are synced. It is written on a thread of its own, and replaces the previous one
//!    when it is durable. Whichever of the two a crash leaves is valid.
//! 2. A checkpoint that is damaged, belongs to another log, or is not continued by the later records is set aside, and
//!    the whole log is read. The memory for that is bounded too. A log that ends before its own checkpoint is refused.
//! 3. No output of the machine takes effect after it has met a damaged block.
//!
//! Deliberately missing: repair of a damaged block from another server; and incremental checkpoints, so the server pauses
//! while it encodes its store.

mod archive;
mod file;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::rc::Rc;

use splitbrain_core::machine::{AnyMachine, StandaloneMachine, Violation};

use crate::node::checkpoint::archive::LogArchive;
use crate::node::checkpoint::file::{Checkpoint, CheckpointFile};
pub use crate::node::checkpoint::file::{CheckpointError, CheckpointProblem};
use crate::node::log::{FrameEnd, Log, LogError, LogRecovery};

/// The log grows by at least so many times the size of a checkpoint before the next one. So the cost of checkpoints for
/// each operation does not grow with the store.
const GROWTH_FACTOR: u64 = 2;

/// Where and how often a server writes checkpoints.
pub struct CheckpointOptions {
    /// The file of the checkpoint.
    pub path: PathBuf,
    /// The least growth of the log between two checkpoints, in bytes.
    pub interval_bytes: u64,
    /// Gets the problems with the file. None of them stops the server.
    pub on_error: Box<dyn Fn(CheckpointError)>,
    /// Gets every record of the log at the start. If this is set, the checkpoint is not restored.
    pub on_record: Option<RecordObserver>,
}

impl CheckpointOptions {
    fn report(&self, problem: CheckpointProblem) {
        (self.on_error)(CheckpointError { path: self.path.clone(), problem });
    }
}

/// A function that gets the records of a log, in order.
pub type RecordObserver = Box<dyn FnMut(&[u8])>;

/// Why a machine cannot be recovered.
#[derive(Debug)]
pub enum RecoveryError {
    /// The log cannot be read.
    Log(LogError),
    /// The machine refuses a record.
    Record(Violation),
}

impl From<LogError> for RecoveryError {
    fn from(error: LogError) -> Self {
        Self::Log(error)
    }
}

/// Keeps the checkpoint and the archive of one machine up to date.
pub struct Checkpointer {
    options: CheckpointOptions,
    file: CheckpointFile,
    archive: Rc<LogArchive>,
    /// The length of the log from which the next checkpoint is due.
    due_at: u64,
}

impl Checkpointer {
    /// Creates a machine, and gives it the checkpoint and the later records, or else all records. Also returns
    /// the log, which is ready for appends.
    ///
    /// # Errors
    /// The log cannot be read, or the machine refuses a record in it.
    ///
    /// # Panics
    /// If the machine cannot run as a standalone server.
    pub fn recover(
        mut options: CheckpointOptions,
        mut log: LogRecovery,
        create: impl Fn() -> Box<dyn AnyMachine>,
    ) -> Result<(Self, Box<dyn AnyMachine>, Log), RecoveryError> {
        let file = CheckpointFile::new(options.path.clone(), log.owner.clone());
        // A log without records is new or was emptied, so any checkpoint is left over from another one.
        let is_empty = !log.has_records();
        let attempt = if is_empty {
            RestoreAttempt::Skipped
        } else {
            Recovery::from_checkpoint(&file, &mut log, &options, &create)?
        };
        let is_unusable = matches!(attempt, RestoreAttempt::Unusable(_));
        let Recovery { machine, archive, due_at } = match attempt {
            RestoreAttempt::Restored(recovery) => recovery,
            RestoreAttempt::Skipped => Recovery::from_whole_log(create(), &mut log, &mut options)?,
            RestoreAttempt::Unusable(problem) => {
                options.report(problem);
                Recovery::from_whole_log(create(), &mut log, &mut options)?
            }
        };
        let (log, _torn_write) = log.finish()?;
        // Nothing is changed until the log is accepted.
        if is_unusable || is_empty {
            let had_checkpoint = file.set_aside();
            if is_empty && had_checkpoint {
                options.report(CheckpointProblem::EmptyLog);
            }
        }
        Ok((Self { options, file, archive, due_at }, machine, log))
    }

    /// Evicts old blocks, and begins to write a checkpoint if one is due. All records of the machine must be synced, and
    /// the log must end at `end`.
    pub fn maintain(&mut self, machine: &mut dyn AnyMachine, end: FrameEnd) {
        let machine = standalone(machine);
        self.archive.advance(machine, end.offset);
        if let Some(error) = self.file.take_error() {
            (self.options.on_error)(error);
        }
        if end.offset >= self.due_at && !self.file.is_being_written() {
            let size = self.file.write(end, &self.archive.marks(), machine);
            self.due_at = next_due(end, size, self.options.interval_bytes);
        }
    }

    /// Checks that every evicted block which the machine has needed since the last call could be read.
    ///
    /// # Errors
    /// A block is damaged, or the log cannot be read.
    pub fn check_archive(&self) -> Result<(), LogError> {
        match self.archive.take_error() {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }
}

/// Returns the length of the log from which a checkpoint is due, after one of `size` bytes at `end`.
fn next_due(end: FrameEnd, size: u64, interval_bytes: u64) -> u64 {
    end.offset.saturating_add(interval_bytes.max(GROWTH_FACTOR * size))
}

fn standalone(machine: &mut dyn AnyMachine) -> &mut dyn StandaloneMachine {
    machine.as_standalone().expect("all built-in servers can run standalone")
}

/// The result of an attempt to start from a checkpoint.
enum RestoreAttempt {
    Restored(Recovery),
    /// There is no checkpoint, or all records are wanted.
    Skipped,
    /// A recovery from the whole log may not have this problem.
    Unusable(CheckpointProblem),
}

/// A machine that is being recovered.
struct Recovery {
    machine: Box<dyn AnyMachine>,
    archive: Rc<LogArchive>,
    /// The length of the log from which the next checkpoint is due.
    due_at: u64,
}

impl Recovery {
    fn new(mut machine: Box<dyn AnyMachine>, log: &LogRecovery, options: &CheckpointOptions) -> Self {
        let archive = LogArchive::attach(standalone(&mut *machine), log.contents.clone(), options.interval_bytes);
        Self { machine, archive, due_at: options.interval_bytes }
    }

    fn from_whole_log(
        machine: Box<dyn AnyMachine>,
        log: &mut LogRecovery,
        options: &mut CheckpointOptions,
    ) -> Result<Self, RecoveryError> {
        log.rewind();
        let mut recovery = Self::new(machine, log, options);
        recovery.replay(log, options.on_record.take())?;
        Ok(recovery)
    }

    fn from_checkpoint(
        file: &CheckpointFile,
        log: &mut LogRecovery,
        options: &CheckpointOptions,
        create: impl Fn() -> Box<dyn AnyMachine>,
    ) -> Result<RestoreAttempt, LogError> {
        let checkpoint = match file.read() {
            Ok(Some(checkpoint)) => checkpoint,
            Ok(None) => return Ok(RestoreAttempt::Skipped),
            Err(problem) => return Ok(RestoreAttempt::Unusable(problem)),
        };
        if checkpoint.owner != log.owner || !log.skip_to(checkpoint.end)? {
            return Ok(RestoreAttempt::Unusable(CheckpointProblem::OtherLog));
        }
        // An observer needs every record. The check above still runs, because it detects a truncated log.
        if options.on_record.is_some() {
            return Ok(RestoreAttempt::Skipped);
        }
        Self::new(create(), log, options).restore(checkpoint, log, options.interval_bytes)
    }

    /// Gives the machine a checkpoint, and the records after it.
    fn restore(
        mut self,
        checkpoint: Checkpoint,
        log: &mut LogRecovery,
        interval_bytes: u64,
    ) -> Result<RestoreAttempt, LogError> {
        if let Err(why) = standalone(&mut *self.machine).restore(checkpoint.state()) {
            return Ok(RestoreAttempt::Unusable(CheckpointProblem::Refused(why)));
        }
        self.due_at = next_due(checkpoint.end, checkpoint.size(), interval_bytes);
        self.archive.restore(checkpoint.into_marks());
        self.archive.advance(standalone(&mut *self.machine), log.end().offset);
        match self.replay(log, None) {
            Ok(()) => Ok(RestoreAttempt::Restored(self)),
            Err(RecoveryError::Log(error)) => Err(error),
            // A server that started without this checkpoint knew fewer blocks to be decided, and may have rewritten some.
            Err(RecoveryError::Record(Violation(why))) => {
                Ok(RestoreAttempt::Unusable(CheckpointProblem::NotContinued(why)))
            }
        }
    }

    /// Gives the machine the remaining records.
    fn replay(&mut self, log: &mut LogRecovery, mut on_record: Option<RecordObserver>) -> Result<(), RecoveryError> {
        let machine = standalone(&mut *self.machine);
        let mut number = 0;
        while let Some(records) = log.next_frame()? {
            for record in records {
                number += 1;
                machine.recover_numbered(number, &record).map_err(RecoveryError::Record)?;
                if let Some(on_record) = &mut on_record {
                    on_record(&record);
                }
            }
            // Evicting during the replay bounds its memory.
            self.archive.advance(machine, log.end().offset);
        }
        Ok(())
    }
}
