//! Performs `put`, `get` and `cas` for clients with a network, as a careful user of such a system would.
//!
//! Guarantees:
//! 1. A write is sent again only if it certainly had no effect. Real systems do not recognize a repeated request.
//! 2. A request and its response cross the link between the client and the server, so faults of that link apply.
//! 3. Every operation ends within its time limit.
//!
//! After a fault, a server may pass a write on to a leader that it can no longer reach, and the result would stay
//! unknown. So a client that can reach a majority first reads the key, until it finds a server that serves.
//!
//! A client with a driver does none of this. It hands each operation to its driver, once.
//!
//! Deliberately missing: session guarantees, which need the help of servers.

mod attempts;
mod console_requests;
mod dialogs;
mod outcomes;

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::store::Operation;
use splitbrain_core::wire::{Completion, ErrorBody, ErrorCode};
use splitbrain_orchestrator::{NodeSpec, OperationId, PartSource, RunError, SimulatedCluster, StartKind, SystemPart};
use splitbrain_protocols::Consistency;

use crate::system::System;
use attempts::Attempt;
use console_requests::OpenRequest;
use dialogs::Dialogs;
pub use dialogs::fill_in_pattern;
use outcomes::AttemptEnd;

/// The pause after every server has failed once. It doubles with each round, up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Span = Span::milliseconds(50);
const LONGEST_PAUSE: Span = Span::milliseconds(400);
/// The part of the time limit after which a read turns to the next server. It doubles with each round.
const PATIENCE_DIVISOR: u64 = 10;

/// The operations in progress, and what clients have learned from earlier ones.
#[derive(Default)]
pub struct Sessions {
    open: BTreeMap<NodeName, Session>,
    /// The server that has last served each client.
    last_servers: BTreeMap<NodeName, NodeName>,
    /// The clients whose last operation was served, with no fault since.
    served: BTreeSet<NodeName>,
    /// The server at which the next operation of each client is made, outside of its session.
    directed_operations: BTreeMap<NodeName, NodeName>,
    /// The clients whose writes have just ended with an error that leaves their result unknown.
    indefinite_errors: Vec<NodeName>,
    /// The number of the last request of any client.
    requests: u64,
    dialogs: Dialogs,
    /// Why the last operation of each client has timed out, if it has.
    timeouts: BTreeMap<NodeName, String>,
    /// The servers whose last response a gateway could not read, each with the reason.
    not_understood: BTreeMap<NodeName, String>,
    /// The incarnation of each node at which the `console start` lines were typed.
    greeted: BTreeMap<NodeName, Option<Incarnation>>,
    /// The incarnation of each node that has finished with those lines.
    ready_consoles: BTreeMap<NodeName, Option<Incarnation>>,
    console_requests: Vec<OpenRequest>,
}

/// One operation of a client.
struct Session {
    id: OperationId,
    operation: Operation,
    attempt: Option<Attempt>,
    /// The number of attempts that have failed. It selects the next server.
    failures: usize,
    next_attempt: Time,
    /// Until when the client may look for a server that serves, before it sends its write.
    probe_until: Option<Time>,
    /// The first value of `probe_until`. A server may serve reads and refuse writes, so the next one is probed too.
    probe_limit: Option<Time>,
    last_error: Option<String>,
    /// Whether the last failed attempt has got a response that says nothing about its result.
    has_got_error: bool,
    /// The only server that is asked, and only once. The client learns nothing from such an operation.
    directed_at: Option<NodeName>,
    /// Whether the driver of its client performs it.
    uses_driver: bool,
}

impl Sessions {
    /// Returns whether any client with a network has sent a request.
    pub fn were_used(&self) -> bool {
        self.requests > 0
    }

    /// Makes all clients check their server before their next write.
    pub fn note_fault(&mut self) {
        self.served.clear();
    }

    /// Returns how a node has started, if this is the first call for its incarnation.
    pub(crate) fn note_start(&mut self, node: NodeName, incarnation: Option<Incarnation>) -> Option<StartKind> {
        match self.greeted.insert(node, incarnation) {
            None => Some(StartKind::First),
            Some(earlier) => (earlier != incarnation).then_some(StartKind::Restart),
        }
    }

    /// Notes that the programs have responded to their `console start` lines, so that they can take requests.
    pub fn note_ready_consoles(&mut self) {
        self.ready_consoles.clone_from(&self.greeted);
    }

    /// Returns why the last finished operation of a client has timed out, if it has.
    pub fn last_timeout_of(&self, client: NodeName) -> Option<&str> {
        self.timeouts.get(&client).map(String::as_str)
    }

    /// Sends the next operation of an idle client to this server alone, and only once.
    pub fn direct_next_operation(&mut self, client: NodeName, server: NodeName) {
        self.directed_operations.insert(client, server);
    }

