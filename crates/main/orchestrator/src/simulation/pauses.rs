//! Pauses nodes, and resumes them. A paused node is alive, but takes no steps.
//!
//! All inputs that become due for a paused node wait, and are due in the same order when the node is resumed. Messages
//! that wait count as in flight, so a cut of their link loses them, and so does the death of the node.
//!
//! A supervised program can read all these messages from its first step on. Otherwise that step would end its waits
//! with timeouts, although their data has arrived.
//!
//! Deliberately missing: a pause of the node's earlier outputs. Messages that it has sent still arrive, and its slow
//! disk continues to work.

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::fault::{ProbePurpose, TrackedFault, UnusedFault};
use splitbrain_core::trace::{Event, NodeEvent};
use splitbrain_core::wire::disk::{DISK, DiskSpace};
use splitbrain_core::wire::envelope::{CLOCK, MASTER};
use splitbrain_core::wire::supervisor::BacklogMessage;

use crate::queue::{DeferredControl, EventKey, MessageDue, QueuedEvent};
use crate::run_error::{LimitReached, RunError};
use crate::simulation::node::unused_pause;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns whether this node is paused. Dead nodes are not.
    #[must_use]
    pub fn is_paused(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.pause.is_some())
    }

    /// Returns whether this node is alive, and not paused.
    #[must_use]
    pub fn is_running(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.runs())
    }

    /// Pauses a node until it is resumed. `line` is the line of the script.
    ///
    /// # Errors
    /// If an observer fails.
    ///
    /// # Panics
    /// If the node is dead, or paused already.
    pub fn pause(&mut self, name: NodeName, line: usize) -> Result<(), RunError> {
        let node = self.node(name);
        assert!(node.runs(), "{name} does not run");
        // A program that runs in real time may work without an input, so a pause always has an effect on it.
        let has_effect = !node.capabilities().virtual_time;
        if has_effect && let Some(process) = node.process() {
            process.pause();
        }
        node.pause = Some(TrackedFault { has_effect, ..TrackedFault::new(line) });
        self.record(Event::Node(name, NodeEvent::Paused))
    }

    /// Resumes a node. All inputs that waited for it are due now. Returns a warning if the pause had no effect.
    ///
    /// # Errors
    /// If an observer fails, or the node broke the protocol or died.
    ///
    /// # Panics
    /// If the node is not paused.
    pub fn resume(&mut self, name: NodeName) -> Result<Option<UnusedFault>, RunError> {
        let pause = self.node(name).pause.take().expect("only paused nodes are resumed");
        if !self.capabilities(name).virtual_time
            && let Some(process) = self.process(name)
        {
            process.resume();
        }
        let timers = self.queue.resume(name, self.now);
        self.node(name).timers.extend(timers);
        self.node(name).needs_backlog = self.capabilities(name).supervisor;
        self.announce_date_jump(name);
        self.record(Event::Node(name, NodeEvent::Resumed))?;
        if self.node(name).disk.room() == DiskSpace::Space {
            // The disk may have been full before the pause. The node must know that it has space again before it
            // handles the inputs that waited, so this does not go through the queue.
            self.deliver_control(name, &DeferredControl::DiskSpace(DiskSpace::Space))?;
        }
        Ok(unused_pause(pause, name))
    }

    /// Gives a supervisor the messages that still wait for their steps, if it is about to take its first after a pause.
    /// A command can also cause a step during the pause, and the supervisor must know that.
    pub(super) fn send_backlog(&mut self, name: NodeName) -> Result<(), RunError> {
        let node = self.node(name);
        if !node.runs() {
            if let Some(supervisor) = node.supervisor() {
                supervisor.is_paused = true;
            }
            return Ok(());
        }
        if !node.needs_backlog {
            return Ok(());
        }
        node.needs_backlog = false;
        let mut backlog = Vec::new();
        for (key, message) in self.backlog_of(name) {
            self.queue.mark_in_backlog(key);
            self.note_arrival_for_console(&message)?;
            let speaker = message.payload.speaker().unwrap_or(message.from);
            let mut body = Vec::new();
            message.payload.encode(&mut body);
            let body = String::from_utf8(body).expect("a body is JSON");
            backlog.push(BacklogMessage { src: speaker.to_string(), body });
        }
        self.node(name).supervisor().expect("it is supervised").backlog = Some(backlog);
        Ok(())
    }

    /// Returns the messages that have waited for a resumed node, and will reach it.
    fn backlog_of(&self, name: NodeName) -> Vec<(EventKey, MessageDue)> {
        let mut messages = Vec::new();
        for (key, event) in self.queue.events_until(self.now) {
            let QueuedEvent::Message(message) = event else { continue };
            let has_waited = key.was_deferred() && message.to == name && !self.is_console_request(message);
            // A second pause may have begun before the steps of the first backlog.
            if has_waited && !message.is_in_backlog && self.certain_input(event).is_some() {
                messages.push((key, message.clone()));
            }
        }
        messages
    }

    /// Records an effect of the pause of this node, if it is paused: for example, a command has done something without
    /// the node.
    pub fn note_pause_effect(&mut self, name: NodeName) {
        if let Some(pause) = self.nodes.get_mut(name).and_then(|node| node.pause.as_mut()) {
            pause.has_effect = true;
        }
    }

    /// Returns whether a node is alive and not paused, for a command that does without it otherwise.
    pub fn probe_node(&mut self, name: NodeName, purpose: ProbePurpose) -> bool {
        if let Some(pause) = self.nodes.get_mut(name).and_then(|node| node.pause.as_mut()) {
            pause.has_effect |= purpose == ProbePurpose::Transfer;
            pause.was_probed = true;
        }
        self.is_running(name)
    }

    /// Defers a control message to a paused node until the node is resumed.
    pub(super) fn defer_control(&mut self, name: NodeName, control: DeferredControl) -> Result<(), RunError> {
        let incarnation = self.node(name).incarnation;
        self.defer(name, QueuedEvent::Control(name, incarnation, control))
    }

    /// Defers an event if it is an input of a paused node. Returns all other events, which are executed now. They
    /// include messages to a paused node that are lost, and events of its disk.
    pub(super) fn defer_if_paused(&mut self, event: QueuedEvent) -> Result<Option<QueuedEvent>, RunError> {
        let name = event.node();
        if !self.is_paused(name) {
            return Ok(Some(event));
        }
        let bypasses_pause = match &event {
            QueuedEvent::Disk(..) | QueuedEvent::Retransmission(..) => true,
            QueuedEvent::Message(message) => self.loss_reason(message).is_some(),
            QueuedEvent::Timer(_) | QueuedEvent::Control(..) => false,
        };
        if bypasses_pause {
            return Ok(Some(event));
        }
        // A deferred timer is no longer at the position that `timers` has. `resume` adds the new one.
        if let QueuedEvent::Timer(timer) = &event {
            self.node(name).timers.remove(&timer.id);
        }
        self.defer(name, event)?;
        Ok(None)
    }

    /// Records that an event waits, and defers it.
    fn defer(&mut self, name: NodeName, event: QueuedEvent) -> Result<(), RunError> {
        let (from, kind) = match &event {
            QueuedEvent::Disk(..) | QueuedEvent::Retransmission(..) => unreachable!("a machine is never paused"),
            QueuedEvent::Message(message) => (message.from.to_string(), message.payload.kind()),
            QueuedEvent::Timer(timer) => (CLOCK.to_owned(), &*timer.id),
            QueuedEvent::Control(_, _, DeferredControl::Control(control)) => (MASTER.to_owned(), control.kind()),
            QueuedEvent::Control(_, _, DeferredControl::DiskSpace(room)) => (DISK.to_owned(), room.kind()),
        };
        self.record(Event::Node(name, NodeEvent::InputDeferred { from: &from, kind }))?;
        self.note_pause_effect(name);
        let waiting = self.queue.defer(name, event);
        if waiting > limits::EVENTS_DUE {
            return Err(LimitReached::EventsDue.into());
        }
        Ok(())
    }
}
