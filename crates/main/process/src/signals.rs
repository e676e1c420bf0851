//! Waits for signals, and kills the processes of an interrupted run.

use std::io::{self, IsTerminal as _};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread::sleep;
use std::time::Duration;

use signal_hook::consts::SIGINT;
use signal_hook::iterator::Signals;
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_orchestrator::{Interruption, SignalEffect};
use splitbrain_os::signals::{end_if_interrupted, ending_signals, note_signal};

/// Signals within this time count as one, because `timeout` sends its signal to the program, and then to the program's
/// group.
const SAME_SIGNAL: Duration = Duration::from_millis(100);

/// Listens for SIGINT, SIGTERM and SIGHUP from now on. A second signal makes the master exit at once.
///
/// # Errors
/// The signals cannot be caught, or no thread can be started.
pub fn listen_for_signals() -> Result<Interruption, SystemError> {
    let interruption = Interruption::default();
    let mut signals = Signals::new(ending_signals())
        .map_err(SystemError::while_trying(|| "catch SIGINT, SIGTERM and SIGHUP".to_owned()))?;
    let shared = interruption.clone();
    let wait = move || {
        loop {
            let Some(signal) = signals.wait().next() else { continue };
            log::info!(target: PROCESSES, "the master receives signal {signal}");
            if signal == SIGINT {
                return_before_echo();
            }
            if signal == SIGINT && shared.cancellation().is_allowed() {
                shared.tell_listener(SignalEffect::EndsCommand);
                shared.cancellation().request();
                continue;
            }
            note_signal(signal);
            if shared.mark_interrupted() {
                exit_at_once(&shared, Verdict::Interrupted);
            }
            shared.end_all();
            shared.tell_listener(SignalEffect::EndsRun);
            sleep(SAME_SIGNAL);
            for _duplicate in signals.pending() {}
        }
    };
    std::thread::Builder::new()
        .spawn(wait)
        .map_err(SystemError::while_trying(|| "start the thread that waits for signals".to_owned()))?;
    Ok(interruption)
}

/// Lets SIGINT, SIGTERM and SIGHUP kill the process whenever `condition` is set.
///
/// # Errors
/// The signals cannot be caught.
pub fn die_of_signals_while(condition: &Arc<AtomicBool>) -> io::Result<()> {
    for signal in ending_signals() {
        signal_hook::flag::register_conditional_default(signal, Arc::clone(condition))?;
    }
    Ok(())
}

/// Removes the temporary directory, and exits without waiting for the main thread.
pub fn exit_at_once(interruption: &Interruption, verdict: Verdict) -> ! {
    interruption.remove_temporary();
    end_if_interrupted(verdict);
    std::process::exit(i32::from(verdict.exit_code()))
}

/// Moves the cursor before the `^C` that a terminal has echoed, so that the next message is not glued to it.
fn return_before_echo() {
    if io::stderr().is_terminal() {
        // The main thread may hold the lock of standard error. An error means that the terminal is gone.
        let _ = rustix::io::write(io::stderr(), b"\r");
    }
}
