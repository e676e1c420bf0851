//! The event loop. Most events are steps: a node gets an input, and `effects.rs` executes its outputs.

use splitbrain_core::base::log_target::SCRIPT;
use splitbrain_core::base::{NodeName, Time, limits};
use splitbrain_core::fault::Stall;
use splitbrain_core::finding::Code;
use splitbrain_core::machine::AnyInput;
use splitbrain_core::trace::{Event, Interest, NodeEvent, ServerActivity, ServerMachine};
use splitbrain_core::wire::control::Control;
use splitbrain_core::wire::disk::DiskOutput;
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::supervisor::Observation;
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput, refusal_of_message};

use crate::disk::NodeState;
use crate::hosts::take_step;
use crate::protocol_error::ProtocolError;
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

    /// Returns when the next event is due.
    #[must_use]
    pub fn next_event_time(&self) -> Option<Time> {
        self.queue.next_time()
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
        let takes_batches = |node: &SimulatedNode| node.runtime == Runtime::SupervisedSockets;
        let may_batch = self.ahead.is_allowed && self.wall_clock.is_none();
        let last_given = if may_batch && self.nodes.get(event.node()).is_some_and(takes_batches) {
            self.offer_batch(&event, until);
            None
        } else {
            self.give_ahead(key, &event)
        };
        self.execute_event(key, event)?;
        if self.wall_clock.is_some()
            && let Some(last) = last_given
        {
            // All events whose inputs nodes have early are executed before this returns. Otherwise the next command
            // would find nodes that are ahead of the run.
            while let Some((key, event)) = self.queue.pop_if(|key| key <= last) {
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
                if room == node.known_disk_space {
                    return Ok(());
                }
                node.known_disk_space = room;
                self.step(name, None, StepInput::DiskSpace(room))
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
            self.end_setup_if_ready(name)?;
            self.update_disk_faults(name)?;
            self.send_backlog(name)?;
        }
        let now = self.now;
        let node = self.node(name);
        // Such a program gets packets, and takes no steps: not even that of `init`.
        if node.runtime == Runtime::TunDevice {
            node.disk.note_setup(None);
            return Ok(());
        }
        let header = begin_step(node, name, now);
        let mut output = self.step_output.take().unwrap_or_default();
        self.send_port_changes(name);
        let node = self.node(name);
        let host = node.host.as_mut().expect("only nodes that are alive take steps");
        let stepped = take_step(host, header, input, &mut output);
        if state == NodeState::Starting {
            // Only its response to `init` shows how a program runs.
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
        if is_supervised {
            self.finish_supervised_step(name, stalls)?;
        }
        Ok(())
    }

    /// Records the stalls, output and disk calls of a step, and handles a power failure or an exit in it.
    fn finish_supervised_step(&mut self, name: NodeName, stalls: Vec<Stall>) -> Result<(), RunError> {
        self.note_stalls(name, stalls)?;
        self.follow_console(name)?;
        let has_lost_power = self.note_disk_calls(name)?;
        if !has_lost_power {
            return self.find_program_end(name);
        }
        let crashes = self.judge_crashes(name);
        self.unreported_gaps.extend(crashes.notes);
        self.crash_at_call(name)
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
                Observation::BusyWait(location) => self.conduct.note_busy_wait(name, location),
                Observation::PausedThread(thread) => self.conduct.note_paused_thread(name, thread),
                Observation::FoundLoop(found) => self.note_found_loop(name, found)?,
                Observation::Assertion(report) => {
                    self.unreported_failures.extend(self.assertions.note(name, self.now, report));
                }
                Observation::AssertionOutput(output) => self.assertions.note_output(name, incarnation, output),
                Observation::Stall(stall) => stalls.push(stall),
                Observation::LookupHit => self.note_lookup_hit(name),
                Observation::LossRead(file) => self.conduct.note_loss_read(name, file),
                Observation::Crash(signal) => self.node(name).crashes.pending.push(signal),
                Observation::Gap(gap) if gap.code == Code::FilesSurviveWipe => {
                    self.unreported_gaps.push(self.at_last_wipe(name, gap));
                }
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
        let last_log_line = self.host(name)?.last_stderr_lines().pop()?;
        let reason = last_log_line.strip_prefix(&refusal_of_message(from))?.to_owned();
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

    pub(super) fn show_sync(&mut self, server: NodeName) {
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
}

/// Counts a step of a node, and returns the time and the step number that the node gets with its input.
fn begin_step(node: &mut SimulatedNode, name: NodeName, now: Time) -> StepHeader {
    node.steps += 1;
    log::debug!(target: SCRIPT, "{name} t={now} step {}", node.steps);
    node.inputs_ahead = node.inputs_ahead.saturating_sub(1);
    // `show` counts as an effect of the clock's faults. They have none on a program in real time, which has its own clock.
    if node.capabilities().virtual_time {
        node.clock.show(now, node.steps)
    } else {
        StepHeader::new(node.clock.reading(now), node.steps)
    }
}
