//! The event loop. Most events are steps: a node gets an input, and its outputs are executed.
//!
//! Outputs are executed in their order. If the script makes the node crash at an output, the outputs after it never
//! happen. If the disk of the node is slow, messages and results that follow a sync wait until the sync has ended.

use std::collections::BTreeMap;

use splitbrain_core::base::log_target::SCRIPT;
use splitbrain_core::base::{Incarnation, NodeName, Time, limits};
use splitbrain_core::fault::Stall;
use splitbrain_core::machine::AnyInput;
use splitbrain_core::trace::{
    Death, Event, Interest, NodeEvent, ServerActivity, ServerMachine, StepForm, StepMessages,
};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::Control;
use splitbrain_core::wire::disk::DiskOutput;
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::supervisor::Observation;
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput, refusal_of_message};

use crate::disk::{DelayedEffect, DiskError, NodeState};
use crate::hosts::take_step;
use crate::protocol_error::{LineProblem, ProtocolError, Quoted};
use crate::queue::{DeferredControl, EventKey, QueuedEvent};
use crate::run_error::{LimitReached, RunError};
use crate::runtime::Runtime;
use crate::simulation::node::SimulatedNode;
use crate::simulation::state::SimulatedCluster;

/// Events, and the passing of time.
impl SimulatedCluster {
    /// Returns whether an event is due at `until` or before.
    #[must_use]
    pub fn has_events_until(&self, until: Time) -> bool {
        self.queue.next_time().is_some_and(|at| at <= until)
    }

    /// Executes the next event if it is due at `until` or before. Returns whether there was one.
    ///
    /// # Errors
    /// If a node broke the protocol or died, or the run has reached a limit.
    pub fn run_next_event(&mut self, until: Time) -> Result<bool, RunError> {
        if self.wall_clock.is_some() && self.run_programs(until)? {
            return Ok(true);
        }
        let Some((key, event)) = self.queue.pop_due(until) else { return Ok(false) };
        // In real time, the event may be late.
        self.advance_time(self.present().max(key.at()))?;
        let is_batched = |node: &SimulatedNode| node.runtime == Runtime::SupervisedSockets;
        let last_given = if self.ahead.is_allowed
            && self.wall_clock.is_none()
            && self.nodes.get(event.node()).is_some_and(is_batched)
        {
            self.offer_batch(&event, until);
            None
        } else {
            self.give_ahead(key, &event)
        };
        self.execute_event(key, event)?;
        if self.wall_clock.is_some() {
            // All events whose inputs nodes have early are executed before this returns. Otherwise the next command
            // would find nodes that are ahead of the run.
            while let Some((key, event)) = last_given.and_then(|last| self.queue.pop_if(|key| key <= last)) {
                self.execute_event(key, event)?;
            }
        }
        Ok(true)
    }

    fn execute_event(&mut self, key: EventKey, event: QueuedEvent) -> Result<(), RunError> {
        // A timer that waited for a paused node was noted when it became due, before the pause ended.
        if let QueuedEvent::Timer(timer) = &event
            && !key.was_deferred()
        {
            self.note_due_timer(timer)?;
        }
        match self.defer_if_paused(event)? {
            Some(QueuedEvent::Disk(name, incarnation)) => self.finish_delayed_effect(name, incarnation)?,
            Some(QueuedEvent::Retransmission(name, incarnation)) => self.retransmit_last_packets(name, incarnation)?,
            Some(QueuedEvent::Message(message)) => self.arrive(message)?,
            Some(QueuedEvent::Timer(timer)) => self.fire_timer(&timer)?,
            Some(QueuedEvent::Control(name, incarnation, control)) if self.is_incarnation_alive(name, incarnation) => {
                self.deliver_control(name, &control)?;
            }
            Some(QueuedEvent::Control(..)) | None => {}
        }
        self.assert_invariants();
        Ok(())
    }

