//! Decides whether a store that holds the final values of keys has lost an acknowledged write.
//!
//! Deliberately missing: how the store was read, and whether the servers had time to recover.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_checker::consistency::{Budget, Question, judge};
use splitbrain_checker::history::{Answer, Call, CallOutcome, Moment, Request};
use splitbrain_core::base::{NodeName, Verdict};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::Problem;
use splitbrain_orchestrator::Quoted;
use splitbrain_protocols::Consistency;
use splitbrain_system::quoted;

/// What a server holds for some keys, by their canonical texts. A key that was not read has no entry.
pub(super) type Store = BTreeMap<String, Option<Value>>;

/// Returns the keys that these operations may have written.
pub(super) fn written_keys(operations: &[Call]) -> Vec<Value> {
    let writes = operations.iter().filter(|call| may_have_written(call));
    let keys: BTreeSet<_> = writes.map(|write| write.operation().key()).collect();
    keys.into_iter().cloned().collect()
}

/// The operations on each of some keys, by the canonical text of the key.
pub(super) struct WrittenKeys<'c>(BTreeMap<String, Vec<&'c Call>>);

impl<'c> WrittenKeys<'c> {
    /// Groups the `operations` of a history that are about these keys.
    pub fn new(keys: &[Value], operations: &'c [Call]) -> Self {
        let mut keys: BTreeMap<_, _> = keys.iter().map(|key| (key.canonical().to_string(), Vec::new())).collect();
        for call in operations {
            if let Some(calls) = keys.get_mut(&key_of(call)) {
                calls.push(call);
            }
        }
        Self(keys)
    }

    pub fn has_acknowledged_write(&self) -> bool {
        self.0.values().flatten().any(|call| is_acknowledged_write(call))
    }

    /// Describes the first key whose value in `store` cannot be its final one.
    pub fn find_lost_write(&self, store: &Store, consistency: Consistency, budget: &Budget<'_>) -> Option<Problem> {
        for (key, calls) in &self.0 {
            let acknowledged = calls.iter().filter(|call| is_acknowledged_write(call));
            let Some(latest) = acknowledged.max_by_key(|write| (write.stamp(), write.ended)) else { continue };
            let Some(found) = store.get(key).map(Option::as_ref) else { continue };
            let is_possible = match consistency {
                Consistency::Consensus => is_linearizable_read(calls, found, budget),
                Consistency::Eventual => may_have_won(calls, found),
            };
            if !is_possible {
                return Some(describe_loss(key, found, latest));
            }
        }
        None
    }
}

fn key_of(call: &Call) -> String {
    call.operation().key().canonical().to_string()
}

fn may_have_written(call: &Call) -> bool {
    call.possibly_written().is_some()
}

fn is_acknowledged_write(call: &Call) -> bool {
    call.written().is_some() && call.succeeded().is_some()
}

/// Returns whether a read that follows all `calls` of its key may return `found`. A search that gives up finds no loss.
fn is_linearizable_read(calls: &[&Call], found: Option<&Value>, budget: &Budget<'_>) -> bool {
    let last = calls.iter().map(|call| call.ended.unwrap_or(call.begun)).max().unwrap_or_default();
    let read = Call {
        request: Request::Operation(Operation::Get { key: calls[0].operation().key().clone() }),
        begun: Moment { number: last.number + 1, ..last },
        ended: Some(Moment { number: last.number + 2, ..last }),
        outcome: CallOutcome::Answered(Answer::Operation { found: found.cloned(), stamp: None }),
        ..calls[0].clone()
    };
    let history: Vec<_> = calls.iter().copied().cloned().chain([read]).collect();
    let judged = judge(&history, &Question::default(), budget).expect("all of these are operations on keys");
    judged.verdict != Verdict::Failed
}

