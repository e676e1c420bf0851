//! `durable`: every acknowledged write can be read in the end.
//!
//! Each write has a key and a value of its own, so no later write hides its loss. A write is lost if any server says
//! that its key has no value. A key for which no server gives a response is neither kept nor lost.
//!
//! Deliberately missing: reads before the end, and so any claim about consistency.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use splitbrain_core::base::{Rng, counted, listed};
use splitbrain_core::finding::Code;
use splitbrain_core::trace::Problem;
use splitbrain_core::wire::ErrorCode;

use crate::history::{Call, CallOutcome};
use crate::workload::other_requests::OtherRequests;
use crate::workload::{Figure, Workload, WorkloadKind, WorkloadReport};

pub(super) const DURABLE: WorkloadKind = WorkloadKind {
    name: "durable",
    summary: "each write goes to a new key; every acknowledged write must be readable in the end",
    make: |options| {
        Box::new(UniqueWrites { first_key: options.first_number, written: 0, foreign_keys: BTreeSet::new() })
    },
};

/// How much greater a value is than its key, so that neither the key nor a part of the value passes for the value.
const VALUE_OFFSET: u64 = 1_000_000;
/// How many writes a problem lists.
const MAX_SHOWN: usize = 10;

struct UniqueWrites {
    first_key: u64,
    written: u64,
    /// The keys that clients outside the workload may have changed.
    foreign_keys: BTreeSet<u64>,
}

impl Workload for UniqueWrites {
    fn next(&mut self, _client: usize, _rng: &mut Rng) -> Json {
        let key = self.first_key + self.written;
        self.written += 1;
        json!({"type": "write", "key": key, "value": key + VALUE_OFFSET})
    }

    fn last(&mut self, _client: usize, _round: u32) -> Option<Json> {
        None
    }

    fn reads_back(&self, operations: &[Call]) -> Vec<Json> {
        let mut keys: Vec<_> = operations.iter().filter(|call| may_have_written(call)).map(key_of).collect();
        // Even without a write, a server that no longer responds must be found.
        if keys.is_empty() {
            keys.push(self.first_key + self.written);
        }
        keys.into_iter().map(|key| json!({"type": "read", "key": key})).collect()
    }

    fn measures_the_end(&self) -> bool {
        true
    }

    fn only_writes(&self) -> bool {
        true
    }

    fn note_others(&mut self, others: &[Call]) {
        self.foreign_keys = OtherRequests::of(others, self.first_key, |_| false).keys;
    }

    fn check(&self, operations: &[Call]) -> WorkloadReport {
        let writes = writes_with_reads(operations);
        let mut report = WorkloadReport::default();
        let mut lost = Vec::new();
        let mut corrupt = Vec::new();
        let mut unread = Vec::new();
        for (key, write) in &writes {
            let is_lost = write.call.succeeded().is_some() && write.empty_reads().next().is_some();
            let is_corrupt = write.wrong_reads().next().is_some();
            if write.reads.is_empty() {
                unread.push(*key);
            } else if (is_lost || is_corrupt) && self.foreign_keys.contains(key) {
                report.unknown.push(format!("key {key} cannot be checked: clients outside the workload used it"));
            } else {
                if is_lost {
                    lost.push(write);
                }
                if is_corrupt {
                    corrupt.push(write);
                }
            }
        }
        let acknowledged = writes.values().filter(|write| write.call.succeeded().is_some()).count();
        if let Some(problem) = lost_writes(&lost, acknowledged) {
            report.problems.push(problem);
        }
        if let Some(problem) = wrong_values(&corrupt) {
            report.problems.push(problem);
        }
        if let Some(reason) = unread_keys(&unread, operations) {
            report.unknown.push(reason);
        }
        report.figure("acknowledged", Figure::count(acknowledged));
        report.figure("lost", Figure::count(lost.len()));
        report.figure("unread", Figure::count(unread.len()));
        report
    }
}

/// Returns whether a read shows what its key holds: a value, or none. Any other error says nothing about the key.
#[must_use]
pub fn is_conclusive(read: &Call) -> bool {
    read.answer().is_some() || read.outcome == CallOutcome::Refused(ErrorCode::KEY_DOES_NOT_EXIST)
}

/// Removes the operations of `durable` from operations on keys, because it does not ask for linearizability. Those on
/// keys that other clients used stay: they explain what these clients read.
pub fn drop_durable_keys(operations: &mut Vec<Call>) {
    let is_durable = |call: &Call| call.workload.as_ref().is_some_and(|tag| tag.name == DURABLE.name);
    if operations.iter().any(is_durable) {
        let others = operations.iter().filter(|call| !is_durable(call));
        let used: BTreeSet<_> = others.map(|call| call.operation().key().clone()).collect();
        operations.retain(|call| used.contains(call.operation().key()));
    }
}

