//! The log of a server that does not lead: it accepts the entries of a leader, and pulls committed entries from others.
//!
//! Source: section 5.3.

use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::machine::{Outputs, Violation};

use crate::raft::messages::{
    Append, AppendOk, AppendRefused, Commit, Entries, LogPosition, RaftEntry, RaftHeartbeat, RaftHeartbeatOk,
    RaftMessage, RaftPull,
};
use crate::raft::role::RaftRole;
use crate::raft::server::{RaftServer, is_within};

impl RaftServer {
    /// Appends a leader's entries and acknowledges them, or refuses them (figure 2, AppendEntries).
    pub(super) fn handle_append(
        &mut self,
        now: Time,
        from: NodeName,
        append: &Append,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        let Append { term, previous, ref entries, commit } = *append;
        if term != self.term {
            // The refusal tells a deposed leader the current term.
            self.refuse_append(from, previous, outputs);
            return Ok(());
        }
        if !self.follow(now, from, outputs) {
            return Ok(());
        }
        if !self.log.holds(previous) {
            // The log has a gap or a conflict. The leader retries from an earlier entry.
            self.refuse_append(from, previous, outputs);
            return Ok(());
        }
        if self.append_after(previous.index, from, entries, outputs)? {
            self.acknowledge(from, previous.index + entries.len() as u64, commit);
        }
        Ok(())
    }

    /// Tells a leader that this server lacks an entry, or that the leader's term is over.
    fn refuse_append(&self, to: NodeName, entry: LogPosition, outputs: &mut Outputs) {
        let hint = self.log.last_in_common_with(entry);
        let refusal = AppendRefused { term: self.term, index: entry.index, hint, is_voter: !self.is_learner };
        outputs.send_message(to, RaftMessage::AppendRefused(refusal));
    }

    /// Notes that the log up to `index` equals the leader's. The next flush sends the acknowledgement.
    fn acknowledge(&mut self, leader: NodeName, index: u64, commit: u64) {
        // Entries after `index` may be another leader's (figure 2, AppendEntries 5).
        self.log.commit_to(commit.min(index), |_, _| {});
        let mut answer = AppendOk { term: self.term, index, is_voter: !self.is_learner };
        // Acknowledgements to one leader are merged until the next flush. The greatest index counts.
        if let Some((to, pending)) = self.acknowledgement
            && to == leader
            && pending.term == self.term
        {
            answer.index = index.max(pending.index);
        }
        self.acknowledgement = Some((leader, answer));
    }

    /// Takes entries that follow the first `skip` in the log of `from`. Returns whether they continue this log.
    ///
    /// Entries that contradict committed ones are refused, and do not end the server. They can only result from a disk
    /// that lost data after a sync, and this server is the one that still has the right entries.
    ///
    /// # Errors
    /// If no leader can have such entries.
    fn append_after(
        &mut self,
        skip: u64,
        from: NodeName,
        entries: &[RaftEntry],
        outputs: &mut Outputs,
    ) -> Result<bool, Violation> {
        // Entries that are here already must not be replaced: later ones may be committed (figure 2, AppendEntries 3).
        let (skip, new) = self.log.skip_known(skip, entries);
        if new.is_empty() {
            return Ok(true);
        }
        if skip < self.log.commit() || !self.log.is_linked(skip, new) {
            return Ok(false);
        }
        self.log
            .replace_after(skip, new)
            .map_err(|error| Violation(format!("the entries from {from} do not form a valid log: {error}")))?;
        self.log.persist(skip, new, outputs);
        Ok(true)
    }

    pub(super) fn handle_heartbeat(
        &mut self,
        now: Time,
        from: NodeName,
        heartbeat: RaftHeartbeat,
        outputs: &mut Outputs,
    ) {
        let RaftHeartbeat { term, commit, matched, sequence } = heartbeat;
        if term == self.term {
            if !self.follow(now, from, outputs) {
                return;
            }
            self.commit_if_held(commit);
            self.check_held(from, matched, outputs);
            // Forwarded requests may be lost, so they are repeated once in every election timeout.
            if !is_within(self.election_timeout, self.forwarded_at, now) {
                self.forward_again(now, outputs);
            }
        }
        // A deposed leader gets an answer too, from which it learns the current term.
        let answer = RaftHeartbeatOk { term: self.term, sequence, is_voter: !self.is_learner };
        outputs.send_message(from, RaftMessage::HeartbeatOk(answer));
    }

