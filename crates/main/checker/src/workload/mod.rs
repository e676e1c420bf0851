//! The workloads of Maelstrom, `durable` and `register`: they make the requests of clients, and check the answers of
//! servers. Also the services that servers may use.
//!
//! A [`Workload`] makes requests and checks the [`Call`]s that result. To add one: a file with its type, and a row in
//! [`WORKLOADS`]. `WorkloadRun` in `experiment/state/workload.rs` sends the requests, while the script may inject faults.
//!
//! Deliberately missing: time and the network. A workload does not know when its requests are sent, or how.

mod counter;
mod durable;
mod echo;
mod elements;
mod isolation;
mod kafka;
mod key_pool;
mod lin_kv;
mod register;
mod saved;
mod services;
mod topology;
mod transactions;
mod unique_ids;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use splitbrain_core::base::{NodeName, Rng, Span, decimal};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::Problem;
use splitbrain_core::wire::ErrorCode;
use splitbrain_core::wording::RunWarning;

use crate::history::{Call, CallOutcome, Moment, Request, error_code, kind_of_body};

pub use durable::{drop_durable_keys, is_conclusive};
pub use isolation::{ConsistencyModel, IsolationLevel};
pub use saved::{MODELS, SavedWorkload, workload_of_request, workloads_of};
pub use services::Service;
pub use topology::Topology;

/// The options of a workload, from a script or a command line.
#[derive(Clone, Debug, Default)]
pub struct WorkloadOptions {
    /// The servers.
    pub servers: Vec<NodeName>,
    /// Which servers are neighbours, for workloads that tell the servers.
    pub topology: Topology,
    /// The isolation level that transactions are promised.
    pub consistency: ConsistencyModel,
    /// Whether servers know compare-and-sets.
    pub has_cas: bool,
    /// How many keys are in use at a time.
    pub keys: u64,
    /// How many steps a transaction has at most.
    pub transaction_length: u64,
    /// How often a key is written before another takes its place.
    pub writes_to_a_key: u64,
    /// The first number that servers do not know yet as a key or an element. A workload counts its own from there.
    pub first_number: u64,
    /// What each key holds before the first transaction; `null` for nothing.
    pub initial: Json,
}

/// Numbers from this one on are not taken for keys or elements: no workload counts that far.
const GREATEST_NUMBER: u64 = 1 << 52;

/// Returns the first number above all numbers in these requests, which may be keys or elements.
pub fn number_above<'r>(requests: impl IntoIterator<Item = &'r Json>) -> u64 {
    let above = |number: u64| if number < GREATEST_NUMBER { number + 1 } else { 0 };
    let above_in = |value: &Json| match value {
        Json::Number(number) => number.as_u64().map_or(0, above),
        Json::String(text) => text.parse().map_or(0, above),
        Json::Array(values) => number_above(values),
        Json::Object(fields) => {
            fields.keys().map(|key| key.parse().map_or(0, above)).fold(number_above(fields.values()), u64::max)
        }
        Json::Null | Json::Bool(_) => 0,
    };
    requests.into_iter().map(above_in).max().unwrap_or(0)
}

/// A workload that can be chosen by its name.
pub struct WorkloadKind {
    /// Its name, as in Maelstrom if the workload exists there.
    pub name: &'static str,
    /// What clients ask for and what must hold, in one sentence.
    pub summary: &'static str,
    /// Returns a new workload with these options.
    pub make: fn(&WorkloadOptions) -> Box<dyn Workload>,
}

impl std::fmt::Debug for WorkloadKind {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.name)
    }
}

/// All workloads.
pub static WORKLOADS: &[WorkloadKind] = &[
    echo::ECHO,
    unique_ids::UNIQUE_IDS,
    elements::BROADCAST,
    elements::G_SET,
    counter::G_COUNTER,
    counter::PN_COUNTER,
    lin_kv::LIN_KV,
    transactions::LIST_APPEND,
    transactions::RW_REGISTER,
    kafka::KAFKA,
    durable::DURABLE,
    register::REGISTER,
];

