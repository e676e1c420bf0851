//! Prints a diagram as text: a column for each node, with time downwards. Commands of the script go across all columns.
//!
//! If the columns of all nodes do not fit, there are none, and each line begins with the name of its node instead.

mod disks;

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, Time, counted};
use splitbrain_core::trace::is_heartbeat;

use crate::causes::past;
use crate::labels::body_in_words;
use crate::words::{changes_in_words, fitted, in_rows, lost_because, padded, visible};
use crate::{
    Cause, DISK_CALL_TYPE, Diagram, DrawnFault, DrawnMessage, Fate, Judgement, NoteKind, Past, Step, StepKind,
    TimePoint, TimedOutcome,
};

/// The least width of a column, in characters.
const LEAST_COLUMN: usize = 18;
/// The width of the times, with the space after them.
pub(super) const TIME: usize = 10;

/// The most rows into which a command, or a line of output or of a finding, is wrapped.
const NOTE_ROWS: usize = 4;
/// The most lines that are shown of what a node writes to its log in one step. Only the last ones are shown.
const LOG_LINES: usize = 3;
/// The most lines that are shown of the past of an answer. Only the last ones are shown.
const PAST_LINES: usize = 36;
/// The most faults that are named there.
const PAST_FAULTS: usize = 6;
/// The most lines that are printed on a terminal, and how many of a longer diagram are.
const TERMINAL_LINES: usize = 500;
const EXCERPT_LINES: usize = 60;

/// The option of `master show` for heartbeats, as the end of the line that counts them.
const HEARTBEAT_HINT: &str = "; show them with --type heartbeat,heartbeat_ok";

/// The option of `master show` for disk calls, as the end of the line that counts them.
const DISK_CALL_HINT: &str = "; show each with --type io";

/// The [`rank`] of the lines of sends.
const SEND_RANK: u8 = 2;

/// The part of a diagram that is shown.
#[derive(Clone, Debug)]
pub struct View {
    /// The width of a line, in characters.
    pub width: usize,
    /// The nodes that are shown; all if this is empty.
    pub nodes: BTreeSet<NodeName>,
    /// The types of messages that are shown; all except heartbeats if this is empty. [`DISK_CALL_TYPE`]
    /// selects each disk call.
    pub types: Vec<String>,
    /// The time of the first events that are shown.
    pub from: Time,
    /// The time of the last events that are shown.
    pub to: Time,
    /// The past of an answer, if only that is shown.
    pub past: Option<Past>,
}

impl View {
    /// Returns the view of a whole run, for a page or a picture, which have no width.
    #[must_use]
    pub fn whole() -> Self {
        Self { width: 0, nodes: BTreeSet::new(), types: Vec::new(), from: Time(0), to: Time(u64::MAX), past: None }
    }

    /// Restricts the view to the past of the answer to the operation with this index.
    #[must_use]
    pub fn with_past_of(self, diagram: &Diagram, operation: usize) -> Self {
        let past = past(diagram, operation);
        // Other nodes had no influence on the answer, and need no columns.
        let nodes = past.steps.iter().map(|step| diagram.steps[*step].node);
        Self { nodes: nodes.chain([diagram.operations[operation].client]).collect(), past: Some(past), ..self }
    }

    /// Returns whether this node is shown.
    #[must_use]
    pub fn shows_node(&self, node: NodeName) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }

    /// Returns whether messages of this type are shown.
    #[must_use]
    pub fn shows_type(&self, kind: &str) -> bool {
        if self.types.is_empty() { !is_heartbeat(kind) } else { self.types.iter().any(|shown| shown == kind) }
    }

    fn shows_disk_calls(&self) -> bool {
        self.past.is_none() && self.shows_type(DISK_CALL_TYPE)
    }

    /// Returns whether disk calls are shown without folding.
    pub(super) fn shows_each_disk_call(&self) -> bool {
        !self.types.is_empty() && self.shows_type(DISK_CALL_TYPE)
    }
}

/// The meaning of a string, which decides its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Times, timers, control messages, and remarks about lines that are left out.
    Faint,
    /// Commands of the script, operations, and names of nodes.
    Command,
    /// A message, with the index of its type in [`message_types`].
    Message(usize),
    /// Changes in a node, and successful operations.
    Change,
    /// Losses, faults, deaths, warnings, and wrong answers.
    Loss,
    /// All other text.
    Plain,
}