/// Returns whether `found` is the value of a write that no acknowledged write has replaced. Stamps order writes.
/// Without them, only a server's own writes have a known order.
fn may_have_won(calls: &[&Call], found: Option<&Value>) -> bool {
    let acknowledged = || calls.iter().filter(|call| is_acknowledged_write(call));
    let newest_stamp = acknowledged().filter_map(|write| write.stamp()).max();
    let mut last_begun: BTreeMap<Option<NodeName>, Moment> = BTreeMap::new();
    for write in acknowledged() {
        let last = last_begun.entry(write.server).or_default();
        *last = write.begun.max(*last);
    }
    let is_replaced = |write: &Call| match (write.stamp(), write.succeeded()) {
        (Some(stamp), _) => Some(stamp) < newest_stamp,
        (None, Some(ended)) => ended < last_begun[&write.server],
        // It may have taken effect at any time.
        (None, None) => false,
    };
    calls.iter().any(|call| may_have_written(call) && call.written() == found && !is_replaced(call))
}

pub(super) fn describe_value(value: Option<&Value>) -> String {
    match value {
        Some(value) => format!("the value `{}`", Quoted::value(&value.canonical().to_string())),
        None => "no value".to_owned(),
    }
}

fn describe_loss(key: &str, found: Option<&Value>, write: &Call) -> Problem {
    let text = format!(
        "key `{}` has {}, although `{}` was acknowledged at {}",
        quoted(key),
        describe_value(found),
        quoted(&write.command()),
        write.ended.expect("the write succeeded").at.in_words()
    );
    Problem::from(text).against([write.event])
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Incarnation, Time};
    use splitbrain_core::wire::{ErrorCode, Stamp};

    use super::*;

    /// Returns a put of `x` that begins at the position `begun`, and ends at the next one.
    fn put(server: u32, value: &str, begun: u64, outcome: CallOutcome) -> Call {
        let moment = |number| Moment { number, at: Time(number) };
        let operation = Operation::Put { key: Value::text("x"), value: Value::text(value) };
        let client = NodeName::client(1);
        Call {
            request: Request::Operation(operation),
            ended: Some(moment(begun + 1)),
            outcome,
            ..Call::of_message(client, NodeName::server(server), serde_json::Value::Null, moment(begun))
        }
    }

    fn ok(clock: Option<u64>) -> CallOutcome {
        let stamp = clock.map(|clock| Stamp { clock, server: NodeName::server(1), incarnation: Incarnation(0) });
        CallOutcome::Answered(Answer::Operation { found: None, stamp })
    }

    /// Returns which of the values `a`, `b` and none (`-`) may be the final one.
    fn possible(calls: &[Call], consistency: Consistency) -> String {
        let keys = WrittenKeys::new(&written_keys(calls), calls);
        let is_possible = |value: &&str| {
            let store = Store::from([(key_of(&calls[0]), (*value != "-").then(|| Value::text(value)))]);
            keys.find_lost_write(&store, consistency, &Budget::until(&|| false)).is_none()
        };
        ["a", "b", "-"].into_iter().filter(is_possible).collect()
    }

    #[test]
    fn the_final_value_is_one_that_no_acknowledged_write_has_replaced() {
        let refused = || CallOutcome::Refused(ErrorCode(11));
        for (first, second, under_consensus, when_eventual) in [
            (put(1, "a", 1, ok(None)), put(1, "b", 3, ok(None)), "b", "b"),
            (put(1, "a", 1, ok(None)), put(2, "b", 3, ok(None)), "b", "ab"),
            (put(1, "a", 1, ok(Some(7))), put(2, "b", 3, ok(Some(2))), "b", "a"),
            (put(1, "a", 1, CallOutcome::Unknown), put(1, "b", 3, ok(None)), "ab", "ab"),
            (put(1, "a", 1, ok(None)), put(1, "b", 3, CallOutcome::Unknown), "ab", "ab"),
            (put(1, "a", 1, ok(None)), put(1, "b", 3, refused()), "a", "a"),
            (put(1, "a", 1, CallOutcome::Unknown), put(1, "b", 3, refused()), "ab-", "ab-"),
        ] {
            let calls = [first, second];
            assert_eq!(possible(&calls, Consistency::Consensus), under_consensus, "{calls:?}");
            assert_eq!(possible(&calls, Consistency::Eventual), when_eventual, "{calls:?}");
        }
    }
}
