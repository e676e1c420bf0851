//! Follows the load of a run: what each line has begun, whether that has failed, and whether it ran during the faults.
//!
//! *Load* is what gives the servers work: client operations, `call`, typed lines, workloads, and `exec` before or in a
//! fault window. A blocking `exec` after a window is a check.
//!
//! Deliberately missing: what happens inside a command. One that ignores its own errors has succeeded, and so has every
//! typed line that was delivered.

mod activity;
mod claims;
mod gaps;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use splitbrain_checker::history::error_code;
use splitbrain_commands::Statement;
use splitbrain_core::base::{NodeName, Span, SystemError, Time, counted, user_json};
use splitbrain_core::finding::GapKind;
use splitbrain_core::trace::{
    Event, EventHeader, Interest, Measure, MessageEnd, NodeEvent, Observer, OperationEvent, ScriptEvent,
};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_script::Nested;

use crate::action::Action;
use crate::plan::{Origin, PlanLine, is_exec};
use crate::run::load::activity::{LoadActivity, WorkSign, only_sleeps};

pub use claims::ExaminedData;
pub use gaps::LoadGaps;

/// How much load has run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadCounts {
    /// The commands, requests and typed lines that have begun.
    pub operations: u64,
    /// Those that ran between the first fault of a window and its end.
    pub during_faults: u64,
    /// Those that have failed. If the run has not failed, they were excused.
    pub failed: u64,
    /// Whether a run has had load before its fault windows and none in them, and has then examined the servers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tests_recovery: bool,
    /// Whether there was load, but no run has seen it send anything to a server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_traffic_seen: bool,
}

impl LoadCounts {
    pub(super) fn add(&mut self, other: Self) {
        let has_traffic = self.has_traffic() || other.has_traffic();
        self.operations += other.operations;
        self.during_faults += other.during_faults;
        self.failed += other.failed;
        self.tests_recovery |= other.tests_recovery;
        self.no_traffic_seen = self.operations > 0 && !has_traffic;
    }

    fn has_traffic(self) -> bool {
        self.operations > 0 && !self.no_traffic_seen
    }
}

/// Writes `load: 40 operations, 31 during faults, 3 failures excused`.
impl Display for LoadCounts {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.operations == 0 {
            return f.write_str("load: none in the script");
        }
        write!(f, "load: {}, {} during faults", counted(self.operations, "operation"), self.during_faults)?;
        if self.failed > 0 {
            write!(f, ", {} excused", counted(self.failed, "failure"))?;
        }
        if self.tests_recovery && self.during_faults == 0 {
            f.write_str(", so only recovery was tested")?;
        }
        if self.no_traffic_seen {
            f.write_str("; no traffic of the load was seen")?;
        }
        Ok(())
    }
}

/// An observer of the load of a run. Clones share what it has seen.
#[derive(Clone, Default)]
pub struct LoadObserver(Rc<RefCell<LoadNotes>>);

#[derive(Default)]
struct LoadNotes {
    /// One entry for each line of the plan.
    lines: Vec<LineNotes>,
    /// The index of the line that is running, and when it began.
    current: Option<(usize, Time)>,
    /// Whether a `when` has triggered, and its command has not begun yet.
    is_triggered: bool,
    pending: BTreeMap<OperationKey, PendingOperation>,
    /// The time of the last event.
    now: Time,
    phase: RunPhase,
    activity: LoadActivity,
    /// The node of each running command that may work, by its number, whether it is load or a check.
    command_nodes: BTreeMap<u64, NodeName>,
    /// Whether the script has reached a server, or checked its state, since the first window began.
    has_examined_servers: bool,
    /// Whether the open window has had a fault.
    is_faulty: bool,
    has_had_fault: bool,
    has_message_in_window: bool,
    /// Whether the search injects network faults. `None` unless it has fault windows.
    has_network_faults: Option<bool>,
}

/// The position of a run relative to its fault windows.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum RunPhase {
    #[default]
    BeforeWindows,
    InWindow,
    AfterWindow,
}

