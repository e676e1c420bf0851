//! Lets Ctrl-C end one command of the prompt, in place of the run.
//!
//! A cancelled command ends by itself, between two instants. So no node is in the middle of a step, and a node that
//! hangs keeps the command from ending. A second Ctrl-C then ends the run.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

/// No command runs that may be cancelled.
const FORBIDDEN: u8 = 0;
/// Ctrl-C would cancel the command.
const ALLOWED: u8 = 1;
/// Ctrl-C has come, and the command has not noticed yet.
const REQUESTED: u8 = 2;
/// The command has noticed Ctrl-C, and leaves out the rest of its work.
const NOTICED: u8 = 3;
/// Ctrl-C is meant for a child that uses the terminal.
const DELEGATED: u8 = 4;

/// Whether the current command is cancelled. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Cancellation(Arc<AtomicU8>);

impl Cancellation {
    /// Lets Ctrl-C cancel the command that begins now.
    pub fn allow(&self) {
        self.0.store(ALLOWED, Ordering::Release);
    }

    /// Leaves every Ctrl-C to a child process, such as gdb.
    pub fn delegate(&self) {
        self.0.store(DELEGATED, Ordering::Release);
    }

    /// Lets Ctrl-C end the run again. Returns whether the command has left out a part of its work.
    #[must_use]
    pub fn forbid(&self) -> bool {
        self.0.swap(FORBIDDEN, Ordering::AcqRel) == NOTICED
    }

    /// Returns whether Ctrl-C has come for the current command.
    #[must_use]
    pub fn is_requested(&self) -> bool {
        matches!(self.0.load(Ordering::Acquire), REQUESTED | NOTICED)
    }

    /// Returns whether the command is cancelled. If so, the caller has to leave out the rest of its work.
    #[must_use]
    pub fn notice(&self) -> bool {
        let is_cancelled = self.is_requested();
        if is_cancelled {
            self.0.store(NOTICED, Ordering::Release);
        }
        is_cancelled
    }

    /// Returns whether Ctrl-C would cancel a command now.
    pub fn is_allowed(&self) -> bool {
        matches!(self.0.load(Ordering::Acquire), ALLOWED | DELEGATED)
    }

    /// Cancels the command, unless it has ended meanwhile.
    pub fn request(&self) {
        // The exchange fails if there is no command left to cancel.
        let _ = self.0.compare_exchange(ALLOWED, REQUESTED, Ordering::AcqRel, Ordering::Acquire);
    }
}
