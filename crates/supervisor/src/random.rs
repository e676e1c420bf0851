//! The seeded RNG behind `getrandom`, `/dev/urandom` and `AT_RANDOM`.

use splitbrain_core::base::{Dice, Draw};

/// All randomness of a node's processes.
pub struct Random {
    rng: Dice,
}

impl Random {
    pub fn new(seed: Draw) -> Self {
        Self { rng: Dice::new(seed) }
    }

    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        let bytes = (0..length.div_ceil(4)).flat_map(|_| (self.rng.below(1 << 32) as u32).to_le_bytes());
        bytes.take(length).collect()
    }
}
