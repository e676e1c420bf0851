//! The acceptor: what one server has promised and accepted, in memory and on its disk.
//!
//! Deliberately missing: answers to the messages.

use std::borrow::Cow;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::{Block, ChainError};
use splitbrain_core::machine::Outputs;

use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::messages::{Accept, AcceptedExtent, Decide};
use crate::multi_paxos::record::PaxosRecord;
use crate::replicated::{LogCheckpoint, ReplicatedLog, ReplicatedRecord as _, split_at_height};

/// The acceptor of a server.
///
/// Invariants:
/// 1. `accepted` <= `promised`, and neither ever decreases.
/// 2. Messages report only what this step or an earlier one has persisted.
/// 3. Unless decided blocks were copied, the log is a prefix of the log of the leader of `accepted`. Of two such logs
///    one is therefore a prefix of the other.
#[derive(Debug, Default)]
pub struct Acceptor {
    /// The greatest ballot that was promised. Nothing is accepted under a lower one.
    pub promised: Option<Ballot>,
    /// The ballot under which the end of the log was accepted.
    pub accepted: Option<Ballot>,
    /// Whether decided blocks were copied since this server took over the log of the leader of `accepted`.
    has_copied: bool,
    /// The accepted blocks, of which a prefix is decided.
    pub log: ReplicatedLog,
    /// The pieces of a leader's log that have arrived, until the last one completes it.
    staged: Option<StagedLog>,
}

/// An acceptor without its decided blocks.
#[derive(Debug, Serialize, Deserialize)]
pub struct AcceptorCheckpoint<'a> {
    promised: Option<Ballot>,
    accepted: Option<Ballot>,
    has_copied: bool,
    log: LogCheckpoint<'a>,
}

/// An incomplete log of a leader, which is taken over from `base`.
#[derive(Debug)]
struct StagedLog {
    ballot: Ballot,
    base: u64,
    pending: PendingBlocks,
}

/// Blocks of another server's log that have arrived, and wait for the rest of that log.
#[derive(Debug)]
pub struct PendingBlocks {
    /// How many blocks of this server's own log precede them.
    pub skip: u64,
    /// The blocks.
    pub blocks: Vec<Rc<Block>>,
}

impl PendingBlocks {
    /// Begins to collect the blocks after the first `skip`.
    pub fn after(skip: u64) -> Self {
        Self { skip, blocks: Vec::new() }
    }

    /// Returns the number of blocks that the next piece has to follow.
    pub fn next(&self) -> u64 {
        self.skip.saturating_add(self.blocks.len() as u64)
    }
}

/// What an acceptor did with the blocks of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcceptResult {
    /// The blocks were ignored: one before them is missing, or they do not continue the log of this server.
    Ignored,
    /// The blocks were staged. The server has this many blocks now, and the next piece has to follow them.
    Staged(u64),
    /// The blocks were accepted.
    Accepted,
}

impl Acceptor {
    /// Creates an acceptor that has promised and accepted nothing.
    pub fn new(log: ReplicatedLog) -> Self {
        Self { log, ..Self::default() }
    }

    /// Returns how much this server has accepted, in the form in which promises report it.
    pub fn extent(&self) -> AcceptedExtent {
        let Self { accepted, has_copied, log, .. } = self;
        AcceptedExtent { accepted: *accepted, length: log.accepted(), decided: log.decided(), has_copied: *has_copied }
    }

    /// Promises a ballot, unless a greater one was promised. Returns whether the ballot is promised.
    pub fn promise(&mut self, ballot: Ballot, outputs: &mut Outputs) -> bool {
        if self.promised > Some(ballot) {
            return false;
        }
        // The promise for a repeated `prepare` is on the disk already.
        if self.promised < Some(ballot) {
            self.promised = Some(ballot);
            self.staged = None;
            outputs.persist(PaxosRecord::Promise { ballot }.encode());
        }
        true
    }

    /// Accepts blocks of a leader whose ballot this server has promised.
    ///
    /// # Errors
    /// If the blocks are not a chain.
    pub fn accept(&mut self, accept: &Accept, outputs: &mut Outputs) -> Result<AcceptResult, ChainError> {
        let Accept { ballot, skip, ref blocks, base, .. } = *accept;
        if self.accepted != Some(ballot) {
            // Nothing is accepted under this ballot yet: the leader's log has to be taken over first, which begins at a
            // `base`.
            let Some(base) = base else { return Ok(AcceptResult::Ignored) };
            return self.stage(accept, base, outputs);
        }
        let length = self.log.accepted();
        let (known, new) = split_at_height(length, skip, blocks);
        if !self.is_continued_by(skip, known, new) {
            return Ok(AcceptResult::Ignored);
        }
        if !new.is_empty() {
            self.replace_after(ballot, length, new, outputs)?;
        }
        Ok(AcceptResult::Accepted)
    }

