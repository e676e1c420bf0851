//! Merges the logs of all nodes with faults, operations and the script, for `master show --logs` and the HTML report.
//!
//! Lines are in the order of their events, so those of one instant are in causal order. No line is clipped.
//!
//! Deliberately missing: messages and disk calls, and any parsing of the programs' own timestamps or levels.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use splitbrain_core::base::escape_sequences::without_escape_sequences;
use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::program_disk::DiskLoss;

use crate::columns::{TIME, Tone, View};
use crate::reading::NO_ANSWER;
use crate::words::{padded, visible};
use crate::{Diagram, DrawnOperation, Judgement, NoteKind, StepKind, TimePoint, TimedOutcome};

const FAULT_BEGINS: &str = "fault begins: ";

/// A line of the merged log.
pub(super) struct LogLine {
    pub moment: TimePoint,
    /// `None` for a line of the script, and for a fault of links.
    pub node: Option<NodeName>,
    pub source: LogSource,
    /// The text, in which control characters are not escaped yet.
    pub text: String,
}

/// Where a line comes from, with the index of that step, operation, fault or note in the diagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum LogSource {
    Log(usize),
    Invocation(usize),
    Completion(usize),
    NodeFault(usize),
    LinkFault(usize),
    Script(usize),
}

/// A line of the merged log as it is printed.
#[derive(Debug)]
pub struct LogRow {
    /// The position of its event in the run.
    pub moment: TimePoint,
    /// Whether it is from the log of a node.
    pub is_from_node: bool,
    /// The whole line, with its line break.
    pub text: String,
}

/// Returns the merged log as text. `paint` colours a string.
#[must_use]
pub fn log_as_text(diagram: &Diagram, view: &View, paint: &dyn Fn(Tone, &str) -> String) -> String {
    let mut out: String = log_rows(diagram, view, paint).into_iter().map(|row| row.text).collect();
    if let Some(missing) = &diagram.missing {
        out += &paint(Tone::Loss, &format!("incomplete: {missing}\n"));
    }
    out
}

/// Returns the lines of the merged log that a view shows.
#[must_use]
pub fn log_rows(diagram: &Diagram, view: &View, paint: &dyn Fn(Tone, &str) -> String) -> Vec<LogRow> {
    let (mut rows, margin) = (Vec::new(), LogMargin::of(diagram));
    for line in merged_log(diagram).iter().filter(|line| line.is_in(diagram, view)) {
        let is_from_node = matches!(line.source, LogSource::Log(_));
        let (start, mark) = (margin.text(line.moment.at, line.node, paint), if is_from_node { "| " } else { "" });
        let text = format!("{start}{mark}{}\n", paint(line.tone(diagram), &visible(&line.text)));
        rows.push(LogRow { moment: line.moment, is_from_node, text });
    }
    rows
}

/// The columns with the time and the node, with which each line begins.
#[derive(Debug)]
pub struct LogMargin<'a> {
    diagram: &'a Diagram,
    name_width: usize,
}

impl<'a> LogMargin<'a> {
    /// Returns a margin that fits all nodes.
    #[must_use]
    pub fn of(diagram: &'a Diagram) -> Self {
        let name_width = diagram.nodes.iter().map(|node| diagram.services.label_of(*node).len()).fold(2, usize::max);
        Self { diagram, name_width }
    }

    /// Returns the beginning of a line.
    #[must_use]
    pub fn text(&self, at: Time, node: Option<NodeName>, paint: &dyn Fn(Tone, &str) -> String) -> String {
        let name = padded(&node.map_or("──".to_owned(), |node| self.diagram.services.label_of(node)), self.name_width);
        format!("{}{} ", paint(Tone::Faint, &padded(&format!("{at} "), TIME)), paint(Tone::Command, &name))
    }
}

/// Returns all lines of the merged log.
pub(super) fn merged_log(diagram: &Diagram) -> Vec<LogLine> {
    // The sort is stable, and a fault of links has the moment of the first event that it affects. So faults come first.
    let mut lines = link_fault_lines(diagram);
    lines.extend(node_fault_lines(diagram));
    lines.extend(script_lines(diagram));
    lines.extend(operation_lines(diagram));
    lines.extend(log_lines(diagram));
    lines.sort_by_key(|line| (line.moment.at, line.moment.event));
    without_fault_commands(lines, diagram)
}

/// The commands whose whole effect the lines of faults show: those that end faults of links, and those about nodes.
const HEALING_COMMANDS: [&str; 2] = ["heal", "network"];
const NODE_COMMANDS: [&str; 7] = ["kill", "crash", "restart", "pause", "resume", "disk", "clock"];