/// A line of one node, or across all columns if `node` is `None`.
#[derive(Clone)]
pub(super) struct Line {
    pub moment: TimePoint,
    pub node: Option<NodeName>,
    pub text: String,
    pub tone: Tone,
}

/// How much of a long diagram is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiagramLength {
    /// All lines.
    Whole,
    /// All lines, without hints at options of `master show`, which users of the library do not have.
    WithoutHints,
    /// For a terminal without a pager: the lines up to the moment at which the run went wrong, or else the first ones.
    Screens,
}

/// Returns the diagram as text. `paint` colours a string.
#[must_use]
pub fn columns(diagram: &Diagram, view: &View, length: DiagramLength, paint: &dyn Fn(Tone, &str) -> String) -> String {
    let nodes: Vec<_> = diagram.nodes.iter().copied().filter(|node| view.shows_node(*node)).collect();
    let column = view.width.saturating_sub(TIME) / nodes.len().max(1);
    let is_list = column < LEAST_COLUMN;
    let mut out = String::new();
    if !is_list {
        let heads: String =
            nodes.iter().map(|node| padded(&fitted(&diagram.services.label_of(*node), column - 1), column)).collect();
        out.push_str(&format!("{}{}\n", padded("", TIME), paint(Tone::Command, heads.trim_end())));
    }
    let name_width = nodes.iter().map(|node| diagram.services.label_of(*node).len() + 1).max().unwrap_or_default();
    let mut last = None;
    let mut lines = lines(diagram, view);
    if view.past.is_some() {
        // A client that gets no answer tries again and again.
        lines = lines.chunk_by(|one, next| (one.node, &one.text) == (next.node, &next.text)).map(repeated).collect();
    }
    let far = lines.len().saturating_sub(PAST_LINES);
    if view.past.is_some() && far > 0 {
        // Faults have begun long before, and are still in force.
        let faults: Vec<_> = lines.drain(..far).filter(|line| line.node.is_none()).collect();
        lines.splice(0..0, faults);
        let text = format!("{} omitted before this point\n", counted(far as u64, "line"));
        out.push_str(&paint(Tone::Faint, &text));
    }
    let count = lines.len();
    if length == DiagramLength::Screens && count > TERMINAL_LINES {
        let wrong = diagram.findings.first().map(|finding| finding.wrong_moment(diagram));
        let end = lines.partition_point(|line| Some(line.moment) <= wrong).max(EXCERPT_LINES);
        lines = lines.drain(end - EXCERPT_LINES..end).collect();
    }
    let is_excerpt = lines.len() < count;
    for Line { moment, node, text, tone } in lines {
        // Several lines at one instant have the time only once.
        let time = if last.replace(moment.at) == Some(moment.at) { String::new() } else { moment.at.to_string() };
        out.push_str(&paint(Tone::Faint, &padded(&time, TIME)));
        let line = match node {
            None => {
                // Commands and findings are wrapped, because their ends matter as much as their beginnings.
                let rows = in_rows(&text, view.width.saturating_sub(TIME + 3), NOTE_ROWS);
                paint(tone, &format!("── {}", rows.join(&format!("\n{}", padded("", TIME + 3)))))
            }
            Some(node) if is_list => {
                let room = view.width.saturating_sub(TIME + name_width);
                format!("{}{}", padded(&diagram.services.label_of(node), name_width), paint(tone, &fitted(&text, room)))
            }
            Some(node) => {
                let place = nodes.iter().position(|shown| *shown == node).expect("others are left out");
                format!("{}{}", " ".repeat(place * column), paint(tone, &fitted(&text, column - 1)))
            }
        };
        out.push_str(line.trim_end());
        out.push('\n');
    }
    if is_excerpt {
        let text = format!("showing {EXCERPT_LINES} of {count} lines; use `| less` or --html FILE to see all\n");
        out.push_str(&paint(Tone::Faint, &text));
    }
    let hint = |text| if length == DiagramLength::WithoutHints { "" } else { text };
    let hidden = diagram.messages.iter().filter(|message| is_heartbeat(&message.kind)).count() as u64;
    if hidden > 0 && view.types.is_empty() && view.past.is_none() {
        let count = counted(hidden, "heartbeat");
        out.push_str(&paint(Tone::Faint, &format!("{count} omitted{}\n", hint(HEARTBEAT_HINT))));
    }
    if !diagram.disk_calls.is_empty() && view.types.is_empty() && view.past.is_none() {
        let count = counted(diagram.disk_calls.len() as u64, "disk call");
        out.push_str(&paint(Tone::Faint, &format!("{count} in the run{}\n", hint(DISK_CALL_HINT))));
    }
    if let Some(missing) = &diagram.missing {
        out.push_str(&paint(Tone::Loss, &format!("incomplete: {missing}\n")));
    }
    out
}

