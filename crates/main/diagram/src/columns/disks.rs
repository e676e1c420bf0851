//! The lines of disk calls, and of what crashes have lost.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::program_disk::{CallFault, DiskLoss};

use super::{Line, PAST_FAULTS, SEND_RANK, Tone, View, rank};
use crate::disk_calls::{all_losses_in_words, folded, losses_in_words};
use crate::words::visible;
use crate::{Diagram, DrawnDiskCall, Past, TimePoint};

/// Returns the lines that follow `crashed`.
pub fn loss_lines(diagram: &Diagram, view: &View) -> Vec<Line> {
    if !view.shows_disk_calls() {
        return Vec::new();
    }
    let in_words = if view.shows_each_disk_call() { all_losses_in_words } else { losses_in_words };
    let lines = diagram.disk_losses.iter().flat_map(|(crash, losses)| {
        let (step, tone) = (&diagram.steps[*crash], if losses.is_empty() { Tone::Faint } else { Tone::Loss });
        in_words(losses).into_iter().map(move |text| Line { moment: step.moment, node: Some(step.node), text, tone })
    });
    lines.collect()
}

/// Returns a line for each of the last crashes that have lost something at a node in the past of an answer.
pub fn losses_in_past(diagram: &Diagram, past: &Past) -> Vec<Line> {
    let ended = diagram.operations[past.operation].ended;
    let lines = diagram.disk_losses.iter().rev().filter_map(|(crash, losses)| {
        let (moment, node) = (diagram.steps[*crash].moment, diagram.steps[*crash].node);
        let is_on_way = past.steps.iter().any(|step| diagram.steps[*step].node == node);
        (is_on_way && Some(moment) <= ended && !losses.is_empty()).then(|| {
            let node = diagram.services.name_of(node);
            let text = visible(&format!("{node} crashed and lost {}", DiskLoss::summary(losses)));
            Line { moment, node: None, text, tone: Tone::Loss }
        })
    });
    lines.take(PAST_FAULTS).collect()
}

/// Merges the disk calls into sorted lines.
pub fn with_disk_calls(others: Vec<Line>, diagram: &Diagram, view: &View) -> Vec<Line> {
    let is_shown =
        |call: &&DrawnDiskCall| view.shows_node(call.node) && (view.from..=view.to).contains(&call.moment.at);
    let (mut others, mut merged) = (others.into_iter().peekable(), FoldedLines::default());
    for call in diagram.disk_calls.iter().filter(is_shown) {
        // The calls of a step have taken effect when its messages leave. Only a power failure is known to come last.
        let moment = if call.call.fault == Some(CallFault::Crash) { call.moment } else { call.step };
        while let Some(line) = others.next_if(|line| (line.moment, rank(&line.text)) < (moment, SEND_RANK)) {
            merged.add(line);
        }
        if call.is_ordinary() && !view.shows_each_disk_call() {
            merged.fold(moment, call);
        } else {
            let tone = if call.is_ordinary() { Tone::Faint } else { Tone::Loss };
            merged.add(Line { moment, node: Some(call.node), text: call.in_words(), tone });
        }
    }
    merged.end_all_runs();
    merged.lines.extend(others);
    merged.lines
}

/// Lines, in which the ordinary calls of a node share one until the node or the script has another.
#[derive(Default)]
struct FoldedLines<'d> {
    lines: Vec<Line>,
    /// The open run of each node: the index of its line, which has no text yet, and its calls.
    runs: BTreeMap<NodeName, (usize, Vec<&'d DrawnDiskCall>)>,
}

impl<'d> FoldedLines<'d> {
    fn add(&mut self, line: Line) {
        match line.node {
            Some(node) => self.end_run(node),
            None => self.end_all_runs(),
        }
        self.lines.push(line);
    }

    fn fold(&mut self, moment: TimePoint, call: &'d DrawnDiskCall) {
        // The numbers have a gap where a record omits events.
        let last = self.runs.get(&call.node).and_then(|(_, calls)| calls.last()?.call.number);
        if last.and_then(|last| last.checked_add(1)) != call.call.number {
            self.end_run(call.node);
        }
        let (_, calls) = self.runs.entry(call.node).or_insert_with(|| {
            self.lines.push(Line { moment, node: Some(call.node), text: String::new(), tone: Tone::Faint });
            (self.lines.len() - 1, Vec::new())
        });
        calls.push(call);
    }

    fn end_run(&mut self, node: NodeName) {
        if let Some((index, calls)) = self.runs.remove(&node) {
            self.lines[index].text = folded(&calls);
        }
    }

    fn end_all_runs(&mut self) {
        while let Some(&node) = self.runs.keys().next() {
            self.end_run(node);
        }
    }
}
