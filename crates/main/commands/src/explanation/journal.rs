//! Records the facts from which operations are explained: the operations of the script, its faults, and the connections
//! between servers.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{
    ConnectionEvent, ConnectionName, Event, EventHeader, FaultChange, Interest, NodeEvent, Observer, OperationEvent,
};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_orchestrator::Quoted;

use crate::explanation::fault_record::FaultRecord;

/// A number after those of all events, which stands for the present.
pub(super) const LATEST_EVENT: u64 = u64::MAX;
/// The most writes that are looked for among the changes of stores. Those that never take effect would pile up.
const MAX_WATCHED_WRITES: usize = 64;

/// The facts of a run so far. Moments are compared by the numbers of their events, because many share an instant.
#[derive(Default)]
pub struct RunJournal {
    /// In the order in which the script has submitted them.
    operations: Vec<OperationRecord>,
    clients: BTreeMap<NodeName, ClientRecords>,
    /// The writes whose value no server has reported yet.
    watched_writes: VecDeque<usize>,
    pub faults: FaultRecord,
    /// The last event in which each server has opened or accepted a connection with another server.
    last_connections: BTreeMap<NodeName, u64>,
    /// For each server and port, the last refusal of another server. `None` once a connection has succeeded there.
    refusals: BTreeMap<(NodeName, u16), Option<(NodeName, u64)>>,
}

/// An operation of the script.
pub struct OperationRecord {
    pub client: NodeName,
    pub operation: Operation,
    pub line: usize,
    /// `None` while it waits for an earlier operation of its client.
    pub begun: Option<EventHeader>,
    pub end: Option<OperationEnd>,
    /// The server of its client at its submission, if the client had exactly one.
    pub joined: Option<NodeName>,
    /// Whether a server has responded with an error that leaves the result unknown.
    pub has_indefinite_error: bool,
    /// When its client got an acknowledgment after the timeout.
    pub acknowledged_late: Option<EventHeader>,
    /// The first server that has reported the written value since the write began.
    pub applied: Option<(NodeName, EventHeader)>,
}

pub struct OperationEnd {
    pub moment: EventHeader,
    pub completion: Completion,
    /// The server that has responded, or else the one that was asked last.
    pub server: Option<NodeName>,
    /// How often the request was sent.
    pub requests: u64,
}

/// A port of a server at which another server has found nothing listening.
pub(super) struct ClosedPort {
    pub server: NodeName,
    pub port: u16,
    pub caller: NodeName,
}

/// The operations of one client, as indices.
#[derive(Default)]
struct ClientRecords {
    waiting: VecDeque<usize>,
    latest: Option<usize>,
    timed_out: Vec<usize>,
}

impl OperationRecord {
    /// Returns the operation as a script has it, in backquotes.
    pub fn command(&self) -> String {
        let client = self.client;
        let word = |value: &Value| Quoted::value(&value.to_string());
        match &self.operation {
            Operation::Get { key } => format!("`get {client} {}`", word(key)),
            Operation::Put { key, value } => format!("`put {client} {} {}`", word(key), word(value)),
            Operation::Cas { key, from, to } => format!("`cas {client} {} {} {}`", word(key), word(from), word(to)),
        }
    }

    /// Returns the event in which it has ended. If it has not, that is after all events so far.
    pub fn last_event(&self) -> u64 {
        self.end.as_ref().map_or(LATEST_EVENT, |end| end.moment.event)
    }

    pub fn written_value(&self) -> Option<&Value> {
        match &self.operation {
            Operation::Get { .. } => None,
            Operation::Put { value, .. } | Operation::Cas { to: value, .. } => Some(value),
        }
    }
}

/// What the script tells the journal.
impl RunJournal {
    /// Notes an operation, which begins once the earlier ones of its client have ended.
    pub fn note_submission(&mut self, client: NodeName, operation: Operation, line: usize, joined: Option<NodeName>) {
        self.clients.entry(client).or_default().waiting.push_back(self.operations.len());
        self.operations.push(OperationRecord {
            client,
            operation,
            line,
            begun: None,
            end: None,
            joined,
            has_indefinite_error: false,
            acknowledged_late: None,
            applied: None,
        });
    }

    /// Notes that the latest operation of a client is about to end with an error that leaves its result unknown. The
    /// history has that as a timeout.
    pub fn note_indefinite_error(&mut self, client: NodeName) {
        if let Some(index) = self.latest_of(client) {
            self.operations[index].has_indefinite_error = true;
        }
    }
}

/// What explanations ask.
impl RunJournal {
    pub fn operations(&self) -> &[OperationRecord] {
        &self.operations
    }

    /// Returns the index of the last operation that a client has begun.
    pub fn latest_of(&self, client: NodeName) -> Option<usize> {
        self.clients.get(&client)?.latest
    }

