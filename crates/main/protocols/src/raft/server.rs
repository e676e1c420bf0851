//! A Raft server: how it handles inputs, and its part in client requests.
//!
//! [`elections`] contains how it becomes the leader, [`replication`] the log of a follower, and [`recovery`] its
//! restart. [`RaftLeader`] does the work of a leader.

mod bugs;
mod elections;
mod recovery;
mod replication;
#[cfg(test)]
mod tests;
#[cfg(any(test, feature = "invariants"))]
pub mod under_test;

use splitbrain_core::base::{Draw, Incarnation, NodeName, Span, Time};
use splitbrain_core::ledger::{Proof, Under};
use splitbrain_core::machine::{Input, Machine, Outputs, Setup, StandaloneMachine, Violation};
use splitbrain_core::wire::control::{Control, Inspect, InspectOk, PreVoteMode, Revision};
use splitbrain_core::wire::{ServerRole, StateChange};

use crate::messages::check_term;
use crate::raft::leader::{HEARTBEATS_PER_TIMEOUT, HeartbeatResult, RaftLeader};
use crate::raft::log::RaftLog;
use crate::raft::messages::{AppendOk, RaftMessage};
use crate::raft::role::RaftRole;
pub use crate::raft::server::bugs::RaftBug;
use crate::replicated::{ClientRequests, Members, ReplicatedLog, ReportedStatus, ServerView, TransitTable};

/// The timer after which a server that hears no leader stands for election.
const ELECTION: &str = "election";
/// The timer after which a leader sends the next heartbeat.
const HEARTBEAT: &str = "heartbeat";

/// A Raft server.
///
/// Invariants, checked by [`RaftServer::assert_invariants`]:
/// 1. applied = committed <= length of the log.
/// 2. No entry is of a later term than the server's. A leader's last entry is of its own term.
/// 3. A leader queues no requests, except while it hands leadership over.
/// 4. A learner is a follower.
/// 5. A candidate and a leader have voted for themselves.
#[derive(Debug)]
pub struct RaftServer {
    members: Members,
    incarnation: Incarnation,
    /// The shortest election timeout. Each timeout is drawn between this one and twice as much.
    election_timeout: Span,
    prevote: PreVoteMode,
    revision: Revision,
    /// The source of random election timeouts.
    draw: Draw,
    /// How many timeouts were chosen. It is the key for the next one.
    draws: u64,
    measured_election: Option<MeasuredElection>,
    /// How long votes took in the last measured election. Reset when another server leads.
    vote_delay: Span,
    term: u64,
    vote: Option<NodeName>,
    log: RaftLog,
    role: RaftRole,
    /// The leader of this term, as far as this server knows.
    leader: Option<NodeName>,
    leader_heard_at: Time,
    /// Whether this server's disk was lost. If so, it never again votes, counts for a majority or leads.
    is_learner: bool,
    /// Whether earlier incarnations have left records.
    has_records: bool,
    /// The acknowledgement that the next flush sends to the leader.
    acknowledgement: Option<(NodeName, AppendOk)>,
    requests: ClientRequests<RaftMessage>,
    /// When the waiting requests were last forwarded to a leader.
    forwarded_at: Time,
    /// When the user nominated this server, and it asked the leader to hand leadership over. The time is kept while the
    /// server waits for a leader: if the leader is gone, this server begins an election as soon as it notices.
    nominated_at: Option<Time>,
    transit: TransitTable,
    reported: ReportedStatus,
}

/// The election that measures how long votes take.
#[derive(Clone, Copy, Debug)]
struct MeasuredElection {
    term: u64,
    began: Time,
}

