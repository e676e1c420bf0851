//! The messages between Raft servers.

use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::Block;

use crate::messages::{protocol_messages, read_term};
use crate::replicated::{Forward, LogPiece, ReadIndex, ReadIndexOk, Receipt};

/// The index and term of an entry. Two logs that have an entry at the same position are equal up to there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// The index of the entry, from 1; 0 at the start of the log.
    pub index: u64,
    /// The term of the entry; 0 at the start of the log.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
}

impl LogPosition {
    /// Returns whether a log that ends at this position is at least as up to date as one that ends at `other`. Source:
    /// section 5.4.1.
    pub fn is_up_to_date_with(&self, other: &Self) -> bool {
        (self.term, self.index) >= (other.term, other.index)
    }
}

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftEntry {
    /// The term of the leader that added it.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The block of the entry; none for the no-op with which a term begins.
    pub block: Option<Rc<Block>>,
}

/// About how many bytes an entry takes encoded, without its block.
const BYTES_WITHOUT_BLOCK: usize = 32;

impl RaftEntry {
    /// Returns about how many bytes the entry takes encoded.
    pub fn encoded_bytes(&self) -> usize {
        BYTES_WITHOUT_BLOCK + self.block.as_ref().map_or(0, |block| block.encoded_bytes())
    }
}

/// `prevote`: asks whether the receiver would vote for the sender in this term. The question changes no server's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreVote {
    /// The term after the sender's.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The last entry of the sender's log.
    pub last: LogPosition,
}

/// `prevote_ok`: the answer to a pre-vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreVoteOk {
    /// The term of the question if the sender would vote, else the sender's own term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// Whether the sender would vote for the receiver.
    pub is_granted: bool,
    /// The sender's commit index, as in [`VoteOk`].
    pub commit: u64,
}

/// `vote`: asks the receiver for its vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The sender's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The last entry of the sender's log.
    pub last: LogPosition,
    /// Whether leadership is being handed over. If so, servers vote even though they hear a leader.
    pub is_transfer: bool,
}

/// `vote_ok`: the answer to a request for a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteOk {
    /// The sender's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// Whether the sender has voted for the receiver.
    pub is_granted: bool,
    /// The sender's commit index. A server that hears no leader learns from it that it lacks committed entries, and
    /// pulls them.
    pub commit: u64,
}

/// `append`: these entries follow `previous`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Append {
    /// The leader's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The entry before the new ones.
    pub previous: LogPosition,
    /// The entries.
    pub entries: Vec<RaftEntry>,
    /// The commit index without the leader's own disk, because an append leaves before that disk has synced.
    pub commit: u64,
}

/// `append_ok`: the sender's disk holds the leader's log up to an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendOk {
    /// The sender's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The index of that entry.
    pub index: u64,
    /// Whether the sender votes and counts for majorities. A learner does not.
    #[serde(rename = "counts")]
    pub is_voter: bool,
}

/// `append_refused`: the sender's log lacks the entry before the new ones, or the leader's term is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendRefused {
    /// The sender's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The index of the missing entry.
    pub index: u64,
    /// The last entry of the sender's log that may also be in the leader's.
    pub hint: LogPosition,
    /// Whether the sender votes and counts for majorities. A learner does not.
    #[serde(rename = "counts")]
    pub is_voter: bool,
}

/// `commit`: the log is committed up to an entry. The paper has no such message: there, followers learn the commit
/// index from the next append or heartbeat. With this message their stores show an acknowledged write at once, and not
/// up to a third of an election timeout later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// The leader's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The last committed entry that the receiver has, as far as the leader knows.
    pub last: LogPosition,
}

/// `heartbeat`: the sender leads this term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftHeartbeat {
    /// The leader's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The last committed entry; the receiver may not have it yet.
    pub commit: LogPosition,
    /// The last entry of the leader's log that the receiver has, as far as the leader knows.
    pub matched: LogPosition,
    /// The last sequence number of [reads](crate::replicated::ReadConfirmations). The answer echoes it.
    pub sequence: u64,
}

/// `heartbeat_ok`: the answer to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftHeartbeatOk {
    /// The sender's term. A leader of an earlier term no longer leads.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The sequence number of the heartbeat.
    pub sequence: u64,
    /// Whether the sender votes and counts for majorities. A learner does not.
    #[serde(rename = "counts")]
    pub is_voter: bool,
}

/// `transfer`: asks the leader to hand leadership over to the sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The leader's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
}

/// `timeout_now`: tells the receiver to begin an election at once. Source: Ongaro 2014, section 3.10.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeoutNow {
    /// The leader's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
}

/// `pull`: asks for the committed entries after `index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftPull {
    /// The sender's commit index.
    pub index: u64,
}