    /// Advances time to `to`. The caller has executed all events that are due before.
    ///
    /// # Errors
    /// If the run would exceed its limit of virtual time.
    ///
    /// # Panics
    /// If time would go back in virtual time.
    pub fn advance_time(&mut self, to: Time) -> Result<(), RunError> {
        // In real time, more time may have passed than the caller knows.
        let to = if self.wall_clock.is_some() { to.max(self.now) } else { to };
        assert!(to >= self.now, "time goes back from {} to {to}", self.now);
        if to > Time(0) + limits::TIME_OF_A_RUN {
            return Err(LimitReached::Time.into());
        }
        if to > self.now {
            // Both are measured before time advances, so that a state within one instant does not count.
            self.measure_leader();
            self.measure_links();
            self.steps.in_this_instant = 0;
            self.now = to;
            if !self.hides_position {
                self.interruption.waits().note_time(to);
            }
        }
        Ok(())
    }

    /// Gives a node a control message. A paused node gets it when it is resumed.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn control(&mut self, name: NodeName, control: &Control) -> Result<(), RunError> {
        if self.is_paused(name) {
            return self.defer_control(name, DeferredControl::Control(Box::new(control.clone())));
        }
        self.step(name, None, StepInput::Input(AnyInput::Control(control)))
    }

    /// Gives a node a control message, or the news whether its disk has space left.
    pub(super) fn deliver_control(&mut self, name: NodeName, control: &DeferredControl) -> Result<(), RunError> {
        match control {
            DeferredControl::Control(control) => self.step(name, None, StepInput::Input(AnyInput::Control(control))),
            // The news may have waited for a paused node. So the present state of the disk counts, and only if it
            // differs from what the node knows: a disk that was full only during the pause is no news.
            DeferredControl::DiskSpace(_) => {
                let node = self.node(name);
                let room = node.disk.room();
                let is_news = std::mem::replace(&mut node.known_disk_space, room) != room;
                if is_news { self.step(name, None, StepInput::DiskSpace(room)) } else { Ok(()) }
            }
        }
    }

    /// Checks the invariants in the header of `mod.rs`, except those about time.
    pub(super) fn assert_invariants(&self) {
        assert!(self.message_counts().balances(), "messages were lost uncounted: {:?}", self.message_counts());
        debug_assert!(
            self.nodes.values().all(|node| node.is_alive() || node.timers.is_empty()),
            "a dead node has a timer"
        );
    }
}

/// Steps.
impl SimulatedCluster {
    /// Gives a node an input, and executes the outputs. `received` is the number of the message, if the input is
    /// one.
    pub(super) fn step(&mut self, name: NodeName, received: Option<u64>, input: StepInput<'_>) -> Result<(), RunError> {
        self.count_step()?;
        let state = if matches!(input, StepInput::Init(_)) { NodeState::Starting } else { NodeState::Running };
        if state == NodeState::Running {
            self.update_disk_faults(name)?;
        }
        let now = self.now;
        let node = self.node(name);
        // Such a program gets packets, and takes no steps: not even that of `init`.
        if node.runtime == Runtime::TunDevice {
            node.disk.note_setup(None);
            return Ok(());
        }
        node.steps += 1;
        log::debug!(target: SCRIPT, "{name} t={now} step {}", node.steps);
        node.inputs_ahead = node.inputs_ahead.saturating_sub(1);
        // `show` counts as an effect of the clock's faults. A program that runs in real time does not see this
        // clock, so they have none.
        let header = if node.capabilities().virtual_time {
            node.clock.show(now, node.steps)
        } else {
            StepHeader::new(node.clock.reading(now), node.steps)
        };
        let mut output = self.step_output.take().unwrap_or_default();
        self.send_port_changes(name);
        let node = self.node(name);
        let host = node.host.as_mut().expect("only nodes that are alive take steps");
        let stepped = take_step(host, header, input, &mut output);
        if state == NodeState::Starting {
            node.runtime = host.runtime();
        }
        let is_supervised = node.capabilities().supervisor;
        let stalls = if is_supervised { self.note_observations(name)? } else { Vec::new() };
        self.note_port_changes(name);
        if state == NodeState::Starting {
            self.begin_disk(name)?;
        }
        if let Err(error) = stepped {
            if let Some(failure) = self.blame_sender(name, input, &error) {
                return Err(failure);
            }
            self.note_stalls(name, stalls)?;
            self.note_disk_calls(name)?;
            return self.exit_by_itself(name, state, received, error);
        }
        if state == NodeState::Starting {
            self.node(name).disk.accept_contents();
        }
        if self.trace.wants(Interest::Servers) && name.is_server() {
            self.show_step(name, &output);
        }
        let result = self.apply_step(name, state, received, &mut output);
        self.step_output = Some(output);
        self.assert_invariants();
        result?;
        if !is_supervised {
            return Ok(());
        }
        self.note_stalls(name, stalls)?;
        self.follow_console(name)?;
        if self.note_disk_calls(name)? { self.crash_at_call(name) } else { self.find_program_end(name) }
    }

