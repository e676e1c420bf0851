//! The leader of a term: it replicates its log, commits, checks that a majority answers, and hands leadership over.
//!
//! To hand leadership over, the leader lets requests wait until the other server has its whole log, and then tells that
//! server to begin an election at once. If this does not happen within an election timeout, the leader proposes
//! requests again.
//!
//! Source: Ongaro, Ousterhout 2014, sections 5.3 and 5.4; Ongaro 2014, sections 3.10 and 6.2.
//!
//! Deliberately missing: the election of the leader, and how it handles client requests.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{Outputs, Payload};
use splitbrain_core::wire::control::Revision;

use crate::raft::follower::RaftFollower;
use crate::raft::log::RaftLog;
use crate::raft::messages::{
    Append, AppendOk, AppendRefused, Commit, RaftEntry, RaftHeartbeat, RaftHeartbeatOk, RaftMessage, TimeoutNow,
    bytes_of,
};
use crate::replicated::{ReadConfirmations, TRACKED_PIECE_BYTES, reached_by_majority, respond};

/// The number of heartbeats that are sent in the shortest election timeout.
pub const HEARTBEATS_PER_TIMEOUT: u32 = 3;

/// The state of a server that leads.
#[derive(Debug)]
pub struct RaftLeader {
    /// The term that the server leads.
    pub term: u64,
    /// The number of entries that were persisted and sent to followers. The next flush does this for the rest of the
    /// log.
    pub flushed: u64,
    /// The commit index that results if the leader's own disk does not count, which may not have synced yet.
    committed_by_followers: u64,
    /// All other servers.
    pub followers: BTreeMap<NodeName, RaftFollower>,
    /// The transfer of leadership to another server, if one is under way.
    pub transfer: Option<LeaderTransfer>,
    /// Reads that wait until a majority has confirmed this leader.
    pub confirmations: ReadConfirmations,
    /// The rules that the leader follows.
    pub revision: Revision,
    /// The number of heartbeats that the leader sends before it checks whether a majority has answered.
    heartbeats_per_check: u32,
    /// The number of heartbeats that are left until the next check.
    heartbeats_left: u32,
}

/// A transfer of leadership to another server. Until it ends, the leader proposes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderTransfer {
    /// The next leader.
    to: NodeName,
    /// Whether the next leader was told to begin an election.
    is_started: bool,
    /// The number of heartbeats that are left until the leader gives the transfer up.
    heartbeats_left: u32,
}

/// The result of a check at a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeartbeatResult {
    /// The server still leads.
    Leads,
    /// No majority has answered for an election timeout, so another leader may have been elected.
    LostMajority,
}

impl RaftLeader {
    /// Creates the leader of a term that has no entry in the log yet. After every `heartbeats_per_check` heartbeats
    /// the leader checks whether a majority has answered.
    pub fn new(term: u64, log: &RaftLog, others: &[NodeName], heartbeats_per_check: u32) -> Self {
        let flushed = log.length();
        Self {
            term,
            flushed,
            committed_by_followers: log.commit(),
            followers: others.iter().map(|&other| (other, RaftFollower::new(flushed))).collect(),
            transfer: None,
            confirmations: ReadConfirmations::default(),
            revision: Revision::default(),
            heartbeats_per_check,
            heartbeats_left: heartbeats_per_check,
        }
    }

    /// Persists the entries that were added since the last flush, and sends them to the followers that were sent
    /// everything before them.
    pub fn replicate(&mut self, log: &RaftLog, outputs: &mut Outputs) {
        while self.flushed < log.length() {
            let skip = self.flushed;
            let (entries, _) = log.piece(skip, log.length());
            log.persist(skip, &entries, outputs);
            self.flushed = skip + entries.len() as u64;
            let count = entries.len();
            let bytes = bytes_of(&entries);
            let payload = self.append(skip, entries, log);
            for (&name, follower) in &mut self.followers {
                // The other followers get these entries after they have acknowledged earlier ones.
                if follower.can_pipeline() && follower.progress.sent == skip {
                    outputs.send_early(name, payload.clone());
                    follower.progress.send(count, bytes);
                    follower.commit_sent = follower.commit_sent.max(self.committed_by_followers);
                }
            }
        }
    }

