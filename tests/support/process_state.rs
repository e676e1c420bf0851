//! Sets what the processes of a test inherit: signal dispositions and resource limits.

use std::ffi::OsStr;
use std::process::Command;
use std::sync::Arc;

use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT};

/// Keeps later children from ignoring the signals that `nohup` and `&` have made this process ignore.
///
/// A handler that does nothing has the same effect here, but `execve` resets it to the default action.
pub fn restore_signals_for_children() {
    for signal in [SIGHUP, SIGINT, SIGQUIT] {
        if splitbrain_sys::is_ignored(signal) {
            signal_hook::flag::register(signal, Arc::default()).expect("these signals can be caught");
        }
    }
}

/// Returns the command for a program that runs after a shell command such as `ulimit -Sn 64`, and dumps no core.
pub fn limited(ulimit: &str, program: impl AsRef<OsStr>) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-ec", &format!("ulimit -c 0\n{ulimit}\nexec \"$@\""), "sh"]).arg(program);
    shell
}