    /// Takes what a supervisor has observed in a step. Returns the stalls, which the trace has after the step.
    fn note_observations(&mut self, name: NodeName) -> Result<Vec<Stall>, RunError> {
        self.check_rerun(name)?;
        let node = self.node(name);
        let incarnation = node.incarnation;
        let Some(supervisor) = node.supervisor() else { return Ok(Vec::new()) };
        let mut stalls = Vec::new();
        for observation in std::mem::take(&mut supervisor.observations) {
            match observation {
                Observation::SpinLoop(found) => self.conduct.note_spin_loop(name, found),
                Observation::FoundLoop(found) => self.note_found_loop(name, found)?,
                Observation::Assertion(report) => self.assertions.note(name, self.now, report),
                Observation::AssertionOutput(output) => self.assertions.note_output(name, incarnation, output),
                Observation::Stall(stall) => stalls.push(stall),
                Observation::Gap(gap) => self.unreported_gaps.push(gap),
            }
        }
        Ok(stalls)
    }

    /// Returns the failure of the sender, if a client has exited because it could not read a message.
    fn blame_sender(&self, name: NodeName, input: StepInput<'_>, error: &ProtocolError) -> Option<RunError> {
        let StepInput::Input(AnyInput::Message { from, .. }) = input else { return None };
        let ProtocolError::Died { line, .. } = error else { return None };
        if name.is_server() {
            return None;
        }
        let reason = self.host(name)?.last_stderr_lines().pop()?.strip_prefix(&refusal_of_message(from))?.to_owned();
        Some(self.node_failure(from, ProtocolError::Refused { by: name, reason, line: line.clone() }))
    }

    fn note_stalls(&mut self, node: NodeName, stalls: Vec<Stall>) -> Result<(), RunError> {
        for stall in stalls {
            self.record(Event::Node(node, NodeEvent::Stalled(&stall)))?;
            self.stalls.note(self.now, stall);
        }
        Ok(())
    }

    /// Shows the observers the state of the servers after a step, before the outputs are executed.
    fn show_step(&mut self, server: NodeName, output: &StepOutput) {
        let is_write = |effect: &NodeOutput| matches!(effect, NodeOutput::Disk(DiskOutput::Append { .. }));
        let writes = output.effects.iter().any(is_write);
        let servers = self.nodes.iter().filter(|(name, _)| name.is_server());
        let machines: Vec<ServerMachine<'_>> =
            servers.filter_map(|(name, node)| Some((name, node.host.as_ref()?.machine()?))).collect();
        self.trace.watch(self.now, server, ServerActivity::Stepped { writes, machines: &machines });
    }

    fn show_sync(&mut self, server: NodeName) {
        if self.trace.wants(Interest::Servers) {
            self.trace.watch(self.now, server, ServerActivity::Synced);
        }
    }