    /// Returns the message that appends `entries` after the first `skip`.
    fn append(&self, skip: u64, entries: Vec<RaftEntry>, log: &RaftLog) -> Payload {
        let append =
            Append { term: self.term, previous: log.position(skip), entries, commit: self.committed_by_followers };
        Payload::peer(RaftMessage::Append(Rc::new(append)))
    }

    /// Sends every follower an append that shows whether its log matches the leader's.
    pub fn probe_all(&mut self, log: &RaftLog, outputs: &mut Outputs) {
        for name in self.names() {
            self.send_piece(name, log, outputs);
        }
    }

    fn names(&self) -> Vec<NodeName> {
        self.followers.keys().copied().collect()
    }

    /// Sends a follower the next piece of the flushed log.
    fn send_piece(&mut self, to: NodeName, log: &RaftLog, outputs: &mut Outputs) {
        let Some(follower) = self.followers.get_mut(&to) else { return };
        let skip = follower.progress.sent;
        let (entries, _) = log.piece(skip, self.flushed);
        let bytes = bytes_of(&entries);
        follower.progress.send(entries.len(), bytes);
        follower.is_commit_due = bytes > TRACKED_PIECE_BYTES && skip < log.commit() && self.revision > Revision::First;
        // The follower commits only entries up to the last one that the append brings.
        let commit = self.committed_by_followers.min(follower.progress.sent);
        follower.commit_sent = follower.commit_sent.max(commit);
        outputs.send_early(to, self.append(skip, entries, log));
    }

    /// Handles an acknowledgement. A follower that is behind gets the next piece only now, so that at most one piece
    /// for each follower is in memory, however long the log is.
    pub fn handle_append_ok(&mut self, from: NodeName, answer: AppendOk, log: &RaftLog, outputs: &mut Outputs) {
        let Some(follower) = self.followers.get_mut(&from) else { return };
        follower.hear(answer.is_voter);
        if answer.index > self.flushed {
            // No follower has more entries than the leader has sent. The message is for an earlier incarnation of this
            // leader, or forged.
            return;
        }
        follower.acknowledge(answer.index);
        if follower.progress.sent < self.flushed && follower.progress.is_up_to_date() {
            self.send_piece(from, log, outputs);
        }
    }

    /// Handles a refusal: the follower lacks the entry before the ones that it was sent. Returns whether the leader
    /// begins again at an earlier entry.
    pub fn handle_append_refused(
        &mut self,
        from: NodeName,
        answer: AppendRefused,
        log: &RaftLog,
        outputs: &mut Outputs,
    ) -> bool {
        let AppendRefused { index, hint, is_voter, .. } = answer;
        let Some(follower) = self.followers.get_mut(&from) else { return false };
        follower.hear(is_voter);
        // Of several appends after a gap only the first refusal matters. If the follower had acknowledged the missing
        // entry, its disk was lost, and the entry no longer counts. If only the refusal is late, the follower
        // acknowledges the entry again at once.
        if follower.probe.is_some_and(|probe| probe != index) {
            return false;
        }
        // The follower's hint skips a whole term at a time. The append must begin before the missing entry.
        let may_match = log.last_in_common_with(hint).index;
        let before_missing = index.saturating_sub(1);
        let probe = may_match.min(before_missing).min(self.flushed);
        follower.progress.acknowledged = follower.progress.acknowledged.min(probe);
        follower.start_probe(probe);
        self.send_piece(from, log, outputs);
        true
    }

    /// Handles the answer to a heartbeat.
    pub fn handle_heartbeat_ok(
        &mut self,
        from: NodeName,
        answer: RaftHeartbeatOk,
        log: &RaftLog,
        outputs: &mut Outputs,
    ) {
        let Some(follower) = self.followers.get_mut(&from) else { return };
        follower.hear(answer.is_voter);
        if follower.is_voter {
            self.confirmations.echo(from, answer.sequence);
        }
        if follower.restart_if_stalled() {
            self.send_piece(from, log, outputs);
        }
    }

