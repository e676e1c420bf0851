//! Executes the outputs of a step: messages, timers, disk operations and results.
//!
//! Outputs are executed in their order. If the script makes the node crash at an output, the outputs after it never
//! happen. If the disk of the node is slow, messages and results that follow a sync wait until the sync has ended.

use std::collections::BTreeMap;

use splitbrain_core::base::{Incarnation, NodeName, Time};
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{Death, Event, NodeEvent, StepForm, StepMessages};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::disk::DiskOutput;
use splitbrain_protocols::node::{NodeOutput, StepOutput};

use crate::disk::{DelayedEffect, DiskError, NodeState};
use crate::protocol_error::{LineProblem, Quoted};
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Records a step, and executes its outputs up to the crash that happens within them, if there is one.
    pub(super) fn apply_step(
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
        let backlog = self.node(name).supervisor().and_then(|supervisor| supervisor.backlog.take());
        let messages = &StepMessages { form, backlog, ..self.number_messages(received, &effects, &due) };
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
        let first_discarded = crash.map_or(effects.len(), |crash| crash.first_discarded);
        // The first line of the first step is `init_ok`, which is not among the effects.
        let first_line = usize::from(state == NodeState::Starting);
        let mut next_message = messages.first_sent.unwrap_or_default();
        for (index, effect) in effects.drain(..).enumerate() {
            let message = next_message;
            if effect.is_message() {
                next_message += 1;
            }
            let line = &|| Quoted::new(nth_line(lines, first_line + index));
            if index >= first_discarded {
                self.node(name).disk.cut_off(DelayedEffect::Effect(effect, message));
            } else if due.get(index).is_some_and(Option::is_some) {
                let delayed = self.node(name).disk.delay(effect, message);
                delayed.map_err(|error| self.disk_output_failure(name, error, line))?;
            } else {
                self.apply_effect(name, message, effect, line)?;
            }
        }
        // The next step reuses the allocation.
        output.effects = effects;
        if let Some(crash) = crash {
            self.die(name, Death::CrashedAfter { outputs: crash.outputs, place: crash.first_discarded })?;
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
        let count = effects.iter().filter(|effect| effect.is_message()).count() as u64;
        self.numbers.message += count;
        let first_sent = if count > 0 { Some(first) } else { None };
        let mut leave_at = BTreeMap::new();
        // Few disks are slow, and this is called for every step.
        if due.iter().any(Option::is_some) {
            let due = effects.iter().zip(due).filter(|(effect, _)| effect.is_message()).map(|(_, due)| *due);
            for (number, due) in (first..).zip(due) {
                if let Some(at) = due {
                    leave_at.insert(number, at);
                }
            }
        }
        StepMessages { received, first_sent, leave_at, backlog: None, form: StepForm::Whole }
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
            NodeOutput::Send { to, payload } | NodeOutput::SendEarly { to, payload } => {
                self.check_message(name, to, &payload)
                    .map_err(|problem| self.node_failure(name, problem.of(line())))?;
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

    /// Checks that a node may use the destination and the source of a message.
    fn check_message(&self, from: NodeName, to: NodeName, payload: &Payload) -> Result<(), LineProblem> {
        // Messages to members that were never started are allowed, and lost. So are packets to any address.
        let is_known = self.nodes.contains_key(to) || self.members.contains(&to) || self.endpoints.contains(to);
        if !is_known && !self.capabilities(from).network {
            return Err(LineProblem::UnknownDestination(to.to_string()));
        }
        if self.endpoints.forbidden_services.contains(&to) {
            return Err(LineProblem::ForbiddenService(to));
        }
        if let Some(source) = self.conduct.wrong_source(from, to, payload) {
            return Err(LineProblem::WrongSource(source));
        }
        Ok(())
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
