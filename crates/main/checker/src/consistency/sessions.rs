//! Judges what an eventually consistent store promises a client: no key goes back to an older write.
//!
//! Under gossip every write has a stamp, and of two writes the one with the greater stamp is the newer. So the stamps
//! of the answers to a client show whether the four session guarantees hold. Source: Terry et al. 1994, "Session
//! Guarantees for Weakly Consistent Replicated Data".

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Verdict, counted};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::Stamp;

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

/// Judges the session of each client, in a history of operations on keys. Where answers have stamps, these decide. Else
/// a value is judged if it was read from a server that had acknowledged a write of the client.
#[must_use]
pub fn judge_sessions(calls: &[Call]) -> HistoryVerdict {
    let mut sessions: BTreeMap<NodeName, Session<'_>> = BTreeMap::new();
    let (mut judged, mut violated) = (0, Vec::<Problem>::new());
    for (index, call) in calls.iter().enumerate().filter(|(_, call)| call.succeeded().is_some()) {
        let session = sessions.entry(call.client).or_default();
        if call.stamp().is_some() || session.keys.contains_key(call.operation().key()) {
            judged += 1;
            violated.extend(session.take(call));
        } else if let Some(flaw) = flaw_of_value(calls, index) {
            judged += 1;
            violated.extend(flaw);
        }
    }
    let exercised = format!("{} of {}", counted(judged, "answer"), counted(sessions.len() as u64, "client"));
    let (verdict, text) = match (judged, violated.is_empty()) {
        (0, _) => (Verdict::Undecided, "no response can be attributed to a specific write".to_owned()),
        (_, true) => (Verdict::Passed, exercised),
        (_, false) => {
            let clients = counted(sessions.len() as u64, "client");
            let checked = format!("checked {} to {clients}", counted(judged, "response"));
            (Verdict::Failed, violated.iter().fold(checked, |text, problem| text + "\n" + &problem.text))
        }
    };
    HistoryVerdict { verdict, text, problems: violated }
}

impl<'h> Session<'h> {
    /// Adds an answer to what the client knows. Returns an explanation if the answer is older than that.
    fn take(&mut self, call: &'h Call) -> Option<Problem> {
        let (key, is_read) = (call.operation().key(), call.written().is_none());
        // A write must be newer than all that its client knows, of any key. A read must not be older than what its
        // client knows of this key.
        let known = if is_read { self.keys.get(key).copied() } else { self.newest };
        let is_older = |known: &KnownWrite<'_>| match call.stamp() {
            Some(stamp) if is_read => stamp < known.stamp,
            Some(stamp) => stamp <= known.stamp,
            // A read without a stamp found no value, although the client knows one.
            None => is_read,
        };
        let flaw = known.filter(is_older).map(|known| explain(call, known.call));
        if let Some(stamp) = call.stamp() {
            let new = KnownWrite { stamp, call };
            let is_newer = |known: &KnownWrite<'_>| known.stamp >= stamp;
            if !self.keys.get(key).is_some_and(is_newer) {
                self.keys.insert(key, new);
            }
            if !self.newest.as_ref().is_some_and(is_newer) {
                self.newest = Some(new);
            }
        }
        flaw
    }
}

/// Judges the call with this index, which has no stamp, by the client's last write of the key that the same server
/// acknowledged before. The outer result is `None` if there is no such write, and the inner one if the read may find
/// this value.
fn flaw_of_value(calls: &[Call], index: usize) -> Option<Option<Problem>> {
    let (before, read) = (&calls[..index], &calls[index]);
    if read.written().is_some() {
        return None;
    }
    let is_own = |other: &Call| other.client == read.client;
    let writes_there = |other: &Call| other.written().is_some() && other.operation().key() == read.operation().key();
    let is_taken = |other: &Call| other.succeeded().is_some() && other.server == read.server;
    let last = before.iter().rposition(|other| is_own(other) && is_taken(other) && writes_there(other))?;
    // The read may find that write, one of another client, or one of unknown outcome. The client's earlier writes are
    // overwritten.
    let may_be = |(index, other): (usize, &Call)| {
        let is_open = index >= last || !is_own(other) || other.outcome == CallOutcome::Unknown;
        is_open && writes_there(other) && other.written() == read.found()
    };
    // A write that begins while the read waits for its answer may come first.
    let meanwhile = calls[index..].iter().take_while(|other| Some(other.begun) < read.ended).count();
    let is_possible = calls[..index + meanwhile].iter().enumerate().rev().any(may_be);
    Some((!is_possible).then(|| explain(read, &before[last])))
}

