//! What the invariant checker reads of Raft servers.
//!
//! An entry is chosen once a majority of disks holds it in the term of the leader that created it, and all entries
//! before it are chosen with it. A disk counts for a term only while its server is in that term: an entry of an earlier
//! term is not chosen because a later leader replicates it (figure 8).

use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::Block;

use crate::invariants::{
    Checker, Invariant, InvariantViolation, LogEntry, MessageClaim, ObservedRole, ProtocolTypes, ProtocolUnderTest,
    ServerState, ServerStep, check, server_name,
};
use crate::raft::RaftServer;
use crate::raft::messages::{AppendOk, Entries, LogPosition, RaftEntry, RaftMessage};
use crate::raft::role::RaftRole;
use crate::raft::server::RaftBug;

/// Raft, as the invariant checker sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Raft;

/// The term and the vote of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RaftPromises {
    /// The server's term.
    pub term: u64,
    /// The server that it has voted for in this term.
    pub vote: Option<NodeName>,
}

impl LogEntry for RaftEntry {
    fn block(&self) -> Option<&Rc<Block>> {
        self.block.as_ref()
    }
}

impl ProtocolTypes for Raft {
    type Number = u64;
    type Promises = RaftPromises;
    type Entry = RaftEntry;
}

impl ProtocolUnderTest for Raft {
    type Server = RaftServer;
    type Bug = RaftBug;

    fn look(server: &RaftServer) -> ServerState<Self> {
        server.assert_invariants();
        let RaftServer { term, vote, ref log, ref role, .. } = *server;
        let role = match role {
            RaftRole::Follower => ObservedRole::Follower,
            // Unlike a ballot, a term may have several candidates.
            RaftRole::PreCandidate(_) | RaftRole::Candidate(_) => ObservedRole::PreCandidate,
            RaftRole::Leader(_) => ObservedRole::Leader(term),
        };
        ServerState {
            promises: RaftPromises { term, vote },
            decided: usize::try_from(log.commit()).expect("a few entries"),
            log: log.entries(0, log.length()).collect(),
            role,
        }
    }

    fn is_learner(server: &RaftServer) -> bool {
        server.is_learner
    }

    fn kept_under(state: &ServerState<Self>) -> Option<u64> {
        Some(state.promises.term)
    }

    fn is_chosen_by(entry: &RaftEntry, term: u64) -> bool {
        entry.term == term
    }

    fn check_promises(of: NodeName, before: &RaftPromises, now: &RaftPromises) -> Result<(), InvariantViolation> {
        check(Invariant::PromiseKept, now.term >= before.term, || {
            format!("{of} lowered its term from {} to {}", before.term, now.term)
        })?;
        let stays = now.term > before.term || before.vote.is_none() || now.vote == before.vote;
        check(Invariant::OneVotePerTerm, stays, || {
            format!("{of} changed its vote in term {} to {:?} after voting for {:?}", now.term, now.vote, before.vote)
        })
    }

    fn check_step(step: &ServerStep<'_, Self>) -> Result<(), InvariantViolation> {
        let ServerStep { of, before, now, is_learner, .. } = *step;
        let votes = now.promises.vote.is_some() && now.promises != before.promises;
        check(Invariant::PassiveLearner, !(is_learner && votes), || format!("learner {of} voted: {:?}", now.promises))
    }

    fn check_log(
        checker: &Checker<Self>,
        of: NodeName,
        now: &ServerState<Self>,
        same: usize,
    ) -> Result<(), InvariantViolation> {
        for index in same..now.log.len() {
            let term = now.log[index].term;
            // Logs that share an entry share all entries before it. It suffices to compare them at the last entry of
            // each term.
            let is_last_of_term = now.log.get(index + 1).is_none_or(|next| next.term != term);
            if !is_last_of_term {
                continue;
            }
            let matches_leader = checker.leaders.led(term).is_some_and(|led| led.log.starts_with(&now.log[..=index]));
            check(Invariant::LogMatching, matches_leader, || {
                format!(
                    "{of} has an entry of term {term} at index {index}, but its log up to there differs from the \
                     log of that term's leader"
                )
            })?;
        }
        Ok(())
    }

