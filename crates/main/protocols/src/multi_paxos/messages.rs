//! The messages between Multi-Paxos servers.

use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::Block;

use crate::messages::protocol_messages;
use crate::multi_paxos::ballot::Ballot;
use crate::replicated::{Forward, LogPiece, ReadIndex, ReadIndexOk};

/// `heartbeat`: asks a server for its ballot, and whether it may lead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaxosHeartbeat {
    /// The sender's round. The answer repeats it.
    pub round: u64,
}

/// `heartbeat_ok`: the answer to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaxosHeartbeatOk {
    /// The round of the heartbeat.
    pub round: u64,
    /// The answering server's own ballot.
    pub ballot: Ballot,
    /// Whether the answering server may lead.
    pub is_candidate: bool,
    /// Whether the answering server promises, accepts and counts for majorities. A learner does not.
    #[serde(rename = "counts")]
    pub is_voter: bool,
    /// The greatest ballot that the answering server knows to lead.
    pub leader: Option<Ballot>,
    /// The number of blocks that the answering server has decided.
    pub decided: u64,
}

/// How much a server has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedExtent {
    /// The ballot under which the server accepted the end of its log.
    pub accepted: Option<Ballot>,
    /// The number of blocks that the server has accepted.
    pub length: u64,
    /// How many of these blocks the server knows to be decided.
    pub decided: u64,
    /// Whether the server has copied decided blocks from others since it took over the log of that ballot's leader. If
    /// so, its log may not be a prefix of that leader's.
    pub has_copied: bool,
}

impl AcceptedExtent {
    /// Returns whether both logs are certain to be prefixes of one leader's log. If so, the shorter one is a prefix of
    /// the longer one.
    pub fn is_part_of_one_log_with(&self, other: &Self) -> bool {
        self.accepted == other.accepted && !self.has_copied && !other.has_copied
    }
}

/// `prepare`: asks the receiver to promise that it accepts nothing under a lower ballot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prepare {
    /// The ballot with which the sender wants to lead.
    pub ballot: Ballot,
}

/// `promise`: the sender accepts nothing under a lower ballot, and reports how much it has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    /// The promised ballot.
    pub ballot: Ballot,
    /// How much the sender has accepted.
    pub extent: AcceptedExtent,
}

/// `pull`: asks for the next piece of the receiver's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaxosPull {
    /// The ballot under which the sender adopts the log, or takes over the leader's log; none if it asks for decided
    /// blocks only.
    pub ballot: Option<Ballot>,
    /// The number of blocks that the sender has.
    pub skip: u64,
}

/// `blocks`: a piece of a log, the answer to a pull.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocks {
    /// The ballot of the pull.
    pub ballot: Option<Ballot>,
    /// The number of blocks before these.
    pub skip: u64,
    /// The blocks.
    pub blocks: Vec<Rc<Block>>,
    /// Whether there are more blocks after these.
    pub more: bool,
}

/// `accept`: these blocks follow the first `skip` blocks, under this ballot. A server that has accepted nothing under
/// the ballot yet takes over the leader's log first: it pulls pieces with the same `base`, and accepts them all with
/// the last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accept {
    /// The ballot of the leader.
    pub ballot: Ballot,
    /// The number of blocks before these.
    pub skip: u64,
    /// The blocks.
    pub blocks: Vec<Rc<Block>>,
    /// How many of its own blocks the receiver keeps when it takes over the log; none if it has taken it over before.
    pub base: Option<u64>,
    /// Whether another piece of the log that is taken over follows.
    pub more: bool,
}

/// `accepted`: the sender has accepted the first `length` blocks under this ballot, and they are on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// The ballot of the leader.
    pub ballot: Ballot,
    /// The number of accepted blocks.
    pub length: u64,
}

/// `decide`: the first `length` blocks are decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decide {
    /// The ballot of the leader that decided.
    pub ballot: Ballot,
    /// The number of decided blocks.
    pub length: u64,
}

/// `confirm`: asks whether this is still the greatest ballot that the receiver has promised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confirm {
    /// The ballot with which the sender leads.
    pub ballot: Ballot,
    /// The last sequence number of [reads](crate::replicated::ReadConfirmations). The answer echoes it.
    pub sequence: u64,
}

/// `confirm_ok`: the leader's ballot is still the greatest one that the sender has promised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmOk {
    /// The ballot of the question.
    pub ballot: Ballot,
    /// The sequence number of the question.
    pub sequence: u64,
}

protocol_messages! {
    /// A message between Multi-Paxos servers.
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum PaxosMessage {
        /// See [`PaxosHeartbeat`].
        Heartbeat(PaxosHeartbeat) = "heartbeat",
        /// See [`PaxosHeartbeatOk`].
        HeartbeatOk(PaxosHeartbeatOk) = "heartbeat_ok",
        /// See [`Prepare`].
        Prepare(Prepare) = "prepare",
        /// See [`Promise`].
        Promise(Promise) = "promise",
        /// See [`PaxosPull`].
        Pull(PaxosPull) = "pull",
        /// See [`Blocks`].
        Blocks(Rc<Blocks>) = "blocks",
        /// See [`Accept`].
        Accept(Rc<Accept>) = "accept",
        /// See [`Accepted`].
        Accepted(Accepted) = "accepted",
        /// See [`Decide`].
        Decide(Decide) = "decide",
        /// See [`Forward`].
        Forward(Rc<Forward>) = "forward",
        /// See [`ReadIndex`].
        ReadIndex(ReadIndex) = "read_index",
        /// See [`ReadIndexOk`].
        ReadIndexOk(ReadIndexOk) = "read_index_ok",
        /// See [`Confirm`].
        Confirm(Confirm) = "confirm",
        /// See [`ConfirmOk`].
        ConfirmOk(ConfirmOk) = "confirm_ok",
    }
}

impl PaxosMessage {
    /// Returns the piece of a log in this message, if it has one.
    pub(super) fn piece(&self) -> Option<LogPiece> {
        let (skip, blocks) = if let Self::Accept(accept) = self {
            (accept.skip, &accept.blocks)
        } else if let Self::Blocks(piece) = self {
            (piece.skip, &piece.blocks)
        } else {
            return None;
        };
        let is_for_adoption = matches!(self, Self::Blocks(piece) if piece.ballot.is_some());
        Some(LogPiece { skip, count: blocks.len(), bytes: bytes_of(blocks), is_for_adoption })
    }
}

/// Returns the encoded length of these blocks.
pub(super) fn bytes_of(blocks: &[Rc<Block>]) -> usize {
    blocks.iter().map(|block| block.encoded_bytes()).sum()
}

#[cfg(test)]
mod tests;
