//! What the calls of a history did to their keys, in one form for histories of all tools.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use splitbrain_core::base::{Time, counted};
use splitbrain_core::store::{Operation, Value};

use crate::history::{
    Call, CallOutcome, HistoryError, Request, as_edn, as_key, as_text, elements_of, is_word, read_value, set_as_list,
};

/// An operation of a client, as the checkers need it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CheckedOperation {
    /// The process or client that made the operation. It makes one operation after the other.
    pub process: String,
    /// The key; `None` if the history has only one and does not name it.
    pub key: Option<String>,
    /// What the operation did, or found.
    pub action: HistoryAction,
    /// How the operation was invoked, for runs of splitbrain.
    pub command: Option<Command>,
    /// The position of the invocation among all events, by which checkers compare times.
    pub begun: u64,
    /// The position of the response; `None` if it is unknown whether the operation took effect.
    pub ended: Option<u64>,
}

/// The command of a script that invoked an operation, with its times: people find an operation by these in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Command {
    pub text: String,
    /// Whether a workload made the call. Then no command of the script has this text.
    pub is_of_workload: bool,
    /// The event of the trace in which the operation began.
    pub event: u64,
    pub begun: Time,
    pub ended: Time,
}

/// What an operation did, or found. Values are texts, as written in the history, or numbers that stand for these.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum HistoryAction<V = String> {
    /// A read found this value, or no value.
    Read(Option<V>),
    /// A read of a set found exactly these elements.
    ReadAll(Vec<V>),
    /// A write of this value.
    Write(V),
    /// A compare-and-set replaced the first value by the second.
    Replace(V, V),
    /// A compare-and-set failed, because the key did not hold this value.
    Differs(V),
    /// An append of this text to the value.
    Append(V),
    /// An addition of this element to a set, or of this number to a counter.
    Add(V),
}

/// Returns what calls did to their keys, in the order of their invocations. Left out are calls that show nothing about
/// a key: they certainly had no effect, or are reads without a response.
///
/// # Errors
/// A call is not a supported operation.
pub(super) fn operations_of(calls: &[Call], model: ModelName) -> Result<Vec<CheckedOperation>, HistoryError> {
    let mut operations = Vec::with_capacity(calls.len());
    for call in calls {
        let line = call.begun.number;
        let operation = CheckedOperation::of(call, model).map_err(|reason| HistoryError::Line { line, reason })?;
        if let Some(operation) = operation {
            operations.push(operation);
        }
    }
    Ok(operations)
}

/// Added to line numbers in the histories of other tools. Their first operation may begin on line 1, and the initial
/// state must be written before that.
const LINE_SHIFT: u64 = 1;

impl CheckedOperation {
    /// Returns what the call did to its key, if it shows anything about that.
    fn of(call: &Call, model: ModelName) -> Result<Option<Self>, String> {
        match &call.request {
            Request::Operation(operation) => Ok(Self::of_operation(call, operation)),
            Request::Message(body) => Self::of_message(call, body, model),
        }
    }

    /// Converts a call from a run of splitbrain.
    fn of_operation(call: &Call, operation: &Operation) -> Option<Self> {
        let action = action_of_operation(call, operation)?;
        let command = Command {
            text: call.command(),
            is_of_workload: call.workload.is_some(),
            event: call.event,
            begun: call.begun.at,
            ended: call.ended.unwrap_or(call.begun).at,
        };
        Some(Self {
            // After an unknown outcome a client continues as another process. But it still makes one call after the
            // other, and sequential consistency must keep that order.
            process: call.client.to_string(),
            key: Some(operation.key().canonical().to_string()),
            action,
            command: Some(command),
            begun: call.begun.number,
            ended: call.decided().map(|ended| ended.number),
        })
    }

    /// Converts a call from the history of another tool.
    fn of_message(call: &Call, body: &Json, model: ModelName) -> Result<Option<Self>, String> {
        let Some(action) = action_of_message(call, model)? else { return Ok(None) };
        Ok(Some(Self {
            process: call.process.to_string(),
            key: body.get("key").map(as_key),
            action,
            command: None,
            begun: call.begun.number + LINE_SHIFT,
            ended: call.decided().map(|ended| ended.number + LINE_SHIFT),
        }))
    }

