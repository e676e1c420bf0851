//! The signals that end `master`, `server` and `client`, and the way in which these programs end then.
//!
//! 1. SIGHUP stays ignored if the program was started so: `nohup server 1 &` outlives its terminal.
//! 2. On a terminal, a program that Ctrl-C has stopped dies of SIGINT. After a program that exits by itself, a shell
//!    would continue its loop, whatever the exit code is. `$?` is 130 in both cases.

use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::sync::atomic::{AtomicI32, Ordering};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::low_level::emulate_default_handler;
use splitbrain_core::base::Verdict;

/// The signal that ended this program. The initial value stands for Ctrl-C in a line editor, which reads it as a key:
/// then there is no signal.
static ENDED_BY: AtomicI32 = AtomicI32::new(SIGINT);

/// Returns the signals that end this program. SIGHUP is missing if the program was started with SIGHUP ignored.
#[must_use]
pub fn ending_signals() -> Vec<i32> {
    if splitbrain_sys::is_ignored(SIGHUP) { vec![SIGINT, SIGTERM] } else { vec![SIGINT, SIGTERM, SIGHUP] }
}

/// Stores the signal that ends this program, for [`end_if_interrupted`].
pub fn note_signal(signal: i32) {
    ENDED_BY.store(signal, Ordering::Release);
}

/// Ends this process by SIGINT if Ctrl-C interrupted the run and the program is on a terminal.
pub fn end_if_interrupted(verdict: Verdict) {
    let has_terminal = io::stdin().is_terminal() || io::stdout().is_terminal() || io::stderr().is_terminal();
    if verdict == Verdict::Interrupted && has_terminal && ENDED_BY.load(Ordering::Acquire) == SIGINT {
        // This does not return, unless the signal cannot be sent. Then the caller's exit code reports the interruption.
        let _ = emulate_default_handler(SIGINT);
    }
}

/// Flushes standard output, and returns the exit code for `verdict`. An interrupted program ends here, by its signal.
#[must_use]
pub fn exit_code(verdict: Verdict) -> ExitCode {
    // An error is ignored, as it would be when `main` returns. A death by a signal would skip that flush.
    let _ = io::stdout().flush();
    end_if_interrupted(verdict);
    verdict.into()
}
