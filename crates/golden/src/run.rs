//! Runs a script as a child process: `master run --transcript SCRIPT`, which accepts its snapshots into a temporary
//! folder.
//!
//! Its output is read while it runs, so that it never blocks on a full pipe, and only a bounded part is kept. Each run
//! has its own process group: signals from the terminal reach only the runner, which asks each run to exit. A run then
//! ends its own nodes.
//!
//! Deliberately missing: a limit of wall time. A run has its own (`--wall-limit`, `base::limits`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::io::{self, ErrorKind, Read};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;
use serde::de::DeserializeOwned;
use splitbrain_core::base::SystemError;
use splitbrain_core::wire::control::Revision;
use splitbrain_host::diagnostic_log;
use splitbrain_host::temporary::TemporaryDirectory;
use splitbrain_sim::experiment::ScriptOutcome;

use crate::case::{Case, TRANSCRIPT};
use crate::folder::golden_files;
use crate::message_count::TypeCounts;
use crate::mode::CI_VARIABLES;
use crate::wall_time::{WallTime, now};

/// The longest transcript that is kept, in bytes.
const TRANSCRIPT_LIMIT: CaptureLimit = CaptureLimit { head: 64 * 1024 * 1024, tail: 0 };
/// The parts of standard error that are kept. Mistakes come first, and the reason for an early end last.
const STDERR_LIMIT: CaptureLimit = CaptureLimit { head: 32 * 1024, tail: 32 * 1024 };

/// The files that a run writes beside its snapshots, each named as its option of `master run`.
const PRINTED: &str = "printed";
const OUTCOME: &str = "outcome";
const SENT: &str = "sent";

/// The result of a run.
#[derive(Debug)]
pub(super) struct RunResult {
    pub(super) end: ExitStatus,
    /// The transcript and the snapshots, by file name.
    pub(super) files: GoldenFiles,
    /// What the commands of the script printed. `None` if that is too long to be kept.
    pub(super) printed: Option<Vec<u8>>,
    /// The verdict and the findings of the run. `None` if the script was not executed, because it has a mistake.
    pub(super) outcome: Option<ScriptOutcome>,
    /// How many messages of each type the run has sent. `None` if the script was not executed.
    pub(super) sent: Option<TypeCounts>,
    /// The standard error of the run.
    pub(super) stderr: Capture,
    /// The folder with the record of the run.
    pub(super) record: TemporaryDirectory,
    pub(super) wall_time: WallTime,
}

/// The content of golden files by file name. `None` if a file is too long to be kept.
pub(super) type GoldenFiles = BTreeMap<String, Option<Vec<u8>>>;

/// Starts runs of scripts, and waits for their ends.
#[derive(Clone, Debug)]
pub(super) struct RunStarter {
    /// The path of the program `master`.
    pub(super) program: PathBuf,
    /// Further options of `master run`, each with its value after a space: `--step-limit 5`.
    pub(super) options: Vec<String>,
    pub(super) processes: ChildProcesses,
}

impl RunStarter {
    /// Runs a script to its end. Its files are written below `temporary`, and only its record stays there.
    ///
    /// # Errors
    /// The process cannot be started, or its output cannot be read.
    pub(super) fn run(&self, case: &Case, revision: Revision, temporary: &Path) -> Result<RunResult, SystemError> {
        let new_folder = || {
            let attempt = || format!("create a directory for a run in {}", temporary.display());
            TemporaryDirectory::new_in(temporary).map_err(SystemError::while_trying(attempt))
        };
        let (output, record) = (new_folder()?, new_folder()?);
        let output = output.path();
        let start = now();
        let name = format!("the run of {}", case.shown());
        let (end, transcript, stderr) =
            self.processes.run_to_end(self.command(case, revision, output, record.path()), &name)?;
        let mut files = read_files(output)?;
        files.insert(TRANSCRIPT.to_owned(), transcript.whole());
        let printed = read_printed(&output.join(PRINTED))?;
        let (outcome, sent) = (read_json(&output.join(OUTCOME)), read_json(&output.join(SENT)));
        Ok(RunResult { end, files, printed, outcome, sent, stderr, record, wall_time: start.elapsed() })
    }