    /// Returns whether the log of a leader continues this one. After its first `skip` blocks the leader has `known`,
    /// and then `new`. Its log does not continue this one if this server has copied blocks that a greater ballot
    /// decided, or if a disk has lost blocks that its server had acknowledged.
    ///
    /// Blocks are compared by all their fields: a hash covers neither the request nor where a string ends, so two
    /// different blocks may share one.
    pub fn is_continued_by(&self, skip: u64, known: &[Rc<Block>], new: &[Rc<Block>]) -> bool {
        if skip > self.log.accepted() {
            return false;
        }
        let known_end = skip + known.len() as u64;
        let own_blocks = self.log.chain.read(skip, known_end);
        if !own_blocks.eq(known.iter().cloned()) {
            return false;
        }
        new.first().is_none_or(|first| first.previous == self.log.hash_at(known_end))
    }

    /// Stages a piece of a leader's log that follows the first `base` blocks, and accepts the whole log with the last
    /// piece.
    ///
    /// Until then the log of this server stays as it is. If it held only the first pieces under the new ballot, without
    /// its own undecided blocks, this server would look more up to date than one with a longer log that was chosen, and
    /// the next leader would adopt the short log. Source: Omni-Paxos, section 4, *AcceptSync*.
    fn stage(&mut self, piece: &Accept, base: u64, outputs: &mut Outputs) -> Result<AcceptResult, ChainError> {
        let Accept { ballot, skip, ref blocks, more, .. } = *piece;
        let staged = match self.staged.take() {
            Some(staged) if staged.ballot == ballot && staged.base == base => staged,
            // Pieces of different transfers must not be mixed.
            Some(_) | None => StagedLog { ballot, base, pending: PendingBlocks::after(base) },
        };
        let pending = &mut self.staged.insert(staged).pending;
        let next = pending.next();
        if skip == base {
            // The leader begins again with the first piece.
            *pending = PendingBlocks::after(base);
        } else if skip < next {
            // The piece is a duplicate.
            return Ok(AcceptResult::Staged(next));
        } else if skip > next {
            // The piece before this one is missing.
            return Ok(AcceptResult::Ignored);
        }
        pending.blocks.extend_from_slice(blocks);
        if more {
            return Ok(AcceptResult::Staged(pending.next()));
        }
        let PendingBlocks { skip, blocks } = self.staged.take().expect("it was just inserted").pending;
        // More blocks of this server may have been decided in the meantime. The leader's log contains them, so they
        // stay.
        let decided = self.log.decided().max(skip);
        let (known, new) = split_at_height(decided, skip, &blocks);
        if !self.is_continued_by(skip, known, new) {
            return Ok(AcceptResult::Ignored);
        }
        self.replace_after(ballot, decided, new, outputs)?;
        Ok(AcceptResult::Accepted)
    }

    /// Skips the rest of the staged log up to the blocks that this server has decided, if those reach further. A
    /// transfer that begins again then does not repeat them. Returns the number of blocks that the next piece has to
    /// follow, if that has changed.
    pub fn skip_decided(&mut self) -> Option<u64> {
        // The last decided block is compared with the leader's, whose log may lack what a greater ballot has decided.
        let skip = self.log.decided().saturating_sub(1);
        let staged = self.staged.as_mut()?;
        if staged.pending.next() >= skip {
            return None;
        }
        staged.pending = PendingBlocks::after(skip);
        Some(skip)
    }

    /// [Applies](Self::apply_decided) the staged blocks that their leader has decided.
    ///
    /// # Errors
    /// If the blocks are not a chain.
    pub fn apply_decided_staged(&mut self, decide: Decide, outputs: &mut Outputs) -> Result<(), ChainError> {
        let Some(mut staged) = self.staged.take_if(|staged| staged.ballot == decide.ballot) else { return Ok(()) };
        self.apply_decided(&mut staged.pending, decide.length, outputs)?;
        self.staged = Some(staged);
        Ok(())
    }

