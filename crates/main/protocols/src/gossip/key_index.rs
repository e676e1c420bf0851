//! Orders the keys of a store by their hashes, and sums up the entries in any range of hashes.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use splitbrain_core::store::Value;
use xxhash_rust::xxh3::xxh3_128;

/// The hash of a key. It is long enough to identify the key.
pub type KeyHash = u128;
/// A part of all keys.
pub type HashRange = RangeInclusive<KeyHash>;

/// The number of leading bits of a hash that select its bucket.
const BUCKET_BITS: u32 = 12;

/// The keys of a store, each with the digest of its entry.
#[derive(Debug)]
pub struct KeyIndex {
    entries: BTreeMap<KeyHash, (Value, u128)>,
    /// The wrapping sum of the digests in each bucket, so that a wide range needs no scan.
    sums: Vec<u128>,
}

fn bucket_of(hash: KeyHash) -> usize {
    (hash >> (KeyHash::BITS - BUCKET_BITS)) as usize
}

fn hashes_of(bucket: usize) -> HashRange {
    let first = (bucket as KeyHash) << (KeyHash::BITS - BUCKET_BITS);
    first..=first + (KeyHash::MAX >> BUCKET_BITS)
}

impl KeyIndex {
    pub fn new() -> Self {
        Self { entries: BTreeMap::new(), sums: vec![0; 1 << BUCKET_BITS] }
    }

    /// Adds or replaces the entry of a key.
    pub fn insert(&mut self, key: &Value, digest: u128) {
        let mut bytes = Vec::with_capacity(key.encoded_bytes());
        key.write_for_digest(&mut bytes);
        let hash = xxh3_128(&bytes);
        let replaced = self.entries.insert(hash, (key.clone(), digest)).map_or(0, |(_, digest)| digest);
        let sum = &mut self.sums[bucket_of(hash)];
        *sum = sum.wrapping_sub(replaced).wrapping_add(digest);
    }

    /// Returns the keys in a range, which must not be empty.
    pub fn keys_in(&self, range: HashRange) -> impl Iterator<Item = (KeyHash, &Value)> {
        self.entries.range(range).map(|(hash, (key, _))| (*hash, key))
    }

    /// Returns the wrapping sum of the digests in a range, which must not be empty.
    pub fn digest_of(&self, range: &HashRange) -> u128 {
        let sum_in = |bucket| {
            let whole = hashes_of(bucket);
            let part = *whole.start().max(range.start())..=*whole.end().min(range.end());
            if part == whole {
                return self.sums[bucket];
            }
            self.entries.range(part).map(|(_, (_, digest))| *digest).fold(0, u128::wrapping_add)
        };
        (bucket_of(*range.start())..=bucket_of(*range.end())).map(sum_in).fold(0, u128::wrapping_add)
    }
}
