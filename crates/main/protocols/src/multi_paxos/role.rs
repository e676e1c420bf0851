//! The role of a Multi-Paxos server, and its state while it prepares to lead.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;

use crate::multi_paxos::acceptor::PendingBlocks;
use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::leader::PaxosLeader;
use crate::multi_paxos::messages::{AcceptedExtent, Blocks, bytes_of};
use crate::replicated::{Leadership, TRACKED_PIECE_BYTES};

/// A server's role.
#[derive(Debug, Default)]
pub enum PaxosRole {
    /// The server accepts blocks of a leader.
    #[default]
    Follower,
    /// The server has asked for promises.
    Preparing(Preparation),
    /// The server leads.
    Leader(PaxosLeader),
}

impl PaxosRole {
    /// Returns who leads. `ballot` is the leading ballot that this server knows.
    pub fn leadership(&mut self, ballot: Option<Ballot>) -> Leadership<'_> {
        match self {
            Self::Leader(own) => Leadership::Own(&mut own.confirmations),
            Self::Follower | Self::Preparing(_) => Leadership::Other(ballot.map(|ballot| ballot.server)),
        }
    }
}

/// The first phase of Paxos: the server asks for promises, and adopts the log of the server that has accepted most.
#[derive(Debug)]
pub struct Preparation {
    /// The ballot to lead with.
    pub ballot: Ballot,
    /// The servers that have promised, this one included, with how much each had accepted.
    pub promises: BTreeMap<NodeName, AcceptedExtent>,
    /// The log that is being adopted, once a majority has promised.
    pub adoption: Option<Adoption>,
    /// The adoptions that were given up because no piece came, by their source. The piece may still wait on a slow link.
    pub suspended: BTreeMap<NodeName, Adoption>,
}

/// The part of another server's log that has arrived.
#[derive(Debug)]
pub struct Adoption {
    /// The other server.
    pub from: NodeName,
    /// How much the other server has accepted.
    pub extent: AcceptedExtent,
    /// The blocks after those of this server's own log that stay.
    pub pending: PendingBlocks,
    /// The number of blocks that have arrived.
    pub received: usize,
    /// The number of blocks that had arrived when the last round ended; none if the adoption began later.
    pub received_before: Option<usize>,
}

impl Adoption {
    /// Begins to adopt the blocks of another server after the first `skip`.
    pub fn begin(from: NodeName, extent: AcceptedExtent, skip: u64) -> Self {
        Self { from, extent, pending: PendingBlocks::after(skip), received: 0, received_before: None }
    }
}

impl Preparation {
    /// Resumes a suspended adoption of a long log whose next piece has arrived after all, unless another adoption has made
    /// progress. Any majority of promises is as good as another.
    pub fn resume(&mut self, from: NodeName, piece: &Blocks) {
        let is_other_under_way = self.adoption.as_ref().is_some_and(|adoption| adoption.received > 0);
        if piece.ballot != Some(self.ballot) || is_other_under_way {
            return;
        }
        let Some(suspended) = self.suspended.get(&from) else { return };
        if suspended.pending.next() != piece.skip {
            return;
        }
        // A short log is cheap to pull again.
        let is_long = suspended.received > 0 || bytes_of(&piece.blocks) > TRACKED_PIECE_BYTES;
        if is_long {
            self.adoption = self.suspended.remove(&from);
        }
    }

    /// Returns the server that has accepted most: under the greatest ballot, and among those the longest log. Among
    /// equals this server is preferred, because its own log is already here.
    pub fn best(&self, own: NodeName) -> (NodeName, AcceptedExtent) {
        let rank = |(name, extent): &(&NodeName, &AcceptedExtent)| (extent.accepted, extent.length, **name == own);
        let (name, extent) = self.promises.iter().max_by_key(rank).expect("the server itself has promised");
        (*name, *extent)
    }
}
