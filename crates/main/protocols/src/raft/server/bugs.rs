//! Bugs that can be planted in Raft servers.

use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Time};
use splitbrain_core::ledger::{Block, Nonce};
use splitbrain_core::machine::{Input, Machine as _, Outputs, Violation};
use splitbrain_core::store::Operation;

use crate::ServerBug;
use crate::raft::messages::{
    Append, AppendOk, AppendRefused, LogPosition, PreVote, RaftHeartbeat, RaftHeartbeatOk, RaftMessage, Vote, VoteOk,
};
use crate::raft::record::RaftRecord;
use crate::raft::role::RaftRole;
use crate::raft::server::{HEARTBEAT, RaftServer};
use crate::replicated::{OperationResult, Progress, ReplicatedRecord as _, respond};

/// A bug of a Raft server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftBug {
    /// A server takes correct blocks for invalid ones.
    CorruptsBlocks,
    /// A server votes for every candidate that asks.
    VotesTwice,
    /// A server votes for candidates whose log is behind its own.
    VotesForOutdatedLogs,
    /// A candidate counts every answer as a vote.
    CountsRefusalsAsVotes,
    /// A follower accepts an append whenever its own log is long enough, whatever entry precedes the new ones.
    IgnoresPreviousEntry,
    /// A follower removes all entries after the one that an append follows, even if they are right.
    TruncatesOnAnyAppend,
    /// A leader commits the entries that a majority holds, of any term (figure 8). Followers take one entry at a time,
    /// so that a majority can hold an entry of an older term and none of the leader's own.
    CommitsOlderTerms,
    /// A follower commits as far as a heartbeat says, whatever entries its own log has.
    TrustsHeartbeats,
    /// A leader counts learners for majorities.
    CountsLearners,
    /// A leader answers gets at once, without a confirmation that it still leads.
    SkipsReadConfirmation,
    /// A leader reports the length of the chain before it has committed an entry of its own term.
    ReadsBeforeNoOp,
    /// A restarted server has its log, but does not know which requests are in it.
    ForgetsRequests,
    /// A server restarts its election timer at every message.
    RestartsTimerAtAnyMessage,
    /// A server restarts its election timer at a pre-vote, although the sender may hear nobody.
    RestartsTimerAtPreVote,
    /// A candidate counts granted votes, and not the servers that grant them. Source: `xnnyygn/xraft#27`.
    CountsVotesTwice,
    /// A candidate counts votes that were granted in an earlier term. Source: `andreev-io/little-raft#44`.
    CountsOldVotes,
    /// A voter compares the lengths of logs, and not the terms of their last entries. Source: `sile/noraft#22`.
    VotesByLength,
    /// A pre-vote has no effect between servers whose terms differ. Source: after `etcd-io/etcd#8243`.
    IgnoresPreVotesOfOtherTerms,
    /// A leader counts acknowledgements of earlier terms. Source: after `nats-io/nats-server#7955`.
    CountsOldAcknowledgements,
    /// A leader takes an acknowledgement for one of all entries that were sent. Source: after `adjoint-io/raft#130`.
    MatchesAllSent,
    /// A follower acknowledges entries of an earlier term, until the leader of the new term is heard. Source: after
    /// `tarantool/tarantool#7253`.
    AcknowledgesOldLeaders,
    /// Entries that a leader has replaced stay on the follower's disk. Source: after `qdrant/qdrant#1329`.
    KeepsReplacedEntries,
    /// A leader commits the entries that half of an even number of servers hold. Source: `andrewjstone/rafter#16`.
    CommitsWithHalf,
    /// A leader that learns of a later term reports its uncommitted puts as done. Source: after
    /// `redpanda-data/redpanda#3003`.
    AnswersWhenDeposed,
    /// A leader never gives up a transfer of leadership. Source: after `databendlabs/openraft#2088`.
    NeverGivesUpTransfer,
    /// The answer to an earlier heartbeat confirms a later read. Source: after `etcd-io/etcd#20418`.
    ConfirmsReadsByOldHeartbeats,
    /// A leader does not repeat an append that got no answer. Source: after `jgroups-extras/jgroups-raft#26`.
    NeverRepeatsAppends,
}

