//! The nodes that the master emulates: callers and services. Callers are clients that send the requests of workloads
//! and of the command `call`. Services are those of Maelstrom, such as `lin-kv`.
//!
//! Their messages use the same links as all others. These nodes take no steps, have no disk, and never die. A service
//! begins to exist when a server first asks it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use splitbrain_checker::workload::Service;
use splitbrain_core::base::{NodeName, user_json};
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{Event, MessageEnd, MessageName, WorkloadTag};
use splitbrain_core::wire::ErrorCode;

use crate::node_spec::NodeSpec;
use crate::protocol_error::{LineProblem, Quoted};
use crate::queue::MessageDue;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

/// The state of the nodes that the master emulates.
#[derive(Default)]
pub struct Endpoints {
    callers: BTreeSet<NodeName>,
    /// The messages that callers have received, with their senders, until they are taken. No inbox is empty.
    inboxes: BTreeMap<NodeName, Vec<(NodeName, Json)>>,
    /// The requests of callers that have reached a console, until they are taken.
    console_requests: Vec<RequestAtConsole>,
    services: BTreeMap<NodeName, Service>,
    /// The services that the script does not allow.
    pub forbidden_services: BTreeSet<NodeName>,
    /// The services that were used before the script said which it allows. `None` until it does.
    pub used_before_rule: Option<BTreeSet<NodeName>>,
    /// The number of messages that servers and services have sent each other.
    pub server_messages: u64,
}

/// A request of a caller, which has reached a node whose program takes it only as a typed line.
pub struct RequestAtConsole {
    /// The sender.
    pub caller: NodeName,
    /// The server or client with the console.
    pub node: NodeName,
    /// The request, as in the node protocol.
    pub body: Json,
}

impl Endpoints {
    /// Returns whether the master emulates this node.
    pub fn contains(&self, name: NodeName) -> bool {
        name.service().is_some() || (!name.is_server() && self.callers.contains(&name))
    }
}

impl SimulatedCluster {
    /// Adds a caller, and returns its name. It has the first number that no client has and that is not `reserved`.
    ///
    /// # Panics
    /// If there is no free number. A run cannot start that many clients.
    pub fn add_caller(&mut self, reserved: &BTreeSet<NodeName>) -> NodeName {
        let is_taken = |client| self.is_caller(client) || self.nodes.contains_key(client) || reserved.contains(&client);
        let is_free = |client: &NodeName| !is_taken(*client);
        let client = (1..).map(NodeName::client).find(is_free).expect("there are more numbers than clients");
        self.endpoints.callers.insert(client);
        client
    }

    /// Returns whether this client is a caller.
    #[must_use]
    pub fn is_caller(&self, client: NodeName) -> bool {
        self.endpoints.callers.contains(&client)
    }

    /// Sends a body, which must have a `type`, from a caller to a server. `workload` is the workload of the request, if
    /// there is one.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn call(
        &mut self,
        client: NodeName,
        server: NodeName,
        body: &Json,
        workload: Option<&WorkloadTag>,
    ) -> Result<(), RunError> {
        let payload = Payload::text(body["type"].as_str().unwrap_or_default(), &user_json::to_text(body));
        let number = self.next_message_number();
        let message = MessageName { number, from: client, to: server, kind: payload.kind() };
        self.record_outside(message, &payload, MessageEnd::Departure, workload)?;
        if self.is_caller(client) {
            self.conduct.note_request(client, server, body);
        }
        self.send((client, server), number, payload)
    }

    /// Returns the bodies that a caller has received since the last call, each with its sender.
    pub fn take_answers(&mut self, client: NodeName) -> Vec<(NodeName, Json)> {
        self.endpoints.inboxes.remove(&client).unwrap_or_default()
    }

    /// Returns whether any caller has received a body that was not taken.
    pub fn has_answers(&self) -> bool {
        !self.endpoints.inboxes.is_empty()
    }

    /// Returns the requests that have reached consoles since the last call. [`SimulatedCluster::call`] answers them.
    pub fn take_console_requests(&mut self) -> Vec<RequestAtConsole> {
        std::mem::take(&mut self.endpoints.console_requests)
    }

    /// Returns whether a message is a request that the master must type at its recipient.
    pub(super) fn is_console_request(&self, message: &MessageDue) -> bool {
        self.is_caller(message.from) && self.spec_of(message.to).is_some_and(NodeSpec::types_requests)
    }

    pub(super) fn arrive_at_console(&mut self, message: MessageName<'_>, payload: &Payload) -> Result<(), RunError> {
        let text = self.record_outside(message, payload, MessageEnd::Arrival, None)?;
        let body = user_json::parse_bytes(&text).expect("a caller sends JSON");
        self.endpoints.console_requests.push(RequestAtConsole { caller: message.from, node: message.to, body });
        Ok(())
    }

    /// Returns the services that have received a message while the script had not said which it allows.
    #[must_use]
    pub fn services_used_by_default(&self) -> BTreeSet<NodeName> {
        let Endpoints { services, used_before_rule, .. } = &self.endpoints;
        used_before_rule.clone().unwrap_or_else(|| services.keys().copied().collect())
    }

    /// Delivers a message to a node that the master emulates. A caller keeps it in its inbox, and a service answers
    /// it.
    pub(super) fn arrive_at_endpoint(&mut self, message: MessageName<'_>, payload: &Payload) -> Result<(), RunError> {
        let MessageName { from, to, .. } = message;
        let text = self.record_outside(message, payload, MessageEnd::Arrival, None)?;
        // The body was checked to be JSON, but it may exceed the limits of the parser.
        let body = user_json::parse_bytes(&text).map_err(|error| {
            let reason = format!("cannot parse the body: {}", LineProblem::in_json_terms(&error.to_string()));
            self.node_failure(from, LineProblem::Malformed(reason).of(Quoted::new(&text)))
        })?;
        if self.is_caller(to) {
            self.conduct.note_answer(from, to, &body);
            self.endpoints.inboxes.entry(to).or_default().push((from, body));
            return Ok(());
        }
        let seed = self.seed;
        let service = self.endpoints.services.entry(to).or_insert_with(|| Service::named(to, seed));
        let mut answer = service.answer(from, &body);
        // As in Maelstrom, a request without an id gets a response too. But an error about an error could never end.
        if body["msg_id"].is_null() && answer["code"] == ErrorCode::NOT_SUPPORTED.0 {
            return Ok(());
        }
        answer["in_reply_to"] = body["msg_id"].clone();
        self.call(to, from, &answer, None)
    }

    /// Records a message that is sent or received outside the steps of nodes. Returns its body.
    pub(super) fn record_outside(
        &mut self,
        message: MessageName<'_>,
        payload: &Payload,
        end: MessageEnd,
        workload: Option<&WorkloadTag>,
    ) -> Result<Vec<u8>, RunError> {
        let mut body = Vec::new();
        payload.encode(&mut body);
        self.record(Event::Outside { message, end, body: &body, workload })?;
        Ok(body)
    }
}
