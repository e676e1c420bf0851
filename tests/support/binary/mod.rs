//! The real `master` under test: how it is started, what it leaves behind, and what of it is golden.

use std::fs;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use splitbrain_core::base::shell_word;
use tempfile::TempDir;

use crate::support::files::repository_view;
use crate::support::process_state::restore_signals_for_children;
use crate::support::python::{common_variables, search_path};
use crate::support::waiting::holds_within;

/// The longest that any run under test may take: one that takes longer hangs. `.ci/arm64` sets the variable.
const BOUND: Duration =
    Duration::from_secs(if option_env!("SPLITBRAIN_TESTS_EMULATED").is_some() { 1_800 } else { 300 });

/// The variable that makes `master` print every failure in full.
pub const ALL_FAILURES: &str = "SPLITBRAIN_ALL_FAILURES";

/// A run under way.
pub struct Run {
    master: Child,
    /// Where it keeps what it keeps for the time of a run.
    temporary: TempDir,
}

impl Run {
    /// Starts `master` with these arguments and this script on its standard input.
    pub fn start(arguments: &[&str], script: impl Into<Vec<u8>>) -> Self {
        Self::start_in(repository_view(), arguments, script)
    }

    /// The same in another folder than that of this repository.
    pub fn start_in(folder: &Path, arguments: &[&str], script: impl Into<Vec<u8>>) -> Self {
        Self::begin(master_in(folder).args(arguments), script)
    }

    /// The same with whatever else the command says.
    pub fn begin(command: &mut Command, script: impl Into<Vec<u8>>) -> Self {
        let temporary = tempfile::tempdir().expect("a folder");
        command.env("TMPDIR", temporary.path());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut master = command.spawn().expect("master starts");
        let (mut input, script) = (master.stdin.take().expect("a pipe"), script.into());
        // A master that does not read its script is found by what it says.
        thread::spawn(move || input.write_all(&script).ok());
        Self { master, temporary }
    }

    /// The process id of master.
    pub fn process(&self) -> i32 {
        i32::try_from(self.master.id()).expect("a process id")
    }

    /// Waits until standard error has shown `text`, and discards everything up to its end.
    pub fn skip_stderr_until(&mut self, text: &'static str) {
        let mut stderr = self.master.stderr.take().expect("a pipe");
        let (sender, receiver) = channel();
        thread::spawn(move || {
            let (mut seen, mut byte) = (Vec::new(), [0]);
            while !seen.ends_with(text.as_bytes()) && stderr.read_exact(&mut byte).is_ok() {
                seen.extend(byte);
            }
            sender.send((stderr, seen))
        });
        let Ok((stderr, seen)) = receiver.recv_timeout(BOUND) else {
            kill(self.process(), "KILL");
            panic!("master has not printed {text:?} within {BOUND:?}");
        };
        assert!(seen.ends_with(text.as_bytes()), "master ended without {text:?}: {}", String::from_utf8_lossy(&seen));
        self.master.stderr = Some(stderr);
    }

    /// What it said in the end. It has left no file behind, but for what it may leave, and has told so.
    pub fn end(self) -> Output {
        let process = self.process();
        let (tell, told) = channel();
        thread::spawn(move || tell.send(self.master.wait_with_output()));
        match told.recv_timeout(BOUND) {
            Ok(output) => {
                let output = output.expect("master is our child");
                assert_left(self.temporary.path(), &output);
                output
            }
            Err(_) => {
                kill(process, "KILL");
                panic!("master has not ended within {BOUND:?}");
            }
        }
    }
}

/// `master`, to be started in a folder, and not in CI, wherever the tests run.
pub fn master_in(folder: &Path) -> Command {
    launcher_in(env!("CARGO_BIN_EXE_master"), folder)
}

