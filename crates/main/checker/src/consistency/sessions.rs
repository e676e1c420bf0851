//! Checks what an eventually consistent store promises a client: no key goes back to an older write.
//!
//! Under gossip every write has a stamp, and of two writes the one with the greater stamp is the newer. So the stamps
//! of the responses to a client show whether the four session guarantees hold. Source: Terry et al. 1994, "Session
//! Guarantees for Weakly Consistent Replicated Data".

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Verdict, counted};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::{ErrorCode, Stamp};

use crate::consistency::stamped_writes::{StampMismatch, StampedWrites};
use crate::consistency::verdict::HistoryVerdict;
use crate::history::{Call, CallOutcome};

/// A write that a client has made or read, with the call that did so.
#[derive(Clone, Copy)]
struct KnownWrite<'h> {
    stamp: Stamp,
    call: &'h Call,
}

/// The newest writes that a client has made or read.
#[derive(Default)]
struct Session<'h> {
    /// The newest write of each key.
    keys: BTreeMap<&'h Value, KnownWrite<'h>>,
    /// The newest write of all keys.
    newest: Option<KnownWrite<'h>>,
}

/// Checks the session of each client, in a history of operations on keys. Where responses have stamps, these decide.
/// Else a value is checked if it was read from a server that had acknowledged a write of the client.
#[must_use]
pub fn judge_sessions(calls: &[Call]) -> HistoryVerdict {
    let mut sessions: BTreeMap<NodeName, Session<'_>> = BTreeMap::new();
    let writes = StampedWrites::of(calls);
    let mut checked = 0;
    let mut problems = Vec::new();
    for (index, call) in calls.iter().enumerate().filter(|(_, call)| call.succeeded().is_some()) {
        let session = sessions.entry(call.client).or_default();
        let violation = if call.stamp().is_some() || session.keys.contains_key(call.operation().key()) {
            let violation = session.check(call);
            session.record(call);
            violation
        } else if let Some(write) = own_write_before_read(calls, index) {
            check_unstamped_read(calls, index, write)
        } else {
            continue;
        };
        checked += 1;
        if let Some(problem) = violation {
            problems.push(problem);
        } else if let Some(mismatch) = writes.find_mismatch(call) {
            problems.push(explain_mismatch(call, &mismatch));
        }
    }
    if checked == 0 {
        return HistoryVerdict::new(Verdict::Undecided, "no response can be attributed to a specific write".to_owned());
    }
    let clients = counted(sessions.len() as u64, "client");
    if problems.is_empty() {
        return HistoryVerdict::new(Verdict::Passed, format!("{} of {clients}", counted(checked, "answer")));
    }
    let mut text = format!("checked {} to {clients}", counted(checked, "response"));
    for problem in &problems {
        text.push('\n');
        text.push_str(&problem.text);
    }
    HistoryVerdict { verdict: Verdict::Failed, text, problems }
}

/// Returns whether every read was refused with `ERR_DEP` by a server that may lack the client's last write of the key.
///
/// Such a refusal is how a correct server keeps the guarantees, so it is evidence for them.
#[must_use]
pub fn has_only_justified_refusals(calls: &[Call]) -> bool {
    let mut acknowledged_by = BTreeMap::new();
    for call in calls {
        let client_and_key = (call.client, call.operation().key());
        if matches!(call.operation(), Operation::Put { .. }) {
            if call.succeeded().is_some() {
                acknowledged_by.insert(client_and_key, call.server);
            }
            continue;
        }
        let is_refused = call.outcome == CallOutcome::Refused(ErrorCode::DEPENDENCIES_NOT_SATISFIED);
        let may_lack_write = acknowledged_by.get(&client_and_key).is_some_and(|server| *server != call.server);
        if !is_refused || !may_lack_write {
            return false;
        }
    }
    true
}

impl<'h> Session<'h> {
    /// Returns a violation if the result of a call is older than a write that the client already knows.
    fn check(&self, call: &Call) -> Option<Problem> {
        let key = call.operation().key();
        let is_read = call.written().is_none();
        // A write must be newer than all that its client knows, of any key. A read must not be older than what its
        // client knows of this key.
        let known = if is_read { *self.keys.get(key)? } else { self.newest? };
        let is_older = match call.stamp() {
            Some(stamp) if is_read => stamp < known.stamp,
            Some(stamp) => stamp <= known.stamp,
            // A read without a stamp found no value, although the client knows one.
            None => is_read,
        };
        if is_older { Some(explain(call, known.call)) } else { None }
    }

    /// Adds the write that a call made or read to what the client knows.
    fn record(&mut self, call: &'h Call) {
        let Some(stamp) = call.stamp() else { return };
        let key = call.operation().key();
        let write = KnownWrite { stamp, call };
        if self.keys.get(key).is_none_or(|known| known.stamp < stamp) {
            self.keys.insert(key, write);
        }
        if self.newest.is_none_or(|known| known.stamp < stamp) {
            self.newest = Some(write);
        }
    }
}

