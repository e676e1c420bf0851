//! The console at which a client of a workload has its requests typed.
//!
//! A console has one open line at a time. It stays busy after the timeout of that request, until the line is answered
//! or the program dies.

use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_orchestrator::SimulatedCluster;

/// The console of a workload's client.
pub struct WorkloadConsole {
    /// The server or client whose program has the console.
    pub node: NodeName,
    state: ConsoleState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ConsoleState {
    Free,
    /// This incarnation of the program owes a response.
    Busy(Option<Incarnation>),
    Dead,
}

impl WorkloadConsole {
    pub fn new(node: NodeName) -> Self {
        Self { node, state: ConsoleState::Free }
    }

    pub fn is_free(&self) -> bool {
        self.state == ConsoleState::Free
    }

    pub fn is_busy(&self) -> bool {
        matches!(self.state, ConsoleState::Busy(_))
    }

    pub(super) fn note_request(&mut self, cluster: &SimulatedCluster) {
        self.state = ConsoleState::Busy(cluster.incarnation(self.node));
    }

    pub(super) fn note_answer(&mut self) {
        self.state = ConsoleState::Free;
    }

    /// Notes a death or a restart of the program. A response that it sent to `client` before its death still arrives.
    pub(super) fn follow_program(&mut self, cluster: &SimulatedCluster, client: NodeName) {
        let runs = cluster.runs_program(self.node);
        if let ConsoleState::Busy(incarnation) = self.state
            && (runs && incarnation == cluster.incarnation(self.node) || cluster.is_in_flight(self.node, client))
        {
            return;
        }
        self.state = if runs { ConsoleState::Free } else { ConsoleState::Dead };
    }
}
