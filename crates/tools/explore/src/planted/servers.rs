//! Bugs that any server may have. They change the inputs of a correct server, or what it writes and sends.
//!
//! Deliberately missing: bugs within a protocol. These are [`ServerBug`](splitbrain_protocols::ServerBug)s beside its
//! servers.

use std::any::Any;

use splitbrain_core::base::{Incarnation, Time};
use splitbrain_core::machine::{AnyInput, AnyMachine, DecodeError, InputError, Output, Outputs, Payload, Setup};
use splitbrain_core::wire::control::{Control, Inspect, InspectOk};
use splitbrain_core::wire::request::{Read, WriteOk};
use splitbrain_core::wire::{Request, Response, StateChange};
use splitbrain_protocols::Protocol;

/// A bug around a correct server.
pub trait Bug {
    /// Handles an input. Without a bug, the correct server takes the input as it is.
    ///
    /// # Errors
    /// If the input makes the server exit.
    fn take(
        &mut self,
        correct: &mut dyn AnyMachine,
        now: Time,
        input: AnyInput<'_>,
        outputs: &mut Outputs,
    ) -> Result<(), InputError> {
        correct.step(now, input, outputs)
    }

    /// Changes or removes an output of the correct server. Without a bug, the output stays as it is.
    fn alter(&mut self, output: Output) -> Option<Output> {
        Some(output)
    }
}

struct Planted<B> {
    correct: Box<dyn AnyMachine>,
    bug: B,
}

impl<B: Bug> AnyMachine for Planted<B> {
    fn step(&mut self, now: Time, input: AnyInput<'_>, outputs: &mut Outputs) -> Result<(), InputError> {
        let mut of_step = Outputs::default();
        self.bug.take(&mut *self.correct, now, input, &mut of_step)?;
        self.correct.flush(&mut of_step);
        for output in of_step.drain().filter_map(|output| self.bug.alter(output)) {
            outputs.put(output);
        }
        Ok(())
    }

    /// Does nothing, because each step has flushed its outputs.
    fn flush(&mut self, _outputs: &mut Outputs) {}

    fn take_changes(&mut self) -> StateChange {
        self.correct.take_changes()
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.correct.inspect(question)
    }

    fn decode_peer(&self, bytes: &[u8]) -> Result<Payload, DecodeError> {
        self.correct.decode_peer(bytes)
    }

    fn as_any(&self) -> Option<&dyn Any> {
        self.correct.as_any()
    }
}

/// Returns the correct server with a bug around it.
pub fn planted(bug: impl Bug + 'static, correct: Box<dyn AnyMachine>) -> Box<dyn AnyMachine> {
    Box::new(Planted { correct, bug })
}

/// Writes no records of this kind to the disk. In protocols with consensus the first byte of a record is its kind.
#[derive(Clone, Copy)]
pub(super) struct KeepsNo(pub u8);

impl Bug for KeepsNo {
    fn alter(&mut self, output: Output) -> Option<Output> {
        let is_kept = |output: &Output| !matches!(output, Output::Persist(record) if record.first() == Some(&self.0));
        Some(output).filter(is_kept)
    }
}

/// Sends messages of one type before the sync that they depend on, or all messages if there is no type.
#[derive(Clone, Copy)]
pub(super) struct SendsBeforeSync(pub Option<&'static str>);

impl Bug for SendsBeforeSync {
    fn alter(&mut self, output: Output) -> Option<Output> {
        Some(match output {
            Output::Send { to, payload } if self.0.is_none_or(|early| payload.kind() == early) => {
                Output::SendEarly { to, payload }
            }
            output => output,
        })
    }
}

/// Never sends messages of this type.
#[derive(Clone, Copy)]
pub(super) struct NeverSends(pub &'static str);

impl Bug for NeverSends {
    fn alter(&mut self, output: Output) -> Option<Output> {
        let is_sent = |output: &Output| !matches!(output, Output::Send { payload, .. } if payload.kind() == self.0);
        Some(output).filter(is_sent)
    }
}

/// Answers a refused request as if it were a successful write.
#[derive(Clone, Copy)]
pub(super) struct HidesRefusals;

impl Bug for HidesRefusals {
    fn alter(&mut self, output: Output) -> Option<Output> {
        let Output::Send { to, payload: Payload::Response(answer) } = &output else { return Some(output) };
        let Response::Error(error) = &answer.response else { return Some(output) };
        let written = WriteOk { in_reply_to: error.in_reply_to, stamp: None };
        Some(Output::Send { to: *to, payload: Payload::answer(answer.session, Response::Write(written)) })
    }
}

/// Ignores the inputs for which the function returns `true`.
#[derive(Clone, Copy)]
pub struct Deaf(pub fn(&AnyInput<'_>) -> bool);

impl Bug for Deaf {
    fn take(
        &mut self,
        correct: &mut dyn AnyMachine,
        now: Time,
        input: AnyInput<'_>,
        outputs: &mut Outputs,
    ) -> Result<(), InputError> {
        if (self.0)(&input) { Ok(()) } else { correct.step(now, input, outputs) }
    }
}

/// Returns whether an input takes part in making stores equal.
pub(super) fn is_stabilization(input: &AnyInput<'_>) -> bool {
    matches!(input, AnyInput::Control(Control::Stabilize(_)))
}

pub(super) fn deaf_after_restart(protocol: Protocol, setup: Setup) -> Box<dyn AnyMachine> {
    let is_unheard: fn(&AnyInput<'_>) -> bool = match setup.incarnation {
        Incarnation(0) => |_| false,
        Incarnation(_) => |input| matches!(input, AnyInput::Message { .. }),
    };
    planted(Deaf(is_unheard), (protocol.server)(setup))
}

/// Takes a server that has lost its disk for a new one.
#[derive(Clone, Copy)]
pub(super) struct ForgetsLostDisk;

impl Bug for ForgetsLostDisk {
    fn take(
        &mut self,
        correct: &mut dyn AnyMachine,
        now: Time,
        input: AnyInput<'_>,
        outputs: &mut Outputs,
    ) -> Result<(), InputError> {
        match input {
            // A server that restarts without any record knows that its disk was lost. This record only marks the
            // beginning of an incarnation, and hides the loss.
            AnyInput::Start { records: [] } => correct.step(now, AnyInput::Start { records: &[vec![0]] }, outputs),
            input => correct.step(now, input, outputs),
        }
    }
}

/// Answers a read although the server lacks writes on which the client's session depends.
#[derive(Clone, Copy)]
pub(super) struct AnswersAnyway;

impl Bug for AnswersAnyway {
    fn take(
        &mut self,
        correct: &mut dyn AnyMachine,
        now: Time,
        input: AnyInput<'_>,
        outputs: &mut Outputs,
    ) -> Result<(), InputError> {
        let AnyInput::Message { from, payload } = input else { return correct.step(now, input, outputs) };
        let decoded = payload.decoded();
        let Payload::Request(request) = &*decoded else { return correct.step(now, input, outputs) };
        let Request::Read(read) = &**request else { return correct.step(now, input, outputs) };
        let payload = Payload::request(Request::Read(Read { after: None, ..read.clone() }));
        correct.step(now, AnyInput::Message { from, payload: &payload }, outputs)
    }
}
