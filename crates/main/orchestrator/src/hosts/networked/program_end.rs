//! How a program with its own network has ended, on a machine that lives on.

use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use nix::sys::signal::Signal;
use splitbrain_core::wire::supervisor::crash_signal;

/// The end of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramEnd {
    /// Its exit status or its signal, in words.
    pub how: String,
    /// Its exit code, unless a signal has killed it.
    pub code: Option<i32>,
    /// The crash signal that its status shows, whoever has sent it.
    pub crash_signal: Option<i32>,
    /// Whether the script has asked for it.
    pub is_expected: bool,
}

impl ProgramEnd {
    /// Returns an unexpected end with this status, as `wait` returns it.
    #[must_use]
    pub fn from_wait_status(status: i32) -> Self {
        let exit = ExitStatus::from_raw(status);
        Self { how: how_it_died(exit), code: exit.code(), crash_signal: crash_signal(status), is_expected: false }
    }
}

/// Returns an exit status or a signal in words.
pub fn how_it_died(status: ExitStatus) -> String {
    match (status.signal(), status.code()) {
        (Some(signal), _) => {
            let name = Signal::try_from(signal).map_or("an unknown signal", Signal::as_str);
            format!("killed by signal {signal} ({name})")
        }
        (None, Some(code)) => format!("exit status {code}"),
        (None, None) => "it stopped".to_owned(),
    }
}
