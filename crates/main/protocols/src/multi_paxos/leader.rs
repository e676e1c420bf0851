//! The leader of a ballot: it replicates its log to all servers that have promised, and decides the blocks that a
//! majority has accepted.
//!
//! Deliberately missing: how the server collects promises, and how it handles client requests.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{Outputs, Payload};
use splitbrain_core::wire::control::Revision;

use crate::multi_paxos::acceptor::Acceptor;
use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::messages::{
    Accept, Accepted, AcceptedExtent, Confirm, Decide, PaxosHeartbeatOk, PaxosMessage, Prepare, bytes_of,
};
use crate::replicated::{
    Members, Progress, ReadConfirmations, ReplicatedLog, TRACKED_PIECE_BYTES, reached_by_majority, respond,
};

/// The state of a server that leads.
#[derive(Debug)]
pub struct PaxosLeader {
    /// The ballot with which the server leads.
    pub ballot: Ballot,
    /// The extent of the log that the server has adopted.
    pub adopted: AcceptedExtent,
    /// The number of blocks that were persisted and sent to followers. The next flush does this for the rest of the
    /// log.
    flushed: u64,
    /// The servers that have promised the ballot.
    followers: BTreeMap<NodeName, PaxosFollower>,
    /// Reads that wait until a majority has confirmed the ballot.
    pub confirmations: ReadConfirmations,
    revision: Revision,
}

/// A server that has promised the leader's ballot.
#[derive(Clone, Copy, Debug)]
struct PaxosFollower {
    /// The height from which the follower takes over the leader's log; none once it has done so.
    base: Option<u64>,
    /// The number of blocks that the follower was sent, and has: accepted ones, or only staged ones as long as there is
    /// a `base`.
    progress: Progress,
    /// Whether a long piece with decided blocks was sent in this round, and is not acknowledged. If it waits on a slow
    /// link, a `decide` has to follow it, or the follower would pull the same blocks once more.
    is_decide_due: bool,
}

impl PaxosFollower {
    /// Returns how many blocks the follower has accepted under the leader's ballot. Staged blocks do not count.
    fn accepted(&self) -> u64 {
        if self.base.is_none() { self.progress.acknowledged } else { 0 }
    }

    /// Returns whether the follower is behind and has acknowledged nothing since the last round.
    fn is_stalled(&self) -> bool {
        let is_behind = self.base.is_some() || !self.progress.is_up_to_date();
        is_behind && self.progress.is_stalled()
    }
}

impl PaxosLeader {
    /// Creates a leader that has adopted a log, and has no followers yet.
    pub fn new(ballot: Ballot, adopted: AcceptedExtent, revision: Revision) -> Self {
        Self {
            ballot,
            adopted,
            flushed: adopted.length,
            followers: BTreeMap::new(),
            confirmations: ReadConfirmations::default(),
            revision,
        }
    }

    /// Returns whether a server has accepted more blocks under this ballot than its leader has ever sent. Only an
    /// earlier incarnation can have sent those, and its disk has lost them.
    pub fn has_lost_own_blocks(&self, ballot: Option<Ballot>, length: u64) -> bool {
        ballot == Some(self.ballot) && length > self.flushed
    }

    /// Adds a server that has promised, and sends it the first piece of the leader's log.
    pub fn add_follower(&mut self, name: NodeName, extent: AcceptedExtent, log: &ReplicatedLog, outputs: &mut Outputs) {
        // A repeated promise must not restart the transfer of the log.
        if self.followers.contains_key(&name) {
            return;
        }
        let base = self.base_for(extent);
        let follower = PaxosFollower { base: Some(base), progress: Progress::new(base, base), is_decide_due: false };
        self.followers.insert(name, follower);
        self.send_piece(name, log, outputs);
    }

