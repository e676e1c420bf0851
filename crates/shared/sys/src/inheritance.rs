//! Controls what a program inherits across `execve`: open fds, the session and ignored signals.

use std::os::fd::{AsFd, FromRawFd as _, OwnedFd, RawFd};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::{io, mem, ptr};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::libc;

/// Lets the process of `command`, and no other child, inherit an fd under the same number.
pub fn pass_fd(command: &mut Command, fd: impl AsFd + Send + Sync + 'static) {
    let keep_open = move || Ok(fcntl(&fd, FcntlArg::F_SETFD(FdFlag::empty())).map(drop)?);
    // SAFETY: `fcntl` is async-signal-safe, and the closure does not allocate.
    unsafe { command.pre_exec(keep_open) };
}

/// Returns a duplicate of an inherited fd. Children inherit neither of them.
///
/// # Errors
/// The fd is not open.
pub fn adopt_fd(fd: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: `F_SETFD` accesses no memory, and leaves the fd open.
    Errno::result(unsafe { libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) })?;
    // SAFETY: So does `F_DUPFD_CLOEXEC`.
    let duplicate = Errno::result(unsafe { libc::fcntl(fd, libc::F_DUPFD_CLOEXEC, 0) })?;
    // SAFETY: The duplicate is open, and has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(duplicate) })
}

/// Makes the process of `command` the leader of a new session.
pub fn start_new_session(command: &mut Command) {
    let leave = || Ok(nix::unistd::setsid().map(drop)?);
    // SAFETY: `setsid` is async-signal-safe, and the closure does not allocate.
    unsafe { command.pre_exec(leave) };
}

/// Returns whether this process ignores a signal.
#[must_use]
pub fn is_ignored(signal: i32) -> bool {
    // SAFETY: The struct has only integers and optional pointers.
    let mut action: libc::sigaction = unsafe { mem::zeroed() };
    // SAFETY: Without a new action, the call only writes to `action`.
    let result = unsafe { libc::sigaction(signal, ptr::null(), &raw mut action) };
    result == 0 && action.sa_sigaction == libc::SIG_IGN
}
