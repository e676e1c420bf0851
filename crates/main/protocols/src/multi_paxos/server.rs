//! A Multi-Paxos server: how it handles inputs, and its part in client requests.
//!
//! [`elections`] and [`preparation`] contain how it becomes the leader, [`replication`] the log of a follower, and
//! [`recovery`] its restart. [`PaxosLeader`] does the work of a leader.
//!
//! A read without a block needs a confirmation of the leader's ballot. A server that confirms the ballot has promised
//! no greater one. Blocks that are decided under a greater ballot were accepted by a majority that had promised it, so
//! there are none if a majority confirms. Blocks that were decided under smaller ballots are in the log that the leader
//! has adopted: once it has decided that whole log, its decided length is that of the chain.

mod bugs;
mod elections;
mod preparation;
mod recovery;
mod replication;
#[cfg(test)]
mod tests;
#[cfg(any(test, feature = "invariants"))]
pub mod under_test;

use std::collections::BTreeMap;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::ledger::{Proof, Under};
use splitbrain_core::machine::{Input, Machine, Outputs, Setup, StandaloneMachine, Violation};
use splitbrain_core::wire::control::{Control, Inspect, InspectOk, Revision};
use splitbrain_core::wire::{ServerRole, StateChange};

use crate::messages::check_term;
use crate::multi_paxos::acceptor::Acceptor;
use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::election::Election;
use crate::multi_paxos::messages::{Accepted, Confirm, ConfirmOk, PaxosHeartbeatOk, PaxosMessage, PaxosPull};
use crate::multi_paxos::role::PaxosRole;
pub use crate::multi_paxos::server::bugs::PaxosBug;
use crate::multi_paxos::server::recovery::RecordedState;
use crate::replicated::{ClientRequests, Members, Receipt, ReplicatedLog, ReportedStatus, ServerView, TransitTable};

#[cfg(doc)]
use crate::multi_paxos::leader::PaxosLeader;

/// The timer that ends a round of heartbeats.
const ROUND: &str = "heartbeat";

/// A Multi-Paxos server.
///
/// Invariants, checked by [`PaxosServer::assert_invariants`]:
/// 1. applied = decided <= accepted.
/// 2. accepted ballot <= promised ballot; a leader has promised its own ballot, and accepted under it.
/// 3. A leader queues no requests.
/// 4. A learner is a follower.
#[derive(Debug)]
pub struct PaxosServer {
    members: Members,
    incarnation: Incarnation,
    revision: Revision,
    round_length: Span,
    round_begun_at: Time,
    election: Election,
    acceptor: Acceptor,
    role: PaxosRole,
    /// Whether this server is a learner, which never promises, accepts, counts for a majority or leads. A lost disk
    /// makes it one permanently. A majority that contradicts its decided blocks makes it one until it restarts.
    is_learner: bool,
    recorded: RecordedState,
    /// The acknowledgement that the next flush sends to the leader.
    acknowledgement: Option<(NodeName, Accepted)>,
    requests: ClientRequests<PaxosMessage>,
    /// The answers to this round's heartbeats.
    heard: BTreeMap<NodeName, PaxosHeartbeatOk>,
    /// Whether only the leader was sent a heartbeat in this round.
    asks_only_leader: bool,
    /// Whether all servers were asked in the last round, which was not the first, and none answered.
    has_heard_nobody: bool,
    /// The number of blocks that were decided when the last round ended.
    decided_before: u64,
    transit: TransitTable,
    reported: ReportedStatus,
}

impl PaxosServer {
    /// Creates a server without data. Its first input brings the records of earlier incarnations.
    pub fn new(setup: &Setup, proof: Proof) -> Self {
        let members = Members::new(setup);
        Self {
            incarnation: setup.incarnation,
            revision: setup.protocol_options.revision,
            round_length: setup.timeouts.election,
            round_begun_at: Time(0),
            election: Election::new(members.own, members.count()),
            members,
            acceptor: Acceptor::new(ReplicatedLog::new(proof)),
            role: PaxosRole::Follower,
            is_learner: false,
            recorded: RecordedState::default(),
            acknowledgement: None,
            requests: ClientRequests::new(setup),
            heard: BTreeMap::new(),
            asks_only_leader: false,
            has_heard_nobody: false,
            decided_before: 0,
            transit: TransitTable::new(setup),
            reported: ReportedStatus::default(),
        }
    }

    /// Returns how many blocks this server has decided.
    pub fn decided(&self) -> u64 {
        self.acceptor.log.decided()
    }

