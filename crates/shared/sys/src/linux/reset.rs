//! Keeps a program from inheriting the fds and ignored signals of whoever started the master.

use std::{fs, io};

use nix::libc;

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
        reset_signal_action(signal);
    }
}

/// Restores the default action of a signal.
pub fn reset_signal_action(signal: i32) {
    // SAFETY: No code of this process runs for `SIG_DFL`. The call fails for the signals that libc reserves, and for
    // those whose action cannot change.
    unsafe { libc::signal(signal, libc::SIG_DFL) };
}