impl RaftServer {
    /// Creates a server without data. Its first input brings the records of earlier incarnations.
    pub fn new(setup: &Setup, proof: Proof) -> Self {
        let Setup { name, incarnation, seed, protocol_options, timeouts, .. } = *setup;
        Self {
            members: Members::new(setup),
            incarnation,
            election_timeout: timeouts.election,
            prevote: protocol_options.prevote,
            revision: protocol_options.revision,
            draw: Draw::of(seed).named(&name.to_string()).numbered(u64::from(incarnation.0)).named(ELECTION),
            draws: 0,
            measured_election: None,
            vote_delay: Span(0),
            term: 0,
            vote: None,
            log: RaftLog::new(ReplicatedLog::new(proof)),
            role: RaftRole::Follower,
            leader: None,
            leader_heard_at: Time(0),
            is_learner: false,
            has_records: false,
            acknowledgement: None,
            requests: ClientRequests::new(setup),
            forwarded_at: Time(0),
            nominated_at: None,
            transit: TransitTable::new(setup),
            reported: ReportedStatus::default(),
        }
    }

    /// Returns how many blocks this server has decided.
    pub fn decided(&self) -> u64 {
        self.log.blocks.decided()
    }

    /// Applies the rules about terms that hold for every message, and then dispatches the message.
    fn handle_message(
        &mut self,
        now: Time,
        from: NodeName,
        message: &RaftMessage,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        self.transit.hear(from, message.receipt());
        if let RaftMessage::Vote(vote) = message
            && !vote.is_transfer
            && self.hears_leader(now)
        {
            // A server that was cut off and returns with a later term must not depose a leader that a majority hears.
            // The answer tells that server what is committed.
            self.send_vote(from, false, outputs);
            return Ok(());
        }
        // Figure 2, rules for all servers: a message of a later term makes its receiver a follower.
        if let Some(term) = message.term()
            && term > self.term
        {
            check_term(from, term, self.term)?;
            self.become_follower(term, None, outputs);
        }
        self.dispatch(now, from, message, outputs)
    }

    /// Passes a message to its handler. Responses to a leader are dropped unless this server leads their term.
    fn dispatch(
        &mut self,
        now: Time,
        from: NodeName,
        message: &RaftMessage,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        match message {
            RaftMessage::PreVote(question) => self.handle_prevote(now, from, *question, outputs),
            RaftMessage::PreVoteOk(answer) => self.handle_prevote_ok(now, from, *answer, outputs),
            RaftMessage::Vote(question) => self.handle_vote(from, *question, outputs),
            RaftMessage::VoteOk(answer) => self.handle_vote_ok(now, from, *answer, outputs),
            RaftMessage::Append(append) => self.handle_append(now, from, append, outputs)?,
            RaftMessage::Commit(commit) => self.handle_commit(from, *commit, outputs),
            RaftMessage::Heartbeat(heartbeat) => self.handle_heartbeat(now, from, *heartbeat, outputs),
            RaftMessage::TimeoutNow(request) => self.handle_timeout_now(now, *request, outputs),
            RaftMessage::Pull(pull) => self.handle_pull(from, *pull, outputs),
            RaftMessage::Entries(entries) => self.handle_entries(from, entries, outputs)?,
            RaftMessage::Forward(forward) => {
                let leadership = self.role.proposer(self.leader);
                self.requests.handle_forward(forward, &mut self.log.blocks, &leadership, outputs);
            }
            RaftMessage::ReadIndexOk(answer) => self.requests.reads.confirm(*answer),
            RaftMessage::AppendOk(answer) => {
                if let Some(leader) = self.role.leader_of(answer.term) {
                    leader.handle_append_ok(from, *answer, &self.log, outputs);
                }
            }
            RaftMessage::AppendRefused(answer) => {
                if let Some(leader) = self.role.leader_of(answer.term)
                    && leader.handle_append_refused(from, *answer, &self.log, outputs)
                {
                    self.transit.note_refusal(from, answer.index);
                }
            }
            RaftMessage::HeartbeatOk(answer) => {
                if let Some(leader) = self.role.leader_of(answer.term) {
                    leader.handle_heartbeat_ok(from, *answer, &self.log, outputs);
                }
            }
            RaftMessage::Transfer(question) => {
                if let Some(leader) = self.role.leader_of(question.term) {
                    leader.handle_transfer(from);
                }
            }
            RaftMessage::ReadIndex(question) => {
                // A server that does not lead does not answer. The other server asks again when it hears a leader.
                if let Some(leader) = self.role.leader_of(self.term) {
                    leader.confirmations.ask(from, question.attempt);
                }
            }
        }
        Ok(())
    }

