//! The first phase of Paxos: an elected server collects promises, and adopts the most up-to-date log among them.
//!
//! Every chosen block was accepted by a majority, and any two majorities overlap. So the adopted log has them all.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::{Block, ChainError};
use splitbrain_core::machine::{Outputs, Violation};
use splitbrain_core::wire::control::Revision;

use crate::multi_paxos::acceptor::PendingBlocks;
use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::leader::PaxosLeader;
use crate::multi_paxos::messages::{AcceptedExtent, Blocks, PaxosMessage, PaxosPull, Prepare, Promise};
use crate::multi_paxos::role::{Adoption, PaxosRole, Preparation};
use crate::multi_paxos::server::PaxosServer;
use crate::replicated::split_at_height;

impl PaxosServer {
    /// Asks all others to promise a ballot.
    pub(super) fn prepare(&mut self, ballot: Ballot, outputs: &mut Outputs) -> Result<(), Violation> {
        if !self.acceptor.promise(ballot, outputs) {
            // Another server has prepared a greater ballot.
            return Ok(());
        }
        let promises = BTreeMap::from([(self.members.own, self.acceptor.extent())]);
        self.role = PaxosRole::Preparing(Preparation { ballot, promises, adoption: None, suspended: BTreeMap::new() });
        self.members.broadcast(PaxosMessage::Prepare(Prepare { ballot }), outputs);
        // In a cluster of one, the server's own promise is a majority.
        self.adopt_if_promised(outputs)
    }

    /// Promises a ballot and follows its server, unless a greater ballot was promised.
    pub(super) fn handle_prepare(&mut self, from: NodeName, prepare: Prepare, outputs: &mut Outputs) {
        let Prepare { ballot } = prepare;
        if self.is_learner || !self.acceptor.promise(ballot, outputs) {
            return;
        }
        if ballot.server != self.members.own {
            self.role = PaxosRole::Follower;
        }
        self.election.note_leader(ballot);
        if self.revision == Revision::Initial {
            self.election.note_candidate(ballot);
        }
        let promise = Promise { ballot, extent: self.acceptor.extent() };
        outputs.send_message(from, PaxosMessage::Promise(promise));
        self.forward_again(outputs);
    }

    /// Counts a promise toward a majority. If this server leads already, the sender becomes a follower.
    pub(super) fn handle_promise(
        &mut self,
        from: NodeName,
        promise: Promise,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        match &mut self.role {
            PaxosRole::Preparing(preparation) if preparation.ballot == promise.ballot => {
                preparation.promises.insert(from, promise.extent);
                self.adopt_if_promised(outputs)
            }
            PaxosRole::Leader(leader) if leader.has_lost_own_blocks(promise.extent.accepted, promise.extent.length) => {
                self.nominate(outputs)
            }
            PaxosRole::Leader(leader) if leader.ballot == promise.ballot => {
                leader.add_follower(from, promise.extent, &self.acceptor.log, outputs);
                Ok(())
            }
            // The promise is for a ballot that this server has given up.
            PaxosRole::Follower | PaxosRole::Preparing(_) | PaxosRole::Leader(_) => Ok(()),
        }
    }

    /// Adopts the log of the server that has accepted most, once a majority has promised.
    fn adopt_if_promised(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        let name = self.members.own;
        let own = self.acceptor.extent();
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        if preparation.promises.len() < self.members.majority() || preparation.adoption.is_some() {
            return Ok(());
        }
        let (from, extent) = preparation.best(name);
        if from == name {
            return self.become_leader(name, extent, own.length, &[], outputs);
        }
        // Of logs of two leaders only the decided prefix is certain to be equal.
        let skip = if own.is_part_of_one_log_with(&extent) { own.length } else { own.decided };
        let adoption = match preparation.suspended.remove(&from) {
            // The source's log has not changed, so the blocks that have arrived are still good.
            Some(suspended) if suspended.received > 0 && suspended.extent == extent => suspended,
            Some(_) | None => Adoption::begin(from, extent, skip),
        };
        let pull = PaxosPull { ballot: Some(preparation.ballot), skip: adoption.pending.next() };
        preparation.adoption = Some(adoption);
        outputs.send_message(from, PaxosMessage::Pull(pull));
        Ok(())
    }

    /// Takes a piece of the log that is being adopted.
    pub(super) fn adopt(
        &mut self,
        from: NodeName,
        ballot: Ballot,
        piece: &Blocks,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        preparation.resume(from, piece);
        let Some(adoption) = &mut preparation.adoption else { return Ok(()) };
        let pending = &mut adoption.pending;
        if adoption.from != from || preparation.ballot != ballot || piece.skip != pending.next() {
            // The piece has arrived twice, or belongs to an earlier adoption.
            return Ok(());
        }
        let base_hash = self.acceptor.log.hash_at(pending.skip);
        let previous_hash = match pending.blocks.last() {
            Some(last) => Some(last.hash),
            None => base_hash,
        };
        if piece.blocks.first().is_some_and(|first| first.previous != previous_hash) {
            return self.handle_unlinked_piece(from, outputs);
        }
        pending.blocks.extend_from_slice(&piece.blocks);
        adoption.received += piece.blocks.len();
        if piece.more {
            outputs.send_message(from, PaxosMessage::Pull(PaxosPull { ballot: Some(ballot), skip: pending.next() }));
            return self.apply_decided_adopted(outputs);
        }
        let Some(adoption) = preparation.adoption.take() else { return Ok(()) };
        self.finish_adoption(adoption, outputs)
    }