/// If the call at `index` is a read, returns the index of its client's last write to that key which the same server
/// acknowledged.
fn own_write_before_read(calls: &[Call], index: usize) -> Option<usize> {
    let read = &calls[index];
    if read.written().is_some() {
        return None;
    }
    calls[..index].iter().rposition(|other| {
        let is_acknowledged_there = other.succeeded().is_some() && other.server == read.server;
        other.client == read.client && is_acknowledged_there && writes_key_of(other, read)
    })
}

fn writes_key_of(call: &Call, read: &Call) -> bool {
    call.written().is_some() && call.operation().key() == read.operation().key()
}

/// Returns a violation if the read at `index` found a value that is impossible after its client's write at `own_write`.
fn check_unstamped_read(calls: &[Call], index: usize, own_write: usize) -> Option<Problem> {
    let read = &calls[index];
    // A write that begins while the read waits for its response may come first.
    let meanwhile = calls[index..].iter().take_while(|other| Some(other.begun) < read.ended).count();
    for (other_index, other) in calls[..index + meanwhile].iter().enumerate().rev() {
        // Only the client's own earlier writes are certainly overwritten, and only if their outcome is known.
        let is_overwritten =
            other_index < own_write && other.client == read.client && other.outcome != CallOutcome::Unknown;
        if !is_overwritten && writes_key_of(other, read) && other.written() == read.found() {
            return None;
        }
    }
    Some(explain(read, &calls[own_write]))
}

/// Describes a successful call: `get c1 x: 1 (from s2)`.
fn describe(call: &Call) -> String {
    let result = match (call.operation(), call.found()) {
        (Operation::Get { .. }, Some(value)) => value.canonical().to_string(),
        (Operation::Get { .. }, None) => "nothing".to_owned(),
        (Operation::Put { .. } | Operation::Cas { .. }, _) => "ok".to_owned(),
    };
    match call.server {
        Some(server) => format!("{}: {result} (from {server})", call.command()),
        None => format!("{}: {result}", call.command()),
    }
}

fn explain_mismatch(read: &Call, mismatch: &StampMismatch) -> Problem {
    let what = match mismatch {
        StampMismatch::UnknownValue => "a read returned a value that no client wrote with that stamp",
        StampMismatch::AppliedTwice => "a server gave one write two stamps, so it has applied a repeated request again",
    };
    let reason = format!("{what}: {}", describe(read));
    let kind = FailureKind::Violation { reason: reason.clone() };
    Problem { kind: Some(kind), ..Problem::of([read.event], reason) }
}

