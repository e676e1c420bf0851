//! Checks the workloads of saved histories again: those of a record, and of Jepsen and Maelstrom.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use splitbrain_core::base::{NodeName, Span, Time, Verdict, counted};
use splitbrain_core::trace::{Problem, WorkloadTag};

use crate::history::{
    Call, CallOutcome, HistoryError, Moment, Request, SavedHistory, kind_of_body, read_value, set_as_list,
    with_plain_literals,
};
use crate::workload::{
    ConsistencyModel, NO_ACKNOWLEDGED_WRITE, NO_SUCCESSFUL_READ, Term, WORKLOADS, Workload, WorkloadKind,
    WorkloadOptions, WriteEvidence, check_validity, has_only_failed_reads, what_never_succeeded,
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

/// The names of workloads as models on the command line, each with the name in [`WORKLOADS`].
pub const MODELS: [(&str, &str); 5] = [
    ("list-append", "txn-list-append"),
    ("rw-register", "txn-rw-register"),
    ("broadcast", "broadcast"),
    ("g-set", "g-set"),
    ("pn-counter", "pn-counter"),
];

/// Takes the workloads out of a history. One of Jepsen is taken for a workload if it has transactions, `:broadcast` or
/// `:final?`, or if `name` names one: an `:add` may also be an operation on a single server.
///
/// # Errors
/// The history has an element that is no whole number.
pub fn workloads_of(history: &mut SavedHistory, name: Option<&str>) -> Result<Vec<SavedWorkload>, HistoryError> {
    if history.is_own {
        return Ok(of_run(&mut history.calls));
    }
    let Some(fields) = FieldNames::of(&history.calls, name) else { return Ok(Vec::new()) };
    let requests = || history.calls.iter().map(|call| fields.renamed(call.body()));
    let named = WORKLOADS.iter().find(|workload| Some(workload.name) == name);
    let kind = named
        .or_else(|| kind_of_requests(requests().filter_map(|request| workload_of_request(&request)), &history.calls));
    let Some(kind) = kind.filter(|kind| requests().any(|request| belongs_to(&request, kind.name))) else {
        return Ok(Vec::new());
    };
    let mut operations = std::mem::take(&mut history.calls);
    operations.retain_mut(|call| {
        if let Request::Message(body) = &mut call.request {
            fields.rename(body);
        }
        if let Some(answer) = call.answer_mut()
            && !answer.is_null()
        {
            fields.rename(answer);
        }
        belongs_to(call.body(), kind.name)
    });
    mark_last_reads(&mut operations);
    if let Some(odd) = operations.iter().find(|call| adds_no_number(call)) {
        let reason = "elements must be non-negative integers".to_owned();
        return Err(HistoryError::Line { line: odd.begun.number, reason });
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
        let state = set_as_list(read_value(state)?);
        let elements = state.as_array().filter(|list| list.iter().all(Json::is_u64));
        let additions: Vec<Json> = match (self.kind.name, elements) {
            ("txn-rw-register", _) => Vec::new(),
            ("txn-list-append", _) if state.is_array() => Vec::new(),
            ("pn-counter", _) if state.is_i64() => vec![json!({"type": "add", "delta": state})],
            ("g-set", Some(elements)) => elements.iter().map(|one| json!({"type": "add", "element": one})).collect(),
            ("broadcast", Some(elements)) => {
                elements.iter().map(|one| json!({"type": "broadcast", "message": one})).collect()
            }
            (name, _) => return Err(format!("`{state}` is not a valid initial state for {name}")),
        };
        let first = Moment { number: 0, at: Time(0) };
        let additions = additions.into_iter().map(|body| Call {
            ended: Some(first),
            outcome: CallOutcome::of_message(Some(json!({"type": format!("{}_ok", kind_of_body(&body))}))),
            ..Call::of_message(NodeName::client(0), NodeName::node(0), body, first)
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
    pub fn judge(&mut self, consistency: Option<ConsistencyModel>) -> (Verdict, String) {
        let consistency = consistency.or(self.consistency).unwrap_or_default();
        // The other options only shape new requests.
        let options = WorkloadOptions { consistency, initial: self.initial.clone(), ..WorkloadOptions::default() };
        let Self { kind, operations, others, .. } = &*self;
        let answered = operations.iter().filter(|operation| operation.answer().is_some()).count();
        let exercised = format!("{} of {}", counted(operations.len() as u64, "request"), kind.name);
        if answered == 0 {
            return (Verdict::Undecided, format!("{exercised}, but none succeeded"));
        }
        if let Some(why) = why_undecidable(operations) {
            return (Verdict::Undecided, with_plain_literals(&format!("{exercised}, {why}")));
        }
        let mut workload = (kind.make)(&options);
        // Only final reads show whether something is missing.
        if workload.measures_the_end() && !operations.iter().any(|operation| operation.is_last) {
            let text = format!(
                "{exercised}, but no final read: a final read has `:final? true`, or follows all writes after a pause \
                 of {FINAL_READ_PAUSE}"
            );
            return (Verdict::Undecided, text);
        }
        workload.adopt(operations);
        workload.note_others(others);
        let flaws = take_answers(&mut *workload, &mut self.operations);
        let mut report = workload.check(&self.operations);
        report.problems.splice(0..0, flaws.into_iter().map(Problem::from));
        if self.is_own && report.problems.is_empty() {
            let never = what_never_succeeded(&self.operations);
            report.problems.extend(never.problems);
            report.unknown.extend(never.in_outage);
        }
        if WriteEvidence::of(&*workload, &self.operations, &self.others) == WriteEvidence::NoneAcknowledged {
            report.unknown.push(NO_ACKNOWLEDGED_WRITE.to_owned());
        }
        if report.unknown.is_empty() && has_only_failed_reads(&self.operations) {
            report.unknown.push(NO_SUCCESSFUL_READ.to_owned());
        }
        let (verdict, lines) = match (report.problems.is_empty(), report.unknown.is_empty()) {
            (true, true) => (Verdict::Passed, report.warnings.iter().map(ToString::to_string).collect()),
            (true, false) => (Verdict::Undecided, report.unknown),
            (false, _) => (Verdict::Failed, report.problem_texts()),
        };
        (verdict, with_plain_literals(&std::iter::once(exercised).chain(lines).collect::<Vec<_>>().join("\n")))
    }
}

/// Gives a workload the answers as during a run. Returns those that are invalid, which leave the outcome unknown.
fn take_answers(workload: &mut dyn Workload, operations: &mut [Call]) -> Vec<String> {
    let (mut flaws, mut succeeded) = (Vec::new(), Vec::new());
    for call in operations {
        // In a Jepsen history, the response to a write has no body that could be invalid.
        let validity =
            |answer: &Json| if answer.is_null() { Ok(()) } else { check_validity(workload, call.body(), answer) };
        match call.answer().map(validity) {
            None => {}
            Some(Ok(())) => succeeded.push((call.ended, call)),
            Some(Err(reason)) => {
                flaws.push(format!("{} sent an invalid response to {}: {reason}", call.asked(), call.body()));
                call.outcome = CallOutcome::Unknown;
            }
        }
    }
    succeeded.sort_by_key(|(ended, _)| *ended);
    for (_, call) in succeeded {
        workload.absorb(call);
    }
    flaws
}

/// How many additions of unknown outcome a counter may have: each doubles the number of possible sums.
const UNKNOWN_ADDITIONS: usize = 16;

/// Returns why these operations cannot be judged, if they cannot.
fn why_undecidable(operations: &[Call]) -> Option<String> {
    let steps = || operations.iter().filter_map(|operation| operation.body()["txn"].as_array()).flatten();
    let writes = steps().enumerate().filter(|(_, step)| step[0] != "r");
    let mut writes: Vec<_> = writes.map(|(index, step)| ([&step[1], &step[2]].map(Term::of), index)).collect();
    writes.sort_unstable();
    let again = writes.windows(2).filter(|pair| pair[0].0 == pair[1].0).map(|pair| pair[1].1).min();
    if let Some(step) = again.and_then(|index| steps().nth(index)) {
        let (key, value) = (&step[1], &step[2]);
        return Some(format!("but {value} is written to key {key} twice, so a read of it is ambiguous"));
    }
    let is_unknown =
        |operation: &&Call| operation.outcome == CallOutcome::Unknown && operation.body().get("delta").is_some();
    let unknown = operations.iter().filter(is_unknown).count();
    (unknown > UNKNOWN_ADDITIONS)
        .then(|| format!("but {unknown} additions have an unknown outcome, so there are too many possible sums"))
}

/// Returns the name of the workload that makes such a request, if the request shows it.
#[must_use]
pub fn workload_of_request(request: &Json) -> Option<&'static str> {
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
    match workload_of_request(request) {
        Some(name) => name == workload || name.starts_with("txn") && workload.starts_with("txn"),
        None => request["type"] == "read" && !workload.starts_with("txn"),
    }
}

/// Returns whether a request may change what a read finds.
pub(super) fn is_change(request: &Json) -> bool {
    !["read", "poll", "list_committed_offsets", "commit_offsets"].iter().any(|kind| request["type"] == *kind)
}

/// Marks the final reads: everything after the last pause, if nothing was changed after that.
fn mark_last_reads(operations: &mut [Call]) {
    let gap = |pair: &[Call]| pair[1].begun.at >= pair[0].begun.at + FINAL_READ_PAUSE;
    let Some(before) = operations.windows(2).rposition(gap) else { return };
    if !operations[before + 1..].iter().any(|operation| is_change(operation.body())) {
        for read in operations[before + 1..].iter_mut() {
            read.is_last = true;
        }
    }
}

/// Returns whether a call adds an element that is no whole number.
fn adds_no_number(call: &Call) -> bool {
    match call.kind() {
        "broadcast" => !call.body()["message"].is_u64(),
        "add" => call.body().get("element").is_some_and(|element| !element.is_u64()),
        _ => false,
    }
}

/// Takes the workloads out of the history of a record, each with all other requests that servers got before its end.
fn of_run(calls: &mut Vec<Call>) -> Vec<SavedWorkload> {
    let run_of = |call: &Call| match (&call.workload, &call.request) {
        (Some(workload), Request::Message(_)) => Some(workload.run),
        _ => None,
    };
    let mut last_calls = BTreeMap::new();
    last_calls.extend(calls.iter().filter_map(|call| Some((run_of(call)?, call))));
    let saved = last_calls.into_iter().filter_map(|(run, last)| {
        let WorkloadTag { name, model, .. } = last.workload.as_ref()?;
        let kind = WORKLOADS.iter().find(|workload| workload.name == name)?;
        let others = calls.iter().filter(|call| run_of(call) != Some(run) && call.begun < last.begun);
        let others = others.cloned().map(|mut other| {
            other.forget_elements();
            other
        });
        let (consistency, others, operations) = (ConsistencyModel::named(model), others.collect(), Vec::new());
        Some((run, SavedWorkload { kind, consistency, operations, others, initial: Json::Null, is_own: true }))
    });
    let mut saved: BTreeMap<_, _> = saved.collect();
    for call in std::mem::take(calls) {
        run_of(&call).and_then(|run| saved.get_mut(&run)).map_or(&mut *calls, |saved| &mut saved.operations).push(call);
    }
    saved.into_values().collect()
}

/// The names that Maelstrom's messages have for what the history of another tool calls `value`.
struct FieldNames {
    is_broadcast: bool,
    /// The name in a request that adds.
    element: &'static str,
    /// The name in the answer to a read.
    elements: &'static str,
}

impl FieldNames {
    /// Returns the names for these calls; `None` if they are not those of a workload.
    fn of(calls: &[Call], name: Option<&str>) -> Option<Self> {
        let mut kinds = calls.iter().map(Call::kind);
        let is_broadcast = name == Some("broadcast") || kinds.clone().any(|kind| kind == "broadcast");
        if name.is_none() && !is_broadcast && !kinds.any(|kind| kind == "txn") && !calls.iter().any(|call| call.is_last)
        {
            return None;
        }
        let finds_number =
            |call: &Call| call.kind() == "read" && call.answer().is_some_and(|body| body["value"].is_i64());
        let (element, elements) = match name {
            _ if is_broadcast => ("message", "messages"),
            Some("pn-counter") => ("delta", "value"),
            None if calls.iter().any(finds_number) => ("delta", "value"),
            _ => ("element", "value"),
        };
        Some(Self { is_broadcast, element, elements })
    }

    /// Returns a request with these names.
    fn renamed<'b>(&self, request: &'b Json) -> Cow<'b, Json> {
        let mut request = Cow::Borrowed(request);
        if kind_of_body(&request) != "txn" {
            self.rename(request.to_mut());
        }
        request
    }

    /// Gives a request or an answer these names.
    fn rename(&self, body: &mut Json) {
        let name = match kind_of_body(body) {
            "txn" | "txn_ok" => return,
            "read" => None,
            "read_ok" => Some(self.elements),
            // In Maelstrom the answer to a change has no value. Jepsen repeats that of the request.
            kind if kind.ends_with("_ok") => None,
            _ => Some(self.element),
        };
        let value = body.as_object_mut().and_then(|fields| fields.remove("value"));
        if let Some(name) = name {
            body[name] = set_as_list(value.unwrap_or_default());
        }
        // A history of Jepsen may call a broadcast `add`.
        if self.is_broadcast && kind_of_body(body).contains("add") {
            body["type"] = kind_of_body(body).replace("add", "broadcast").into();
        }
    }
}

/// Returns the workload of these calls, by the first of the `names` of their workloads that shows it.
fn kind_of_requests(names: impl Iterator<Item = &'static str>, calls: &[Call]) -> Option<&'static WorkloadKind> {
    // A transaction that only reads looks like one on registers, but may be one on lists.
    let reads_list = |call: &Call| {
        let steps = call.answer().and_then(|answer| answer["txn"].as_array()).into_iter().flatten();
        steps.into_iter().any(|step| step[0] == "r" && step[2].is_array())
    };
    let mut names = names.peekable();
    let first = names.peek().copied();
    let name = match names.find(|name| *name != "txn-rw-register") {
        None if calls.iter().any(reads_list) => "txn-list-append",
        other => other.or(first)?,
    };
    WORKLOADS.iter().find(|workload| workload.name == name)
}
