//! Reads saved histories: `history.jsonl` here, and those of other tools through `jepsen.rs`.
//!
//! Lines of the type `late` are skipped. They answer operations that had timed out, whose outcome stays unknown.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use serde_json::value::RawValue;
use splitbrain_core::base::{NodeName, Time, user_json};
use splitbrain_core::finding::Finding;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::WorkloadTag;
use splitbrain_core::trace::json_error_reason;
use splitbrain_core::wire::{ErrorCode, Stamp};

use crate::history::call::{Answer, Call, CallOutcome, Moment, Request};
use crate::history::error::{HISTORY_VERSION, HistoryError};
use crate::history::jepsen::{read_jepsen, starts_with_json_object};
use crate::history::pairing::{EventOrder, NANOSECONDS_PER_MICROSECOND, Pairing, Phase};

#[derive(Deserialize)]
struct Header {
    format: String,
    version: u32,
}

#[derive(Deserialize)]
struct Line<'a> {
    index: Option<u64>,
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

/// The line that replaces the omitted lines in a temporary run directory.
#[derive(Deserialize)]
struct Omission {
    kind: String,
    lines: u64,
}

/// A history that was read from a string.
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
    /// The text is not a history, or has no call.
    pub fn read(text: &str) -> Result<Self, HistoryError> {
        Self::read_with_warnings(text).map(|(history, _)| history)
    }

    /// Reads a history like [`SavedHistory::read`]. Also returns warnings about lines that are ambiguous or out of
    /// order.
    ///
    /// # Errors
    /// The text is not a history, or has no call.
    pub fn read_with_warnings(text: &str) -> Result<(Self, Vec<Finding>), HistoryError> {
        let is_own = starts_with_json_object(text.trim_start());
        let Pairing { calls, warnings, .. } = if is_own { read_own(text)? } else { read_jepsen(text)? };
        if calls.is_empty() {
            return Err(HistoryError::Empty);
        }
        Ok((Self { calls, is_own }, warnings.into_findings()))
    }
}

/// Reads the calls of a saved history, in the order of their invocations.
///
/// # Errors
/// The text is not a history, is one of another version, or is incomplete.
pub fn read_history(text: &str) -> Result<Vec<Call>, HistoryError> {
    read_own(text).map(|pairing| pairing.calls)
}

fn read_own(text: &str) -> Result<Pairing, HistoryError> {
    // Concatenated files have a byte-order mark at the start of each.
    let lines = text.lines().map(|line| line.trim_start_matches('\u{feff}'));
    let mut lines = (1..).zip(lines).filter(|(_, line)| !line.trim().is_empty());
    if !lines.next().is_some_and(|(_, line)| is_header(line)) {
        return Err(HistoryError::Header);
    }
    let mut pairing = Pairing::default();
    for (line, text) in lines {
        let explain = |reason: serde_json::Error| match serde_json::from_str(text) {
            Ok(Omission { kind, lines }) if kind == "omitted" => HistoryError::Omitted { line, lines },
            _ if is_header(text) => HistoryError::second_run(line),
            Ok(_) | Err(_) => HistoryError::Line { line, reason: json_error_reason(&reason) },
        };
        let parsed: Line<'_> = serde_json::from_str(text).map_err(explain)?;
        pairing.check_order(EventOrder { line, index: parsed.index, time: Some(parsed.time) })?;
        let phase = parsed.r#type;
        let function = parsed.f.clone();
        let call = parsed.call(line).map_err(explain)?;
        pairing.add(line, phase, Some(&function), call)?;
    }
    Ok(pairing)
}

fn is_header(line: &str) -> bool {
    let Ok(Header { format, version }) = serde_json::from_str(line) else { return false };
    format == "splitbrain history" && version == HISTORY_VERSION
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
        let begun = Moment { number, at: Time(time / NANOSECONDS_PER_MICROSECOND) };
        let mut found = None;
        let mut request = match key {
            None => {
                let mut body = user_json::canonical(&user_json::parse(self.value.get())?);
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
                other => return Err(serde::de::Error::custom(format!("unknown operation `{other}`"))),
            }),
        };
        // A `fail` alone says that the operation had no effect, so without a code it gets a definite one. Only the
        // codes of a workload's servers are checked again: earlier releases wrote `fail` for some that prove nothing.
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
    fn invalid_history_is_rejected_with_line_number() {
        assert!(matches!(read_history(""), Err(HistoryError::Header)));
        let newer = HEADER.replace("1}", "2}");
        assert!(matches!(read_history(&newer), Err(HistoryError::Header)));
        let wrong = r#"{"time":1,"process":0,"type":"invoke","f":"push","key":"a","value":null}"#;
        let message = read(wrong).unwrap_err().to_string();
        assert!(message.starts_with("invalid history at line 2: unknown operation `push`"), "{message}");
        let message = read(r#"{"kind":"omitted","lines":7}"#).unwrap_err().to_string();
        assert!(
            message.contains("7 lines are omitted at line 2; use `master --out DIR SCRIPT` to record"),
            "{message}"
        );
    }
}
