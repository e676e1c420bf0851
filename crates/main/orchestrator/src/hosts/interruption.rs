//! Ends a run early: after SIGINT, SIGTERM or SIGHUP, and at the limit of its wall time.
//!
//! A separate thread waits for the signal, and then kills every node. The main thread may be blocked on a node at that
//! time. It reads EOF from that node's pipe, finds that the run is interrupted, and ends the run as usual.
//!
//! At the prompt SIGINT may end a single command instead: see [`Cancellation`].

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use nix::unistd::Pid;
use splitbrain_core::run_directory::remove_tree;

use crate::hosts::cancellation::Cancellation;
use crate::hosts::waits::{OngoingWait, Waits};
use crate::run_error::{LimitReached, RunError};

/// The state of an interruption, and the nodes that it has to end. Clones share both.
#[derive(Clone, Debug, Default)]
pub struct Interruption {
    /// Whether a signal has come.
    happened: Arc<AtomicBool>,
    /// The limit of wall time of the run, in seconds, or 0.
    limit: Arc<AtomicU64>,
    /// The limit of wall time that the run has reached, in seconds, or 0.
    reached_limit: Arc<AtomicU64>,
    leftovers: Arc<Mutex<Leftovers>>,
    cancellation: Cancellation,
    waits: Waits,
    listener: Arc<OnceLock<SignalListener>>,
}

/// What must not stay when the master exits.
#[derive(Debug, Default)]
struct Leftovers {
    /// The processes of nodes, each with the function that kills it.
    nodes: BTreeMap<Pid, fn(Pid)>,
    temporary_directory: Option<PathBuf>,
    before_kill: Option<KillListener>,
}

#[derive(Clone)]
struct KillListener(Arc<dyn Fn() + Send + Sync>);

impl fmt::Debug for KillListener {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("KillListener")
    }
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
    /// Lets the thread that waits for signals call `listener` at each. Only the first listener is kept.
    pub fn on_signal(&self, listener: impl Fn(SignalEffect) + Send + Sync + 'static) {
        self.listener.get_or_init(|| SignalListener(Box::new(listener)));
        // The signal may have come before there was a listener.
        if self.happened() {
            self.tell_listener(SignalEffect::EndsRun);
        }
    }

    /// Calls the listener, if there is one.
    pub fn tell_listener(&self, effect: SignalEffect) {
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
            _ if self.cancellation.is_allowed() => format!("{}; press Ctrl-C to interrupt the command", awaited()),
            0 => format!("{}; press Ctrl-C to stop the run", awaited()),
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
        if self.happened() {
            return Some(RunError::Interrupted);
        }
        match self.reached_limit.load(Ordering::Acquire) {
            0 => None,
            seconds => Some(LimitReached::WallTime { seconds, busy: None }.into()),
        }
    }

    /// Notes that a run with a limit of so many seconds begins. An earlier run may have reached its own.
    pub fn note_limit(&self, seconds: u64) {
        self.limit.store(seconds, Ordering::Release);
        self.reached_limit.store(0, Ordering::Release);
    }

    /// Notes that the run has reached its limit of so many seconds, so that it ends at its next step.
    pub fn note_reached_limit(&self, seconds: u64) {
        self.reached_limit.store(seconds, Ordering::Release);
    }

    /// Notes that a signal has interrupted the run. Returns whether an earlier one had.
    pub fn mark_interrupted(&self) -> bool {
        self.happened.swap(true, Ordering::AcqRel)
    }

    /// Adds the process of a node that has started, with the function that kills it.
    pub fn register_node(&self, process: Pid, kill: fn(Pid)) {
        self.leftovers().nodes.insert(process, kill);
        // If the signal came between the start of the node and the line above, `end_all` has missed the node.
        if self.early_end().is_some() {
            kill(process);
        }
    }

    /// Removes the process of a node that has exited.
    pub fn unregister_node(&self, process: Pid) {
        self.leftovers().nodes.remove(&process);
    }

    /// Has `listener` called before a signal or a limit kills nodes. It replaces that of an earlier run.
    pub fn before_kill(&self, listener: impl Fn() + Send + Sync + 'static) {
        self.leftovers().before_kill = Some(KillListener(Arc::new(listener)));
    }

    /// Calls that listener, if there is one.
    pub fn prepare_kill(&self) {
        // The listener may take a while, so the lock is released first.
        let listener = self.leftovers().before_kill.clone();
        if let Some(KillListener(listener)) = listener {
            listener();
        }
    }

    /// Kills every node.
    pub fn end_all(&self) {
        self.prepare_kill();
        for (process, kill) in &self.leftovers().nodes {
            kill(*process);
        }
    }

    /// Notes the directory that [`remove_temporary`](Self::remove_temporary) removes.
    pub fn note_temporary(&self, directory: PathBuf) {
        self.leftovers().temporary_directory = Some(directory);
    }

    /// Removes the temporary directory of the run, because the master is about to exit without unwinding.
    pub fn remove_temporary(&self) {
        // The lock is held throughout, so that no other thread exits in the middle of the removal.
        let mut leftovers = self.leftovers();
        let Some(directory) = leftovers.temporary_directory.take() else { return };
        // An error is ignored: the main thread may be removing the directory at the same time.
        let _ = remove_tree(&directory);
    }

    fn leftovers(&self) -> MutexGuard<'_, Leftovers> {
        self.leftovers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This is what happens at the second signal.
    #[test]
    fn temporary_directory_is_removed() {
        let directory = tempfile::tempdir().unwrap().keep();
        std::fs::write(directory.join("file"), "").unwrap();
        let interruption = Interruption::default();
        interruption.note_temporary(directory.clone());
        interruption.remove_temporary();
        assert!(!directory.exists());
        interruption.remove_temporary();
    }
}
