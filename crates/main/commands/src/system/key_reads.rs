//! Reads keys at chosen servers, without changing what the script's clients know or which servers they use.
//!
//! Servers with sockets are asked from the node of an idle client, past its session. All others are asked by a caller
//! of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::json;
use splitbrain_core::base::{NodeKind, NodeName, Time};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::{Completion, ErrorCode, Request, Response};
use splitbrain_orchestrator::{RunError, SystemPart};

use crate::commands::operations::submit;
use crate::execution::{collect_answers, settle};
use crate::inspection::quoted;
use crate::state::{Experiment, OperationTicket, ReadBack, Retries};
use crate::system::reading::{Readers, read_back};

/// The caller has at least this number, so that later clients and workloads get the names that they would without it.
const FIRST_CALLER: u32 = 1_000;

/// For each server that a reader reaches, the last result for each key.
pub type KeyReads = BTreeMap<NodeName, Vec<Result<Option<Value>, ReadError>>>;

/// Why a read has no result.
#[derive(Clone, Debug)]
pub struct ReadError {
    pub code: ErrorCode,
    text: String,
}

impl ReadError {
    fn unanswered() -> Self {
        Self { code: ErrorCode::TIMEOUT, text: String::new() }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.code.err_name())?;
        if self.text.is_empty() { Ok(()) } else { write!(formatter, " ({})", quoted(&self.text)) }
    }
}

/// The caller that reads from servers without sockets.
#[derive(Clone, Copy)]
pub struct ReadingCaller {
    name: NodeName,
    requests: u64,
}

/// Reads each key at each of these servers, as far as a reader reaches it.
pub fn read_keys(
    experiment: &mut Experiment,
    servers: &[NodeName],
    keys: &[Value],
    retries: Retries,
) -> Result<KeyReads, RunError> {
    let (clients, routes): (Vec<_>, Vec<_>) = assign_servers(experiment, servers).into_iter().unzip();
    let reached = routes.concat();
    let results = reached.iter().map(|server| (*server, vec![Err(ReadError::unanswered()); keys.len()])).collect();
    let mut readers = KeyReaders { keys, clients, open: BTreeMap::new(), results };
    let plan = ReadBack::new(&reached, keys.len(), retries, experiment.cluster.now());
    read_back(experiment, plan, &routes, &mut readers)?;
    settle(experiment)?;
    Ok(readers.results)
}

/// Returns the clients that read, each with its servers.
fn assign_servers(experiment: &mut Experiment, servers: &[NodeName]) -> BTreeMap<NodeName, Vec<NodeName>> {
    let clients = if experiment.settings.is_sampled() { idle_clients(experiment) } else { vec![caller(experiment)] };
    let faults = experiment.active_faults();
    let mut routes = BTreeMap::<_, Vec<_>>::new();
    for &server in servers {
        let reaches = |client: &&NodeName| {
            // The program of a client chooses its server itself. That is usually the one that it has joined.
            let is_bound = experiment.has_client_console(**client, SystemPart::Get);
            let is_joined = experiment.client_links.last_servers.get(client) == Some(&server);
            (is_joined || !is_bound) && !faults.separates(**client, server)
        };
        if let Some(client) = clients.iter().find(reaches) {
            routes.entry(*client).or_default().push(server);
        }
    }
    routes
}

fn idle_clients(experiment: &Experiment) -> Vec<NodeName> {
    let cluster = &experiment.cluster;
    let mut nodes = cluster.node_names();
    nodes.retain(|node| node.kind == NodeKind::Client && cluster.is_running(*node) && cluster.runs_program(*node));
    nodes.retain(|client| experiment.offers(*client, SystemPart::Get) && !experiment.operations.is_busy(*client));
    nodes
}

fn caller(experiment: &mut Experiment) -> NodeName {
    let Experiment { reading_caller, cluster, settings, .. } = experiment;
    let add = || {
        let reserved: BTreeSet<_> = (1..FIRST_CALLER).map(NodeName::client).chain(settings.clients.clone()).collect();
        ReadingCaller { name: cluster.add_caller(&reserved), requests: 0 }
    };
    reading_caller.get_or_insert_with(add).name
}

