//! Machines of any protocol behind one trait, so that shells and the cluster do not depend on the protocol.

use std::any::Any;
use std::borrow::Cow;
use std::convert::Infallible;

use crate::base::{NodeName, Time};
use crate::machine::payload::{DecodeError, Message, Payload, TextBody};
use crate::machine::{Input, Machine, Outputs, Setup, StandaloneMachine, Violation};
use crate::wire::control::{Control, Inspect, InspectOk};
use crate::wire::envelope::expects_answer;
use crate::wire::{Request, Response, StateChange};

/// The program of a node.
pub struct Program {
    /// The protocol's name. It shows whether a disk belongs to another protocol.
    pub name: &'static str,
    /// Creates the machine.
    pub machine: Box<dyn Fn(Setup) -> Box<dyn AnyMachine>>,
}

/// An input that may not be of the machine's protocol.
#[derive(Clone, Copy, Debug)]
pub enum AnyInput<'a> {
    /// The node starts.
    Start {
        /// The records of earlier incarnations that are still on the disk.
        records: &'a [Vec<u8>],
    },
    /// A message of another node.
    Message {
        /// The sender.
        from: NodeName,
        /// The message.
        payload: &'a Payload,
    },
    /// A timer is due.
    Timer {
        /// The name of the timer.
        id: &'a str,
    },
    /// A command of the master, or in real time of the shell.
    Control(&'a Control),
}

/// Why a machine has not handled an input.
#[derive(Debug, thiserror::Error)]
pub enum InputError {
    /// The protocol has no message of this type.
    #[error("unknown message type `{kind}`")]
    Unknown {
        /// The body's `type`.
        kind: String,
    },
    /// The type is known, but the body does not have its fields.
    #[error("malformed `{kind}` message: {source}")]
    Shape {
        /// The body's `type`.
        kind: String,
        /// The reason why the body was not decoded.
        source: serde_json::Error,
    },
    /// The machine refuses the input.
    #[error(transparent)]
    Violation(#[from] Violation),
}

/// A [`Machine`] of any protocol.
pub trait AnyMachine {
    /// See [`Machine::step`].
    ///
    /// # Errors
    /// If the input is not of the machine's protocol, or breaks it.
    fn step(&mut self, now: Time, input: AnyInput<'_>, outputs: &mut Outputs) -> Result<(), InputError>;

    /// See [`Machine::flush`].
    fn flush(&mut self, outputs: &mut Outputs);

    /// See [`Machine::take_changes`].
    fn take_changes(&mut self) -> StateChange;

    /// See [`Machine::inspect`].
    fn inspect(&self, question: &Inspect) -> Option<InspectOk>;

    /// Decodes a [message](Payload::Peer) of the machine's protocol, as [`Message::decode_binary`] does.
    ///
    /// # Errors
    /// If `bytes` are not exactly one message.
    fn decode_peer(&self, bytes: &[u8]) -> Result<Payload, DecodeError>;

    /// Returns the machine itself, for callers that know its type.
    fn as_any(&self) -> Option<&dyn Any> {
        None
    }

    /// Returns the machine itself, if it can run as a standalone server.
    #[doc(hidden)]
    fn as_standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        None
    }
}

impl<M: Machine + 'static> AnyMachine for M {
    fn step(&mut self, now: Time, input: AnyInput<'_>, outputs: &mut Outputs) -> Result<(), InputError> {
        // Declared here because the input borrows from it.
        let decoded;
        let input = match input {
            AnyInput::Start { records } => Input::Start { records },
            AnyInput::Timer { id } => Input::Timer { id },
            AnyInput::Control(control) => Input::Control(control),
            AnyInput::Message { from, payload: Payload::Text(body) } => {
                decoded = decode::<M::Peer>(body)?;
                message_input(from, &decoded)?
            }
            AnyInput::Message { from, payload } => message_input(from, payload)?,
        };
        Ok(Machine::step(self, now, input, outputs)?)
    }

    fn flush(&mut self, outputs: &mut Outputs) {
        Machine::flush(self, outputs);
    }

    fn take_changes(&mut self) -> StateChange {
        Machine::take_changes(self)
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        Machine::inspect(self, question)
    }

    fn decode_peer(&self, bytes: &[u8]) -> Result<Payload, DecodeError> {
        M::Peer::decode_binary(bytes).map(Payload::peer)
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }

    fn as_standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        self.standalone()
    }
}

/// Returns the input for a payload that is already decoded.
fn message_input<P: Message>(from: NodeName, payload: &Payload) -> Result<Input<'_, P>, InputError> {
    match payload {
        Payload::Request(request) => Ok(Input::Request { from, request }),
        Payload::Response(answer) => Ok(Input::Response { from, response: &answer.response }),
        Payload::Peer(message) => Ok(Input::Peer { from, message: downcast(&**message)? }),
        Payload::Text(_) | Payload::Packet(_) => unreachable!("a decoded body is neither text nor a packet"),
    }
}

fn downcast<P: Message>(message: &dyn Message) -> Result<&P, InputError> {
    let any: &dyn Any = message;
    any.downcast_ref().ok_or_else(|| InputError::Unknown { kind: message.kind().to_owned() })
}

impl Payload {
    /// Returns the typed value of a request or an answer that is text, and any other payload unchanged.
    pub fn decoded(&self) -> Cow<'_, Self> {
        let Self::Text(body) = self else { return Cow::Borrowed(self) };
        // `Infallible` has no messages, so those between servers stay text.
        decode::<Infallible>(body).map_or(Cow::Borrowed(self), Cow::Owned)
    }
}

/// Decodes a body. A `read`, `write` or `cas` with a `msg_id` is a client's request. Without one, the type belongs to
/// the protocol.
fn decode<P: Message>(body: &TextBody) -> Result<Payload, InputError> {
    let TextBody { kind, json, speaker: _ } = body;
    let is_request = Request::is_kind(kind) && expects_answer(json);
    let payload = if is_request && let Some(request) = Request::decode(kind, json) {
        request.map(Payload::request)
    } else if let Some(response) = Response::decode(kind, json) {
        response.map(Payload::response)
    } else if let Some(message) = P::decode(kind, json) {
        message.map(Payload::peer)
    } else {
        return Err(InputError::Unknown { kind: kind.to_string() });
    };
    payload.map_err(|source| InputError::Shape { kind: kind.to_string(), source })
}
