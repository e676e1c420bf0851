//! The wakeups that a node still owes its threads after a pause.

use std::collections::{BTreeMap, VecDeque};

use splitbrain_core::base::NodeName;
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::wire::supervisor::BacklogMessage;

use crate::ids::Tid;
use crate::run_queue::Ticket;
use crate::time::Nanoseconds;

/// The messages and timers that have taken effect before their turns.
#[derive(Default)]
pub struct Backlog {
    /// The threads that each message has yet to wake. Equal messages are in the order of their steps.
    pub(super) early: BTreeMap<BacklogMessage, VecDeque<Vec<Tid>>>,
    /// The threads that timers have yet to wake, by the deadlines of the timers.
    pub(super) fired_timers: VecDeque<(Nanoseconds, Vec<Tid>)>,
    /// The waits that may have been satisfied during a pause.
    pub(super) notified: BTreeMap<Tid, Ticket>,
    /// Whether the node is paused, and takes this step only for a command of the script.
    pub is_paused: bool,
    /// Whether a thread of the program has run in such a step.
    pub has_run_while_paused: bool,
}

impl Backlog {
    /// Returns a warning if the program has run during a pause, since this was last called.
    pub fn take_gap(&mut self, node: NodeName) -> Option<Gap> {
        if !std::mem::take(&mut self.has_run_while_paused) {
            return None;
        }
        let message = format!(
            "the program of {node} ran during its pause, because a command ran on that node; run the command on \
             another node, or after `resume`"
        );
        Some(Gap::warning(GapKind::Other, message))
    }

    /// Returns the deadline of the first timer whose threads have not been woken.
    pub fn next_fired_timer(&self) -> Option<Nanoseconds> {
        self.fired_timers.front().map(|(deadline, _)| *deadline)
    }

    pub(super) fn take_waiters(&mut self, src: &str, body: &str) -> Option<Vec<Tid>> {
        if self.early.is_empty() {
            return None;
        }
        let message = BacklogMessage { src: src.to_owned(), body: body.to_owned() };
        let queue = self.early.get_mut(&message)?;
        let waiters = queue.pop_front();
        if queue.is_empty() {
            self.early.remove(&message);
        }
        waiters
    }
}
