//! Lets a signal end the wait for standard input, without a `poll` before each read.

use std::io;

use nix::libc;

/// Makes standard input non-blocking whenever a signal arrives. A read of the main thread then fails with `EAGAIN`,
/// also if it begins after the signal. Other syscalls are restarted.
///
/// # Errors
/// The signal cannot be caught.
pub fn unblock_stdin_on(signal: i32) -> io::Result<()> {
    // SAFETY: `F_SETFL` accesses no memory.
    let unblock = || _ = unsafe { libc::fcntl(libc::STDIN_FILENO, libc::F_SETFL, libc::O_NONBLOCK) };
    // SAFETY: `fcntl` is async-signal-safe, and the closure cannot panic.
    unsafe { signal_hook::low_level::register(signal, unblock) }.map(drop)
}
