//! The machines that nodes run: servers of each protocol, and client sessions.

use splitbrain_core::machine::{AnyMachine, Program, Setup};

use crate::client::{ConsensusSession, EventualSession};
use crate::{Consistency, Protocol};

/// Returns a server of this protocol.
#[must_use]
pub fn server(protocol: &'static Protocol) -> Program {
    Program { name: protocol.name, machine: Box::new(|setup| (protocol.server)(setup)) }
}

/// Returns a client session for servers with this consistency.
#[must_use]
pub fn client(consistency: Consistency) -> Program {
    let machine: Box<dyn Fn(Setup) -> Box<dyn AnyMachine>> = match consistency {
        Consistency::Eventual => Box::new(|setup| Box::new(EventualSession::new(&setup))),
        Consistency::Consensus => Box::new(|setup| Box::new(ConsensusSession::new(&setup))),
    };
    Program { name: "client", machine }
}

/// Returns a client session for standalone servers. Its number must be greater than those of the client's earlier
/// sessions.
#[must_use]
pub fn client_in_session(consistency: Consistency, session: u64) -> Program {
    let machine: Box<dyn Fn(Setup) -> Box<dyn AnyMachine>> = match consistency {
        Consistency::Eventual => Box::new(move |setup| Box::new(EventualSession::numbered(&setup, session))),
        Consistency::Consensus => Box::new(move |setup| Box::new(ConsensusSession::numbered(&setup, session))),
    };
    Program { name: "client", machine }
}
