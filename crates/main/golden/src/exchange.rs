//! What `master test` and the process of a run tell each other: one [`RunRequest`], and one [`RunReport`].
//!
//! Both are JSON files in the directory for the record of the run, which `master run --for-test` names. The reader of
//! each removes it. Standard error is only shown to people.
//!
//! Deliberately missing: a version. Both sides are the same program.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use splitbrain_commands::{PlainOutput, ResultsOutput, ScriptOutcome, SnapshotOutput, Statement};
use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::trace::{Memory, Observer, Sink, TakenSnapshots};

use crate::golden_output::RunTexts;
use crate::message_count::{SentTypes, TypeCounts};

const REQUEST: &str = "request.json";
const REPORT: &str = "report.json";
/// The longest transcript or printed output in a report.
const MAX_OUTPUT_BYTES: usize = 64 << 20;

/// What `master test` asks of a run, besides the options that users can give too.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RunRequest {
    /// The pid of `master test`. The run exits when that process does.
    pub parent: i32,
    /// Whether the output is compared with golden files, or may become them.
    pub has_golden_files: bool,
}

impl RunRequest {
    pub(super) fn write(&self, directory: &Path) -> Result<(), SystemError> {
        write_json(&directory.join(REQUEST), self)
    }
}

/// How a run has ended.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum RunReport {
    /// The script was executed, to its end or until something stopped it.
    Executed(Box<ExecutedRun>),
    /// The script has an error. `headline` is the first line of the message.
    Invalid { headline: String },
    /// A file or process of the machine failed outside the script's commands.
    SystemFailure { headline: String },
}

/// The results of a script that was executed.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ExecutedRun {
    /// The verdict after `--strict`, which may be worse than that of `outcome`.
    pub(super) verdict: Verdict,
    pub(super) outcome: ScriptOutcome,
    pub(super) texts: RunTexts,
    /// The text of each snapshot, by its name.
    pub(super) snapshots: BTreeMap<String, String>,
    pub(super) sent: TypeCounts,
    /// The command that debugs the failure, if that is possible.
    pub(super) debug_command: Option<String>,
}

impl RunReport {
    /// Reads and removes the report in a directory.
    pub(super) fn take(directory: &Path) -> io::Result<Self> {
        take_json(&directory.join(REPORT))
    }

    pub(super) fn verdict(&self) -> Verdict {
        match self {
            Self::Executed(run) => run.verdict,
            Self::Invalid { .. } => Verdict::Mistake,
            Self::SystemFailure { .. } => Verdict::Environment,
        }
    }
}

/// Collects the output of a run that `master test` has started, and writes its report.
pub struct RunReporter {
    /// What `master test` asks.
    pub request: RunRequest,
    /// The directory for the record of the run.
    pub directory: PathBuf,
    transcript: BoundedOutput,
    printed: BoundedOutput,
    results: BoundedOutput,
    snapshots: TakenSnapshots,
    sent: SentTypes,
}

impl RunReporter {
    /// Reads and removes the request in a directory.
    ///
    /// # Errors
    /// The request is missing or malformed.
    pub fn open(directory: &Path) -> Result<Self, SystemError> {
        let path = directory.join(REQUEST);
        let request = take_json(&path).map_err(SystemError::while_trying(|| format!("read {}", path.display())))?;
        Ok(Self {
            request,
            directory: directory.to_owned(),
            transcript: BoundedOutput::default(),
            printed: BoundedOutput::default(),
            results: BoundedOutput::default(),
            snapshots: TakenSnapshots::default(),
            sent: SentTypes::default(),
        })
    }

    /// Returns the sink for the transcript.
    #[must_use]
    pub fn transcript(&self) -> Sink {
        Sink::new("the transcript", self.transcript.clone())
    }

    /// Returns the observers that collect the rest of the report.
    #[must_use]
    pub fn observers(&self, statements: &[Statement]) -> Vec<Box<dyn Observer>> {
        let printed = Sink::new("the output", self.printed.clone());
        let printed = PlainOutput::for_script(printed, SnapshotOutput::Separate, statements);
        let results = ResultsOutput::new(Sink::new("the results", self.results.clone()), statements);
        vec![Box::new(printed), Box::new(results), Box::new(self.snapshots.clone()), Box::new(self.sent.clone())]
    }

    /// Reports that the script was executed.
    ///
    /// # Errors
    /// The report cannot be written.
    pub fn report_execution(
        &self,
        verdict: Verdict,
        outcome: ScriptOutcome,
        debug_command: Option<String>,
    ) -> Result<(), SystemError> {
        self.write(&RunReport::Executed(Box::new(ExecutedRun {
            verdict,
            outcome,
            texts: RunTexts {
                transcript: self.transcript.text(),
                printed: self.printed.text(),
                results: self.results.text(),
            },
            snapshots: self.snapshots.texts(),
            sent: self.sent.counts(),
            debug_command,
        })))
    }

    /// Reports that the run has no result.
    ///
    /// # Errors
    /// The report cannot be written.
    pub fn report_error(&self, error: &ToolError) -> Result<(), SystemError> {
        let first_line = |text: &str| text.lines().next().unwrap_or_default().to_owned();
        self.write(&match error {
            ToolError::Invalid(text) => RunReport::Invalid { headline: first_line(text) },
            ToolError::Environment(error) => {
                RunReport::SystemFailure { headline: first_line(&format!("error: {error}")) }
            }
        })
    }

    fn write(&self, report: &RunReport) -> Result<(), SystemError> {
        write_json(&self.directory.join(REPORT), report)
    }
}

/// Output in memory, up to [`MAX_OUTPUT_BYTES`]. Clones share it.
#[derive(Clone, Default)]
struct BoundedOutput {
    memory: Memory,
    is_too_long: Rc<Cell<bool>>,
}

impl BoundedOutput {
    /// Returns the whole output, or `None` if it is too long.
    fn text(&self) -> Option<String> {
        if self.is_too_long.get() { None } else { Some(self.memory.text()) }
    }
}

impl Write for BoundedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.memory.length() + bytes.len() <= MAX_OUTPUT_BYTES {
            return self.memory.write(bytes);
        }
        // The run continues, because its case may not compare this output.
        self.is_too_long.set(true);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn write_json(path: &Path, value: &impl Serialize) -> Result<(), SystemError> {
    let write = || -> io::Result<()> {
        let mut file = BufWriter::new(File::create(path)?);
        serde_json::to_writer(&mut file, value)?;
        file.flush()
    };
    write().map_err(SystemError::while_trying(|| format!("write {}", path.display())))
}

fn take_json<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    let bytes = fs::read(path)?;
    fs::remove_file(path)?;
    Ok(serde_json::from_slice(&bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_beyond_the_limit_is_not_reported_in_part() {
        let mut output = BoundedOutput::default();
        output.write_all(b"a").unwrap();
        assert_eq!(output.text().as_deref(), Some("a"));
        output.write_all(&vec![0; MAX_OUTPUT_BYTES]).unwrap();
        output.write_all(b"b").unwrap();
        assert_eq!(output.text(), None);
    }
}