/// Returns the command for a program that starts `master`, with the environment of [`master_in`].
pub fn launcher_in(program: impl AsRef<Path>, folder: &Path) -> Command {
    restore_signals_for_children();
    let mut command = Command::new(program.as_ref());
    command.current_dir(folder);
    for variable in ["CI", "TF_BUILD", "GITHUB_STEP_SUMMARY", "NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE"] {
        command.env_remove(variable);
    }
    // Behind a pipe, `master` would take the width of the terminal in which the tests run.
    command.env("COLUMNS", "0");
    // Many tests put several failures into one script, to save runs. Those of what users see first remove this.
    command.env(ALL_FAILURES, "1");
    command.envs(common_variables());
    command
}

/// Returns a value for `PATH` with which a shell finds `master`, `server` and `client`.
pub fn path_with_programs() -> String {
    let programs = Path::new(env!("CARGO_BIN_EXE_master")).parent().expect("it is a file");
    format!("{}:{}", programs.display(), search_path())
}

/// What a master that has ended has left in the folder for temporary files: nothing, unless the run failed; then its
/// record, which the last line on standard error names.
pub fn assert_left(temporary: &Path, output: &Output) {
    let within = |folder: &Path| -> Vec<_> {
        folder.read_dir().expect("our own folder").map(|entry| entry.expect("an entry").path()).collect()
    };
    let left = || within(temporary);
    if output.status.code().is_none() {
        // It was killed, and a process that outlives it does the rest.
        holds_within(BOUND, || left().is_empty());
    }
    let left = left();
    match record_of(output) {
        Some(record) => {
            let kept = record.parent().expect("all records have a folder");
            assert_eq!((left, within(kept)), (vec![kept.to_owned()], vec![record]), "only what is named: {output:#?}");
        }
        None => assert!(left.is_empty(), "{left:?} is left behind"),
    }
}

/// The record that the last line on standard error names.
pub fn record_of(output: &Output) -> Option<PathBuf> {
    record_named_in(&String::from_utf8_lossy(&output.stderr))
}

/// Returns the record that the last line of a text names.
pub fn record_named_in(text: &str) -> Option<PathBuf> {
    let words = shlex::split(text.lines().last()?.strip_prefix(RECORD)?)?;
    words.first().map(PathBuf::from)
}

/// How the line begins that shows the record of a run.
const RECORD: &str = "show: master show ";

/// Returns the standard output of a process, which must have succeeded.
#[track_caller]
pub fn stdout_of(output: &Output) -> String {
    assert!(output.status.success(), "{}", golden(output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Sends a signal to one process.
pub fn kill(process: i32, signal: &str) {
    let signal: Signal = format!("SIG{signal}").parse().expect("the name of a signal");
    signal::kill(Pid::from_raw(process), signal).unwrap_or_else(|error| panic!("no process {process}: {error}"));
}

/// Exit code, standard output and standard error as one text, in which the path of a temporary folder does not stand.
pub fn golden(output: &Output) -> String {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("master prints UTF-8");
    let code = output.status.code().expect("master is not killed by a signal");
    // Whether a run can be debugged depends on the host, and has tests of its own.
    let mut err: String = without_stacks(&text(&output.stderr))
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("debug: master debug "))
        .collect();
    if let Some(record) = record_of(output) {
        err = err.replace(&format!("{RECORD}{}", shell_word(record)), &format!("{RECORD}[record]"));
    }
    format!("exit code: {code}\nstdout:\n{}stderr:\n{err}", text(&output.stdout))
}

/// Removes the lines about stacks, which depend on the host's compilers and libraries.
pub fn without_stacks(errors: &str) -> String {
    let (mut kept, mut is_in_digest) = (String::new(), false);
    for line in errors.split_inclusive('\n') {
        is_in_digest = line == "  threads:\n" || is_in_digest && line.starts_with("    ");
        if !is_in_digest && !line.starts_with("stacks: ") {
            kept.push_str(line);
        }
    }
    kept
}

/// Counts the processes whose command line is `sleep SECONDS`.
pub fn sleepers(seconds: &str) -> usize {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let lines = processes.filter_map(|process| fs::read(process.path().join("cmdline")).ok());
    lines.filter(|line| *line == format!("sleep\0{seconds}\0").as_bytes()).count()
}