    /// Returns an operation that ends before all others begin, see [`LINE_SHIFT`].
    pub fn before_all(key: Option<String>, action: HistoryAction) -> Self {
        Self { process: BEFORE_ALL.to_owned(), key, action, command: None, begun: 0, ended: Some(1) }
    }

    /// Returns when the operation began: its time in a run, and else its line.
    pub fn begun_text(&self) -> String {
        match &self.command {
            Some(command) => command.begun.to_string(),
            None => self.begun.saturating_sub(LINE_SHIFT).to_string(),
        }
    }

    /// Returns when the operation, which was answered, ended: its time in a run, and else its line.
    pub fn ended_text(&self) -> String {
        match &self.command {
            Some(command) => command.ended.to_string(),
            None => (self.ended.expect("the operation was answered") - LINE_SHIFT).to_string(),
        }
    }

    /// Returns the unit that follows [`Self::begun_text`] and [`Self::ended_text`]. The number of a line has none.
    pub fn unit(&self) -> &'static str {
        if self.command.is_some() { " s" } else { "" }
    }

    /// Describes who did what, with the result. `is_known` tells whether the operation certainly took effect.
    pub fn describe(&self, is_known: bool) -> String {
        match &self.command {
            None => format!("process {}: {}", self.process, self.action.describe(is_known)),
            Some(command) => format!("{}: {}", command.text, self.action.result(is_known)),
        }
    }
}

fn action_of_operation(call: &Call, operation: &Operation) -> Option<HistoryAction> {
    // Values are written as in scripts, because explanations show them.
    let text = |value: &Value| value.canonical().to_string();
    Some(match (operation, &call.outcome) {
        (Operation::Get { .. }, CallOutcome::Answered(_)) => HistoryAction::Read(call.found().map(text)),
        (Operation::Cas { from, .. }, _) if call.is_mismatch() => HistoryAction::Differs(text(from)),
        (Operation::Get { .. }, _) | (_, CallOutcome::Refused(_)) => return None,
        (Operation::Put { value, .. }, _) => HistoryAction::Write(text(value)),
        (Operation::Cas { from, to, .. }, _) => HistoryAction::Replace(text(from), text(to)),
    })
}

/// The values of a register that stands for a lock.
pub(super) const FREE: &str = "free";
const HELD: &str = "held";

/// Returns the text of a value in the history of another tool.
fn text_of(value: &Json, model: ModelName) -> String {
    match value {
        // For an append, a missing value is an empty string.
        Json::Null if model == ModelName::Text => String::new(),
        // Appends join texts, so these have no quotes. Elsewhere `1` and `"1"` are different values.
        other if model == ModelName::Text => as_text(other).into_owned(),
        other => as_edn(other),
    }
}

/// Returns what a message did in the history of another tool.
fn action_of_message(call: &Call, model: ModelName) -> Result<Option<HistoryAction>, String> {
    let text = |value: &Json| text_of(value, model);
    let body = call.body();
    let value = || text(&body["value"]);
    let is_refused = matches!(call.outcome, CallOutcome::Refused(_));
    let action = match call.kind() {
        "read" | "get" => match call.answer().map(|answer| &answer["value"]) {
            None => return Ok(None),
            Some(Json::Null) => HistoryAction::Read(None),
            Some(found) => match elements_of(found) {
                Some(elements) if model == ModelName::Set => {
                    HistoryAction::ReadAll(elements.iter().map(text).collect())
                }
                _ => HistoryAction::Read(Some(text(found))),
            },
        },
        "write" | "put" => HistoryAction::Write(value()),
        "append" => HistoryAction::Append(value()),
        "add" => HistoryAction::Add(value()),
        // A lock is a register that is free or held.
        "acquire" => HistoryAction::Replace(FREE.to_owned(), HELD.to_owned()),
        "release" => HistoryAction::Replace(HELD.to_owned(), FREE.to_owned()),
        "cas" if call.is_mismatch() => return Ok(Some(HistoryAction::Differs(text(&body["from"])))),
        "cas" if body.get("from").is_some() => HistoryAction::Replace(text(&body["from"]), text(&body["to"])),
        kind => return Err(why_unsupported(kind, &body["value"])),
    };
    Ok(if is_refused { None } else { Some(action) })
}

