//! Collects the effects of a command: what happened since the last one. The transcript shows all of it, and the prompt
//! a summary.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use splitbrain_core::base::{Incarnation, NamedServices, NodeName, Time, counted};
use splitbrain_core::fault::Stall;
use splitbrain_core::store::Value;
use splitbrain_core::trace::{
    ConnectionEvent, ConnectionName, Death, Event, FileLoss, MessageEvent, MessageName, NodeEvent, OperationEvent,
    ScriptEvent, is_heartbeat,
};
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskLoss};
use splitbrain_core::wire::{Completion, ServerRole, StateChange};

/// The most random stalls that are described for one command. Others are only counted.
const MAX_RANDOM_STALLS: usize = 10;

/// What happened since the last command.
#[derive(Default)]
pub struct Changes {
    /// The names that notes use for servers.
    services: NamedServices,
    /// What the network and faults did. Equal notes are counted.
    notes: BTreeMap<String, Occurrences>,
    /// What became of TCP connections, by their numbers. Of each, only the last event is kept.
    connections: BTreeMap<u64, (ConnectionName, ConnectionEvent)>,
    /// How many stalls the seed has chosen.
    random_stalls: usize,
    /// How many blocks restarted servers recovered from their disks.
    pub recovered: BTreeMap<NodeName, u64>,
    /// The new roles of servers, in the order in which they changed.
    pub roles: Vec<(NodeName, &'static str)>,
    /// The last value of each key that changed at a server.
    pub stores: BTreeMap<(NodeName, String), Value>,
}

/// The occurrences of one note.
struct Occurrences {
    /// How many other notes came before its first occurrence.
    index: usize,
    count: u64,
}

/// Connections from one node to one port that have reached the same state.
struct ConnectionGroup {
    text: String,
    count: u64,
    /// The total bytes to the port and back, if the state has them.
    bytes: Option<[u64; 2]>,
}

impl ConnectionGroup {
    fn add(&mut self, event: ConnectionEvent) {
        self.count += 1;
        if let Some([sent, received]) = event.bytes() {
            let [total_sent, total_received] = self.bytes.get_or_insert_default();
            *total_sent += sent;
            *total_received += received;
        }
    }

    fn note(&self) -> String {
        let note = with_count(&self.text, self.count);
        match self.bytes {
            Some([sent, received]) => format!("{note}, {sent} B there, {received} B back"),
            None => note,
        }
    }
}

fn with_count(note: &str, count: u64) -> String {
    if count > 1 { format!("{note} x{count}") } else { note.to_owned() }
}

impl Changes {
    /// Returns what the network and faults did, in the order of first occurrence, and then what became of connections.
    /// ` x2` at the end of a note means that it occurred twice.
    pub fn notes(&self) -> Vec<String> {
        let mut notes: Vec<_> = self.notes.iter().collect();
        notes.sort_unstable_by_key(|(_, occurrences)| occurrences.index);
        let mut lines: Vec<_> =
            notes.into_iter().map(|(note, occurrences)| with_count(note, occurrences.count)).collect();
        lines.extend(self.services.describe(|| self.connection_notes()));
        lines
    }

    /// Returns the last states of connections. They are grouped, because a program may open thousands.
    fn connection_notes(&self) -> Vec<String> {
        let mut groups = Vec::new();
        let mut indices = BTreeMap::new();
        for (ConnectionName { from, to, port, .. }, event) in self.connections.values() {
            let index = *indices.entry((from, to, port, event.name())).or_insert(groups.len());
            if index == groups.len() {
                let state = if *event == ConnectionEvent::Asked { "not answered yet" } else { event.name() };
                groups.push(ConnectionGroup { text: format!("{from} -> {to}:{port} {state}"), count: 0, bytes: None });
            }
            groups[index].add(*event);
        }
        groups.iter().map(ConnectionGroup::note).collect()
    }

