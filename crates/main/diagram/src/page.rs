//! A diagram as one HTML page: its verdict, its data as deflated JSON, and the files in `page/`, which show them.
//!
//! The data refer to nodes, types, messages, steps and operations by their indices, except that problems name
//! operations by the events in which they began. Times are in microseconds, and -1 stands for no value:
//!
//! | field | rows |
//! |---|---|
//! | `end`, `missing` | the time of the last event, why the diagram is incomplete |
//! | `term`, `bookkeeping` | the word for a term, the fields of messages that arrows do not show |
//! | `unnamed`, `shownOnce` | the fields that arrows show without their names, and those that they do not repeat |
//! | `nodes` | name, kind: `server`, `client`, `service`; for a member of a named service, its label |
//! | `types` | the types of messages; for packets with text, their first words |
//! | `messages` | from, to, type, body, time and event of send and of end, fate, reason, marks, sending step, and the port if the type is a first word |
//! | `steps` | event, time, node, kind, text, kind of the cause, index of the cause, changes |
//! | `probeSteps` | the steps in which the master has typed a line to read a state |
//! | `diskCalls` | event, time, node, number, text, whether it is ordinary, the step of the crash that undid it |
//! | `diskLosses` | for each step that is a crash with a simulated disk: a `summary`, the lost `changes`, the number of lost `calls` |
//! | `operations` | client, text, time and event of begin and of end, answer, 1 if its outcome is known, judgement, brief answer, server, whether it is a probe or a repeated attempt, the event of its last request |
//! | `log` | event, node, source as an object such as `{"log": STEP}`, text: the lines of `merged_log.rs` |
//! | `notes` | event, time, kind, text |
//! | `states` | event, node, the parts that changed: `chain`, `log`, `queue`, `store` |
//! | `reads` | objects with the `event`, and the `at`, `part` and `servers` of a state that was read, and their first `difference` |
//! | `faults` | time and event of begin and of end, kind, text, node, pairs of senders and recipients |
//! | `findings` | objects with `event`, the event `wrongAt`, `line`, `text`, `headline`, `explanation`, `problems`, and the `main` problem and `operation` to look at first; the `read` in which servers differ, and related `writes` |
//! | `pasts` | for each operation that is explained: the `steps` that led to its answer, and `lost` messages |
//! | `losses` | for each operation whose effect is missed: the lost messages that carried it |
//! | `view` | what is shown at first: `nodes`, `types`, `from`, `to`, `eachDiskCall`, and the operation of `why` |
//!
//! Fates are 0 arrived, 1 lost, 2 open. Marks are a sum of 1 held, 2 duplicated, 4 copy, 8 reordered, 16 let through.
//! Kinds of causes are 0 none, 1 message, 2 step, 3 operation. Kinds of notes are 0 command, 1 output, 2 partition, 3
//! warning, 4 finding. Judgements are 0 none, 1 right, 2 wrong.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Serialize;
use serde_json::{Value as Json, json};
use splitbrain_core::base::{NodeName, Time, beginning};
use splitbrain_core::trace::Exhibit;
use splitbrain_core::wire::program_disk::DiskLoss;
use splitbrain_core::wire::{ServerRole, StateChange};

use crate::causes::{lost_effects, past};
use crate::columns::View;
use crate::html::{document, escaped};
use crate::labels::{BOOKKEEPING, SHOWN_ONCE, UNNAMED};
use crate::merged_log::merged_log;
use crate::message_words::MessageTypes;
use crate::{
    Cause, Diagram, DrawnFinding, DrawnOperation, Fate, RESTARTED, StepKind, TimePoint, TimedOutcome, Timeline,
};

const PAGE: &str = include_str!("page/page.html");
const STYLE: &str = include_str!("page/style.css");
/// The parts of the script, in reading order.
const SCRIPT: &str = concat!(
    include_str!("page/data.js"),
    include_str!("page/states.js"),
    include_str!("page/reads.js"),
    include_str!("page/probes.js"),
    include_str!("page/scale.js"),
    include_str!("page/folds.js"),
    include_str!("page/drawing.js"),
    include_str!("page/faults.js"),
    include_str!("page/text.js"),
    include_str!("page/transactions.js"),
    include_str!("page/labels.js"),
    include_str!("page/disks.js"),
    include_str!("page/log.js"),
    include_str!("page/cycles.js"),
    include_str!("page/losses.js"),
    include_str!("page/verdict.js"),
    include_str!("page/controls.js"),
);
/// The most bytes of data in one element. The time that a browser takes for one text grows with the square of its
/// length. A multiple of three, so that only the last piece has padding in base64.
const PIECE_BYTES: usize = 48 * 1024;
/// How hard the data are compressed, from 1 to 10. Higher levels take longer, and save a few percent.
const COMPRESSION: u8 = 4;
/// The most findings whose causes are looked for. Each takes a pass over the run.
const EXPLAINED_FINDINGS: usize = 10;
/// The most bytes of the stacks of one node. The most suspicious come first.
const STACK_BYTES: usize = 64 * 1024;
/// The fewest operations whose rate and latency are drawn.
const TIMED_OPERATIONS: usize = 20;