impl ServerBug<RaftServer> for RaftBug {
    fn step(
        self,
        server: &mut RaftServer,
        now: Time,
        input: Input<'_, RaftMessage>,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        self.disturb(server, outputs);
        match input {
            Input::Peer { message: RaftMessage::PreVote(question), .. }
                if self == Self::IgnoresPreVotesOfOtherTerms && is_of_other_term(*question, server) =>
            {
                Ok(())
            }
            Input::Peer { message: RaftMessage::Append(append), .. }
                if self == Self::AcknowledgesOldLeaders && is_of_last_leader(append, server) =>
            {
                // The follower handles this one append as if it were still in the old term.
                let term = std::mem::replace(&mut server.term, append.term);
                server.step(now, input, outputs)?;
                server.term = term;
                server.leader = None;
                Ok(())
            }
            Input::Peer { message: RaftMessage::AppendOk(_), .. } if self == Self::CommitsWithHalf => {
                server.step(now, input, outputs)?;
                commit_with_half(server, outputs);
                Ok(())
            }
            Input::Peer { from, message } => {
                let misread = self.misread(server, message, outputs).or_else(|| self.miscount(server, from, message));
                let perceived = misread.as_ref().unwrap_or(message);
                server.step(now, Input::Peer { from, message: perceived }, outputs)?;
                if self.restarts_timer_at(message) && !matches!(server.role, RaftRole::Leader(_)) {
                    server.restart_election_timer(outputs);
                }
                Ok(())
            }
            Input::Start { .. } if self == Self::ForgetsRequests && server.incarnation > Incarnation(0) => {
                server.step(now, input, outputs)?;
                server.log.blocks.forget_requests();
                Ok(())
            }
            Input::Start { records } if self == Self::KeepsReplacedEntries => {
                server.step(now, Input::Start { records: &without_truncations(records) }, outputs)
            }
            Input::Timer { id: HEARTBEAT } if self == Self::NeverGivesUpTransfer => {
                let transfer = server.role.leader_of(server.term).and_then(|leader| leader.transfer);
                server.step(now, input, outputs)?;
                if let RaftRole::Leader(leader) = &mut server.role {
                    // The earlier value has as many heartbeats left as at the start of the transfer.
                    leader.transfer = transfer;
                }
                Ok(())
            }
            input => server.step(now, input, outputs),
        }
    }
}

impl RaftBug {
    /// Returns whether this bug restarts the election timer at a message.
    fn restarts_timer_at(self, message: &RaftMessage) -> bool {
        match self {
            Self::RestartsTimerAtAnyMessage => true,
            Self::RestartsTimerAtPreVote => matches!(message, RaftMessage::PreVote(_)),
            _ => false,
        }
    }

    /// Applies a bug that does not depend on the next input.
    fn disturb(self, server: &mut RaftServer, outputs: &mut Outputs) {
        match self {
            Self::CommitsOlderTerms => commit_entries_of_any_term(server, outputs),
            Self::SkipsReadConfirmation => skip_read_confirmation(server),
            Self::ReadsBeforeNoOp => begin_reads_at_once(server, outputs),
            Self::NeverRepeatsAppends => forget_stalls(server),
            _ => {}
        }
    }

