//! The dates of nodes under the supervisor: where they start, and how a node learns of a jump.
//!
//! Every step tells such a node its date. A jump only has to cause a step, in which the supervisor moves the timers
//! that wait for a date.
//!
//! Deliberately missing: a date for other nodes. Their one clock shows the time since the start of the run.

use std::borrow::Cow;

use splitbrain_core::base::{Date, NodeDate, NodeName, Span};
use splitbrain_logs::file_has_validity_error;

use crate::simulation::state::SimulatedCluster;

/// The id of the timer that causes the step after a jump.
const JUMP_TIMER: &str = "date";

impl SimulatedCluster {
    /// Sets the date at which the run begins.
    ///
    /// # Panics
    /// If a node was started already.
    pub fn set_start_date(&mut self, date: Date) {
        assert!(self.nodes.is_empty(), "the date is chosen before anything is started");
        self.start_date = date;
    }

    /// Returns the first live node under the supervisor whose log says that a certificate is not valid at its date.
    /// This is slow, because it reads the logs.
    #[must_use]
    pub fn node_with_certificate_error(&self) -> Option<NodeName> {
        self.nodes.keys().find(|name| {
            self.capabilities(*name).supervisor
                && self.process(*name).is_some_and(|process| file_has_validity_error(process.log()))
        })
    }

    /// Returns the date of a node that was never started.
    pub(super) fn initial_date(&self) -> NodeDate {
        NodeDate { start: self.start_date, offset: 0 }
    }

    /// Gives a node a step if its date has jumped since the last one. A paused node gets it when it is resumed.
    pub(super) fn announce_date_jump(&mut self, name: NodeName) {
        let node = self.node(name);
        if !node.clock.has_unseen_date_jump() {
            return;
        }
        if node.runs() {
            self.set_timer(name, Cow::Borrowed(JUMP_TIMER), Span(0));
        } else {
            self.note_pause_effect(name);
        }
    }
}
