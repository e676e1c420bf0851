//! How a server becomes the leader: rounds of heartbeats, promises, and the adoption of a log.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::Block;
use splitbrain_core::machine::{Outputs, Violation};
use splitbrain_core::wire::control::Revision;

use crate::multi_paxos::acceptor::PendingBlocks;
use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::election::{Candidate, ElectionResult};
use crate::multi_paxos::leader::PaxosLeader;
use crate::multi_paxos::messages::{
    AcceptedExtent, Blocks, PaxosHeartbeat, PaxosHeartbeatOk, PaxosMessage, PaxosPull, Prepare, Promise,
};
use crate::multi_paxos::record::PaxosRecord;
use crate::multi_paxos::role::{Adoption, PaxosRole, Preparation};
use crate::multi_paxos::server::{PaxosServer, ROUND};
use crate::replicated::{ReplicatedRecord as _, split_at_height};

/// In a larger cluster, servers that hear their leader send heartbeats only to the leader, because their number would
/// otherwise grow with the square of the cluster. When the leader is lost they ask all servers, one round later than in
/// a smaller cluster.
const MAX_THAT_ASK_ALL: usize = 10;

impl PaxosServer {
    /// Sends the heartbeats of a round, and sets the timer that ends it.
    pub(super) fn begin_round(&mut self, outputs: &mut Outputs) {
        let heartbeat = PaxosMessage::Heartbeat(PaxosHeartbeat { round: self.election.round() });
        match self.election.leader() {
            Some(leader) if self.asks_only_leader => outputs.send_message(leader.server, heartbeat),
            Some(_) | None => self.members.broadcast(heartbeat, outputs),
        }
        self.round_begun_at = self.transit.now;
        outputs.set_timer(ROUND, self.round_length);
    }

    /// Ends a round: holds the election, repeats messages that seem to be lost, and begins the next round.
    pub(super) fn end_round(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        self.pull_if_behind(outputs);
        self.decided_before = self.acceptor.log.decided();
        if self.is_learner {
            self.learn_leader();
            self.forward_again(outputs);
            self.election.skip_round();
        } else if self.asks_only_leader || self.may_have_missed_leader() {
            self.repeat(outputs)?;
            self.election.skip_round();
        } else {
            match self.election.end_round() {
                ElectionResult::Unchanged => self.repeat(outputs)?,
                ElectionResult::Leads(ballot) if ballot.server == self.members.own => self.prepare(ballot, outputs)?,
                ElectionResult::Leads(_) => self.forward_again(outputs),
                ElectionResult::Raised(ballot) => {
                    // Other servers learn of the new ballot in the next round, after it is on the disk.
                    outputs.persist(PaxosRecord::Raised { number: ballot.number }.encode());
                }
            }
        }
        // Silence in the first round only shows that the others started later.
        self.has_heard_nobody = self.heard.is_empty() && !self.asks_only_leader && self.election.round() > 1;
        self.asks_only_leader = self.members.count() > MAX_THAT_ASK_ALL && self.has_heard_leader();
        self.heard.clear();
        self.begin_round(outputs);
        Ok(())
    }

    /// Returns whether this server has only just begun to hear others again, and they all follow its leader. Links come
    /// back one after the other, so the leader gets one more round to answer.
    fn may_have_missed_leader(&self) -> bool {
        let Some(leader) = self.election.leader().filter(|leader| leader.server != self.members.own) else {
            return false;
        };
        // A server that was cut off itself names its old leader too, and that one may be gone.
        let is_in_touch = |heard: &PaxosHeartbeatOk| heard.is_candidate || heard.decided > self.decided();
        let follows =
            |heard: &PaxosHeartbeatOk| heard.leader == Some(leader) && heard.ballot < leader && is_in_touch(heard);
        self.revision > Revision::First
            && self.has_heard_nobody
            && !self.heard.contains_key(&leader.server)
            && self.heard.values().all(follows)
    }

    /// Returns whether the leader has answered in this round that it still leads. Always false at the leader itself and
    /// at a learner.
    fn has_heard_leader(&self) -> bool {
        let leader = if self.is_learner { None } else { self.election.leader() };
        let heard = leader.and_then(|leader| self.heard.get(&leader.server));
        heard.is_some_and(|heard| heard.is_voter && heard.is_candidate && Some(heard.ballot) == leader)
    }

    /// Makes a learner follow the greatest leader that voters know. The ballot that it followed before may be one that
    /// no voter has ever promised, and requests would be forwarded to its server forever.
    fn learn_leader(&mut self) {
        let voters = self.heard.values().filter(|heard| heard.is_voter);
        if let Some(leader) = voters.filter_map(|heard| heard.leader).max() {
            self.election.follow(leader);
        }
    }

    pub(super) fn handle_heartbeat(&self, from: NodeName, heartbeat: PaxosHeartbeat, outputs: &mut Outputs) {
        let Candidate { ballot, is_candidate } = self.election.own();
        let answer = PaxosHeartbeatOk {
            round: heartbeat.round,
            ballot,
            is_candidate,
            is_voter: !self.is_learner,
            leader: self.election.leader(),
            decided: self.acceptor.log.decided(),
        };
        outputs.send_message(from, PaxosMessage::HeartbeatOk(answer));
    }

    pub(super) fn handle_heartbeat_ok(&mut self, from: NodeName, heard: PaxosHeartbeatOk) {
        if heard.round != self.election.round() {
            return;
        }
        self.heard.insert(from, heard);
        if heard.is_voter {
            let candidate = Candidate { ballot: heard.ballot, is_candidate: heard.is_candidate };
            self.election.note_answer(from, heard.round, candidate);
        }
    }

