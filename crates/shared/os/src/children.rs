//! Runs child processes to their ends, from several threads, and stops all of them at a shutdown.
//!
//! Output is read while a child runs, so that it never blocks on a full pipe. Each child has its own process group:
//! signals from the terminal reach only the parent, which asks each child to exit. A child stops its own descendants.

mod resident;

use std::collections::BTreeSet;
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use rustix::io::retry_on_intr;
use rustix::process::{WaitId, WaitIdOptions, waitid};
use splitbrain_core::base::SystemError;

pub use self::resident::{ResidentChild, SUCCEEDED};
use crate::capture::{Capture, STDERR_LIMIT, STDOUT_LIMIT};
use crate::platform::platform;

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
pub enum ShutdownStage {
    /// The runner is not shutting down.
    #[default]
    Running,
    /// All runs have been asked to exit.
    Terminating,
    /// All runs have been killed.
    Killed,
}

impl ChildProcesses {
    /// Starts a process that ends with the runner's shutdown, and waits for it. Returns its exit status, standard
    /// output and standard error. `name` is for error messages.
    ///
    /// # Errors
    /// The process cannot be started, or its output cannot be read.
    pub fn run_to_end(&self, mut command: Command, name: &str) -> Result<(ExitStatus, Capture, Capture), SystemError> {
        command.stdin(Stdio::null());
        let mut child = self.start(&mut command).map_err(SystemError::while_trying(|| format!("start {name}")))?;
        let captured = capture(&mut child);
        if captured.is_err() {
            // Nobody reads the pipes of the run, so that it would block when they are full.
            ShutdownStage::Killed.apply(pid_of(&child));
        }
        let end = self.wait(&mut child).map_err(SystemError::while_trying(|| format!("wait for {name}")))?;
        let (stdout, stderr) =
            captured.map_err(SystemError::while_trying(|| "start a thread to read the output of a run".to_owned()))?;
        Ok((end, stdout, stderr))
    }

    /// Starts a process with pipes for its output.
    fn start(&self, command: &mut Command) -> io::Result<Child> {
        // In a process group of its own a child gets no Ctrl-C from the terminal. The runner asks it to exit.
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
        let child = platform().spawn(command)?;
        self.add(pid_of(&child));
        Ok(child)
    }

    fn wait(&self, child: &mut Child) -> io::Result<ExitStatus> {
        // The process is reaped only after it was removed from the list of processes that get signals. Once it is
        // reaped, another process may get its id.
        let exited = wait_without_reaping(child);
        self.lock().alive.remove(&pid_of(child));
        exited.and_then(|()| child.wait())
    }

    /// Adds a run that was just started.
    fn add(&self, process: Pid) {
        let mut running = self.lock();
        running.alive.insert(process);
        // The shutdown may have begun after the run was started and before it was added here.
        running.stage.apply(process);
    }

    /// Whether no more runs may be started.
    pub fn is_shutting_down(&self) -> bool {
        self.lock().stage != ShutdownStage::Running
    }

    /// Asks every run to exit, or kills it, and does the same with each run that is added later.
    pub fn shut_down(&self, stage: ShutdownStage) {
        let mut running = self.lock();
        running.stage = stage;
        for &process in &running.alive {
            stage.apply(process);
        }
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

/// Describes an exit status, to complete a sentence such as "the run exited with code 1".
#[must_use]
pub fn end_in_words(end: ExitStatus) -> String {
    match end.signal() {
        Some(signal) => format!("was killed by signal {signal}"),
        None => format!("exited with code {}", end.code().unwrap_or_default()),
    }
}

fn pid_of(child: &Child) -> Pid {
    Pid::from_raw(child.id().cast_signed())
}

/// Reads standard output and standard error of a child to their ends. Fails if no thread can be started.
fn capture(child: &mut Child) -> io::Result<(Capture, Capture)> {
    let out = child.stdout.take().expect("started with a pipe");
    let err = child.stderr.take().expect("started with a pipe");
    std::thread::scope(|scope| {
        // Both pipes are read at the same time: a child that fills one of them would block while the other is read.
        let stderr = std::thread::Builder::new().spawn_scoped(scope, || Capture::of(err, STDERR_LIMIT))?;
        let stdout = Capture::of(out, STDOUT_LIMIT);
        Ok((stdout, stderr.join().expect("reading does not panic")))
    })
}

/// Waits until a child has exited, without reaping it.
fn wait_without_reaping(child: &Child) -> io::Result<()> {
    let pid = rustix::process::Pid::from_child(child);
    retry_on_intr(|| waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT))?;
    Ok(())
}
