//! The log of a Raft server: entries with terms, which are no-ops or the blocks of a chain.

use std::borrow::Cow;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::limits;
use splitbrain_core::ledger::{Block, ChainError, RequestId};
use splitbrain_core::machine::Outputs;

use crate::raft::entry_terms::EntryTerms;
use crate::raft::messages::{LogPosition, RaftEntry};
use crate::raft::record::RaftRecord;
use crate::replicated::{LogCheckpoint, OperationResult, ReplicatedLog, ReplicatedRecord as _};

/// A server's log. The indices of entries begin at 1.
///
/// Invariants:
/// 1. commit <= last, and exactly the blocks up to the commit index are decided.
/// 2. A committed entry never changes.
/// 3. Terms ascend. The first entry of each term is a no-op, and no other entry is one.
#[derive(Debug, Default)]
pub struct RaftLog {
    /// The blocks among the entries. A leader appends to them directly.
    pub blocks: ReplicatedLog,
    terms: EntryTerms,
    commit: u64,
}

/// A log without its committed blocks.
#[derive(Debug, Serialize, Deserialize)]
pub struct RaftLogCheckpoint<'a> {
    blocks: LogCheckpoint<'a>,
    terms: Cow<'a, EntryTerms>,
    commit: u64,
}

/// Why entries are refused. No correct leader sends such entries.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidEntries {
    /// The blocks are not a chain.
    #[error(transparent)]
    Chain(#[from] ChainError),
    /// A block is of a term that has not begun with a no-op.
    #[error("entry {index} is a block of term {term}, but that term did not start with a no-op")]
    TermNotBegun {
        /// The index of the entry.
        index: u64,
        /// The term of the entry.
        term: u64,
    },
    /// A no-op is of a term that is not later than the one before it.
    #[error("entry {index} starts term {term}, but follows entries of term {last}")]
    TermGoesBack {
        /// The index of the entry.
        index: u64,
        /// The term of the entry.
        term: u64,
        /// The term of the entry before it.
        last: u64,
    },
}

impl RaftLog {
    /// Creates a log without entries.
    pub fn new(blocks: ReplicatedLog) -> Self {
        Self { blocks, ..Self::default() }
    }

    /// Returns the number of entries.
    pub fn length(&self) -> u64 {
        self.blocks.accepted() + self.terms.count()
    }

    /// Returns the commit index, which is the number of entries that are known to be committed.
    pub fn commit(&self) -> u64 {
        self.commit
    }

    /// Returns the position of the last entry.
    pub fn last(&self) -> LogPosition {
        self.position(self.length())
    }

    /// Returns the position of the entry at `index`, which the log must have. Index 0 is the start of the log.
    pub fn position(&self, index: u64) -> LogPosition {
        LogPosition { index, term: self.terms.at(index) }
    }

    /// Returns the term of the block at a height.
    pub fn term_of_block(&self, height: u64) -> u64 {
        self.terms.at(self.terms.index_of(height))
    }

    /// Returns whether the log has the entry at a position.
    pub fn holds(&self, position: LogPosition) -> bool {
        position.index <= self.length() && self.terms.at(position.index) == position.term
    }

    /// Returns the last entry at or before `position` that may also be in a log with an entry at `position`.
    pub fn last_in_common_with(&self, position: LogPosition) -> LogPosition {
        self.terms.last_not_above(position.index.min(self.length()), position.term)
    }

    /// Begins a term with its no-op.
    pub fn begin_term(&mut self, term: u64) {
        self.terms.push(LogPosition { index: self.length() + 1, term });
    }

    /// Returns the entries after the first `skip`, up to the index `end`, as many as fit into one message, and whether
    /// there are more.
    pub fn piece(&self, skip: u64, end: u64) -> (Vec<RaftEntry>, bool) {
        limits::piece(self.entries(skip, end), RaftEntry::encoded_bytes)
    }