    /// Makes this server lead with a new ballot, as soon as a majority has promised it.
    pub(super) fn nominate(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        if self.is_learner {
            return Ok(());
        }
        let ballot = self.election.raise();
        self.election.note_leader(ballot);
        if self.revision > Revision::First {
            self.election.note_nomination();
        }
        outputs.persist(PaxosRecord::Raised { number: ballot.number }.encode());
        self.prepare(ballot, outputs)
    }

    /// Asks all others to promise a ballot.
    fn prepare(&mut self, ballot: Ballot, outputs: &mut Outputs) -> Result<(), Violation> {
        if !self.acceptor.promise(ballot, outputs) {
            // Another server has prepared a greater ballot.
            return Ok(());
        }
        let promises = BTreeMap::from([(self.members.own, self.acceptor.extent())]);
        self.role = PaxosRole::Preparing(Preparation { ballot, promises, adoption: None, suspended: BTreeMap::new() });
        self.members.broadcast(PaxosMessage::Prepare(Prepare { ballot }), outputs);
        self.adopt_if_promised(outputs)
    }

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
            PaxosRole::Follower | PaxosRole::Preparing(_) | PaxosRole::Leader(_) => Ok(()),
        }
    }

    /// Adopts the log of the server that has accepted most, once a majority has promised.
    fn adopt_if_promised(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        let (name, own) = (self.members.own, self.acceptor.extent());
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
        let begun = preparation.suspended.remove(&from).filter(|begun| begun.received > 0 && begun.extent == extent);
        let adoption = begun.unwrap_or(Adoption::begin(from, extent, skip));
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
        let Some(adoption) = preparation.adoption.as_mut().filter(|adoption| adoption.from == from) else {
            return Ok(());
        };
        let pending = &mut adoption.pending;
        let next = pending.next();
        if preparation.ballot != ballot || piece.skip != next {
            // The piece has arrived twice, or belongs to an earlier adoption.
            return Ok(());
        }
        let own = self.acceptor.log.hash_at(pending.skip);
        let last = pending.blocks.last().map_or(own, |last| Some(last.hash));
        if piece.blocks.first().is_some_and(|first| first.previous != last) {
            if !pending.blocks.is_empty() {
                // The other server's log has changed since the last piece.
                return self.give_up_adoption(from, outputs);
            }
            if pending.skip > self.acceptor.log.decided() {
                // The logs differ after the decided prefix of this server. Adopt everything after that.
                pending.skip = self.acceptor.log.decided();
                let pull = PaxosPull { ballot: Some(ballot), skip: pending.skip };
                outputs.send_message(from, PaxosMessage::Pull(pull));
                return Ok(());
            }
            // The logs differ within the decided prefix.
            self.leave_elections();
            return Ok(());
        }
        pending.blocks.extend_from_slice(&piece.blocks);
        adoption.received += piece.blocks.len();
        if piece.more {
            outputs.send_message(from, PaxosMessage::Pull(PaxosPull { ballot: Some(ballot), skip: pending.next() }));
            return self.apply_decided_adopted(outputs);
        }
        let Some(Adoption { extent, pending, .. }) = preparation.adoption.take() else { return Ok(()) };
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
        let (PaxosRole::Preparing(preparation), Revision::Standalone) = (&mut self.role, self.revision) else {
            return Ok(());
        };
        let Some(Adoption { from, extent, pending, .. }) = &mut preparation.adoption else { return Ok(()) };
        let moved = self.acceptor.apply_decided(pending, extent.decided, outputs);
        if moved.map_err(|error| invalid_blocks(*from, &error))? > 0 {
            // Both describe the log that this server had before.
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
        self.acceptor.replace_after(ballot, skip, blocks, outputs).map_err(|error| invalid_blocks(from, &error))?;
        let log = &mut self.acceptor.log;
        let mut leader = PaxosLeader::new(ballot, AcceptedExtent { length: log.accepted(), ..adopted }, self.revision);
        for (follower, extent) in promises.into_iter().filter(|(follower, _)| *follower != self.members.own) {
            leader.add_follower(follower, extent, log, outputs);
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

    /// Repeats the messages that seem to be lost.
    fn repeat(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        match &mut self.role {
            PaxosRole::Follower => self.forward_again(outputs),
            PaxosRole::Preparing(_) => self.repeat_prepare(outputs)?,
            PaxosRole::Leader(leader) => {
                leader.end_round(&self.members, &self.heard, &self.acceptor.log, outputs);
            }
        }
        Ok(())
    }

    /// Repeats `prepare` to the servers that have not promised, and gives up an adoption that makes no progress.
    fn repeat_prepare(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        let PaxosRole::Preparing(preparation) = &mut self.role else { return Ok(()) };
        let prepare = Prepare { ballot: preparation.ballot };
        for &other in self.members.others.iter().filter(|other| !preparation.promises.contains_key(other)) {
            outputs.send_message(other, PaxosMessage::Prepare(prepare));
        }
        let Some(adoption) = &mut preparation.adoption else { return Ok(()) };
        let received = adoption.received;
        if adoption.received_before.replace(received) != Some(received) {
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
pub(super) fn invalid_blocks(from: NodeName, error: &splitbrain_core::ledger::ChainError) -> Violation {
    Violation(format!("the blocks from {from} do not form a valid chain: {error}"))
}