/// Returns the page, which opens with the part that `view` selects. It needs no other files, and no network.
#[must_use]
pub fn page(diagram: &Diagram, title: &str, view: &View) -> String {
    let (verdict, class) = (diagram.verdict(), diagram.verdict_class());
    // The verdict is in the markup, so that previews and readers without scripts have it too.
    let link = match diagram.findings.first().map(|finding| finding.wrong_moment(diagram)) {
        Some(TimePoint { event, at }) => format!(" href=\"#t={at}&amp;event={event}\""),
        None => String::new(),
    };
    let head =
        format!("<h1>{}</h1><a id=\"verdict\" class=\"{class}\"{link}>{}</a>", escaped(title), escaped(&verdict));
    let (before, rest) = PAGE.split_once("<!--head-->").expect("the page has a place for its head");
    let (between, after) = rest.split_once("<!--timeline-->").expect("the page has a place for the timeline");
    let after = after.replace("<!--stacks-->", &stacks(diagram));
    let (timeline, data) = (timeline(diagram), elements(&data(diagram, view)));
    let body = format!("{before}{head}{between}{timeline}{after}<script>{SCRIPT}</script>\n{data}");
    document(&format!("{title}: {verdict}"), STYLE, &body)
}

/// Returns a section with the stacks of each node under their first line, or nothing if there are none.
fn stacks(diagram: &Diagram) -> String {
    let mut nodes = String::new();
    for (title, text) in diagram.stacks.iter().filter_map(|text| text.split_once("\n\n")) {
        let lines: Vec<_> = beginning(text, STACK_BYTES).lines().map(escaped).collect();
        let title = escaped(title.trim_start_matches("# "));
        nodes += &format!("<details><summary>{title}</summary><pre>{}</pre></details>", lines.join("\n"));
    }
    if nodes.is_empty() { nodes } else { format!("<section id=\"stacks\"><h2>Stacks</h2>{nodes}</section>") }
}

/// Returns the chart of rate and latency, or nothing if the run has few operations.
fn timeline(diagram: &Diagram) -> String {
    let operations = || diagram.operations.iter().filter(|operation| !operation.is_auxiliary);
    if operations().count() < TIMED_OPERATIONS {
        return String::new();
    }
    let mut timeline = Timeline::default();
    for operation in operations() {
        let timed_out = if operation.outcome == TimedOutcome::Unknown { operation.deadline } else { None };
        let ended = operation.ended.map_or(diagram.end, |ended| ended.at);
        let ended = timed_out.map_or(ended, |deadline| deadline.min(ended));
        timeline.add_operation(ended, ended - operation.begun.at, operation.outcome);
    }
    for fault in &diagram.faults {
        timeline.add_fault(fault.begun.at, fault.ended.map_or(diagram.end, |ended| ended.at), &fault.text);
    }
    for step in diagram.steps.iter().filter(|step| step.changes.role == Some(ServerRole::Leader)) {
        timeline.add_leader(step.moment.at, &format!("{} is leader", diagram.services.name_of(step.node)));
    }
    for finding in &diagram.findings {
        timeline.add_finding(finding.wrong_moment(diagram).at);
    }
    timeline.chart(diagram.end)
}

/// Deflates the data, and splits them into elements. The script of the page joins them again. No user input
/// can end an element, because base64 has no `<`.
fn elements(data: &str) -> String {
    let deflated = miniz_oxide::deflate::compress_to_vec_zlib(data.as_bytes(), COMPRESSION);
    let element =
        |piece| format!("<script type=\"text/plain\" class=\"run\">{}</script>\n", BASE64_STANDARD.encode(piece));
    deflated.chunks(PIECE_BYTES).map(element).collect()
}

