//! Checks the workloads of saved histories again: those of a record, and of Jepsen and Maelstrom.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use crate::base::{NodeName, Span, Time, Verdict, counted};
use crate::history::{
    Answer, Call, CallOutcome, HistoryError, Moment, Request, SavedHistory, kind_of_body, read_value,
};
use crate::trace::Problem;
use crate::trace::WorkloadTag;
use crate::workload::{
    ConsistencyModel, Topology, WORKLOADS, WorkloadKind, WorkloadOptions, outcome_of, what_never_succeeded,
};

/// A workload that was read from a history.
pub struct SavedWorkload {
    kind: &'static WorkloadKind,
    /// The isolation level that its transactions were promised, if the history names it.
    consistency: Option<ConsistencyModel>,
    operations: Vec<Call>,
    /// The requests outside the workload that servers got before its end.
    others: Vec<Call>,
    /// What each key holds before the first transaction; `null` for nothing.
    initial: Json,
    /// Whether the workload was run by the master, for which each kind of request must have succeeded.
    is_own: bool,
}

/// How long a pause without any request must be for the reads after it to be the final ones.
const FINAL_READ_PAUSE: Span = Span::seconds(10);
/// The greatest distance between two elements of a set: each number between them takes some memory.
const WIDEST: u64 = 1_000_000;

/// The names of workloads as models on the command line, each with the name in [`WORKLOADS`].
pub const MODELS: [(&str, &str); 5] = [
    ("list-append", "txn-list-append"),
    ("rw-register", "txn-rw-register"),
    ("broadcast", "broadcast"),
    ("g-set", "g-set"),
    ("pn-counter", "pn-counter"),
];

/// Returns the workloads of a history. One of Jepsen is taken for a workload if it has transactions, `:broadcast` or
/// `:final?`, or if `name` names one: an `:add` may also be an operation on a single server.
///
/// # Errors
/// The history has elements that are too far apart.
pub fn workloads_of(history: &SavedHistory, name: Option<&str>) -> Result<Vec<SavedWorkload>, HistoryError> {
    if history.is_own {
        return Ok(of_run(&history.calls));
    }
    let mut operations = as_messages(&history.calls, name);
    let named = WORKLOADS.iter().find(|workload| Some(workload.name) == name);
    let Some(kind) = named.or_else(|| kind_of_requests(&operations)) else { return Ok(Vec::new()) };
    operations.retain(|operation| belongs_to(operation.body(), kind.name));
    if operations.is_empty() {
        return Ok(Vec::new());
    }
    mark_last_reads(&mut operations);
    if let Some(line) = line_too_far_away(&operations) {
        let reason = format!("elements are whole numbers, and no two are further apart than {WIDEST}");
        return Err(HistoryError::Line { line, reason });
    }
    Ok(vec![SavedWorkload {
        kind,
        consistency: None,
        operations,
        others: Vec::new(),
        initial: Json::Null,
        is_own: false,
    }])
}

impl SavedWorkload {
    /// Takes a state, written as in a history, for the one in which the servers were at first.
    ///
    /// # Errors
    /// The workload has no such state.
    pub fn begin_with(&mut self, state: &str) -> Result<(), String> {
        let state = read_value(state)?;
        let elements = state.as_array().filter(|list| list.iter().all(Json::is_u64));
        let additions: Vec<Json> = match (self.kind.name, elements) {
            ("txn-rw-register", _) => Vec::new(),
            ("txn-list-append", _) if state.is_array() => Vec::new(),
            ("pn-counter", _) if state.is_i64() => vec![json!({"type": "add", "delta": state})],
            ("g-set", Some(elements)) => elements.iter().map(|one| json!({"type": "add", "element": one})).collect(),
            ("broadcast", Some(elements)) => {
                elements.iter().map(|one| json!({"type": "broadcast", "message": one})).collect()
            }
            (name, _) => return Err(format!("servers of {name} cannot begin with `{state}`")),
        };
        let first = Moment { number: 0, at: Time(0) };
        let ends = (NodeName::client(0), NodeName::node(0));
        let additions = additions.into_iter().map(|body| Call {
            ended: Some(first),
            outcome: CallOutcome::of_message(Some(json!({"type": "ok"}))),
            ..Call::of_message(ends, body, first)
        });
        // Every server must still have the elements in the end. A counter only begins with another sum.
        if self.kind.name == "pn-counter" {
            self.others.extend(additions);
        } else {
            self.operations.splice(0..0, additions);
        }
        self.initial = state;
        Ok(())
    }

