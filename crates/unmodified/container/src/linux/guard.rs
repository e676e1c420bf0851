//! What a [guard](crate::guard) adds on Linux: namespaces, fixed addresses, and fewer capabilities for the program.

use std::convert::Infallible;
use std::fs::File;
use std::io;
use std::os::unix::net::UnixStream;
use std::process::{ExitCode, exit};

use nix::sys::personality::{self, Persona};
use nix::sys::prctl::{set_name, set_thp_disable};
use nix::unistd::{Pid, dup2_stdin, setpgid};
use splitbrain_sys::{ForkResult, fork, reset_signal_action};

use crate::command::SUPERVISOR_COMMAND;
use crate::guard::{
    FileProtection, GuardConfig, Guarded, HANDLED_SIGNALS, SAVE_STACKS, close_stdin_and_stdout, end_like, open_null,
    run_guarded,
};
use crate::linux::capabilities::{SERVER_CAPABILITIES, drop_namespace_capabilities, keep_capabilities};
use crate::linux::executable::Executable;
use crate::linux::ipc_keys::remove_listed_objects;
use crate::linux::namespaces::{enter_own_files, enter_with_storage, start_with_device};
use crate::linux::syscall_service::{forward_to_guard, serve_program, syscalls_for_guard};
use crate::linux::write_limits::limit_writes;
use crate::node_namespaces::NodeNamespaces;
use crate::process_tree::follow_parent;

/// The `main` function of `master node`, which takes the words after `node`.
type NodeMain = fn(&[String]) -> ExitCode;

/// Runs as a [guard](crate::guard()) that also isolates its program. If that is a supervisor, the child calls
/// `node_main`, which is faster than executing this program again.
///
/// # Errors
/// The kernel refuses, or the master is already gone. In both cases nothing was started.
pub fn isolating_guard(
    master: i32,
    config: &GuardConfig,
    words: &[String],
    node_main: NodeMain,
) -> io::Result<ExitCode> {
    let has_entered = match (&config.namespaces, &config.protection) {
        (Some(node @ NodeNamespaces { device: None, .. }), _) => {
            enter_with_storage(|kept| node.enter_for_supervisor(kept))?
        }
        (_, Some(FileProtection::Mounts(files))) => enter_with_storage(|kept| enter_own_files(files, kept))?,
        (_, Some(FileProtection::WritesOnlyBelow(_)) | None) => true,
    };
    if !has_entered {
        // The master has the reason. The log of the node is no place for it.
        return Ok(ExitCode::FAILURE);
    }
    // The directory of the list may be removed before this process ends.
    let ipc_keys = config.ipc_keys.as_ref().map(File::open).transpose()?;
    let status = run_guarded(master, config, || match &config.namespaces {
        Some(namespaces @ NodeNamespaces { device: Some(device), .. }) => {
            start_with_device(namespaces, device, config.wipe.as_ref(), words)
        }
        _ => start(config, words, node_main),
    });
    if let Some(list) = ipc_keys {
        remove_listed_objects(list);
    }
    status.map(end_like)
}

/// Starts the program in a process group of its own, with the guard's standard input and output.
fn start(config: &GuardConfig, words: &[String], node_main: NodeMain) -> io::Result<Pid> {
    let null = open_null()?;
    let guard = i32::try_from(std::process::id()).expect("a process id");
    let (to_program, to_guard) = (!syscalls_for_guard(config).is_empty()).then(UnixStream::pair).transpose()?.unzip();
    let ForkResult::Parent { child: process } = fork()? else {
        let Err(error) = become_program(guard, config, words, &null, to_guard, node_main);
        eprintln!("{error}");
        exit(1)
    };
    // Parent and child both set the group, because it must exist before the child calls `exec` and before the parent
    // sends signals to it. The slower one of them may fail.
    let _ = setpgid(process, process);
    if let Some(program) = to_program {
        serve_program(program, config)?;
    }
    close_stdin_and_stdout(&null)?;
    Ok(process)
}

/// Replaces this process by the user's program, which keeps the parent-death signal. Returns only on failure.
fn become_program(
    guard: i32,
    config: &GuardConfig,
    words: &[String],
    null: &File,
    to_guard: Option<UnixStream>,
    node_main: NodeMain,
) -> io::Result<Infallible> {
    follow_parent(guard)?;
    setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
    match config.guarded {
        Guarded::Program => keep_capabilities(SERVER_CAPABILITIES)?,
        Guarded::Helper => {}
        Guarded::Build => dup2_stdin(null)?,
    }
    // If the kernel refuses this, the master warns.
    let _ = disable_address_randomization();
    // The allocator of the master refuses huge pages for its process, and programs inherit that.
    // An error costs only speed.
    let _ = set_thp_disable(false);
    if config.guarded == Guarded::Helper && words.iter().take(SUPERVISOR_COMMAND.len()).eq(SUPERVISOR_COMMAND) {
        drop_guard_state(config)?;
        let code = node_main(&words[2..]);
        // An `ExitCode` does not reveal its number.
        exit((0..=u8::MAX).find(|number| ExitCode::from(*number) == code).map_or(1, i32::from));
    }
    if let Some(socket) = to_guard {
        forward_to_guard(&socket, config)?;
    }
    if let Some(writable) = config.writable_paths() {
        limit_writes(writable)?;
    }
    Err(Executable::find(words).exec(|command| command))
}

/// Makes a child of the guard what it would be after executing `/proc/self/exe`.
fn drop_guard_state(config: &GuardConfig) -> io::Result<()> {
    // `signal_hook` installs a handler only once, and the supervisor needs this one. Waking the guard does no harm.
    for signal in HANDLED_SIGNALS.into_iter().filter(|signal| *signal != SAVE_STACKS as i32) {
        reset_signal_action(signal);
    }
    if config.namespaces.is_some() {
        drop_namespace_capabilities()?;
    }
    // Only the guard has the name of the node.
    Ok(set_name(c"exe")?)
}

/// Makes programs behave alike in every run even if they order sets by the addresses of their elements.
pub(super) fn disable_address_randomization() -> nix::Result<()> {
    personality::set(personality::get()? | Persona::ADDR_NO_RANDOMIZE).map(drop)
}