    fn claim(
        checker: &Checker<Self>,
        from: usize,
        to: NodeName,
        message: &RaftMessage,
    ) -> Result<MessageClaim, InvariantViolation> {
        let RaftPromises { term, vote } = checker.durable(from).promises;
        let has_voted = |in_term: u64, whom: NodeName| {
            check(Invariant::OneVotePerTerm, term > in_term || vote.is_none_or(|vote| vote == whom), || {
                format!("{} voted for {whom} in term {term} after voting for {vote:?}", server_name(from))
            })?;
            // In a later term the disk no longer holds the vote, so the vote counts as durable.
            Ok(term > in_term || vote == Some(whom))
        };
        let is_chosen = |commit: u64| commit <= checker.chosen.length() as u64;
        let mut claim = match message {
            RaftMessage::PreVote(_) | RaftMessage::Transfer(_) | RaftMessage::TimeoutNow(_) => {
                MessageClaim::voting(true)
            }
            RaftMessage::PreVoteOk(answer) => MessageClaim::voting(is_chosen(answer.commit)),
            RaftMessage::Vote(vote) => MessageClaim::voting(has_voted(vote.term, server_name(from))?),
            RaftMessage::VoteOk(answer) => {
                let is_vote_durable = !answer.is_granted || has_voted(answer.term, to)?;
                MessageClaim::voting(is_vote_durable && is_chosen(answer.commit))
            }
            RaftMessage::Append(append) => MessageClaim::voting(is_chosen(append.commit)),
            RaftMessage::AppendOk(answer) => MessageClaim {
                is_voting: answer.is_voter,
                is_durable: is_acknowledgement_durable(checker, from, *answer),
            },
            RaftMessage::AppendRefused(answer) => MessageClaim { is_voting: answer.is_voter, is_durable: true },
            RaftMessage::Commit(commit) => MessageClaim::voting(is_chosen_at(checker, commit.last)),
            RaftMessage::Heartbeat(heartbeat) => MessageClaim::voting(is_chosen_at(checker, heartbeat.commit)),
            RaftMessage::HeartbeatOk(answer) => MessageClaim { is_voting: answer.is_voter, is_durable: true },
            RaftMessage::Pull(pull) => MessageClaim::passive(is_chosen(pull.index)),
            RaftMessage::Entries(entries) => MessageClaim::passive(is_piece_chosen(checker, entries)),
            RaftMessage::ReadIndexOk(answer) => MessageClaim::voting(answer.length <= checker.chosen.height() as u64),
            RaftMessage::Forward(_) | RaftMessage::ReadIndex(_) => MessageClaim::passive(true),
        };
        // The term of a message has to be durable before the message is sent.
        if message.term().is_some_and(|sent_term| sent_term > term) {
            claim.is_durable = false;
        }
        Ok(claim)
    }
}

/// Returns whether the entry at a position is chosen.
fn is_chosen_at(checker: &Checker<Raft>, last: LogPosition) -> bool {
    let index = usize::try_from(last.index).expect("a few entries");
    // Indices begin at 1, so 0 is the empty prefix.
    if index == 0 {
        return true;
    }
    checker.chosen.log.get(index - 1).is_some_and(|(entry, _)| entry.term == last.term)
}

/// Returns whether a server's disk holds the part of a leader's log that the server acknowledges, or held it before the
/// server entered a later term.
fn is_acknowledgement_durable(checker: &Checker<Raft>, server: usize, answer: AppendOk) -> bool {
    let index = usize::try_from(answer.index).expect("a few entries");
    if index <= checker.chosen.length() {
        return true;
    }
    let Some(led) = checker.leaders.led(answer.term) else { return false };
    let durable = checker.durable(server);
    let holds_now = durable.log.get(..index).is_some_and(|prefix| led.log.starts_with(prefix));
    let held_before = durable.promises.term > answer.term && index <= led.kept[server];
    holds_now || held_before
}

/// Returns whether all entries of a piece are chosen.
fn is_piece_chosen(checker: &Checker<Raft>, piece: &Entries) -> bool {
    let skip = usize::try_from(piece.previous.index).expect("a few entries");
    (skip..).zip(&piece.entries).all(|(index, entry)| checker.chosen.is_at(index, entry))
}