    fn handle_message(
        &mut self,
        from: NodeName,
        message: &PaxosMessage,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        self.transit.hear(from, self.receipt_in(message));
        match message {
            PaxosMessage::Heartbeat(heartbeat) => self.handle_heartbeat(from, *heartbeat, outputs),
            PaxosMessage::HeartbeatOk(answer) => {
                let leader_number = answer.leader.map_or(0, |leader| leader.number);
                let greatest = leader_number.max(answer.ballot.number);
                check_term(from, greatest, self.greatest_number())?;
                check_owner(from, answer.ballot)?;
                self.handle_heartbeat_ok(from, *answer);
            }
            PaxosMessage::Prepare(prepare) => {
                check_term(from, prepare.ballot.number, self.greatest_number())?;
                check_owner(from, prepare.ballot)?;
                self.handle_prepare(from, *prepare, outputs);
            }
            PaxosMessage::Promise(promise) => self.handle_promise(from, *promise, outputs)?,
            PaxosMessage::Pull(pull) => self.handle_pull(from, *pull, outputs),
            PaxosMessage::Blocks(blocks) => match blocks.ballot {
                Some(ballot) => self.adopt(from, ballot, blocks, outputs)?,
                None => self.copy_decided(from, blocks, outputs)?,
            },
            PaxosMessage::Accept(accept) => self.handle_accept(from, accept, outputs)?,
            PaxosMessage::Accepted(accepted) => self.handle_accepted(from, *accepted, outputs)?,
            PaxosMessage::Decide(decide) => self.handle_decide(from, *decide, outputs)?,
            PaxosMessage::Forward(forward) => {
                let leadership = self.role.leadership(self.election.leader());
                self.requests.handle_forward(forward, &mut self.acceptor.log, &leadership, outputs);
            }
            PaxosMessage::ReadIndex(question) => {
                // A server that does not lead does not answer. The other server asks again.
                if let PaxosRole::Leader(leader) = &mut self.role {
                    leader.confirmations.ask(from, question.attempt);
                }
            }
            PaxosMessage::ReadIndexOk(answer) => self.requests.reads.confirm(*answer),
            PaxosMessage::Confirm(question) => self.handle_confirm(from, *question, outputs),
            PaxosMessage::ConfirmOk(answer) => self.handle_confirm_ok(from, *answer),
        }
        Ok(())
    }

    /// Handles a follower's acknowledgement, if this server still leads.
    fn handle_accepted(&mut self, from: NodeName, accepted: Accepted, outputs: &mut Outputs) -> Result<(), Violation> {
        let PaxosRole::Leader(leader) = &mut self.role else { return Ok(()) };
        if leader.has_lost_own_blocks(Some(accepted.ballot), accepted.length) {
            // One ballot must not have two different logs, so this server needs a new ballot. Blocks that were
            // proposed since the last flush have to be persisted before it stops leading.
            self.end_batch(outputs);
            return self.nominate(outputs);
        }
        leader.handle_accepted(from, accepted, &self.acceptor.log, outputs);
        Ok(())
    }

    /// Confirms to a leader that this server has promised no greater ballot, so that the leader can serve reads.
    fn handle_confirm(&self, from: NodeName, question: Confirm, outputs: &mut Outputs) {
        let Confirm { ballot, sequence } = question;
        // A learner may have forgotten that it promised a greater ballot.
        if !self.is_learner && self.acceptor.promised == Some(ballot) {
            outputs.send_message(from, PaxosMessage::ConfirmOk(ConfirmOk { ballot, sequence }));
        }
    }

    fn handle_confirm_ok(&mut self, from: NodeName, answer: ConfirmOk) {
        // Sequence numbers start over with each ballot, so an answer for another ballot confirms nothing.
        if let PaxosRole::Leader(leader) = &mut self.role
            && leader.ballot == answer.ballot
        {
            leader.confirmations.echo(from, answer.sequence);
        }
    }

    /// Returns what a message shows about the pieces that its sender was sent.
    fn receipt_in(&self, message: &PaxosMessage) -> Receipt {
        match message {
            PaxosMessage::Accepted(Accepted { length, .. }) => Receipt::Holds(*length),
            PaxosMessage::Pull(PaxosPull { skip, .. }) => Receipt::Pull(*skip),
            PaxosMessage::Heartbeat(_) | PaxosMessage::Prepare(_) => Receipt::Question,
            PaxosMessage::HeartbeatOk(answer) if answer.round == self.election.round() => {
                Receipt::AnswerTo(self.round_begun_at)
            }
            PaxosMessage::HeartbeatOk(_)
            | PaxosMessage::Promise(_)
            | PaxosMessage::Blocks(_)
            | PaxosMessage::Accept(_)
            | PaxosMessage::Decide(_)
            | PaxosMessage::Forward(_)
            | PaxosMessage::ReadIndex(_)
            | PaxosMessage::ReadIndexOk(_)
            | PaxosMessage::Confirm(_)
            | PaxosMessage::ConfirmOk(_) => Receipt::Nothing,
        }
    }

    /// Returns the greatest number among the ballots that this server knows.
    fn greatest_number(&self) -> u64 {
        let known = [self.acceptor.promised, self.election.leader(), Some(self.election.own().ballot)];
        known.into_iter().flatten().map(|ballot| ballot.number).max().unwrap_or(0)
    }

    /// Forwards the waiting requests to the leader again.
    fn forward_again(&mut self, outputs: &mut Outputs) {
        let leadership = self.role.leadership(self.election.leader());
        self.requests.forward_again(&self.acceptor.log, leadership, outputs);
    }