    fn command(&self, case: &Case, revision: Revision, output: &Path, record: &Path) -> Command {
        let mut command = Command::new(&self.program);
        diagnostic_log::pass_to(&mut command);
        // A transcript and snapshots are compared by the runner. The run itself always accepts, into a temporary
        // folder.
        command.args(["run", "--transcript", "--accept", "--snapshots"]).arg(output);
        for name in [PRINTED, OUTCOME, SENT] {
            command.arg(format!("--{name}")).arg(output.join(name));
        }
        command.arg("--record").arg(record);
        command.arg("--parent").arg(std::process::id().to_string());
        command.args(self.options.iter().flat_map(|option| option.split(' ')));
        command.args(case.protocol.iter().flat_map(|protocol| ["--protocol", protocol.name]));
        if revision != Revision::Latest {
            command.args(["--revision", revision.name()]);
        }
        command.arg("--").arg(&case.script);
        // `master run --accept` refuses to accept in CI. Accepting into a temporary folder is harmless.
        CI_VARIABLES.iter().for_each(|name| {
            command.env_remove(name);
        });
        command
    }
}

/// Returns the end of a run as a predicate, as in "the run ended with the exit code 1".
#[must_use]
pub fn end_in_words(end: ExitStatus) -> String {
    match end.signal() {
        Some(signal) => format!("was killed by signal {signal}"),
        None => format!("exited with code {}", end.code().unwrap_or_default()),
    }
}

/// Reads standard output and standard error of a child to their ends. Fails if no thread can be started.
fn capture(child: &mut Child) -> io::Result<(Capture, Capture)> {
    let out = child.stdout.take().expect("started with a pipe");
    let err = child.stderr.take().expect("started with a pipe");
    std::thread::scope(|scope| {
        // Both pipes are read at the same time: a child that fills one of them would block while the other is read.
        let stderr = std::thread::Builder::new().spawn_scoped(scope, || Capture::of(err, STDERR_LIMIT))?;
        let transcript = Capture::of(out, TRANSCRIPT_LIMIT);
        Ok((transcript, stderr.join().expect("reading does not panic")))
    })
}

