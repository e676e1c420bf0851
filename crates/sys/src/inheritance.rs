//! Controls what a program inherits across `execve`: open fds and ignored signals.

use std::os::fd::{BorrowedFd, FromRawFd as _, OwnedFd, RawFd};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::{fs, io};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::libc;

/// Lets the process of `command`, and no other child, inherit an fd under the same number.
pub fn pass_fd(command: &mut Command, fd: BorrowedFd<'static>) {
    let keep_open = move || Ok(fcntl(fd, FcntlArg::F_SETFD(FdFlag::empty())).map(drop)?);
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

/// Sets `FD_CLOEXEC` on every fd except stdin, stdout and stderr.
///
/// # Errors
/// `/proc/self/fd` cannot be listed.
pub fn close_other_fds_on_exec() -> io::Result<()> {
    for entry in fs::read_dir("/proc/self/fd")? {
        let fd = entry?.file_name().to_str().and_then(|name| name.parse::<i32>().ok());
        if let Some(fd) = fd.filter(|fd| *fd > libc::STDERR_FILENO) {
            // SAFETY: `F_SETFD` accesses no memory, and leaves the fd open for its owner. It fails only if the fd has been
            // closed since it was listed.
            unsafe { libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) };
        }
    }
    Ok(())
}

/// Restores the default action of every signal. `execve` does that only for signals with a handler.
pub fn reset_signal_actions() {
    for signal in 1..=libc::SIGRTMAX() {
        // SAFETY: No code of this process runs for `SIG_DFL`. The call fails for the signals that libc reserves, and for
        // those whose action cannot change.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
}
