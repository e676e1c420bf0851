//! Ends a run early: after SIGINT, SIGTERM or SIGHUP, and at the limit of its wall time.
//!
//! A thread waits for the signal, and then ends every node. The main thread may be blocked on a node at that time. It
//! reads the end of that node's pipe, finds that the run is interrupted, and ends the run as usual.
//!
//! At the prompt SIGINT may end a single command instead: see [`Cancellation`].

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::sleep;
use std::time::Duration;

use signal_hook::consts::SIGINT;
use signal_hook::iterator::Signals;

use crate::base::{SystemError, Verdict};
use crate::cluster::hosts::cancellation::Cancellation;
use crate::cluster::hosts::node_process::NodeProcess;
use crate::cluster::hosts::removal::Removal;
use crate::cluster::hosts::waits::{OngoingWait, Waits};
use crate::cluster::run_error::{LimitReached, RunError};
use crate::node::signals::{end_if_interrupted, ending_signals, note_signal};

/// Signals within this time count as one, because `timeout` sends its signal to the program, and then to the program's
/// group.
const SAME_SIGNAL: Duration = Duration::from_millis(100);

/// The state of an interruption, and the nodes that it has to end. Clones share both.
#[derive(Clone, Debug, Default)]
pub struct Interruption {
    /// Whether a signal has come.
    happened: Arc<AtomicBool>,
    /// The limit of wall time of the run, in seconds, or 0.
    limit: Arc<AtomicU64>,
    /// The limit of wall time that the run has reached, in seconds, or 0.
    reached_limit: Arc<AtomicU64>,
    nodes: Arc<Mutex<BTreeSet<NodeProcess>>>,
    /// The folder to remove when the master ends.
    temporary: Arc<Mutex<Option<PathBuf>>>,
    cancellation: Cancellation,
    waits: Waits,
    listener: Arc<OnceLock<SignalListener>>,
}

/// What a signal ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalEffect {
    /// The current command. The cluster stays.
    EndsCommand,
    /// The run, with all nodes.
    EndsRun,
}

struct SignalListener(Box<dyn Fn(SignalEffect) + Send + Sync>);

impl fmt::Debug for SignalListener {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("SignalListener")
    }
}

impl Interruption {
    /// Listens for the signals from now on. A second signal ends the master at once.
    ///
    /// # Errors
    /// The signals cannot be caught, or no thread can be started.
    pub fn listen() -> Result<Self, SystemError> {
        let interruption = Self::default();
        let mut signals = Signals::new(ending_signals())
            .map_err(SystemError::while_trying(|| "catch SIGINT, SIGTERM and SIGHUP".to_owned()))?;
        let shared = interruption.clone();
        let wait = move || {
            loop {
                let Some(signal) = signals.wait().next() else { continue };
                if signal == SIGINT {
                    return_before_echo();
                }
                if signal == SIGINT && shared.cancellation.is_allowed() {
                    shared.tell_listener(SignalEffect::EndsCommand);
                    shared.cancellation.request();
                    continue;
                }
                note_signal(signal);
                if shared.happened.swap(true, Ordering::AcqRel) {
                    shared.exit(Verdict::Interrupted);
                }
                shared.end_all();
                shared.tell_listener(SignalEffect::EndsRun);
                sleep(SAME_SIGNAL);
                signals.pending().for_each(drop);
            }
        };
        std::thread::Builder::new()
            .spawn(wait)
            .map_err(SystemError::while_trying(|| "start the thread that waits for signals".to_owned()))?;
        Ok(interruption)
    }

    /// Lets the thread that waits for signals call `listener` at each. Only the first listener is kept.
    pub fn on_signal(&self, listener: impl Fn(SignalEffect) + Send + Sync + 'static) {
        self.listener.get_or_init(|| SignalListener(Box::new(listener)));
        // The signal may have come before there was a listener.
        if self.happened() {
            self.tell_listener(SignalEffect::EndsRun);
        }
    }

    fn tell_listener(&self, effect: SignalEffect) {
        if let Some(SignalListener(listener)) = self.listener.get() {
            listener(effect);
        }
    }

