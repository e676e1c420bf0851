//! The definitions that the checker needs to check the servers of a protocol.

use std::fmt::Debug;

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{Machine, Payload};

use crate::ServerBug;
use crate::invariants::checker::Checker;
use crate::invariants::invariant::InvariantViolation;
use crate::invariants::protocol_types::ProtocolTypes;
use crate::invariants::state::ServerState;

/// The messages of a protocol's servers.
pub type MessageOf<S> = <<S as ProtocolUnderTest>::Server as Machine>::Peer;

/// A protocol with consensus.
pub trait ProtocolUnderTest: ProtocolTypes {
    /// The server of the protocol.
    type Server: Machine + Debug;
    /// Bugs that only this protocol can have.
    type Bug: ServerBug<Self::Server>;

    /// Returns the state that a server holds.
    fn look(server: &Self::Server) -> ServerState<Self>;

    /// Returns whether a server considers itself a learner.
    fn is_learner(server: &Self::Server) -> bool;

    /// Returns the ballot or term under which a server in this state holds its log. Entries that a majority holds under
    /// one number can be chosen.
    fn kept_under(state: &ServerState<Self>) -> Option<Self::Number>;

    /// Returns whether an entry is chosen, and all before it, once a majority holds it under `number`.
    fn is_chosen_by(entry: &Self::Entry, number: Self::Number) -> bool;

    /// Checks that the promises `now` may follow those of `before`, in the same incarnation or a later one.
    ///
    /// # Errors
    /// If they may not.
    fn check_promises(of: NodeName, before: &Self::Promises, now: &Self::Promises) -> Result<(), InvariantViolation>;

    /// Checks what a server has done in one step.
    ///
    /// # Errors
    /// If the server may not do that.
    fn check_step(step: &ServerStep<'_, Self>) -> Result<(), InvariantViolation>;

    /// Checks a server's log after its first `same` entries, which were checked before.
    ///
    /// # Errors
    /// If an entry violates an invariant.
    fn check_log(
        checker: &Checker<Self>,
        of: NodeName,
        now: &ServerState<Self>,
        same: usize,
    ) -> Result<(), InvariantViolation>;

    /// Returns what a server claims with a message.
    ///
    /// # Errors
    /// If the message contradicts a promise of the server.
    fn claim(
        checker: &Checker<Self>,
        from: usize,
        to: NodeName,
        message: &MessageOf<Self>,
    ) -> Result<MessageClaim, InvariantViolation>;
}

/// What a server claims with a message.
#[derive(Clone, Copy, Debug)]
pub struct MessageClaim {
    /// Whether the server takes part in decisions with this message.
    pub is_voting: bool,
    /// Whether the claim is true, and on the server's disk.
    pub is_durable: bool,
}

impl MessageClaim {
    /// Returns the claim of a message that only a voter may send.
    pub(crate) fn voting(is_durable: bool) -> Self {
        Self { is_voting: true, is_durable }
    }

    /// Returns the claim of a message that a learner may send too.
    pub(crate) fn passive(is_durable: bool) -> Self {
        Self { is_voting: false, is_durable }
    }
}

/// One step of a server.
#[derive(Debug)]
pub struct ServerStep<'s, S: ProtocolUnderTest> {
    /// The server that has taken the step.
    pub of: NodeName,
    /// The state before the step.
    pub before: &'s ServerState<S>,
    /// The state after the step.
    pub now: &'s ServerState<S>,
    /// How many entries from the start of the log have not changed.
    pub same: usize,
    /// Whether the server has lost its disk.
    pub is_learner: bool,
}

/// Returns the protocol's message in a payload, if it is a message between servers.
pub fn message_in<S: ProtocolUnderTest>(payload: &Payload) -> Option<&MessageOf<S>> {
    let Payload::Peer(message) = payload else { return None };
    let any: &dyn std::any::Any = &**message;
    Some(any.downcast_ref().expect("a message of this protocol"))
}
