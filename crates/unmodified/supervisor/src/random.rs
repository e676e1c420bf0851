//! The seeded RNG behind `getrandom`, `/dev/urandom` and `AT_RANDOM`.

use std::fs::File;
use std::io::{self, Read as _};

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

/// Returns bytes that differ in each run, for names on the host that no program sees.
pub fn host_random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}