/// Makes the requests of clients, and checks the answers.
pub trait Workload {
    /// Returns the request that every server gets before the first operation, if the workload has one.
    fn introduction(&self) -> Option<Json> {
        None
    }

    /// Returns the options of a script that change this workload, besides those of its pace.
    fn used_options(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the next request of a client, without its `msg_id`.
    fn next(&mut self, client: usize, rng: &mut Rng) -> Json;

    /// Takes note of the answer to a request that succeeded.
    fn note_answer(&mut self, _client: usize, _request: &Json, _answer: &Json) {}

    /// Takes a call that has just succeeded, and may remove from its answer what `check` does not need any more.
    fn absorb(&mut self, _call: &mut Call) {}

    /// Returns a final request of a client, made when the cluster has had time to recover. All clients are asked in
    /// rounds, from 0 on, until none has a request any more. So a server that has lost everything, or answers no more,
    /// is found.
    fn last(&mut self, client: usize, round: u32) -> Option<Json>;

    /// Returns final reads that every server gets, and gets again until the answer [`is_conclusive`]. Unlike those of
    /// [`last`](Self::last), they are shared among the clients of a server.
    fn reads_back(&self, _operations: &[Call]) -> Vec<Json> {
        Vec::new()
    }

    /// Returns whether those reads are retried for long even if another server has answered them.
    fn waits_for_every_server(&self) -> bool {
        true
    }

    /// Returns whether the workload is about what servers hold in the end. Otherwise the final requests are no part of
    /// its metrics, and a saved history needs none.
    fn measures_the_end(&self) -> bool {
        false
    }

    /// Returns whether a server can answer every request without any other server.
    fn is_answered_alone(&self) -> bool {
        false
    }

    /// Returns the field that the response to a request must have, besides those that every response has. Maelstrom
    /// refuses any other. By default only a `read` has one.
    fn result_field(&self, request: &Json) -> Option<&'static str> {
        (kind_of_body(request) == "read").then_some("value")
    }

    /// Checks that the value of that field has the right form. `check` decides whether it is correct.
    ///
    /// # Errors
    /// It has another form: the error describes the right one.
    fn check_form(&self, _request: &Json, _result: &Json) -> Result<(), &'static str> {
        Ok(())
    }

    /// Returns whether the checks may ignore the request if it got no answer, as with a read. Such a request counts as
    /// failed in the figures, as in Maelstrom.
    fn changes_nothing(&self, request: &Json) -> bool {
        kind_of_body(request) == "read"
    }

    /// Takes note of requests that are not of this workload, and were made before it or meanwhile: servers may show
    /// their effects as well. Each call has all such requests so far.
    fn note_others(&mut self, _others: &[Call]) {}

    /// Returns whether servers must show the effect of such a request from outside the workload, if it has succeeded.
    fn requires_effect_of(&self, _other: &Call) -> bool {
        false
    }

    /// Takes over the operations of a saved run, as if this workload had made them, before it absorbs and checks them.
    fn adopt(&mut self, _operations: &[Call]) {}

    /// Checks all operations, which are in the order of their invocations. Those that succeeded were absorbed before, in
    /// the order of their ends.
    fn check(&self, operations: &[Call]) -> WorkloadReport;
}

/// A key or a value of a transaction, in a form that can be compared quickly.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Term {
    Number(u64),
    /// Anything else, as JSON.
    Other(Box<str>),
}

impl Term {
    fn of(value: &Json) -> Self {
        value.as_u64().map_or_else(|| Self::Other(value.to_string().into()), Self::Number)
    }
}

/// The requests of other clients that may have changed keys of a workload.
#[derive(Default)]
struct OtherRequests {
    /// Those that the workload could have made. Their order among its own is not known, so each may take effect at any
    /// time, or never.
    alike: Vec<Call>,
    /// The keys of all others. What servers say about these keys proves nothing.
    keys: BTreeSet<u64>,
}

