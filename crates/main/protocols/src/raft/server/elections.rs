//! Elections: a server that hears no leader asks the others for their votes.
//!
//! Servers that hear a leader do not vote, unless that leader or the user wants another one.
//!
//! Source: sections 5.2 and 5.4.1; Ongaro 2014, sections 3.10, 6.2 and 9.6.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::machine::Outputs;
use splitbrain_core::wire::control::{PreVoteMode, Revision};

use crate::raft::leader::HEARTBEATS_PER_TIMEOUT;
use crate::raft::messages::{PreVote, PreVoteOk, RaftMessage, RaftPull, TimeoutNow, Transfer, Vote, VoteOk};
use crate::raft::record::RaftRecord;
use crate::raft::role::RaftRole;
use crate::raft::server::{ELECTION, HEARTBEAT, MeasuredElection, RaftServer, is_within};
use crate::replicated::ReplicatedRecord as _;

/// How many times as long as usual an election timeout may become while votes are slow. After a pause they are very
/// slow once, and the cluster must not stay without a leader for long.
const MAX_TIMEOUT_FACTOR: u64 = 4;

/// Why a server stands for election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CampaignReason {
    /// It has heard no leader in time.
    Timeout,
    /// The leader or the user wants it to lead. The others vote even though they hear a leader.
    Transfer,
}

impl RaftServer {
    /// Restarts the election timer. The timeout is random, so that split votes are rare (section 5.2).
    pub(super) fn restart_election_timer(&mut self, outputs: &mut Outputs) {
        self.draws += 1;
        let shortest = self.shortest_election_timeout();
        let longest = self.longest_election_timeout();
        let timeout = self.draw.numbered(self.draws).between(shortest, longest);
        outputs.set_timer(ELECTION, timeout);
    }

    /// Returns the shortest election timeout for the measured delay of votes. A server that gave up every election
    /// before the votes can arrive would never be elected, and would depose all others with its next term. It therefore
    /// waits twice as long as votes take, because its own clock may be fast.
    fn shortest_election_timeout(&self) -> Span {
        let limit = self.election_timeout.times(MAX_TIMEOUT_FACTOR);
        self.vote_delay.times(2).clamp(self.election_timeout, limit)
    }

    fn longest_election_timeout(&self) -> Span {
        Span(self.shortest_election_timeout().times(2).0 - 1)
    }

    /// Returns after how many heartbeats a leader checks whether a majority has answered.
    pub(super) fn heartbeats_per_check(&self) -> u32 {
        // If votes were slow, answers to heartbeats will be too. So the interval grows as the timeout has.
        let timeouts = self.shortest_election_timeout().0.div_ceil(self.election_timeout.0.max(1));
        HEARTBEATS_PER_TIMEOUT.saturating_mul(u32::try_from(timeouts).unwrap_or(u32::MAX))
    }

    /// Measures how long votes take, from an answer in the measured election. That election may have been given up
    /// since.
    fn measure_votes(&mut self, now: Time, term: u64) {
        let Some(measured) = self.measured_election else { return };
        if term < measured.term {
            return;
        }
        // An answer of a later election ends the measurement without a result.
        self.measured_election = None;
        if term == measured.term && self.revision > Revision::Initial {
            self.vote_delay = Span(now.0.saturating_sub(measured.began.0));
        }
    }

    /// Returns whether the leader was heard so recently that there is no reason to elect another one. A leader hears
    /// itself: it steps down on its own if no majority answers.
    pub(super) fn hears_leader(&self, now: Time) -> bool {
        matches!(self.role, RaftRole::Leader(_))
            || (self.leader.is_some() && is_within(self.election_timeout, self.leader_heard_at, now))
    }

    /// Handles the election timer: no leader was heard in time.
    pub(super) fn handle_election_timer(&mut self, now: Time, outputs: &mut Outputs) {
        self.leader = None;
        if self.is_learner {
            // A learner cannot be elected, but it can ask for committed entries.
            self.members.broadcast(RaftMessage::Pull(RaftPull { index: self.log.commit() }), outputs);
            self.restart_election_timer(outputs);
        } else if self.nominated_at.is_some_and(|at| is_within(self.longest_election_timeout(), at, now)) {
            // The user has nominated this server, and the leader that it asked is gone.
            self.campaign(now, CampaignReason::Transfer, outputs);
        } else if self.prevote == PreVoteMode::On {
            self.become_precandidate(now, outputs);
        } else {
            self.campaign(now, CampaignReason::Timeout, outputs);
        }
    }

    /// Asks whether this server would be elected, before it raises its term.
    fn become_precandidate(&mut self, now: Time, outputs: &mut Outputs) {
        self.role = RaftRole::PreCandidate(BTreeSet::from([self.members.own]));
        let question = PreVote { term: self.term + 1, last: self.log.last() };
        self.members.broadcast(RaftMessage::PreVote(question), outputs);
        self.restart_election_timer(outputs);
        // In a cluster of one, the server's own vote is a majority.
        self.advance_if_elected(now, outputs);
    }

    /// Answers whether this server would vote for the sender. Its own term, vote and timer stay as they are.
    pub(super) fn handle_prevote(&self, now: Time, from: NodeName, question: PreVote, outputs: &mut Outputs) {
        if self.is_learner {
            return;
        }
        let is_up_to_date = question.last.is_up_to_date_with(&self.log.last());
        let is_granted = question.term > self.term && is_up_to_date && !self.hears_leader(now);
        // An outdated sender learns the later term from a refusal.
        let term = if is_granted { question.term } else { self.term };
        let answer = PreVoteOk { term, is_granted, commit: self.log.commit() };
        outputs.send_message(from, RaftMessage::PreVoteOk(answer));
    }

