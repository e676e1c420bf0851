//! The role of a Raft server.

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;

use crate::raft::leader::RaftLeader;
use crate::replicated::Leadership;

/// A server's role in its term.
#[derive(Debug, Default)]
pub enum RaftRole {
    /// The server accepts entries of a leader.
    #[default]
    Follower,
    /// The server asks whether it would be elected. These servers would vote for it in the next term, itself included.
    PreCandidate(BTreeSet<NodeName>),
    /// The server stands for election. These servers have voted for it, itself included.
    Candidate(BTreeSet<NodeName>),
    /// The server leads.
    Leader(RaftLeader),
}

impl RaftRole {
    /// Returns the state of this server as the leader of `term`, if it leads that term.
    pub fn leader_of(&mut self, term: u64) -> Option<&mut RaftLeader> {
        match self {
            Self::Leader(leader) if leader.term == term => Some(leader),
            Self::Leader(_) | Self::Follower | Self::PreCandidate(_) | Self::Candidate(_) => None,
        }
    }

    /// Returns who leads. `leader` is the leader that this server knows.
    pub fn leadership(&mut self, leader: Option<NodeName>) -> Leadership<'_> {
        match self {
            Self::Leader(own) => Leadership::Own(&mut own.confirmations),
            Self::Follower | Self::PreCandidate(_) | Self::Candidate(_) => Leadership::Other(leader),
        }
    }

    /// Returns who proposes the requests that need an entry. A leader that hands leadership over lets them wait:
    /// otherwise the next leader might never catch up with the log.
    pub fn proposer(&mut self, leader: Option<NodeName>) -> Leadership<'_> {
        match self {
            Self::Leader(own) if own.transfer.is_some() => Leadership::Other(leader),
            _ => self.leadership(leader),
        }
    }
}
