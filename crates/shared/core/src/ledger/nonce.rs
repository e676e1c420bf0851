//! The nonce rule: SHA-256(operation ‖ nonce) ends in the hexadecimal digit 0, 1 or 2.
//!
//! The UCSB assignment draws nonces at random. Here a block has the *least* nonce, so that a chain follows from its
//! operations alone. A search takes 16/3 digests on average, a check takes one.

use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::ledger::cache;

/// A nonce, which makes the digest of an operation fit the nonce rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Nonce(pub u64);

impl Nonce {
    /// Returns the least nonce that the nonce rule accepts for an operation's canonical text.
    pub fn search(operation: &str) -> Self {
        cache::nonce(operation, || {
            let prefix = Sha256::new_with_prefix(operation);
            (0..).map(Self).find(|nonce| nonce.completes(&prefix)).expect("three of sixteen digests are accepted")
        })
    }

    /// Returns whether the nonce rule accepts this nonce for an operation's canonical text.
    pub fn is_accepted_for(self, operation: &str) -> bool {
        cache::is_known_least(self, operation) || self.completes(&Sha256::new_with_prefix(operation))
    }

    /// Returns whether the nonce rule accepts this nonce after the text that `prefix` has read.
    pub(super) fn completes(self, prefix: &Sha256) -> bool {
        let mut digest = prefix.clone();
        digest.update(itoa::Buffer::new().format(self.0));
        let last_hex_digit = digest.finalize()[31] & 0xf;
        last_hex_digit <= 2
    }
}

impl fmt::Display for Nonce {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_finds_the_least_accepted_nonce() {
        for number in 0..50 {
            let operation = format!("put key{number} value");
            let least = Nonce::search(&operation);
            assert!(least.is_accepted_for(&operation));
            assert!((0..least.0).all(|smaller| !Nonce(smaller).is_accepted_for(&operation)));
        }
    }
}