    /// Returns whether an input may be handled together with others before the next flush, which saves records and
    /// messages. A message of a later term may not: it ends this server's term, and the entries that were added in that
    /// term have to be persisted first.
    fn is_batched(&self, input: &Input<'_, RaftMessage>) -> bool {
        match input {
            Input::Request { .. } => true,
            Input::Peer { message, .. } => {
                let is_of_later_term = message.term().is_some_and(|term| term > self.term);
                let is_replication = matches!(
                    message,
                    RaftMessage::Append(_)
                        | RaftMessage::AppendOk(_)
                        | RaftMessage::Commit(_)
                        | RaftMessage::Forward(_)
                );
                is_replication && !is_of_later_term
            }
            Input::Start { .. } | Input::Response { .. } | Input::Timer { .. } | Input::Control(_) => false,
        }
    }

    fn handle_heartbeat_timer(&mut self, outputs: &mut Outputs) {
        let RaftRole::Leader(leader) = &mut self.role else { return };
        match leader.beat(&self.log, outputs) {
            HeartbeatResult::LostMajority => {
                // Ongaro 2014, section 6.2: clients must not wait for a leader that can no longer commit.
                self.leader = None;
                self.step_down(outputs);
            }
            HeartbeatResult::Leads => {
                let gives_up_transfer = leader.gives_up_transfer();
                self.set_heartbeat_timer(outputs);
                if gives_up_transfer {
                    // Requests have waited for the end of the transfer.
                    self.requests.propose_queued(&mut self.log.blocks, outputs);
                }
            }
        }
    }

    fn set_heartbeat_timer(&self, outputs: &mut Outputs) {
        let interval = Span(self.election_timeout.0 / u64::from(HEARTBEATS_PER_TIMEOUT));
        outputs.set_timer(HEARTBEAT, interval);
    }

    /// Becomes the leader, with a no-op as the first entry of the term. Entries that were accepted before are committed
    /// with it.
    fn become_leader(&mut self, outputs: &mut Outputs) {
        // The leader is created before the no-op is appended, so that `replicate` persists the no-op.
        let mut leader = RaftLeader::new(self.term, &self.log, &self.members.others, self.heartbeats_per_check());
        leader.revision = self.revision;
        self.leader = Some(self.members.own);
        self.log.begin_term(self.term);
        self.requests.propose_queued(&mut self.log.blocks, outputs);
        outputs.cancel_timer(ELECTION);
        self.set_heartbeat_timer(outputs);
        leader.replicate(&self.log, outputs);
        // The log of each follower is unknown, so `replicate` has sent nothing yet.
        leader.probe_all(&self.log, outputs);
        self.role = RaftRole::Leader(leader);
        self.requests.reads.ask_again::<RaftMessage>(self.role.leadership(self.leader), outputs);
    }

    /// Persists, sends and answers what the batched inputs have postponed.
    fn end_batch(&mut self, outputs: &mut Outputs) {
        if let RaftRole::Leader(leader) = &mut self.role {
            leader.replicate(&self.log, outputs);
            leader.commit(&mut self.log, outputs);
        }
        if let Some((leader, acknowledgement)) = self.acknowledgement.take() {
            outputs.send_message(leader, RaftMessage::AppendOk(acknowledgement));
        }
        self.answer_reads(outputs);
        if let RaftRole::Leader(leader) = &mut self.role {
            leader.start_transfer(outputs);
        }
    }

    /// Asks the leader about new reads. If this server leads, asks all others to confirm that. Answers the confirmed
    /// reads.
    fn answer_reads(&mut self, outputs: &mut Outputs) {
        let reads = &mut self.requests.reads;
        reads.ask::<RaftMessage>(self.role.leadership(self.leader), outputs);
        if let RaftRole::Leader(leader) = &mut self.role {
            // A leader that has committed nothing in its term does not know which entries are committed (Ongaro 2014,
            // section 6.4).
            let has_committed_in_term = self.log.position(self.log.commit()).term == self.term;
            if has_committed_in_term && leader.confirmations.begin(self.log.blocks.decided()) {
                leader.send_heartbeats(&self.log, outputs);
            }
            reads.send_confirmed::<RaftMessage>(&mut leader.confirmations, self.members.count(), outputs);
        }
        reads.answer(&self.log.blocks, outputs);
    }

