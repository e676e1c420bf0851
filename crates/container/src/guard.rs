//! The guard of a node that is a program of the user's: no process that the program starts outlives the program or the
//! master.
//!
//! The guard is the parent of the program, or of the first process of the program's PID namespace. The guard's own
//! parent is the master. The guard passes SIGTERM on to the program, and ends in the way in which the program ends:
//! with its exit status, or by its signal.
//!
//! The guard kills every process below itself when the program ends, when the master tells it to, and when its parent
//! is gone. It is a subreaper, so it also finds processes that left the program's group or session, or whose own parent
//! has ended.
//!
//! Deliberately missing: a reaction to SIGKILL, which the guard cannot catch. The kernel then kills the program, and
//! the master adopts the other processes.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fs::File;
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{ExitCode, ExitStatus, exit};

use nix::sched::{sched_getaffinity, sched_setaffinity};
use nix::sys::personality::{self, Persona};
use nix::sys::prctl::{set_child_subreaper, set_dumpable, set_thp_disable};
use nix::sys::signal::{SigSet, Signal, killpg};
use nix::sys::wait::{Id, WaitStatus, waitid};
use nix::unistd::{Pid, dup2_stdin, dup2_stdout, gettid, setpgid};
use serde::{Deserialize, Serialize};
use signal_hook::consts::{SIGCHLD, SIGCONT, SIGKILL, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level;
use splitbrain_core::wire::supervisor::NOT_STARTED;
use splitbrain_sys::{ForkResult, fork};

use crate::capabilities::{SERVER_CAPABILITIES, keep_capabilities};
use crate::command::program_command;
use crate::config::RawPath;
use crate::ipc_keys::remove_listed_objects;
use crate::namespaces::{NodeNamespaces, enter_private_folders, start_with_device};
use crate::process_tree::{PEEK, end_children, exit_status, follow, follow_parent, reap_all_but};

/// The signal that ends a guard and all processes below it. It comes from the master, or from the kernel when the
/// guard's parent ends. A guard that has not installed its handlers yet dies of this signal, and has started nothing by
/// then.
pub const END: Signal = Signal::SIGUSR1;
/// The signal that makes a guard stop its program until the guard gets SIGCONT.
pub const PAUSE: Signal = Signal::SIGTSTP;
/// The signal that makes a guard restrict its program to the CPUs of the master's thread. It would kill a guard
/// without handlers, so the master sends it only after the program has answered.
pub const JOIN_PROCESSOR: Signal = Signal::SIGUSR2;

/// The configuration of a guard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GuardConfig {
    /// The thread on whose CPUs the program runs after [`JOIN_PROCESSOR`].
    pub master_thread: i32,
    /// What it starts.
    pub guarded: Guarded,
    /// The namespaces that it creates for that.
    pub namespaces: Option<NodeNamespaces>,
    /// The list of the IPC objects that it removes at the end, if the supervisor emulates the namespaces.
    pub ipc_keys: Option<RawPath>,
}

impl GuardConfig {
    /// Returns the configuration of a guard without namespaces, which the calling thread starts.
    #[must_use]
    pub fn new(guarded: Guarded) -> Self {
        Self { master_thread: gettid().as_raw(), guarded, namespaces: None, ipc_keys: None }
    }
}