/// Returns one line for several equal ones.
fn repeated(lines: &[Line]) -> Line {
    let count = if lines.len() > 1 { format!("{}× ", lines.len()) } else { String::new() };
    Line { text: count + &lines[0].text, ..lines[0].clone() }
}

/// Returns all lines that are shown, in the order of their events.
pub(super) fn lines(diagram: &Diagram, view: &View) -> Vec<Line> {
    let mut lines = match &view.past {
        Some(past) => lines_of_past(diagram, past),
        None => [note_lines(diagram, view), operation_lines(diagram), step_lines(diagram, view)].concat(),
    };
    if view.past.is_none() {
        lines.extend(message_lines(diagram, view));
        lines.extend(disks::loss_lines(diagram, view));
    }
    let is_shown = |line: &Line| {
        let is_node = line.node.is_none_or(|node| view.shows_node(node));
        is_node && (view.from..=view.to).contains(&line.moment.at)
    };
    lines.retain(is_shown);
    // An event may have several lines, which `rank` orders.
    lines.sort_by_key(|line| (line.moment, rank(&line.text)));
    if view.shows_disk_calls() { disks::with_disk_calls(lines, diagram, view) } else { lines }
}

fn note_lines(diagram: &Diagram, view: &View) -> Vec<Line> {
    let mut command = "";
    let notes = diagram.notes.iter().filter(|note| {
        if note.kind == NoteKind::Command {
            command = &note.text;
        }
        // The command `partition s1 | s2 s3` names the sides already. The partition has a line of its own only after
        // other commands, which do not name them.
        view.types.is_empty() && !(note.kind == NoteKind::Partition && command.ends_with(&note.text))
    });
    let lines = notes.flat_map(|note| {
        let (mark, tone) = match note.kind {
            NoteKind::Command => ("", Tone::Command),
            NoteKind::Output => ("| ", Tone::Plain),
            NoteKind::Partition => ("", Tone::Loss),
            NoteKind::Warning | NoteKind::Finding => ("! ", Tone::Loss),
        };
        let texts = note.text.lines().map(move |text| format!("{mark}{}", visible(text)));
        texts.map(move |text| Line { moment: note.moment, node: None, text, tone })
    });
    lines.collect()
}

fn operation_lines(diagram: &Diagram) -> Vec<Line> {
    let mut lines = Vec::new();
    for operation in &diagram.operations {
        let (node, text) = (Some(operation.client), visible(&operation.text));
        lines.push(Line { moment: operation.begun, node, text: text.clone(), tone: Tone::Command });
        if let Some(moment) = operation.ended {
            let (mark, tone) = match (operation.judgement, operation.outcome) {
                (Judgement::Wrong, _) => (Judgement::Wrong.mark(), Tone::Loss),
                (_, TimedOutcome::Succeeded) => ("", Tone::Change),
                (_, TimedOutcome::Failed | TimedOutcome::Unknown) => ("", Tone::Plain),
            };
            lines.push(Line { moment, node, text: format!("{mark}{text}: {}", visible(&operation.answer)), tone });
        }
    }
    lines
}

