//! The command lines by which this program starts itself as a node or as a helper process of nodes: `master node
//! --parent PROCESS …`.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::{env, io};

use splitbrain_os::platform::platform;

/// Environment variables that keep the allocator of splitbrain's own small processes from reserving much memory, so
/// that they start sooner. A guard gets them only if it starts a supervisor, which removes them for its programs.
pub const SMALL_ALLOCATOR: [(&str, &str); 2] = [("MIMALLOC_ALLOW_THP", "0"), ("MIMALLOC_ARENA_RESERVE", "65536")];

/// The variable of a supervisor's environment that limits a turn of a thread to so many seconds of CPU time. Unlike
/// wall time, that does not depend on the load of the host.
pub const TURN_SECONDS: &str = "SPLITBRAIN_TURN_SECONDS";

/// The first words of the command line of a sandbox's own processes.
pub const SANDBOX_COMMAND: [&str; 5] = ["/proc/self/exe", "node", "--parent", "0", "sandbox"];

/// The first words of the command line of a supervisor. Those of its program follow.
pub const SUPERVISOR_COMMAND: [&str; 6] = ["/proc/self/exe", "node", "--parent", "0", "supervise", "--"];

/// Returns a command that runs the program `master` as a node process, which ends when the process `parent` ends. The
/// caller appends the role of the process and the arguments of that role.
pub fn node_command(master: impl AsRef<OsStr>, parent: u32) -> Command {
    splitbrain_sys::leave_tracee_mode();
    let mut command = Command::new(master);
    command.arg("node").arg("--parent").arg(parent.to_string());
    command
}

/// Returns a command that runs the program of this process as a node process, which ends when the process `parent`
/// ends. `parent` is 0 for the first process of a PID namespace, which sees its parent by that pid.
pub fn own_command(parent: u32) -> Command {
    let mut command = node_command(platform().own_program(), parent);
    command.arg0(env::args_os().next().unwrap_or_default());
    command
}

/// Returns the command for a program and its arguments.
///
/// # Errors
/// `words` is empty.
pub fn program_command(words: &[String]) -> io::Result<Command> {
    let mut command = Command::new(words.first().ok_or_else(|| io::Error::other("no program to run"))?);
    command.args(&words[1..]);
    Ok(command)
}
