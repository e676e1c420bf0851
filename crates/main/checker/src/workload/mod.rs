//! The workloads of Maelstrom, `durable` and `register`: they make the requests of clients, and check the responses of
//! servers. Also the services that servers may use.
//!
//! A [`Workload`] makes requests and checks the [`Call`]s that result. To add one: a file with its type, and a row in
//! [`WORKLOADS`]. `WorkloadRun` in splitbrain-commands sends the requests, while the script may inject faults.
//!
//! A new workload also needs a subject in `tests/trust/sabotage/subjects.rs`.
//!
//! Deliberately missing: time and the network. A workload does not know when its requests are sent, or how.

mod counter;
mod coverage;
mod durable;
mod echo;
mod elements;
mod isolation;
mod kafka;
mod key_pool;
mod lin_kv;
mod metrics;
mod other_requests;
mod register;
mod saved;
mod services;
mod topology;
mod transactions;
mod unique_ids;
mod validation;

use std::collections::BTreeSet;

use serde_json::Value as Json;
use splitbrain_core::base::{NodeName, Rng, user_json};
use splitbrain_core::finding::Code;
use splitbrain_core::trace::Problem;
use splitbrain_core::wording::RunWarning;

use crate::history::{Call, kind_of_body};

pub use coverage::{
    NO_ACKNOWLEDGED_WRITE, NO_SUCCESSFUL_READ, NeverSucceeded, WriteEvidence, has_only_failed_reads,
    what_never_succeeded,
};
pub use durable::{drop_durable_keys, is_conclusive};
pub use isolation::{ConsistencyModel, IsolationLevel};
pub use metrics::{FIGURES, Figure, common_figures};
pub use saved::{InvalidInitialState, MODELS, SavedWorkload, workload_of_request, workloads_of};
pub use services::Service;
pub use topology::Topology;
pub use validation::{InvalidResponse, outcome_of};