    /// Counts a step, and returns an error if the run must end before it.
    pub(super) fn count_step(&mut self) -> Result<(), RunError> {
        self.steps.all += 1;
        self.steps.in_this_instant += 1;
        if let Some(reason) = self.interruption.early_end() {
            Err(reason)
        } else if self.steps.all > limits::EVENTS_IN_A_RUN {
            Err(LimitReached::Events.into())
        } else if self.steps.in_this_instant > limits::STEPS_IN_AN_INSTANT {
            Err(LimitReached::StepsInAnInstant.into())
        } else if self.queue.length() > limits::EVENTS_DUE {
            Err(LimitReached::EventsDue.into())
        } else {
            Ok(())
        }
    }

    /// Records a step, and executes its outputs up to the crash that happens within them, if there is one.
    fn apply_step(
        &mut self,
        name: NodeName,
        state: NodeState,
        received: Option<u64>,
        output: &mut StepOutput,
    ) -> Result<(), RunError> {
        let mut effects = std::mem::take(&mut output.effects);
        let form = if self.capabilities(name).network { StepForm::Packets } else { StepForm::Whole };
        // The numbers are assigned before the crash is decided. So they do not depend on it, and the trace can name
        // messages that were never sent.
        let due = self.due_times(name, &effects);
        let messages = &StepMessages { form, ..self.number_messages(received, &effects, &due) };
        let now = self.now;
        let node = self.node(name);
        let crash = node.crash_in_step(&effects, &due);
        if crash.is_some() {
            // The node crashed before its `done`, so it reported no change.
            output.changes = StateChange::default();
        }
        node.note_changes(&output.changes);
        let now = node.clock.reading(now);
        // The step is recorded first, because its outputs lead to events of their own.
        let StepOutput { line, lines, changes, log, .. } = &*output;
        let log_bytes = output.log_bytes;
        self.record(Event::Node(
            name,
            NodeEvent::Step { now, messages, line, outputs: lines, changes, log, log_bytes },
        ))?;
        let end = crash.map_or(effects.len(), |(_, place)| place);
        // The first line of the first step is `init_ok`, which is not among the effects.
        let first_line = usize::from(state == NodeState::Starting);
        let mut next_message = messages.first_sent.unwrap_or_default();
        for (index, effect) in effects.drain(..).enumerate() {
            let message = next_message;
            next_message += u64::from(effect.is_message());
            let line = &|| Quoted::new(nth_line(lines, first_line + index));
            if index >= end {
                self.node(name).disk.cut_off(DelayedEffect::Effect(effect, message));
            } else if due.get(index).is_some_and(Option::is_some) {
                let delayed = self.node(name).disk.delay(effect, message);
                delayed.map_err(|error| self.disk_output_failure(name, error, line))?;
            } else {
                self.apply_effect(name, message, effect, line)?;
            }
        }
        output.effects = effects;
        if let Some((outputs, place)) = crash {
            self.die(name, Death::CrashedAfter { outputs, place })?;
        }
        Ok(())
    }

    /// Returns when each output of a step happens, as
    /// [`NodeDisk::due_times`](crate::disk::NodeDisk::due_times) does, and adds the events of the disk to the
    /// event queue.
    fn due_times(&mut self, name: NodeName, effects: &[NodeOutput]) -> Vec<Option<Time>> {
        let now = self.now;
        let node = self.node(name);
        let incarnation = node.incarnation;
        let due = node.disk.due_times(now, effects);
        for at in due.iter().flatten() {
            self.queue.add_disk(*at, name, incarnation);
        }
        due
    }

    /// Assigns numbers to the messages among the outputs of a step, and returns them for the trace.
    fn number_messages(&mut self, received: Option<u64>, effects: &[NodeOutput], due: &[Option<Time>]) -> StepMessages {
        let first = self.numbers.message + 1;
        self.numbers.message += effects.iter().filter(|effect| effect.is_message()).count() as u64;
        let first_sent = (first <= self.numbers.message).then_some(first);
        let mut leave_at = BTreeMap::new();
        // Few disks are slow, and this is called for every step.
        if due.iter().any(Option::is_some) {
            let due = effects.iter().zip(due).filter(|(effect, _)| effect.is_message()).map(|(_, due)| *due);
            leave_at.extend((first..).zip(due).filter_map(|(number, due)| Some((number, due?))));
        }
        StepMessages { received, first_sent, leave_at, form: StepForm::Whole }
    }