/// Describes the guarantee that an answer breaks, with the write that the client knew already.
fn explain(call: &Call, known: &Call) -> Problem {
    let [is_read, was_read] = [call, known].map(|call| call.written().is_none());
    let guarantee = match (is_read, was_read) {
        (true, false) => "read-your-writes",
        (true, true) => "monotonic-reads",
        (false, false) => "monotonic-writes",
        (false, true) => "writes-follow-reads",
    };
    let answered = |call: &Call| {
        let answer = match call.operation() {
            Operation::Get { .. } => {
                call.found().map_or_else(|| "nothing".to_owned(), |value| value.canonical().to_string())
            }
            Operation::Put { .. } | Operation::Cas { .. } => "ok".to_owned(),
        };
        let server = call.server.map(|server| format!(" (from {server})")).unwrap_or_default();
        format!("{}: {answer}{server}", call.command())
    };
    let line = |call: &Call| format!("\n  at {} s  {}", call.ended.expect("the call succeeded").at, answered(call));
    let what = if is_read { "a read returned a value older than" } else { "a write was ordered before" };
    let lines = line(known) + &line(call);
    let text = format!("{guarantee} violation: {what} one that the client had already read or written{lines}");
    let (earlier, later) = (answered(known), answered(call));
    let kind = if is_read {
        FailureKind::StaleRead { earlier, later }
    } else {
        FailureKind::ReorderedWrite { earlier, later }
    };
    Problem { kind: Some(kind), ..Problem::of([call.event], text).against([known.event]) }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Draw, Rng};

    use super::*;
    use crate::history::read_history;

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

    /// Three clients use one register without stamps. Each operation takes effect at a drawn moment before its answer.
    #[test]
    fn a_linearizable_store_keeps_every_session() {
        for seed in 0..300 {
            let mut rng = Rng::new(Draw::of(seed));
            let mut text = "{\"format\":\"splitbrain history\",\"version\":1}\n".to_owned();
            // For each client that waits: its operation, the value, and whether the operation has taken effect.
            let (mut held, mut waiting) = (0, [None; 3]);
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
            let said = judge_sessions(&read_history(&text).unwrap());
            assert_eq!(said.verdict, Verdict::Passed, "seed {seed}: {}", said.text);
        }
    }

    #[test]
    fn a_client_never_sees_a_key_go_back() {
        let good = history(&[("get", "null", 0), ("put", "1", 1), ("get", "1", 1), ("get", "2", 4), ("put", "3", 5)]);
        assert_eq!(judge_sessions(&good).text, "4 answers of 1 client");
        for (guarantee, operations) in [
            ("read-your-writes", [("put", "1", 3), ("get", "0", 2)]),
            ("read-your-writes", [("put", "1", 3), ("get", "null", 0)]),
            ("monotonic-reads", [("get", "1", 3), ("get", "0", 2)]),
            ("monotonic-writes", [("put", "1", 3), ("put", "2", 3)]),
            ("writes-follow-reads", [("get", "1", 3), ("put", "2", 2)]),
        ] {
            let said = judge_sessions(&history(&operations));
            assert_eq!(said.verdict, Verdict::Failed);
            assert!(said.text.contains(guarantee), "{guarantee}: {}", said.text);
        }
        assert_eq!(judge_sessions(&history(&[("put", "1", 0)])).verdict, Verdict::Undecided);
        // Without stamps only the client's own writes show what it may read.
        for (read, verdict) in [("2", Verdict::Passed), ("1", Verdict::Failed), ("7", Verdict::Failed)] {
            let own = history(&[("put", "1", 0), ("put", "2", 0), ("get", read, 0)]);
            assert_eq!(judge_sessions(&own).verdict, verdict, "{read}");
        }
    }
}