    /// Commits the entries that a majority holds, answers their clients, and informs the followers. The last of these
    /// entries has to be of this term: an entry of an earlier term can be replaced even if a majority holds it (section
    /// 5.4.2, figure 8).
    pub fn commit(&mut self, log: &mut RaftLog, outputs: &mut Outputs) {
        let is_of_own_term = |log: &RaftLog, index| log.position(index).term == self.term;
        if log.commit() < self.flushed {
            let held = self.held_by_majority();
            if held > log.commit() && is_of_own_term(log, held) {
                log.commit_to(held, |request, result| respond(request, result, outputs));
            }
        }
        // Appends leave before the leader's sync, so they carry a commit index that does not rely on its disk.
        if self.committed_by_followers < log.commit() {
            let held = self.held_by_followers();
            if held > self.committed_by_followers && is_of_own_term(log, held) {
                self.committed_by_followers = held;
            }
        }
        self.announce_commit(log, outputs);
    }

    /// Sends `commit` to each follower that can commit more than it was told.
    fn announce_commit(&mut self, log: &RaftLog, outputs: &mut Outputs) {
        for (&name, follower) in &mut self.followers {
            // A follower can commit only entries that it has.
            let index = log.commit().min(follower.progress.acknowledged);
            if index > follower.commit_sent {
                follower.commit_sent = index;
                let commit = Commit { term: self.term, last: log.position(index) };
                outputs.send_message(name, RaftMessage::Commit(commit));
            }
        }
    }

    fn servers(&self) -> usize {
        self.followers.len() + 1
    }

    /// Returns how many entries a majority holds. The leader counts itself with all flushed entries, although its own
    /// disk may not have synced yet: answers, `commit` and `heartbeat` leave after that sync, so nobody relies on the
    /// commit too early.
    pub fn held_by_majority(&self) -> u64 {
        reached_by_majority(self.held().chain([self.flushed]), self.servers())
    }

    /// Returns how many entries a majority holds without the leader. Appends leave before the leader's disk has synced,
    /// and report only this number: after a crash the leader itself may no longer hold them.
    fn held_by_followers(&self) -> u64 {
        reached_by_majority(self.held(), self.servers())
    }