    fn report(&self) -> ReportedStatus {
        let role = match self.role {
            RaftRole::Follower if self.is_learner => ServerRole::Learner,
            RaftRole::Follower => ServerRole::Follower,
            RaftRole::PreCandidate(_) | RaftRole::Candidate(_) => ServerRole::Candidate,
            RaftRole::Leader(_) => ServerRole::Leader,
        };
        let blocks = &self.log.blocks;
        let queued = blocks.accepted() - blocks.decided() + self.requests.count(blocks);
        ReportedStatus { role: Some(role), term: Some(self.term), queued: Some(queued) }
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn assert_invariants(&self) {
        let Self { members: Members { own, .. }, log, term, .. } = self;
        log.assert_invariants();
        assert!(log.last().term <= *term, "{own} has an entry of term {}, and is in {term}", log.last().term);
        match &self.role {
            RaftRole::Follower | RaftRole::PreCandidate(_) => {}
            RaftRole::Candidate(_) => assert_eq!(self.vote, Some(*own), "{own} wants to lead, and votes for another"),
            RaftRole::Leader(leader) => {
                assert_eq!((self.vote, self.leader), (Some(*own), Some(*own)), "{own} leads");
                assert_eq!(log.last().term, *term, "{own} leads, and has not begun its term");
                let may_queue = leader.transfer.is_some();
                assert!(self.requests.is_queue_empty() || may_queue, "{own} leads, and lets requests wait");
            }
        }
        assert!(!self.is_learner || matches!(self.role, RaftRole::Follower), "{own} is a learner, and leads");
    }
}

impl Machine for RaftServer {
    type Peer = RaftMessage;

    fn step(&mut self, now: Time, input: Input<'_, RaftMessage>, outputs: &mut Outputs) -> Result<(), Violation> {
        self.transit.now = now;
        // Other inputs may end this server's leadership. What it has proposed is persisted and sent before.
        if !self.is_batched(&input) {
            self.end_batch(outputs);
        }
        match input {
            Input::Start { records } => self.start(records, outputs)?,
            Input::Request { from, request } => {
                let leadership = self.role.proposer(self.leader);
                self.requests.handle(from, request, &mut self.log.blocks, &leadership, outputs);
            }
            Input::Peer { from, message } => self.handle_message(now, from, message, outputs)?,
            Input::Timer { id: ELECTION } => self.handle_election_timer(now, outputs),
            Input::Timer { id: HEARTBEAT } => self.handle_heartbeat_timer(outputs),
            // The members of a cluster with consensus are fixed from the start.
            Input::Control(Control::Members { .. }) => {}
            Input::Control(Control::Nominate) => self.nominate(now, outputs),
            Input::Timer { .. }
            | Input::Response { .. }
            | Input::Control(Control::Invoke(_) | Control::Attach { .. } | Control::Stabilize(_)) => {
                return Err(input.refuse("is not supported by a consensus server"));
            }
        }
        // Not in debug builds: a planted bug would fail differently there than in a release build.
        if cfg!(test) {
            self.assert_invariants();
        }
        Ok(())
    }

    fn flush(&mut self, outputs: &mut Outputs) {
        self.end_batch(outputs);
        self.transit.drop_repeats(outputs, RaftMessage::piece);
    }

    fn take_changes(&mut self) -> StateChange {
        let now = self.report();
        let changes = self.log.blocks.take_changes();
        self.reported.add_changes(now, changes)
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        let under = |height| Some(Under::Term(self.log.term_of_block(height)));
        Some(ServerView { under, queue: self.requests.iter(), log: &self.log.blocks }.inspect(question))
    }

    fn standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        Some(self)
    }
}

/// Returns whether less than `span` has passed since a time. If the clock was set back this is unknown, and counts as
/// no, because nothing may wait for such a clock.
fn is_within(span: Span, since: Time, now: Time) -> bool {
    since <= now && now < since + span
}
