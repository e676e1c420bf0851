//! Gives nodes their next inputs early, before the events are executed. Then several nodes work at the same time,
//! and each reads several lines at once. The outputs are still executed in the order of the event queue, so the
//! trace does not change.
//!
//! A node may get its next inputs early only if it is certain that no other input comes before them:
//! - In real time, that is true of all events that are due, because they are executed before the next command.
//! - In virtual time, it is true of messages to servers while the script waits for time to pass or for a result.
//! - A client gets only one message early in virtual time, because the message may end its operation, and then it gets
//!   the next operation first. It gets none while a node is dead or may die, because it is told of a server's death
//!   right after the last message of that server.
//! - No node gets an input early while nodes share their ports, because each step depends on those before it.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::machine::AnyInput;
use splitbrain_protocols::node::StepInput;

use crate::queue::{DeferredControl, EventKey, QueuedEvent};
use crate::simulation::node::SimulatedNode;
use crate::simulation::state::SimulatedCluster;

/// The most events that are examined in virtual time. It is small, because they are examined again at each event.
const LOOK_AHEAD: usize = 32;
/// The most events that are examined in a real-time run. They are then executed together, which takes some
/// milliseconds.
const LOOK_AHEAD_IN_REAL_TIME: usize = 512;

/// The inputs of one node among the examined events.
#[derive(Clone, Copy, Default)]
struct InputsSeen {
    /// The number of inputs that the node has already.
    given: u64,
    /// Whether an input must wait for its turn. Then all later inputs of the node must wait too.
    is_blocked: bool,
}

impl SimulatedCluster {
    /// Allows or forbids that nodes get inputs early, and returns whether it was allowed before. While it is allowed,
    /// the caller must execute all events of an instant before it gives a server any other input, or reads its log.
    pub fn let_nodes_work_ahead(&mut self, may_work_ahead: bool) -> bool {
        let may_work_ahead = may_work_ahead && !self.is_monitored && self.spawner.runs_nodes_in_parallel();
        std::mem::replace(&mut self.ahead.is_allowed, may_work_ahead)
    }

    /// Gives nodes their inputs from `next`, which is executed now, and from the events after it that are due.
    /// Returns the position of the last event whose input a node has.
    pub(super) fn give_ahead(&mut self, next_key: EventKey, next: &QueuedEvent) -> Option<EventKey> {
        if !self.should_look_ahead(next) {
            return None;
        }
        let is_real_time = self.wall_clock.is_some();
        let limit = if is_real_time { LOOK_AHEAD_IN_REAL_TIME } else { LOOK_AHEAD };
        let mut last = None;
        // Computed at most once, since that reads all nodes.
        let mut may_hear_of_death = None;
        let mut seen: BTreeMap<NodeName, InputsSeen> = BTreeMap::new();
        let events = std::iter::once((next_key, next)).chain(self.queue.events_until(self.now));
        for (key, event) in events.take(limit) {
            // Reset below when a node gets an input, so that only events after the last such input are skipped.
            if is_real_time && key != next_key {
                self.ahead.events_to_skip += 1;
            }
            let name = event.node();
            let inputs = seen.entry(name).or_default();
            if inputs.is_blocked {
                continue;
            }
            // Taken back below if the node has this input or gets it now.
            inputs.is_blocked = true;
            if !is_real_time && !name.is_server() {
                // A client's next operation, or the news of its server's death, may have to come first.
                let any_may_die = || self.nodes.values().any(SimulatedNode::is_dead_or_may_die);
                if inputs.given > 0 || *may_hear_of_death.get_or_insert_with(any_may_die) {
                    continue;
                }
            }
            let Some(input) = self.certain_input(event) else { continue };
            let Some(node) = self.nodes.get_mut(name).filter(|node| node.runs()) else { continue };
            let has_input_already = inputs.given < node.inputs_ahead;
            if !has_input_already && !node.try_give_ahead(input, inputs.given, self.now) {
                continue;
            }
            *inputs = InputsSeen { given: inputs.given + 1, is_blocked: false };
            last = Some(key);
            self.ahead.events_to_skip = 0;
        }
        for name in seen.keys() {
            if let Some(host) = self.nodes.get_mut(*name).and_then(SimulatedNode::stepped) {
                host.send_ahead();
            }
        }
        last
    }

    /// Returns whether to examine the events from `next` on. Counts `next` if it is one of the events to skip.
    fn should_look_ahead(&mut self, next: &QueuedEvent) -> bool {
        let is_real_time = self.wall_clock.is_some();
        if !is_real_time && !self.ahead.is_allowed {
            return false;
        }
        // A `when` command may give nodes other inputs as soon as its watch is triggered. So may `intercept`.
        if !self.watches.is_empty() || !self.calls.traps.is_empty() || self.is_monitored {
            return false;
        }
        // A step may take a port that the next step of another node must find taken.
        if self.ports.is_in_use() {
            return false;
        }
        if self.ahead.events_to_skip > 0 {
            self.ahead.events_to_skip -= 1;
            return false;
        }
        // In virtual time, if the node got this input at an earlier event, all that is due now was examined then.
        is_real_time || self.nodes.get(next.node()).is_none_or(|node| node.inputs_ahead == 0)
    }

    /// Returns the input that an event gives its node, or `None` if that is not certain yet.
    pub(super) fn certain_input<'e>(&self, event: &'e QueuedEvent) -> Option<AnyInput<'e>> {
        match event {
            QueuedEvent::Message(message) => {
                let payload = &message.payload;
                let is_held = self.proxy.would_hold(message.link(), payload.kind(), message.hold_bypass);
                if is_held || self.loss_reason(message).is_some() || self.relay.receives(message) {
                    return None;
                }
                let from = payload.speaker().unwrap_or(message.from);
                Some(AnyInput::Message { from, payload })
            }
            QueuedEvent::Control(name, incarnation, DeferredControl::Control(control)) => {
                if self.is_incarnation_alive(*name, *incarnation) { Some(AnyInput::Control(control)) } else { None }
            }
            QueuedEvent::Control(_, _, DeferredControl::DiskSpace(_))
            | QueuedEvent::Disk(..)
            | QueuedEvent::Retransmission(..)
            | QueuedEvent::Timer(_) => None,
        }
    }
}

impl SimulatedNode {
    /// Queues an input early, after the `given` ones that the node has already. Returns whether that was possible.
    fn try_give_ahead(&mut self, input: AnyInput<'_>, given: u64, now: Time) -> bool {
        // If the node crashes in the step of one input, it must not have the next.
        if given > 0 && self.pending_crash.is_some() {
            return false;
        }
        // Programs in real time cannot take inputs early, and must not count as having seen the clock.
        if !self.capabilities().virtual_time {
            return false;
        }
        // A control message for its disk, or the backlog of a pause, may have to come before the input.
        if self.disk.program.setup.is_some() || self.needs_backlog {
            return false;
        }
        let header = self.clock.show(now, self.steps + 1 + given);
        let Some(process) = self.stepped() else { return false };
        let is_queued = process.give_ahead(header, StepInput::Input(input));
        if is_queued {
            self.inputs_ahead += 1;
        }
        is_queued
    }
}