/// A write that may have taken effect, with the conclusive reads of its key.
struct ReadBackWrite<'c> {
    call: &'c Call,
    reads: Vec<&'c Call>,
}

impl ReadBackWrite<'_> {
    fn value(&self) -> &Json {
        &self.call.body()["value"]
    }

    fn empty_reads(&self) -> impl Iterator<Item = &Call> {
        self.reads.iter().copied().filter(|read| value_of(read).is_none())
    }

    fn correct_reads(&self) -> impl Iterator<Item = &Call> {
        self.reads.iter().copied().filter(|read| value_of(read) == Some(self.value()))
    }

    fn wrong_reads(&self) -> impl Iterator<Item = &Call> {
        self.reads.iter().copied().filter(|read| value_of(read).is_some_and(|value| value != self.value()))
    }

    /// Returns `key 3 = 1000003, acknowledged by s1 at 0.500000 s`.
    fn describe(&self) -> String {
        let key = key_of(self.call);
        let value = self.value();
        let server = self.call.asked();
        match self.call.succeeded() {
            Some(ended) => format!("key {key} = {value}, acknowledged by {server} at {} s", ended.at),
            None => format!("key {key} = {value}, sent to {server} at {} s (outcome unknown)", self.call.begun.at),
        }
    }
}

pub(super) fn key_of(call: &Call) -> u64 {
    call.body()["key"].as_u64().unwrap_or_default()
}

/// Returns the value that a read found. Some servers say `null` for a key without a value.
pub(super) fn value_of(read: &Call) -> Option<&Json> {
    let value = &read.answer()?["value"];
    if value.is_null() { None } else { Some(value) }
}

fn may_have_written(call: &Call) -> bool {
    call.kind() == "write" && !matches!(call.outcome, CallOutcome::Refused(_))
}

fn writes_with_reads(operations: &[Call]) -> BTreeMap<u64, ReadBackWrite<'_>> {
    let mut writes = BTreeMap::new();
    for call in operations {
        if may_have_written(call) {
            writes.insert(key_of(call), ReadBackWrite { call, reads: Vec::new() });
        } else if call.kind() == "read"
            && is_conclusive(call)
            && let Some(write) = writes.get_mut(&key_of(call))
        {
            write.reads.push(call);
        }
    }
    writes
}

