//! Programs with a network of their own that end while their machines live on: others can still connect there, and are
//! refused. The machine ends with the next start of the program, or when the script kills it.

use nix::sys::signal::Signal;
use serde_json::json;
use splitbrain_core::base::NodeName;
use splitbrain_core::trace::{Death, Event, NodeEvent};
use splitbrain_core::wording::CommandFailure;
use splitbrain_protocols::replicated::ReportedStatus;

use crate::cluster::disk::NodeState;
use crate::cluster::hosts::{ProgramEnd, ReadinessSigns};
use crate::cluster::run_error::RunError;
use crate::cluster::simulation::node::{DiskExit, NodeExit, SimulatedNode};
use crate::cluster::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns whether a node is alive, and its program has not ended.
    #[must_use]
    pub fn runs_program(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(SimulatedNode::runs_program)
    }

    /// Sends a signal to the program of a live node with a network of its own, and to the processes of its group. Its
    /// end is no surprise then. Returns whether there is such a program.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn signal_program(&mut self, name: NodeName, signal: Signal) -> Result<bool, RunError> {
        let node = self.node(name);
        node.end_is_expected = true;
        if node.as_stepped_network().is_some() {
            self.order(name, &json!({"type": "signal", "number": signal as i32}))?;
            return Ok(true);
        }
        Ok(node.as_networked().map(|program| program.signal_program(signal)).is_some())
    }

    /// Sets whether the end of a node's program would be no surprise. Returns what was set before.
    pub fn expect_program_end(&mut self, name: NodeName, is_expected: bool) -> bool {
        self.nodes.get_mut(name).is_some_and(|node| std::mem::replace(&mut node.end_is_expected, is_expected))
    }

    /// Returns whether no process of a program is left that was asked to end.
    pub fn has_stopped(&mut self, name: NodeName) -> bool {
        // In virtual time the supervisor reports the end of the program only then.
        !self.runs_program(name)
            && self.node(name).as_networked().is_none_or(|program| program.processes_of_program().is_empty())
    }

    /// Takes note of the end of a program, if it has ended in the last step.
    pub(super) fn find_program_end(&mut self, name: NodeName) -> Result<(), RunError> {
        match self.node(name).as_stepped_network().and_then(|network| network.take_program_end()) {
            Some(end) => self.note_program_end(name, &end),
            None => Ok(()),
        }
    }

    pub(super) fn note_program_end(&mut self, name: NodeName, end: &ProgramEnd) -> Result<(), RunError> {
        if let Some(reason) = self.interruption.early_end() {
            return Err(reason);
        }
        if let Some(full) = self.host(name).and_then(|host| host.process()?.full_disk()) {
            return Err(full.into());
        }
        let now = self.now;
        let node = self.node(name);
        if let Some(readiness) = node.readiness() {
            readiness.awaited = ReadinessSigns::default();
        }
        node.program_has_ended = true;
        node.status = ReportedStatus::default();
        node.last_death = Some((Death::Ended, now));
        // A client may just have done its job.
        let is_expected = end.is_expected || node.end_is_expected || end.is_success && !name.is_server();
        let log = self.log_since_start(name);
        let event = NodeEvent::Died { death: Death::Ended, losses: &[], files: &[], received: None, unsent: &[] };
        self.record(Event::Node(name, event))?;
        let is_awaited = self.watches.note_death(name);
        let is_surprise = !is_expected && !is_awaited;
        let has_disk = self.has_program_disk(name);
        let cause = (is_surprise && has_disk).then(|| self.node(name).disk.exit_cause(NodeState::Running)).flatten();
        let stderr_line = log.last().cloned().unwrap_or_default();
        let disk_exit = cause.map(|cause| DiskExit { cause, stderr_line, received: None });
        let failure =
            if self.responds_to_line(name) { CommandFailure::ExitAfterInput } else { CommandFailure::UnexpectedExit };
        let surprise = (is_surprise && disk_exit.is_none()).then(|| failure(name, end.how.clone(), log));
        self.exits.push(NodeExit { disk_exit, surprise, ..NodeExit::of(name) });
        Ok(())
    }
}
