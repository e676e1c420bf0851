//! Reads keys at chosen servers, without changing what the script's clients know or which servers they use.
//!
//! Servers with sockets are asked from the node of an idle client, past its session. All others are asked by a caller
//! of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::json;
use splitbrain_core::base::{NodeKind, NodeName, Time, user_json};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{Annotation, Purpose};
use splitbrain_core::wire::{Completion, ErrorCode, Request, Response};
use splitbrain_orchestrator::{RunError, SystemPart};

use crate::client::{SystemClient, Timekeeper};
use crate::inspection::quoted;
use crate::operations::OperationTicket;
use crate::read_back::{ReadBack, Readers, Retries};
use crate::system::System;

/// The caller has at least this number, so that later clients and workloads get the names that they would without it.
const FIRST_CALLER: u32 = 1_000;

/// For each server that a reader reaches, the last result for each key.
pub type KeyReads = BTreeMap<NodeName, Vec<Result<Option<Value>, ReadError>>>;

/// Why a read has no result.
#[derive(Clone, Debug)]
pub struct ReadError {
    /// The error of the server, or a timeout.
    pub code: ErrorCode,
    /// Its explanation, which may be empty.
    pub text: String,
}

impl ReadError {
    fn unanswered() -> Self {
        Self { code: ErrorCode::TIMEOUT, text: String::new() }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A read at one server ends with this code after any error, so only its text says something.
        if self.code == ErrorCode::TEMPORARILY_UNAVAILABLE && !self.text.is_empty() {
            return write!(formatter, "an error ({})", quoted(&self.text));
        }
        formatter.write_str(&self.code.err_name())?;
        if self.text.is_empty() { Ok(()) } else { write!(formatter, " ({})", quoted(&self.text)) }
    }
}

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Reads each key at each of these servers, from a reader that no fault `separates` from it.
    pub fn read_keys(
        &mut self,
        servers: &[NodeName],
        keys: &[Value],
        retries: Retries,
        separates: impl Fn(NodeName, NodeName) -> bool,
    ) -> Result<KeyReads, RunError> {
        let (clients, routes): (Vec<_>, Vec<_>) = self.assign_servers(servers, separates).into_iter().unzip();
        let reached = routes.concat();
        let results = reached.iter().map(|server| (*server, vec![Err(ReadError::unanswered()); keys.len()])).collect();
        let mut readers = KeyReaders { keys, clients, open: BTreeMap::new(), results };
        let plan = ReadBack::new(&reached, keys.len(), retries, self.cluster.now());
        self.read_back(plan, &routes, &mut readers)?;
        self.timekeeper.settle()?;
        Ok(readers.results)
    }
}

impl System {
    /// Returns the clients that read, each with its servers.
    fn assign_servers(
        &mut self,
        servers: &[NodeName],
        separates: impl Fn(NodeName, NodeName) -> bool,
    ) -> BTreeMap<NodeName, Vec<NodeName>> {
        let clients = if self.settings.is_sampled() { self.idle_clients() } else { vec![self.caller()] };
        let mut routes = BTreeMap::<_, Vec<_>>::new();
        for &server in servers {
            let reaches = |client: &&NodeName| {
                // The program of a client chooses its server itself. That is usually the one that it has joined.
                let is_bound = self.has_client_console(**client, SystemPart::Get);
                let is_joined = self.client_links.last_servers.get(client) == Some(&server);
                (is_joined || !is_bound) && !separates(**client, server)
            };
            if let Some(client) = clients.iter().find(reaches) {
                routes.entry(*client).or_default().push(server);
            }
        }
        routes
    }

    fn idle_clients(&self) -> Vec<NodeName> {
        let cluster = &self.cluster;
        let mut nodes = cluster.node_names();
        nodes.retain(|node| node.kind == NodeKind::Client && cluster.is_running(*node) && cluster.runs_program(*node));
        nodes.retain(|client| self.offers(*client, SystemPart::Get) && !self.operations.is_busy(*client));
        nodes
    }

    fn caller(&mut self) -> NodeName {
        let add = || {
            let reserved: BTreeSet<_> = (1..FIRST_CALLER).map(NodeName::client).collect();
            (self.cluster.add_caller(&(&reserved | &self.settings.clients)), 0)
        };
        self.reader.get_or_insert_with(add).0
    }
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

impl<K: Timekeeper> Readers<K> for KeyReaders<'_> {
    fn begin(&mut self, timekeeper: &mut K, reader: usize, server: NodeName, key: usize) -> Result<(), RunError> {
        let system = timekeeper.system_mut();
        let client = self.clients[reader];
        let get = Operation::Get { key: self.keys[key].clone() };
        if let Some(evidence) = &system.evidence {
            evidence.note_read_back(system.cluster.next_event_number(), system.reader.map(|(caller, _)| caller));
        }
        let request = match system.reader.as_mut().filter(|(caller, _)| *caller == client) {
            Some((_, requests)) => {
                *requests += 1;
                let msg_id = *requests;
                system.cluster.annotate(&Annotation::Purpose(Purpose::Probe));
                system.cluster.call(client, server, &json!(Request::new(get, 0, msg_id)), None)?;
                let deadline = system.cluster.now() + system.settings.operation_limit();
                SentRequest::OfCaller { msg_id, deadline }
            }
            None => {
                system.sessions.direct_next_operation(client, server);
                let ticket = SystemClient::new(timekeeper).submit(client, get, Purpose::Probe)?;
                timekeeper.system_mut().collect_answers()?;
                SentRequest::OfClient(ticket)
            }
        };
        self.open.insert(reader, OpenRead { server, key, request });
        Ok(())
    }

    fn take_end(&mut self, timekeeper: &mut K, reader: usize) -> Option<bool> {
        let system = timekeeper.system_mut();
        let OpenRead { server, key, ref request } = self.open[&reader];
        let result = match *request {
            SentRequest::OfClient(ticket) => result_of(system.operations.take_answer(ticket)?),
            SentRequest::OfCaller { msg_id, deadline } => {
                let answers = system.cluster.take_answers(self.clients[reader]);
                match answers.into_iter().find(|(_, body)| body["in_reply_to"] == msg_id) {
                    Some((_, body)) => result_of_response(&body, &self.keys[key], msg_id),
                    None if system.cluster.now() < deadline => return None,
                    None => Err(ReadError::unanswered()),
                }
            }
        };
        self.open.remove(&reader);
        let is_final = result.as_ref().err().is_none_or(|error| error.code == ErrorCode::NOT_SUPPORTED);
        self.results.get_mut(&server).expect("it was planned")[key] = result;
        Some(is_final)
    }

    fn next_due(&self, timekeeper: &K) -> Option<Time> {
        let system = timekeeper.system();
        let due = |read: &OpenRead| match read.request {
            SentRequest::OfClient(ticket) => system.operations.answer(ticket).map(|_| system.cluster.now()),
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
    let text = user_json::to_text(body);
    let response = Response::decode(body["type"].as_str().unwrap_or_default(), &text).and_then(Result::ok);
    match response.and_then(|response| response.completion(&Operation::Get { key: key.clone() }, msg_id)) {
        Some(completion) => result_of(completion),
        None => Err(ReadError { code: ErrorCode::CRASH, text: format!("the response does not fit: {text}") }),
    }
}