    /// Returns what a server with this bug takes a message for, if that differs from the message.
    fn misread(self, server: &mut RaftServer, message: &RaftMessage, outputs: &mut Outputs) -> Option<RaftMessage> {
        Some(match (self, message) {
            (Self::VotesTwice, RaftMessage::Vote(vote)) if server.term == vote.term => {
                // Without its recorded vote a follower votes again.
                if let RaftRole::Follower = server.role {
                    server.vote = None;
                }
                return None;
            }
            (Self::TruncatesOnAnyAppend, RaftMessage::Append(append))
                if server.term == append.term && server.log.holds(append.previous) =>
            {
                truncate_log(server, append.previous.index, outputs);
                return None;
            }
            (Self::CorruptsBlocks, RaftMessage::Append(append)) => with_other_nonces(append),
            (Self::VotesForOutdatedLogs, RaftMessage::Vote(vote)) => {
                // This position is at least as up to date as every log.
                let last = LogPosition { index: u64::MAX, term: u64::MAX };
                RaftMessage::Vote(Vote { last, ..*vote })
            }
            (Self::CountsRefusalsAsVotes, RaftMessage::VoteOk(answer)) => {
                RaftMessage::VoteOk(VoteOk { is_granted: true, ..*answer })
            }
            (Self::IgnoresPreviousEntry, RaftMessage::Append(append)) => {
                let previous = own_entry_at(append.previous, server);
                RaftMessage::Append(Rc::new(Append { previous, ..Append::clone(append) }))
            }
            (Self::TrustsHeartbeats, RaftMessage::Heartbeat(heartbeat)) => {
                let commit = own_entry_at(heartbeat.commit, server);
                RaftMessage::Heartbeat(RaftHeartbeat { commit, ..*heartbeat })
            }
            (Self::CountsLearners, RaftMessage::AppendOk(answer)) => {
                RaftMessage::AppendOk(AppendOk { is_voter: true, ..*answer })
            }
            (Self::CountsLearners, RaftMessage::AppendRefused(answer)) => {
                RaftMessage::AppendRefused(AppendRefused { is_voter: true, ..*answer })
            }
            (Self::CountsLearners, RaftMessage::HeartbeatOk(answer)) => {
                RaftMessage::HeartbeatOk(RaftHeartbeatOk { is_voter: true, ..*answer })
            }
            (Self::CommitsOlderTerms, RaftMessage::Append(append)) => {
                // The follower takes and acknowledges one entry at a time.
                let entries = append.entries.iter().take(1).cloned().collect();
                RaftMessage::Append(Rc::new(Append { entries, ..Append::clone(append) }))
            }
            (Self::VotesByLength, RaftMessage::Vote(vote)) => {
                RaftMessage::Vote(Vote { last: with_own_last_term(vote.last, server), ..*vote })
            }
            (Self::VotesByLength, RaftMessage::PreVote(question)) => {
                RaftMessage::PreVote(PreVote { last: with_own_last_term(question.last, server), ..*question })
            }
            (Self::AnswersWhenDeposed, _) if deposes(message, server) => {
                answer_uncommitted_puts(server, outputs);
                return None;
            }
            (_, _) => return None,
        })
    }

    /// Returns what a candidate or leader with this bug counts an answer as, if that differs from the answer.
    fn miscount(self, server: &mut RaftServer, from: NodeName, message: &RaftMessage) -> Option<RaftMessage> {
        let term = server.term;
        Some(match (self, &mut server.role, message) {
            (Self::CountsVotesTwice, RaftRole::Candidate(votes), RaftMessage::VoteOk(answer))
                if answer.is_granted && answer.term == term && votes.contains(&from) =>
            {
                // The votes are a set, so the second vote needs the name of another server.
                let other = server.members.others.iter().find(|other| !votes.contains(other))?;
                votes.insert(*other);
                return None;
            }
            (Self::CountsOldVotes, RaftRole::Candidate(_), RaftMessage::VoteOk(answer)) if answer.term < term => {
                RaftMessage::VoteOk(VoteOk { term, ..*answer })
            }
            (Self::CountsOldAcknowledgements, RaftRole::Leader(_), RaftMessage::AppendOk(answer))
                if answer.term < term =>
            {
                RaftMessage::AppendOk(AppendOk { term, ..*answer })
            }
            (Self::MatchesAllSent, RaftRole::Leader(leader), RaftMessage::AppendOk(answer)) => {
                let sent = leader.followers.get(&from)?.progress.sent;
                RaftMessage::AppendOk(AppendOk { index: sent, ..*answer })
            }
            (Self::ConfirmsReadsByOldHeartbeats, RaftRole::Leader(leader), RaftMessage::HeartbeatOk(answer)) => {
                RaftMessage::HeartbeatOk(RaftHeartbeatOk { sequence: leader.confirmations.sequence(), ..*answer })
            }
            (_, _, _) => return None,
        })
    }
}

/// Returns the position of the server's own entry at the same index, if its log is long enough.
fn own_entry_at(position: LogPosition, server: &RaftServer) -> LogPosition {
    if position.index <= server.log.length() { server.log.position(position.index) } else { position }
}

/// Returns a copy of an append in which every block has a wrong nonce.
fn with_other_nonces(append: &Append) -> RaftMessage {
    let mut corrupt = append.clone();
    for entry in &mut corrupt.entries {
        if let Some(block) = &mut entry.block {
            *block = Rc::new(Block { nonce: Nonce(block.nonce.0 + 1), ..Block::clone(block) });
        }
    }
    RaftMessage::Append(Rc::new(corrupt))
}

/// Removes the entries after `index`, unless a committed one is among them.
fn truncate_log(server: &mut RaftServer, index: u64, outputs: &mut Outputs) {
    if index >= server.log.commit() && index < server.log.length() {
        server.log.replace_after(index, &[]).expect("no entries are valid entries");
        server.log.persist(index, &[], outputs);
    }
}

