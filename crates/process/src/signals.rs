//! Waits for signals, and ends the processes of an interrupted run.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::Duration;

use signal_hook::consts::SIGINT;
use signal_hook::iterator::Signals;

use crate::base::{SystemError, Verdict};
use crate::cluster::hosts::interruption::{Interruption, SignalEffect};
use crate::cluster::hosts::node_process::NodeProcess;
use crate::cluster::hosts::removal::Removal;
use crate::node::signals::{end_if_interrupted, ending_signals, note_signal};

/// Signals within this time count as one, because `timeout` sends its signal to the program, and then to the program's
/// group.
const SAME_SIGNAL: Duration = Duration::from_millis(100);

/// What must not stay when the master ends.
#[derive(Debug, Default)]
pub(super) struct Leftovers {
    nodes: Mutex<BTreeSet<NodeProcess>>,
    /// The temporary folder.
    temporary: Mutex<Option<PathBuf>>,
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

    /// Ends the master at once.
    pub(in crate::cluster::hosts) fn exit(&self, verdict: Verdict) -> ! {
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
        *self.leftovers.temporary.lock().unwrap_or_else(PoisonError::into_inner) = Some(temporary.to_owned());
    }

    fn remove_temporary(&self) {
        if let Some(folder) = self.leftovers.temporary.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // An error is ignored: the main thread may be removing the folder at the same time.
            let _ = fs::remove_dir_all(folder);
        }
    }

    /// Adds a node that has started.
    pub(in crate::cluster::hosts) fn add(&self, process: NodeProcess) {
        self.nodes().insert(process);
        // If the signal came between the start of the node and the line above, `end_all` has missed the node.
        if self.early_end().is_some() {
            process.end();
        }
    }

    /// Removes a node that has ended.
    pub(in crate::cluster::hosts) fn remove(&self, process: NodeProcess) {
        self.nodes().remove(&process);
    }

    /// Ends every node.
    pub(in crate::cluster::hosts) fn end_all(&self) {
        for process in self.nodes().iter() {
            process.end();
        }
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeSet<NodeProcess>> {
        self.leftovers.nodes.lock().unwrap_or_else(PoisonError::into_inner)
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
