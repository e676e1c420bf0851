//! A digest of keys with their values, by which stores are compared without reading them.

use std::cell::Cell;

use xxhash_rust::xxh3::xxh3_128;

use crate::store::Value;

/// A digest of a store. It is computed when it is first needed, and updated with each change from then on. A store that
/// is never compared has no cost.
///
/// Invariant: the digest is the wrapping sum of a digest of each key with its value, so it does not depend on their
/// order.
#[derive(Clone, Debug, Default)]
pub struct StoreDigest(Cell<Option<u128>>);

impl StoreDigest {
    /// Returns the digest of the store, whose keys and values are `pairs`. They are read only in the first call.
    pub fn of<'v>(&self, pairs: impl Iterator<Item = (&'v Value, &'v Value)>) -> u128 {
        if let Some(digest) = self.0.get() {
            return digest;
        }
        let mut digest = 0_u128;
        for (key, value) in pairs {
            digest = digest.wrapping_add(digest_of(key, value));
        }
        self.0.set(Some(digest));
        digest
    }

    /// Notes that a key has a new value, and which value it had before.
    pub fn replace(&mut self, key: &Value, old: Option<&Value>, new: &Value) {
        let Some(digest) = self.0.get_mut() else { return };
        if let Some(old) = old {
            *digest = digest.wrapping_sub(digest_of(key, old));
        }
        *digest = digest.wrapping_add(digest_of(key, new));
    }
}

fn digest_of(key: &Value, value: &Value) -> u128 {
    let mut bytes = Vec::with_capacity(key.encoded_bytes() + value.encoded_bytes() + 32);
    key.write_for_digest(&mut bytes);
    value.write_for_digest(&mut bytes);
    xxh3_128(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incremental_digest_equals_recomputed_one() {
        let (key, other): (Value, Value) = ("a".into(), "b".into());
        let (text, integer): (Value, Value) = ("1".into(), Value::Integer(1));
        let mut followed = StoreDigest::default();
        assert_eq!(followed.of(std::iter::empty()), 0);
        followed.replace(&key, None, &text);
        followed.replace(&other, None, &text);
        followed.replace(&key, Some(&text), &integer);
        let pairs = [(&other, &text), (&key, &integer)];
        assert_eq!(followed.of(std::iter::empty()), StoreDigest::default().of(pairs.into_iter()));
        assert_ne!(digest_of(&key, &text), digest_of(&key, &integer), "the text 1 is not the integer");
    }
}
