//! Records a run: its script, output and trace in a run directory, and on request its [packets](PacketCapture).
//!
//! `docs/bugs/show.md` describes the files. Two runs of one script write the same bytes, so no file contains a path, a
//! process id or the time of day.
//!
//! What is kept:
//! 1. A directory that the user has named is kept in full, however the run ends.
//! 2. A temporary directory is removed after the run, unless the run failed: then it is moved to the [`KeptRecords`].
//!    So is that of an interrupted run with stacks, which may show why it hung.
//!    Of a long run it has only the beginning and the end. The beginning is longer if the run cannot be repeated.
//! 3. If splitbrain itself panics, the record is kept too, for a bug report.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

mod directory;
mod file;
mod kept;
mod packet_capture;
mod packet_log;
mod states;

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use directory::{FILES, STDOUT, TITLE, TRANSCRIPT};
pub use directory::{
    HISTORY, RecordDestination, SCRIPT, TRACE, command_outputs, name_in_record, node_log, node_logs, recorded_loops,
    recorded_title, stack_files, stacks_command,
};
use file::RecordFile;
pub use kept::KeptRecords;
pub use packet_capture::{PacketCapture, WRITTEN_BY};
pub use packet_log::PacketLog;
use splitbrain_checker::history::History;
use splitbrain_commands::{PlainOutput, SnapshotOutput, Transcript};
use splitbrain_core::base::{ShellCommand, SystemError, ToolError, Verdict, limits};
use splitbrain_core::trace::{Observer, Sink, TraceLines};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::fixed_modes;
use splitbrain_os::temporary::TemporaryDirectory;
use states::save_states;
pub use states::saved_states;

/// The length of the beginning of each file in a temporary directory, in bytes: for a run that can be repeated, and for
/// one that cannot.
const REPEATABLE_HEAD_BYTES: u64 = 256 * 1024;
const UNREPEATABLE_HEAD_BYTES: u64 = 1024 * 1024 * 1024;

/// The record of a run in progress.
pub struct RunRecord {
    directory: PathBuf,
    /// The directory, if it is removed after the run.
    temporary: Option<TemporaryDirectory>,
    /// Whether the user has named the directory.
    is_named: bool,
    /// The destination for a temporary record of a run that failed, if such records are kept.
    kept: Option<KeptRecords>,
    /// The files by their names: one for each of [`FILES`].
    files: BTreeMap<&'static str, RecordFile>,
}

/// A temporary record that was kept.
pub struct KeptRecord {
    /// The directory of the record.
    pub path: PathBuf,
    /// Whether the record is complete.
    pub is_whole: bool,
}

/// Returns the command that shows the run of this record.
#[must_use]
pub fn show_command(record: &Path) -> String {
    ShellCommand::new("master show").path(record).to_string()
}

impl RunRecord {
    /// Starts a record.
    ///
    /// # Errors
    /// The directory that the user has named cannot be used, or the file system fails.
    pub fn begin(destination: &RecordDestination) -> Result<Self, ToolError> {
        let beginning = match destination {
            RecordDestination::Temporary { is_repeatable } | RecordDestination::OfRunner { is_repeatable, .. } => {
                if *is_repeatable {
                    REPEATABLE_HEAD_BYTES
                } else {
                    UNREPEATABLE_HEAD_BYTES
                }
            }
            RecordDestination::Absent(_) | RecordDestination::Replaced(_) => u64::MAX,
        };
        let is_temporary = matches!(destination, RecordDestination::Temporary { .. });
        let kept = if is_temporary { KeptRecords::open()? } else { None };
        let (directory, temporary) = directory::prepare(destination)?;
        let nodes = directory.join(directory::NODES);
        directory::make(&nodes)?;
        fixed_modes::reset_directory(&nodes);
        let mut files = BTreeMap::new();
        for name in FILES {
            // The script is needed to repeat the run, so it is kept in full.
            let beginning = if name == SCRIPT { beginning.max(limits::SCRIPT_BYTES as u64) } else { beginning };
            files.insert(name, RecordFile::create(&directory.join(name), beginning)?);
        }
        let is_named = matches!(destination, RecordDestination::Absent(_) | RecordDestination::Replaced(_));
        Ok(Self { directory, temporary, is_named, kept, files })
    }