    pub(super) fn handle_prevote_ok(&mut self, now: Time, from: NodeName, answer: PreVoteOk, outputs: &mut Outputs) {
        self.pull_if_behind(from, answer.commit, outputs);
        if let RaftRole::PreCandidate(votes) = &mut self.role
            && answer.is_granted
            && answer.term == self.term + 1
        {
            votes.insert(from);
            self.advance_if_elected(now, outputs);
        }
    }

    /// Stands for election in the next term.
    fn campaign(&mut self, now: Time, reason: CampaignReason, outputs: &mut Outputs) {
        self.enter_term(self.term + 1, Some(self.members.own), outputs);
        self.leader = None;
        self.nominated_at = None;
        // A measurement continues over elections that were given up, because their votes may still arrive.
        if self.measured_election.is_none() {
            self.measured_election = Some(MeasuredElection { term: self.term, began: now });
        }
        self.role = RaftRole::Candidate(BTreeSet::from([self.members.own]));
        let is_transfer = reason == CampaignReason::Transfer;
        let question = Vote { term: self.term, last: self.log.last(), is_transfer };
        self.members.broadcast(RaftMessage::Vote(question), outputs);
        self.restart_election_timer(outputs);
        self.advance_if_elected(now, outputs);
    }

    /// Grants or refuses a vote. A server votes for at most one candidate in a term (section 5.2).
    pub(super) fn handle_vote(&mut self, from: NodeName, question: Vote, outputs: &mut Outputs) {
        let may_vote = self.vote.is_none_or(|vote| vote == from) && !self.is_learner;
        // Section 5.4.1: this restriction makes sure that a leader has all committed entries.
        let is_up_to_date = question.last.is_up_to_date_with(&self.log.last());
        let is_granted = question.term == self.term && may_vote && is_up_to_date;
        if is_granted {
            // The vote is on the disk already if the candidate asks again.
            if self.vote.is_none() {
                self.enter_term(self.term, Some(from), outputs);
            }
            self.restart_election_timer(outputs);
        }
        self.send_vote(from, is_granted, outputs);
    }

    pub(super) fn send_vote(&self, to: NodeName, is_granted: bool, outputs: &mut Outputs) {
        if !self.is_learner {
            let answer = VoteOk { term: self.term, is_granted, commit: self.log.commit() };
            outputs.send_message(to, RaftMessage::VoteOk(answer));
        }
    }

    pub(super) fn handle_vote_ok(&mut self, now: Time, from: NodeName, answer: VoteOk, outputs: &mut Outputs) {
        self.measure_votes(now, answer.term);
        self.pull_if_behind(from, answer.commit, outputs);
        if let RaftRole::Candidate(votes) = &mut self.role
            && answer.is_granted
            && answer.term == self.term
        {
            votes.insert(from);
            self.advance_if_elected(now, outputs);
        }
    }

    /// Makes a pre-candidate with a majority of votes a candidate, and a candidate with one the leader.
    fn advance_if_elected(&mut self, now: Time, outputs: &mut Outputs) {
        let majority = self.members.majority();
        match &self.role {
            RaftRole::PreCandidate(votes) if votes.len() >= majority => {
                self.campaign(now, CampaignReason::Timeout, outputs);
            }
            RaftRole::Candidate(votes) if votes.len() >= majority => self.become_leader(outputs),
            RaftRole::Follower | RaftRole::PreCandidate(_) | RaftRole::Candidate(_) | RaftRole::Leader(_) => {}
        }
    }

    /// Enters a term, and persists the term with this server's vote in it, if there is one.
    fn enter_term(&mut self, term: u64, vote: Option<NodeName>, outputs: &mut Outputs) {
        self.term = term;
        self.vote = vote;
        outputs.persist(RaftRecord::Term { term, vote }.encode());
    }

    /// Becomes a follower, because another server is in a later term, or leads this one.
    pub(super) fn become_follower(&mut self, term: u64, leader: Option<NodeName>, outputs: &mut Outputs) {
        if term > self.term {
            self.enter_term(term, None, outputs);
        }
        self.leader = leader;
        self.step_down(outputs);
    }

    /// Becomes a follower, whatever role this server had.
    pub(super) fn step_down(&mut self, outputs: &mut Outputs) {
        let was_leader = matches!(self.role, RaftRole::Leader(_));
        self.role = RaftRole::Follower;
        if was_leader {
            // Only a leader has no election timer.
            outputs.cancel_timer(HEARTBEAT);
            self.restart_election_timer(outputs);
        }
    }

    /// Handles the user's nomination of this server: asks the leader to hand leadership over, or begins an election if
    /// no leader is known.
    pub(super) fn nominate(&mut self, now: Time, outputs: &mut Outputs) {
        if self.is_learner {
            return;
        }
        match self.leader {
            Some(leader) if leader == self.members.own => {}
            Some(leader) => {
                self.nominated_at = Some(now);
                outputs.send_message(leader, RaftMessage::Transfer(Transfer { term: self.term }));
            }
            None => self.campaign(now, CampaignReason::Transfer, outputs),
        }
    }

    /// Begins an election, because the leader hands leadership over to this server.
    pub(super) fn handle_timeout_now(&mut self, now: Time, request: TimeoutNow, outputs: &mut Outputs) {
        if request.term == self.term && !self.is_learner && matches!(self.role, RaftRole::Follower) {
            self.campaign(now, CampaignReason::Transfer, outputs);
        }
    }
}