    /// Checks the workload as at the end of its run, or for another isolation level. The first line of the text says
    /// what was checked, and further lines what is wrong.
    #[must_use]
    pub fn judge(mut self, consistency: Option<ConsistencyModel>) -> (Verdict, String) {
        let options = WorkloadOptions {
            servers: Vec::new(),
            topology: Topology::default(),
            consistency: consistency.or(self.consistency).unwrap_or_default(),
            keys: 0,
            has_cas: true,
            transaction_length: 1,
            writes_to_a_key: 1,
            first_number: 0,
            initial: self.initial.clone(),
        };
        let Self { kind, operations, others, .. } = &self;
        let answered = operations.iter().filter(|operation| operation.answer().is_some()).count();
        let exercised = format!("{} of {}", counted(operations.len() as u64, "request"), kind.name);
        if answered == 0 {
            return (Verdict::Undecided, format!("{exercised}, and none was answered"));
        }
        if let Some(why) = why_undecidable(operations) {
            return (Verdict::Undecided, format!("{exercised}, {why}"));
        }
        let mut workload = (kind.make)(&options);
        // Only final reads show whether something is missing.
        if workload.measures_the_end() && !operations.iter().any(|operation| operation.is_last) {
            let text = format!(
                "{exercised}, and no read came {FINAL_READ_PAUSE} after everything else, or had `:final? true`"
            );
            return (Verdict::Undecided, text);
        }
        workload.adopt(operations);
        workload.note_others(others);
        let mut flaws = Vec::new();
        for call in &mut self.operations {
            let answer = match &call.outcome {
                CallOutcome::Answered(Answer::Message(answer)) => Some(answer.clone()),
                CallOutcome::Refused(_) => continue,
                CallOutcome::Answered(_) | CallOutcome::Unknown => None,
            };
            // As during a run, an invalid answer leaves the outcome unknown.
            call.outcome = outcome_of(&*workload, call.body(), answer).unwrap_or_else(|reason| {
                flaws.push(format!("{} answers {} wrongly: {reason}", call.asked(), call.body()));
                CallOutcome::Unknown
            });
        }
        let mut report = workload.check(&self.operations);
        report.problems.splice(0..0, flaws.into_iter().map(Problem::from));
        if self.is_own && report.problems.is_empty() {
            report.problems.extend(what_never_succeeded(&self.operations).into_iter().map(Problem::from));
        }
        let (verdict, lines) = match (report.problems.is_empty(), report.unknown.is_empty()) {
            (true, true) => (Verdict::Passed, report.warnings),
            (true, false) => (Verdict::Undecided, report.unknown),
            (false, _) => (Verdict::Failed, report.problem_texts()),
        };
        (verdict, std::iter::once(exercised).chain(lines).collect::<Vec<_>>().join("\n"))
    }
}

/// How many additions of unknown outcome a counter may have: each doubles the number of possible sums.
const UNKNOWN_ADDITIONS: usize = 16;

/// Returns why these operations cannot be judged, if they cannot.
fn why_undecidable(operations: &[Call]) -> Option<String> {
    let mut written = BTreeSet::new();
    for step in operations.iter().filter_map(|operation| operation.body()["txn"].as_array()).flatten() {
        if step[0] != "r" && !written.insert((step[1].to_string(), step[2].to_string())) {
            return Some(format!(
                "and {} is written to key {} twice: who reads it may have it from either",
                step[2], step[1]
            ));
        }
    }
    let is_unknown =
        |operation: &&Call| operation.body().get("delta").is_some() && operation.outcome == CallOutcome::Unknown;
    let unknown = operations.iter().filter(is_unknown).count();
    (unknown > UNKNOWN_ADDITIONS).then(|| format!("and {unknown} additions of unknown fate: too many sums are right"))
}

/// Returns the name of the workload that makes such a request, if the request shows it.
fn name_of(request: &Json) -> Option<&'static str> {
    let has = |field: &str| request.get(field).is_some();
    Some(match request["type"].as_str()? {
        "txn" if request["txn"].as_array()?.iter().any(|step| step[0] == "append") => "txn-list-append",
        "txn" => "txn-rw-register",
        "broadcast" => "broadcast",
        "add" if has("element") => "g-set",
        "add" => "pn-counter",
        "generate" => "unique-ids",
        "echo" => "echo",
        "read" | "write" | "cas" if has("key") => "lin-kv",
        "send" | "poll" | "commit_offsets" | "list_committed_offsets" => "kafka",
        _ => return None,
    })
}

/// Returns whether a request belongs to a workload. Several workloads make a `read` without a key, so it belongs to any
/// but those of transactions.
fn belongs_to(request: &Json, workload: &str) -> bool {
    match name_of(request) {
        Some(name) => name == workload || name.starts_with("txn") && workload.starts_with("txn"),
        None => request["type"] == "read" && !workload.starts_with("txn"),
    }
}

/// Returns whether a request may change what a read finds.
fn is_change(request: &Json) -> bool {
    !["read", "poll", "list_committed_offsets", "commit_offsets"].iter().any(|kind| request["type"] == *kind)
}

