//! The seeded RNG behind `getrandom`, `/dev/urandom` and `AT_RANDOM`.

use std::collections::BTreeSet;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;

use splitbrain_core::base::{Dice, Draw};

/// All randomness of a node's processes.
pub struct Random {
    rng: Dice,
    /// The device and inode of each file that stands in for `/dev/urandom`.
    files: BTreeSet<(u64, u64)>,
}

impl Random {
    pub fn new(seed: Draw) -> Self {
        Self { rng: Dice::new(seed), files: BTreeSet::new() }
    }

    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        let bytes = (0..length.div_ceil(4)).flat_map(|_| (self.rng.below(1 << 32) as u32).to_le_bytes());
        bytes.take(length).collect()
    }

    pub fn add_file(&mut self, file: &Metadata) {
        self.files.insert((file.dev(), file.ino()));
    }

    pub fn is_random_file(&self, file: &Metadata) -> bool {
        self.files.contains(&(file.dev(), file.ino()))
    }
}