/// Explains why an operation of this kind, with this value, cannot be checked.
fn why_unsupported(kind: &str, value: &Json) -> String {
    let known = ["read", "write", "cas", "get", "put", "append", "add", "acquire", "release", "txn", "broadcast"];
    if known.contains(&kind) {
        return format!("cannot check `:{kind} {}`: it is not a valid operation on a single key", as_edn(value));
    }
    let count = counted(known.len() as u64, "operation");
    let names = known.map(|name| format!("`:{name}`")).join(", ");
    format!("unknown operation `:{kind}`; expected one of {count}: {names}")
}

/// Returns the actions that lead to an initial state, which is written as in the history.
///
/// # Errors
/// The model has no such state.
pub(super) fn actions_to(
    initial: &str,
    model: ModelName,
    operations: &[CheckedOperation],
) -> Result<Vec<HistoryAction>, String> {
    // Values of splitbrain are written as in scripts.
    if operations.iter().any(|operation| operation.command.is_some()) {
        return Ok(vec![HistoryAction::Write(initial.to_owned())]);
    }
    // A shell removes the quotes of `--initial "a"`. The word is a symbol only if the history has that symbol.
    let expects_it = |operation: &CheckedOperation| match &operation.action {
        HistoryAction::Read(Some(value)) | HistoryAction::Replace(value, _) | HistoryAction::Differs(value) => {
            value == initial
        }
        _ => false,
    };
    let is_string = is_word(initial) && !operations.iter().any(expects_it);
    let state = if is_string { initial.into() } else { read_value(initial)? };
    let state = if model == ModelName::Set { set_as_list(state) } else { state };
    Ok(match (model, &state) {
        (ModelName::Register | ModelName::Text, _) => vec![HistoryAction::Write(text_of(&state, model))],
        (ModelName::Counter, Json::Number(_)) if state.is_i64() => vec![HistoryAction::Add(as_edn(&state))],
        (ModelName::Counter, _) => {
            return Err(format!("the initial value of a counter must be an integer, found `{initial}`"));
        }
        (ModelName::Set, Json::Array(items)) => items.iter().map(|item| HistoryAction::Add(as_edn(item))).collect(),
        (ModelName::Set, _) => {
            return Err(format!("the initial value of a set must be a list such as `[1 2]`, found `{initial}`"));
        }
    })
}

/// The process that gives keys their initial state.
pub(super) const BEFORE_ALL: &str = "initial state";

/// Prepends these actions, for every key, to the operations.
pub(super) fn begin_with(operations: &mut Vec<CheckedOperation>, actions: &[HistoryAction]) {
    let keys: BTreeSet<_> = operations.iter().map(|operation| operation.key.clone()).collect();
    let mut initial = Vec::new();
    for key in keys {
        for action in actions {
            initial.push(CheckedOperation::before_all(key.clone(), action.clone()));
        }
    }
    operations.splice(0..0, initial);
}

/// Returns whether `nil` is an ordinary value in this history: it is written, compared with, or the initial value. If
/// so, reads that found nothing become reads of that value.
pub(super) fn resolve_nil_reads(operations: &mut [CheckedOperation], model: ModelName, is_initial: bool) -> bool {
    let nil = text_of(&Json::Null, model);
    let names_nil = |operation: &CheckedOperation| match &operation.action {
        HistoryAction::Write(value) | HistoryAction::Differs(value) => *value == nil,
        HistoryAction::Replace(from, to) => *from == nil || *to == nil,
        _ => false,
    };
    let is_foreign = |operation: &CheckedOperation| operation.command.is_none();
    let is_value = is_initial || operations.iter().any(|operation| is_foreign(operation) && names_nil(operation));
    if !is_value {
        return false;
    }
    for operation in operations {
        if operation.action == HistoryAction::Read(None) {
            operation.action = HistoryAction::Read(Some(nil.clone()));
        }
    }
    true
}

/// Returns the indices of the operations on each key.
pub(super) fn by_key(operations: &[CheckedOperation]) -> BTreeMap<Option<&str>, Vec<usize>> {
    let mut keys: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (index, operation) in operations.iter().enumerate() {
        keys.entry(operation.key.as_deref()).or_default().push(index);
    }
    keys
}

