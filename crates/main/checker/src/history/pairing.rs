//! Joins the invocations and completions of a history to calls, and finds events that contradict each other.
//!
//! A contradiction is an error if no verdict can be trusted, and a warning if the order of the lines still gives one.

use std::collections::BTreeMap;

use serde::Deserialize;
use splitbrain_core::finding::{Code, Finding};

use crate::history::call::{Call, Request};
use crate::history::error::HistoryError;
use crate::history::value::quoted;

pub(super) const NANOSECONDS_PER_MICROSECOND: u64 = 1_000;

/// The `type` of an event: its call begins, or ended in this way.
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
    /// The response to an operation that had timed out: its outcome stays unknown. Only histories of splitbrain have
    /// it.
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

/// Where an event is in its file, and where it says that it is in the run.
#[derive(Clone, Copy)]
pub(super) struct EventOrder {
    pub line: u64,
    pub index: Option<u64>,
    /// The time in nanoseconds.
    pub time: Option<u64>,
}

/// The kinds of warnings about a history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WarningKind {
    Index,
    Time,
    DuplicateKey,
    ChangedValue,
    Keys,
    Truncated,
    /// An event is left out, so the check cannot cover the whole history.
    Unreadable,
}

/// The first warning of each kind. Further ones are only counted.
#[derive(Default)]
pub(super) struct HistoryWarnings(BTreeMap<WarningKind, Warning>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Warning {
    line: u64,
    text: String,
    /// How many further warnings of this kind there were.
    more: u64,
}

impl HistoryWarnings {
    pub fn add(&mut self, kind: WarningKind, line: u64, text: impl FnOnce() -> String) {
        if let Some(first) = self.0.get_mut(&kind) {
            first.more += 1;
        } else {
            self.0.insert(kind, Warning { line, text: text(), more: 0 });
        }
    }

    /// Returns the warnings in the order of their lines.
    pub fn into_findings(self) -> Vec<Finding> {
        let mut warnings: Vec<_> = self.0.into_iter().map(|(kind, warning)| (warning, kind)).collect();
        warnings.sort();
        let finding = |(Warning { line, text, more }, kind)| {
            let code = if kind == WarningKind::Unreadable { Code::UnreadableEvent } else { Code::IrregularHistory };
            let others = if more == 0 { String::new() } else { format!(" (and {more} more like this)") };
            Finding::new(code, format!("line {line}: {text}{others}"))
        };
        warnings.into_iter().map(finding).collect()
    }
}

/// The calls of a history so far.
#[derive(Default)]
pub(super) struct Pairing {
    /// The calls, in the order of their invocations.
    pub calls: Vec<Call>,
    pub warnings: HistoryWarnings,
    /// The index in `calls` and the line of each call in progress, by its process.
    open: BTreeMap<i64, (usize, u64)>,
    last: Option<EventOrder>,
}

impl Pairing {
    /// Checks that the index and the time of an event are not before those of the previous one.
    pub fn check_order(&mut self, order: EventOrder) -> Result<(), HistoryError> {
        let Some(last) = self.last.replace(order) else { return Ok(()) };
        let is_earlier = order.time.zip(last.time).is_some_and(|(time, before)| time < before);
        let by_lines = "events are checked in file order";
        if let (Some(index), Some(before)) = (order.index, last.index) {
            // An index of 0 alone may be a misplaced event. A new run also has no pending call, or a reset clock.
            let restarts = index == 0 && before > 0;
            if restarts && (self.open.is_empty() || is_earlier) {
                return Err(HistoryError::second_run(order.line));
            }
            if index <= before {
                self.warnings.add(WarningKind::Index, order.line, || {
                    let line = last.line;
                    format!("`index` is {index}, but the previous event (line {line}) has `index` {before}; {by_lines}")
                });
            }
        }
        if is_earlier {
            let text = || format!("the timestamp is earlier than the one on line {}; {by_lines}", last.line);
            self.warnings.add(WarningKind::Time, order.line, text);
        }
        Ok(())
    }

    /// Returns the call that a process has in progress, and the line of its invocation.
    pub fn invocation(&self, process: i64) -> Option<(&Call, u64)> {
        self.open.get(&process).map(|&(index, line)| (&self.calls[index], line))
    }

    /// Adds the event in a line. `call` is the call as far as the event describes it, and begins at the time of the
    /// event. `function` is the name of its operation, if the event has one.
    pub fn add(&mut self, line: u64, phase: Phase, function: Option<&str>, call: Call) -> Result<(), HistoryError> {
        let process = call.process;
        let wrong = |what: String| Err(HistoryError::Line { line, reason: format!("process {process} {what}") });
        match phase {
            Phase::Late => {}
            Phase::Invoke => {
                if let Some((_, earlier)) = self.open.insert(process, (self.calls.len(), line)) {
                    return wrong(format!("invokes an operation while its operation on line {earlier} is pending"));
                }
                self.calls.push(call);
            }
            Phase::Ok | Phase::Fail | Phase::Info => {
                let Some((index, invoked)) = self.open.remove(&process) else {
                    return wrong("completes an operation that it has not invoked".to_owned());
                };
                let begun = &mut self.calls[index];
                if let Some([asked, done]) = difference(begun, &call, function) {
                    return wrong(format!("completes {done}, but invoked {asked} on line {invoked}"));
                }
                begun.ended = Some(call.begun);
                begun.outcome = call.outcome;
                begun.server = call.server.or(begun.server);
            }
        }
        Ok(())
    }
}

/// Returns the operations of an invocation and its completion, if they differ.
fn difference(invocation: &Call, completion: &Call, function: Option<&str>) -> Option<[String; 2]> {
    let [asked, done] = match (&invocation.request, &completion.request) {
        (Request::Operation(asked), Request::Operation(done)) if asked == done => return None,
        (Request::Operation(asked), Request::Operation(done)) => [asked.to_string(), done.to_string()],
        (Request::Operation(asked), Request::Message(_)) => [asked.to_string(), function?.to_owned()],
        (Request::Message(_), _) if invocation.kind() == function? => return None,
        (Request::Message(_), _) => [invocation.kind().to_owned(), function?.to_owned()],
    };
    Some([quoted(&asked), quoted(&done)])
}