    /// Persists, sends and answers what the batched inputs have postponed.
    fn end_batch(&mut self, outputs: &mut Outputs) {
        if let PaxosRole::Leader(leader) = &mut self.role {
            leader.replicate(&self.acceptor, outputs);
            leader.decide(self.members.count(), &mut self.acceptor.log, outputs);
        }
        if let Some((leader, accepted)) = self.acknowledgement.take() {
            outputs.send_message(leader, PaxosMessage::Accepted(accepted));
        }
        self.answer_reads(outputs);
    }

    /// Asks the leader about new reads. If this server leads, asks all others to confirm that. Answers the confirmed
    /// reads.
    fn answer_reads(&mut self, outputs: &mut Outputs) {
        let reads = &mut self.requests.reads;
        reads.ask::<PaxosMessage>(self.role.leadership(self.election.leader()), outputs);
        if let PaxosRole::Leader(leader) = &mut self.role {
            let decided = self.acceptor.log.decided();
            // Before the leader has decided the whole adopted log, it does not know the length of the decided chain.
            if decided >= leader.adopted.length && leader.confirmations.begin(decided) {
                leader.ask_for_confirmation(&self.members, outputs);
            }
            reads.send_confirmed::<PaxosMessage>(&mut leader.confirmations, self.members.count(), outputs);
        }
        reads.answer(&self.acceptor.log, outputs);
    }

    fn report(&self) -> ReportedStatus {
        let role = match self.role {
            PaxosRole::Follower if self.is_learner => ServerRole::Learner,
            PaxosRole::Follower => ServerRole::Follower,
            PaxosRole::Preparing(_) => ServerRole::Candidate,
            PaxosRole::Leader(_) => ServerRole::Leader,
        };
        let log = &self.acceptor.log;
        let queued = log.accepted() - log.decided() + self.requests.count(log);
        let term = self.acceptor.promised.map_or(0, |ballot| ballot.number);
        ReportedStatus { role: Some(role), term: Some(term), queued: Some(queued) }
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn assert_invariants(&self) {
        let own = self.members.own;
        let Acceptor { promised, accepted, log, .. } = &self.acceptor;
        assert!(log.decided() <= log.accepted(), "{own} decides what it has not accepted");
        assert!(accepted <= promised, "{own} accepted under {accepted:?}, and promised {promised:?}");
        match &self.role {
            PaxosRole::Follower => {}
            PaxosRole::Preparing(preparation) => assert_eq!(Some(preparation.ballot), *promised),
            PaxosRole::Leader(leader) => {
                assert_eq!(Some(leader.ballot), *promised);
                assert_eq!(Some(leader.ballot), *accepted);
                assert!(self.requests.is_queue_empty(), "{own} leads, and lets requests wait");
            }
        }
        assert!(!self.is_learner || matches!(self.role, PaxosRole::Follower), "{own} is a learner, and leads");
    }
}

/// Checks that a server takes part in elections with a ballot of its own.
fn check_owner(from: NodeName, ballot: Ballot) -> Result<(), Violation> {
    if ballot.server == from {
        return Ok(());
    }
    Err(Violation(format!("{from} tried to lead with ballot {ballot}, which belongs to another server")))
}

/// Returns whether an input may be handled together with others before the next flush, which saves records and
/// messages.
fn is_batched(input: &Input<'_, PaxosMessage>) -> bool {
    match input {
        Input::Request { .. } => true,
        Input::Peer { message, .. } => matches!(
            message,
            PaxosMessage::Accept(_) | PaxosMessage::Accepted(_) | PaxosMessage::Decide(_) | PaxosMessage::Forward(_)
        ),
        Input::Start { .. } | Input::Response { .. } | Input::Timer { .. } | Input::Control(_) => false,
    }
}

impl Machine for PaxosServer {
    type Peer = PaxosMessage;

    fn step(&mut self, now: Time, input: Input<'_, PaxosMessage>, outputs: &mut Outputs) -> Result<(), Violation> {
        self.transit.now = now;
        // Other inputs may end this server's leadership. What it has proposed is persisted and sent before.
        if !is_batched(&input) {
            self.end_batch(outputs);
        }
        match input {
            Input::Start { records } => self.start(records, outputs)?,
            Input::Request { from, request } => {
                let leadership = self.role.leadership(self.election.leader());
                self.requests.handle(from, request, &mut self.acceptor.log, &leadership, outputs);
            }
            Input::Peer { from, message } => self.handle_message(from, message, outputs)?,
            Input::Timer { id: ROUND } => self.end_round(outputs)?,
            // The members of a cluster with consensus are fixed from the start.
            Input::Control(Control::Members { .. }) => {}
            Input::Control(Control::Nominate) => self.nominate(outputs)?,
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
        self.transit.drop_repeats(outputs, PaxosMessage::piece);
    }

    fn take_changes(&mut self) -> StateChange {
        let now = self.report();
        let changes = self.acceptor.log.take_changes();
        self.reported.add_changes(now, changes)
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        let under = |_height| self.acceptor.accepted.map(|ballot| Under::Ballot(ballot.to_string()));
        Some(ServerView { under, queue: self.requests.iter(), log: &self.acceptor.log }.inspect(question))
    }

    fn standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        Some(self)
    }
}
