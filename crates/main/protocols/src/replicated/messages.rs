//! The messages that every replicated protocol has: forwarded requests, and questions to the leader about the length of
//! the decided chain.

use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::Incarnation;
use splitbrain_core::ledger::RequestId;
use splitbrain_core::machine::Message;
use splitbrain_core::store::Operation;

/// The message type of a replicated protocol.
pub trait ReplicatedMessage: Message + From<Rc<Forward>> + From<ReadIndex> + From<ReadIndexOk> {}

impl<M: Message + From<Rc<Forward>> + From<ReadIndex> + From<ReadIndexOk>> ReplicatedMessage for M {}

/// `forward`: passes a client's request on to the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forward {
    /// The identity of the request.
    pub request: RequestId,
    /// The operation that the client asks for.
    pub operation: Operation,
}

/// `read_index`: asks the leader for the length of the decided chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndex {
    /// Identifies the question. The answer repeats it.
    pub attempt: ReadAttempt,
}

/// `read_index_ok`: the length of the decided chain when the question arrived, or shortly after.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndexOk {
    /// The attempt that the question named.
    pub attempt: ReadAttempt,
    /// The number of decided blocks.
    pub length: u64,
}

/// Identifies one question of a server about the length of the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReadAttempt {
    /// The incarnation of the server that asks.
    pub incarnation: Incarnation,
    /// Counts the attempts of this incarnation, from 1.
    pub number: u64,
}