fn step_lines(diagram: &Diagram, view: &View) -> Vec<Line> {
    let lines = diagram.steps.iter().flat_map(|step| {
        // Programs with a network of their own wake up much more often than they do something that is shown.
        let is_idle = diagram.has_packets && matches!(step.what, StepKind::Timer(_));
        let input = if view.types.is_empty() && !is_idle { step_in_words(step) } else { None };
        let log: Vec<_> = if view.types.is_empty() { step.log.lines().collect() } else { Vec::new() };
        // A line about one that is left out would take as much room as that.
        let left_out = if log.len() > LOG_LINES + 1 { log.len() - LOG_LINES } else { 0 };
        let (left_out, shown) = log.split_at(left_out);
        let left_out = (!left_out.is_empty()).then(|| format!("| {} omitted", counted(left_out.len() as u64, "line")));
        let log = left_out.into_iter().chain(shown.iter().map(|line| format!("| {}", visible(line))));
        let changes =
            changes_in_words(&step.changes, diagram.word_for_term()).into_iter().map(|text| (text, Tone::Change));
        let texts = input.into_iter().chain(changes).chain(log.map(|text| (text, Tone::Plain)));
        texts.map(|(text, tone)| Line { moment: step.moment, node: Some(step.node), text, tone }).collect::<Vec<_>>()
    });
    lines.collect()
}

/// Returns the lines of messages: one at the send, and one at the arrival or the loss. If a node sends the same message
/// to several nodes at once, the line of the send names all recipients.
fn message_lines(diagram: &Diagram, view: &View) -> Vec<Line> {
    let types = message_types(diagram);
    let tone = |message: &DrawnMessage| Tone::Message(types.binary_search(&&*message.kind).unwrap_or(0));
    let mut lines: Vec<Line> = Vec::new();
    let mut last: Option<(TimePoint, NodeName, String, usize)> = None;
    for message in diagram.messages.iter().filter(|message| view.shows_type(&message.kind) && message.fate.is_shown()) {
        let body = body_in_words(&message.kind, &message.body);
        let marks: String = message.marks.iter().map(|mark| format!(" ({mark})")).collect();
        let said = format!("{body}{marks}");
        // The network has made the copy, and not the sender.
        if !message.marks.contains(&"copy") {
            match &last {
                Some((moment, from, text, place)) if (*moment, *from, text) == (message.sent, message.from, &said) => {
                    let recipients = lines[*place].text.len() - said.len() - 1;
                    lines[*place].text.insert_str(recipients, &format!(" {}", diagram.services.name_of(message.to)));
                }
                Some(_) | None => {
                    last = Some((message.sent, message.from, said.clone(), lines.len()));
                    let text = format!("→ {} {said}", diagram.services.name_of(message.to));
                    lines.push(Line { moment: message.sent, node: Some(message.from), text, tone: tone(message) });
                }
            }
        }
        let Some(moment) = message.ended else { continue };
        match &message.fate {
            Fate::Arrived => {
                let text = format!("← {} {body}", diagram.services.name_of(message.from));
                lines.push(Line { moment, node: Some(message.to), text, tone: tone(message) });
            }
            Fate::Lost(reason) => {
                let text =
                    format!("✗ {} {}{}", diagram.services.name_of(message.to), message.kind, lost_because(reason));
                lines.push(Line { moment, node: Some(message.from), text, tone: Tone::Loss });
            }
            Fate::Open | Fate::Unsent | Fate::Silent => {}
        }
    }
    lines
}

/// Returns the lines for the past of an answer: the input and the changes of each step, and the lost messages.
fn lines_of_past(diagram: &Diagram, past: &Past) -> Vec<Line> {
    let types = message_types(diagram);
    let mut lines = Vec::new();
    for place in &past.steps {
        let step = &diagram.steps[*place];
        let mut add = |text, tone| lines.push(Line { moment: step.moment, node: Some(step.node), text, tone });
        match step.cause {
            Some(Cause::Message(place)) if diagram.messages[place].fate == Fate::Silent => {}
            Some(Cause::Message(place)) => {
                let message = &diagram.messages[place];
                let tone = Tone::Message(types.binary_search(&&*message.kind).unwrap_or(0));
                add(
                    format!(
                        "← {} {}",
                        diagram.services.name_of(message.from),
                        body_in_words(&message.kind, &message.body)
                    ),
                    tone,
                );
            }
            Some(Cause::Operation(place)) => add(visible(&diagram.operations[place].text), Tone::Command),
            None if diagram.has_packets && matches!(step.what, StepKind::Timer(_)) => {}
            Some(Cause::Step(_)) | None => {
                if let Some((text, tone)) = step_in_words(step) {
                    add(text, tone);
                }
            }
        }
        for text in changes_in_words(&step.changes, diagram.word_for_term()) {
            add(text, Tone::Change);
        }
    }
    let operation = &diagram.operations[past.operation];
    let is_in_force = |fault: &&DrawnFault| {
        Some(fault.begun) <= operation.ended && fault.ended.is_none_or(|ended| ended > operation.begun)
    };
    let faults = diagram.faults.iter().filter(is_in_force).take(PAST_FAULTS);
    lines.extend(faults.map(|fault| Line {
        moment: fault.begun,
        node: None,
        text: visible(&fault.text),
        tone: Tone::Loss,
    }));
    lines.extend(disks::losses_in_past(diagram, past));
    lines.extend(lost_in_past(diagram, past));
    lines
}