/// Marks the final reads: everything after the last pause, if nothing was changed after that.
fn mark_last_reads(operations: &mut [Call]) {
    let gap = |pair: &[Call]| pair[1].begun.at >= pair[0].begun.at + FINAL_READ_PAUSE;
    let Some(before) = operations.windows(2).rposition(gap) else { return };
    if !operations[before + 1..].iter().any(|operation| is_change(operation.body())) {
        operations[before + 1..].iter_mut().for_each(|read| read.is_last = true);
    }
}

/// Returns the line of an element that is no whole number, or is too far from the first one. That distance is half of
/// [`WIDEST`], because elements may be on both sides.
fn line_too_far_away(operations: &[Call]) -> Option<u64> {
    let mut least = None;
    for operation in operations {
        let element = match operation.kind() {
            "broadcast" => &operation.body()["message"],
            "add" if operation.body().get("element").is_some() => &operation.body()["element"],
            _ => continue,
        };
        let first = *least.get_or_insert(element.as_u64());
        let distance = element.as_u64().zip(first).map(|(element, first)| element.abs_diff(first));
        if distance.is_none_or(|distance| distance > WIDEST / 2) {
            return Some(operation.begun.number);
        }
    }
    None
}

/// Returns the workloads in the history of a record, each with all other requests that servers got before its end.
fn of_run(calls: &[Call]) -> Vec<SavedWorkload> {
    let messages = || calls.iter().filter(|call| matches!(call.request, Request::Message(_)));
    let runs: BTreeMap<u64, &WorkloadTag> =
        messages().filter_map(|call| call.workload.as_ref()).map(|workload| (workload.run, workload)).collect();
    let saved = runs.into_iter().filter_map(|(run, tag)| {
        let kind = WORKLOADS.iter().find(|workload| workload.name == tag.name)?;
        let is_own = |call: &&Call| call.workload.as_ref().is_some_and(|workload| workload.run == run);
        let operations: Vec<_> = messages().filter(is_own).cloned().collect();
        let end = operations.last()?.begun;
        let others = calls.iter().filter(|call| !is_own(call) && call.begun < end).cloned().collect();
        let consistency = ConsistencyModel::named(&tag.model);
        Some(SavedWorkload { kind, consistency, operations, others, initial: Json::Null, is_own: true })
    });
    saved.collect()
}

/// Returns the operations in a history of another tool with the fields that the messages of Maelstrom's workloads have.
/// Empty if the history is not that of a workload.
fn as_messages(calls: &[Call], name: Option<&str>) -> Vec<Call> {
    let has = |kind: &str| calls.iter().any(|call| call.kind() == kind);
    let is_broadcast = name == Some("broadcast") || has("broadcast");
    let finds_number = |call: &Call| call.kind() == "read" && call.answer().is_some_and(|body| body["value"].is_i64());
    let (element, elements) = match name {
        _ if is_broadcast => ("message", "messages"),
        Some("pn-counter") => ("delta", "value"),
        None if calls.iter().any(finds_number) => ("delta", "value"),
        _ => ("element", "value"),
    };
    if name.is_none() && !is_broadcast && !has("txn") && !calls.iter().any(|call| call.is_last) {
        return Vec::new();
    }
    let renamed = |body: &Json| {
        let mut body = body.clone();
        let value = body.as_object_mut().and_then(|fields| fields.remove("value"));
        let kind = kind_of_body(&body).to_owned();
        match kind.as_str() {
            "read" | "txn" | "txn_ok" => {}
            "read_ok" => body[elements] = value.unwrap_or_default(),
            // In Maelstrom the answer to a change has no value. Jepsen repeats that of the request.
            _ if kind.ends_with("_ok") => {}
            _ => body[element] = value.unwrap_or_default(),
        }
        // A history of Jepsen may call a broadcast `add`.
        if is_broadcast {
            body["type"] = kind.replace("add", "broadcast").into();
        }
        body
    };
    let as_message = |call: &Call| Call {
        request: Request::Message(renamed(call.body())),
        outcome: match call.answer() {
            Some(answer) => CallOutcome::Answered(Answer::Message(renamed(answer))),
            None => call.outcome.clone(),
        },
        ..call.clone()
    };
    calls.iter().map(as_message).collect()
}

/// Returns the workload that makes these requests, by the first request that shows it.
fn kind_of_requests(operations: &[Call]) -> Option<&'static WorkloadKind> {
    // A transaction that only reads looks like one on registers, but may be one on lists.
    let names = || operations.iter().filter_map(|operation| name_of(operation.body()));
    let reads_list = |call: &Call| {
        let steps = call.answer().and_then(|answer| answer["txn"].as_array()).into_iter().flatten();
        steps.into_iter().any(|step| step[0] == "r" && step[2].is_array())
    };
    let name = match names().find(|name| *name != "txn-rw-register") {
        None if operations.iter().any(reads_list) => "txn-list-append",
        other => other.or_else(|| names().next())?,
    };
    WORKLOADS.iter().find(|workload| workload.name == name)
}