    /// Returns the height from which a server that has accepted this much takes over the leader's log.
    fn base_for(&self, extent: AcceptedExtent) -> u64 {
        let is_prefix = extent.is_part_of_one_log_with(&self.adopted) && extent.length <= self.adopted.length;
        // Of the log of another leader only the decided prefix is certain to be in this one.
        if extent.accepted == Some(self.ballot) || is_prefix { extent.length } else { extent.decided }
    }

    /// Handles the pull of a follower that takes over the leader's log. It has the first `length` blocks, and gets the
    /// next piece.
    pub fn handle_pull(&mut self, from: NodeName, length: u64, log: &ReplicatedLog, outputs: &mut Outputs) {
        let Some(PaxosFollower { base, progress, .. }) = self.followers.get_mut(&from) else { return };
        if base.is_some() && length <= self.flushed {
            progress.restart_at(length);
            self.send_piece(from, log, outputs);
        }
    }

    /// Sends a follower the next piece of the flushed log.
    fn send_piece(&mut self, to: NodeName, log: &ReplicatedLog, outputs: &mut Outputs) {
        let Some(follower) = self.followers.get_mut(&to) else { return };
        let skip = follower.progress.sent;
        let (blocks, more) = log.piece(skip, self.flushed);
        let bytes = bytes_of(&blocks);
        follower.progress.send(blocks.len(), bytes);
        let has_decided_blocks = skip < log.decided();
        follower.is_decide_due = bytes > TRACKED_PIECE_BYTES && has_decided_blocks && self.revision > Revision::First;
        // Only a follower that takes over the log has to wait for the last piece before it accepts.
        let base = follower.base;
        let accept = Accept { ballot: self.ballot, skip, blocks, base, more: more && base.is_some() };
        outputs.send_early(to, Payload::peer(PaxosMessage::Accept(Rc::new(accept))));
        // The follower keeps blocks in memory until it knows that they are decided.
        if self.revision > Revision::Second && has_decided_blocks {
            outputs.send_message(to, PaxosMessage::Decide(Decide { ballot: self.ballot, length: log.decided() }));
        }
    }

    /// Persists the blocks that were proposed since the last flush, and sends them to the followers that were sent
    /// everything before them.
    pub fn replicate(&mut self, acceptor: &Acceptor, outputs: &mut Outputs) {
        let ballot = self.ballot;
        let log = &acceptor.log;
        let mut skip = self.flushed;
        let new = log.blocks_after(skip);
        if new.is_empty() {
            return;
        }
        acceptor.persist(Some(ballot), skip, new, outputs);
        self.flushed = log.accepted();
        while skip < self.flushed {
            let (blocks, _) = log.piece(skip, self.flushed);
            let count = blocks.len();
            let bytes = bytes_of(&blocks);
            let accept = Accept { ballot, skip, blocks, base: None, more: false };
            let payload = Payload::peer(PaxosMessage::Accept(Rc::new(accept)));
            for (&name, follower) in &mut self.followers {
                // The other followers get these blocks after they have acknowledged earlier ones.
                if follower.progress.sent == skip {
                    outputs.send_early(name, payload.clone());
                    follower.progress.send(count, bytes);
                }
            }
            skip += count as u64;
        }
    }

    /// Handles the acknowledgement of a follower. A follower that is behind gets the next piece only now, so that at
    /// most one piece for each follower is in memory, however long the log is.
    pub fn handle_accepted(&mut self, from: NodeName, accepted: Accepted, log: &ReplicatedLog, outputs: &mut Outputs) {
        if accepted.ballot != self.ballot {
            return;
        }
        let Some(follower) = self.followers.get_mut(&from) else { return };
        follower.progress.acknowledged = follower.accepted().max(accepted.length);
        // A follower acknowledges only after it has taken over the leader's log.
        follower.base = None;
        follower.is_decide_due = false;
        if self.revision > Revision::First {
            // The follower has more than it seems to have been sent if the leader began again while a piece was in
            // transit.
            follower.progress.sent = follower.progress.sent.max(accepted.length);
        }
        if follower.progress.sent < self.flushed && follower.progress.is_up_to_date() {
            self.send_piece(from, log, outputs);
        }
    }

