//! Ends all processes of a run: a node ends with its parent, and the master kills what a killed guard has left.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use nix::sys::signal::Signal;
use nix::unistd::{Pid, getppid};
use rustix::process::{WaitId, WaitIdOptions, WaitOptions, waitid};
use splitbrain_core::base::SystemError;
use splitbrain_os::platform::platform;

/// Has this process killed when its parent ends, for whatever reason. On Linux, the parent is the thread that started it.
///
/// # Errors
/// The kernel refuses, or the parent process, `parent`, is already gone.
pub fn follow_parent(parent: i32) -> io::Result<()> {
    follow(parent, Signal::SIGKILL)
}

/// Has `signal` sent to this process when its parent ends.
pub(super) fn follow(parent: i32, signal: Signal) -> io::Result<()> {
    let parent = Pid::from_raw(parent);
    platform().signal_at_end_of(parent, signal)?;
    // If the parent has ended before, the signal may never come. This process then has another parent.
    if getppid() == parent { Ok(()) } else { Err(io::Error::other("the parent process has exited")) }
}

/// Kills the processes that a run has left, when it is dropped.
///
/// splitbrain's own nodes start no processes, and a guard kills those of its program. If a guard is killed, the master
/// kills the processes below it here. If the master is killed before it has done so, nothing ends these processes.
///
/// Only a process that carries out a single run may use this, because every child that it gets counts as one of the
/// run.
#[derive(Debug)]
pub struct Orphans {
    /// The children that existed before the run. A process that became this program by `exec` may have some.
    not_ours: BTreeSet<i32>,
}

impl Orphans {
    /// Takes charge of every process below this one that loses its own parent from now on.
    ///
    /// # Errors
    /// The kernel refuses.
    pub fn adopt() -> Result<Self, SystemError> {
        let refused = SystemError::while_trying(|| "become a subreaper for orphaned processes".to_owned());
        Ok(Self { not_ours: platform().track_descendants().map_err(refused)? })
    }
}

impl Drop for Orphans {
    fn drop(&mut self) {
        platform().end_descendants(&self.not_ours);
    }
}

/// Returns whether a child has ended, without reaping it.
pub(super) fn has_ended(child: Pid) -> bool {
    let child = rustix::process::Pid::from_raw(child.as_raw()).expect("a child has an id");
    match waitid(WaitId::Pid(child), WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT) {
        // macOS also reports a child that has only stopped.
        Ok(Some(status)) => status.exited() || status.killed() || status.dumped(),
        Ok(None) => false,
        // The child has been reaped already.
        Err(_) => true,
    }
}

/// Waits until this child has ended, and returns its exit status. rustix is used because nix cannot represent every
/// signal that may kill a child.
pub(super) fn exit_status(child: Pid) -> io::Result<Option<ExitStatus>> {
    let ended = rustix::process::waitpid(rustix::process::Pid::from_raw(child.as_raw()), WaitOptions::empty())?;
    Ok(ended.map(|(_, status)| ExitStatus::from_raw(status.as_raw())))
}