    pub(crate) fn take_indefinite_errors(&mut self) -> Vec<NodeName> {
        std::mem::take(&mut self.indefinite_errors)
    }

    /// Makes a client turn to the server that it has joined.
    pub fn forget_server_of(&mut self, client: NodeName) {
        self.last_servers.remove(&client);
        self.served.remove(&client);
    }

    /// Returns when a client must next act without an event.
    pub fn next_due(&self, cluster: &SimulatedCluster) -> Option<Time> {
        let of_consoles = self.console_requests.iter().filter_map(OpenRequest::next_due);
        self.open.values().map(|session| session.next_due(cluster)).chain(of_consoles).min()
    }
}

impl Session {
    fn client(&self) -> NodeName {
        self.id.client()
    }

    fn is_read(&self) -> bool {
        matches!(self.operation, Operation::Get { .. })
    }

    fn next_due(&self, cluster: &SimulatedCluster) -> Time {
        let timeout = cluster.operation_timeout(self.id);
        match &self.attempt {
            Some(attempt) => attempt.next_due().map_or(timeout, |due| due.min(timeout)),
            None => self.next_attempt.min(timeout),
        }
    }

    /// Returns when the client gives up an attempt that begins `now` at one of so many nodes. A write is never given
    /// up.
    fn attempt_deadline(&self, now: Time, limit: Span, nodes: usize) -> Option<Time> {
        let is_repeatable = self.is_read() || self.probe_until.is_some();
        let round = (self.failures / nodes).min(PATIENCE_DIVISOR as usize);
        let patience = Span((limit.0 / PATIENCE_DIVISOR) << round);
        let turns_away_at = (is_repeatable && nodes > 1).then_some(now + patience);
        turns_away_at.into_iter().chain(self.probe_until).min()
    }

    fn error(&self, code: ErrorCode, text: impl Into<String>) -> Completion {
        Completion::Error(ErrorBody::new(self.id.msg_id(), code, text))
    }
}

/// What a session has done in one turn.
enum Progress {
    Waits,
    Acted,
    Ended(Completion),
}

impl System {
    /// Lets clients with a network begin and continue their operations. Returns whether there was anything to do.
    pub(crate) fn run_sessions(&mut self) -> Result<bool, RunError> {
        if self.sessions.open.is_empty() && !self.cluster.has_unassigned_operations() {
            return Ok(false);
        }
        for (id, operation) in self.cluster.take_unassigned_operations() {
            self.open_session(id, operation)?;
        }
        for news in self.cluster.take_relay_news() {
            let session = self.sessions.open.get_mut(&news.client());
            if let Some(attempt) = session.and_then(|session| session.attempt.as_mut()) {
                attempt.note(news, self.cluster.now());
            }
        }
        let mut has_acted = false;
        for (client, mut session) in std::mem::take(&mut self.sessions.open) {
            let mut progress = self.continue_session(&mut session)?;
            while matches!(progress, Progress::Acted) {
                has_acted = true;
                progress = self.continue_session(&mut session)?;
            }
            if let Progress::Ended(completion) = progress {
                has_acted = true;
                self.close_session(&session, completion)?;
            } else {
                self.sessions.open.insert(client, session);
            }
        }
        Ok(has_acted)
    }

    fn open_session(&mut self, id: OperationId, operation: Operation) -> Result<(), RunError> {
        let client = id.client();
        self.require_supervisor(client, "send requests from")?;
        let now = self.cluster.now();
        let probe_time = Span(self.settings.operation_limit().0 / 2);
        let directed_at = self.sessions.directed_operations.remove(&client);
        let has_only_driver = self.cluster.spec_of(client).is_some_and(NodeSpec::has_only_driver);
        let uses_driver = self.uses_driver(client) && (directed_at.is_none() || has_only_driver);
        let needs_probe = directed_at.is_none() && !uses_driver && self.needs_probe(client, &operation);
        let probe_until = needs_probe.then_some(now + probe_time);
        let session = Session {
            id,
            operation,
            attempt: None,
            failures: 0,
            next_attempt: now,
            probe_until,
            probe_limit: probe_until,
            last_error: None,
            has_got_error: false,
            directed_at,
            uses_driver,
        };
        self.sessions.open.insert(client, session);
        Ok(())
    }

    fn continue_session(&mut self, session: &mut Session) -> Result<Progress, RunError> {
        if let Some(end) = self.poll_attempt(session)? {
            return Ok(self.end_attempt(session, end));
        }
        let now = self.cluster.now();
        if now >= self.cluster.operation_timeout(session.id) {
            let text = self.describe_timeout(session) + self.advice_on_failed_read(session);
            return Ok(Progress::Ended(session.error(ErrorCode::TIMEOUT, text)));
        }
        if session.attempt.is_some() || now < session.next_attempt {
            return Ok(Progress::Waits);
        }
        self.begin_next_attempt(session)
    }

