//! The guard of a node that is a program of the user's: no process that the program starts outlives the program or the
//! master.
//!
//! The guard is the parent of the program, or of the first process of the program's PID namespace. The guard's own
//! parent is the master. The guard passes SIGTERM on to the program, and ends in the way in which the program ends:
//! with its exit status, or by its signal.
//!
//! The guard kills every process below itself when the program ends, when the master tells it to, and when its parent
//! is gone. That includes processes that left the program's group or session, or whose own parent has ended.
//!
//! Deliberately missing: a reaction to SIGKILL, which the guard cannot catch. The master then kills what is left.

use std::fs::File;
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{ExitCode, ExitStatus, exit};

use nix::sys::signal::{SigSet, Signal, kill, killpg};
use nix::unistd::{Pid, dup2_stdin, dup2_stdout};
use serde::{Deserialize, Serialize};
use signal_hook::consts::{SIGCHLD, SIGCONT, SIGKILL, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level;
use splitbrain_core::wire::supervisor::NOT_STARTED;
use splitbrain_os::platform::{ProcessMark, platform};

use crate::command::program_command;
use crate::config::RawPath;
use crate::node_namespaces::NodeNamespaces;
use crate::own_files::OwnFiles;
use crate::process_tree::{exit_status, follow, has_ended};
use crate::wipe_findings::{WipeFinding, WipeMonitorConfig};

/// The signal that ends a guard and all processes below it. It comes from the master, or when the
/// guard's parent ends. A guard that has not installed its handlers yet dies of this signal, and has started nothing by
/// then.
pub const END: Signal = Signal::SIGUSR1;
/// The signal that makes a guard stop its program until the guard gets SIGCONT.
pub const PAUSE: Signal = Signal::SIGTSTP;
/// The signal that makes a guard restrict its program to the CPUs of the master's thread. It would kill a guard
/// without handlers, so the master sends it only after the program has answered.
pub const JOIN_PROCESSOR: Signal = Signal::SIGUSR2;
/// The signal that asks a supervisor for the stacks of its threads. A guard passes it on, and a process without a handler
/// ignores it.
pub const SAVE_STACKS: Signal = Signal::SIGURG;
pub(super) const HANDLED_SIGNALS: [i32; 7] =
    [SIGCHLD, SIGTERM, SIGCONT, PAUSE as i32, JOIN_PROCESSOR as i32, SAVE_STACKS as i32, END as i32];

/// The configuration of a guard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GuardConfig {
    /// The thread on whose CPUs the program runs after [`JOIN_PROCESSOR`].
    pub master_thread: i32,
    /// How the processes of the program are recognized where no subreaper collects them.
    pub mark: ProcessMark,
    /// What it starts.
    pub guarded: Guarded,
    /// The namespaces that it creates for that.
    pub namespaces: Option<NodeNamespaces>,
    /// How it protects the host's files from a program that has neither a supervisor nor a network.
    pub protection: Option<FileProtection>,
    /// The list of the IPC objects that it removes at the end, if the supervisor emulates the namespaces.
    pub ipc_keys: Option<RawPath>,
    /// Set if the node was wiped, and has no supervisor.
    pub wipe: Option<WipeMonitorConfig>,
}

impl GuardConfig {
    /// Returns the only paths below which the program may change files, if it has no mounts that see to that.
    #[must_use]
    pub fn writable_paths(&self) -> Option<&[RawPath]> {
        if let Some(FileProtection::WritesOnlyBelow(paths)) = &self.protection { Some(paths) } else { None }
    }

    /// Returns the configuration of a guard without namespaces, which the calling thread starts.
    #[must_use]
    pub fn new(guarded: Guarded) -> Self {
        Self {
            master_thread: platform().thread_id(),
            mark: ProcessMark::unique(),
            guarded,
            namespaces: None,
            protection: None,
            ipc_keys: None,
            wipe: None,
        }
    }
}

/// How a guard keeps a program from changing the host's files.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FileProtection {
    /// It mounts the program's own files in a new namespace.
    Mounts(OwnFiles),
    /// It allows changes only below these paths, if the host can do that.
    WritesOnlyBelow(Vec<RawPath>),
}

/// What a guard starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guarded {
    /// A program under test, which keeps only the capabilities of a server.
    Program,
    /// A supervisor, a sandbox or the first process of a PID namespace. It needs more capabilities, and drops them for
    /// the program that it starts.
    Helper,
    /// The sandbox of a build: a helper whose standard input is `/dev/null`.
    Build,
}

/// The reason for which [`watch`] returned.
enum WatchEnd {
    /// The program ended, and is not reaped yet.
    Program,
    /// The guard got the signal to end, [`END`].
    End,
}

