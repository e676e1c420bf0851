//! Rounds of heartbeats, which elect the server that may prepare to lead, and trigger retransmissions.

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{Outputs, Violation};
use splitbrain_core::wire::control::Revision;

use crate::multi_paxos::election::{Candidate, ElectionResult};
use crate::multi_paxos::messages::{PaxosHeartbeat, PaxosHeartbeatOk, PaxosMessage};
use crate::multi_paxos::record::PaxosRecord;
use crate::multi_paxos::role::PaxosRole;
use crate::multi_paxos::server::{PaxosServer, ROUND};
use crate::replicated::ReplicatedRecord as _;

/// In a larger cluster, servers that hear their leader send heartbeats only to the leader, because their number would
/// otherwise grow with the square of the cluster. When the leader is lost they ask all servers, one round later than in
/// a smaller cluster.
const MAX_FULL_MESH_SERVERS: usize = 10;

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
            // This round's answers are incomplete, and an election on them could depose a healthy leader.
            self.retransmit(outputs)?;
            self.election.skip_round();
        } else {
            self.hold_election(outputs)?;
        }
        // Silence in the first round only shows that the others started later.
        self.has_heard_nobody = self.heard.is_empty() && !self.asks_only_leader && self.election.round() > 1;
        self.asks_only_leader = self.members.count() > MAX_FULL_MESH_SERVERS && self.has_heard_leader();
        self.heard.clear();
        self.begin_round(outputs);
        Ok(())
    }

    /// Elects a leader from this round's answers, and acts on the result.
    fn hold_election(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        match self.election.end_round() {
            ElectionResult::Unchanged => self.retransmit(outputs)?,
            ElectionResult::Leads(ballot) if ballot.server == self.members.own => self.prepare(ballot, outputs)?,
            ElectionResult::Leads(_) => self.forward_again(outputs),
            ElectionResult::Raised(ballot) => {
                // Other servers learn of the new ballot in the next round, after it is on the disk.
                outputs.persist(PaxosRecord::Raised { number: ballot.number }.encode());
            }
        }
        Ok(())
    }

    /// Repeats the messages that seem to be lost.
    fn retransmit(&mut self, outputs: &mut Outputs) -> Result<(), Violation> {
        match &mut self.role {
            PaxosRole::Follower => self.forward_again(outputs),
            PaxosRole::Preparing(_) => self.repeat_prepare(outputs)?,
            PaxosRole::Leader(leader) => {
                leader.end_round(&self.members, &self.heard, &self.acceptor.log, outputs);
            }
        }
        Ok(())
    }

    /// Returns whether this server has only just begun to hear others again, and they all follow its leader. Links come
    /// back one after the other, so the leader gets one more round to answer.
    fn may_have_missed_leader(&self) -> bool {
        if self.revision <= Revision::First || !self.has_heard_nobody {
            return false;
        }
        let Some(leader) = self.election.leader() else { return false };
        if leader.server == self.members.own || self.heard.contains_key(&leader.server) {
            return false;
        }
        // A server that was cut off itself names its old leader too, and that one may be gone.
        let is_in_touch = |heard: &PaxosHeartbeatOk| heard.is_candidate || heard.decided > self.decided();
        let follows =
            |heard: &PaxosHeartbeatOk| heard.leader == Some(leader) && heard.ballot < leader && is_in_touch(heard);
        self.heard.values().all(follows)
    }

    /// Returns whether the leader has answered in this round that it still leads. Always false at the leader itself and
    /// at a learner.
    fn has_heard_leader(&self) -> bool {
        if self.is_learner {
            return false;
        }
        let Some(leader) = self.election.leader() else { return false };
        let Some(answer) = self.heard.get(&leader.server) else { return false };
        answer.is_voter && answer.is_candidate && answer.ballot == leader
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
}