/// `entries`: these committed entries follow `previous`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entries {
    /// The sender's term.
    #[serde(deserialize_with = "read_term")]
    pub term: u64,
    /// The entry before these.
    pub previous: LogPosition,
    /// The entries.
    pub entries: Vec<RaftEntry>,
    /// Whether there are more committed entries after these.
    pub more: bool,
}

protocol_messages! {
    /// A message between Raft servers.
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum RaftMessage {
        /// See [`PreVote`].
        PreVote(PreVote) = "prevote",
        /// See [`PreVoteOk`].
        PreVoteOk(PreVoteOk) = "prevote_ok",
        /// See [`Vote`].
        Vote(Vote) = "vote",
        /// See [`VoteOk`].
        VoteOk(VoteOk) = "vote_ok",
        /// See [`Append`].
        Append(Rc<Append>) = "append",
        /// See [`AppendOk`].
        AppendOk(AppendOk) = "append_ok",
        /// See [`AppendRefused`].
        AppendRefused(AppendRefused) = "append_refused",
        /// See [`Commit`].
        Commit(Commit) = "commit",
        /// See [`RaftHeartbeat`].
        Heartbeat(RaftHeartbeat) = "heartbeat",
        /// See [`RaftHeartbeatOk`].
        HeartbeatOk(RaftHeartbeatOk) = "heartbeat_ok",
        /// See [`Transfer`].
        Transfer(Transfer) = "transfer",
        /// See [`TimeoutNow`].
        TimeoutNow(TimeoutNow) = "timeout_now",
        /// See [`RaftPull`].
        Pull(RaftPull) = "pull",
        /// See [`Entries`].
        Entries(Rc<Entries>) = "entries",
        /// See [`Forward`].
        Forward(Rc<Forward>) = "forward",
        /// See [`ReadIndex`].
        ReadIndex(ReadIndex) = "read_index",
        /// See [`ReadIndexOk`].
        ReadIndexOk(ReadIndexOk) = "read_index_ok",
    }
}

impl RaftMessage {
    /// Returns the term that the receiver has to enter, if the message has one. A pre-vote names a term that no server
    /// is in yet, and a server that only asks for data must not end the term of a leader.
    pub fn term(&self) -> Option<u64> {
        match self {
            Self::PreVote(_)
            | Self::PreVoteOk(PreVoteOk { is_granted: true, .. })
            | Self::Pull(_)
            | Self::Forward(_)
            | Self::ReadIndex(_)
            | Self::ReadIndexOk(_) => None,
            Self::PreVoteOk(PreVoteOk { term, .. })
            | Self::Vote(Vote { term, .. })
            | Self::VoteOk(VoteOk { term, .. })
            | Self::AppendOk(AppendOk { term, .. })
            | Self::AppendRefused(AppendRefused { term, .. })
            | Self::Commit(Commit { term, .. })
            | Self::Heartbeat(RaftHeartbeat { term, .. })
            | Self::HeartbeatOk(RaftHeartbeatOk { term, .. })
            | Self::Transfer(Transfer { term })
            | Self::TimeoutNow(TimeoutNow { term }) => Some(*term),
            Self::Append(append) => Some(append.term),
            Self::Entries(entries) => Some(entries.term),
        }
    }

    /// Returns the piece of a log in this message, if it has one.
    pub(super) fn piece(&self) -> Option<LogPiece> {
        let (previous, entries) = if let Self::Append(append) = self {
            (append.previous, &append.entries)
        } else if let Self::Entries(piece) = self {
            (piece.previous, &piece.entries)
        } else {
            return None;
        };
        Some(LogPiece { skip: previous.index, count: entries.len(), bytes: bytes_of(entries), is_for_adoption: false })
    }

    /// Returns what this message shows about the pieces that its sender was sent.
    pub(super) fn receipt(&self) -> Receipt {
        match self {
            Self::AppendOk(AppendOk { index, .. }) => Receipt::Holds(*index),
            Self::Pull(RaftPull { index }) => Receipt::Pull(*index),
            Self::PreVote(_) | Self::Vote(_) => Receipt::Question,
            Self::PreVoteOk(_) | Self::VoteOk(_) | Self::AppendRefused(_) | Self::HeartbeatOk(_) => Receipt::Answer,
            Self::Append(_)
            | Self::Commit(_)
            | Self::Heartbeat(_)
            | Self::Transfer(_)
            | Self::TimeoutNow(_)
            | Self::Entries(_)
            | Self::Forward(_)
            | Self::ReadIndex(_)
            | Self::ReadIndexOk(_) => Receipt::Nothing,
        }
    }
}

/// Returns the encoded length of these entries.
pub(super) fn bytes_of(entries: &[RaftEntry]) -> usize {
    entries.iter().map(RaftEntry::encoded_bytes).sum()
}

#[cfg(test)]
mod tests;