/// Returns the lines of the lost messages in the past of an answer. A line counts all equal ones before the answer. It
/// has the time of the last, and the next line has that of the first.
fn lost_in_past(diagram: &Diagram, past: &Past) -> Vec<Line> {
    let node_and_text = |message: &DrawnMessage| {
        let Fate::Lost(reason) = &message.fate else { return None };
        // A lost message is shown at its recipient, which missed it. If the recipient has no step in the past of the
        // answer, it has no column, so the message is shown at its sender.
        let is_on_way = past.steps.iter().any(|step| diagram.steps[*step].node == message.to);
        let (node, other) = if is_on_way { (message.to, message.from) } else { (message.from, message.to) };
        let other = diagram.services.name_of(other);
        Some((node, format!("✗ {other} {}{}", body_in_words(&message.kind, &message.body), lost_because(reason))))
    };
    let named = past.lost.iter().filter_map(|place| node_and_text(&diagram.messages[*place]));
    let mut losses: BTreeMap<_, Vec<TimePoint>> = named.map(|line| (line, Vec::new())).collect();
    for message in &diagram.messages[..past.lost.last().map_or(0, |last| last + 1)] {
        if let Some(moments) = node_and_text(message).and_then(|line| losses.get_mut(&line)) {
            moments.push(message.ended.unwrap_or(message.sent));
        }
    }
    let mut lines = Vec::new();
    for ((node, text), moments) in losses {
        let (first, moment, node) = (moments[0], moments[moments.len() - 1], Some(node));
        let count = if moments.len() > 1 { format!("{}× ", moments.len()) } else { String::new() };
        lines.push(Line { moment, node, text: count + &text, tone: Tone::Loss });
        if first.at < moment.at {
            lines.push(Line { moment, node, text: format!("first at {}", first.at), tone: Tone::Faint });
        }
    }
    lines
}

/// Returns the rank of a line among those of the same event: arrivals, then changes, then sends, then losses.
fn rank(text: &str) -> u8 {
    match text.chars().next() {
        Some('←') => 0,
        Some('→') => SEND_RANK,
        Some('✗') => 3,
        _ => 1,
    }
}

/// Returns the types of all messages, in alphabetical order.
#[must_use]
pub fn message_types(diagram: &Diagram) -> Vec<&str> {
    let types: BTreeSet<_> = diagram.messages.iter().map(|message| message.kind.as_str()).collect();
    types.into_iter().collect()
}

/// Returns the line of a step that has no other: messages and operations have lines of their own, and some control
/// messages are of no interest.
fn step_in_words(step: &Step) -> Option<(String, Tone)> {
    match &step.what {
        StepKind::Started { text, .. } => Some((format!("starts {text}"), Tone::Change)),
        StepKind::Died(how) => Some((how.clone(), Tone::Loss)),
        StepKind::Paused => Some(("paused".to_owned(), Tone::Loss)),
        StepKind::Resumed => Some(("resumed".to_owned(), Tone::Change)),
        StepKind::Fault(fault) => Some((fault.clone(), Tone::Loss)),
        StepKind::Timer(id) => Some((format!("timer {}", visible(id)), Tone::Faint)),
        StepKind::Control(kind) if !["invoke", "attach", "members"].contains(&&**kind) => {
            Some((kind.clone(), Tone::Faint))
        }
        StepKind::Control(_) | StepKind::Init | StepKind::Message => None,
    }
}
