//! Bugs that can only be planted with knowledge of a server's internals.
//!
//! The file `bugs.rs` beside each server has the bugs of that protocol, and `planted` in splitbrain-explore plants
//! them. The servers themselves contain no code for them.
//!
//! Deliberately missing: bugs that any server may have, such as a missing sync.

use std::fmt::Debug;

use splitbrain_core::base::Time;
use splitbrain_core::machine::{Input, Machine, Outputs, Violation};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::{Inspect, InspectOk};

/// A bug that can be planted in a server.
pub trait ServerBug<S: Machine>: Copy + Debug + Eq {
    /// Handles an input as a server with this bug does.
    ///
    /// # Errors
    /// See [`Machine::step`].
    fn step(self, server: &mut S, now: Time, input: Input<'_, S::Peer>, outputs: &mut Outputs)
    -> Result<(), Violation>;
}

/// A server with a planted bug.
#[derive(Debug)]
pub struct BuggyServer<S, B> {
    /// The correct server.
    pub server: S,
    /// The bug, which decides how inputs are handled.
    pub bug: B,
}

impl<S: Machine, B: ServerBug<S>> Machine for BuggyServer<S, B> {
    type Peer = S::Peer;

    fn step(&mut self, now: Time, input: Input<'_, S::Peer>, outputs: &mut Outputs) -> Result<(), Violation> {
        self.bug.step(&mut self.server, now, input, outputs)
    }

    fn flush(&mut self, outputs: &mut Outputs) {
        self.server.flush(outputs);
    }

    fn take_changes(&mut self) -> StateChange {
        self.server.take_changes()
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.server.inspect(question)
    }
}