    fn begin_next_attempt(&mut self, session: &mut Session) -> Result<Progress, RunError> {
        let client = session.client();
        let nodes = self.nodes_to_ask(session);
        if nodes.is_empty() || !self.cluster.runs_program(client) {
            let text =
                if nodes.is_empty() { "the client is not connected to any server" } else { "the client is dead" };
            return Ok(Progress::Ended(session.error(ErrorCode::NO_SERVER, text)));
        }
        let now = self.cluster.now();
        if session.uses_driver && self.cluster.is_paused(client) {
            self.cluster.probe_node(client, ProbePurpose::Transfer);
            session.last_error = Some(format!("{client} is paused"));
            session.next_attempt = now + FIRST_PAUSE;
            return Ok(Progress::Waits);
        }
        session.probe_until.take_if(|until| *until <= now);
        let node = nodes[session.failures % nodes.len()];
        let gives_up_at = session.attempt_deadline(now, self.settings.operation_limit(), nodes.len());
        session.attempt = Some(self.begin_attempt(session, node, gives_up_at)?);
        Ok(Progress::Acted)
    }

    fn end_attempt(&mut self, session: &mut Session, end: AttemptEnd) -> Progress {
        let attempt = session.attempt.as_ref().expect("an attempt has ended");
        let node = attempt.node;
        session.has_got_error = attempt.has_response() && matches!(end, AttemptEnd::Unknown(_));
        let is_probe = session.probe_until.is_some();
        let reason = match end {
            AttemptEnd::Answered(_) if is_probe => {
                session.probe_until = None;
                session.attempt = None;
                return Progress::Acted;
            }
            AttemptEnd::Answered(completion) => return Progress::Ended(completion),
            AttemptEnd::Unknown(reason) if !is_probe && (!session.is_read() || session.uses_driver) => {
                let text = self.render(format_args!("{node}: {reason}"));
                self.sessions.indefinite_errors.push(session.client());
                return Progress::Ended(session.error(ErrorCode::TIMEOUT, text));
            }
            AttemptEnd::Unknown(reason) | AttemptEnd::Refused(reason) => reason,
        };
        if session.directed_at.is_some() || session.uses_driver {
            return Progress::Ended(session.error(ErrorCode::TEMPORARILY_UNAVAILABLE, reason));
        }
        session.attempt = None;
        session.probe_until = session.probe_limit;
        session.last_error = Some(self.render(format_args!("{node}: {reason}")));
        session.failures += 1;
        session.next_attempt = self.cluster.now() + pause_after(session.failures, self.nodes_to_ask(session).len());
        Progress::Acted
    }

    fn close_session(&mut self, session: &Session, completion: Completion) -> Result<(), RunError> {
        let client = session.client();
        let asked = session.attempt.as_ref().map(|attempt| attempt.node);
        let is_server_assumed = !asked.is_some_and(|node| node.is_server());
        if session.directed_at.is_some() {
            return self.cluster.end_operation(session.id, completion, session.directed_at, is_server_assumed);
        }
        // A client program chooses its server itself. That is usually the one that the script has joined it to.
        let joined = self.client_links.last_servers.get(&client).copied();
        let server = asked.filter(|node| node.is_server()).or(joined);
        if completion.is_answered()
            && let Some(server) = server
        {
            self.sessions.last_servers.insert(client, server);
            self.sessions.served.insert(client);
        } else {
            self.sessions.served.remove(&client);
        }
        match &completion {
            Completion::Error(error) if error.code == ErrorCode::TIMEOUT => {
                self.sessions.timeouts.insert(client, error.text.clone());
            }
            Completion::Error(_) | Completion::Ok(_) => _ = self.sessions.timeouts.remove(&client),
        }
        self.cluster.end_operation(session.id, completion, server, is_server_assumed)
    }

    fn describe_timeout(&self, session: &Session) -> String {
        let Some(Attempt { node, number, .. }) = &session.attempt else {
            return session.last_error.clone().unwrap_or_default();
        };
        let limit = self.settings.operation_limit();
        let mut text = match self.sessions.dialogs.describe_unanswered(*node, *number, limit) {
            Some(description) => self.render(format_args!("{node} {description}")),
            None if session.uses_driver => format!("the driver of {node} did not respond"),
            None => self.render(format_args!("{node} did not respond")),
        };
        if let Some(error) = &session.last_error {
            text += &format!("; before that, {error}");
        }
        text
    }

