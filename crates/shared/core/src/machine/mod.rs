//! Machines: everything that makes decisions, as plain structs with one `step`.
//!
//! A machine does no I/O, reads no clock, draws no random numbers without a key, and starts no thread. It receives the
//! time and an input, and emits outputs in order. The same machine runs on the pipes of a process, in the master's
//! memory, and over TCP. Its behaviour does not depend on where it runs, so a run of machines can be repeated, searched
//! and shrunk.
//!
//! Implement [`Machine`] for a protocol of your own. It then implements [`AnyMachine`], with which it runs in all these
//! places.
//!
//! Deliberately missing: how records are stored, which is the task of `Shell` in splitbrain-protocols.

mod any;
mod outputs;
mod payload;
mod standalone;

#[doc(hidden)]
pub use any::Program;
pub use any::{AnyInput, AnyMachine, InputError};
pub use outputs::{Output, Outputs};
pub use payload::{DecodeError, Message, Packet, Payload, SessionResponse, TextBody};
pub use standalone::StandaloneMachine;

use serde::{Deserialize, Serialize};

use crate::base::{Incarnation, NodeName, Time};
use crate::wire::control::{Control, Inspect, InspectOk, ProtocolOptions, Timeouts};
use crate::wire::{Request, Response, StateChange};

/// What a new machine learns about itself and its cluster: the fields of `init`. Recordings contain it in this form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setup {
    /// The node's own name.
    #[serde(rename = "node")]
    pub name: NodeName,
    /// All servers of the cluster, including this node if it is a server.
    pub servers: Vec<NodeName>,
    /// The run's seed, for keyed draws.
    pub seed: u64,
    /// How often the node was started before.
    pub incarnation: Incarnation,
    /// How long the machine waits before it repeats a request or begins an election.
    pub timeouts: Timeouts,
    /// How a protocol with consensus answers reads and elects leaders.
    #[serde(default, rename = "variant")]
    pub protocol_options: ProtocolOptions,
}

/// An input of a machine.
#[derive(Debug)]
pub enum Input<'a, P> {
    /// The machine starts. This is the first input of each incarnation.
    Start {
        /// The records of earlier incarnations that are still on the disk, in order; none in the first one.
        records: &'a [Vec<u8>],
    },
    /// A request of a client. The answer repeats its `msg_id`.
    Request {
        /// The client.
        from: NodeName,
        /// The request.
        request: &'a Request,
    },
    /// An answer of a server.
    Response {
        /// The server.
        from: NodeName,
        /// The answer.
        response: &'a Response,
    },
    /// A message of another server.
    Peer {
        /// The sender.
        from: NodeName,
        /// The message.
        message: &'a P,
    },
    /// A timer that the machine has set fires, once.
    Timer {
        /// The name under which it was set.
        id: &'a str,
    },
    /// A command of the master.
    Control(&'a Control),
}

impl<P> Input<'_, P> {
    /// Returns the error for an input that this machine never receives. `misdirected` ends the sentence about a control
    /// message, such as `is for servers, and this is a client`.
    ///
    /// # Panics
    /// If every machine handles such an input.
    pub fn refuse(&self, misdirected: &str) -> Violation {
        Violation(match self {
            Self::Timer { id } => format!("the timer `{id}` was never set"),
            Self::Request { from, request } => format!("{from} sent the request `{}` to a client", request.kind()),
            Self::Response { from, response } => {
                format!("{from} sent the response `{}`, but servers send no requests", response.kind())
            }
            Self::Control(control) => format!("`{}` {misdirected}", control.kind()),
            Self::Start { .. } | Self::Peer { .. } => unreachable!("every machine takes it"),
        })
    }
}

/// An input that no correct peer sends. The node ends, with this sentence in its log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Violation(pub String);

/// A deterministic state machine: the same inputs at the same times give the same outputs.
pub trait Machine {
    /// The messages between servers; [`std::convert::Infallible`] if there are none.
    type Peer: Message;

    /// Handles one input, and adds to the outputs. After the [flush](Machine::flush) that follows, only the machine's
    /// state and its timers remain. It must not leave a thread or a task running.
    ///
    /// # Errors
    /// If the input breaks the protocol.
    fn step(&mut self, now: Time, input: Input<'_, Self::Peer>, outputs: &mut Outputs) -> Result<(), Violation>;

    /// Adds the outputs that the steps since the last flush have postponed. It is called when no more input is waiting,
    /// before outputs take effect, so that many requests share one record, one sync and one message. In virtual time
    /// this is after every step.
    fn flush(&mut self, _outputs: &mut Outputs) {}

    /// Returns what has changed since the last call, after each step. Every field is optional, and by default there is
    /// none. `stabilize` compares the digests of servers, so it needs one from each, also after [`Input::Start`].
    fn take_changes(&mut self) -> StateChange {
        StateChange::default()
    }

    /// Returns a piece of the state, without changing it; `None` if this machine has no such part.
    fn inspect(&self, _question: &Inspect) -> Option<InspectOk> {
        None
    }

    /// Returns the machine itself, if it can run as a standalone server.
    #[doc(hidden)]
    fn standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        None
    }
}
