//! Checks the workloads in saved histories: those of a run directory, and those of Jepsen and Maelstrom.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use splitbrain_core::base::user_json::with_plain_literals;
use splitbrain_core::base::{NodeName, Span, Time, Verdict, counted};
use splitbrain_core::trace::{Problem, WorkloadTag};

use crate::consistency::ORDERED;
use crate::history::{
    Call, CallOutcome, HistoryError, Moment, Request, SavedHistory, kind_of_body, read_value, set_as_list,
};
use crate::workload::coverage::is_change;
use crate::workload::validation::check_validity;
use crate::workload::{
    ConsistencyModel, NO_ACKNOWLEDGED_WRITE, NO_SUCCESSFUL_READ, Term, WORKLOADS, Workload, WorkloadKind,
    WorkloadOptions, WorkloadReport, WriteEvidence, has_only_failed_reads, what_never_succeeded,
};

/// A workload that was read from a history.
pub struct SavedWorkload {
    kind: &'static WorkloadKind,
    /// The isolation level that its transactions were promised, if the history names it.
    consistency: Option<ConsistencyModel>,
    /// Whether its reads of keys were allowed to be stale.
    pub has_stale_reads: bool,
    operations: Vec<Call>,
    /// The requests outside the workload that servers got before its end.
    others: Vec<Call>,
    /// What each key holds before the first transaction; `null` for nothing.
    initial: Json,
    /// Whether the workload was run by the master, for which each kind of request must have succeeded.
    is_own: bool,
}

/// Why a workload cannot begin with a given state.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidInitialState(String);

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

/// Moves the workloads out of a history. A Jepsen history is a workload only if it has transactions, `:broadcast` or
/// `:final?`, or if `name` names one, because an `:add` alone may also be an operation on a single server.
///
/// # Errors
/// An element is not a non-negative integer.
pub fn workloads_of(history: &mut SavedHistory, name: Option<&str>) -> Result<Vec<SavedWorkload>, HistoryError> {
    if history.is_own {
        return Ok(of_run(&mut history.calls));
    }
    let Some(fields) = FieldNames::of(&history.calls, name) else { return Ok(Vec::new()) };
    let requests = || history.calls.iter().map(|call| fields.renamed(call.body()));
    let named = WORKLOADS.iter().find(|workload| Some(workload.name) == name);
    let inferred = || {
        let names = requests().filter_map(|request| workload_of_request(&request));
        kind_of_requests(names, &history.calls)
    };
    let Some(kind) = named.or_else(inferred) else { return Ok(Vec::new()) };
    if !requests().any(|request| belongs_to(&request, kind.name)) {
        return Ok(Vec::new());
    }
    let mut operations = std::mem::take(&mut history.calls);
    for call in &mut operations {
        fields.rename_call(call);
    }
    operations.retain(|call| belongs_to(call.body(), kind.name));
    mark_last_reads(&mut operations);
    if let Some(invalid) = operations.iter().find(|call| adds_invalid_element(call)) {
        let reason = "elements must be non-negative integers".to_owned();
        return Err(HistoryError::Line { line: invalid.begun.number, reason });
    }
    Ok(vec![SavedWorkload {
        kind,
        consistency: None,
        has_stale_reads: false,
        operations,
        others: Vec::new(),
        initial: Json::Null,
        is_own: false,
    }])
}