impl OtherRequests {
    /// Sorts requests by whether a workload whose keys begin with `first` could have made them.
    fn of(others: &[Call], first: u64, is_alike: impl Fn(&Call) -> bool) -> Self {
        let number = |key: &Json| key.as_u64().or_else(|| key.as_str()?.parse().ok()).filter(|key| *key >= first);
        let mut sorted = Self::default();
        let may_change = |call: &&Call| {
            let is_read = matches!(call.request, Request::Operation(Operation::Get { .. })) || call.kind() == "read";
            !is_read && !matches!(call.outcome, CallOutcome::Refused(_))
        };
        for call in others.iter().filter(may_change) {
            let keys: Vec<_> = match &call.request {
                Request::Operation(operation) => operation.key().to_string().parse().ok().into_iter().collect(),
                Request::Message(body) => {
                    let steps = body["txn"].as_array().into_iter().flatten();
                    steps.map(|step| &step[1]).chain([&body["key"]]).filter_map(number).collect()
                }
            };
            if keys.is_empty() {
                continue;
            }
            if is_alike(call) {
                sorted.alike.push(Call { outcome: CallOutcome::Unknown, begun: Moment::default(), ..call.clone() });
            } else {
                sorted.keys.extend(keys.into_iter().filter(|key| *key >= first));
            }
        }
        sorted
    }
}

/// Returns what the end of a request proves. `None` means that no answer came in time.
///
/// # Errors
/// The body is no valid answer to the request: the error says why not. The outcome is then unknown.
pub fn outcome_of(workload: &dyn Workload, request: &Json, answer: Option<Json>) -> Result<CallOutcome, String> {
    answer.as_ref().map_or(Ok(()), |answer| check_validity(workload, request, answer))?;
    Ok(CallOutcome::of_message(answer))
}

/// Checks that a body is a valid answer to a request, or a valid error.
fn check_validity(workload: &dyn Workload, request: &Json, answer: &Json) -> Result<(), String> {
    if answer["type"] == "error" {
        let code = error_code(answer);
        return code.map(drop).ok_or_else(|| format!("an error must have an integer `code`, but got {answer}"));
    }
    let kind = kind_of_body(request);
    if kind_of_body(answer).strip_suffix("_ok") != Some(kind) {
        return Err(format!("expected a response of type `{kind}_ok`, but got {answer}"));
    }
    let invalid = |reason: String| format!("{reason}; the response was {answer}");
    let field = workload.result_field(request);
    let is_allowed = |name: &str| ["type", "msg_id", "in_reply_to"].contains(&name) || field == Some(name);
    if let Some((other, _)) = answer.as_object().into_iter().flatten().find(|(name, _)| !is_allowed(name)) {
        return Err(invalid(format!("Maelstrom does not allow the field `{other}`")));
    }
    let Some(field) = field else { return Ok(()) };
    let result = answer.get(field).ok_or_else(|| invalid(format!("the field `{field}` is missing")))?;
    let wrong_form = |form| invalid(format!("the field `{field}` must be {form}, but is {result}"));
    workload.check_form(request, result).map_err(wrong_form)
}

/// The problem of a workload whose final reads all got no answer.
const NOTHING_AT_THE_END: &str = "no server responded to a final read";

/// Reports the servers that answered no final read.
fn note_silent_servers(operations: &[Call], report: &mut WorkloadReport) {
    let last = || operations.iter().filter(|operation| operation.is_last);
    let answered: BTreeSet<_> = last().filter(|read| read.answer().is_some()).map(|read| read.asked()).collect();
    if last().next().is_none() {
        return report.unknown.push("no server was available for the final reads".to_owned());
    }
    if answered.is_empty() {
        let problem = Problem::of(last().take(1).map(|read| read.event), NOTHING_AT_THE_END.to_owned());
        return report.problems.push(problem.identified_as("no server answered a read in the end"));
    }
    let silent: BTreeSet<_> = last().map(|read| read.asked()).filter(|server| !answered.contains(server)).collect();
    let unknown = |server: &NodeName| format!("{server} did not respond to a final read, so its state is unknown");
    report.unknown.extend(silent.iter().map(unknown));
}