    /// Returns the entries after the first `skip`, up to the index `end`.
    pub fn entries(&self, skip: u64, end: u64) -> impl Iterator<Item = RaftEntry> + '_ {
        // The blocks are stored without the no-ops, which are inserted here.
        let mut blocks = self.blocks.chain.read(self.terms.height_at(skip), self.blocks.accepted());
        let mut term = self.terms.at(skip);
        (skip + 1..=end.min(self.length())).map(move |index| {
            if self.terms.begins_at(index) {
                term = self.terms.at(index);
                RaftEntry { term, block: None }
            } else {
                RaftEntry { term, block: blocks.next() }
            }
        })
    }

    /// Leaves out entries that this log already has. `entries` follow the first `skip` entries of another log. Returns
    /// the index after which the remaining entries belong, and those entries.
    pub fn skip_known<'e>(&self, skip: u64, entries: &'e [RaftEntry]) -> (u64, &'e [RaftEntry]) {
        // Entries with the same index and term are equal (Log Matching, section 5.3).
        let is_known = |&(index, entry): &(u64, &RaftEntry)| self.holds(LogPosition { index, term: entry.term });
        let count = (skip + 1..).zip(entries).take_while(is_known).count();
        (skip + count as u64, &entries[count..])
    }

    /// Returns whether the first block among `entries`, which follow the first `skip`, points to the last block before
    /// them.
    pub fn is_linked(&self, skip: u64, entries: &[RaftEntry]) -> bool {
        let Some(first) = entries.iter().find_map(|entry| entry.block.as_ref()) else { return true };
        let height = self.terms.height_at(skip);
        first.previous == self.blocks.hash_at(height)
    }

    /// Replaces all entries after the first `skip`.
    ///
    /// # Errors
    /// If the terms or the blocks of the entries are invalid, so that no leader can have them. The log is unchanged
    /// then.
    ///
    /// # Panics
    /// If committed entries would be replaced.
    pub fn replace_after(&mut self, skip: u64, entries: &[RaftEntry]) -> Result<(), InvalidEntries> {
        assert!(skip >= self.commit, "the committed prefix of {} entries would be cut off at {skip}", self.commit);
        self.check_terms(skip, entries)?;
        let blocks: Vec<&Rc<Block>> = entries.iter().filter_map(|entry| entry.block.as_ref()).collect();
        self.blocks.replace_after(self.terms.height_at(skip), blocks)?;
        // Nothing can fail from here on, so the terms always belong to the blocks.
        self.terms.truncate(skip);
        for (index, entry) in (skip + 1..).zip(entries) {
            if entry.block.is_none() {
                self.terms.push(LogPosition { index, term: entry.term });
            }
        }
        Ok(())
    }

    /// Persists that these entries follow the first `skip`.
    pub fn persist(&self, skip: u64, entries: &[RaftEntry], outputs: &mut Outputs) {
        let entries = Cow::Borrowed(entries);
        outputs.persist(RaftRecord::Append { skip, commit: self.commit, entries }.encode());
    }

    /// Checks that each term among these entries begins with its no-op, and is later than the one before.
    fn check_terms(&self, skip: u64, entries: &[RaftEntry]) -> Result<(), InvalidEntries> {
        let mut last = self.terms.at(skip);
        for (index, &RaftEntry { term, ref block }) in (skip + 1..).zip(entries) {
            // A no-op begins a later term, and a block continues the term before it.
            match block {
                None if term <= last => return Err(InvalidEntries::TermGoesBack { index, term, last }),
                Some(_) if term != last => return Err(InvalidEntries::TermNotBegun { index, term }),
                None | Some(_) => last = term,
            }
        }
        Ok(())
    }

    /// Checks the first invariant. The others are checked where the log changes.
    ///
    /// # Panics
    /// If the invariant does not hold.
    pub fn assert_invariants(&self) {
        assert!(self.commit <= self.length(), "{} entries are committed of {}", self.commit, self.length());
        assert_eq!(self.blocks.decided(), self.terms.height_at(self.commit), "what is committed is decided");
    }

    /// Commits the entries up to `index`, and passes each newly decided request to `on_decided`, with its result.
    ///
    /// # Panics
    /// If the log has fewer entries.
    pub fn commit_to(&mut self, index: u64, on_decided: impl FnMut(RequestId, &OperationResult)) {
        assert!(index <= self.length(), "{index} entries are committed of {}", self.length());
        // A late message may name fewer entries than are committed.
        if index > self.commit {
            self.blocks.decide(self.terms.height_at(index), on_decided);
            self.commit = index;
        }
    }

    /// Returns all that a restart needs.
    pub fn checkpoint(&self) -> RaftLogCheckpoint<'_> {
        RaftLogCheckpoint { blocks: self.blocks.checkpoint(), terms: Cow::Borrowed(&self.terms), commit: self.commit }
    }

    /// Restores a checkpoint in an empty log.
    ///
    /// # Errors
    /// If its blocks are not a chain.
    pub fn restore(&mut self, checkpoint: RaftLogCheckpoint<'_>) -> Result<(), String> {
        self.terms = checkpoint.terms.into_owned();
        self.commit = checkpoint.commit;
        self.blocks.restore(checkpoint.blocks)
    }

    /// Applies a record of an earlier incarnation: `entries` follow the first `skip`, and the first `commit` entries
    /// are committed.
    ///
    /// # Errors
    /// If the record does not continue those before it.
    pub fn recover(&mut self, skip: u64, commit: u64, entries: &[RaftEntry]) -> Result<(), String> {
        if skip < self.commit || skip > self.length() {
            return Err(format!(
                "cannot continue the log after entry {skip}: it has {} entries, of which {} are committed",
                self.length(),
                self.commit
            ));
        }
        self.replace_after(skip, entries).map_err(|error| error.to_string())?;
        self.commit_to(commit.min(self.length()), |_, _| {});
        Ok(())
    }
}
