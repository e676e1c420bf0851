//! Keeps a program from inheriting the ignored signals of whoever started the master.

use nix::libc;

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
