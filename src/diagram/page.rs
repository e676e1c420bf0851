//! A diagram as one HTML page: the data as JSON, and the files in `page/`, which show them.
//!
//! The data refer to nodes, types, messages, steps and operations by their indices. Times are in microseconds, and -1
//! stands for no value:
//!
//! | field | rows |
//! |---|---|
//! | `title`, `end`, `missing` | the name of the run, the time of its last event, why the diagram is incomplete |
//! | `nodes` | name, kind: `server`, `client`, `service` |
//! | `types` | the types of messages |
//! | `messages` | from, to, type, body, time and event of send and of end, fate, reason, marks, sending step |
//! | `steps` | event, time, node, kind, text, kind of the cause, index of the cause, changes, log |
//! | `operations` | client, text, time and event of begin and of end, answer, 1 if it succeeded |
//! | `notes` | event, time, kind, text |
//! | `states` | event, node, the parts that changed: `chain`, `log`, `queue`, `store` |
//!
//! Fates are 0 arrived, 1 lost, 2 open. Marks are a sum of 1 held, 2 duplicated, 4 copy, 8 reordered, 16 let through.
//! Kinds of causes are 0 none, 1 message, 2 step, 3 operation. Kinds of notes are 0 command, 1 output, 2 partition, 3
//! warning, 4 finding.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;

use crate::base::NodeName;
use crate::diagram::columns::message_types;
use crate::diagram::html::document;
use crate::diagram::{Cause, Diagram, Fate, NoteKind, StepKind};
use crate::wire::StateChange;

const PAGE: &str = include_str!("page/page.html");
const STYLE: &str = include_str!("page/style.css");
const SCRIPT: &str = include_str!("page/view.js");
/// The most bytes of data in one element. The time that a browser takes for one text grows with the square of its
/// length.
const PIECE_BYTES: usize = 64 * 1024;

/// Returns the page. It needs no other files, and no network.
#[must_use]
pub fn page(diagram: &Diagram, title: &str) -> String {
    let data = elements(&data(diagram, title));
    document(title, STYLE, &format!("{PAGE}<script>{SCRIPT}</script>\n{data}"))
}

/// Splits the data into elements. The script of the page joins their texts again.
fn elements(mut data: &str) -> String {
    let mut elements = String::with_capacity(data.len() + data.len() / 512);
    while !data.is_empty() {
        let is_end = |end: &usize| data.is_char_boundary(*end);
        let end = (1..=PIECE_BYTES.min(data.len())).rev().find(is_end).expect("a character is shorter than a piece");
        elements.push_str("<script type=\"application/json\" class=\"run\">");
        elements.push_str(&data[..end]);
        elements.push_str("</script>\n");
        data = &data[end..];
    }
    elements
}