    /// Returns the index of the operation that began in an event.
    pub fn operation_of(&self, event: u64) -> Option<usize> {
        self.operations.iter().rposition(|record| record.begun.is_some_and(|begun| begun.event == event))
    }

    /// Returns the last event in which a server has had a new connection with another server.
    pub(super) fn last_connection(&self, server: NodeName) -> Option<u64> {
        self.last_connections.get(&server).copied()
    }

    /// Returns a port that has refused another server since an event, and has never accepted one.
    pub(super) fn closed_port(&self, since: u64) -> Option<ClosedPort> {
        self.refusals.iter().find_map(|(&(server, port), refusal)| {
            let (caller, event) = (*refusal)?;
            (event >= since).then_some(ClosedPort { server, port, caller })
        })
    }
}

/// What the trace tells the journal.
impl RunJournal {
    /// Returns an observer that fills a journal.
    pub fn observer(journal: &Rc<RefCell<Self>>) -> Box<dyn Observer> {
        Box::new(JournalWriter(Rc::clone(journal)))
    }

    fn note_operation(&mut self, moment: EventHeader, client: NodeName, event: &OperationEvent<'_>) {
        let records = self.clients.entry(client).or_default();
        match event {
            OperationEvent::Invoked(_) => {
                records.latest = records.waiting.pop_front();
                let Some(index) = records.latest else { return };
                self.operations[index].begun = Some(moment);
                self.watch(index);
            }
            OperationEvent::Completed { completion, requests } => {
                let Some(index) = records.latest else { return };
                if matches!(completion, Completion::Error(error) if error.code == ErrorCode::TIMEOUT) {
                    records.timed_out.push(index);
                } else {
                    self.watched_writes.retain(|watched| *watched != index);
                }
                let completion = (*completion).clone();
                self.operations[index].end =
                    Some(OperationEnd { moment, completion, server: requests.server, requests: requests.count });
            }
            OperationEvent::AnsweredLate { completion, .. } => {
                let is_answered = |index: &usize| {
                    let end = self.operations[*index].end.as_ref();
                    end.is_some_and(|end| end.completion.in_reply_to() == completion.in_reply_to())
                };
                let Some(position) = records.timed_out.iter().position(is_answered) else { return };
                let index = records.timed_out.remove(position);
                if matches!(completion, Completion::Ok(_)) {
                    self.operations[index].acknowledged_late = Some(moment);
                }
            }
        }
    }

    fn watch(&mut self, index: usize) {
        if self.operations[index].written_value().is_none() {
            return;
        }
        if self.watched_writes.len() == MAX_WATCHED_WRITES {
            self.watched_writes.pop_front();
        }
        self.watched_writes.push_back(index);
    }

    fn note_stored(&mut self, moment: EventHeader, server: NodeName, (key, value): &(Value, Value)) {
        let is_written = |index: &usize| {
            let record = &self.operations[*index];
            record.operation.key() == key && record.written_value() == Some(value)
        };
        let position = self.watched_writes.iter().position(is_written);
        if let Some(index) = position.and_then(|position| self.watched_writes.remove(position)) {
            self.operations[index].applied = Some((server, moment));
        }
    }

    fn note_connection(&mut self, moment: EventHeader, connection: ConnectionName, event: ConnectionEvent) {
        let ConnectionName { from, to, port, .. } = connection;
        if !from.is_server() || !to.is_server() || from == to {
            return;
        }
        match event {
            ConnectionEvent::Opened => {
                self.last_connections.extend([(from, moment.event), (to, moment.event)]);
                self.refusals.insert((to, port), None);
            }
            ConnectionEvent::Refused => {
                let refusal = (from, moment.event);
                if let Some(last) = self.refusals.entry((to, port)).or_insert(Some(refusal)) {
                    *last = refusal;
                }
            }
            ConnectionEvent::Asked | ConnectionEvent::Reset { .. } | ConnectionEvent::Closed { .. } => {}
        }
    }
}

struct JournalWriter(Rc<RefCell<RunJournal>>);

impl Observer for JournalWriter {
    fn observe(&mut self, moment: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut journal = self.0.borrow_mut();
        journal.faults.observe(moment, event);
        match event {
            Event::Node(node, NodeEvent::Step { changes, .. }) => {
                for entry in &changes.store {
                    journal.note_stored(moment, *node, entry);
                }
            }
            Event::Operation(client, event) => journal.note_operation(moment, *client, event),
            Event::Connection(connection, event) => journal.note_connection(moment, *connection, *event),
            _ => {}
        }
        Ok(())
    }

    fn note_link_faults(&mut self, faults: &[FaultChange]) {
        self.0.borrow_mut().faults.note_link_changes(faults);
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::LinkFaults]
    }
}

/// Shortens a text of a user or a server, and escapes its control characters.
pub fn shown(text: &str) -> String {
    Quoted::new(text.as_bytes()).to_string()
}
