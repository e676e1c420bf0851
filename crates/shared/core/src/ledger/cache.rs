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
const MAX_OPERATION_BYTES: usize = 256;

#[derive(Default)]
struct HashCache {
    nonces: Vec<CachedNonce>,
    hashes: Vec<CachedHash>,
    /// A buffer for the text that is hashed. All hashes use the same one, which saves an allocation for each.
    text: String,
}

#[derive(Clone, Default)]
struct CachedNonce {
    /// The operation; empty if the slot is free, because no operation has an empty text.
    operation: String,
    nonce: Nonce,
}

#[derive(Clone, Default)]
struct CachedHash {
    operation: String,
    nonce: Nonce,
    previous: Option<Hash>,
    hash: Option<Hash>,
}

thread_local! {
    static CACHE: RefCell<HashCache> = RefCell::default();
}

/// Returns the two slots in which an operation after the block `previous` may be cached. The cache is two-way
/// set-associative: with one slot, two operations of a cluster would often evict each other at every server.
fn set_for<'c, T: Clone + Default>(slots: &'c mut Vec<T>, operation: &str, previous: Option<Hash>) -> &'c mut [T] {
    // The table is allocated at its first use.
    slots.resize(CACHE_ENTRIES, T::default());
    let mut key = xxh3_64(operation.as_bytes()) as usize;
    if let Some(Hash([a, b, c, d, ..])) = previous {
        key ^= u32::from_le_bytes([a, b, c, d]) as usize;
    }
    let first = key % (CACHE_ENTRIES / 2) * 2;
    &mut slots[first..first + 2]
}

/// Returns the matching slot of a set, or else the least recently used one. The slot moves to the front.
fn slot_in<T>(set: &mut [T], is_match: impl Fn(&T) -> bool) -> &mut T {
    if !is_match(&set[0]) {
        set.swap(0, 1);
    }
    &mut set[0]
}

/// Returns the least nonce that the nonce rule accepts for an operation. If it is not cached, `search` computes it.
pub(super) fn nonce(operation: &str, search: impl FnOnce() -> Nonce) -> Nonce {
    if operation.len() > MAX_OPERATION_BYTES {
        return search();
    }
    CACHE.with_borrow_mut(|cache| {
        let set = set_for(&mut cache.nonces, operation, None);
        let slot = slot_in(set, |slot| slot.operation == operation);
        // The slot is free, or has another operation, which is evicted.
        if slot.operation != operation {
            operation.clone_into(&mut slot.operation);
            slot.nonce = search();
        }
        slot.nonce
    })
}

/// Returns whether the cache has this nonce as the least one for the operation.
pub(super) fn is_known_least(nonce: Nonce, operation: &str) -> bool {
    CACHE.with_borrow_mut(|cache| {
        let set = set_for(&mut cache.nonces, operation, None);
        set.iter().any(|slot| slot.nonce == nonce && slot.operation == operation)
    })
}

/// Returns the hash of a block, from the cache if possible.
pub(super) fn hash(operation: &str, nonce: Nonce, previous: Option<Hash>) -> Hash {
    CACHE.with_borrow_mut(|HashCache { hashes, text, .. }| {
        let mut compute = || {
            operation.clone_into(text);
            hash::of_linked(text, nonce, previous)
        };
        if operation.len() > MAX_OPERATION_BYTES {
            return compute();
        }
        let is_match =
            |slot: &CachedHash| slot.nonce == nonce && slot.previous == previous && slot.operation == operation;
        let set = set_for(hashes, operation, previous);
        let slot = slot_in(set, is_match);
        if !is_match(slot) {
            operation.clone_into(&mut slot.operation);
            slot.nonce = nonce;
            slot.previous = previous;
            slot.hash = None;
        }
        *slot.hash.get_or_insert_with(compute)
    })
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    /// Uses more operations than there are slots, each one twice, and after different blocks.
    #[test]
    fn cached_results_equal_computed_ones() {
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