/// Returns the fields of the data that explain findings, and the answer that `view` asks about. `sent` has the indices
/// of the messages that the page has.
fn explanations(diagram: &Diagram, view: &View, sent: &[usize]) -> Json {
    let on_page = |index: &usize| sent.binary_search(index).ok();
    let mut explained: BTreeSet<_> = view.past.iter().map(|past| past.operation).collect();
    let mut losses: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    let first_findings = diagram.findings.iter().take(EXPLAINED_FINDINGS);
    let related_writes: Vec<_> = first_findings.map(|finding| finding.related_writes(diagram)).collect();
    for (finding, writes) in diagram.findings.iter().zip(&related_writes) {
        explained.extend(finding.operation(diagram));
        for &index in writes {
            let lost = lost_effects(diagram, &diagram.operations[index], finding.moment);
            losses.insert(index, lost.iter().filter_map(on_page).collect());
        }
        for problem in &finding.problems {
            let wrong = problem.wrong.iter().filter_map(|event| diagram.operation_of(*event));
            let answered = wrong.filter_map(|index| diagram.operations[index].ended).max();
            let (mut missed, mut until) = (problem.witnesses.clone(), answered.unwrap_or(finding.moment));
            if let Some(Exhibit::Elements { lost, .. }) = &problem.exhibit {
                missed.extend(lost.iter().map(|element| element.added));
                until = finding.moment;
            }
            for index in missed.into_iter().filter_map(|event| diagram.operation_of(event)) {
                let lost = lost_effects(diagram, &diagram.operations[index], until);
                losses.insert(index, lost.iter().filter_map(on_page).collect());
            }
        }
    }
    let past_of = |index: usize| {
        let past = past(diagram, index);
        (index, json!({"steps": past.steps, "lost": past.lost.iter().filter_map(on_page).collect::<Vec<_>>()}))
    };
    let finding_json = |index: usize| {
        let finding = &diagram.findings[index];
        let writes = related_writes.get(index).map_or(&[][..], Vec::as_slice);
        let DrawnFinding { moment, line, text, problems, explanation, differing_read } = finding;
        let headline = finding.headline(diagram);
        let operation = finding.operation(diagram);
        json!({
            "event": moment.event, "wrongAt": finding.wrong_moment(diagram).event, "line": line, "text": text,
            "headline": headline, "problems": problems, "main": finding.main_problem(), "operation": operation,
            "explanation": explanation, "read": differing_read, "writes": writes,
        })
    };
    let to = Some(view.to).filter(|to| *to != Time(u64::MAX));
    let why = view.past.as_ref().map(|past| past.operation);
    json!({
        "findings": (0..diagram.findings.len()).map(finding_json).collect::<Vec<_>>(),
        "pasts": explained.into_iter().map(past_of).collect::<BTreeMap<_, _>>(),
        "losses": losses,
        "view": {
            "nodes": view.nodes, "from": view.from, "to": to, "why": why,
            "eachDiskCall": view.shows_each_disk_call(),
        },
    })
}

