//! Listens for signals, and tells the user what a long run is waiting for.

use std::io::{self, IsTerminal as _};

use splitbrain_console::enable_run_progress;
use splitbrain_core::base::SystemError;
use splitbrain_orchestrator::{Interruption, Waits};
use splitbrain_process::listen_for_signals;

use crate::shared::output::tell;

/// Listens for signals, and tells the user of long waits and of the progress of one run at a time.
pub fn listen() -> Result<Interruption, SystemError> {
    let interruption = listen_for_signals()?;
    show_progress(interruption.waits())?;
    Ok(interruption)
}

/// Tells the user of long waits, and of the progress of the run.
pub fn show_progress(waits: &Waits) -> Result<(), SystemError> {
    enable_run_progress(waits);
    announce(waits)
}

/// Tells the user of long waits, if standard error is a terminal. A file must not depend on the speed of the machine.
pub fn announce(waits: &Waits) -> Result<(), SystemError> {
    if io::stderr().is_terminal() { waits.announce(|line| tell(line)) } else { Ok(()) }
}
