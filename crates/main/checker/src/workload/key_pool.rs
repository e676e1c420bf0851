//! The keys that a workload uses at a time. A new key replaces one that has had enough writes.

use std::ops::Range;

use crate::workload::WorkloadOptions;

pub(super) struct KeyPool {
    pub active: Vec<ActiveKey>,
    /// All keys that were ever in use.
    pub all: Range<u64>,
    max_writes: u64,
}

/// A key that is in use.
#[derive(Clone, Copy)]
pub(super) struct ActiveKey {
    pub key: u64,
    writes: u64,
}

impl KeyPool {
    pub fn new(options: &WorkloadOptions) -> Self {
        let all = options.first_number..options.first_number + options.keys;
        let active = all.clone().map(|key| ActiveKey { key, writes: 0 }).collect();
        Self { active, all, max_writes: options.writes_to_a_key }
    }

    /// Counts a write to the active key at `index`. Returns the key, and the number of the write, from 1.
    pub fn write(&mut self, index: usize) -> (u64, u64) {
        self.active[index].writes += 1;
        let ActiveKey { key, writes } = self.active[index];
        if writes == self.max_writes {
            self.active[index] = ActiveKey { key: self.all.end, writes: 0 };
            self.all.end += 1;
        }
        (key, writes)
    }
}