    /// Adds a note, or counts it if it is already there.
    fn note(&mut self, note: impl Display) {
        let text = self.services.render(note);
        let index = self.notes.len();
        self.notes.entry(text).or_insert(Occurrences { index, count: 0 }).count += 1;
    }
}

/// Finds changes in the events of a run.
#[derive(Default)]
pub struct ChangeCollector {
    changes: Changes,
    /// The servers that report that they lead.
    leaders: BTreeSet<NodeName>,
    /// A restarted node that has not taken its first step yet.
    restarted: Option<NodeName>,
    /// The node whose timer has just fired early or late, because of a fault of its clock.
    shifted: Option<NodeName>,
}

impl ChangeCollector {
    /// Returns the changes since the last call.
    pub fn take(&mut self) -> Changes {
        let next = Changes { services: self.changes.services.clone(), ..Changes::default() };
        std::mem::replace(&mut self.changes, next)
    }

    /// Returns the services that have been named so far.
    pub(super) fn services(&self) -> &NamedServices {
        &self.changes.services
    }

    /// Notes the changes of an event, which happened at the virtual time `at`.
    pub fn observe(&mut self, at: Time, event: &Event<'_>) {
        // A timer that fires early or late has a note already, so the step that it starts needs none.
        let shifted = self.shifted.take();
        match event {
            Event::Script(ScriptEvent::RoleResolved { role, servers }) => {
                let servers: Vec<_> = servers.iter().map(|server| self.services().name_of(*server)).collect();
                self.changes.note(format_args!("{role}: {}", servers.join(" ")));
            }
            Event::Script(ScriptEvent::ServiceNamed(service)) => self.changes.services.add(service),
            Event::Script(ScriptEvent::ConditionMet { display, .. }) => self.changes.note(display),
            Event::Node(node, NodeEvent::Step { now, changes, .. }) => {
                if *now != at && shifted != Some(*node) {
                    self.changes.note(format_args!("{node} steps by its own clock"));
                }
                self.note_state(*node, changes);
            }
            Event::Node(node, event) => self.note_node(*node, event),
            Event::Operation(client, OperationEvent::AnsweredLate { operation, completion }) => {
                let answer = match completion {
                    Completion::Ok(InvokeOk { value: Some(value), .. }) => value.canonical().to_string(),
                    Completion::Ok(InvokeOk { value: None, .. }) => "success".to_owned(),
                    Completion::Error(error) => error.code.err_name(),
                };
                self.changes.note(format_args!("{client} `{operation}` is answered late: {answer}"));
            }
            Event::Message(message, event) => self.note_message(message, *event),
            Event::Connection(connection, event) => {
                self.changes.connections.insert(connection.number, (*connection, *event));
            }
            Event::Partitioned { display, .. } => self.changes.note(format_args!("partition: {display}")),
            Event::Begun { .. }
            | Event::Script(_)
            | Event::Operation(..)
            | Event::Outside { .. }
            | Event::Stopped { .. }
            | Event::End { .. } => {}
        }
    }

    fn note_node(&mut self, node: NodeName, event: &NodeEvent<'_>) {
        match event {
            // A node that starts for the first time has nothing to recover.
            NodeEvent::Started { incarnation, .. } => {
                self.restarted = if *incarnation > Incarnation(0) { Some(node) } else { None };
            }
            NodeEvent::Died { death, losses, .. } => self.note_death(node, *death, losses),
            NodeEvent::DiskLost(losses) => self.changes.note(format_args!("{node} lost {}", DiskLoss::summary(losses))),
            NodeEvent::DiskCall(call) => self.note_disk_call(node, call),
            NodeEvent::Stalled(stall) => self.note_stall(node, stall),
            NodeEvent::InputDeferred { from, kind } if !is_heartbeat(kind) => {
                // The sender need not be a node.
                let from = match self.services().member(from) {
                    Some(sender) => self.services().name_of(sender),
                    None => (*from).to_owned(),
                };
                self.changes.note(format_args!("{from} -> {node} {kind} waits (paused)"));
            }
            NodeEvent::TimerShifted { timer, after, asked } => {
                let after = Time(after.0);
                let asked = Time(asked.0);
                self.changes.note(format_args!("{node} timer {timer} after {after} instead of {asked} (clock)"));
                self.shifted = Some(node);
            }
            _ => {}
        }
    }