    /// Many clients exit with an error for a missing key, which must not be guessed.
    fn advice_on_failed_read(&self, session: &Session) -> &'static str {
        let source = self.cluster.spec_of(session.client()).and_then(|spec| spec.source_of(SystemPart::Get));
        if session.is_read() && session.has_got_error && matches!(source, Some(PartSource::Command(_))) {
            "; if that means a missing key, match it with the option `missing` of `run`"
        } else {
            ""
        }
    }

    /// Returns the nodes that can take the operation of a session, in the order in which they are asked.
    fn nodes_to_ask(&self, session: &Session) -> Vec<NodeName> {
        let client = session.client();
        let part = SystemPart::of(&session.operation);
        if session.uses_driver || self.has_client_console(client, part) {
            return vec![client];
        }
        if let Some(server) = session.directed_at {
            return vec![server];
        }
        let mut servers = self.servers_to_ask(client, part);
        if let Some(index) = servers.iter().position(|it| self.sessions.last_servers.get(&client) == Some(it)) {
            servers.rotate_left(index);
        }
        servers
    }

    /// Quotes the last response of a node if it was not understood. The system file may then be at fault, and not the
    /// node.
    pub fn response_not_understood(&self, node: NodeName) -> Option<String> {
        if let Some(reason) = self.sessions.not_understood.get(&node) {
            return Some(self.render(format_args!("{node}: {reason}")));
        }
        let description = self.sessions.dialogs.describe_unmatched(node)?;
        Some(self.render(format_args!("{node} {description}")))
    }

    /// Returns whether a client has a driver, and the script sends requests to that.
    #[must_use]
    pub fn uses_driver(&self, client: NodeName) -> bool {
        let has_driver = self.cluster.spec_of(client).is_some_and(|spec| spec.driver.is_some());
        has_driver && !client.is_server() && !self.settings.bypasses_drivers
    }

    /// Returns whether an operation is typed at the program of its client.
    pub fn has_client_console(&self, client: NodeName, part: SystemPart) -> bool {
        let Some(spec) = self.cluster.spec_of(client) else { return false };
        !spec.client.is_empty() && matches!(spec.source_of(part), Some(PartSource::Console(_)))
    }

    /// Returns the servers that a client may use for an operation. The first is the one that it has joined.
    fn servers_to_ask(&self, client: NodeName, part: SystemPart) -> Vec<NodeName> {
        let links = &self.client_links;
        let Some(&joined) = links.last_servers.get(&client) else { return Vec::new() };
        let mut servers = self.servers_of(client);
        // Without `agreement`, `servers_of` returns only the joined server. The client may turn to the others too.
        if self.agreement_of(client).is_none() && links.joined.contains_key(&client) {
            let others = self.servers().into_iter().filter(|server| !servers.contains(server));
            servers.extend(others.collect::<Vec<_>>());
        }
        servers.retain(|server| {
            self.servers.contains(server) && self.are_of_one_service(*server, joined) && self.offers(*server, part)
        });
        servers
    }

    fn agreement_of(&self, client: NodeName) -> Option<Consistency> {
        self.cluster.spec_of(client)?.agreement
    }

    /// Returns whether a client reads before it writes. A console gets no such read, which a blockchain would record.
    fn needs_probe(&self, client: NodeName, operation: &Operation) -> bool {
        let part = SystemPart::of(operation);
        let source_of = |part| self.cluster.spec_of(client)?.source_of(part);
        let is_relayed = |part| matches!(source_of(part), Some(PartSource::Translator | PartSource::Command(_)));
        part != SystemPart::Get
            && !self.sessions.served.contains(&client)
            && is_relayed(part)
            && is_relayed(SystemPart::Get)
            && self.agreement_of(client) != Some(Consistency::Eventual)
            && self.can_be_served(client, part)
    }

    /// Returns whether a client reaches a server that reaches a majority. If not, no read would be served, and the
    /// write must reach its server while that may still believe that it leads.
    fn can_be_served(&self, client: NodeName, part: SystemPart) -> bool {
        let mut servers = self.servers_to_ask(client, part).into_iter();
        servers.any(|server| self.cluster.is_link_open(client, server) && self.reaches_majority(server))
    }
}

/// Returns the pause after so many failed attempts at so many nodes. There is none within a round.
fn pause_after(failures: usize, nodes: usize) -> Span {
    if nodes == 0 || !failures.is_multiple_of(nodes) {
        return Span(0);
    }
    let doublings = (failures / nodes - 1).min(u8::BITS as usize);
    FIRST_PAUSE.times(1 << doublings).min(LONGEST_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_pauses_only_after_it_has_tried_every_server() {
        let pauses: Vec<_> = (1..=10).map(|failures| pause_after(failures, 2).0 / 1_000).collect();
        assert_eq!(pauses, [0, 50, 0, 100, 0, 200, 0, 400, 0, 400]);
        assert_eq!(pause_after(100_000, 1), LONGEST_PAUSE);
    }
}
