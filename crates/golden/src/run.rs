//! Runs a script as a child process: `master run --transcript SCRIPT`, which accepts its snapshots into a temporary
//! directory.
//!
//! Deliberately missing: a limit of wall time. A run has its own (`--wall-limit`, `base::limits`).

use std::fs;
use std::io::ErrorKind;
use std::num::{NonZeroU32, NonZeroUsize};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use serde::de::DeserializeOwned;
use splitbrain_core::base::SystemError;
use splitbrain_core::wire::control::Revision;
use splitbrain_host::capture::{Capture, STDOUT_LIMIT};
use splitbrain_host::children::ChildProcesses;
use splitbrain_host::diagnostic_log;
use splitbrain_host::temporary::TemporaryDirectory;
use splitbrain_sim::experiment::ScriptOutcome;

use crate::case::{Case, TRANSCRIPT};
use crate::discovery::ScriptSelection;
use crate::earlier_rules::EarlierRules;
use crate::folder::golden_files;
use crate::header::GoldenKind;
use crate::message_count::TypeCounts;
use crate::mode::{CI_VARIABLES, Mode};
use crate::outcome::GoldenFiles;
use crate::wall_time::{WallTime, now};

/// The files that a run writes beside its snapshots, each named as its option of `master run`.
const PRINTED: &str = "printed";
const OUTCOME: &str = "outcome";
const SENT: &str = "sent";

/// The result of a run.
pub(super) struct RunResult {
    pub(super) end: ExitStatus,
    /// The transcript and the snapshots, by file name.
    pub(super) files: GoldenFiles,
    /// What the commands of the script printed. `None` if that is too long to be kept.
    pub(super) printed: Option<Vec<u8>>,
    /// The verdict and the findings of the run. `None` if the script was not executed, because it has an error.
    pub(super) outcome: Option<ScriptOutcome>,
    /// How many messages of each type the run has sent. `None` if the script was not executed.
    pub(super) sent: Option<TypeCounts>,
    /// The standard error of the run.
    pub(super) stderr: Capture,
    /// The directory with the record of the run.
    pub(super) record: TemporaryDirectory,
    pub(super) wall_time: WallTime,
}

/// The scripts to test, and how.
pub struct Suite {
    /// Which scripts.
    pub selection: ScriptSelection,
    /// The path of the program `master`.
    pub program: PathBuf,
    /// How many scripts are run at once.
    pub jobs: NonZeroUsize,
    /// How often each script is run. Its runs must be equal.
    pub repeat: NonZeroU32,
    /// Further seeds with which the checks of each script must pass.
    pub seeds: Option<RangeInclusive<u64>>,
    /// Whether the suite ends at the first case that fails.
    pub fails_fast: bool,
    /// Whether golden files are compared or written.
    pub mode: Mode,
    /// Whether golden files of earlier releases pass.
    pub earlier_rules: EarlierRules,
    /// What newly accepted golden files contain. Without a choice this is usually the transcript.
    pub new_goldens: Option<GoldenKind>,
    /// Further arguments of `master run` for every run, such as `["--step-limit", "5"]`.
    pub run_options: Vec<String>,
    /// The step limit for the replay from which an HTML report is made.
    pub step_limit_seconds: u64,
}

/// Starts runs of scripts, and waits for their ends.
pub(super) struct RunStarter<'a> {
    pub(super) suite: &'a Suite,
    pub(super) processes: ChildProcesses,
}

impl RunStarter<'_> {
    /// Runs a script to its end. Its files are written below `temporary`, and only its record stays there.
    ///
    /// # Errors
    /// The process cannot be started, or its output cannot be read.
    pub(super) fn run(
        &self,
        case: &Case,
        revision: Revision,
        seed: Option<u64>,
        temporary: &Path,
    ) -> Result<RunResult, SystemError> {
        let new_folder = || {
            let attempt = || format!("create a directory for a run in {}", temporary.display());
            TemporaryDirectory::new_in(temporary).map_err(SystemError::while_trying(attempt))
        };
        let (output, record) = (new_folder()?, new_folder()?);
        let output = output.path();
        let start = now();
        let name = format!("the run of {}", case.shown());
        let (end, transcript, stderr) =
            self.processes.run_to_end(self.command(case, revision, seed, output, record.path()), &name)?;
        let mut files = read_files(output)?;
        files.insert(TRANSCRIPT.to_owned(), transcript.whole());
        let printed = read_printed(&output.join(PRINTED))?;
        let (outcome, sent) = (read_json(&output.join(OUTCOME)), read_json(&output.join(SENT)));
        Ok(RunResult { end, files, printed, outcome, sent, stderr, record, wall_time: start.elapsed() })
    }

    fn command(&self, case: &Case, revision: Revision, seed: Option<u64>, output: &Path, record: &Path) -> Command {
        let mut command = Command::new(&self.suite.program);
        diagnostic_log::pass_to(&mut command);
        // A transcript and snapshots are compared by the runner. The run itself always accepts, into a temporary
        // directory.
        command.args(["run", "--transcript", "--accept", "--snapshots"]).arg(output);
        for name in [PRINTED, OUTCOME, SENT] {
            command.arg(format!("--{name}")).arg(output.join(name));
        }
        command.arg("--record").arg(record);
        command.arg("--parent").arg(std::process::id().to_string());
        command.args(&self.suite.run_options);
        command.args(case.set_options());
        command.args(case.protocol.iter().flat_map(|protocol| ["--protocol", protocol.name]));
        if revision != Revision::Latest {
            command.args(["--revision", revision.name()]);
        }
        command.args(seed.map(|seed| format!("--seed={seed}")));
        command.arg("--").arg(&case.script);
        // `master run --accept` refuses to accept in CI. Accepting into a temporary directory is harmless.
        for name in CI_VARIABLES {
            command.env_remove(name);
        }
        command
    }
}

/// Reads a file of a run. Returns `None` if there is none: a script with an error is not executed.
fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

fn read_printed(path: &Path) -> Result<Option<Vec<u8>>, SystemError> {
    match fs::File::open(path) {
        Ok(file) => Ok(Capture::of(file, STDOUT_LIMIT).whole()),
        // A script with an error is not executed, so that it has printed nothing.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Some(Vec::new())),
        Err(error) => Err(SystemError::while_trying(|| format!("read {}", path.display()))(error)),
    }
}

/// Reads the snapshots that a run has written to a directory.
fn read_files(folder: &Path) -> Result<GoldenFiles, SystemError> {
    let attempt = || format!("read the snapshots in {}", folder.display());
    let read = |name: String| match fs::read(folder.join(&name)) {
        Ok(text) => Ok((name, Some(text))),
        Err(error) => Err(SystemError::while_trying(attempt)(error)),
    };
    golden_files(folder)?.into_iter().map(read).collect()
}