impl SavedWorkload {
    /// Sets the initial state of the servers, which is written in EDN.
    ///
    /// # Errors
    /// The workload has no such state.
    pub fn begin_with(&mut self, state: &str) -> Result<(), InvalidInitialState> {
        let state = read_value(state).map_err(InvalidInitialState)?;
        let state = set_as_list(state);
        let elements = state.as_array().filter(|list| list.iter().all(Json::is_u64));
        let additions: Vec<Json> = match (self.kind.name, elements) {
            ("txn-rw-register", _) => Vec::new(),
            ("txn-list-append", _) if state.is_array() => Vec::new(),
            ("pn-counter", _) if state.is_i64() => vec![json!({"type": "add", "delta": state})],
            ("g-set", Some(elements)) => elements.iter().map(|one| json!({"type": "add", "element": one})).collect(),
            ("broadcast", Some(elements)) => {
                elements.iter().map(|one| json!({"type": "broadcast", "message": one})).collect()
            }
            (name, _) => return Err(InvalidInitialState(format!("`{state}` is not a valid initial state for {name}"))),
        };
        let additions = additions.into_iter().map(initial_call);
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
        let options = WorkloadOptions {
            consistency,
            has_stale_reads: self.has_stale_reads,
            initial: self.initial.clone(),
            ..WorkloadOptions::default()
        };
        let Self { kind, operations, .. } = &*self;
        let answered = operations.iter().filter(|operation| operation.answer().is_some()).count();
        let exercised = format!("{} of {}", counted(operations.len() as u64, "request"), kind.name);
        if answered == 0 {
            return (Verdict::Undecided, format!("{exercised}, but none succeeded"));
        }
        if let Some(why) = why_undecidable(operations) {
            return (Verdict::Undecided, with_plain_literals(format!("{exercised}, {why}")));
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
        let report = self.replay(&mut *workload);
        let (verdict, mut lines) = if !report.problems.is_empty() {
            (Verdict::Failed, report.problem_texts())
        } else if !report.unknown.is_empty() {
            (Verdict::Undecided, report.unknown)
        } else {
            (Verdict::Passed, report.warnings.iter().map(ToString::to_string).collect())
        };
        lines.insert(0, exercised);
        (verdict, with_plain_literals(lines.join("\n")))
    }

    /// Feeds the saved operations to a new workload, and applies the checks that end a run.
    fn replay(&mut self, workload: &mut dyn Workload) -> WorkloadReport {
        workload.adopt(&self.operations);
        workload.note_others(&self.others);
        let invalid_responses = replay_responses(workload, &mut self.operations);
        let mut report = workload.check(&self.operations);
        report.problems.splice(0..0, invalid_responses);
        if self.is_own && report.problems.is_empty() {
            let never = what_never_succeeded(&self.operations);
            report.problems.extend(never.problems);
            report.unknown.extend(never.in_outage);
        }
        if workload.must_serve_all() && self.operations.iter().any(|call| call.succeeded().is_none()) {
            report
                .unknown
                .push("some did not succeed, and a history does not show whether their servers ran".to_owned());
        }
        if WriteEvidence::of(workload, &self.operations, &self.others) == WriteEvidence::NoneAcknowledged {
            report.unknown.push(NO_ACKNOWLEDGED_WRITE.to_owned());
        }
        if report.unknown.is_empty() && has_only_failed_reads(&self.operations) {
            report.unknown.push(NO_SUCCESSFUL_READ.to_owned());
        }
        report
    }
}

/// Returns a call with this request that succeeded before the history begins.
fn initial_call(request: Json) -> Call {
    let start = Moment { number: 0, at: Time(0) };
    let response = json!({"type": format!("{}_ok", kind_of_body(&request))});
    let call = Call::of_message(NodeName::client(0), NodeName::node(0), request, start);
    Call { ended: Some(start), outcome: CallOutcome::of_message(Some(response)), ..call }
}

/// Gives a workload the responses as during a run. Returns those that are invalid, which leave the outcome unknown.
fn replay_responses(workload: &mut dyn Workload, operations: &mut [Call]) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut succeeded = Vec::new();
    for call in operations {
        let Some(answer) = call.answer() else { continue };
        // In a Jepsen history, the response to a write has no body that could be invalid.
        if !answer.is_null()
            && let Err(reason) = check_validity(workload, call.body(), answer)
        {
            let text = format!("{} sent an invalid response to {}: {reason}", call.asked(), call.body());
            problems.push(Problem::from(text));
            call.outcome = CallOutcome::Unknown;
        } else {
            succeeded.push((call.ended, call));
        }
    }
    succeeded.sort_by_key(|(ended, _)| *ended);
    for (_, call) in succeeded {
        workload.absorb(call);
    }
    problems
}

/// How many additions of unknown outcome a counter may have: each doubles the number of possible sums.
const MAX_UNKNOWN_ADDITIONS: usize = 16;

/// Returns why these operations cannot be checked, if they cannot.
fn why_undecidable(operations: &[Call]) -> Option<String> {
    if let Some(step) = first_repeated_write(operations) {
        let key = &step[1];
        let value = &step[2];
        return Some(format!("but {value} is written to key {key} twice, so a read of it is ambiguous"));
    }
    let is_unknown =
        |operation: &&Call| operation.outcome == CallOutcome::Unknown && operation.body().get("delta").is_some();
    let unknown = operations.iter().filter(is_unknown).count();
    if unknown > MAX_UNKNOWN_ADDITIONS {
        return Some(format!("but {unknown} additions have an unknown outcome, so there are too many possible sums"));
    }
    None
}

/// Returns the first step of a transaction that writes the same value to the same key as an earlier step.
fn first_repeated_write(operations: &[Call]) -> Option<&Json> {
    #[derive(PartialEq, Eq, PartialOrd, Ord)]
    struct Write {
        key: Term,
        value: Term,
        index: usize,
    }
    let steps = || operations.iter().filter_map(|operation| operation.body()["txn"].as_array()).flatten();
    let mut writes = Vec::new();
    for (index, step) in steps().enumerate() {
        if step[0] != "r" {
            writes.push(Write { key: Term::of(&step[1]), value: Term::of(&step[2]), index });
        }
    }
    writes.sort_unstable();
    let repeated = writes.windows(2).filter(|pair| pair[0].key == pair[1].key && pair[0].value == pair[1].value);
    let first = repeated.map(|pair| pair[1].index).min()?;
    steps().nth(first)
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
        Some(name) if name.starts_with("txn") => workload.starts_with("txn"),
        Some(name) => name == workload,
        None => request["type"] == "read" && !workload.starts_with("txn"),
    }
}