/// What a guard starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guarded {
    /// A program under test, which keeps only [`SERVER_CAPABILITIES`].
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
    if let Some(namespaces @ NodeNamespaces { device: None, .. }) = &config.namespaces
        && !enter_private_folders(namespaces)?
    {
        // The master has the reason. The log of the node is no place for it.
        return Ok(ExitCode::FAILURE);
    }
    // The directory of the list may be removed before this process ends.
    let ipc_keys = config.ipc_keys.as_ref().map(File::open).transpose()?;
    set_child_subreaper(true)?;
    // From here on signals are queued until `watch` reads them, so none is lost while the program starts.
    let mut signals = Signals::new([SIGCHLD, SIGTERM, SIGCONT, PAUSE as i32, JOIN_PROCESSOR as i32, END as i32])?;
    // The mask is inherited from whoever has started the master, and would hide these signals.
    SigSet::empty().thread_set_mask()?;
    follow(master, END)?;
    let group = match &config.namespaces {
        Some(namespaces @ NodeNamespaces { device: Some(device), .. }) => start_with_device(namespaces, device, words)?,
        _ => start(config.guarded, words)?,
    };
    let watched = watch(Pid::from_raw(config.master_thread), group, &mut signals);
    // The program is not reaped yet, so this pid still names its process group and no other. An error is ignored:
    // `end_children` kills what is left.
    let _ = killpg(group, Signal::SIGKILL);
    let status = exit_status(group);
    end_children(&BTreeSet::new());
    if let Some(list) = ipc_keys {
        remove_listed_objects(list);
    }
    match watched {
        WatchEnd::Program => Ok(status?.map_or(ExitCode::FAILURE, end_like)),
        // The program was killed, and the master is told so: it takes the end of the guard for that of the program.
        WatchEnd::End => Ok(die_of(SIGKILL)),
    }
}

/// Starts the program in a process group of its own, with the guard's standard input and output. The guard closes both
/// for itself: otherwise the master would not see the end of the pipes when the program closes them.
fn start(guarded: Guarded, words: &[String]) -> io::Result<Pid> {
    let null = File::options().read(true).write(true).open("/dev/null")?;
    let guard = i32::try_from(std::process::id()).expect("a process id");
    let ForkResult::Parent { child: process } = fork()? else {
        let Err(error) = become_program(guard, guarded, words, &null);
        eprintln!("{error}");
        exit(1)
    };
    // Parent and child both set the group, because it must exist before the child calls `exec` and before the parent
    // sends signals to it. The slower one of them may fail.
    let _ = setpgid(process, process);
    dup2_stdin(&null)?;
    dup2_stdout(&null)?;
    Ok(process)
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

/// Replaces this process by the user's program, which keeps the parent-death signal. Returns only on failure.
fn become_program(guard: i32, guarded: Guarded, words: &[String], null: &File) -> io::Result<Infallible> {
    follow_parent(guard)?;
    setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
    match guarded {
        Guarded::Program => keep_capabilities(SERVER_CAPABILITIES)?,
        Guarded::Helper => {}
        Guarded::Build => dup2_stdin(null)?,
    }
    // If the kernel refuses this, the master warns.
    let _ = disable_address_randomization();
    // The allocator of the master refuses huge pages for its process, and programs inherit that.
    let _ = set_thp_disable(false);
    let error = program_command(words)?.exec();
    Err(not_started(&words[0], &error))
}

/// Makes programs behave alike in every run even if they order sets by the addresses of their elements.
pub(super) fn disable_address_randomization() -> nix::Result<()> {
    personality::set(personality::get()? | Persona::ADDR_NO_RANDOMIZE).map(drop)
}

/// Passes signals on to the program, which leads the process group `group`, until the program has ended or this guard
/// has to end.
fn watch(thread: Pid, group: Pid, signals: &mut Signals) -> WatchEnd {
    for signal in signals.forever() {
        match signal {
            // Errors of `killpg` are ignored in all arms: the program may have ended already, which SIGCHLD reports.
            signal if signal == PAUSE as i32 => drop(killpg(group, Signal::SIGSTOP)),
            SIGCONT => drop(killpg(group, Signal::SIGCONT)),
            signal if signal == JOIN_PROCESSOR as i32 => {
                let _ = sched_getaffinity(thread).and_then(|cpus| sched_setaffinity(group, &cpus));
            }
            SIGCHLD => {
                reap_all_but(group);
                // nix returns an error for a child that was killed by a signal which it cannot name.
                if waitid(Id::Pid(group), PEEK) != Ok(WaitStatus::StillAlive) {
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
    let _ = set_dumpable(false);
    // The first call resets signals for which a handler is installed, and raises them. Signals that it does not know
    // have their default action already.
    let _ = low_level::emulate_default_handler(signal);
    let _ = low_level::raise(signal);
    ExitCode::FAILURE
}