struct LineNotes {
    line: PlanLine,
    kind: Option<LoadKind>,
    phase: RunPhase,
    /// When the line began.
    begun: Time,
    /// How long it has blocked the script.
    duration: Span,
    counts: LoadCounts,
    /// Whether it had begun with `async`, and was not awaited, when the first window began.
    is_awaited_late: bool,
    has_run_in_window: bool,
    has_sent_message: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LoadKind {
    Exec,
    ClientOperation,
    Call,
    TypedLine,
    Workload,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OperationKey {
    /// A command at a node, by its number.
    Command(u64),
    /// A client has one operation or request at a time.
    Client(NodeName),
    /// The last typed line. Nothing shows its end, so it lasts until the user's next line.
    TypedLine,
}

struct PendingOperation {
    /// The index of its line.
    line: usize,
    /// The `msg_id` of a request.
    id: Option<u64>,
    begun: Time,
    has_met_fault: bool,
}

impl LoadObserver {
    /// Notes the line with this index before it runs.
    pub(super) fn note_line(&self, index: usize, line: &PlanLine) {
        let mut notes = self.0.borrow_mut();
        if line.origin == Origin::User {
            notes.end(OperationKey::TypedLine, true);
        }
        match (line.origin, &line.action) {
            (_, Action::BeginPeriod) => notes.begin_window(),
            (Origin::Recovery, _) | (_, Action::EndPeriod) => notes.end_window(),
            (Origin::Fault, action) if action.is_fault() && !action.only_slows_down() => notes.begin_faults(),
            _ => {}
        }
        let new = LineNotes::new(line, notes.phase);
        if new.checks_state() {
            notes.note_examination();
        }
        // A search takes back the checks that have passed.
        notes.lines.truncate(index);
        // The waits of a search run without a line.
        notes.lines.resize_with(index, || LineNotes::new(&PlanLine::fault(Action::Wait(Span(0))), new.phase));
        notes.lines.push(new);
    }

    /// Notes that the first window begins. `unawaited` are line numbers, from 1.
    pub(crate) fn note_first_window(&self, unawaited: impl Iterator<Item = usize>, has_network_faults: bool) {
        let mut notes = self.0.borrow_mut();
        notes.has_network_faults = Some(has_network_faults);
        for number in unawaited {
            notes.lines[number - 1].is_awaited_late = true;
        }
        notes.begin_window();
    }

    /// Returns the counts of the whole run.
    pub(super) fn counts(&self) -> LoadCounts {
        let notes = self.0.borrow();
        let tests_recovery = notes.load_that_was_over().is_some() && notes.has_examined_servers;
        let mut sum = LoadCounts { tests_recovery, ..LoadCounts::default() };
        for line in &notes.lines {
            sum.add(line.counts);
        }
        sum.no_traffic_seen = sum.operations > 0 && !notes.activity.has_traffic();
        sum
    }
}

impl LineNotes {
    fn new(line: &PlanLine, phase: RunPhase) -> Self {
        let kind = match &line.action {
            Action::Workload(_) => Some(LoadKind::Workload),
            Action::Operation(_) => Some(LoadKind::ClientOperation),
            Action::User(user) => LoadKind::of(&user.statement, phase),
            _ => None,
        };
        Self {
            line: line.clone(),
            kind,
            phase,
            begun: Time(0),
            duration: Span(0),
            counts: LoadCounts::default(),
            is_awaited_late: false,
            has_run_in_window: false,
            has_sent_message: false,
        }
    }

    fn is_check(&self) -> bool {
        self.line.action.is_verify() || self.line.statement().is_some_and(|it| it.command.is_check)
    }

    /// Returns whether the line checks the data of servers. Commands and requests count only when they reach one.
    fn checks_state(&self) -> bool {
        let Some(check) = self.line.statement().and_then(|it| it.and_nested().last()) else {
            return self.line.action.is_verify();
        };
        match check.action.facts().claim {
            Some(claim) => matches!(ExaminedData::of(claim), Some(ExaminedData::Output(_) | ExaminedData::State(_))),
            None => ["verify", "stabilize"].contains(&check.command.name),
        }
    }

    fn is_async(&self) -> bool {
        self.line.statement().is_some_and(is_async)
    }

    /// Returns whether the line is meant to send many requests.
    fn is_program(&self) -> bool {
        matches!(self.kind, Some(LoadKind::Exec | LoadKind::Workload))
    }
}

fn is_async(statement: &Statement) -> bool {
    statement.and_nested().any(|it| it.command.nested == Some(Nested::Operation))
}

impl LoadKind {
    fn of(statement: &Statement, phase: RunPhase) -> Option<Self> {
        let innermost = statement.and_nested().last()?;
        match innermost.command.name {
            _ if statement.and_nested().any(|it| it.command.name == "!") => None,
            "call" => Some(Self::Call),
            _ if innermost.action.facts().types_line => Some(Self::TypedLine),
            _ if innermost.action.facts().workload_time.is_some() => Some(Self::Workload),
            _ if innermost.action.operation().is_some() => Some(Self::ClientOperation),
            _ if is_exec(innermost) && (phase != RunPhase::AfterWindow || is_async(statement)) => Some(Self::Exec),
            _ => None,
        }
    }
}

impl Observer for LoadObserver {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut notes = self.0.borrow_mut();
        notes.now = header.at;
        match *event {
            Event::Script(event) => notes.note_script_event(header.at, &event),
            Event::Node(node, NodeEvent::CommandStarted { number, text }) => notes.note_command(node, number, text),
            Event::Node(_, NodeEvent::CommandEnded { number, code, .. }) => {
                notes.end_command(number, code == Some(0));
            }
            Event::Node(node, NodeEvent::DiskCall(_)) => notes.note_work_at(node, WorkSign::DiskCall, header.at),
            Event::Node(node, NodeEvent::Step { .. }) if node.is_server() => {
                notes.note_work_at(node, WorkSign::ServerStep, header.at);
            }
            Event::Operation(client, OperationEvent::Invoked(_)) => notes.note_operation(client),
            Event::Operation(client, OperationEvent::Completed { completion, .. }) => {
                let is_served = match completion {
                    Completion::Ok(_) => true,
                    Completion::Error(error) => is_result(error.code),
                };
                notes.end(OperationKey::Client(client), is_served);
            }
            Event::Outside { message, end: MessageEnd::Departure, body, workload } => match workload {
                Some(tag) if tag.is_last => {}
                Some(_) => notes.note_request(message.from, body, LoadKind::Workload),
                None if notes.is_running(LoadKind::Call) && is_client(message.from) => {
                    notes.note_request(message.from, body, LoadKind::Call);
                }
                None => {}
            },
            Event::Outside { message, end: MessageEnd::Arrival, body, .. } => notes.note_response(message.to, body),
            _ => {}
        }
        Ok(())
    }

    fn measure(&mut self, at: Time, measure: &Measure<'_>) {
        // A restarted server may repeat old responses, which are no load.
        if let Measure::Sent { message, .. } = measure
            && message.to.is_server()
        {
            self.0.borrow_mut().note_message(message.from, at);
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

/// Returns whether an error is the result of a request that was served.
fn is_result(code: ErrorCode) -> bool {
    [ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode::PRECONDITION_FAILED].contains(&code)
}

/// Windows and operations.
impl LoadNotes {
    fn begin_window(&mut self) {
        self.end(OperationKey::TypedLine, true);
        self.phase = RunPhase::InWindow;
        self.activity.begin_window(self.now);
        for line in Vec::from_iter(self.pending.values().map(|operation| operation.line)) {
            self.note_run_in_window(line);
        }
    }

    fn note_run_in_window(&mut self, line: usize) {
        self.lines[line].has_run_in_window = true;
        if self.lines[line].is_program() {
            self.activity.note_program(line);
        }
    }

    fn begin_faults(&mut self) {
        self.is_faulty = true;
        self.has_had_fault = true;
        for operation in self.pending.values_mut().filter(|operation| !operation.has_met_fault) {
            operation.has_met_fault = true;
            self.lines[operation.line].counts.during_faults += 1;
        }
    }

    fn end_window(&mut self) {
        if self.phase == RunPhase::InWindow {
            self.activity.end_window(self.now);
        }
        self.phase = RunPhase::AfterWindow;
        self.is_faulty = false;
    }

    fn begin(&mut self, key: OperationKey, line: usize, id: Option<u64>) {
        // A client sends its next request when it has given up the last one.
        self.end(key, false);
        self.pending.insert(key, PendingOperation { line, id, begun: self.now, has_met_fault: self.is_faulty });
        let counts = &mut self.lines[line].counts;
        counts.operations += 1;
        counts.during_faults += u64::from(self.is_faulty);
        if self.phase == RunPhase::InWindow {
            self.note_run_in_window(line);
        }
        let sign = match self.lines[line].kind {
            Some(LoadKind::Exec) | None => return,
            Some(LoadKind::Workload) => WorkSign::WorkloadRequest,
            Some(LoadKind::ClientOperation | LoadKind::Call | LoadKind::TypedLine) => WorkSign::Traffic,
        };
        self.activity.note_work(line, sign, self.now);
        self.note_examination();
    }

    fn end(&mut self, key: OperationKey, has_succeeded: bool) {
        if let Some(operation) = self.pending.remove(&key) {
            self.lines[operation.line].counts.failed += u64::from(!has_succeeded);
        }
    }

    fn note_examination(&mut self) {
        self.has_examined_servers |= self.phase != RunPhase::BeforeWindows;
    }

    /// Notes a sign of work for the commands of the load that run at a node.
    fn note_work_at(&mut self, node: NodeName, sign: WorkSign, at: Time) {
        for (number, _) in self.command_nodes.iter().filter(|(_, own)| **own == node) {
            if let Some(operation) = self.pending.get(&OperationKey::Command(*number)) {
                self.activity.note_work(operation.line, sign, at);
            }
        }
    }

    fn current_line(&self) -> Option<&LineNotes> {
        self.current.map(|(index, _)| &self.lines[index])
    }

    fn is_running(&self, kind: LoadKind) -> bool {
        self.current_line().is_some_and(|line| line.kind == Some(kind))
    }

    /// Returns the line to which a new operation of this kind belongs: the current one, or else the last of the kind.
    fn line_of(&self, kind: LoadKind) -> Option<usize> {
        match self.current {
            Some((index, _)) if self.is_running(kind) => Some(index),
            _ => self.lines.iter().rposition(|line| line.kind == Some(kind)),
        }
    }
}

/// Events.
impl LoadNotes {
    fn note_script_event(&mut self, at: Time, event: &ScriptEvent<'_>) {
        self.is_triggered = matches!(event, ScriptEvent::ConditionMet { .. });
        match event {
            ScriptEvent::Command { line, .. } => {
                let index = line - 1;
                self.current = Some((index, at));
                self.lines[index].begun = at;
                if self.is_running(LoadKind::TypedLine) {
                    self.end(OperationKey::TypedLine, true);
                    self.begin(OperationKey::TypedLine, index, None);
                }
            }
            // The commands so far were those of `role`.
            ScriptEvent::RoleResolved { .. } if self.is_running(LoadKind::Exec) => {
                if let Some((index, _)) = self.current {
                    self.lines[index].counts = LoadCounts::default();
                }
            }
            ScriptEvent::Warning { finding, .. }
                if finding.kind == GapKind::NoEffect
                    && self.current.is_some_and(|(index, _)| finding.line == Some(index + 1)) =>
            {
                self.end(OperationKey::TypedLine, false);
            }
            ScriptEvent::Settled => self.end_line(at),
            _ => {}
        }
    }

    fn end_line(&mut self, at: Time) {
        let Some((index, begun)) = self.current.take() else { return };
        let line = &mut self.lines[index];
        line.duration = at - begun;
        if line.kind == Some(LoadKind::Call) {
            let unanswered = self.pending.iter().find(|(_, operation)| operation.line == index);
            if let Some((&key, _)) = unanswered {
                self.end(key, false);
            }
        }
    }

    fn note_command(&mut self, node: NodeName, number: u64, text: &str) {
        if !only_sleeps(text) {
            self.command_nodes.insert(number, node);
            if node.is_server() {
                self.note_examination();
            }
        }
        let is_load = std::mem::take(&mut self.is_triggered) || self.is_running(LoadKind::Exec);
        if is_load && let Some(line) = self.line_of(LoadKind::Exec) {
            self.begin(OperationKey::Command(number), line, None);
        }
    }

    fn end_command(&mut self, number: u64, has_succeeded: bool) {
        let key = OperationKey::Command(number);
        let may_have_worked = self.command_nodes.remove(&number).is_some();
        if may_have_worked
            && has_succeeded
            && let Some(operation) = self.pending.get(&key)
        {
            self.activity.note_running(operation.line, operation.begun, self.now);
        }
        self.end(key, has_succeeded);
    }

    fn note_operation(&mut self, client: NodeName) {
        self.note_examination();
        let is_load = self.current_line().is_none_or(|line| line.kind.is_some() || !line.is_check());
        if is_load && let Some(line) = self.line_of(LoadKind::ClientOperation) {
            self.begin(OperationKey::Client(client), line, None);
        }
    }

    fn note_request(&mut self, client: NodeName, body: &[u8], kind: LoadKind) {
        if let Some(line) = self.line_of(kind) {
            self.begin(OperationKey::Client(client), line, parsed(body)["msg_id"].as_u64());
        }
    }

    fn note_response(&mut self, client: NodeName, body: &[u8]) {
        let key = OperationKey::Client(client);
        let Some(id) = self.pending.get(&key).and_then(|operation| operation.id) else { return };
        let body = parsed(body);
        if body["in_reply_to"] == id {
            self.end(key, body["type"] != "error" || error_code(&body).is_some_and(is_result));
        }
    }

    /// Notes a message to a server.
    fn note_message(&mut self, from: NodeName, at: Time) {
        // The messages of a server may be its heartbeats.
        if !from.is_server() && self.command_nodes.values().any(|node| *node == from) {
            self.note_examination();
            self.note_work_at(from, WorkSign::Traffic, at);
        }
        if self.phase == RunPhase::InWindow {
            self.has_message_in_window = true;
            return;
        }
        for operation in self.pending.values() {
            self.lines[operation.line].has_sent_message = true;
        }
    }
}

fn is_client(node: NodeName) -> bool {
    !node.is_server() && node.service().is_none()
}

fn parsed(body: &[u8]) -> Json {
    user_json::parse_bytes(body).unwrap_or_default()
}