    /// Handles a piece of the adopted log whose first block does not link to the block before it.
    fn handle_unlinked_piece(&mut self, from: NodeName, outputs: &mut Outputs) -> Result<(), Violation> {
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        let Some(Adoption { pending, .. }) = &mut preparation.adoption else { return Ok(()) };
        if !pending.blocks.is_empty() {
            // The other server's log has changed since the last piece.
            return self.give_up_adoption(from, outputs);
        }
        let decided = self.acceptor.log.decided();
        if pending.skip > decided {
            // The logs differ after the decided prefix of this server. Adopt everything after that.
            pending.skip = decided;
            let pull = PaxosPull { ballot: Some(preparation.ballot), skip: decided };
            outputs.send_message(from, PaxosMessage::Pull(pull));
        } else {
            // The logs differ within the decided prefix.
            self.leave_elections();
        }
        Ok(())
    }

    /// Becomes the leader with a log that has arrived in full, unless it contradicts this server's decided blocks.
    fn finish_adoption(&mut self, adoption: Adoption, outputs: &mut Outputs) -> Result<(), Violation> {
        let Adoption { from, extent, pending, .. } = adoption;
        let PendingBlocks { skip, blocks } = pending;
        // More blocks of this server may have been decided in the meantime.
        let decided = self.acceptor.log.decided().max(skip);
        let (known, new) = split_at_height(decided, skip, &blocks);
        if !self.acceptor.is_continued_by(skip, known, new) {
            self.leave_elections();
            return Ok(());
        }
        self.become_leader(from, extent, decided, new, outputs)
    }

    /// Moves the adopted blocks that their sender has decided into this server's log.
    fn apply_decided_adopted(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        if self.revision <= Revision::Second {
            return Ok(());
        }
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        let Some(Adoption { from, extent, pending, .. }) = &mut preparation.adoption else { return Ok(()) };
        let moved = self
            .acceptor
            .apply_decided(pending, extent.decided, outputs)
            .map_err(|error| invalid_blocks(*from, &error))?;
        if moved > 0 {
            // The log has changed, which outdates this server's own promise and the suspended adoptions.
            preparation.promises.insert(self.members.own, self.acceptor.extent());
            preparation.suspended.clear();
        }
        Ok(())
    }

    /// Makes this server a learner, because a majority contradicts the blocks that it has decided. A disk has lost
    /// blocks that its server had acknowledged. This server cannot lead the others, and as a candidate it would only
    /// keep them from electing one of themselves.
    fn leave_elections(&mut self) {
        self.is_learner = true;
        self.role = PaxosRole::Follower;
    }

    /// Becomes the leader with the log of `from`, which has `blocks` after the first `skip`.
    fn become_leader(
        &mut self,
        from: NodeName,
        adopted: AcceptedExtent,
        skip: u64,
        blocks: &[Rc<Block>],
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        let PaxosRole::Preparing(Preparation { ballot, promises, .. }) = std::mem::take(&mut self.role) else {
            return Ok(());
        };
        // The whole adopted log is accepted again, under the new ballot.
        self.acceptor.replace_after(ballot, skip, blocks, outputs).map_err(|error| invalid_blocks(from, &error))?;
        let log = &mut self.acceptor.log;
        let mut leader = PaxosLeader::new(ballot, AcceptedExtent { length: log.accepted(), ..adopted }, self.revision);
        for (follower, extent) in promises {
            if follower != self.members.own {
                leader.add_follower(follower, extent, log, outputs);
            }
        }
        self.requests.propose_queued(log, outputs);
        self.role = PaxosRole::Leader(leader);
        let leadership = self.role.leadership(self.election.leader());
        self.requests.reads.ask_again::<PaxosMessage>(leadership, outputs);
        Ok(())
    }

    /// Asks the server whose log is being adopted for a new promise. In the meantime adopts another log, if a majority
    /// has promised without that server.
    fn give_up_adoption(&mut self, from: NodeName, outputs: &mut Outputs) -> Result<(), Violation> {
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        preparation.adoption = None;
        preparation.promises.remove(&from);
        outputs.send_message(from, PaxosMessage::Prepare(Prepare { ballot: preparation.ballot }));
        self.adopt_if_promised(outputs)
    }

    /// Repeats `prepare` to the servers that have not promised, and gives up an adoption that makes no progress.
    pub(super) fn repeat_prepare(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        let prepare = Prepare { ballot: preparation.ballot };
        for &other in self.members.others.iter().filter(|other| !preparation.promises.contains_key(other)) {
            outputs.send_message(other, PaxosMessage::Prepare(prepare));
        }
        let Some(adoption) = &mut preparation.adoption else { return Ok(()) };
        let has_progressed = adoption.received_before != Some(adoption.received);
        adoption.received_before = Some(adoption.received);
        if has_progressed {
            return Ok(());
        }
        // A server that sends no more of its log may be gone. The promises of another majority suffice.
        let from = adoption.from;
        if let Some(adoption) = preparation.adoption.take()
            && self.revision > Revision::First
        {
            preparation.suspended.insert(from, Adoption { received_before: None, ..adoption });
        }
        self.give_up_adoption(from, outputs)
    }
}

/// Returns the violation for blocks that are not a chain. No correct server sends such blocks.
pub(super) fn invalid_blocks(from: NodeName, error: &ChainError) -> Violation {
    Violation(format!("the blocks from {from} do not form a valid chain: {error}"))
}