    /// Executes the next effect that waits for a slow disk, which is ready for it now. Does nothing if the
    /// incarnation has ended.
    pub(super) fn finish_delayed_effect(&mut self, name: NodeName, incarnation: Incarnation) -> Result<(), RunError> {
        if !self.is_incarnation_alive(name, incarnation) {
            return Ok(());
        }
        let node = self.node(name);
        let delayed = node.disk.next_delayed();
        let effect = if let DelayedEffect::Effect(effect, _) = &delayed { Some(effect) } else { None };
        // `Some(0)` is a crash before the effect, and `Some(1)` a crash after it.
        let crash = node.crash_within(std::iter::once(effect));
        match delayed {
            delayed if crash == Some(0) => node.disk.cut_off(delayed),
            DelayedEffect::Sync(file, length) => {
                node.disk.finish_sync(&file, length);
                self.show_sync(name);
            }
            DelayedEffect::Effect(effect, message) => {
                let line = &|| Quoted::new(b"(an input that was delayed by the slow disk)");
                self.apply_effect(name, message, effect, line)?;
            }
        }
        if crash.is_some() { self.die(name, Death::CrashedWaiting) } else { Ok(()) }
    }

    /// Executes one output. `message` is its number, if it is a message. `line` quotes the output for the error
    /// message, if the output is not allowed.
    pub(super) fn apply_effect(
        &mut self,
        name: NodeName,
        message: u64,
        effect: NodeOutput,
        line: &dyn Fn() -> Quoted,
    ) -> Result<(), RunError> {
        match effect {
            // Messages to members that were never started are allowed, and lost. So are packets to any address. Any
            // other name is an error of the node.
            NodeOutput::Send { to, .. } | NodeOutput::SendEarly { to, .. }
                if !self.nodes.contains_key(to)
                    && !self.members.contains(&to)
                    && !self.endpoints.contains(to)
                    && !self.capabilities(name).network =>
            {
                Err(self.node_failure(name, LineProblem::UnknownDestination(to.to_string()).of(line())))
            }
            NodeOutput::Send { to, payload } | NodeOutput::SendEarly { to, payload } => {
                if self.endpoints.forbidden_services.contains(&to) {
                    return Err(self.node_failure(name, LineProblem::ForbiddenService(to).of(line())));
                }
                if let Some(source) = self.conduct.wrong_source(name, to, &payload) {
                    return Err(self.node_failure(name, LineProblem::WrongSource(source).of(line())));
                }
                self.conduct.note_sent(self.now, name, to, payload.kind());
                self.send((name, to), message, payload)
            }
            NodeOutput::Disk(output) => {
                let applied = self.node(name).disk.apply(&output);
                applied.map_err(|error| self.disk_output_failure(name, error, line))?;
                if let DiskOutput::Sync { .. } = output {
                    self.show_sync(name);
                }
                Ok(())
            }
            NodeOutput::SetTimer { id, after } => {
                self.set_timer(name, id, after);
                Ok(())
            }
            NodeOutput::CancelTimer { id } => {
                self.cancel_timer(name, &id);
                Ok(())
            }
            NodeOutput::Complete(completion) => {
                let in_reply_to = completion.in_reply_to();
                if self.complete(name, completion)? {
                    return Ok(());
                }
                Err(self.node_failure(name, LineProblem::UnexpectedAnswer(in_reply_to).of(line())))
            }
        }
    }

    /// Returns the error for an output that contradicts the files of the node.
    fn disk_output_failure(&self, name: NodeName, error: DiskError, line: &dyn Fn() -> Quoted) -> RunError {
        match error {
            DiskError::FalseReport(reason) => self.node_failure(name, LineProblem::FalseFileReport(reason).of(line())),
            DiskError::System(error) => error.into(),
        }
    }
}

fn nth_line(lines: &[u8], index: usize) -> &[u8] {
    lines.split(|&byte| byte == b'\n').nth(index).unwrap_or_default()
}
