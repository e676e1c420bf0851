//! Reduces the promise of ordered writes with stale reads to linearizability.
//!
//! Writes and compare-and-set operations are linearizable. A read may return any value that its key has had before the
//! read ended, or none. So a read proves only that a write of its value had taken effect by then.
//!
//! Deliberately missing: session guarantees. A client may see a key go back, as when its reads reach different replicas.
//! A read is not checked if several operations may have written its value.

use std::collections::BTreeMap;

use splitbrain_core::store::Value;

use crate::history::{Answer, Call, CallOutcome};

/// The name of this promise in scripts and histories.
pub const ORDERED: &str = "ordered";

/// Returns a history that is linearizable if these operations on keys keep the promise. The final reads of a workload
/// follow the recovery, so they must be current.
#[must_use]
pub fn without_stale_reads(calls: &[Call]) -> Vec<Call> {
    let mut writes = BTreeMap::<_, Vec<usize>>::new();
    for (index, call) in calls.iter().enumerate() {
        if let Some(value) = call.possibly_written() {
            writes.entry((call.operation().key(), value)).or_default().push(index);
        }
    }
    let may_be_stale = |call: &Call| call.written().is_none() && !call.is_last;
    let mut kept: Vec<_> = calls.iter().map(|call| (!may_be_stale(call)).then(|| call.clone())).collect();
    for (index, read) in calls.iter().enumerate().filter(|(_, call)| may_be_stale(call)) {
        let (Some(value), Some(ended)) = (read.found(), read.succeeded()) else { continue };
        let of_value = writes.get(&(read.operation().key(), value)).map_or(&[][..], Vec::as_slice);
        match of_value[..of_value.partition_point(|write| calls[*write].begun < ended)] {
            // No order explains this read.
            [] => kept[index] = Some(read.clone()),
            [source] => {
                let write = kept[source].as_mut().expect("writes are kept");
                if write.succeeded().is_none_or(|acknowledged| acknowledged > ended) {
                    write.ended = Some(ended);
                    write.outcome = CallOutcome::Answered(Answer::Operation { found: None, stamp: None });
                }
            }
            // Any of several writes may be its source.
            _ => {}
        }
    }
    kept.into_iter().flatten().collect()
}

/// Returns whether a key may hold `found` after these calls, the newest first. It may not if an acknowledged write has
/// replaced every write of that value.
pub fn may_be_current<'c>(newest_first: impl Iterator<Item = &'c Call>, key: &Value, found: Option<&Value>) -> bool {
    let mut replaced_at = None;
    let mut was_written = found.is_none();
    for call in newest_first.filter_map(Call::on_key).filter(|call| call.operation().key() == key) {
        let Some(value) = call.possibly_written() else { continue };
        if Some(value) == found {
            if call.succeeded().zip(replaced_at).is_none_or(|(ended, replaced_at)| ended > replaced_at) {
                return true;
            }
            was_written = true;
        }
        replaced_at = replaced_at.or(call.succeeded().map(|_| call.begun));
    }
    !was_written || replaced_at.is_none()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use splitbrain_core::base::{NodeName, Time, Verdict};

    use super::*;
    use crate::consistency::{Budget, Question, judge};
    use crate::history::Moment;

    /// Returns the request and the response of `write 1`, `read 1`, `cas 1 2` or `final 1`. The suffix `?` marks a
    /// timeout, and `!` a refusal.
    fn messages_of(operation: &str) -> (serde_json::Value, Option<serde_json::Value>) {
        let words: Vec<_> = operation.trim_end_matches(['?', '!']).split(' ').collect();
        let (request, response) = match words[..] {
            ["write", value] => (json!({"type": "write", "key": 0, "value": value}), json!({"type": "write_ok"})),
            ["cas", from, to] => (json!({"type": "cas", "key": 0, "from": from, "to": to}), json!({"type": "cas_ok"})),
            [_, "none"] => (json!({"type": "read", "key": 0}), json!({"type": "error", "code": 20})),
            _ => (json!({"type": "read", "key": 0}), json!({"type": "read_ok", "value": words[1]})),
        };
        match operation.chars().last() {
            Some('?') => (request, None),
            Some('!') => (request, Some(json!({"type": "error", "code": 11}))),
            _ => (request, Some(response)),
        }
    }

    fn call_of(index: u64, operation: &str) -> Call {
        let (request, response) = messages_of(operation);
        let moment = |number| Moment { number, at: Time(number) };
        let mut call = Call::of_message(NodeName::client(1), NodeName::server(1), request, moment(2 * index));
        call.ended = Some(moment(2 * index + 1));
        call.outcome = CallOutcome::of_message(response);
        call.is_last = operation.starts_with("final");
        call.on_key().unwrap().into_owned()
    }

    /// Judges operations on one key that follow each other.
    fn holds(operations: &str) -> bool {
        let calls: Vec<_> = (1..).zip(operations.split(", ")).map(|(index, text)| call_of(index, text)).collect();
        let judged = judge(&without_stale_reads(&calls), &Question::default(), &Budget::until(&|| false));
        judged.unwrap().verdict == Verdict::Passed
    }

    #[test]
    fn a_read_may_return_any_earlier_value() {
        assert!(holds("write 1, write 2, read 2, read 1, read none, final 2"));
        assert!(holds("write 1?, write 2, read 1, final 2"));
        assert!(holds("write 1?, write 2, read 1, final 1"));
    }

    #[test]
    fn a_read_must_return_a_value_that_has_taken_effect() {
        assert!(!holds("write 1, read 2, write 2"));
        assert!(!holds("write 1, write 2!, read 2"));
        assert!(!holds("write 1, write 2?, read 2, final 1"));
        assert!(!holds("write 1, cas 7 2?, read 2"));
    }

    #[test]
    fn writes_and_final_reads_are_linearizable() {
        assert!(!holds("write 1, write 2, cas 1 3"));
        assert!(!holds("write 1, write 2, final 1"));
    }
}
