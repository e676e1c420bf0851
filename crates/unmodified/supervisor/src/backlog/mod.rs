//! Lets a node catch up after a pause, before any of its threads runs.
//!
//! Each message that has waited still has a step of its own. But the master lists them all before the first step, and
//! their data is readable from then on, as after `SIGCONT`. Overdue timers fire at once too. Only the wakeups are
//! postponed, so that threads wake in the order in which their events became due. A thread whose deadline comes first
//! tries its syscall once more instead of timing out.
//!
//! Deliberately missing: a TCP stack that responds during the pause. What needs a round trip is not in the backlog.

pub mod state;

use std::io;

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::supervisor::BacklogMessage;

use crate::ids::Tid;
use crate::run_queue::Ticket;
use crate::state::Supervisor;
use crate::syscalls::timers::fire_next_timer;
use crate::time::Nanoseconds;

impl Supervisor {
    /// Fires the timers that are due at `now`, and receives the messages that follow the input of this step.
    pub fn catch_up(&mut self, node: NodeName, now: Nanoseconds, messages: Vec<BacklogMessage>) -> io::Result<()> {
        self.backlog.notified.retain(|tid, _| self.tasks.thread(*tid).is_some());
        self.collect_edges();
        self.clock.advance_to(now);
        self.resume_network();
        let first_waiters = self.postpone_wakeups();
        for message in messages {
            let BacklogMessage { src, body } = &message;
            if self.network.is_none() {
                self.streams.feed_message(src, node, body);
                self.collect_edges();
            } else if !self.receive_packet_early(src, body)? {
                continue;
            }
            let waiters = self.postpone_wakeups();
            self.backlog.early.entry(message).or_default().push_back(waiters);
        }
        self.fire_overdue_timers(now);
        self.notify_postponed(&first_waiters);
        Ok(())
    }

    fn fire_overdue_timers(&mut self, now: Nanoseconds) {
        while let Some(deadline) = self.timers.next().map(|timer| timer.deadline)
            && deadline <= now
        {
            fire_next_timer(self);
            self.collect_edges();
            let waiters = self.postpone_wakeups();
            // A periodic timer has the same waiters at each expiration.
            let is_repeated = self.backlog.fired_timers.iter().any(|(_, earlier)| *earlier == waiters);
            if !is_repeated {
                self.backlog.fired_timers.push_back((deadline, waiters));
            }
        }
    }

    /// Wakes the threads of the first timer that has fired before its turn.
    pub fn finish_fired_timer(&mut self) {
        if let Some((_, waiters)) = self.backlog.fired_timers.pop_front() {
            self.notify_postponed(&waiters);
        }
    }

    /// Wakes the readers of a message in its own step. Returns false if the node has not received it early.
    pub fn finish_early_message(&mut self, src: &str, body: &str) -> bool {
        let Some(waiters) = self.backlog.take_waiters(src, body) else { return false };
        self.notify_postponed(&waiters);
        true
    }

    /// Returns whether a thread at its deadline has to try its syscall again. That is true only once.
    pub fn take_last_attempt(&mut self, tid: Tid) -> bool {
        let is_owed = self.postponed_ticket(tid).is_some();
        self.backlog.notified.remove(&tid);
        is_owed
    }

    /// Takes back all notifications, and returns their threads.
    fn postpone_wakeups(&mut self) -> Vec<Tid> {
        let mut waiters = Vec::new();
        while let Some(tid) = self.tasks.waiters.take_notified() {
            let wait = self.tasks.wait(tid).expect("a notified thread is blocked");
            self.backlog.notified.insert(tid, wait.ticket);
            waiters.push(tid);
        }
        waiters
    }

    fn notify_postponed(&mut self, waiters: &[Tid]) {
        for &tid in waiters {
            if let Some(ticket) = self.postponed_ticket(tid) {
                self.tasks.waiters.notify_thread(ticket, tid);
            }
        }
    }

    /// Returns the ticket of a thread that is still in the wait whose wakeup was postponed.
    fn postponed_ticket(&self, tid: Tid) -> Option<Ticket> {
        let ticket = *self.backlog.notified.get(&tid)?;
        // The thread may have exited.
        self.tasks.thread(tid)?;
        let wait = self.tasks.wait(tid)?;
        (wait.ticket == ticket).then_some(ticket)
    }
}