/// Marks the final reads: everything after the last pause, if nothing was changed after that.
fn mark_last_reads(operations: &mut [Call]) {
    let gap = |pair: &[Call]| pair[1].begun.at >= pair[0].begun.at + FINAL_READ_PAUSE;
    let Some(before) = operations.windows(2).rposition(gap) else { return };
    let after_pause = &mut operations[before + 1..];
    if after_pause.iter().any(|operation| is_change(operation.body())) {
        return;
    }
    for read in after_pause {
        read.is_last = true;
    }
}

/// Returns whether a call adds an element that is not a non-negative integer.
fn adds_invalid_element(call: &Call) -> bool {
    match call.kind() {
        "broadcast" => !call.body()["message"].is_u64(),
        "add" => call.body().get("element").is_some_and(|element| !element.is_u64()),
        _ => false,
    }
}

/// Moves the workloads out of a splitbrain history, each with all other requests that servers got before its end.
fn of_run(calls: &mut Vec<Call>) -> Vec<SavedWorkload> {
    let mut last_calls = BTreeMap::new();
    for call in calls.iter() {
        if let Some(run) = run_of(call) {
            last_calls.insert(run, call);
        }
    }
    let mut saved = BTreeMap::new();
    for (run, last) in last_calls {
        if let Some(workload) = workload_ending_with(last, calls) {
            saved.insert(run, workload);
        }
    }
    for call in std::mem::take(calls) {
        match run_of(&call).and_then(|run| saved.get_mut(&run)) {
            Some(workload) => workload.operations.push(call),
            None => calls.push(call),
        }
    }
    saved.into_values().collect()
}

/// Returns the number of the workload run that made a call, if one did.
fn run_of(call: &Call) -> Option<u64> {
    match (&call.workload, &call.request) {
        (Some(workload), Request::Message(_)) => Some(workload.run),
        _ => None,
    }
}

/// Returns the workload whose last call is `last`, still without its own operations; `None` if its name is unknown.
fn workload_ending_with(last: &Call, calls: &[Call]) -> Option<SavedWorkload> {
    let WorkloadTag { name, model, run, .. } = last.workload.as_ref()?;
    let kind = WORKLOADS.iter().find(|workload| workload.name == name)?;
    let mut others = Vec::new();
    for call in calls {
        if run_of(call) != Some(*run) && call.begun < last.begun {
            let mut other = call.clone();
            other.forget_elements();
            others.push(other);
        }
    }
    let consistency = ConsistencyModel::named(model);
    Some(SavedWorkload {
        kind,
        consistency,
        has_stale_reads: model == ORDERED,
        operations: Vec::new(),
        others,
        initial: Json::Null,
        is_own: true,
    })
}

/// The names that Maelstrom's messages have for what the history of another tool calls `value`.
struct FieldNames {
    is_broadcast: bool,
    /// The name in a request that adds.
    element: &'static str,
    /// The name in the response to a read.
    elements: &'static str,
}

impl FieldNames {
    /// Returns the names for these calls; `None` if they are not those of a workload.
    fn of(calls: &[Call], name: Option<&str>) -> Option<Self> {
        let has = |kind: &str| calls.iter().any(|call| call.kind() == kind);
        let is_broadcast = name == Some("broadcast") || has("broadcast");
        let is_workload = name.is_some() || is_broadcast || has("txn") || calls.iter().any(|call| call.is_last);
        if !is_workload {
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

    /// Gives the request and the response of a call these names.
    fn rename_call(&self, call: &mut Call) {
        if let Request::Message(body) = &mut call.request {
            self.rename(body);
        }
        if let Some(answer) = call.answer_mut()
            && !answer.is_null()
        {
            self.rename(answer);
        }
    }

    /// Gives a request or a response these names.
    fn rename(&self, body: &mut Json) {
        let name = match kind_of_body(body) {
            "txn" | "txn_ok" => return,
            "read" => None,
            "read_ok" => Some(self.elements),
            // In Maelstrom the response to a change has no value. Jepsen repeats that of the request.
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

/// Infers the workload of these calls. `names` has the workload that each request suggests.
fn kind_of_requests(names: impl Iterator<Item = &'static str>, calls: &[Call]) -> Option<&'static WorkloadKind> {
    // A transaction that only reads looks like one on registers, but may be one on lists.
    let reads_list = |call: &Call| {
        let Some(steps) = call.answer().and_then(|answer| answer["txn"].as_array()) else { return false };
        steps.iter().any(|step| step[0] == "r" && step[2].is_array())
    };
    let mut names = names.peekable();
    let first = names.peek().copied();
    let name = match names.find(|name| *name != "txn-rw-register") {
        Some(name) => name,
        None if calls.iter().any(reads_list) => "txn-list-append",
        None => first?,
    };
    WORKLOADS.iter().find(|workload| workload.name == name)
}
