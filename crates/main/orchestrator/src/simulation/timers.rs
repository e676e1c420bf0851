//! Timers of nodes. A timer is due when the clock of its node shows its deadline.
//!
//! When the script changes the clock, every timer that is set moves in the event queue. A timer whose deadline the
//! clock has jumped over is due now. A timer that has become due and waits for a paused node does not move. The clock
//! belongs to the node's machine, so it runs on while the node is dead.
//!
//! Deliberately missing: all other times. What other nodes and the script see is in the master's time.

use std::borrow::Cow;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::fault::{ClockFault, UnusedFault};
use splitbrain_core::machine::AnyInput;
use splitbrain_core::trace::{Event, NodeEvent};
use splitbrain_protocols::node::StepInput;

use crate::queue::TimerDue;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns the time of the run at which the clock of a node shows `reading`, if that is known.
    pub fn time_of_reading(&self, name: NodeName, reading: Time) -> Option<Time> {
        self.nodes.get(name)?.clock.time_of(reading)
    }

    /// Changes a node's clock. `line` is the line of the script. Returns warnings about earlier faults of the clock
    /// that had no effect, and can no longer have one.
    ///
    /// # Errors
    /// If an observer fails.
    ///
    /// # Panics
    /// If the node was never started.
    pub fn set_clock_fault(
        &mut self,
        name: NodeName,
        fault: ClockFault,
        line: usize,
    ) -> Result<Vec<UnusedFault>, RunError> {
        let now = self.now;
        let node = self.nodes.get_mut(name).expect("only nodes that were started have a clock");
        let has_date = node.capabilities().supervisor;
        let unused = node.clock.set_fault(fault, has_date, line, now);
        let unused = unused.into_iter().map(|unused| unused.of(name)).collect();
        for key in node.timers.values_mut() {
            *key = self.queue.move_timer(*key, |deadline| node.clock.due_time(deadline, now));
        }
        self.record(Event::Node(name, NodeEvent::ClockFault(fault)))?;
        self.announce_date_jump(name);
        Ok(unused)
    }

    /// Sets a timer of a node, which replaces a timer with the same id.
    pub(super) fn set_timer(&mut self, name: NodeName, id: Cow<'static, str>, after: Span) {
        self.queue.remove_deferred_timer(name, &id);
        let set_at = self.now;
        let node = self.nodes.get_mut(name).expect("only nodes that were started set timers");
        let deadline = node.clock.reading(set_at) + after;
        let timer = TimerDue { node: name, id: id.clone(), set_at, after, deadline };
        let key = self.queue.add_timer(node.clock.due_time(deadline, set_at), timer);
        if let Some(replaced) = node.timers.insert(id, key) {
            self.queue.remove(replaced);
        }
    }

    /// Cancels a timer of a node, if it is set.
    pub(super) fn cancel_timer(&mut self, name: NodeName, id: &str) {
        self.queue.remove_deferred_timer(name, id);
        if let Some(key) = self.node(name).timers.remove(id) {
            self.queue.remove(key);
        }
    }

    /// Records that a timer has become due, if its node's clock has made it early or late.
    pub(super) fn note_due_timer(&mut self, timer: &TimerDue) -> Result<(), RunError> {
        let TimerDue { node: name, id, set_at, after: asked, deadline } = timer;
        let now = self.now;
        let is_real_time = self.wall_clock.is_some();
        let clock = &mut self.node(*name).clock;
        assert!(clock.reading(now) >= *deadline, "the timer {id} of {name} is due too soon");
        // In real time, every timer is a little late. That counts only if the node's clock is wrong.
        let is_on_time = now == *set_at + *asked || (is_real_time && clock.reading(now) == now);
        if is_on_time {
            return Ok(());
        }
        clock.note_shifted_timer();
        self.record(Event::Node(*name, NodeEvent::TimerShifted { timer: id, after: now - *set_at, asked: *asked }))
    }

    /// Gives a node a timer that is due.
    pub(super) fn fire_timer(&mut self, timer: &TimerDue) -> Result<(), RunError> {
        self.node(timer.node).timers.remove(&timer.id);
        self.step(timer.node, None, StepInput::Input(AnyInput::Timer { id: &timer.id }))
    }
}

#[cfg(test)]
mod tests;
