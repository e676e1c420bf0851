//! A cache of the nonces and hashes that this thread has computed last.
//!
//! A nonce follows from its operation, and a hash from the operation, the nonce and the previous hash. In memory all
//! servers of a cluster check the same blocks, and so does `verify`. Only the first of them computes a digest.

use std::cell::RefCell;

use xxhash_rust::xxh3::xxh3_64;

use crate::ledger::hash::{self, Hash};
use crate::ledger::nonce::Nonce;

/// The capacity for nonces, and the capacity for hashes.
const CACHE_ENTRIES: usize = 512;
/// The longest operation that is cached, in bytes. Longer ones are not, because values may have megabytes.
const LONGEST: usize = 256;

#[derive(Default)]
struct HashCache {
    nonces: Vec<KnownNonce>,
    hashes: Vec<KnownHash>,
    /// A buffer for the text that is hashed. All hashes use the same one, which saves an allocation for each.
    text: String,
}

#[derive(Clone, Default)]
struct KnownNonce {
    /// The operation; empty if the place is free, because no operation has an empty text.
    operation: String,
    nonce: Nonce,
}

#[derive(Clone, Default)]
struct KnownHash {
    operation: String,
    nonce: Nonce,
    previous: Option<Hash>,
    hash: Option<Hash>,
}

thread_local! {
    static KNOWN: RefCell<HashCache> = RefCell::default();
}

/// Returns the two places for an operation whose block follows one with the hash `previous`. With only one place, two
/// operations of a cluster would often evict each other at every server.
fn places<'p, P: Clone + Default>(all: &'p mut Vec<P>, operation: &str, previous: Option<Hash>) -> &'p mut [P] {
    all.resize(CACHE_ENTRIES, P::default());
    let [a, b, c, d, ..] = previous.map_or([0; 32], |Hash(bytes)| bytes);
    let number = xxh3_64(operation.as_bytes()) as usize ^ u32::from_le_bytes([a, b, c, d]) as usize;
    let first = number % (CACHE_ENTRIES / 2) * 2;
    &mut all[first..first + 2]
}

/// Returns the place of the wanted item, if it is one of the two, and otherwise the place that was not used last.
fn place<P>(places: &mut [P], is_it: impl Fn(&P) -> bool) -> &mut P {
    if !is_it(&places[0]) {
        // The second place has the item, or it is the one that was not used last.
        places.swap(0, 1);
    }
    &mut places[0]
}

/// Returns the least nonce that the nonce rule accepts for an operation. If it is not cached, `search` computes it.
pub(super) fn nonce(operation: &str, search: impl FnOnce() -> Nonce) -> Nonce {
    if operation.len() > LONGEST {
        return search();
    }
    KNOWN.with_borrow_mut(|known| {
        let known = place(places(&mut known.nonces, operation, None), |known| known.operation == operation);
        // The place is free, or has another operation, which is evicted.
        if known.operation != operation {
            operation.clone_into(&mut known.operation);
            known.nonce = search();
        }
        known.nonce
    })
}

/// Returns whether the cache has this nonce as the least one for the operation.
pub(super) fn is_known_least(nonce: Nonce, operation: &str) -> bool {
    KNOWN.with_borrow_mut(|known| {
        let mut places = places(&mut known.nonces, operation, None).iter();
        places.any(|known| known.nonce == nonce && known.operation == operation)
    })
}

/// Returns the hash of a block, from the cache if possible.
pub(super) fn hash(operation: &str, nonce: Nonce, previous: Option<Hash>) -> Hash {
    KNOWN.with_borrow_mut(|HashCache { hashes, text, .. }| {
        let mut compute = || {
            operation.clone_into(text);
            hash::of_linked(text, nonce, previous)
        };
        if operation.len() > LONGEST {
            return compute();
        }
        let is_it =
            |known: &KnownHash| known.nonce == nonce && known.previous == previous && known.operation == operation;
        let known = place(places(hashes, operation, previous), is_it);
        if !is_it(known) {
            operation.clone_into(&mut known.operation);
            (known.nonce, known.previous, known.hash) = (nonce, previous, None);
        }
        *known.hash.get_or_insert_with(compute)
    })
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    /// Uses more operations than there are places, each one twice, and after different blocks.
    #[test]
    fn what_is_remembered_is_what_would_be_computed() {
        for round in 0..2 {
            for number in 0..2 * CACHE_ENTRIES {
                let operation = format!("put key{number} {}", "x".repeat(number % 300));
                let (nonce, prefix) = (Nonce::search(&operation), Sha256::new_with_prefix(&operation));
                assert_eq!((0..).map(Nonce).find(|nonce| nonce.completes(&prefix)), Some(nonce));
                assert!(nonce.is_accepted_for(&operation));
                for previous in [None, Some(Hash([round; 32])), None] {
                    let expected = hash::of_linked(&mut operation.clone(), nonce, previous);
                    assert_eq!(hash(&operation, nonce, previous), expected, "{operation}");
                }
                assert_ne!(hash(&operation, Nonce(nonce.0 + 1), None), hash(&operation, nonce, None));
            }
        }
    }
}