/// How many requests of one kind are too many to have failed only because of faults.
const MANY_REQUESTS: usize = 10;

/// The kinds of requests that never succeeded. They were not tested, so their workload must not pass.
#[derive(Debug, Default)]
pub struct NeverSucceeded {
    /// Those that the servers may be blamed for, with the reasons.
    pub problems: Vec<Problem>,
    /// Those that were only sent while no request succeeded, not even one of a kind that works.
    pub in_outage: Vec<String>,
}

impl NeverSucceeded {
    /// Returns whether each kind has succeeded.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.problems.is_empty() && self.in_outage.is_empty()
    }
}

/// Returns which kinds of requests never succeeded.
#[must_use]
pub fn what_never_succeeded(operations: &[Call]) -> NeverSucceeded {
    if operations.is_empty() {
        let problem = Problem::from("no server was available to receive requests".to_owned());
        return NeverSucceeded {
            problems: vec![problem.identified_as("no server was left to ask")],
            in_outage: Vec::new(),
        };
    }
    let is_done = |operation: &&Call| match operation.outcome {
        CallOutcome::Answered(_) => true,
        // A key without a value is the answer to a read.
        CallOutcome::Refused(ErrorCode::KEY_DOES_NOT_EXIST) if operation.kind() == "read" => true,
        CallOutcome::Refused(_) => operation.is_mismatch(),
        CallOutcome::Unknown => false,
    };
    let done: BTreeSet<_> = operations.iter().filter(is_done).map(Call::kind).collect();
    let mut asked: BTreeMap<&str, usize> = BTreeMap::new();
    let failed = |operation: &&Call| !operation.is_last && !done.contains(operation.kind());
    let is_unsupported = |operation: &Call| operation.outcome == CallOutcome::Refused(ErrorCode::NOT_SUPPORTED);
    for operation in operations.iter().filter(failed) {
        // A few requests may all have met faults, but no fault makes a server call one unsupported.
        *asked.entry(operation.kind()).or_default() += if is_unsupported(operation) { MANY_REQUESTS } else { 1 };
    }
    let met_outage = |kind: &str| {
        let is_of_kind = |operation: &Call| operation.kind() == kind && !operation.is_last;
        let ends = operations.iter().position(is_of_kind).zip(operations.iter().rposition(is_of_kind));
        let meanwhile = ends.map(|(first, last)| &operations[first..=last]).unwrap_or_default();
        meanwhile.iter().any(|operation| done.contains(operation.kind()))
            && meanwhile.iter().all(|operation| !is_done(&operation) && !is_unsupported(operation))
    };
    let missing = asked.into_iter().filter(|(_, count)| *count >= MANY_REQUESTS).map(|(kind, _)| kind);
    let (in_outage, missing): (Vec<_>, Vec<_>) = missing.partition(|kind| met_outage(kind));
    let why = |kind: Option<&str>| {
        let what = kind.map_or_else(|| "request".to_owned(), |kind| format!("`{kind}`"));
        let mut refused = operations.iter().filter(|operation| kind.is_none_or(|kind| operation.kind() == kind));
        let refused = refused.find_map(|operation| match operation.outcome {
            CallOutcome::Refused(code) => Some((code, operation)),
            _ => None,
        });
        match refused {
            Some((code, operation)) => {
                let (server, request) = (operation.asked(), operation.body());
                let (number, name) = (code.0, code.name());
                Problem::from(format!("no {what} succeeded; {server} rejected {request} with error {number} ({name})"))
                    .identified_as(format!(
                        "no {what} succeeded; {} answered {request} with error {number} ({name})",
                        server.id()
                    ))
            }
            None => Problem::from(format!("no {what} got a response")).identified_as(format!("no {what} was answered")),
        }
    };
    let explained = |kind| format!("every `{kind}` was sent while no request succeeded; let the workload run longer");
    NeverSucceeded {
        problems: if done.is_empty() { vec![why(None)] } else { missing.into_iter().map(Some).map(why).collect() },
        in_outage: in_outage.into_iter().map(explained).collect(),
    }
}

