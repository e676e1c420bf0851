//! The terms of a log's entries.
//!
//! The first entry of each term is a no-op, and terms only grow along a log. The positions of the no-ops therefore
//! determine the term of every entry, and how many blocks there are before it.

use serde::{Deserialize, Serialize};

use crate::raft::messages::LogPosition;

/// The terms of a log's entries. Indices begin at 1. Index 0, before all entries, has term 0.
///
/// Invariant: the terms and the indices of `starts` ascend.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryTerms {
    /// The position of each term's no-op.
    starts: Vec<LogPosition>,
}

impl EntryTerms {
    /// Notes that the log now ends with the no-op of a new term.
    ///
    /// # Panics
    /// If the term or the index is not greater than that of the last no-op.
    pub fn push(&mut self, start: LogPosition) {
        let last = self.starts.last();
        assert!(
            last.is_none_or(|last| last.term < start.term && last.index < start.index),
            "{start:?} behind {last:?}"
        );
        self.starts.push(start);
    }

    /// Forgets the terms of the entries after `index`.
    pub fn truncate(&mut self, index: u64) {
        self.starts.truncate(self.started_by(index));
    }

    /// Returns how many terms have begun at or before `index`. This is the number of no-ops up to there.
    fn started_by(&self, index: u64) -> usize {
        self.starts.partition_point(|start| start.index <= index)
    }

    /// Returns how many terms have entries.
    pub fn count(&self) -> u64 {
        self.starts.len() as u64
    }

    /// Returns the term of the entry at `index`, which must not be after the end of the log.
    pub fn at(&self, index: u64) -> u64 {
        match self.started_by(index) {
            0 => 0,
            count => self.starts[count - 1].term,
        }
    }

    /// Returns how many blocks there are at or before `index`.
    pub fn height_at(&self, index: u64) -> u64 {
        index - self.started_by(index) as u64
    }

    /// Returns the index of the block at `height`, or the index that the next block will have.
    pub fn index_of(&self, height: u64) -> u64 {
        let mut no_ops = 0;
        for start in &self.starts {
            // Every entry before this no-op is a block or an earlier no-op.
            let blocks_before = start.index - 1 - no_ops;
            if blocks_before >= height {
                break;
            }
            no_ops += 1;
        }
        height + no_ops
    }

    /// Returns whether the entry at `index` is a no-op.
    pub fn begins_at(&self, index: u64) -> bool {
        self.starts.binary_search_by_key(&index, |start| start.index).is_ok()
    }

    /// Returns the last entry at or before `index` whose term is not later than `term`.
    pub fn last_not_above(&self, index: u64, term: u64) -> LogPosition {
        let later = self.starts.partition_point(|start| start.term <= term);
        let index = match self.starts.get(later) {
            Some(later_start) => index.min(later_start.index - 1),
            None => index,
        };
        LogPosition { index, term: self.at(index) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The log n b b | n | n b of terms 1, 3 and 4, where n is a no-op and b a block.
    fn terms() -> EntryTerms {
        let mut terms = EntryTerms::default();
        for (index, term) in [(1, 1), (4, 3), (5, 4)] {
            terms.push(LogPosition { index, term });
        }
        terms
    }

    #[test]
    fn index_maps_to_term_and_block_height() {
        let terms = terms();
        assert_eq!((0..=6).map(|index| terms.at(index)).collect::<Vec<_>>(), [0, 1, 1, 1, 3, 4, 4]);
        assert_eq!((0..=6).map(|index| terms.height_at(index)).collect::<Vec<_>>(), [0, 0, 1, 2, 2, 2, 3]);
        assert_eq!((1..=3).map(|height| terms.index_of(height)).collect::<Vec<_>>(), [2, 3, 6]);
        assert_eq!((1..=6).filter(|&index| terms.begins_at(index)).collect::<Vec<_>>(), [1, 4, 5]);
    }

    #[test]
    fn truncation_forgets_terms() {
        let mut terms = terms();
        terms.truncate(4);
        assert_eq!((terms.count(), terms.at(4)), (2, 3));
        terms.truncate(0);
        assert_eq!(terms, EntryTerms::default());
    }

    #[test]
    fn a_hint_is_the_last_entry_of_no_later_term() {
        let terms = terms();
        let hint = |index, term| terms.last_not_above(index, term);
        assert_eq!(hint(6, 9), LogPosition { index: 6, term: 4 });
        assert_eq!(hint(6, 3), LogPosition { index: 4, term: 3 });
        assert_eq!(hint(6, 2), LogPosition { index: 3, term: 1 });
        assert_eq!(hint(2, 2), LogPosition { index: 2, term: 1 });
        assert_eq!(hint(6, 0), LogPosition { index: 0, term: 0 });
    }
}