/// Waits until a child has exited, without reaping it.
fn await_end(process: Pid) -> io::Result<()> {
    loop {
        match waitid(Id::Pid(process), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT) {
            Ok(_) => return Ok(()),
            Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// Reads a file of a run. Returns `None` if there is none: a script with a mistake is not executed.
fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

fn read_printed(path: &Path) -> Result<Option<Vec<u8>>, SystemError> {
    match fs::File::open(path) {
        Ok(file) => Ok(Capture::of(file, TRANSCRIPT_LIMIT).whole()),
        // A script with a mistake is not executed, so that it has printed nothing.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Some(Vec::new())),
        Err(error) => Err(SystemError::while_trying(|| format!("read {}", path.display()))(error)),
    }
}

/// Reads the snapshots that a run has written to a folder.
fn read_files(folder: &Path) -> Result<GoldenFiles, SystemError> {
    let attempt = || format!("read the snapshots in {}", folder.display());
    let read = |name: String| match fs::read(folder.join(&name)) {
        Ok(text) => Ok((name, Some(text))),
        Err(error) => Err(SystemError::while_trying(attempt)(error)),
    };
    golden_files(folder)?.into_iter().map(read).collect()
}

/// How many bytes are read from a pipe at once.
const READ_BYTES: usize = 64 * 1024;

/// How much of a stream is kept, in bytes: its beginning and its end.
#[derive(Clone, Copy, Debug)]
pub(super) struct CaptureLimit {
    pub(super) head: usize,
    pub(super) tail: usize,
}

/// A stream that was read to its end. If it was long, its middle is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Capture {
    pub(super) head: Vec<u8>,
    pub(super) tail: Vec<u8>,
    /// How many bytes in the middle are lost.
    pub(super) lost: u64,
}

impl Capture {
    /// Reads a stream to its end. A stream that cannot be read any more has ended.
    pub(super) fn of(mut stream: impl Read, bound: CaptureLimit) -> Self {
        let (mut head, mut tail, mut lost) = (Vec::new(), VecDeque::new(), 0);
        let mut piece = vec![0; READ_BYTES];
        loop {
            let length = match stream.read(&mut piece) {
                Ok(0) => break,
                Ok(length) => length,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(_) => break,
            };
            // The head is filled first. Of the rest only the last `bound.tail` bytes stay.
            let (first, rest) = piece[..length].split_at(length.min(bound.head - head.len()));
            head.extend_from_slice(first);
            tail.extend(rest);
            let excess = tail.len().saturating_sub(bound.tail);
            tail.drain(..excess);
            lost += excess as u64;
        }
        Self { head, tail: tail.into(), lost }
    }

    /// Returns the whole stream, or `None` if its middle was left out.
    pub(super) fn whole(self) -> Option<Vec<u8>> {
        let Self { mut head, tail, lost } = self;
        head.extend(tail);
        (lost == 0).then_some(head)
    }

    /// Returns the stream as text, with a line in place of the bytes that were left out.
    pub(super) fn text(&self) -> String {
        let head = String::from_utf8_lossy(&self.head);
        let tail = String::from_utf8_lossy(&self.tail);
        match self.lost {
            0 => format!("{head}{tail}"),
            lost => format!("{head}\n… {lost} bytes omitted\n{tail}"),
        }
    }
}

/// The processes of runs that have not ended. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct ChildProcesses(Arc<Mutex<RunningProcesses>>);

#[derive(Debug, Default)]
struct RunningProcesses {
    /// Processes that have not been reaped, so that their ids cannot have been reused.
    alive: BTreeSet<Pid>,
    stage: ShutdownStage,
}

/// The stage of the shutdown of the runner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ShutdownStage {
    /// The runner is not shutting down.
    #[default]
    Running,
    /// All runs have been asked to exit.
    Terminating,
    /// All runs have been killed.
    Killed,
}

impl ChildProcesses {
    /// Starts a process that ends with the runner's shutdown, and waits for its end. Returns the end, the standard
    /// output and the standard error. `name` is for error messages.
    ///
    /// # Errors
    /// The process cannot be started, or its output cannot be read.
    pub(super) fn run_to_end(
        &self,
        mut command: Command,
        name: &str,
    ) -> Result<(ExitStatus, Capture, Capture), SystemError> {
        // In a process group of its own a child gets no Ctrl-C from the terminal. The runner asks it to exit.
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
        let mut child = command.spawn().map_err(SystemError::while_trying(|| format!("start {name}")))?;
        let process = Pid::from_raw(i32::try_from(child.id()).expect("a process id"));
        self.add(process);
        let captured = capture(&mut child);
        if captured.is_err() {
            // Nobody reads the pipes of the run, so that it would block when they are full.
            ShutdownStage::Killed.apply(process);
        }
        // The process is reaped only after it was removed from the list of processes that get signals. Once it is
        // reaped, another process may get its id.
        let exited = await_end(process);
        self.remove(process);
        let end =
            exited.and_then(|()| child.wait()).map_err(SystemError::while_trying(|| format!("wait for {name}")))?;
        let (stdout, stderr) =
            captured.map_err(SystemError::while_trying(|| "start a thread to read the output of a run".to_owned()))?;
        Ok((end, stdout, stderr))
    }

    /// Runs a process in a process group of its own, and returns its end and its standard output.
    ///
    /// # Errors
    /// The process cannot be started, or its output cannot be read.
    pub fn output_of(&self, command: Command, name: &str) -> Result<(ExitStatus, String), SystemError> {
        self.run_to_end(command, name).map(|(end, output, _)| (end, output.text()))
    }

    /// Asks every process to exit, and each that is started later.
    pub fn terminate(&self) {
        self.shut_down(ShutdownStage::Terminating);
    }

    /// Adds a run that was just started.
    pub(super) fn add(&self, process: Pid) {
        let mut running = self.lock();
        running.alive.insert(process);
        // The shutdown may have begun after the run was started and before it was added here.
        running.stage.apply(process);
    }

    /// Removes a run that has ended, before it is reaped.
    pub(super) fn remove(&self, process: Pid) {
        self.lock().alive.remove(&process);
    }

    /// Whether no more runs may be started.
    pub(super) fn is_shutting_down(&self) -> bool {
        self.lock().stage != ShutdownStage::Running
    }

    /// Asks every run to exit, or kills it, and does the same with each run that is added later.
    pub(super) fn shut_down(&self, stage: ShutdownStage) {
        let mut running = self.lock();
        running.stage = stage;
        running.alive.iter().for_each(|&process| stage.apply(process));
    }

    fn lock(&self) -> MutexGuard<'_, RunningProcesses> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ShutdownStage {
    fn apply(self, process: Pid) {
        // Errors are ignored: the process may have ended by itself.
        match self {
            Self::Running => {}
            // The run ends its own nodes when it gets this signal. Only a killed run leaves processes of its group
            // behind.
            Self::Terminating => drop(kill(process, Signal::SIGTERM)),
            Self::Killed => drop(killpg(process, Signal::SIGKILL)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUND: CaptureLimit = CaptureLimit { head: 4, tail: 3 };

    #[test]
    fn the_beginning_and_the_end_are_kept() {
        assert_eq!(Capture::of(&b"abc"[..], BOUND).whole(), Some(b"abc".to_vec()));
        assert_eq!(Capture::of(&b"abcdefg"[..], BOUND).whole(), Some(b"abcdefg".to_vec()));
        let long = Capture::of(&b"abcdefghij"[..], BOUND);
        assert_eq!(long.text(), "abcd\n… 3 bytes omitted\nhij");
        assert_eq!(long.whole(), None);
    }
}