    pub(super) fn handle_commit(&mut self, from: NodeName, commit: Commit, outputs: &mut Outputs) {
        // There is no need to call `follow`: the append before this message has shown that the leader is alive. The
        // next heartbeat makes up for a lost `commit`.
        if commit.term == self.term && self.leader == Some(from) {
            self.commit_if_held(commit.last);
            self.check_held(from, commit.last, outputs);
        }
    }

    /// Commits the log up to a committed entry, if this server has that entry.
    fn commit_if_held(&mut self, last: LogPosition) {
        if self.log.holds(last) {
            self.log.commit_to(last.index, |_, _| {});
        }
    }

    /// Checks that this server has an entry that the leader believes it to have. If the disk was lost since, another
    /// leader's entry may be in its place, so the leader has to know.
    fn check_held(&mut self, leader: NodeName, matched: LogPosition, outputs: &mut Outputs) {
        if !self.log.holds(matched) {
            self.refuse_append(leader, matched, outputs);
        }
    }

    /// Follows the leader of this term. Returns whether the server does so. It does not if it has heard another leader
    /// of the term: there are two if a disk has lost a vote.
    fn follow(&mut self, now: Time, leader: NodeName, outputs: &mut Outputs) -> bool {
        if matches!(self.role, RaftRole::Leader(_)) || self.leader.is_some_and(|known| known != leader) {
            return false;
        }
        let is_new = self.leader.is_none();
        self.vote_delay = Span(0);
        self.leader_heard_at = now;
        self.become_follower(self.term, Some(leader), outputs);
        self.restart_election_timer(outputs);
        if is_new {
            self.forward_again(now, outputs);
        }
        true
    }

    fn forward_again(&mut self, now: Time, outputs: &mut Outputs) {
        self.forwarded_at = now;
        self.requests.forward_again(&self.log.blocks, self.role.leadership(self.leader), outputs);
    }

    /// Asks another server for committed entries that this one lacks, if there is no leader to send them.
    pub(super) fn pull_if_behind(&self, from: NodeName, commit: u64, outputs: &mut Outputs) {
        if self.leader.is_none() && commit > self.log.commit() {
            outputs.send_message(from, RaftMessage::Pull(RaftPull { index: self.log.commit() }));
        }
    }

    /// Sends the next piece of the committed entries that another server lacks.
    pub(super) fn handle_pull(&self, from: NodeName, pull: RaftPull, outputs: &mut Outputs) {
        if pull.index >= self.log.commit() {
            return;
        }
        let (entries, more) = self.log.piece(pull.index, self.log.commit());
        let entries = Entries { term: self.term, previous: self.log.position(pull.index), entries, more };
        outputs.send_message(from, RaftMessage::Entries(Rc::new(entries)));
    }

    /// Takes a piece of the entries that another server has committed. They are valid even if the term of that server
    /// is over.
    pub(super) fn handle_entries(
        &mut self,
        from: NodeName,
        piece: &Entries,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        let Entries { previous, ref entries, more, .. } = *piece;
        let end = previous.index.saturating_add(entries.len() as u64);
        let extends_committed = previous.index <= self.log.commit() && self.log.commit() < end;
        if !extends_committed || !self.log.holds(previous) {
            return Ok(());
        }
        // A leader has all committed entries, and commits others by counting acknowledgements.
        if matches!(self.role, RaftRole::Leader(_)) {
            return Ok(());
        }
        if self.append_after(previous.index, from, entries, outputs)? {
            self.log.commit_to(end, |_, _| {});
            if more {
                outputs.send_message(from, RaftMessage::Pull(RaftPull { index: end }));
            }
        }
        Ok(())
    }
}
