//! A server of Multi-Paxos with a bug, and what such servers say to each other.

use std::any::Any;

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{AnyInput, AnyMachine, Output, Payload, Setup};
use splitbrain_explore::planted::{self, Bug};
use splitbrain_protocols::multi_paxos::{PROTOCOL, PaxosMessage};
use splitbrain_protocols::{MakeServer, Protocol};

/// A server with a bug.
pub fn server(bug: impl Bug + 'static, setup: Setup) -> Box<dyn AnyMachine> {
    planted::planted(bug, (PROTOCOL.server)(setup))
}

/// The protocol of such servers.
pub const fn protocol(server: &'static MakeServer) -> Protocol {
    Protocol { name: "planted", summary: "Multi-Paxos with a bug", server, ..PROTOCOL }
}

/// What a server says to another one, if this is that.
pub fn paxos_message(payload: &Payload) -> Option<&PaxosMessage> {
    let Payload::Peer(message) = payload else { return None };
    let any: &dyn Any = &**message;
    any.downcast_ref()
}

/// What a server is told by another one, if this is that, and by whom.
pub fn told<'a>(input: &AnyInput<'a>) -> Option<(NodeName, &'a PaxosMessage)> {
    match *input {
        AnyInput::Message { from, payload } => paxos_message(payload).map(|message| (from, message)),
        AnyInput::Start { .. } | AnyInput::Timer { .. } | AnyInput::Control(_) => None,
    }
}

/// What a server says to another one in an output, if it is that, and to whom.
pub fn sent(output: &Output) -> Option<(NodeName, &PaxosMessage)> {
    match output {
        Output::Send { to, payload } | Output::SendEarly { to, payload } => {
            paxos_message(payload).map(|message| (*to, message))
        }
        Output::Persist(_)
        | Output::Sync
        | Output::SetTimer { .. }
        | Output::CancelTimer { .. }
        | Output::Complete(_) => None,
    }
}