/// Removes each command that the line of its fault repeats. If the command says more, that line quotes it.
fn without_fault_commands(mut lines: Vec<LogLine>, diagram: &Diagram) -> Vec<LogLine> {
    let mut repeated = BTreeSet::new();
    for index in 0..lines.len() {
        let (until, later) = lines.split_at_mut(index + 1);
        let LogLine { moment, source: LogSource::Script(note), text: command, .. } = &until[index] else { continue };
        if diagram.notes[*note].kind != NoteKind::Command {
            continue;
        }
        let words: Vec<_> = command.split(' ').collect();
        let names = |node: NodeName| [node.to_string(), diagram.services.name_of(node)];
        let is_fault = |line: &&mut LogLine| matches!(line.source, LogSource::LinkFault(_) | LogSource::NodeFault(_));
        let is_effect = |line: &&mut LogLine| match (line.node, line.text.strip_prefix(FAULT_BEGINS)) {
            (Some(node), _) => {
                NODE_COMMANDS.contains(&words[0]) && names(node).iter().any(|name| words.contains(&name.as_str()))
            }
            (None, Some(fault)) => fault == command,
            (None, None) => HEALING_COMMANDS.contains(&words[0]),
        };
        let mut faults = later.iter_mut().take_while(|line| line.moment.at == moment.at && is_fault(line));
        let Some(fault) = faults.find(is_effect) else { continue };
        let said = format!("{} {}", fault.node.map(|node| names(node).join(" ")).unwrap_or_default(), fault.text);
        if !words[1..].iter().all(|word| said.split(' ').any(|other| other == *word)) {
            fault.text = format!("{} (`{command}`)", fault.text);
        }
        repeated.insert(index);
    }
    lines.into_iter().enumerate().filter(|(index, _)| !repeated.contains(index)).map(|(_, line)| line).collect()
}

impl LogLine {
    fn is_in(&self, diagram: &Diagram, view: &View) -> bool {
        let server = match self.source {
            LogSource::Invocation(index) | LogSource::Completion(index) => diagram.operations[index].server,
            LogSource::Log(_) | LogSource::NodeFault(_) | LogSource::LinkFault(_) | LogSource::Script(_) => None,
        };
        let is_of_node = self.node.is_none() || self.node.into_iter().chain(server).any(|node| view.shows_node(node));
        is_of_node && (view.from..=view.to).contains(&self.moment.at)
    }

    fn tone(&self, diagram: &Diagram) -> Tone {
        match self.source {
            LogSource::Log(_) => Tone::Plain,
            LogSource::Completion(index) if diagram.operations[index].judgement == Judgement::Wrong => Tone::Loss,
            LogSource::Invocation(_) | LogSource::Completion(_) => Tone::Message(0),
            LogSource::Script(index) if diagram.notes[index].kind == NoteKind::Command => Tone::Command,
            LogSource::NodeFault(_) | LogSource::LinkFault(_) | LogSource::Script(_) => Tone::Loss,
        }
    }
}

/// Returns the lines that nodes have logged. A line that is written in several steps of one instant is joined.
fn log_lines(diagram: &Diagram) -> Vec<LogLine> {
    let mut lines: Vec<LogLine> = Vec::new();
    // The index of each node's last line, if that has no line break yet.
    let mut unfinished: BTreeMap<NodeName, usize> = BTreeMap::new();
    for (index, step) in diagram.steps.iter().enumerate() {
        for piece in step.log.split_inclusive('\n') {
            let begun = unfinished.remove(&step.node).filter(|begun| lines[*begun].moment.at == step.moment.at);
            let place = begun.unwrap_or_else(|| {
                let (node, source) = (Some(step.node), LogSource::Log(index));
                lines.push(LogLine { moment: step.moment, node, source, text: String::new() });
                lines.len() - 1
            });
            lines[place].text.push_str(piece);
            if !piece.ends_with('\n') {
                unfinished.insert(step.node, place);
            }
        }
    }
    for line in lines.iter_mut() {
        line.text = without_escape_sequences(&line.text).trim_end().replace('\t', "    ");
    }
    lines.retain(|line| !line.text.is_empty());
    lines
}

