//! Decides whether the value of a read fits its stamp. Stamps alone would let a server return any value.
//!
//! Deliberately missing: reads that are older than all acknowledged writes of their key. A user's server may start with
//! values of its own.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::store::Value;
use splitbrain_core::wire::Stamp;

use crate::history::Call;

/// The writes of a history, by key.
pub(super) struct StampedWrites<'h>(BTreeMap<&'h Value, WritesOfKey<'h>>);

#[derive(Default)]
struct WritesOfKey<'h> {
    /// All values that clients have tried to write.
    values: BTreeSet<&'h Value>,
    /// The values whose stamp no client has learned, as after a timeout.
    unstamped: BTreeSet<&'h Value>,
    /// A server that has lost its disk may use a stamp twice.
    by_stamp: BTreeMap<Stamp, BTreeSet<&'h Value>>,
}

impl<'h> StampedWrites<'h> {
    pub(super) fn of(calls: &'h [Call]) -> Self {
        let mut keys: BTreeMap<_, WritesOfKey<'h>> = BTreeMap::new();
        for call in calls {
            let Some(value) = call.written() else { continue };
            let writes = keys.entry(call.operation().key()).or_default();
            writes.values.insert(value);
            match call.stamp() {
                Some(stamp) => writes.by_stamp.entry(stamp).or_default().insert(value),
                None => writes.unstamped.insert(value),
            };
        }
        Self(keys)
    }

    /// Returns whether a call has read a value that no write with the read's stamp can have stored.
    pub(super) fn contradict(&self, call: &Call) -> bool {
        if call.written().is_some() {
            return false;
        }
        let Some(value) = call.found() else { return false };
        let Some(stamp) = call.stamp() else { return false };
        let Some(writes) = self.0.get(call.operation().key()) else { return false };
        if let Some(values) = writes.by_stamp.get(&stamp) {
            return !values.contains(value) && !writes.unstamped.contains(value);
        }
        // A write that was retried at another server has a second stamp, which its client never saw.
        let follows_a_write = writes.by_stamp.range(..stamp).next().is_some();
        follows_a_write && !writes.values.contains(value)
    }
}
