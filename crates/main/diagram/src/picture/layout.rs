//! Chooses what a picture shows, and gives each event its row.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, Time};

use crate::columns::View;
use crate::disk_calls::losses_in_words;
use crate::words::changes_in_words;
use crate::{Cause, Diagram, DrawnFault, DrawnMessage, Fate, Judgement, NoteKind, Past, StepKind, TimePoint};

/// The height of a row of a node, which has space for two labels. This and the next length are in pixels.
pub const ROW: usize = 32;
/// The height of a line of text.
pub const TEXT_LINE: usize = 16;

/// A string, with its class in `picture.css`.
type Label = (String, &'static str);
/// An event and its node; no node for a line of the script, which goes across all columns.
type Place = (TimePoint, Option<NodeName>);

/// An event that is drawn.
pub struct Dot {
    /// The distance of its row from the first one, in pixels.
    pub top: usize,
    pub labels: Vec<Label>,
}

/// The part of a diagram that a picture shows.
pub struct Layout<'d> {
    pub nodes: Vec<NodeName>,
    pub messages: Vec<&'d DrawnMessage>,
    pub dots: BTreeMap<Place, Dot>,
    /// The height of all rows, in pixels.
    pub height: usize,
}

impl<'d> Layout<'d> {
    pub fn of(diagram: &'d Diagram, view: &View) -> Self {
        let is_time = |moment: TimePoint| (view.from..=view.to).contains(&moment.at);
        let is_within = |message: &&DrawnMessage| {
            is_time(message.sent) && message.ended.is_none_or(is_time) && message.fate.is_shown()
        };
        let is_chosen = |message: &&DrawnMessage| {
            view.shows_type(&message.kind) && view.shows_node(message.from) && view.shows_node(message.to)
        };
        let messages: Vec<_> = match &view.past {
            Some(past) => messages_of(diagram, past).map(|index| &diagram.messages[index]).filter(is_within).collect(),
            None => diagram.messages.iter().filter(is_within).filter(is_chosen).collect(),
        };
        // A lost message in the past of an answer may be between nodes that took no step in it.
        let ends: BTreeSet<_> = messages.iter().flat_map(|message| [message.from, message.to]).collect();
        let nodes = diagram.nodes.iter().copied().filter(|node| view.shows_node(*node) || ends.contains(node));
        let mut layout = Self { nodes: nodes.collect(), messages, dots: BTreeMap::new(), height: 0 };
        let mut labels = layout.ends_of_messages();
        layout.add_steps(diagram, view, &mut labels);
        layout.add_operations(diagram, view, &mut labels);
        labels.retain(|(moment, node), _| is_time(*moment) && node.is_none_or(|node| layout.nodes.contains(&node)));
        layout.add_script(diagram, view, &mut labels);
        layout.give_rows(labels);
        layout
    }

    /// Returns between which distances from the first row a fault is in force; `None` if no row is under it.
    pub fn rows_of(&self, fault: &DrawnFault) -> Option<(usize, usize)> {
        let top_from =
            |moment: TimePoint| self.dots.range((moment, None)..).next().map_or(self.height, |(_, dot)| dot.top);
        let (from, to) = (top_from(fault.begun), fault.ended.map_or(self.height, top_from));
        (from < to).then_some((from + TEXT_LINE / 2, to + TEXT_LINE / 2))
    }

    fn ends_of_messages(&self) -> BTreeMap<Place, Vec<Label>> {
        let ends = self.messages.iter().flat_map(|message| {
            let arrival = if message.fate == Fate::Arrived { message.ended } else { None };
            [Some((message.sent, Some(message.from))), arrival.map(|ended| (ended, Some(message.to)))]
        });
        ends.flatten().map(|place| (place, Vec::new())).collect()
    }

    fn add_steps(&self, diagram: &Diagram, view: &View, labels: &mut BTreeMap<Place, Vec<Label>>) {
        for (index, step) in diagram.steps.iter().enumerate() {
            if view.past.as_ref().is_some_and(|past| !past.steps.contains(&index)) {
                continue;
            }
            let is_recovery = matches!(step.what, StepKind::Resumed | StepKind::Started { .. });
            let class = if is_recovery { "state" } else { "warning" };
            let event = step.what.fault_label().map(|text| (text.to_owned(), class));
            let changes = match step.what {
                StepKind::Init => Vec::new(),
                _ => changes_in_words(&step.changes, diagram.word_for_term()),
            };
            let losses = diagram.disk_losses.get(&index).into_iter().flat_map(|losses| losses_in_words(losses));
            let losses = losses.map(|text| (text, "warning"));
            for label in event.into_iter().chain(losses).chain(changes.into_iter().map(|text| (text, "state"))) {
                labels.entry((step.moment, Some(step.node))).or_default().push(label);
            }
        }
    }