/// Returns a line for each invocation and each completion, with the types of events in Jepsen's histories.
fn operation_lines(diagram: &Diagram) -> Vec<LogLine> {
    let mut lines = Vec::new();
    for (index, operation) in diagram.operations.iter().enumerate() {
        let DrawnOperation { client, server, text, brief_answer, judgement, .. } = operation;
        let request =
            server.map_or_else(|| text.clone(), |server| format!("@{} {text}", diagram.services.name_of(server)));
        let mut add = |moment, source, text| lines.push(LogLine { moment, node: Some(*client), source, text });
        add(operation.begun, LogSource::Invocation(index), format!("invoke {request}"));
        let outcome = match operation.outcome {
            TimedOutcome::Succeeded => "ok",
            TimedOutcome::Failed => "fail",
            TimedOutcome::Unknown => "info",
        };
        let timeout = timeout_of(operation, diagram);
        if let Some(at) = timeout {
            add(at, LogSource::Completion(index), format!("info {request} → timeout"));
        }
        // Without a reply, an operation ends only at its client's next request.
        if (timeout.is_none() || brief_answer != NO_ANSWER)
            && let Some(ended) = operation.ended
        {
            let outcome = if timeout.is_some() { "late reply to" } else { outcome };
            let text = format!("{}{outcome} {request} → {brief_answer}", judgement.mark());
            add(ended, LogSource::Completion(index), text);
        }
    }
    lines
}

/// Returns when the client of a workload has given up, if it has. The trace has no event for that, so this is the last
/// step until then.
fn timeout_of(operation: &DrawnOperation, diagram: &Diagram) -> Option<TimePoint> {
    let is_answered = |deadline| operation.answer != NO_ANSWER && operation.ended.is_some_and(|it| it.at <= deadline);
    let at = operation.deadline.filter(|deadline| *deadline <= diagram.end && !is_answered(*deadline))?;
    if operation.ended.is_some_and(|ended| ended.at < at) {
        return None;
    }
    let before = diagram.steps[..diagram.steps.partition_point(|step| step.moment.at < at)].last();
    Some(TimePoint { event: before.map_or(0, |step| step.moment.event).max(operation.begun.event), at })
}

/// Returns a line where each fault of links begins and ends. A fault that only changes its links has none there.
fn link_fault_lines(diagram: &Diagram) -> Vec<LogLine> {
    let faults = || diagram.faults.iter().enumerate().filter(|(_, fault)| fault.node.is_none());
    let begins: BTreeSet<_> = faults().map(|(_, fault)| (fault.begun, &fault.text)).collect();
    let ends: BTreeSet<_> = faults().filter_map(|(_, fault)| Some((fault.ended?, &fault.text))).collect();
    let line = |moment, index, text| LogLine { moment, node: None, source: LogSource::LinkFault(index), text };
    let ended = faults().filter_map(|(index, fault)| {
        let moment = fault.ended.filter(|ended| !begins.contains(&(*ended, &fault.text)))?;
        Some(line(moment, index, format!("fault ends: {}", fault.text)))
    });
    let begun = faults().filter(|(_, fault)| !ends.contains(&(fault.begun, &fault.text)));
    ended.chain(begun.map(|(index, fault)| line(fault.begun, index, format!("{FAULT_BEGINS}{}", fault.text)))).collect()
}

fn node_fault_lines(diagram: &Diagram) -> impl Iterator<Item = LogLine> {
    diagram.steps.iter().enumerate().filter_map(|(index, step)| {
        let text = match (&step.what, diagram.disk_losses.get(&index)) {
            (StepKind::Died(how), Some(losses)) => format!("{how} and lost {}", DiskLoss::summary(losses)),
            (what, _) => what.fault_label()?.to_owned(),
        };
        Some(LogLine { moment: step.moment, node: Some(step.node), source: LogSource::NodeFault(index), text })
    })
}

/// Returns the commands, warnings and failures. The script's output would repeat results and logs.
fn script_lines(diagram: &Diagram) -> Vec<LogLine> {
    let mut lines = Vec::new();
    for (index, note) in diagram.notes.iter().enumerate() {
        let label = match note.kind {
            NoteKind::Command => "",
            NoteKind::Warning => "warning: ",
            NoteKind::Finding => "✗ ",
            NoteKind::Output | NoteKind::Partition => continue,
        };
        let source = LogSource::Script(index);
        let line = |text| LogLine { moment: note.moment, node: None, source, text };
        lines.extend(without_repetitions(&format!("{label}{}", note.text), &diagram.nodes).into_iter().map(line));
    }
    lines
}

