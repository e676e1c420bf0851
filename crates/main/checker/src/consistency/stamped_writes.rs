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

/// How the value of a read contradicts its stamp.
pub(super) enum StampMismatch {
    /// No client wrote the value with that stamp.
    UnknownValue,
    /// The process that made the stamp has acknowledged the same write with another one.
    AppliedTwice,
}

#[derive(Default)]
struct WritesOfKey<'h> {
    /// All values that clients have tried to write, each with the stamps that its writes got.
    values: BTreeMap<&'h Value, BTreeSet<Stamp>>,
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
            writes.values.entry(value).or_default().extend(call.stamp());
            match call.stamp() {
                Some(stamp) => writes.by_stamp.entry(stamp).or_default().insert(value),
                None => writes.unstamped.insert(value),
            };
        }
        Self(keys)
    }

    /// Returns why no write with the stamp of a read can have stored its value.
    pub(super) fn find_mismatch(&self, call: &Call) -> Option<StampMismatch> {
        if call.written().is_some() {
            return None;
        }
        let value = call.found()?;
        let stamp = call.stamp()?;
        let writes = self.0.get(call.operation().key())?;
        if writes.unstamped.contains(value) {
            return None;
        }
        if let Some(values) = writes.by_stamp.get(&stamp) {
            return (!values.contains(value)).then_some(StampMismatch::UnknownValue);
        }
        let follows_a_write = writes.by_stamp.range(..stamp).next().is_some();
        if !follows_a_write {
            return None;
        }
        let Some(acknowledged) = writes.values.get(value) else { return Some(StampMismatch::UnknownValue) };
        // A write that was retried at another server, or after a restart, has a second stamp that its client never saw.
        let has_same_origin = |other: &Stamp| other.server == stamp.server && other.incarnation == stamp.incarnation;
        acknowledged.iter().all(has_same_origin).then_some(StampMismatch::AppliedTwice)
    }
}