/// Returns the data of the page as JSON, which the header of this file describes.
fn data(diagram: &Diagram, view: &View) -> String {
    let places: BTreeMap<NodeName, usize> = diagram.nodes.iter().copied().zip(0..).collect();
    let place_of = |node: Option<NodeName>| nullable(node.and_then(|node| places.get(&node).copied()));
    let message_types = MessageTypes::of(diagram);
    let types = message_types.all();
    let type_places: BTreeMap<&str, usize> = types.iter().copied().zip(0..).collect();
    // The page leaves out messages that were never sent. Steps refer to the other ones by their indices in this list.
    let is_sent = |place: &usize| diagram.messages[*place].fate.is_shown();
    let sent: Vec<_> = (0..diagram.messages.len()).filter(is_sent).collect();
    let mut head = explanations(diagram, view, &sent);
    (head["end"], head["missing"], head["types"]) = (json!(diagram.end), json!(diagram.missing), json!(types));
    (head["term"], head["bookkeeping"]) = (json!(diagram.word_for_term()), json!(BOOKKEEPING));
    (head["unnamed"], head["shownOnce"]) = (json!(UNNAMED), json!(SHOWN_ONCE));
    head["view"]["types"] = json!(message_types.selected_by(view));
    head["reads"] = json!(diagram.reads);
    let probe_steps: Vec<_> = (0..diagram.steps.len()).filter(|index| diagram.steps[*index].is_probe).collect();
    head["probeSteps"] = json!(probe_steps);
    head["restarted"] = json!(RESTARTED);
    // The tables are written as text, and follow within the same object.
    let mut data = head.to_string();
    data.pop();
    data += &table("nodes", &diagram.nodes, |node| {
        let kind = if node.is_server() {
            "server"
        } else if node.service().is_some() {
            "service"
        } else {
            "client"
        };
        let mut row = vec![node.to_string(), kind.to_owned()];
        if diagram.services.of(*node).is_some() {
            row.push(diagram.services.label_of(*node));
        }
        row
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
        let ended = time_and_event(message.ended);
        let from = places[&message.from];
        let to = places[&message.to];
        let shown_type = message_types.type_of(message);
        let kind = type_places[shown_type];
        let port = if shown_type == message.kind { "" } else { &message.kind };
        let TimePoint { at, event } = message.sent;
        (from, to, kind, &message.body, at, event, ended.0, ended.1, fate, reason, marks, nullable(message.step), port)
    });
    data += &table("steps", &diagram.steps, |step| {
        let (what, text) = match &step.what {
            StepKind::Started { text, .. } => ("started", text.as_str()),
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
            Some(Cause::Message(place)) => (1, nullable(sent.binary_search(&place).ok())),
            Some(Cause::Step(place)) => (2, number(place as u64)),
            Some(Cause::Operation(place)) => (3, number(place as u64)),
        };
        let changes = (!step.changes.is_empty()).then(|| Changes::of(&step.changes));
        (step.moment.event, step.moment.at, places[&step.node], what, text, cause.0, cause.1, changes)
    });
    data += &table("operations", &diagram.operations, |operation| {
        let ended = time_and_event(operation.ended);
        let DrawnOperation { text, begun, answer, brief_answer, judgement, .. } = operation;
        let (client, server) = (places[&operation.client], place_of(operation.server));
        let is_known = u8::from(operation.outcome != TimedOutcome::Unknown);
        (
            client,
            text,
            begun.at,
            begun.event,
            ended.0,
            ended.1,
            answer,
            is_known,
            *judgement as u8,
            brief_answer,
            server,
            u8::from(operation.is_auxiliary),
            operation.last_request.map_or(-1, number),
        )
    });
    data += &table("notes", &diagram.notes, |note| (note.moment.event, note.moment.at, note.kind as u8, &note.text));
    data +=
        &table("log", &merged_log(diagram), |line| (line.moment.event, place_of(line.node), line.source, &line.text));
    data += &table("states", &diagram.states, |state| (state.event, places[&state.node], &state.parts));
    data += &table("faults", &diagram.faults, |fault| {
        let (begun, ended) = (time_and_event(Some(fault.begun)), time_and_event(fault.ended));
        (begun.0, begun.1, ended.0, ended.1, &fault.kind, &fault.text, fault.node, &fault.links)
    });
    data + &disk_fields(diagram, &places) + "}"
}

/// Returns the fields of the data about disks. `places` has the indices of nodes.
fn disk_fields(diagram: &Diagram, places: &BTreeMap<NodeName, usize>) -> String {
    let calls = table("diskCalls", &diagram.disk_calls, |drawn| {
        let TimePoint { event, at } = drawn.moment;
        let call = drawn.call.number.map_or(-1, number);
        (event, at, places[&drawn.node], call, drawn.in_words(), drawn.is_ordinary(), nullable(drawn.lost_in))
    });
    let of_crash = |(step, losses): (&usize, &Vec<DiskLoss>)| {
        let changes: Vec<_> = losses.iter().map(ToString::to_string).collect();
        let calls: BTreeSet<_> = losses.iter().flat_map(|loss| &loss.calls).collect();
        (step.to_string(), json!({"summary": DiskLoss::summary(losses), "changes": changes, "calls": calls.len()}))
    };
    format!("{calls},\"diskLosses\":{}", Json::Object(diagram.disk_losses.iter().map(of_crash).collect()))
}

fn time_and_event(moment: Option<TimePoint>) -> (i64, i64) {
    moment.map_or((-1, -1), |moment| (number(moment.at.0), number(moment.event)))
}

/// Returns an index as the data have it: -1 stands for none.
fn nullable(index: Option<usize>) -> i64 {
    index.map_or(-1, |index| number(index as u64))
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

/// Returns a table as a field of the data. `row` returns the tuple for an item.
fn table<'a, T, Row: Serialize>(name: &str, items: &'a [T], row: impl Fn(&'a T) -> Row) -> String {
    let rows: Vec<_> = items.iter().map(row).collect();
    format!(",\"{name}\":{}", serde_json::to_string(&rows).expect("rows are representable in JSON"))
}