/// The data type of a key, which decides what operations do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModelName {
    /// A value, which is read, written and replaced.
    Register,
    /// A string, which is read, written and replaced like a value, and to which texts are appended.
    Text,
    /// A set, to which elements are added.
    Set,
    /// A number, to which numbers are added.
    Counter,
}

impl ModelName {
    /// All models, by their names on the command line.
    pub const ALL: [(&str, Self); 6] = [
        ("register", Self::Register),
        ("cas-register", Self::Register),
        ("kv", Self::Text),
        ("append", Self::Text),
        ("set", Self::Set),
        ("counter", Self::Counter),
    ];

    /// Returns whether the data type has such an operation.
    pub(super) fn has(self, action: &HistoryAction) -> bool {
        match action {
            // A read of `nil` finds an empty set.
            HistoryAction::Read(found) => self != Self::Set || found.is_none(),
            HistoryAction::ReadAll(_) => self == Self::Set,
            HistoryAction::Write(_) | HistoryAction::Replace(..) | HistoryAction::Differs(_) => {
                matches!(self, Self::Register | Self::Text)
            }
            HistoryAction::Append(_) => self == Self::Text,
            HistoryAction::Add(value) if self == Self::Counter => value.parse::<i64>().is_ok(),
            HistoryAction::Add(_) => self == Self::Set,
        }
    }

    /// Returns the model that fits these calls. Reads, writes and replacements alone fit a register. Calls that failed
    /// show the model as well: a counter may have had nothing added.
    #[must_use]
    pub fn of(calls: &[Call]) -> Self {
        let has = |kind: &str| calls.iter().any(|call| call.kind() == kind);
        // Both sets and counters have `add`. Only a set takes a non-integer, or is read as a collection.
        let implies_set = |call: &Call| {
            if call.kind() == "add" {
                return !call.body()["value"].is_i64();
            }
            call.answer().is_some_and(|answer| elements_of(&answer["value"]).is_some())
        };
        if has("append") {
            Self::Text
        } else if !has("add") {
            Self::Register
        } else if calls.iter().any(implies_set) {
            Self::Set
        } else {
            Self::Counter
        }
    }
}

impl<V> HistoryAction<V> {
    /// Returns whether the operation changes nothing.
    pub fn is_read(&self) -> bool {
        matches!(self, Self::Read(_) | Self::ReadAll(_) | Self::Differs(_))
    }

    /// Returns the same action with other values.
    pub fn map<'a, W>(&'a self, mut other: impl FnMut(&'a V) -> W) -> HistoryAction<W> {
        match self {
            Self::Read(found) => HistoryAction::Read(found.as_ref().map(other)),
            Self::ReadAll(found) => HistoryAction::ReadAll(found.iter().map(other).collect()),
            Self::Write(value) => HistoryAction::Write(other(value)),
            Self::Replace(from, to) => HistoryAction::Replace(other(from), other(to)),
            Self::Differs(from) => HistoryAction::Differs(other(from)),
            Self::Append(value) => HistoryAction::Append(other(value)),
            Self::Add(value) => HistoryAction::Add(other(value)),
        }
    }
}

impl HistoryAction {
    /// Describes the operation with its result. `is_known` tells whether it certainly took effect.
    pub fn describe(&self, is_known: bool) -> String {
        let asked = match self {
            Self::Read(_) | Self::ReadAll(_) => "read".to_owned(),
            Self::Write(value) => format!("write {value}"),
            Self::Replace(from, to) => format!("cas {from} {to}"),
            Self::Differs(from) => format!("cas {from}"),
            Self::Append(value) => format!("append {value}"),
            Self::Add(value) => format!("add {value}"),
        };
        format!("{asked}: {}", self.result(is_known))
    }

    /// Describes the result of the operation.
    fn result(&self, is_known: bool) -> String {
        match self {
            Self::Read(Some(value)) if value.is_empty() => "an empty string".to_owned(),
            Self::Read(Some(value)) => value.clone(),
            Self::Read(None) => "nothing".to_owned(),
            Self::ReadAll(values) => values.join(" "),
            Self::Differs(_) => "failed (value mismatch)".to_owned(),
            _ if is_known => "ok".to_owned(),
            _ => "unknown".to_owned(),
        }
    }
}