/// Describes the guarantee that a response breaks, with the write that the client knew already.
fn explain(call: &Call, known: &Call) -> Problem {
    let is_read = call.written().is_none();
    let was_read = known.written().is_none();
    let guarantee = match (is_read, was_read) {
        (true, false) => "read-your-writes",
        (true, true) => "monotonic-reads",
        (false, false) => "monotonic-writes",
        (false, true) => "writes-follow-reads",
    };
    let line = |call: &Call| format!("\n  at {} s  {}", call.ended.expect("the call succeeded").at, describe(call));
    let what = if is_read { "a read returned a value older than" } else { "a write was ordered before" };
    let lines = line(known) + &line(call);
    let text = format!("{guarantee} violation: {what} one that the client had already read or written{lines}");
    let earlier = describe(known);
    let later = describe(call);
    let kind = if is_read {
        FailureKind::StaleRead { earlier, later }
    } else {
        FailureKind::ReorderedWrite { earlier, later }
    };
    Problem { kind: Some(kind), ..Problem::of([call.event], text).against([known.event]) }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Draw, Incarnation, Rng};

    use super::*;
    use crate::history::{Answer, read_history};

    /// Returns the calls of client c1 that were answered: the operation, its value, and the clock of the stamp, 0 if
    /// there is none.
    fn history(operations: &[(&str, &str, u64)]) -> Vec<Call> {
        let line = |(f, value, clock): &(&str, &str, u64)| {
            let stamp = match clock {
                0 => String::new(),
                clock => format!(r#","stamp":{{"clock":{clock},"server":"s1","incarnation":0}}"#),
            };
            let line =
                format!(r#"{{"time":1000,"process":0,"client":"c1","f":"{f}","key":"x","value":{value},"server":"s1""#);
            format!("{line},\"type\":\"invoke\"}}\n{line},\"type\":\"ok\"{stamp}}}\n")
        };
        let header = "{\"format\":\"splitbrain history\",\"version\":1}\n".to_owned();
        read_history(&(header + &operations.iter().map(line).collect::<String>())).unwrap()
    }

    /// Three clients use one register without stamps. Each operation takes effect at a drawn moment before its
    /// response.
    #[test]
    fn linearizable_store_satisfies_session_guarantees() {
        for seed in 0..300 {
            let mut rng = Rng::new(Draw::of(seed));
            let mut text = "{\"format\":\"splitbrain history\",\"version\":1}\n".to_owned();
            // For each client that waits: its operation, the value, and whether the operation has taken effect.
            let mut held = 0;
            let mut waiting = [None; 3];
            for time in 1..100 {
                let client = rng.index(3);
                let mut line = |phase: &str, f: &str, value: u64| {
                    let value = (value > 0).then_some(value);
                    let event = serde_json::json!({"time": time, "process": client, "client": format!("c{client}"),
                        "type": phase, "f": f, "key": "x", "value": value, "server": "s1"});
                    text += &format!("{event}\n");
                };
                waiting[client] = match waiting[client] {
                    None => {
                        let (f, value) = rng.one_of(&[("get", 0), ("put", time)]);
                        line("invoke", f, value);
                        Some((f, value, false))
                    }
                    Some((f, value, false)) => {
                        held = if f == "put" { value } else { held };
                        Some((f, held, true))
                    }
                    Some((f, value, true)) => {
                        line("ok", f, value);
                        None
                    }
                };
            }
            let result = judge_sessions(&read_history(&text).unwrap());
            assert_eq!(result.verdict, Verdict::Passed, "seed {seed}: {}", result.text);
        }
    }

    #[test]
    fn value_of_a_read_must_fit_its_stamp() {
        for (value, clock, verdict) in [
            ("2", 4, Verdict::Passed),
            ("2", 5, Verdict::Failed),
            ("1", 4, Verdict::Failed),
            ("7", 4, Verdict::Failed),
            ("7", 5, Verdict::Failed),
        ] {
            let calls = history(&[("put", "1", 3), ("put", "2", 4), ("get", value, clock)]);
            assert_eq!(judge_sessions(&calls).verdict, verdict, "{value} at {clock}");
        }
        let preloaded = history(&[("get", "7", 1), ("put", "1", 2)]);
        assert_eq!(judge_sessions(&preloaded).verdict, Verdict::Passed);
    }

    #[test]
    fn only_another_process_may_stamp_a_write_again() {
        for (server, incarnation, verdict) in
            [("s1", 0, Verdict::Failed), ("s2", 0, Verdict::Passed), ("s1", 1, Verdict::Passed)]
        {
            let stamp = Stamp { clock: 5, server: server.parse().unwrap(), incarnation: Incarnation(incarnation) };
            let mut calls = history(&[("put", "1", 3), ("get", "1", 3)]);
            let CallOutcome::Answered(Answer::Operation { stamp: of_read, .. }) = &mut calls[1].outcome else {
                panic!("the read succeeded")
            };
            *of_read = Some(stamp);
            assert_eq!(judge_sessions(&calls).verdict, verdict, "{stamp:?}");
        }
    }

    #[test]
    fn refusal_is_justified_only_after_a_write_at_another_server() {
        let is_justified = |writer: &str, server: &str, error: ErrorCode| {
            let mut calls = history(&[("put", "1", 1), ("get", "1", 1)]);
            calls[0].client = writer.parse().unwrap();
            calls[0].server = Some("s1".parse().unwrap());
            calls[1].client = "c1".parse().unwrap();
            calls[1].server = Some(server.parse().unwrap());
            calls[1].outcome = CallOutcome::Refused(error);
            has_only_justified_refusals(&calls)
        };
        assert!(is_justified("c1", "s2", ErrorCode::DEPENDENCIES_NOT_SATISFIED));
        assert!(!is_justified("c1", "s1", ErrorCode::DEPENDENCIES_NOT_SATISFIED));
        assert!(!is_justified("c2", "s2", ErrorCode::DEPENDENCIES_NOT_SATISFIED));
        assert!(!is_justified("c1", "s2", ErrorCode::PRECONDITION_FAILED));
    }

    #[test]
    fn each_session_guarantee_violation_is_detected() {
        let good = history(&[("get", "null", 0), ("put", "1", 1), ("get", "1", 1), ("get", "1", 1), ("put", "3", 5)]);
        assert_eq!(judge_sessions(&good).text, "4 answers of 1 client");
        for (guarantee, operations) in [
            ("read-your-writes", [("put", "1", 3), ("get", "0", 2)]),
            ("read-your-writes", [("put", "1", 3), ("get", "null", 0)]),
            ("monotonic-reads", [("get", "1", 3), ("get", "0", 2)]),
            ("monotonic-writes", [("put", "1", 3), ("put", "2", 3)]),
            ("writes-follow-reads", [("get", "1", 3), ("put", "2", 2)]),
        ] {
            let result = judge_sessions(&history(&operations));
            assert_eq!(result.verdict, Verdict::Failed);
            assert!(result.text.contains(guarantee), "{guarantee}: {}", result.text);
        }
        assert_eq!(judge_sessions(&history(&[("put", "1", 0)])).verdict, Verdict::Undecided);
        // Without stamps only the client's own writes show what it may read.
        for (read, verdict) in [("2", Verdict::Passed), ("1", Verdict::Failed), ("7", Verdict::Failed)] {
            let own = history(&[("put", "1", 0), ("put", "2", 0), ("get", read, 0)]);
            assert_eq!(judge_sessions(&own).verdict, verdict, "{read}");
        }
    }
}
