//! Offers a supervisor the messages or timers that directly follow its present one, which saves a round trip for each.
//!
//! Unlike in `ahead.rs`, no step overtakes that of another node, because nodes may share files. The master still
//! executes the steps one by one, and must not notice between two of them that the program is further:
//! - The supervisor declines the rest of a batch after a step that has an event or has written to the log.
//!   It declines further timers after any output.
//! - There is no batch if the master may read the log, send a control message, or end the node or the run in between.
//!
//! Deliberately missing: messages at later instants. Few steps would gain, because another node's step is usually next.

use splitbrain_core::base::{NodeName, Time, limits};
use splitbrain_core::node_options::ConsoleKind;
use splitbrain_core::wire::supervisor::TimerOffer;
use splitbrain_protocols::node::StepInput;

use crate::queue::QueuedEvent;
use crate::runtime::Runtime;
use crate::simulation::state::SimulatedCluster;

/// The most messages that follow the first one of a batch.
const MAX_MESSAGES: u64 = 16;
/// The most timers that follow the first one.
const MAX_TIMERS: u64 = 64;

impl SimulatedCluster {
    /// If the next event is the timer of an idle node, offers it the timers that it sets before any other event.
    ///
    /// The caller must execute the next event. As long as the steps only set timers, it must also execute all further
    /// events before `end`, and do nothing to nodes or their files in between.
    pub fn offer_timers(&mut self, end: Time) {
        let mut events = self.queue.events_until(end);
        let Some((key, QueuedEvent::Timer(timer))) = events.next() else { return };
        let end = events.next().map_or(end, |(other, _)| other.at()).min(Time(0) + limits::TIME_OF_A_RUN);
        drop(events);
        let name = timer.node;
        // An offer is worth its line only if the node is likely to accept it.
        if key.at() + timer.after >= end {
            return;
        }
        // A cancelled command ends before any later instant.
        let cancellation = self.interruption.cancellation();
        let may_be_cancelled = cancellation.is_allowed() || cancellation.is_requested();
        if may_be_cancelled || self.wall_clock.is_some() || self.is_monitored {
            return;
        }
        let node = self.node(name);
        let takes_batches = node.runtime == Runtime::SupervisedSockets;
        // The supervisor would compare `end` with its own clock.
        if takes_batches
            && node.clock.is_true()
            && self.may_batch(name, MAX_TIMERS)
            && let Some(process) = self.node(name).stepped()
        {
            process.offer_timers(TimerOffer { end, steps: MAX_TIMERS });
        }
    }

    /// Offers the messages that follow `next`, which is executed now. The caller has nothing to do before `until`.
    pub(super) fn offer_batch(&mut self, next: &QueuedEvent, until: Time) {
        let name = next.node();
        let now = self.now;
        let is_message = |event: &QueuedEvent| matches!(event, QueuedEvent::Message(message) if message.to == name);
        let is_followed = self.queue.events_until(now).next().is_some_and(|(_, event)| is_message(event));
        if !is_followed || !is_message(next) {
            return;
        }
        // At `until`, the script may act between any two events.
        if now >= until {
            return;
        }
        if !self.may_batch(name, MAX_MESSAGES) || self.certain_input(next).is_none() {
            return;
        }
        for (index, (_, event)) in (1..=MAX_MESSAGES).zip(self.queue.events_until(now)) {
            if !is_message(event) {
                break;
            }
            let Some(input) = self.certain_input(event) else { break };
            let node = self.nodes.get_mut(name).expect("it runs");
            let header = node.clock.show(now, node.steps + 1 + index);
            let Some(process) = node.stepped() else { break };
            if !process.offer(header, StepInput::Input(input)) {
                break;
            }
        }
    }

    /// Returns whether nothing can observe or stop the node between the steps of a batch with so many offers.
    fn may_batch(&mut self, name: NodeName, offers: u64) -> bool {
        let is_undisturbed = self.watches.is_empty() && self.calls.traps.is_empty() && !self.ports.is_in_use();
        let is_within_limits = self.steps.all + offers < limits::EVENTS_IN_A_RUN
            && self.steps.in_this_instant + offers < limits::STEPS_IN_AN_INSTANT
            && self.queue.length() < limits::EVENTS_DUE / 2;
        let now = self.now;
        let awaits_end_of_startup = self.awaits_end_of_startup(name);
        let node = self.node(name);
        let is_log_followed = awaits_end_of_startup
            || node.readiness().is_some()
            || node.console.as_ref().is_some_and(|it| it.kind == ConsoleKind::Terminal || it.awaited.is_some());
        let takes_all = name.is_server() && node.runs() && node.pending_crash.is_none() && !node.disk.is_slow(now);
        is_undisturbed && is_within_limits && takes_all && !is_log_followed
    }
}
