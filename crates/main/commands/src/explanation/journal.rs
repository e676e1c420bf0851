//! Records the facts from which operations are explained: each operation of the script, and each fault with its command.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use splitbrain_core::base::{ClockRate, NodeName, SystemError, Time};
use splitbrain_core::fault::{ClockFault, DiskFault};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{Event, EventHeader, FaultChange, Interest, NodeEvent, Observer, OperationEvent};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_orchestrator::Quoted;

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
    /// In the order of their beginnings.
    periods: Vec<FaultPeriod>,
    /// The indices of the periods that have not ended.
    open_periods: BTreeMap<FaultTarget, usize>,
    /// The command of each fault of links, in the order of their numbers.
    link_commands: Vec<FaultCommand>,
    /// On how many links each of those is in force.
    link_counts: BTreeMap<u64, usize>,
    /// The changes of links that the next event follows.
    new_link_changes: Vec<FaultChange>,
    /// The changes of cuts, each with the event that follows it.
    cuts: Vec<(u64, FaultChange)>,
    /// The event in which each node first started.
    starts: BTreeMap<NodeName, u64>,
}

/// An operation of the script.
pub struct OperationRecord {
    pub client: NodeName,
    pub operation: Operation,
    pub line: usize,
    /// `None` while it waits for an earlier operation of its client.
    pub begun: Option<EventHeader>,
    pub end: Option<OperationEnd>,
    /// When its client got an acknowledgment after the timeout.
    pub acknowledged_late: Option<Time>,
    /// The first server that has reported the written value since the write began.
    pub applied: Option<(NodeName, Time)>,
}

pub struct OperationEnd {
    pub moment: EventHeader,
    pub completion: Completion,
    /// The server that has responded, or else the one that was asked last.
    pub server: Option<NodeName>,
    /// How often the request was sent.
    pub requests: u64,
}

/// The operations of one client, as indices.
#[derive(Default)]
struct ClientRecords {
    waiting: VecDeque<usize>,
    latest: Option<usize>,
    timed_out: Vec<usize>,
}

/// What a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultTarget {
    /// The links of the command with this number.
    Links(u64),
    Down(NodeName),
    Paused(NodeName),
    Disk(NodeName),
    Clock(NodeName),
}

/// The line and the text of a command.
pub type FaultCommand = (usize, String);

pub struct FaultPeriod {
    pub target: FaultTarget,
    /// `None` if it has begun outside a fault command, as when a server exits.
    pub command: Option<FaultCommand>,
    pub begun: EventHeader,
    pub ended: Option<EventHeader>,
}

impl FaultPeriod {
    /// Returns whether the fault was in force at any event from `first` to `last`.
    pub fn overlaps(&self, first: u64, last: u64) -> bool {
        self.begun.event <= last && self.ended.is_none_or(|ended| ended.event > first)
    }
}