/// The options of a workload, from a script or a command line.
#[derive(Clone, Debug, Default)]
pub struct WorkloadOptions {
    /// The servers.
    pub servers: Vec<NodeName>,
    /// Which servers are neighbours, for workloads that tell the servers.
    pub topology: Topology,
    /// The isolation level that transactions are promised.
    pub consistency: ConsistencyModel,
    /// Whether servers support compare-and-set.
    pub has_cas: bool,
    /// Whether reads of keys may be stale until the final ones.
    pub has_stale_reads: bool,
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
const MAX_NUMBER: u64 = 1 << 52;

/// Returns the first number above all numbers in these requests, which may be keys or elements.
pub fn number_above<'r>(requests: impl IntoIterator<Item = &'r Json>) -> u64 {
    let above = |number: u64| if number < MAX_NUMBER { number + 1 } else { 0 };
    let above_in = |value: &Json| match value {
        Json::Number(number) => number.as_u64().map_or(0, above),
        Json::String(text) => text.parse().map_or(0, above),
        Json::Array(values) => number_above(values),
        Json::Object(fields) => {
            let above_values = number_above(fields.values());
            let above_names = fields.keys().map(|name| name.parse().map_or(0, above));
            above_names.fold(above_values, u64::max)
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

/// Makes the requests of clients, and checks the responses.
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

    /// Records the response to a request that succeeded.
    fn note_answer(&mut self, _client: usize, _request: &Json, _answer: &Json) {}

    /// Takes a call that has just succeeded, and may remove from its response what `check` does not need any more.
    fn absorb(&mut self, _call: &mut Call) {}

    /// Returns a final request of a client, made when the cluster has had time to recover. All clients are asked in
    /// rounds, from 0 on, until none has a request any more. So a server that has lost everything, or answers no more,
    /// is found.
    fn last(&mut self, client: usize, round: u32) -> Option<Json>;

    /// Returns final reads that every server gets, and gets again until the response [`is_conclusive`]. Unlike those of
    /// [`last`](Self::last), they are shared among the clients of a server.
    fn reads_back(&self, _operations: &[Call]) -> Vec<Json> {
        Vec::new()
    }

    /// Returns whether those reads are retried for long even if another server has answered them.
    fn waits_for_every_server(&self) -> bool {
        true
    }

    /// Returns whether the workload is about what servers hold in the end. Otherwise the final requests are not part of
    /// its metrics, and a saved history needs none.
    fn measures_the_end(&self) -> bool {
        false
    }

    /// Returns whether all requests before the final ones are writes.
    fn only_writes(&self) -> bool {
        false
    }

    /// Returns whether a server can answer every request without any other server.
    fn is_answered_alone(&self) -> bool {
        false
    }

    /// Returns whether every request to a running server must succeed.
    fn must_serve_all(&self) -> bool {
        false
    }

    /// Returns the field that the response to a request must have, besides those that every response has. Maelstrom
    /// refuses any other. By default only a `read` has one.
    fn result_field(&self, request: &Json) -> Option<&'static str> {
        (kind_of_body(request) == "read").then_some("value")
    }

    /// Checks that the value of that field has a valid form. `check` decides whether it is correct.
    ///
    /// # Errors
    /// It has another form: the error describes the expected one.
    fn check_form(&self, _request: &Json, _result: &Json) -> Result<(), &'static str> {
        Ok(())
    }

    /// Returns whether the checks may ignore the request if it got no response, as with a read. Such a request counts
    /// as failed in the metrics, as in Maelstrom.
    fn changes_nothing(&self, request: &Json) -> bool {
        kind_of_body(request) == "read"
    }

    /// Records requests that are not of this workload, and were made before it or meanwhile: servers may show
    /// their effects as well. Each call has all such requests so far.
    fn note_others(&mut self, _others: &[Call]) {}

    /// Returns whether servers must show the effect of such a request from outside the workload, if it has succeeded.
    fn requires_effect_of(&self, _other: &Call) -> bool {
        false
    }

    /// Takes over the operations of a saved run, as if this workload had made them, before it absorbs and checks them.
    fn adopt(&mut self, _operations: &[Call]) {}

    /// Checks all operations, which are in the order of their invocations. Those that succeeded were absorbed before,
    /// in the order of their ends.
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
        match value.as_u64() {
            Some(number) => Self::Number(number),
            None => Self::Other(user_json::to_text(&user_json::canonical(value)).into()),
        }
    }
}

/// Reports the servers that answered no final read.
fn note_silent_servers(operations: &[Call], report: &mut WorkloadReport) {
    let final_reads = || operations.iter().filter(|operation| operation.is_last);
    let Some(first) = final_reads().next() else {
        report.unknown.push("no server was available for the final reads".to_owned());
        return;
    };
    let answered: BTreeSet<_> = final_reads().filter(|read| read.answer().is_some()).map(Call::asked).collect();
    if answered.is_empty() {
        let problem = Problem::of([first.event], "no server responded to a final read".to_owned());
        report.problems.push(problem.with_code(Code::NoFinalResponse));
        return;
    }
    let asked: BTreeSet<_> = final_reads().map(Call::asked).collect();
    for server in asked.difference(&answered) {
        report.unknown.push(format!("{server} did not respond to a final read, so its state is unknown"));
    }
}

/// The result of checking a workload.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkloadReport {
    /// The violations.
    pub problems: Vec<Problem>,
    /// What could not be decided.
    pub unknown: Vec<String>,
    /// Unusual responses that the workload allows.
    pub warnings: Vec<RunWarning>,
    /// The metrics, in the order in which they are shown.
    pub figures: Vec<(String, Figure)>,
}

impl WorkloadReport {
    /// Downgrades "no final read got a response" from a violation to undecided. This is for runs in which the reads
    /// may not have reached the servers.
    pub fn excuse_final_silence(&mut self) {
        let excused = self.problems.extract_if(.., |problem| problem.code == Some(Code::NoFinalResponse));
        self.unknown.extend(excused.map(|problem| problem.text));
    }

    /// Adds a violation that consists in the response to one call.
    fn wrong_answer(&mut self, call: &Call, code: Code, text: String) {
        self.problems.push(Problem::of([call.event], text).with_code(code));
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
