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
    /// What the network and faults did. Equal notes are counted: each has the position of its first occurrence, and its
    /// count.
    notes: BTreeMap<String, (usize, u64)>,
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

impl Changes {
    /// Returns what the network and faults did, in the order of first occurrence, and then what became of connections.
    /// ` x2` at the end of a note means that it occurred twice.
    pub fn notes(&self) -> Vec<String> {
        let mut notes: Vec<_> = self.notes.iter().collect();
        notes.sort_unstable_by_key(|(_, (place, _))| *place);
        let counted = |(note, (_, count)): (&String, &(usize, u64))| match count {
            1 => note.clone(),
            _ => format!("{note} x{count}"),
        };
        notes.into_iter().map(counted).chain(self.services.describe(|| self.connection_notes())).collect()
    }

    /// Returns what became of connections. Those to the same service that became the same share a note, because a program
    /// may open thousands.
    fn connection_notes(&self) -> Vec<String> {
        // Each note with its number of connections, and their bytes in both directions.
        let mut notes: Vec<(String, u64, Option<[u64; 2]>)> = Vec::new();
        let mut places = BTreeMap::new();
        for (ConnectionName { from, to, port, .. }, event) in self.connections.values() {
            let place = *places.entry((from, to, port, event.name())).or_insert_with(|| {
                let what = if *event == ConnectionEvent::Asked { "not answered yet" } else { event.name() };
                notes.push((format!("{from} -> {to}:{port} {what}"), 0, None));
                notes.len() - 1
            });
            let (_, count, sum) = &mut notes[place];
            *count += 1;
            if let Some([there, back]) = event.bytes() {
                let [all_there, all_back] = sum.unwrap_or_default();
                *sum = Some([all_there + there, all_back + back]);
            }
        }
        let in_words = |(mut note, count, bytes): (String, u64, Option<[u64; 2]>)| {
            if count > 1 {
                note += &format!(" x{count}");
            }
            bytes.map_or(note.clone(), |[there, back]| format!("{note}, {there} B there, {back} B back"))
        };
        notes.into_iter().map(in_words).collect()
    }

    /// Adds a note, or counts it if it is already there.
    fn note(&mut self, note: impl Display) {
        let text = self.services.render(note);
        let place = self.notes.len();
        self.notes.entry(text).or_insert((place, 0)).1 += 1;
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
                self.restarted = (*incarnation > Incarnation(0)).then_some(node);
            }
            NodeEvent::Died { death, losses, .. } => self.note_death(node, *death, losses),
            NodeEvent::DiskLost(losses) => self.changes.note(format_args!("{node} lost {}", DiskLoss::summary(losses))),
            NodeEvent::DiskCall(call) => self.note_disk_call(node, call),
            NodeEvent::Stalled(stall) => self.note_stall(node, stall),
            NodeEvent::InputDeferred { from, kind } if !is_heartbeat(kind) => {
                // The sender need not be a node.
                let from =
                    self.services().member(from).map_or_else(|| (*from).to_owned(), |it| self.services().name_of(it));
                self.changes.note(format_args!("{from} -> {node} {kind} waits (paused)"));
            }
            NodeEvent::TimerShifted { timer, after, asked } => {
                let (after, asked) = (Time(after.0), Time(asked.0));
                self.changes.note(format_args!("{node} timer {timer} after {after} instead of {asked} (clock)"));
                self.shifted = Some(node);
            }
            _ => {}
        }
    }

    fn note_stall(&mut self, node: NodeName, stall: &Stall) {
        let node = self.services().name_of(node);
        self.changes.random_stalls += usize::from(stall.is_random);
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
        if self.restarted.take() == Some(node) {
            self.changes.recovered.extend(changes.length.map(|blocks| (node, blocks)));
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
            ServerRole::Follower | ServerRole::Candidate if self.leaders.remove(&node) => "leads no longer",
            ServerRole::Follower | ServerRole::Candidate => return,
        };
        // A server may win and lose several elections during one command. Each kind of change is kept once, where it
        // happened last.
        self.changes.roles.retain(|known| *known != (node, change));
        self.changes.roles.push((node, change));
    }
}