    /// Decides the blocks that a majority of `servers` has accepted, answers their clients, and informs the followers.
    pub fn decide(&mut self, servers: usize, log: &mut ReplicatedLog, outputs: &mut Outputs) {
        let length = self.accepted_by_majority(servers);
        if length <= log.decided() {
            return;
        }
        log.decide(length, |request, result| respond(request, result, outputs));
        let payload = Payload::peer(PaxosMessage::Decide(Decide { ballot: self.ballot, length }));
        for &follower in self.followers.keys() {
            outputs.send(follower, payload.clone());
        }
    }

    /// Returns how many blocks a majority of `servers` has accepted. The leader counts itself with all flushed blocks,
    /// although its own disk may not have synced yet: every message that reports a decision leaves after that sync, so
    /// nobody relies on the decision too early.
    fn accepted_by_majority(&self, servers: usize) -> u64 {
        let followers = self.followers.values().map(PaxosFollower::accepted);
        reached_by_majority(followers.chain([self.flushed]), servers)
    }

    /// Ends a round of heartbeats, and repeats the messages that seem to be lost. `heard` are the answers of this
    /// round.
    pub fn end_round(
        &mut self,
        members: &Members,
        heard: &BTreeMap<NodeName, PaxosHeartbeatOk>,
        log: &ReplicatedLog,
        outputs: &mut Outputs,
    ) {
        let decide = Decide { ballot: self.ballot, length: log.decided() };
        let mut stalled = Vec::new();
        for &other in &members.others {
            let Some(follower) = self.followers.get_mut(&other) else {
                // This server has not promised yet. The `prepare` or the promise may be lost.
                outputs.send_message(other, PaxosMessage::Prepare(Prepare { ballot: self.ballot }));
                continue;
            };
            let is_heard = heard.contains_key(&other);
            let is_decide_due = std::mem::take(&mut follower.is_decide_due);
            let has_missed_decide = heard.get(&other).is_some_and(|answer| answer.decided < decide.length);
            // Links keep their order, so a follower that answers heartbeats is not waiting for a long piece.
            let is_link_clear = is_heard || !follower.progress.may_be_in_transit();
            if follower.is_stalled() && is_link_clear {
                // A restarted follower has lost its staged blocks, so a log that is taken over is sent from its base
                // again.
                let start = follower.base.unwrap_or(follower.progress.acknowledged);
                follower.progress.restart_at(start);
                stalled.push(other);
            } else if is_decide_due || has_missed_decide {
                outputs.send_message(other, PaxosMessage::Decide(decide));
            }
            // `PaxosFollower::is_stalled` checks whether the follower is behind, so every round counts here.
            follower.progress.end_round(true, is_heard);
        }
        for name in stalled {
            self.send_piece(name, log, outputs);
        }
        self.ask_for_confirmation(members, outputs);
    }

    /// Asks all others whether this server still leads, if any read waits for that.
    pub fn ask_for_confirmation(&self, members: &Members, outputs: &mut Outputs) {
        if self.confirmations.is_waiting() {
            let question = Confirm { ballot: self.ballot, sequence: self.confirmations.sequence() };
            members.broadcast(PaxosMessage::Confirm(question), outputs);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn staged_blocks_do_not_count_as_accepted() {
        let nothing = AcceptedExtent { accepted: None, length: 7, decided: 0, has_copied: false };
        let mut leader = PaxosLeader::new(Ballot::first(NodeName::server(1)), nothing, Revision::Latest);
        let follower = PaxosFollower { base: Some(5), progress: Progress::new(5, 5), is_decide_due: false };
        leader.followers.insert(NodeName::server(2), follower);
        assert_eq!(leader.accepted_by_majority(3), 0);
        leader.followers.get_mut(&NodeName::server(2)).unwrap().base = None;
        assert_eq!(leader.accepted_by_majority(3), 5);
    }
}
