//! Follows the load of a run: what each line has begun, whether that has failed, and whether it ran during the faults.
//!
//! *Load* is what gives the servers work: client operations, `call`, typed lines, workloads, and `exec` before or in a
//! fault window. A blocking `exec` after a window is a check.
//!
//! Deliberately missing: what happens inside a command. One that ignores its own errors has succeeded, and so has every
//! typed line that was delivered.

mod gaps;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use splitbrain_checker::history::error_code;
use splitbrain_core::base::{NodeName, Span, SystemError, Time, counted};
use splitbrain_core::trace::{
    Event, EventHeader, Interest, Measure, MessageEnd, NodeEvent, Observer, OperationEvent, ScriptEvent,
};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_script::Nested;
use splitbrain_sim::experiment::Statement;

use crate::action::Action;
use crate::plan::{Origin, PlanLine, is_exec};

pub use gaps::LoadGaps;

/// A window is nearly idle if it continues after its load for at least this time, and this many times as long as the
/// load took.
const MIN_IDLE_TIME: Span = Span::seconds(2);
const MAX_IDLE_PER_BUSY: u64 = 20;

/// How much load has run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadCounts {
    /// The commands, requests and typed lines that have begun.
    pub operations: u64,
    /// Those that ran between the first fault of a window and its end.
    pub during_faults: u64,
    /// Those that have failed. If the run has not failed, they were excused.
    pub failed: u64,
}

impl LoadCounts {
    pub(super) fn add(&mut self, other: Self) {
        self.operations += other.operations;
        self.during_faults += other.during_faults;
        self.failed += other.failed;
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
    window_begun: Time,
    /// The line of the last operation that has ended in the open window, and when it did.
    last_ended: Option<(usize, Time)>,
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
    /// Whether it was the last load of a window, and has left nearly all of that window idle.
    has_left_window_idle: bool,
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
        let mut sum = LoadCounts::default();
        for line in &self.0.borrow().lines {
            sum.add(line.counts);
        }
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
            has_left_window_idle: false,
            has_sent_message: false,
        }
    }

    fn is_check(&self) -> bool {
        self.line.action.is_verify() || self.line.statement().is_some_and(|it| it.command.is_check)
    }

    fn is_async(&self) -> bool {
        self.line.statement().is_some_and(is_async)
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
            Event::Node(_, NodeEvent::CommandStarted { number, .. }) => notes.note_command(number),
            Event::Node(_, NodeEvent::CommandEnded { number, code, .. }) => {
                notes.end(OperationKey::Command(number), code == Some(0));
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

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        // A restarted server may repeat old responses, which are no load.
        if matches!(measure, Measure::Sent { message, .. } if message.to.is_server()) {
            self.0.borrow_mut().note_message();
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
        self.window_begun = self.now;
        self.last_ended = None;
        for operation in self.pending.values() {
            self.lines[operation.line].has_run_in_window = true;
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
        if self.phase == RunPhase::InWindow
            && self.pending.is_empty()
            && let Some((line, at)) = self.last_ended
        {
            let busy = at - self.window_begun;
            let idle = self.now - at;
            self.lines[line].has_left_window_idle = idle >= MIN_IDLE_TIME && idle > busy.times(MAX_IDLE_PER_BUSY);
        }
        self.phase = RunPhase::AfterWindow;
        self.is_faulty = false;
    }

    fn begin(&mut self, key: OperationKey, line: usize, id: Option<u64>) {
        // A client sends its next request when it has given up the last one.
        self.end(key, false);
        self.pending.insert(key, PendingOperation { line, id, has_met_fault: self.is_faulty });
        let line = &mut self.lines[line];
        line.counts.operations += 1;
        line.counts.during_faults += u64::from(self.is_faulty);
        line.has_run_in_window |= self.phase == RunPhase::InWindow;
    }

    fn end(&mut self, key: OperationKey, has_succeeded: bool) {
        if let Some(operation) = self.pending.remove(&key) {
            self.lines[operation.line].counts.failed += u64::from(!has_succeeded);
            self.last_ended = Some((operation.line, self.now));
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
            ScriptEvent::Warning { line, .. } if self.current.is_some_and(|(index, _)| index + 1 == *line) => {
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

    fn note_command(&mut self, number: u64) {
        let is_load = std::mem::take(&mut self.is_triggered) || self.is_running(LoadKind::Exec);
        if is_load && let Some(line) = self.line_of(LoadKind::Exec) {
            self.begin(OperationKey::Command(number), line, None);
        }
    }

    fn note_operation(&mut self, client: NodeName) {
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

    fn note_message(&mut self) {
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
    serde_json::from_slice(body).unwrap_or_default()
}