    fn add_operations(&self, diagram: &Diagram, view: &View, labels: &mut BTreeMap<Place, Vec<Label>>) {
        let ends: BTreeSet<_> = labels.keys().filter_map(|(moment, node)| Some(((*node)?, *moment))).collect();
        for (index, operation) in diagram.operations.iter().enumerate() {
            if !view.types.is_empty() || view.past.as_ref().is_some_and(|past| past.operation != index) {
                continue;
            }
            // The trace has separate events for an operation and for its messages. At one instant they share a dot: the
            // begin that of the client's first message, and the end that of the last message to the client.
            let client = operation.client;
            let beside = |moment: TimePoint, near: Option<&(NodeName, TimePoint)>| {
                near.filter(|(node, near)| *node == client && near.at == moment.at).map_or(moment, |(_, near)| *near)
            };
            let begun = beside(operation.begun, ends.range((client, operation.begun)..).next());
            labels.entry((begun, Some(client))).or_default().push((operation.text.clone(), "strong"));
            let Some(ended) = operation.ended else { continue };
            let ended = beside(ended, ends.range(..=(client, ended)).next_back()).max(begun);
            let class = match operation.judgement {
                Judgement::Unjudged => "state",
                Judgement::Right => "strong right",
                Judgement::Wrong => "strong wrong",
            };
            let answer = format!("{}{}", operation.judgement.mark(), operation.brief_answer);
            labels.entry((ended, Some(client))).or_default().push((answer, class));
        }
    }

    /// Adds the commands and findings between the first and the last event that is drawn, and the faults that are in
    /// force at the first. Where all is drawn, so are the commands around it.
    fn add_script(&self, diagram: &Diagram, view: &View, labels: &mut BTreeMap<Place, Vec<Label>>) {
        let (mut first, mut last) = (TimePoint { event: 0, at: view.from }, TimePoint { event: u64::MAX, at: view.to });
        if view.past.is_some() || view.from > Time(0) {
            first = labels.keys().next().map_or(first, |(moment, _)| *moment);
        }
        if view.past.is_some() {
            last = labels.keys().next_back().map_or(last, |(moment, _)| *moment);
        }
        let is_shown = |moment: TimePoint| {
            (first.at..=last.at).contains(&moment.at) && (first.event..=last.event).contains(&moment.event)
        };
        for fault in &diagram.faults {
            let is_in_force = fault.begun < first && fault.ended.is_none_or(|ended| ended > first);
            if is_in_force && first.event > 0 && self.nodes.iter().any(|node| fault.touches(*node)) {
                labels.entry((first, None)).or_default().push((format!("active fault: {}", fault.text), "warning"));
            }
        }
        for note in diagram.notes.iter().filter(|note| note.kind == NoteKind::Command && is_shown(note.moment)) {
            // An operation stands at its client.
            if !matches!(note.text.split(' ').next(), Some("put" | "get" | "cas")) {
                labels.entry((note.moment, None)).or_default().push((note.text.clone(), "command"));
            }
        }
        for finding in diagram.findings.iter().filter(|finding| is_shown(finding.moment)) {
            labels
                .entry((finding.moment, None))
                .or_default()
                .push((format!("✗ {}", finding.headline(diagram)), "strong wrong"));
        }
    }

    /// Gives each event a row: below all events of earlier times, below earlier events of its node and lines of the
    /// script, and below the sends of the messages that arrive in it.
    fn give_rows(&mut self, labels: BTreeMap<Place, Vec<Label>>) {
        let mut causes: BTreeMap<Place, Vec<Place>> = BTreeMap::new();
        for message in &self.messages {
            if let Some(ended) = message.ended {
                causes.entry((ended, Some(message.to))).or_default().push((message.sent, Some(message.from)));
            }
        }
        // The text of a lost message stands below its arrow.
        let undelivered = self.messages.iter().filter(|message| message.fate != Fate::Arrived);
        let undelivered: BTreeSet<_> = undelivered.map(|message| (message.sent, Some(message.from))).collect();
        let mut free: BTreeMap<Option<NodeName>, usize> = BTreeMap::new();
        // `first` is the first row for events at the time `now`.
        let (mut first, mut now) = (0, Time(0));
        for (place @ (moment, node), labels) in labels {
            if moment.at > now || node.is_none() {
                (first, now) = (self.height, moment.at);
            }
            let sends = causes.get(&place).into_iter().flatten().filter_map(|cause| self.dots.get(cause));
            let top = sends.map(|dot| dot.top + ROW).chain(free.get(&node).copied()).fold(first, usize::max);
            let least = if undelivered.contains(&place) { ROW + TEXT_LINE } else { node.map_or(0, |_| ROW) };
            let bottom = top + (labels.len() * TEXT_LINE).max(least);
            free.insert(node, bottom);
            self.height = self.height.max(bottom);
            if node.is_none() {
                first = bottom;
            }
            self.dots.insert(place, Dot { top, labels });
        }
    }
}

/// Returns the indices of the messages in the past of an answer, in ascending order.
fn messages_of(diagram: &Diagram, past: &Past) -> impl Iterator<Item = usize> {
    let arrived = past.steps.iter().filter_map(|step| match diagram.steps[*step].cause {
        Some(Cause::Message(message)) => Some(message),
        Some(Cause::Step(_) | Cause::Operation(_)) | None => None,
    });
    // A client that the master is itself takes no step when its answer arrives.
    let operation = &diagram.operations[past.operation];
    let is_answer = |message: &DrawnMessage| message.to == operation.client && message.ended == operation.ended;
    let answer = if operation.ended.is_some() { diagram.messages.iter().position(is_answer) } else { None };
    arrived.chain(answer).chain(past.lost.iter().copied()).collect::<BTreeSet<_>>().into_iter()
}
