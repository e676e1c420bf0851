//! What checks of programs' output and exits must remember from one line to the next.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wording::CommandFailure;

/// What checks of output and exits remember.
#[derive(Default)]
pub struct ConsoleChecks {
    /// The exits after typed lines that an `expect exit` may still claim.
    held_exits: Vec<HeldExit>,
    /// What `late_responses.rs` follows after the last `expect outputs equal`.
    pub(super) compared_outputs: Option<ComparedOutputs>,
    differing_exec: Option<usize>,
}

impl ConsoleChecks {
    pub fn hold_exit(&mut self, exit: HeldExit) {
        self.held_exits.push(exit);
    }

    /// Forgets the exits of these nodes, because a check reports them.
    pub fn claim_exits(&mut self, nodes: &[NodeName]) {
        self.held_exits.retain(|held| !nodes.contains(&held.node));
    }

    pub fn take_held_exits(&mut self) -> Vec<HeldExit> {
        std::mem::take(&mut self.held_exits)
    }

    /// Returns whether outputs that a check has found equal are still read after each event.
    pub fn follows_outputs(&self) -> bool {
        self.compared_outputs.is_some()
    }

    /// Notes how many different outputs the `exec` in a line has had on the servers.
    pub fn note_exec(&mut self, line: usize, different_outputs: usize) {
        self.differing_exec = (different_outputs > 1).then_some(line);
    }

    pub fn note_typed_line(&mut self) {
        self.differing_exec = None;
    }

    /// Returns the line of the last `exec`, if its output differed between servers, and nothing was typed since.
    pub fn differing_exec(&self) -> Option<usize> {
        self.differing_exec
    }
}

/// A program has exited while it responded to a typed line.
pub struct HeldExit {
    pub node: NodeName,
    /// The line number and text of the command that was running.
    pub command: Option<(usize, String)>,
    pub failure: CommandFailure,
}

/// The outputs that a check has found equal, while their programs may still add to them.
pub struct ComparedOutputs {
    pub line: usize,
    pub at: Time,
    pub servers: Vec<ComparedOutput>,
    /// Whether a program was still handling its typed line at the check.
    pub was_early: bool,
}

pub struct ComparedOutput {
    pub server: NodeName,
    /// How many bytes it had printed at the check, and at the last poll.
    pub checked_end: usize,
    pub end: usize,
    pub response: String,
}
