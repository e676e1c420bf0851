//! Reads saved histories: `history.jsonl` here, and those of other tools through `jepsen.rs`.
//!
//! Lines of the type `late` are skipped. They answer operations that had timed out, whose outcome stays unknown.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};

use crate::base::{NodeName, Time, counted};
use crate::history::call::{Answer, Call, CallOutcome, Moment, Request};
use crate::history::jepsen::read_jepsen;
use crate::store::{Operation, Value};
use crate::trace::WorkloadTag;
use crate::wire::{ErrorCode, Stamp};

/// The version of the format. It increases when a field or a type is removed or changes its meaning, and not when one
/// is added.
pub const HISTORY_VERSION: u32 = 1;

pub(super) const NANOSECONDS_IN_A_MICROSECOND: u64 = 1_000;

/// Why a history cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The first line is not the header of a history of this version.
    #[error("its first line is not that of a splitbrain history of version {HISTORY_VERSION}")]
    Header,
    /// Lines are missing, because the history is that of a temporary record, which leaves out the middle of a long run.
    #[error(
        "it is not whole, and a checker needs all of it: {} left out at its line {line}; `master --out DIR SCRIPT` records all \
         of a run",
        are(*.lines)
    )]
    Omitted {
        /// The number of the line that stands in place of the missing ones, from 1.
        line: u64,
        /// How many lines are missing.
        lines: u64,
    },
    /// A line does not belong to any history, or not to the lines before it.
    #[error("its line {line} is no part of a history: {reason}")]
    Line {
        /// The number of the line, from 1.
        line: u64,
        /// What is wrong.
        reason: String,
    },
    /// The state that each key has at first, as the user gave it, does not fit the history.
    #[error("--initial: {0}")]
    Initial(String),
    /// The text has no operation.
    #[error(
        "there is no operation in it; a history is a history.jsonl, Jepsen's EDN (`{{:process 0, :type :invoke, :f :read, :value nil}}`) \
         or its log (`jepsen.util - 0 :invoke :read nil`)"
    )]
    Empty,
}

/// Returns a count of lines as a subject with its verb: `1 line is`, `7 lines are`.
fn are(lines: u64) -> String {
    format!("{} {}", counted(lines, "line"), if lines == 1 { "is" } else { "are" })
}

#[derive(Deserialize)]
struct Header {
    format: String,
    version: u32,
}

#[derive(Deserialize)]
struct Line<'a> {
    #[serde(default)]
    event: u64,
    time: u64,
    process: i64,
    r#type: Phase,
    f: String,
    /// `None` for a message. An operation always has a key.
    key: Option<Value>,
    #[serde(borrow)]
    value: &'a RawValue,
    error: Option<LineError>,
    client: Option<NodeName>,
    server: Option<NodeName>,
    stamp: Option<Stamp>,
    workload: Option<WorkloadTag>,
}

#[derive(Deserialize)]
struct LineError {
    code: Option<ErrorCode>,
}

/// The line that a temporary record has in place of those that it leaves out.
#[derive(Deserialize)]
struct Omission {
    kind: String,
    lines: u64,
}

/// The `type` of a line: its call begins, or ended in this way.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Phase {
    Invoke,
    /// The call took effect.
    Ok,
    /// The call took no effect, and never will.
    Fail,
    /// The outcome of the call is unknown.
    Info,
    /// The answer to an operation that had timed out: its outcome stays unknown. Only histories of splitbrain have it.
    Late,
}

impl Phase {
    /// Returns the phase with this name in a history of Jepsen.
    pub fn of(name: &str) -> Option<Self> {
        match name {
            "invoke" => Some(Self::Invoke),
            "ok" => Some(Self::Ok),
            "fail" => Some(Self::Fail),
            "info" => Some(Self::Info),
            _ => None,
        }
    }
}

/// Joins the invocations and ends in a history to calls.
#[derive(Default)]
pub(super) struct Pairing {
    /// The calls, in the order of their invocations.
    pub calls: Vec<Call>,
    /// The indices of the calls in progress, by their processes.
    open: BTreeMap<i64, usize>,
}

impl Pairing {
    /// Adds the next event of a history. `call` is the call as far as the event describes it, and begins at the time of
    /// the event.
    pub fn add(&mut self, phase: Phase, call: Call) -> Result<(), HistoryError> {
        let (line, process) = (call.begun.number, call.process);
        let wrong = |what: &str| Err(HistoryError::Line { line, reason: format!("process {process} {what}") });
        match phase {
            Phase::Late => {}
            Phase::Invoke => {
                if self.open.insert(process, self.calls.len()).is_some() {
                    return wrong("begins an operation before its last one has ended");
                }
                self.calls.push(call);
            }
            Phase::Ok | Phase::Fail | Phase::Info => {
                let Some(place) = self.open.remove(&process) else {
                    return wrong("ends an operation that it has not begun");
                };
                let begun = &mut self.calls[place];
                (begun.ended, begun.outcome) = (Some(call.begun), call.outcome);
                begun.server = call.server.or(begun.server);
            }
        }
        Ok(())
    }
}

/// A history that was read from a text.
pub struct SavedHistory {
    /// The calls, in the order of their invocations.
    pub calls: Vec<Call>,
    /// Whether splitbrain wrote the history, and not another tool.
    pub is_own: bool,
}