    /// Returns whether the current command may be cancelled, or is.
    #[must_use]
    pub fn cancellation(&self) -> &Cancellation {
        &self.cancellation
    }

    /// Returns the waits of the run.
    #[must_use]
    pub fn waits(&self) -> &Waits {
        &self.waits
    }

    /// Begins a wait that has no limit of its own. Its notice says what ends it.
    pub fn begin_wait(&self, awaited: impl FnOnce() -> String) -> OngoingWait {
        self.waits.begin(|| match self.limit.load(Ordering::Acquire) {
            _ if self.cancellation.is_allowed() => format!("{}; Ctrl-C ends the command", awaited()),
            0 => format!("{}; Ctrl-C ends the run", awaited()),
            seconds => format!("{}; the limit is {seconds} s (--wall-limit)", awaited()),
        })
    }

    /// Returns whether a signal has interrupted the run.
    #[must_use]
    pub fn happened(&self) -> bool {
        self.happened.load(Ordering::Acquire)
    }

    /// Returns the reason to end the run early, if there is one.
    #[must_use]
    pub fn early_end(&self) -> Option<RunError> {
        match self.reached_limit.load(Ordering::Acquire) {
            _ if self.happened() => Some(RunError::Interrupted),
            0 => None,
            seconds => Some(LimitReached::WallTime { seconds, busy: None }.into()),
        }
    }

    /// Notes that a run with a limit of so many seconds begins. An earlier run may have reached its own.
    pub(super) fn note_limit(&self, seconds: u64) {
        self.limit.store(seconds, Ordering::Release);
        self.reached_limit.store(0, Ordering::Release);
    }

    /// Notes that the run has reached its limit of so many seconds, so that it ends at its next step.
    pub(super) fn note_reached_limit(&self, seconds: u64) {
        self.reached_limit.store(seconds, Ordering::Release);
    }

    /// Ends the master at once.
    pub(super) fn exit(&self, verdict: Verdict) -> ! {
        self.remove_temporary();
        end_if_interrupted(verdict);
        std::process::exit(i32::from(verdict.exit_code()))
    }

    /// Lets a folder be removed if the master ends at once, and, while the returned value lives, even if the master is
    /// killed. `executable` is the program `master`.
    pub fn remove_at_exit(&self, temporary: &Path, executable: PathBuf) -> Removal {
        self.note_temporary(temporary);
        Removal::start(executable, temporary)
    }

    fn note_temporary(&self, temporary: &Path) {
        *self.temporary.lock().unwrap_or_else(PoisonError::into_inner) = Some(temporary.to_owned());
    }

    fn remove_temporary(&self) {
        if let Some(folder) = self.temporary.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // An error is ignored: the main thread may be removing the folder at the same time.
            let _ = fs::remove_dir_all(folder);
        }
    }

    /// Adds a node that has started.
    pub(super) fn add(&self, process: NodeProcess) {
        self.nodes().insert(process);
        // If the signal came between the start of the node and the line above, `end_all` has missed the node.
        if self.early_end().is_some() {
            process.end();
        }
    }

    /// Removes a node that has ended.
    pub(super) fn remove(&self, process: NodeProcess) {
        self.nodes().remove(&process);
    }

    /// Ends every node.
    pub(super) fn end_all(&self) {
        for process in self.nodes().iter() {
            process.end();
        }
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeSet<NodeProcess>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Moves the cursor before the `^C` that a terminal has echoed, so that the next message is not glued to it.
fn return_before_echo() {
    if io::stderr().is_terminal() {
        // The main thread may hold the lock of standard error. An error means that the terminal is gone.
        let _ = rustix::io::write(io::stderr(), b"\r");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This is what happens at the second signal.
    #[test]
    fn the_temporary_folder_goes_with_the_run() {
        let folder = tempfile::tempdir().unwrap().keep();
        fs::write(folder.join("file"), "").unwrap();
        let interruption = Interruption::default();
        interruption.note_temporary(&folder);
        interruption.remove_temporary();
        assert!(!folder.exists());
        interruption.remove_temporary();
    }
}