    fn note_stall(&mut self, node: NodeName, stall: &Stall) {
        let node = self.services().name_of(node);
        if stall.is_random {
            self.changes.random_stalls += 1;
        }
        self.changes.note(if stall.is_random && self.changes.random_stalls > MAX_RANDOM_STALLS {
            format!("{node} further thread held")
        } else {
            format!("{node} {stall}")
        });
    }

    /// Notes a disk call that a fault has hit. Other calls are too many to be shown.
    fn note_disk_call(&mut self, node: NodeName, call: &DiskCall) {
        let node = self.services().name_of(node);
        self.changes.note(match call.fault {
            Some(CallFault::Crash) => format!("{node} crashed at call {}: {call}", call.number.unwrap_or_default()),
            Some(CallFault::Full) => format!("{node} {call} failed (ENOSPC)"),
            Some(CallFault::Short) => format!("{node} {call} stored only {} B (full)", call.bytes.unwrap_or_default()),
            Some(CallFault::Fail) => format!("{node} {call} failed (EIO)"),
            Some(CallFault::Lie) => format!("{node} {call} saved nothing (lie)"),
            Some(CallFault::WriteBack) => format!("{node} {call} cannot be undone, so everything was written back"),
            Some(CallFault::Slow) | None => return,
        });
    }

    /// Notes what happened to a message. Heartbeats are too many to be shown.
    fn note_message(&mut self, MessageName { from, to, kind, .. }: &MessageName<'_>, event: MessageEvent) {
        if is_heartbeat(kind) {
            return;
        }
        self.changes.note(format_args!("{from} -> {to} {kind} {event}"));
    }

    /// Notes at which output a node crashed, and what its disk lost. The death itself needs no note, because the
    /// command that caused it is shown.
    fn note_death(&mut self, node: NodeName, death: Death, losses: &[FileLoss]) {
        self.leaders.remove(&node);
        match death {
            Death::Killed | Death::Crashed | Death::Refused | Death::Ended => {}
            Death::CrashedWaiting => {
                self.changes.note(format_args!("{node} crashed at an output that had waited for its disk"));
            }
            Death::CrashedAfter { outputs, .. } => {
                self.changes.note(format_args!("{node} crashed after {} of a step", counted(outputs as u64, "output")));
            }
        }
        let node = self.services().name_of(node);
        for FileLoss { file, appends, torn } in losses {
            self.changes.note(match (torn, appends) {
                (Some(_), _) => format!("{node} lost half of an append to its {file} (torn)"),
                (None, 1) => format!("{node} lost 1 append to its {file} that was not synced"),
                (None, _) => format!("{node} lost {appends} appends to its {file} that were not synced"),
            });
        }
    }

    /// Notes what a step changed in the state of a node.
    fn note_state(&mut self, node: NodeName, changes: &StateChange) {
        // In its first step, a restarted server reports the length of the chain that it recovered from its disk.
        let is_first_step = self.restarted.take() == Some(node);
        if is_first_step && let Some(blocks) = changes.length {
            self.changes.recovered.insert(node, blocks);
        }
        if let Some(role) = changes.role {
            self.note_role(node, role);
        }
        for (key, value) in &changes.store {
            self.changes.stores.insert((node, key.canonical().to_string()), value.clone());
        }
    }

    fn note_role(&mut self, node: NodeName, role: ServerRole) {
        let change = match role {
            ServerRole::Leader => {
                self.leaders.insert(node);
                "leads"
            }
            ServerRole::Learner => "is a learner",
            ServerRole::Follower | ServerRole::Candidate => {
                let was_leader = self.leaders.remove(&node);
                if !was_leader {
                    return;
                }
                "leads no longer"
            }
        };
        // A server may win and lose several elections during one command. Each kind of change is kept once, where it
        // happened last.
        self.changes.roles.retain(|known| *known != (node, change));
        self.changes.roles.push((node, change));
    }
}