/// Returns the lines of a string. Consecutive lines that differ at most in the first node that they name become one.
fn without_repetitions(text: &str, nodes: &[NodeName]) -> Vec<String> {
    let parts = |line: &str| {
        let words: Vec<_> = line.split(' ').collect();
        match words
            .iter()
            .position(|word| word.parse().is_ok_and(|node| nodes.contains(&node)) && word.contains(char::is_alphabetic))
        {
            Some(place) => {
                let start = words[..place].iter().map(|word| word.len() + 1).sum();
                [&line[..start], words[place], &line[start + words[place].len()..]].map(str::to_owned)
            }
            None => [line, "", ""].map(str::to_owned),
        }
    };
    let lines: Vec<_> = text.lines().map(parts).collect();
    let merged = |equal: &[[String; 3]]| {
        let mut seen = BTreeSet::new();
        let names: Vec<_> = equal.iter().map(|[_, name, _]| name.as_str()).filter(|name| seen.insert(*name)).collect();
        let count = if equal.len() > names.len() { format!(" ({} times)", equal.len()) } else { String::new() };
        format!("{}{}{}{count}", equal[0][0], names.join(", "), equal[0][2])
    };
    lines.chunk_by(|one, other| (&one[0], &one[2]) == (&other[0], &other[2])).map(merged).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::read_diagram;

    #[test]
    fn lines_that_differ_only_in_their_node_become_one() {
        let nodes = ["n0", "n1"].map(|name| name.parse().unwrap());
        for (text, expected) in [
            ("bad:\n  from n0 came 2\n  from n1 came 2", &["bad:", "  from n0, n1 came 2"][..]),
            ("from n0 came 2\nfrom n1 came 2\nfrom n0 came 2", &["from n0, n1 came 2 (3 times)"]),
            ("from n0 came 2\nfrom n1 came 3", &["from n0 came 2", "from n1 came 3"]),
            ("key 0 is bad\nkey 1 is bad\nkey 1 is bad", &["key 0 is bad", "key 1 is bad (2 times)"]),
        ] {
            assert_eq!(without_repetitions(text, &nodes), expected);
        }
    }

    #[test]
    fn a_timeout_has_a_line_at_its_deadline_and_a_later_reply_is_not_ok() {
        let message = |at: u64, id: u64, is_request: bool| {
            if is_request {
                json!({"at": at, "kind": "sent", "from": "c1", "to": "s1", "type": "write", "message": at,
                "body": {"type": "write", "msg_id": id}, "workload": {"timeout": 10}})
            } else {
                json!({"at": at, "kind": "received", "from": "s1", "to": "c1", "type": "write_ok", "message": at,
                "body": {"type": "write_ok", "in_reply_to": id}})
            }
        };
        let events = [(0, 1, true), (15, 2, true), (30, 2, false), (40, 3, true), (50, 3, false), (55, 4, true)];
        let mut trace = format!("{}\n", json!({"format": "splitbrain trace", "version": 1}));
        for (event, (at, id, is_request)) in events.into_iter().enumerate() {
            let mut line = message(at, id, is_request);
            line["event"] = event.into();
            trace += &format!("{line}\n");
        }
        let lines = merged_log(&read_diagram(trace.as_bytes()).unwrap());
        assert_eq!(
            lines.iter().map(|line| (line.moment.at.0, line.text.as_str())).collect::<Vec<_>>(),
            [
                (0, "invoke @s1 write"),
                (10, "info @s1 write → timeout"),
                (15, "invoke @s1 write"),
                (25, "info @s1 write → timeout"),
                (30, "late reply to @s1 write → ok"),
                (40, "invoke @s1 write"),
                (50, "ok @s1 write → ok"),
                (55, "invoke @s1 write"),
            ]
        );
    }

    #[test]
    fn simultaneous_fragments_are_joined_and_colours_are_stripped() {
        let steps = [
            (0, "s1", "\x1b[1;31mone"),
            (0, "s2", "other\r\n\n"),
            (0, "s1", " line\x1b[0m\n\tat \x1b[2J\x07\nwait"),
            (5, "s1", "ing\n"),
        ];
        let mut trace = format!("{}\n", json!({"format": "splitbrain trace", "version": 1}));
        for (event, (at, node, log)) in steps.iter().enumerate() {
            trace += &format!("{}\n", json!({"event": event, "at": at, "kind": "step", "node": node, "log": log}));
        }
        let diagram = read_diagram(trace.as_bytes()).unwrap();
        assert_eq!(
            log_as_text(&diagram, &View::whole(), &|_, text| text.to_owned()),
            "0.000000  s1 | one line\n0.000000  s2 | other\n0.000000  s1 |     at \\u{7}\n0.000000  s1 | wait\n\
             0.000005  s1 | ing\nincomplete: the record stops before the end of the run\n"
        );
    }
}