/// Whether the reads of a workload had anything to find. If not, a server that stores nothing passes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteEvidence {
    /// A write was acknowledged, or a read of a register found its value.
    Acknowledged,
    /// No write was requested that could have taken effect. That is due to the script or its seed, not to the servers.
    NoneRequested,
    /// Writes were requested, and none was acknowledged. The workload is undecided.
    NoneAcknowledged,
}

/// Why a workload with [`WriteEvidence::NoneAcknowledged`] is undecided.
pub const NO_ACKNOWLEDGED_WRITE: &str = "no write was acknowledged, so there is nothing to check";

impl WriteEvidence {
    /// Returns the evidence in the operations of a workload. `others` are the requests outside of it.
    #[must_use]
    pub fn of(workload: &dyn Workload, operations: &[Call], others: &[Call]) -> Self {
        let is_write = |call: &&Call| match call.body()["txn"].as_array() {
            Some(steps) => steps.iter().any(|step| step[0] != "r"),
            // A compare-and-set that finds another value is a read.
            None => saved::is_change(call.body()) && !call.is_mismatch(),
        };
        let mut writes = operations.iter().filter(is_write);
        let others = others.iter().filter(|other| workload.requires_effect_of(other));
        // A write that timed out has taken effect if a read finds its value.
        let is_found = || {
            let read: BTreeSet<_> =
                operations.iter().filter_map(|read| Some(read.answer()?.get("value")?.to_string())).collect();
            let mut written = writes.clone().filter_map(|write| write.body().get("value").or(write.body().get("to")));
            written.any(|value| read.contains(&value.to_string()))
        };
        if writes.clone().chain(others).any(|write| write.succeeded().is_some()) || is_found() {
            Self::Acknowledged
        } else if writes.next().is_some() {
            Self::NoneAcknowledged
        } else {
            Self::NoneRequested
        }
    }
}

/// Why a history for which [`has_only_failed_reads`] holds is undecided.
pub const NO_SUCCESSFUL_READ: &str = "no read succeeded, so nothing shows what became of the writes";

/// Returns whether clients have tried to read, and never learned anything. Writes alone satisfy any consistency model.
#[must_use]
pub fn has_only_failed_reads(operations: &[Call]) -> bool {
    let is_read = |call: &&Call| match &call.request {
        Request::Operation(operation) => !matches!(operation, Operation::Put { .. }),
        Request::Message(body) => match body["txn"].as_array() {
            Some(steps) => steps.iter().any(|step| step[0] == "r"),
            None => ["read", "cas", "poll"].contains(&call.kind()),
        },
    };
    let mut reads = operations.iter().filter(is_read).peekable();
    reads.peek().is_some() && !reads.any(Call::shows_state)
}

/// The result of checking a workload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkloadReport {
    /// The violations.
    pub problems: Vec<Problem>,
    /// What could not be decided.
    pub unknown: Vec<String>,
    /// Unusual answers that the workload allows.
    pub warnings: Vec<RunWarning>,
    /// The figures, in the order in which they are shown.
    pub figures: Vec<(String, Figure)>,
}

impl WorkloadReport {
    /// Makes it undecided, and no violation, that no final read was answered. For runs in which the reads may not have
    /// reached the servers.
    pub fn excuse_final_silence(&mut self) {
        let excused = self.problems.extract_if(.., |problem| problem.text == NOTHING_AT_THE_END);
        self.unknown.extend(excused.map(|problem| problem.text));
    }

