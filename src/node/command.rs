//! The command lines by which this program starts itself as a node or as a helper process of nodes: `master node
//! --parent PROCESS …`.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Environment variables that keep the allocator of splitbrain's own small processes from reserving much memory. To
/// clear a huge page of 2 MB and to reserve an arena of 1 GB would take a quarter of the time in which such a process
/// starts. Programs of users do not get these variables.
pub const SMALL_ALLOCATOR: [(&str, &str); 2] = [("MIMALLOC_ALLOW_THP", "0"), ("MIMALLOC_ARENA_RESERVE", "65536")];

/// The variable of a supervisor's environment that limits a turn of a thread to so many seconds of processor time. Unlike
/// wall time, that does not depend on the load of the machine.
pub const TURN_SECONDS: &str = "SPLITBRAIN_TURN_SECONDS";

/// Returns a command that runs the program `master` as a node process, which ends when the process `parent` ends. The
/// caller appends the role of the process and the arguments of that role.
pub fn node_command(master: impl AsRef<OsStr>, parent: u32) -> Command {
    let mut command = Command::new(master);
    command.arg("node").arg("--parent").arg(parent.to_string());
    command
}

/// Returns a command that runs the program of this process as a node process, which ends when the process `parent`
/// ends. `parent` is 0 for the first process of a process namespace, which sees its parent by that number.
pub(super) fn own_command(parent: u32) -> Command {
    let mut command = node_command("/proc/self/exe", parent);
    command.arg0(std::env::args_os().next().unwrap_or_default());
    command
}
