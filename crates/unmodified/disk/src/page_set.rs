//! A set of the pages of a file, whose size depends on its runs and not on their lengths.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::pages::PAGE_BYTES;

/// The bytes of any file.
pub const WHOLE_FILE: Range<u64> = 0..1 << 63;

/// The ends of the runs by their starts, in bytes. Runs do not touch. A range stands for all pages that it overlaps.
#[derive(Default, Serialize, Deserialize)]
pub struct PageSet(BTreeMap<u64, u64>);

/// Extends a range to whole pages.
pub fn pages_around(range: &Range<u64>) -> Range<u64> {
    if range.is_empty() {
        return 0..0;
    }
    range.start - range.start % PAGE_BYTES..range.end.min(WHOLE_FILE.end).next_multiple_of(PAGE_BYTES)
}

/// Shortens a range to whole pages.
pub fn pages_within(range: &Range<u64>) -> Range<u64> {
    range.start.next_multiple_of(PAGE_BYTES)..range.end - range.end % PAGE_BYTES
}

pub fn overlap(first: &Range<u64>, second: &Range<u64>) -> Range<u64> {
    first.start.max(second.start)..first.end.min(second.end)
}

impl PageSet {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn insert(&mut self, range: &Range<u64>) {
        let mut merged = pages_around(range);
        if merged.is_empty() {
            return;
        }
        for run in self.runs_at(&(merged.start.saturating_sub(1)..merged.end + 1)) {
            self.0.remove(&run.start);
            merged = merged.start.min(run.start)..merged.end.max(run.end);
        }
        self.0.insert(merged.start, merged.end);
    }

    pub fn remove(&mut self, range: &Range<u64>) {
        let removed = pages_around(range);
        for run in self.runs_at(&removed) {
            self.0.remove(&run.start);
            for rest in [run.start..removed.start, removed.end..run.end] {
                if !rest.is_empty() {
                    self.0.insert(rest.start, rest.end);
                }
            }
        }
    }

    pub fn covers(&self, range: &Range<u64>) -> bool {
        range.is_empty() || self.runs_at(range).iter().any(|run| overlap(run, range) == *range)
    }

    /// Returns the whole runs that overlap a range.
    pub fn runs_at(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        let earlier = self.0.range(..range.end).rev().map(|(start, end)| *start..*end);
        earlier.take_while(|run| !overlap(run, range).is_empty()).collect()
    }
}
