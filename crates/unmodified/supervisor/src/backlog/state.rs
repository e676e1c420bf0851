//! The wakeups that a node still owes its threads after a pause.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use splitbrain_core::wire::supervisor::BacklogMessage;

use crate::ids::Tid;
use crate::run_queue::Ticket;
use crate::tasks::Tasks;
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
    /// While the node is paused: the commands that the script has started on it since.
    pub commands_in_pause: Option<BTreeSet<u64>>,
}

impl Backlog {
    /// Returns whether the node is paused, and takes this step only for a command of the script.
    pub fn is_paused(&self) -> bool {
        self.commands_in_pause.is_some()
    }

    /// Returns whether a thread may run. A pause stops all threads except those of the commands that start during it.
    pub fn may_run(&self, tasks: &Tasks, tid: Tid) -> bool {
        let Some(commands) = &self.commands_in_pause else { return true };
        tasks.process_of(tid).command.is_some_and(|command| commands.contains(&command))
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
