//! Runs a script as a child process, `master run --for-test`, and reads its report.
//!
//! A script with a user's program gets a new process. Other scripts share a resident one for as long as they pass.
//!
//! A run has passed only if its report and its exit code both say so. A report that is missing, malformed or at odds
//! with the exit code is a failure of the environment.
//!
//! Deliberately missing: a limit of wall time. A run has its own (`--wall-limit`, `base::limits`).

use std::ffi::OsString;
use std::io;
use std::num::{NonZeroU32, NonZeroUsize};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Mutex;

use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Finding, VerdictPolicy};
use splitbrain_os::capture::Capture;
use splitbrain_os::children::{ChildProcesses, ResidentChild, end_in_words};
use splitbrain_os::diagnostic_log;
use splitbrain_os::temporary::TemporaryDirectory;

use crate::case::Case;
use crate::discovery::ScriptSelection;
use crate::exchange::{ExecutedRun, RunReport, RunRequest};
use crate::header::GoldenKind;
use crate::mode::{CI_VARIABLES, Mode};
use crate::outcome::{CaseOutcome, GoldenDifference};
use crate::wall_time::{WallTime, now};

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
    /// Whether a case reports every failure in full, and more of its servers' logs.
    pub is_verbose: bool,
    /// Whether golden files are compared or written.
    pub mode: Mode,
    /// Whether the user is asked about each case that `--accept` would change.
    pub is_reviewed: bool,
    /// What a case or a suite needs to pass, beyond the default rule.
    pub policy: VerdictPolicy,
    /// What newly accepted golden files contain. Without a choice this is usually the transcript.
    pub new_goldens: Option<GoldenKind>,
    /// Further arguments of `master run` for every run, such as `["--step-limit", "5"]`.
    pub run_options: Vec<String>,
    /// Further arguments of `master explore` for every search.
    pub search_options: Vec<String>,
    /// How many times as many schedules each search has as its script says.
    pub search_factor: NonZeroU32,
    /// Optional scenarios must pass if their path contains one of these texts.
    pub required: Vec<String>,
    /// The step limit for the replay from which an HTML report is made.
    pub step_limit_seconds: u64,
}

impl Suite {
    /// Returns whether golden files may be written, with or without a review.
    pub(super) fn may_write(&self) -> bool {
        self.is_reviewed || self.mode != Mode::Compare
    }
}

/// Starts runs of scripts, and waits for their ends.
pub(super) struct RunStarter<'a> {
    pub(super) suite: &'a Suite,
    pub(super) processes: ChildProcesses,
    /// Held by the search that runs.
    pub(super) search_turn: Mutex<()>,
}

impl RunStarter<'_> {
    /// Runs a script to its end. Its record is written below `temporary`. `resident` belongs to the calling thread,
    /// because a child is killed when the thread that has started it ends.
    ///
    /// # Errors
    /// The process cannot be started, or its output cannot be read.
    pub(super) fn run(
        &self,
        case: &Case,
        seed: Option<u64>,
        has_golden_files: bool,
        temporary: &Path,
        resident: &mut Option<ResidentChild>,
    ) -> Result<RunResult, SystemError> {
        let attempt = || format!("create a directory for a run in {}", temporary.display());
        let record = TemporaryDirectory::new_in(temporary).map_err(SystemError::while_trying(attempt))?;
        let parent = std::process::id().cast_signed();
        RunRequest { parent, has_golden_files }.write(record.path())?;
        let start = now();
        let name = format!("the run of {}", case.shown());
        let arguments = self.arguments(case, seed, record.path());
        let (end, stderr) = if case.has_only_built_in_nodes {
            self.run_in_resident(resident, &arguments, &name)?
        } else {
            let mut command = self.command();
            command.arg("run").args(arguments);
            let (end, _, stderr) = self.processes.run_to_end(command, &name)?;
            (end, stderr)
        };
        let report = confirmed(RunReport::take(record.path()), end);
        Ok(RunResult { end, report, stderr, record, wall_time: start.elapsed() })
    }

    fn run_in_resident(
        &self,
        resident: &mut Option<ResidentChild>,
        arguments: &[OsString],
        name: &str,
    ) -> Result<(ExitStatus, Capture), SystemError> {
        let child = match resident.take() {
            Some(child) if !child.has_exited() => child,
            Some(_) | None => {
                let mut command = self.command();
                command.args(["node", "--parent", &std::process::id().to_string(), "runs"]);
                let started = ResidentChild::start(&self.processes, command);
                started.map_err(SystemError::while_trying(|| format!("start {name}")))?
            }
        };
        let mut request = serde_json::to_vec(arguments).expect("arguments are representable in JSON");
        request.push(b'\n');
        resident.insert(child).request(&request).map_err(SystemError::while_trying(|| format!("wait for {name}")))
    }

    /// Returns the arguments of `master run`.
    fn arguments(&self, case: &Case, seed: Option<u64>, record: &Path) -> Vec<OsString> {
        let mut arguments = vec!["--transcript".into(), "--for-test".into(), record.into()];
        if self.suite.is_verbose {
            arguments.push("--all-failures".into());
        }
        // The case is decided as a whole, with the warnings of its comparison and of other seeds.
        let is_for_run = |option: &&String| *option != "--deny-warnings";
        arguments.extend(self.suite.run_options.iter().filter(is_for_run).map(OsString::from));
        arguments.extend(case.set_options().chain(case.measured_options()).map(OsString::from));
        if let Some(protocol) = case.protocol {
            arguments.push(format!("--protocol={}", protocol.name).into());
        }
        if let Some(seed) = seed {
            arguments.push(format!("--seed={seed}").into());
        }
        arguments.push("--".into());
        arguments.push(case.script.clone().into());
        arguments
    }

    /// Returns the command of `master`, without arguments.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.suite.program);
        diagnostic_log::pass_to(&mut command);
        // Golden files are written outside CI, so programs must not behave differently in it.
        for name in CI_VARIABLES {
            command.env_remove(name);
        }
        command
    }
}