/// Commits the entries that a majority holds, of any term.
fn commit_entries_of_any_term(server: &mut RaftServer, outputs: &mut Outputs) {
    if let RaftRole::Leader(leader) = &server.role {
        server.log.commit_to(leader.held_by_majority(), |request, result| respond(request, result, outputs));
    }
}

/// Confirms all reads of a leader without any answer.
fn skip_read_confirmation(server: &mut RaftServer) {
    if let RaftRole::Leader(leader) = &mut server.role {
        // No question of the leader has a greater number than this.
        for &other in &server.members.others {
            leader.confirmations.echo(other, u64::MAX);
        }
    }
}

/// Asks for confirmations of reads before the leader has committed an entry of its own term.
fn begin_reads_at_once(server: &mut RaftServer, outputs: &mut Outputs) {
    if let RaftRole::Leader(leader) = &mut server.role
        && leader.confirmations.begin(server.log.blocks.decided())
    {
        leader.send_heartbeats(&server.log, outputs);
    }
}

/// Returns the position with the term of the server's own last entry, so that only the indices can differ.
fn with_own_last_term(position: LogPosition, server: &RaftServer) -> LogPosition {
    LogPosition { term: server.log.last().term, ..position }
}

/// Returns whether a pre-vote or its answer would be dropped for its term, if both carried their sender's term.
fn is_of_other_term(question: PreVote, server: &RaftServer) -> bool {
    question.term < server.term || question.term > server.term + 1
}

/// Returns whether an append is of the term of a follower's last entry, while a later term has no leader yet.
fn is_of_last_leader(append: &Append, server: &RaftServer) -> bool {
    let waits = matches!(server.role, RaftRole::Follower) && server.leader.is_none();
    waits && append.term < server.term && append.term == server.log.last().term
}

/// Returns whether a message ends the term of a leader.
fn deposes(message: &RaftMessage, server: &RaftServer) -> bool {
    // A leader refuses a vote outside a transfer, and keeps its term.
    let is_refused = matches!(message, RaftMessage::Vote(vote) if !vote.is_transfer);
    matches!(server.role, RaftRole::Leader(_)) && !is_refused && message.term() > Some(server.term)
}

fn answer_uncommitted_puts(server: &RaftServer, outputs: &mut Outputs) {
    let log = &server.log.blocks;
    for block in log.blocks_after(log.decided()) {
        if let Operation::Put { .. } = block.operation {
            respond(block.request, &OperationResult::Written, outputs);
        }
    }
}

/// Commits the entries of a leader's term that at least half of the servers hold.
fn commit_with_half(server: &mut RaftServer, outputs: &mut Outputs) {
    let RaftRole::Leader(leader) = &server.role else { return };
    let voters = leader.followers.values().filter(|follower| follower.is_voter);
    let mut held: Vec<_> = voters.map(|follower| follower.progress.acknowledged).chain([leader.flushed]).collect();
    held.sort_unstable_by(|one, other| other.cmp(one));
    // A majority is at `count / 2`, which differs only for an even count.
    if let Some(&index) = held.get((server.members.count() - 1) / 2)
        && server.log.position(index).term == server.term
    {
        server.log.commit_to(index, |request, result| respond(request, result, outputs));
    }
}

/// Makes a leader forget how far each follower was at the last heartbeat, so that no follower seems stalled.
fn forget_stalls(server: &mut RaftServer) {
    if let RaftRole::Leader(leader) = &mut server.role {
        for follower in leader.followers.values_mut() {
            follower.progress = Progress::new(follower.progress.sent, follower.progress.acknowledged);
        }
    }
}

/// Returns the records of a disk on which an entry stays once it is written: only entries after the end are added.
fn without_truncations(records: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let mut length: u64 = 0;
    let mut rewritten = Vec::with_capacity(records.len());
    for bytes in records {
        let Ok(RaftRecord::Append { skip, commit, entries }) = RaftRecord::decode(bytes) else {
            rewritten.push(bytes.clone());
            continue;
        };
        let overlap = usize::try_from(length.saturating_sub(skip)).unwrap_or(usize::MAX);
        let added = &entries[overlap.min(entries.len())..];
        let skip = skip.max(length);
        length = skip + added.len() as u64;
        rewritten.push(RaftRecord::Append { skip, commit, entries: added.into() }.encode());
    }
    rewritten
}