    /// Moves the pending blocks up to the height `decided` into the log, because their sender has decided them. So a
    /// long log does not have to fit into memory. Returns how many blocks were moved.
    ///
    /// # Errors
    /// If the blocks are not a chain.
    pub fn apply_decided(
        &mut self,
        pending: &mut PendingBlocks,
        decided: u64,
        outputs: &mut Outputs,
    ) -> Result<usize, ChainError> {
        let (blocks, _) = split_at_height(decided, pending.skip, &pending.blocks);
        if blocks.is_empty() || !self.is_continued_by(pending.skip, &[], blocks) {
            return Ok(0);
        }
        // The blocks before them are in the sender's log too, and so they are decided.
        self.log.decide(pending.skip, |_, _| {});
        if !self.copy_decided(pending.skip, blocks, outputs)? {
            return Ok(0);
        }
        let count = blocks.len();
        pending.blocks.drain(..count);
        pending.skip += count as u64;
        self.log.decide(pending.skip, |_, _| {});
        Ok(count)
    }

    /// Replaces all blocks after the first `skip`, accepts the new ones under `ballot`, and persists them.
    ///
    /// # Errors
    /// If the blocks are not a chain.
    pub fn replace_after(
        &mut self,
        ballot: Ballot,
        skip: u64,
        blocks: &[Rc<Block>],
        outputs: &mut Outputs,
    ) -> Result<(), ChainError> {
        self.log.replace_after(skip, blocks)?;
        self.persist(Some(ballot), skip, blocks, outputs);
        self.note_ballot(Some(ballot));
        Ok(())
    }

    /// Notes that the log was changed under a ballot, or, without a ballot, by copying decided blocks.
    fn note_ballot(&mut self, ballot: Option<Ballot>) {
        if ballot.is_none() {
            self.has_copied = true;
        } else if ballot != self.accepted {
            self.accepted = ballot;
            self.has_copied = false;
        }
    }

    /// Persists that `blocks` follow the first `skip` blocks.
    pub fn persist(&self, ballot: Option<Ballot>, skip: u64, blocks: &[Rc<Block>], outputs: &mut Outputs) {
        let decided = self.log.decided();
        outputs.persist(PaxosRecord::Accept { ballot, skip, decided, blocks: Cow::Borrowed(blocks) }.encode());
    }

    /// Copies blocks that others have decided, after the first `skip`. Decided blocks are final, whatever ballot they
    /// were accepted under, and other blocks that this server had accepted in their place were never chosen. Returns
    /// whether the blocks continue the decided prefix of this server. They do not if a disk has lost blocks that its
    /// server had acknowledged.
    ///
    /// # Errors
    /// If the blocks are not a chain.
    pub fn copy_decided(&mut self, skip: u64, blocks: &[Rc<Block>], outputs: &mut Outputs) -> Result<bool, ChainError> {
        let start = self.log.decided();
        let (known, new) = split_at_height(start, skip, blocks);
        if skip > start || !self.is_continued_by(skip, known, new) {
            return Ok(false);
        }
        // Blocks that this server has accepted already need no record.
        let same = new.iter().zip(self.log.blocks_after(start)).take_while(|(one, other)| one == other).count();
        if same < new.len() {
            let common_length = start + same as u64;
            let missing = &new[same..];
            self.log.replace_after(common_length, missing)?;
            self.persist(None, common_length, missing, outputs);
            self.note_ballot(None);
        }
        Ok(true)
    }