impl OperationRecord {
    /// Returns the operation as a script has it, in backquotes.
    pub fn command(&self) -> String {
        let client = self.client;
        let text = match &self.operation {
            Operation::Get { key } => format!("get {client} {key}"),
            Operation::Put { key, value } => format!("put {client} {key} {value}"),
            Operation::Cas { key, from, to } => format!("cas {client} {key} {from} {to}"),
        };
        format!("`{}`", shown(&text))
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
    pub fn note_submission(&mut self, client: NodeName, operation: Operation, line: usize) {
        self.clients.entry(client).or_default().waiting.push_back(self.operations.len());
        self.operations.push(OperationRecord {
            client,
            operation,
            line,
            begun: None,
            end: None,
            acknowledged_late: None,
            applied: None,
        });
    }

    /// Notes the command that gets the next number among the faults of links.
    pub fn note_link_command(&mut self, command: FaultCommand) {
        self.link_commands.push(command);
    }

    pub fn period_count(&self) -> usize {
        self.periods.len()
    }

    /// Gives a command the faults of nodes that have begun since there were `earlier` periods.
    pub fn attribute_faults(&mut self, earlier: usize, command: impl Fn() -> FaultCommand) {
        for period in &mut self.periods[earlier..] {
            period.command.get_or_insert_with(&command);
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

    pub(super) fn periods(&self) -> &[FaultPeriod] {
        &self.periods
    }

    pub(super) fn has_started(&self, node: NodeName, event: u64) -> bool {
        self.starts.get(&node).is_some_and(|start| *start <= event)
    }

    /// Returns the directions that were cut at an event.
    pub(super) fn cut_links(&self, event: u64) -> BTreeSet<(NodeName, NodeName)> {
        let mut cuts = BTreeSet::new();
        for (_, change) in self.cuts.iter().take_while(|(since, _)| *since <= event) {
            for link in change.links.links() {
                if change.lifted {
                    cuts.remove(&(link, change.command));
                } else {
                    cuts.insert((link, change.command));
                }
            }
        }
        cuts.into_iter().map(|(link, _)| link).collect()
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
                    self.operations[index].acknowledged_late = Some(moment.at);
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

    fn note_stored(&mut self, at: Time, server: NodeName, (key, value): &(Value, Value)) {
        let is_written = |index: &usize| {
            let record = &self.operations[*index];
            record.operation.key() == key && record.written_value() == Some(value)
        };
        let position = self.watched_writes.iter().position(is_written);
        if let Some(index) = position.and_then(|position| self.watched_writes.remove(position)) {
            self.operations[index].applied = Some((server, at));
        }
    }

    fn note_node(&mut self, moment: EventHeader, node: NodeName, event: &NodeEvent<'_>) {
        match event {
            NodeEvent::Step { changes, .. } => {
                for entry in &changes.store {
                    self.note_stored(moment.at, node, entry);
                }
            }
            NodeEvent::Started { .. } => {
                self.starts.entry(node).or_insert(moment.event);
                self.close(FaultTarget::Down(node), moment);
            }
            NodeEvent::Died { .. } => {
                self.close(FaultTarget::Paused(node), moment);
                self.open(FaultTarget::Down(node), moment, None);
            }
            NodeEvent::Paused => self.open(FaultTarget::Paused(node), moment, None),
            NodeEvent::Resumed => self.close(FaultTarget::Paused(node), moment),
            NodeEvent::DiskFault { fault, .. } => self.note_disk_fault(FaultTarget::Disk(node), moment, *fault),
            NodeEvent::ClockFault(ClockFault::Rate { rate }) => {
                self.close(FaultTarget::Clock(node), moment);
                if *rate != ClockRate::TRUE {
                    self.open(FaultTarget::Clock(node), moment, None);
                }
            }
            NodeEvent::ClockFault(ClockFault::Jump { .. }) => self.add_instant(FaultTarget::Clock(node), moment),
            _ => {}
        }
    }

    fn note_disk_fault(&mut self, disk: FaultTarget, moment: EventHeader, fault: DiskFault) {
        match fault {
            DiskFault::Heal => self.close(disk, moment),
            DiskFault::Torn | DiskFault::Flip { .. } | DiskFault::Wipe => self.add_instant(disk, moment),
            DiskFault::Lie | DiskFault::Fail(_) | DiskFault::Full | DiskFault::Slow { .. } => {
                self.open(disk, moment, None);
            }
        }
    }

    fn note_link_changes(&mut self, moment: EventHeader) {
        for change in std::mem::take(&mut self.new_link_changes) {
            let links = change.links.links().count();
            let count = self.link_counts.entry(change.command).or_default();
            *count = if change.lifted { count.saturating_sub(links) } else { *count + links };
            let target = FaultTarget::Links(change.command);
            if *count == 0 {
                self.link_counts.remove(&change.command);
                self.close(target, moment);
            } else {
                let command = self.link_commands.get(change.command as usize - 1).cloned();
                self.open(target, moment, command);
            }
            if change.fault == "cut" {
                self.cuts.push((moment.event, change));
            }
        }
    }

    /// Begins a period, unless the target has one.
    fn open(&mut self, target: FaultTarget, begun: EventHeader, command: Option<FaultCommand>) {
        if !self.open_periods.contains_key(&target) {
            self.open_periods.insert(target, self.periods.len());
            self.periods.push(FaultPeriod { target, command, begun, ended: None });
        }
    }

    fn close(&mut self, target: FaultTarget, moment: EventHeader) {
        if let Some(index) = self.open_periods.remove(&target) {
            self.periods[index].ended = Some(moment);
        }
    }

    fn add_instant(&mut self, target: FaultTarget, moment: EventHeader) {
        self.periods.push(FaultPeriod { target, command: None, begun: moment, ended: Some(moment) });
    }
}

struct JournalWriter(Rc<RefCell<RunJournal>>);

impl Observer for JournalWriter {
    fn observe(&mut self, moment: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut journal = self.0.borrow_mut();
        if !journal.new_link_changes.is_empty() {
            journal.note_link_changes(moment);
        }
        match event {
            Event::Node(node, event) => journal.note_node(moment, *node, event),
            Event::Operation(client, event) => journal.note_operation(moment, *client, event),
            _ => {}
        }
        Ok(())
    }

    fn note_link_faults(&mut self, faults: &[FaultChange]) {
        self.0.borrow_mut().new_link_changes.extend_from_slice(faults);
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::LinkFaults]
    }
}

/// Shortens a text of a user or a server, and escapes its control characters.
pub fn shown(text: &str) -> String {
    Quoted::new(text.as_bytes()).to_string()
}