struct KeyReaders<'k> {
    keys: &'k [Value],
    clients: Vec<NodeName>,
    /// The read in progress of each reader.
    open: BTreeMap<usize, OpenRead>,
    results: KeyReads,
}

struct OpenRead {
    server: NodeName,
    key: usize,
    request: SentRequest,
}

enum SentRequest {
    OfClient(OperationTicket),
    OfCaller { msg_id: u64, deadline: Time },
}

impl Readers for KeyReaders<'_> {
    fn begin(
        &mut self,
        experiment: &mut Experiment,
        reader: usize,
        server: NodeName,
        key: usize,
    ) -> Result<(), RunError> {
        let client = self.clients[reader];
        let get = Operation::Get { key: self.keys[key].clone() };
        if let Some(evidence) = &experiment.evidence {
            evidence.note_read_back(experiment.cluster.next_event_number());
        }
        let request = match experiment.reading_caller.as_mut().filter(|caller| caller.name == client) {
            Some(caller) => {
                caller.requests += 1;
                let msg_id = caller.requests;
                experiment.cluster.call(client, server, &json!(Request::new(get, 0, msg_id)), None)?;
                let deadline = experiment.cluster.now() + experiment.settings.operation_limit();
                SentRequest::OfCaller { msg_id, deadline }
            }
            None => {
                experiment.sessions.direct_next_read(client, server);
                let ticket = submit(experiment, client, get)?;
                collect_answers(experiment)?;
                SentRequest::OfClient(ticket)
            }
        };
        self.open.insert(reader, OpenRead { server, key, request });
        Ok(())
    }

    fn take_end(&mut self, experiment: &mut Experiment, reader: usize) -> Option<bool> {
        let OpenRead { server, key, ref request } = self.open[&reader];
        let result = match *request {
            SentRequest::OfClient(ticket) => result_of(experiment.operations.take_answer(ticket)?),
            SentRequest::OfCaller { msg_id, deadline } => {
                let answers = experiment.cluster.take_answers(self.clients[reader]);
                match answers.into_iter().find(|(_, body)| body["in_reply_to"] == msg_id) {
                    Some((_, body)) => result_of_response(&body, &self.keys[key], msg_id),
                    None if experiment.cluster.now() < deadline => return None,
                    None => Err(ReadError::unanswered()),
                }
            }
        };
        self.open.remove(&reader);
        let is_final = result.as_ref().err().is_none_or(|error| error.code == ErrorCode::NOT_SUPPORTED);
        self.results.get_mut(&server).expect("it was planned")[key] = result;
        Some(is_final)
    }

    fn next_due(&self, experiment: &Experiment) -> Option<Time> {
        let due = |read: &OpenRead| match read.request {
            SentRequest::OfClient(ticket) => experiment.operations.answer(ticket).map(|_| experiment.cluster.now()),
            SentRequest::OfCaller { deadline, .. } => Some(deadline),
        };
        self.open.values().filter_map(due).min()
    }
}

fn result_of(completion: Completion) -> Result<Option<Value>, ReadError> {
    match completion {
        Completion::Ok(ok) => Ok(ok.value),
        Completion::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => Ok(None),
        Completion::Error(error) => Err(ReadError { code: error.code, text: error.text }),
    }
}

fn result_of_response(body: &serde_json::Value, key: &Value, msg_id: u64) -> Result<Option<Value>, ReadError> {
    let response = Response::decode(body["type"].as_str().unwrap_or_default(), &body.to_string()).and_then(Result::ok);
    match response.and_then(|response| response.completion(&Operation::Get { key: key.clone() }, msg_id)) {
        Some(completion) => result_of(completion),
        None => Err(ReadError { code: ErrorCode::CRASH, text: format!("the response does not fit: {body}") }),
    }
}