    /// Returns the sink for the script: the whole text of a file, or line by line what is typed.
    #[must_use]
    pub fn script(&self) -> Sink {
        self.files[SCRIPT].sink()
    }

    /// Saves the name of the script, if the name of the directory says nothing about the run. The trace must not have it,
    /// because it is the same wherever the script is.
    pub fn save_title(&self, script: &str) {
        let path = self.directory.join(TITLE);
        // Without the file, a report has the directory as its title. That is no reason to stop the run.
        if !self.is_named && fs::write(&path, script).is_ok() {
            fixed_modes::reset_file(&path);
        }
    }

    /// Returns the directory that contains a directory for each node.
    #[must_use]
    pub fn nodes(&self) -> PathBuf {
        self.directory.join(directory::NODES)
    }

    /// Returns the directory of the record if it is removed after the run.
    #[must_use]
    pub fn temporary(&self) -> Option<&Path> {
        self.temporary.as_ref().map(TemporaryDirectory::path)
    }

    /// Returns the observers that write all other files of the record.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn readers(&self) -> Result<Vec<Box<dyn Observer>>, SystemError> {
        let sink = |name| self.files[name].sink();
        Ok(vec![
            Box::new(PlainOutput::new(sink(STDOUT), SnapshotOutput::Printed)),
            Box::new(Transcript::new(sink(TRANSCRIPT), SnapshotOutput::Printed)),
            Box::new(TraceLines::new(sink(TRACE))?),
            Box::new(History::new(sink(HISTORY))?),
        ])
    }

    /// Ends the record. Returns a temporary record that was kept. `interruption` may end the saving of states, which
    /// takes a while after a long run.
    ///
    /// # Errors
    /// A file cannot be written, or the temporary directory cannot be moved or removed.
    pub fn conclude(
        mut self,
        verdict: Verdict,
        interruption: &Interruption,
    ) -> Result<Option<KeptRecord>, SystemError> {
        let Some(temporary) = self.temporary.take() else {
            self.finish_files()?;
            if self.is_named {
                save_states(&self.directory, interruption)?;
            }
            return Ok(None);
        };
        let shows_hang = verdict == Verdict::Interrupted && !stack_files(&self.directory).is_empty();
        if (is_failure(verdict) || shows_hang)
            && let Some(kept) = &self.kept
        {
            return self.keep(&temporary, kept, interruption).map(Some);
        }
        let path = temporary.path().display().to_string();
        temporary.close().map_err(SystemError::while_trying(|| format!("remove the directory {path}")))?;
        Ok(None)
    }

    fn keep(
        &self,
        temporary: &TemporaryDirectory,
        kept: &KeptRecords,
        interruption: &Interruption,
    ) -> Result<KeptRecord, SystemError> {
        // Old records go first, because the disk may be too full for the last lines.
        kept.make_room_for(temporary.path())?;
        let is_whole = self.finish_files()?;
        Ok(KeptRecord { path: kept.take(temporary.path(), interruption)?, is_whole })
    }

    /// Writes the last lines of the files, which are still in memory. Returns whether all files are complete.
    fn finish_files(&self) -> Result<bool, SystemError> {
        let mut is_whole = true;
        for file in self.files.values() {
            is_whole &= file.finish()?;
        }
        Ok(is_whole)
    }
}

/// Returns whether somebody may want to know why the run ended with this verdict.
fn is_failure(verdict: Verdict) -> bool {
    match verdict {
        Verdict::Failed | Verdict::NodeFault | Verdict::Environment | Verdict::Undecided => true,
        Verdict::Passed | Verdict::Interrupted | Verdict::Mistake => false,
    }
}

impl Drop for RunRecord {
    fn drop(&mut self) {
        // Without a panic, a temporary directory is removed when it is dropped.
        let Some(temporary) = self.temporary.take() else { return };
        if !std::thread::panicking() {
            return;
        }
        // Errors are ignored: a second panic would abort the process before the path is printed.
        if let Some(kept) = &self.kept
            && let Ok(record) = self.keep(&temporary, kept, &Interruption::default())
        {
            let _ = writeln!(io::stderr(), "{record}");
        }
    }
}

impl fmt::Display for KeptRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "show: {}", show_command(&self.path))
    }
}

#[cfg(test)]
mod tests;