/// Describes the lost writes, if there are any.
fn lost_writes(lost: &[&ReadBackWrite<'_>], acknowledged: usize) -> Option<Problem> {
    let last = lost.iter().filter_map(|write| write.call.succeeded()).max()?;
    let verb = if lost.len() == 1 { "is" } else { "are" };
    let all = counted(acknowledged as u64, "acknowledged write");
    let mut problem = Problem::from(format!("{} of {all} {verb} lost:", lost.len()));
    for write in lost.iter().take(MAX_SHOWN) {
        let missing = servers_of(write.empty_reads());
        let present = servers_of(write.correct_reads());
        problem.text += &format!("\n  {}: missing on {missing}", write.describe());
        if !present.is_empty() {
            problem.text += &format!("; present on {present}");
        }
        if let Some(read) = write.empty_reads().next() {
            problem.wrong.push(read.event);
        }
        problem.witnesses.push(write.call.event);
    }
    if lost.len() > MAX_SHOWN {
        problem.text += &format!("\n  and {} more, the last acknowledged at {} s", lost.len() - MAX_SHOWN, last.at);
    }
    Some(problem.with_code(Code::LostWrite))
}

/// Describes the keys that were read with a value other than the written one, if there are any.
fn wrong_values(corrupt: &[&ReadBackWrite<'_>]) -> Option<Problem> {
    let count = match corrupt.len() {
        0 => return None,
        1 => "1 key has".to_owned(),
        count => format!("{count} keys have"),
    };
    let mut problem = Problem::from(format!("{count} a wrong value:"));
    for write in corrupt.iter().take(MAX_SHOWN) {
        let read = write.wrong_reads().next()?;
        let value = value_of(read)?;
        problem.text += &format!("\n  {}: {} returned {value}", write.describe(), read.asked());
        problem.wrong.push(read.event);
        problem.witnesses.push(write.call.event);
    }
    if corrupt.len() > MAX_SHOWN {
        problem.text += &format!("\n  and {} more", corrupt.len() - MAX_SHOWN);
    }
    Some(problem.with_code(Code::WrongValue))
}

/// Returns why the verdict is undecided, if any keys could not be read back.
fn unread_keys(keys: &[u64], operations: &[Call]) -> Option<String> {
    let reason = why_unread(*keys.first()?, operations);
    Some(format!("{} could not be read back, and may be lost: {reason}", counted(keys.len() as u64, "write")))
}

/// Returns why no final read of a key is conclusive.
pub(super) fn why_unread(key: u64, operations: &[Call]) -> String {
    match operations.iter().rfind(|call| call.is_last && key_of(call) == key) {
        None if operations.iter().any(|call| call.is_last) => format!("servers stopped responding before key {key}"),
        None => "no server could be asked at the end; restart the servers and heal their links first".to_owned(),
        Some(read @ Call { outcome: CallOutcome::Refused(code), .. }) => {
            format!("{} rejected the last read of key {key} with error {} ({})", read.asked(), code.0, code.name())
        }
        Some(read) => format!("the last read of key {key}, at {}, failed or timed out", read.asked()),
    }
}

/// Returns `s1, s3`.
fn servers_of<'c>(reads: impl Iterator<Item = &'c Call>) -> String {
    let servers: BTreeSet<_> = reads.map(Call::asked).collect();
    listed(servers.iter())
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;

    use super::*;
    use crate::history::Moment;

    /// Returns a call to server `server`. Its `end` is `ok`, `timeout`, `error CODE`, or the value that it read.
    fn call(server: u32, body: Json, end: &str) -> Call {
        let answer = match (end, end.strip_prefix("error ")) {
            ("timeout", _) => None,
            ("ok", _) => Some(json!({"type": "write_ok"})),
            (_, Some(code)) => Some(json!({"type": "error", "code": code.parse::<u32>().unwrap()})),
            (value, None) => Some(json!({"type": "read_ok", "value": value.parse::<Json>().unwrap()})),
        };
        let is_last = body["type"] == "read";
        let begun = Call::of_message(NodeName::client(1), NodeName::server(server), body, Moment::default());
        Call { is_last, ended: Some(Moment::default()), outcome: CallOutcome::of_message(answer), ..begun }
    }

    fn workload() -> UniqueWrites {
        UniqueWrites { first_key: 0, written: 0, foreign_keys: BTreeSet::new() }
    }

    fn history(key: u64, write: &str, reads: &[&str]) -> Vec<Call> {
        let reads = (1..).zip(reads).map(|(server, end)| call(server, json!({"type": "read", "key": key}), end));
        [call(1, json!({"type": "write", "key": key, "value": 7}), write)].into_iter().chain(reads).collect()
    }

    #[test]
    fn write_is_classified_by_outcome_and_final_reads() {
        let cases: [(&str, &[&str], &str); 14] = [
            ("ok", &["7", "7"], "valid"),
            ("ok", &["error 11", "timeout", "7"], "valid"),
            ("ok", &["error 20"], "missing on s1"),
            ("ok", &["null"], "missing on s1"),
            ("ok", &["7", "error 20"], "missing on s2; present on s1"),
            ("ok", &["7", "8"], "s2 returned 8"),
            ("ok", &["\"7\""], "s1 returned \"7\""),
            ("ok", &[], "undecided: 1 write could not be read back, and may be lost: no server could be asked"),
            ("ok", &["error 11"], "undecided: 1 write could not be read back, and may be lost: s1 rejected"),
            ("ok", &["error 13", "timeout"], "at s2, failed or timed out"),
            ("timeout", &["7", "error 20"], "valid"),
            ("timeout", &["8"], "(outcome unknown): s1 returned 8"),
            ("timeout", &["timeout"], "undecided"),
            ("error 11", &[], "valid"),
        ];
        for (write, reads, expected) in cases {
            let report = workload().check(&history(0, write, reads));
            let verdict = match (report.problems.first(), report.unknown.first()) {
                (Some(problem), _) => problem.text.clone(),
                (None, Some(reason)) => format!("undecided: {reason}"),
                (None, None) => "valid".to_owned(),
            };
            assert!(verdict.contains(expected), "{write}, {reads:?}: {verdict}");
        }
    }

    #[test]
    fn a_long_list_of_lost_writes_ends_with_a_count() {
        let operations: Vec<_> = (0..25).flat_map(|key| history(key, "ok", &["error 20"])).collect();
        let [problem] = &workload().check(&operations).problems[..] else { panic!("one problem") };
        assert!(problem.text.starts_with("25 of 25 acknowledged writes are lost:"), "{}", problem.text);
        assert!(problem.text.lines().nth(MAX_SHOWN + 1).unwrap().starts_with("  and 15 more"), "{}", problem.text);
        assert_eq!((problem.wrong.len(), problem.witnesses.len()), (MAX_SHOWN, MAX_SHOWN));
    }

    #[test]
    fn a_key_that_another_client_overwrote_is_undecided() {
        let mut workload = workload();
        workload.note_others(&[call(1, json!({"type": "write", "key": 0, "value": 8}), "ok")]);
        let report = workload.check(&history(0, "ok", &["8"]));
        assert_eq!((report.problems.len(), report.unknown.len()), (0, 1));
    }
}
