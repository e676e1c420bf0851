//! The seeded RNG behind `getrandom`, `/dev/urandom` and `AT_RANDOM`.

use splitbrain_core::base::{Draw, Rng};

/// All randomness of a node's processes.
pub struct Random {
    rng: Rng,
}

impl Random {
    pub fn new(seed: Draw) -> Self {
        Self { rng: Rng::new(seed) }
    }

    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length.next_multiple_of(4));
        while bytes.len() < length {
            bytes.extend_from_slice(&(self.rng.below(1 << 32) as u32).to_le_bytes());
        }
        bytes.truncate(length);
        bytes
    }
}
