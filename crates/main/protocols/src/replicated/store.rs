//! The store that results from a log: its decided operations, applied in order.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use splitbrain_core::store::{Operation, StoreDigest, Value};
use splitbrain_core::wire::Digest;
use splitbrain_core::wire::control::PartSummary;

/// The keys of a store with their values.
#[derive(Clone, Debug, Default)]
pub struct Store {
    pub(super) values: BTreeMap<Value, Value>,
    digest: StoreDigest,
}

/// The result of an operation at its place in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationResult {
    /// A put has written its value.
    Written,
    /// A get has read this value, or found none.
    Got(Option<Value>),
    /// A cas has replaced the value that it expected.
    Swapped,
    /// A cas has found this value, or none, in place of the one that it expected.
    Unmet(Option<Value>),
}

impl Store {
    /// Applies an operation, and returns its result.
    pub fn apply(&mut self, operation: &Operation) -> OperationResult {
        match operation {
            Operation::Put { key, value } => {
                // Most puts are to existing keys, for which `get_mut` needs no copy of the key.
                match self.values.get_mut(key) {
                    Some(stored) => {
                        self.digest.replace(key, Some(stored), value);
                        stored.clone_from(value);
                    }
                    None => {
                        self.digest.replace(key, None, value);
                        self.values.insert(key.clone(), value.clone());
                    }
                }
                OperationResult::Written
            }
            Operation::Get { key } => OperationResult::Got(self.get(key).cloned()),
            Operation::Cas { key, from, to } => match self.values.get(key) {
                Some(found) if found == from => {
                    self.digest.replace(key, Some(from), to);
                    self.values.insert(key.clone(), to.clone());
                    OperationResult::Swapped
                }
                found => OperationResult::Unmet(found.cloned()),
            },
        }
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &Value) -> Option<&Value> {
        self.values.get(key)
    }

    /// Returns the number of keys, and a digest of all keys with their values.
    pub fn summary(&self) -> PartSummary {
        PartSummary { entries: self.values.len() as u64, digest: Digest(self.digest.of(self.pairs())) }
    }

    /// Returns all keys with their values, in ascending order of keys.
    pub fn pairs(&self) -> impl Iterator<Item = (&Value, &Value)> {
        self.values.iter()
    }
}