/// Returns the data of the page as JSON, which the header of this file describes.
#[must_use]
pub fn data(diagram: &Diagram, title: &str) -> String {
    let places: BTreeMap<NodeName, usize> = diagram.nodes.iter().copied().zip(0..).collect();
    let types = message_types(diagram);
    let type_places: BTreeMap<&str, usize> = types.iter().copied().zip(0..).collect();
    // The page leaves out messages that were never sent. Steps refer to the other ones by their indices in this list.
    let is_sent = |place: &usize| diagram.messages[*place].fate.is_shown();
    let sent: Vec<_> = (0..diagram.messages.len()).filter(is_sent).collect();
    let head = json!({"title": title, "end": diagram.end, "missing": diagram.missing, "types": types});
    let mut data = head.to_string().trim_end_matches('}').to_owned();
    data += &table("nodes", &diagram.nodes, |node| {
        let kind = if node.is_server() {
            "server"
        } else if node.service().is_some() {
            "service"
        } else {
            "client"
        };
        [fields(&(node, kind))]
    });
    data += &table("messages", &sent, |place| {
        let message = &diagram.messages[*place];
        let (fate, reason) = match &message.fate {
            Fate::Arrived => (0, ""),
            Fate::Lost(reason) => (1, reason.as_str()),
            Fate::Open | Fate::Unsent | Fate::Silent => (2, ""),
        };
        let bit = |mark: &str| match mark {
            "held" => 1,
            "duplicated" => 2,
            "copy" => 4,
            "reordered" => 8,
            "let through" => 16,
            other => unreachable!("the page has no sign for `{other}`"),
        };
        let marks = message.marks.iter().fold(0, |marks, mark| marks | bit(mark));
        let ended = message.ended.map_or((-1, -1), |ended| (number(ended.at.0), number(ended.event)));
        [
            fields(&(places[&message.from], places[&message.to], type_places[&*message.kind], &message.body)),
            fields(&(message.sent.at, message.sent.event, ended.0, ended.1)),
            fields(&(fate, reason, marks, message.step.map_or(-1, |step| number(step as u64)))),
        ]
    });
    data += &table("steps", &diagram.steps, |step| {
        let (what, text) = match &step.what {
            StepKind::Started(text) => ("started", text.as_str()),
            StepKind::Died(text) => ("died", text.as_str()),
            StepKind::Paused => ("paused", ""),
            StepKind::Resumed => ("resumed", ""),
            StepKind::Fault(text) => ("fault", text.as_str()),
            StepKind::Init => ("init", ""),
            StepKind::Message => ("message", ""),
            StepKind::Timer(text) => ("timer", text.as_str()),
            StepKind::Control(text) => ("control", text.as_str()),
        };
        let cause = match step.cause {
            None => (0, -1),
            Some(Cause::Message(place)) => (1, sent.binary_search(&place).map_or(-1, |place| number(place as u64))),
            Some(Cause::Step(place)) => (2, number(place as u64)),
            Some(Cause::Operation(place)) => (3, number(place as u64)),
        };
        let changes = (!step.changes.is_empty()).then(|| Changes::of(&step.changes));
        [
            fields(&(step.moment.event, step.moment.at, places[&step.node], what, text)),
            fields(&cause),
            fields(&(changes, &step.log)),
        ]
    });
    data += &table("operations", &diagram.operations, |operation| {
        let ended = operation.ended.map_or((-1, -1), |ended| (number(ended.at.0), number(ended.event)));
        [
            fields(&(places[&operation.client], &operation.text, operation.begun.at, operation.begun.event)),
            fields(&ended),
            fields(&(&operation.answer, u8::from(operation.has_succeeded))),
        ]
    });
    data += &table("notes", &diagram.notes, |note| {
        let kind = match note.kind {
            NoteKind::Command => 0,
            NoteKind::Output => 1,
            NoteKind::Partition => 2,
            NoteKind::Warning => 3,
            NoteKind::Finding => 4,
        };
        [fields(&(note.moment.event, note.moment.at, kind, &note.text))]
    });
    data += &table("states", &diagram.states, |state| [fields(&(state.event, places[&state.node], &state.parts))]);
    data.push('}');
    // Without `<`, no text of the user's can end the element.
    data.replace('<', "\\u003c")
}

fn number(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// The changes of a node, with keys and values as text. Fields without a change are left out.
#[derive(Serialize)]
struct Changes {
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    queued: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    length: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    store: Vec<(String, String)>,
}

impl Changes {
    fn of(changes: &StateChange) -> Self {
        Self {
            role: changes.role.map(|role| role.to_string()),
            term: changes.term,
            queued: changes.queued,
            length: changes.length,
            store: changes.store.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect(),
        }
    }
}

/// Returns a table as a field of the data, with a row for each item. A row is one flat list of fields, which `row`
/// returns in groups.
fn table<T, const GROUPS: usize>(name: &str, items: &[T], row: impl Fn(&T) -> [String; GROUPS]) -> String {
    let rows: Vec<_> = items.iter().map(|item| format!("[{}]", row(item).join(","))).collect();
    format!(",\"{name}\":[{}]", rows.join(","))
}

/// Returns the fields of a tuple as JSON, separated by commas, without the brackets around them.
fn fields(tuple: &impl Serialize) -> String {
    let list = serde_json::to_string(tuple).expect("fields are representable in JSON");
    list[1..list.len() - 1].to_owned()
}