/// The result of a run.
pub(super) struct RunResult {
    pub(super) end: ExitStatus,
    report: Result<RunReport, ReportError>,
    stderr: Capture,
    /// The directory with the record of the run.
    pub(super) record: TemporaryDirectory,
    pub(super) wall_time: WallTime,
}

impl RunResult {
    /// Returns the verdict of the run alone.
    pub(super) fn verdict(&self) -> Verdict {
        self.report.as_ref().map_or(Verdict::Environment, RunReport::verdict)
    }

    /// Returns the verdict of the error that has ended the run, or has kept it from starting or reporting.
    pub(super) fn stop(&self) -> Option<Verdict> {
        self.executed().map_or(Some(self.verdict()), |run| run.outcome.stop)
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.executed().into_iter().flat_map(|run| run.outcome.findings())
    }

    /// Returns the results of the script, if it was executed.
    pub(super) fn executed(&self) -> Option<&ExecutedRun> {
        match &self.report {
            Ok(RunReport::Executed(run)) => Some(run),
            Ok(RunReport::Invalid { .. } | RunReport::SystemFailure { .. }) | Err(_) => None,
        }
    }

    /// Adds what the run says about its failure to an outcome.
    pub(super) fn explain(&self, outcome: &mut CaseOutcome) {
        outcome.stderr = self.stderr.text();
        match &self.report {
            Ok(RunReport::Executed(run)) => outcome.debug.clone_from(&run.debug_command),
            Ok(RunReport::Invalid { headline } | RunReport::SystemFailure { headline }) => {
                outcome.error = Some(headline.clone());
            }
            Err(error) => outcome.differences.push(GoldenDifference::problem(&outcome.case.script, error)),
        }
    }
}

/// Why a run has no report that can be trusted.
#[derive(Debug, thiserror::Error)]
enum ReportError {
    #[error("the run {}", end_in_words(*.0))]
    Killed(ExitStatus),
    #[error("the run {}, which is a bug in splitbrain", end_in_words(*.0))]
    UnknownExitCode(ExitStatus),
    #[error("the run {}, but its report could not be read: {cause}", end_in_words(*end))]
    Unreadable { end: ExitStatus, cause: io::Error },
    #[error("the run {}, but its report has the verdict `{}`", end_in_words(*end), reported.name())]
    Contradicted { end: ExitStatus, reported: Verdict },
}

/// Returns the report of a run if the exit code agrees with it.
fn confirmed(report: io::Result<RunReport>, end: ExitStatus) -> Result<RunReport, ReportError> {
    let code = end.code().ok_or(ReportError::Killed(end))?;
    let verdict = Verdict::of_exit_code(code).ok_or(ReportError::UnknownExitCode(end))?;
    let report = report.map_err(|cause| ReportError::Unreadable { end, cause })?;
    if report.verdict() != verdict {
        return Err(ReportError::Contradicted { end, reported: report.verdict() });
    }
    Ok(report)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;

    #[test]
    fn a_run_without_a_matching_report_does_not_pass() {
        let exit = |code: i32| ExitStatus::from_raw(code << 8);
        let invalid = r#"{"Invalid":{"headline":"error: x"}}"#;
        let unreadable = "the run exited with code 0, but its report could not be read: ";
        for (report, end, message) in [
            (None, exit(0), unreadable),
            (Some(""), exit(0), unreadable),
            (Some(r#"{"Executed":{"verdict":"Passed""#), exit(0), unreadable),
            (Some(r#"{"Executed":{"verdict":"Passed"}}"#), exit(0), unreadable),
            (Some(invalid), exit(0), "the run exited with code 0, but its report has the verdict `mistake`"),
            (Some(invalid), exit(101), "the run exited with code 101, which is a bug in splitbrain"),
            (Some(invalid), ExitStatus::from_raw(9), "the run was killed by signal 9"),
        ] {
            let record = TemporaryDirectory::new().unwrap();
            if let Some(report) = report {
                fs::write(record.path().join("report.json"), report).unwrap();
            }
            let report = confirmed(RunReport::take(record.path()), end);
            let error = report.as_ref().unwrap_err().to_string();
            assert!(error.starts_with(message), "{error}");
            let run = RunResult { end, report, stderr: Capture::default(), record, wall_time: WallTime::default() };
            assert_eq!((run.verdict(), run.stop()), (Verdict::Environment, Some(Verdict::Environment)));
        }
    }
}