/// Runs a program until it ends or the process `master`, the parent of this process, ends; then kills all processes
/// that the program has left. Returns the program's exit code, or dies of the same signal as the program.
///
/// # Errors
/// The kernel refuses, or the master is already gone. In both cases nothing was started.
pub fn guard(master: i32, config: &GuardConfig, words: &[String]) -> io::Result<ExitCode> {
    if let Some(wipe) = &config.wipe {
        wipe.report(&WipeFinding::Unwatched)?;
    }
    let start = || {
        let (mut command, null) = (program_command(words)?, open_null()?);
        config.mark.apply_to(&mut command);
        #[expect(clippy::zombie_processes, reason = "`run_guarded` reaps it by its pid")]
        let program = command.process_group(0).spawn().unwrap_or_else(|error| {
            // The master knows this line by its beginning.
            eprintln!("{}", not_started(&words[0], &error));
            exit(1)
        });
        close_stdin_and_stdout(&null)?;
        Ok(Pid::from_raw(program.id().cast_signed()))
    };
    run_guarded(master, config, start).map(end_like)
}

/// Calls `start`, which returns the leader of a new process group. Returns how that has ended, when nothing is left of it.
pub(super) fn run_guarded(
    master: i32,
    config: &GuardConfig,
    start: impl FnOnce() -> io::Result<Pid>,
) -> io::Result<ExitStatus> {
    let spared = platform().track_descendants()?;
    // From here on signals are queued until `watch` reads them, so none is lost while the program starts.
    let mut signals = Signals::new(HANDLED_SIGNALS)?;
    // The mask is inherited from whoever has started the master, and would hide these signals.
    SigSet::empty().thread_set_mask()?;
    follow(master, END)?;
    let group = start()?;
    let watched = watch(config, group, &mut signals);
    // The program is not reaped yet, so this pid still names its process group and no other.
    platform().kill_group(group, &config.mark);
    let status = exit_status(group);
    platform().end_descendants(&spared);
    match watched {
        WatchEnd::Program => status?.ok_or_else(|| io::Error::other("the program has no exit status")),
        // The program was killed, and the master is told so: it takes the end of the guard for that of the program.
        WatchEnd::End => Ok(ExitStatus::from_raw(SIGKILL)),
    }
}

pub(super) fn open_null() -> io::Result<File> {
    File::options().read(true).write(true).open("/dev/null")
}

/// Closes standard input and output, so that the master sees their ends when the program closes them.
pub(super) fn close_stdin_and_stdout(null: &File) -> io::Result<()> {
    dup2_stdin(null)?;
    Ok(dup2_stdout(null)?)
}

/// Describes why a program could not be started, with a hint if its file exists.
#[must_use]
pub fn not_started(program: &str, error: &io::Error) -> io::Error {
    // The kernel reports a missing file and a missing interpreter with the same error.
    let has_no_interpreter =
        error.kind() == io::ErrorKind::NotFound && program.contains('/') && Path::new(program).exists();
    let hint = if has_no_interpreter {
        "; its first line names a program that is not there, or ends with a carriage return"
    } else {
        ""
    };
    io::Error::new(error.kind(), format!("{NOT_STARTED} `{program}`: {error}{hint}"))
}

/// Passes signals on to the program, which leads the process group `group`, until the program has ended or this guard
/// has to end.
fn watch(config: &GuardConfig, group: Pid, signals: &mut Signals) -> WatchEnd {
    let thread = Pid::from_raw(config.master_thread);
    for signal in signals.forever() {
        match signal {
            // Errors of `killpg` are ignored in all arms: the program may have ended already, which SIGCHLD reports.
            signal if signal == PAUSE as i32 => pause(config, group),
            SIGCONT => drop(killpg(group, Signal::SIGCONT)),
            signal if signal == JOIN_PROCESSOR as i32 => platform().set_cpus(group, &platform().cpus_of(thread)),
            signal if signal == SAVE_STACKS as i32 => drop(killpg(group, SAVE_STACKS)),
            SIGCHLD => {
                platform().reap_all_but(group);
                if has_ended(group) {
                    return WatchEnd::Program;
                }
            }
            SIGTERM => drop(killpg(group, Signal::SIGTERM)),
            // The guard handles one more signal, [`END`].
            _ => return WatchEnd::End,
        }
    }
    WatchEnd::End
}

/// Stops the program. An error means that it has ended already.
fn pause(config: &GuardConfig, group: Pid) {
    let _ = killpg(group, Signal::SIGSTOP);
    // The first process of a node's namespaces leads the group. Commands need it while the program is paused.
    if config.namespaces.as_ref().is_some_and(|namespaces| namespaces.device.is_some()) {
        let _ = kill(group, Signal::SIGCONT);
    }
}

/// Ends this process by the signal that killed the program, or returns the program's exit code.
pub(super) fn end_like(status: ExitStatus) -> ExitCode {
    match (status.code(), status.signal()) {
        (Some(code), _) => u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from),
        (None, Some(signal)) => die_of(signal),
        (None, None) => ExitCode::FAILURE,
    }
}

/// Ends this process by a signal. It leaves no core dump, which would replace the one of the program.
pub fn die_of(signal: i32) -> ExitCode {
    platform().forbid_core_dump();
    // The first call resets signals for which a handler is installed, and raises them. Signals that it does not know
    // have their default action already.
    let _ = low_level::emulate_default_handler(signal);
    let _ = low_level::raise(signal);
    ExitCode::FAILURE
}