    /// Adds a violation that consists in the answer to one call. `frozen` [identifies](Problem::identified_as) it.
    fn wrong_answer(&mut self, call: &Call, text: String, frozen: String) {
        self.problems.push(Problem::of([call.event], text).identified_as(frozen));
    }

    /// Returns the texts of the violations.
    fn problem_texts(&self) -> Vec<String> {
        self.problems.iter().map(|problem| problem.text.clone()).collect()
    }

    fn figure(&mut self, name: impl Into<String>, figure: Figure) {
        let name = name.into();
        debug_assert!(FIGURES.iter().any(|(known, _)| *known == name), "{name} is listed");
        self.figures.push((name, figure));
    }
}

/// All figures, with their descriptions.
pub static FIGURES: &[(&str, &str)] = &[
    ("ops", "total number of requests"),
    ("ok", "requests that succeeded"),
    ("fail", "requests that definitely had no effect"),
    ("info", "requests with an unknown outcome"),
    ("availability", "fraction of requests that succeeded"),
    ("msgs-per-op", "messages among servers and services, divided by the number of client requests"),
    ("elements", "elements that were acknowledged or read at least once"),
    (
        "lost",
        "elements or acknowledged writes missing from a final read; for kafka, messages that were skipped or missing from final polls",
    ),
    ("stale", "elements that a read did not return, although an earlier response had shown them to exist"),
    ("stable-latency-p0", "minimum stable latency, in ms"),
    ("stable-latency-p50", "median stable latency, in ms"),
    ("stable-latency-p95", "95th percentile of stable latency, in ms"),
    ("stable-latency-p99", "99th percentile of stable latency, in ms"),
    ("stable-latency-p100", "maximum stable latency, in ms"),
    ("unobserved", "acknowledged kafka messages that no poll returned, but that are not known to be lost"),
    ("acknowledged", "writes of the durable workload that succeeded"),
    ("unread", "writes of the durable workload whose keys could not be read from any server"),
];

/// A figure, in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Figure(pub u64);

impl Figure {
    /// The number of decimal places.
    pub const PLACES: usize = 3;

    /// Returns a count as a figure.
    #[must_use]
    pub fn count(count: usize) -> Self {
        Self(count as u64 * 1000)
    }

    /// Returns `part` divided by `whole`; `None` if `whole` is 0.
    #[must_use]
    pub fn ratio(part: u64, whole: u64) -> Option<Self> {
        part.saturating_mul(1000).checked_div(whole).map(Self)
    }

    /// Returns a span in milliseconds. A span counts microseconds, which are thousandths of them.
    #[must_use]
    pub fn milliseconds(span: Span) -> Self {
        Self(span.0)
    }
}

impl std::fmt::Display for Figure {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&decimal(self.0, Self::PLACES))
    }
}

/// Returns the figures that every workload has. `server_messages` is how many messages servers and services sent each
/// other.
#[must_use]
pub fn common_figures(workload: &dyn Workload, operations: &[Call], server_messages: u64) -> Vec<(String, Figure)> {
    let counted = || operations.iter().filter(|operation| !operation.is_last || workload.measures_the_end());
    let outcome = |call: &Call| match call.outcome {
        CallOutcome::Unknown if workload.changes_nothing(call.body()) => "fail",
        _ => call.outcome.name(),
    };
    let count = |name| counted().filter(|call| outcome(call) == name).count();
    let (all, ok) = (counted().count(), count("ok"));
    let counts = [("ops", all), ("ok", ok), ("fail", count("fail")), ("info", count("info"))];
    let mut figures = Vec::from(counts.map(|(name, count)| (name.to_owned(), Figure::count(count))));
    for (name, part) in [("availability", ok as u64), ("msgs-per-op", server_messages)] {
        figures.extend(Figure::ratio(part, all as u64).map(|figure| (name.to_owned(), figure)));
    }
    figures
}
