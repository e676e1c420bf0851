//! Observes whether a check has examined the data that a server has recovered after a crash.
//!
//! The restarted server *knows* that data, and so does each node that has since received a message from a node that
//! knows it. A check counts if it has examined such a node. That a server is alive says nothing about its data.
//!
//! Deliberately missing: what a command does at its node, and what a message contains. So `exec s1 "true"`, a check
//! of output and a check of a peer are only [possible](Examination::Possible) examinations, which the sweep tests by
//! erasing the data.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_commands::{FaultMark, Statement};
use splitbrain_core::base::NodeName;
use splitbrain_core::trace::{Event, MessageEnd, NodeEvent, OperationEvent, ScriptEvent};
use splitbrain_script::{Claim, Phase, Target};

use crate::plan::is_check;
use crate::run::load::ExaminedData;

/// How a command can name the data directory.
const DATA_DIRECTORY_NAMES: [&str; 2] = ["{data}", "SPLITBRAIN_DATA"];

/// How close the checks have come to the recovered data.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Examination {
    #[default]
    Missing,
    /// A check has looked at a node that knows the data, but perhaps not at the data.
    Possible,
    /// A check has seen the server's state or response, or has run there with its data directory.
    Direct,
}

/// What is known of the data after one crash.
#[derive(Default)]
pub(crate) struct RecoveredData {
    /// `None` until the server is restarted.
    server: Option<NodeName>,
    known_to: BTreeSet<NodeName>,
    /// The clients that have got a message from the server itself, since their last command began.
    served_clients: BTreeSet<NodeName>,
    /// What a check of the client operations so far would examine.
    of_history: Examination,
    pub examination: Examination,
}

impl RecoveredData {
    pub fn note_restart(&mut self, server: NodeName) {
        self.server = Some(server);
        self.known_to.insert(server);
    }

    pub fn is_restarted(&self) -> bool {
        self.server.is_some()
    }

    /// Returns whether a check has examined a node that knows the data.
    pub fn is_checked(&self) -> bool {
        self.examination != Examination::Missing
    }

    pub fn note_message(&mut self, from: NodeName, to: NodeName) {
        if self.known_to.contains(&from) {
            self.known_to.insert(to);
        }
        // A message to another server may be a heartbeat.
        if self.server == Some(from) && !to.is_server() {
            self.served_clients.insert(to);
        }
    }

    pub fn note_command_start(&mut self, node: NodeName) {
        self.served_clients.remove(&node);
    }

    pub fn note(&mut self, sighting: &Sighting) {
        let examination = match sighting {
            Sighting::Check(nodes) => self.examination_of(nodes),
            Sighting::Output(nodes) => self.examination_of(nodes).min(Examination::Possible),
            Sighting::OpaqueCommand(node) if self.server == Some(*node) => Examination::Possible,
            Sighting::OpaqueCommand(node) => self.examination_at(*node),
            Sighting::CheckOfHistory => self.of_history,
            Sighting::Operation(client) => {
                self.of_history = self.of_history.max(self.examination_at(*client));
                return;
            }
        };
        self.examination = self.examination.max(examination);
    }

    fn examination_of(&self, nodes: &CheckedNodes) -> Examination {
        match nodes {
            CheckedNodes::Named(nodes) => nodes.iter().map(|node| self.examination_at(*node)).max().unwrap_or_default(),
            CheckedNodes::AllServers => self.server.map_or(Examination::Missing, |_| Examination::Direct),
        }
    }

    fn examination_at(&self, node: NodeName) -> Examination {
        if self.server == Some(node) || self.served_clients.contains(&node) {
            Examination::Direct
        } else if self.known_to.contains(&node) {
            Examination::Possible
        } else {
            Examination::Missing
        }
    }
}

/// A moment at which the script has looked at nodes.
pub(crate) enum Sighting {
    Check(CheckedNodes),
    /// A check of what nodes have printed, which may not depend on their data.
    Output(CheckedNodes),
    /// A check by a command that does not name the data directory of its node.
    OpaqueCommand(NodeName),
    /// A check of the client operations so far.
    CheckOfHistory,
    /// An operation of this client has got a response, which no check has examined yet.
    Operation(NodeName),
}

impl Sighting {
    fn check_of(node: NodeName) -> Self {
        Self::Check(CheckedNodes::Named(vec![node]))
    }
}

/// The nodes at which a check looks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CheckedNodes {
    Named(Vec<NodeName>),
    AllServers,
}

impl CheckedNodes {
    fn of(targets: &[Target]) -> Self {
        let name = |target: &Target| if let Target::Node(node) = target { Some(node.name) } else { None };
        match targets.iter().map(name).collect::<Option<Vec<_>>>() {
            Some(nodes) if !nodes.is_empty() => Self::Named(nodes),
            // A role may stand for any server.
            Some(_) | None => Self::AllServers,
        }
    }
}