    /// Returns how many entries each voter among the followers has acknowledged.
    fn held(&self) -> impl Iterator<Item = u64> + '_ {
        self.followers.values().filter(|follower| follower.is_voter).map(|follower| follower.progress.acknowledged)
    }

    /// Sends a heartbeat to all followers.
    pub fn send_heartbeats(&self, log: &RaftLog, outputs: &mut Outputs) {
        let term = self.term;
        let commit = log.position(log.commit());
        let sequence = self.confirmations.sequence();
        for (&name, follower) in &self.followers {
            let matched = log.position(follower.progress.acknowledged);
            outputs.send_message(name, RaftMessage::Heartbeat(RaftHeartbeat { term, commit, matched, sequence }));
        }
    }

    /// Sends the next heartbeat, unless no majority has answered since the last check.
    pub fn beat(&mut self, log: &RaftLog, outputs: &mut Outputs) -> HeartbeatResult {
        self.send_due_commits(log, outputs);
        for follower in self.followers.values_mut() {
            follower.end_round();
        }
        self.heartbeats_left -= 1;
        let is_check_due = self.heartbeats_left == 0;
        if is_check_due {
            self.heartbeats_left = self.heartbeats_per_check;
            let majority = self.servers() / 2 + 1;
            if self.take_active() < majority {
                return HeartbeatResult::LostMajority;
            }
        }
        self.send_heartbeats(log, outputs);
        if is_check_due {
            // Entries are usually repeated when a follower answers a heartbeat. A follower whose answers are lost may
            // still receive them, so they are also repeated after each check.
            self.resend_to_stalled(log, outputs);
        }
        HeartbeatResult::Leads
    }

    /// Probes each stalled follower again, unless a long piece may still be on its way there.
    fn resend_to_stalled(&mut self, log: &RaftLog, outputs: &mut Outputs) {
        for name in self.names() {
            let Some(follower) = self.followers.get_mut(&name) else { continue };
            if follower.progress.may_be_in_transit() {
                continue;
            }
            if follower.restart_if_stalled() {
                self.send_piece(name, log, outputs);
            }
        }
    }

    /// Sends a `commit` behind each long piece that may wait on a slow link. The leader may step down before the piece is
    /// acknowledged, and the follower would pull the same entries once more.
    fn send_due_commits(&mut self, log: &RaftLog, outputs: &mut Outputs) {
        for (&name, follower) in &mut self.followers {
            if std::mem::take(&mut follower.is_commit_due) {
                let last = log.position(log.commit().min(follower.progress.sent));
                outputs.send_message(name, RaftMessage::Commit(Commit { term: self.term, last }));
            }
        }
    }

    /// Returns how many voters were heard since the last call, the leader itself included.
    fn take_active(&mut self) -> usize {
        let mut active = 1;
        for follower in self.followers.values_mut() {
            if follower.is_active && follower.is_voter {
                active += 1;
            }
            follower.is_active = false;
        }
        active
    }

    /// Handles the request of a follower that wants to lead.
    pub fn handle_transfer(&mut self, from: NodeName) {
        let is_voter = self.followers.get(&from).is_some_and(|follower| follower.is_voter);
        // A repeated request must not extend the time in which the leader proposes nothing.
        let is_repeated = self.transfer.is_some_and(|transfer| transfer.to == from);
        if is_voter && !is_repeated {
            let heartbeats_left = HEARTBEATS_PER_TIMEOUT;
            self.transfer = Some(LeaderTransfer { to: from, is_started: false, heartbeats_left });
        }
    }

    /// Tells the next leader to begin an election, once it has the whole log.
    pub fn start_transfer(&mut self, outputs: &mut Outputs) {
        let Some(transfer) = &mut self.transfer else { return };
        let Some(successor) = self.followers.get(&transfer.to) else { return };
        let has_whole_log = successor.can_pipeline() && successor.progress.acknowledged == self.flushed;
        if has_whole_log && !transfer.is_started {
            transfer.is_started = true;
            outputs.send_message(transfer.to, RaftMessage::TimeoutNow(TimeoutNow { term: self.term }));
        }
    }

    /// Notes that another heartbeat was sent. Returns whether the transfer is given up, because the next leader has not
    /// begun its election in time.
    pub fn gives_up_transfer(&mut self) -> bool {
        let Some(transfer) = &mut self.transfer else { return false };
        transfer.heartbeats_left -= 1;
        if transfer.heartbeats_left > 0 {
            return false;
        }
        self.transfer = None;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leader(flushed: u64, followers: &[(u64, bool)]) -> RaftLeader {
        let follower = |&(acknowledged, is_voter): &(u64, bool)| {
            let mut follower = RaftFollower::new(0);
            follower.acknowledge(acknowledged);
            follower.is_voter = is_voter;
            follower
        };
        let followers = (2..).map(NodeName::server).zip(followers.iter().map(follower)).collect();
        RaftLeader { flushed, followers, ..RaftLeader::new(1, &RaftLog::default(), &[], HEARTBEATS_PER_TIMEOUT) }
    }

    #[test]
    fn a_learner_counts_for_no_majority() {
        assert_eq!(leader(7, &[(5, true), (3, true)]).held_by_majority(), 5);
        assert_eq!(leader(7, &[(5, false), (3, true)]).held_by_majority(), 3);
        assert_eq!(leader(7, &[(5, false), (3, false)]).held_by_majority(), 0);
        assert_eq!(leader(7, &[(5, true), (3, true)]).held_by_followers(), 3);
        assert_eq!(leader(7, &[(5, false), (3, true)]).take_active(), 2);
    }

    #[test]
    fn a_follower_that_was_heard_once_counts_once() {
        let mut leader = leader(7, &[(5, true), (3, true)]);
        assert_eq!([leader.take_active(), leader.take_active()], [3, 1]);
    }
}