    /// Returns all that a restart needs.
    pub fn checkpoint(&self) -> AcceptorCheckpoint<'_> {
        let Self { promised, accepted, has_copied, .. } = *self;
        AcceptorCheckpoint { promised, accepted, has_copied, log: self.log.checkpoint() }
    }

    /// Restores a checkpoint in a new acceptor.
    ///
    /// # Errors
    /// If its blocks are not a chain.
    pub fn restore(&mut self, checkpoint: AcceptorCheckpoint<'_>) -> Result<(), String> {
        let AcceptorCheckpoint { promised, accepted, has_copied, log } = checkpoint;
        self.promised = promised;
        self.accepted = accepted;
        self.has_copied = has_copied;
        self.log.restore(log)
    }

    /// Applies a record of an earlier incarnation.
    ///
    /// # Errors
    /// If the record does not continue those before it.
    pub fn recover(
        &mut self,
        ballot: Option<Ballot>,
        skip: u64,
        decided: u64,
        blocks: &[Rc<Block>],
    ) -> Result<(), String> {
        if skip < self.log.decided() || skip > self.log.accepted() {
            return Err(format!(
                "cannot continue the log after block {skip}: it has {} blocks, of which {} are decided",
                self.log.accepted(),
                self.log.decided()
            ));
        }
        self.log.replace_after(skip, blocks).map_err(|error| error.to_string())?;
        self.note_ballot(ballot);
        self.log.decide(decided.min(self.log.accepted()), |_, _| {});
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;
    use splitbrain_core::ledger::{Proof, RequestId};
    use splitbrain_core::store::Operation;

    use super::*;

    /// Returns a chain of puts of these values.
    fn chain(values: &[&str]) -> Vec<Rc<Block>> {
        let mut log = ReplicatedLog::new(Proof::Hashes);
        for (sequence, value) in (1..).zip(values) {
            let request = RequestId { client: NodeName::client(1), session: 0, sequence };
            log.propose(request, || Operation::Put { key: "a".into(), value: (*value).into() });
        }
        log.blocks_after(0).to_vec()
    }

    /// A leader that does not know of a greater ballot continues to send blocks.
    #[test]
    fn stale_leader_cannot_extend_blocks_copied_from_greater_ballot() {
        let mut outputs = Outputs::default();
        let mut acceptor = Acceptor::new(ReplicatedLog::new(Proof::Hashes));
        let ballot = Ballot { number: 1, server: NodeName::server(5) };
        assert!(acceptor.promise(ballot, &mut outputs));
        let older = chain(&["old", "old", "new"]);
        let piece = |skip: usize, end: usize, base| Accept {
            ballot,
            skip: skip as u64,
            blocks: older[skip..end].to_vec(),
            base,
            more: false,
        };
        assert_eq!(acceptor.accept(&piece(0, 1, Some(0)), &mut outputs), Ok(AcceptResult::Accepted));
        let decided = chain(&["decided", "decided"]);
        assert_eq!(acceptor.copy_decided(0, &decided, &mut outputs), Ok(true));
        for (skip, end) in [(2, 3), (1, 3), (1, 2), (0, 1)] {
            assert_eq!(
                acceptor.accept(&piece(skip, end, None), &mut outputs),
                Ok(AcceptResult::Ignored),
                "{skip} to {end}"
            );
        }
        assert_eq!(acceptor.log.blocks_after(0), decided);
    }

    /// A server may promise an old ballot late, after a majority has promised a greater one and decided under it.
    #[test]
    fn acceptor_may_promise_leader_that_lacks_copied_blocks() {
        let mut outputs = Outputs::default();
        let mut acceptor = Acceptor::new(ReplicatedLog::new(Proof::Hashes));
        let ballot = Ballot { number: 1, server: NodeName::server(5) };
        let decided = chain(&["decided", "decided"]);
        assert_eq!(acceptor.copy_decided(0, &decided, &mut outputs), Ok(true));
        acceptor.log.decide(2, |_, _| {});
        assert!(acceptor.promise(ballot, &mut outputs));
        let blocks = chain(&["old", "old", "new"]).split_off(2);
        let accept = Accept { ballot, skip: 2, blocks, base: Some(2), more: false };
        assert_eq!(acceptor.accept(&accept, &mut outputs), Ok(AcceptResult::Ignored));
        assert_eq!(acceptor.log.blocks_after(0), decided);
    }

    /// The leader had an empty log when it took over, and now proposes blocks for heights at which others are decided.
    #[test]
    fn log_sync_ending_before_copied_blocks_does_not_vouch_for_the_rest() {
        let mut outputs = Outputs::default();
        let mut acceptor = Acceptor::new(ReplicatedLog::new(Proof::Hashes));
        let ballot = Ballot { number: 1, server: NodeName::server(5) };
        assert!(acceptor.promise(ballot, &mut outputs));
        let decided = chain(&["decided"]);
        assert_eq!(acceptor.copy_decided(0, &decided, &mut outputs), Ok(true));
        acceptor.log.decide(1, |_, _| {});
        let accept =
            |blocks: &[Rc<Block>], base| Accept { ballot, skip: 0, blocks: blocks.to_vec(), base, more: false };
        assert_eq!(acceptor.accept(&accept(&[], Some(0)), &mut outputs), Ok(AcceptResult::Accepted));
        let older = chain(&["old", "old"]);
        assert_eq!(acceptor.accept(&accept(&older, None), &mut outputs), Ok(AcceptResult::Ignored));
        assert_eq!(acceptor.log.blocks_after(0), decided);
    }
}