impl SavedHistory {
    /// Reads a history in any format: `history.jsonl`, the EDN of Jepsen and Maelstrom, or the lines of Jepsen's log.
    ///
    /// # Errors
    /// The text is no history, or has no call.
    pub fn read(text: &str) -> Result<Self, HistoryError> {
        let text = text.trim_start_matches('\u{feff}');
        // A line of JSON begins with a quoted name, and one of EDN with a keyword.
        let is_own = text.trim_start().starts_with("{\"");
        let calls = if is_own { read_history(text.trim_start())? } else { read_jepsen(text)? };
        if calls.is_empty() { Err(HistoryError::Empty) } else { Ok(Self { calls, is_own }) }
    }
}

/// Reads the calls of a saved history, in the order of their invocations.
///
/// # Errors
/// The text is no history, is one of another version, or is incomplete.
pub fn read_history(text: &str) -> Result<Vec<Call>, HistoryError> {
    let mut lines = (1..).zip(text.lines());
    let header = lines.next().and_then(|(_, header)| serde_json::from_str(header).ok());
    let is_known = |header: &Header| header.format == "splitbrain history" && header.version == HISTORY_VERSION;
    header.filter(is_known).ok_or(HistoryError::Header)?;
    let mut pairing = Pairing::default();
    for (line, text) in lines {
        let read = serde_json::from_str(text).and_then(|parsed: Line<'_>| Ok((parsed.r#type, parsed.call(line)?)));
        let (phase, call) = read.map_err(|reason| match serde_json::from_str(text) {
            Ok(Omission { kind, lines }) if kind == "omitted" => HistoryError::Omitted { line, lines },
            Ok(_) | Err(_) => HistoryError::Line { line, reason: reason.to_string() },
        })?;
        pairing.add(phase, call)?;
    }
    Ok(pairing.calls)
}

/// Returns the calls that are operations on keys, also those that a workload made by messages.
#[must_use]
pub fn on_keys(calls: &[Call]) -> Vec<Call> {
    calls.iter().filter_map(|call| call.on_key().map(Cow::into_owned)).collect()
}

impl Line<'_> {
    /// Returns the call as far as this line, the one with this number, describes it. `begun` is the time of the line,
    /// also if the line is the end of the call.
    fn call(self, number: u64) -> serde_json::Result<Call> {
        fn value<T: DeserializeOwned>(value: &RawValue) -> serde_json::Result<T> {
            serde_json::from_str(value.get())
        }
        let Line { event, time, process, r#type: phase, f, key, client, server, stamp, workload, error, .. } = self;
        let begun = Moment { number, at: Time(time / NANOSECONDS_IN_A_MICROSECOND) };
        let mut found = None;
        let mut request = match key {
            None => {
                let mut body: Json = value(self.value)?;
                // A field can be set only in an object.
                if !body.is_object() {
                    body = json!({});
                }
                body["type"] = if phase == Phase::Ok { format!("{f}_ok") } else { f }.into();
                Request::Message(body)
            }
            Some(key) => Request::Operation(match f.as_str() {
                "put" => Operation::Put { key, value: value(self.value)? },
                "get" => {
                    found = value(self.value)?;
                    Operation::Get { key }
                }
                "cas" => {
                    let [from, to] = value(self.value)?;
                    Operation::Cas { key, from, to }
                }
                other => return Err(serde::de::Error::custom(format!("there is no operation `{other}`"))),
            }),
        };
        // A `fail` says by itself that the operation had no effect, so without a code it gets a definite one. Only the
        // codes of a workload's servers are judged again: earlier releases wrote `fail` for some that prove nothing.
        let code = error.and_then(|error| error.code).unwrap_or(ErrorCode::TEMPORARILY_UNAVAILABLE);
        let outcome = match (phase, &mut request) {
            (Phase::Ok, Request::Operation(_)) => CallOutcome::Answered(Answer::Operation { found, stamp }),
            (Phase::Ok, Request::Message(answer)) => CallOutcome::Answered(Answer::Message(answer.take())),
            (Phase::Fail, Request::Operation(_)) => CallOutcome::Refused(code),
            (Phase::Fail, Request::Message(_)) => CallOutcome::of_error(code),
            (Phase::Invoke | Phase::Info | Phase::Late, _) => CallOutcome::Unknown,
        };
        let is_last = workload.as_ref().is_some_and(|workload| workload.is_last);
        // Other tools may write a history without clients. Then each process counts as one.
        let client = client.unwrap_or_else(|| NodeName::client(u32::try_from(process).unwrap_or(u32::MAX)));
        Ok(Call { process, client, server, request, event, begun, ended: None, outcome, workload, is_last })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "{\"format\":\"splitbrain history\",\"version\":1}\n";

    fn read(lines: &str) -> Result<Vec<Call>, HistoryError> {
        read_history(&format!("{HEADER}{lines}"))
    }

    #[test]
    fn what_is_no_history_is_refused_with_its_place() {
        assert!(matches!(read_history(""), Err(HistoryError::Header)));
        let newer = HEADER.replace("1}", "2}");
        assert!(matches!(read_history(&newer), Err(HistoryError::Header)));
        let wrong = r#"{"time":1,"process":0,"type":"invoke","f":"push","key":"a","value":null}"#;
        let said = read(wrong).unwrap_err().to_string();
        assert!(said.starts_with("its line 2 is no part of a history: there is no operation `push`"), "{said}");
        let said = read(r#"{"kind":"omitted","lines":7}"#).unwrap_err().to_string();
        assert!(said.contains("7 lines are left out at its line 2; `master --out DIR SCRIPT` records all"), "{said}");
    }
}