/// What a line checks.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Subject {
    /// The commands, operations and requests that it begins, and those of a workload that it ends.
    Responses,
    State(CheckedNodes),
    Output(CheckedNodes),
    /// The client operations so far, and whatever the line asks the servers.
    History,
}

/// Finds the sightings among the events of a run.
#[derive(Default)]
pub(crate) struct CheckTracker {
    /// The checks of the script, by their line number and text.
    subjects: BTreeMap<(usize, String), Subject>,
    /// The subject of the last line that has begun, if it is a check that is still running.
    current: Option<Subject>,
    is_in_line: bool,
    /// Whether the last event of the script was that a `when` has triggered.
    is_triggered: bool,
    /// What the end of each command whose result is checked will show, by its number.
    commands: BTreeMap<u64, Sighting>,
    workload_clients: BTreeSet<NodeName>,
}

impl CheckTracker {
    pub fn new(statements: &[Statement]) -> Self {
        let mut subjects = BTreeMap::new();
        let mut is_in_period = false;
        for statement in statements {
            if let Some(mark) = statement.action.facts().fault_mark {
                is_in_period = mark == FaultMark::Begin;
            }
            if is_check(statement, is_in_period)
                && let Some(subject) = Subject::of(statement)
            {
                subjects.insert((statement.place.line, statement.canonical_without_may()), subject);
            }
        }
        Self { subjects, ..Self::default() }
    }

    pub fn sighting(&mut self, event: &Event<'_>) -> Option<Sighting> {
        let checks_responses = matches!(self.current, Some(Subject::Responses | Subject::History));
        match *event {
            Event::Script(event) => return self.note_script_event(&event),
            // After the last line, only a workload begins commands.
            Event::Node(node, NodeEvent::CommandStarted { number, text })
                if checks_responses || self.is_triggered || !self.is_in_line =>
            {
                let names_data = DATA_DIRECTORY_NAMES.iter().any(|name| text.contains(name));
                let sighting = if names_data { Sighting::check_of(node) } else { Sighting::OpaqueCommand(node) };
                self.commands.insert(number, sighting);
            }
            Event::Node(_, NodeEvent::CommandEnded { number, code: Some(_), .. }) => {
                return self.commands.remove(&number);
            }
            Event::Node(node, NodeEvent::Step { .. }) if self.current == Some(Subject::History) => {
                return Some(Sighting::check_of(node));
            }
            Event::Operation(client, OperationEvent::Completed { completion, .. }) if completion.is_answered() => {
                return Some(if checks_responses { Sighting::check_of(client) } else { Sighting::Operation(client) });
            }
            Event::Outside { message, end: MessageEnd::Departure, workload: Some(_), .. } => {
                self.workload_clients.insert(message.from);
            }
            Event::Outside { message, end: MessageEnd::Arrival, .. }
                if checks_responses || self.workload_clients.contains(&message.to) =>
            {
                return Some(Sighting::check_of(message.from));
            }
            _ => {}
        }
        None
    }

    fn note_script_event(&mut self, event: &ScriptEvent<'_>) -> Option<Sighting> {
        self.is_triggered = matches!(event, ScriptEvent::ConditionMet { .. });
        match *event {
            ScriptEvent::Command { line, text } => {
                self.is_in_line = true;
                self.current = self.subjects.get(&(line, text.to_owned())).cloned();
                None
            }
            ScriptEvent::Settled => {
                self.is_in_line = false;
                match self.current.take()? {
                    Subject::Responses => None,
                    Subject::State(nodes) => Some(Sighting::Check(nodes)),
                    Subject::Output(nodes) => Some(Sighting::Output(nodes)),
                    Subject::History => Some(Sighting::CheckOfHistory),
                }
            }
            _ => None,
        }
    }
}

impl Subject {
    /// Returns `None` for a check that examines no data, such as `expect alive s1` or `must restart s1`.
    fn of(statement: &Statement) -> Option<Self> {
        let innermost = statement.and_nested().last()?;
        if let Some(claim) = innermost.action.facts().claim {
            return Self::of_claim(claim);
        }
        match innermost.command.name {
            "verify" | "await" => Some(Self::History),
            "stabilize" => Some(Self::State(CheckedNodes::AllServers)),
            "call" => Some(Self::Responses),
            _ if innermost.command.is_check || innermost.command.phase == Phase::Operation => Some(Self::Responses),
            _ => None,
        }
    }

    fn of_claim(claim: &Claim) -> Option<Self> {
        Some(match ExaminedData::of(claim)? {
            ExaminedData::Response => Self::Responses,
            ExaminedData::Output(targets) => Self::Output(CheckedNodes::of(targets)),
            ExaminedData::State(targets) => Self::State(CheckedNodes::of(targets)),
        })
    }
}
