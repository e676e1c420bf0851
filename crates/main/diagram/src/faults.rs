//! Finds for how long each fault of a run is in force.
//!
//! The trace has each change of the faults of links. Those of nodes follow from their events, by the rules in
//! `docs/writing/faults.md`.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, Offset};
use splitbrain_core::trace::{FaultChange, LinkGroups};

use crate::{Diagram, NoteKind, Step, StepKind, TimePoint};

/// A fault, for as long as it is in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrawnFault {
    /// The first event under the fault.
    pub begun: TimePoint,
    /// The first event after the fault; `None` if the fault lasts to the end of the run.
    pub ended: Option<TimePoint>,
    /// The kind: that of a [`FaultChange`], or `dead`, `pause`, `disk` or `clock`.
    pub kind: String,
    /// The command that ordered the fault, or what is wrong with the node.
    pub text: String,
    /// The links that have the fault. Empty for the fault of a node.
    pub links: LinkGroups,
    /// The node that has the fault.
    pub node: Option<NodeName>,
}

impl DrawnFault {
    /// Returns whether the fault is one of this node, or of a link of it.
    #[must_use]
    pub fn touches(&self, node: NodeName) -> bool {
        self.node == Some(node) || self.links.touches(node)
    }
}

/// The faults of links, as far as the trace was read.
#[derive(Default)]
pub(super) struct LinkFaultReader {
    faults: Vec<DrawnFault>,
    /// The faults in force, by command and kind.
    in_force: BTreeMap<(u64, String), FaultInForce>,
}

struct FaultInForce {
    links: BTreeSet<(NodeName, NodeName)>,
    /// The indices in [`LinkFaultReader::faults`]: one for each set of links that the fault has had.
    parts: Vec<usize>,
}

/// The most sets of links with which one fault is drawn; the last of them stays until the fault is over. A fault for the
/// next message of every link would have as many as there are links.
const MAX_PARTS: usize = 32;

impl LinkFaultReader {
    /// Takes a change that has come before an event.
    pub fn read(&mut self, moment: TimePoint, change: &FaultChange) {
        let name = (change.command, change.fault.clone());
        let new = || FaultInForce { links: BTreeSet::new(), parts: Vec::new() };
        let FaultInForce { links, parts } = self.in_force.entry(name.clone()).or_insert_with(new);
        if change.lifted {
            for link in change.links.links() {
                links.remove(&link);
            }
        } else {
            links.extend(change.links.links());
        }
        if parts.len() >= MAX_PARTS && !links.is_empty() {
            return;
        }
        let mut text = change.text.clone();
        if let Some(last) = parts.last().map(|index| &mut self.faults[*index]) {
            last.ended = Some(moment);
            text.clone_from(&last.text);
        }
        if links.is_empty() {
            self.in_force.remove(&name);
            return;
        }
        parts.push(self.faults.len());
        let links = links.iter().copied().collect();
        self.faults.push(DrawnFault { begun: moment, ended: None, kind: name.1, text, links, node: None });
    }

    /// Returns all faults of links and nodes, in the order in which they began.
    pub fn with_faults_of_nodes(self, diagram: &Diagram) -> Vec<DrawnFault> {
        let mut faults = if self.faults.is_empty() { partitions_in_notes(diagram) } else { self.faults };
        // `deliver` exempts messages from faults, and is none itself.
        faults.retain(|fault| fault.kind != "deliver");
        let mut of_nodes = NodeFaults::default();
        for step in &diagram.steps {
            diagram.services.describe(|| of_nodes.read(step));
        }
        faults.extend(of_nodes.faults);
        faults.sort_by_key(|fault| fault.begun);
        faults
    }
}

/// Returns the partitions of a trace of an older release, which lists no faults of links.
fn partitions_in_notes(diagram: &Diagram) -> Vec<DrawnFault> {
    let mut faults: Vec<DrawnFault> = Vec::new();
    for note in &diagram.notes {
        let is_healed = note.kind == NoteKind::Command && ["heal", "network reset"].contains(&&*note.text);
        if (is_healed || note.kind == NoteKind::Partition)
            && let Some(last) = faults.last_mut()
        {
            last.ended.get_or_insert(note.moment);
        }
        if note.kind == NoteKind::Partition {
            let names = |side: &str| side.split([' ', ',']).filter_map(|name| name.parse().ok()).collect();
            let sides: Vec<Vec<NodeName>> = note.text.split('|').map(names).collect();
            let named = || (0..).zip(&sides).flat_map(|(side, names)| names.iter().map(move |name| (side, *name)));
            let links = named()
                .flat_map(|(side, from)| named().filter(move |other| other.0 != side).map(move |(_, to)| (from, to)));
            let links = links.collect();
            let (kind, text) = ("cut".to_owned(), format!("partition {}", note.text));
            faults.push(DrawnFault { begun: note.moment, ended: None, kind, text, links, node: None });
        }
    }
    faults
}

/// The faults of nodes, as far as their steps were read.
#[derive(Default)]
struct NodeFaults {
    faults: Vec<DrawnFault>,
    /// The index in `faults` of each fault in force, by its node and its first words, such as `disk slow`.
    in_force: BTreeMap<(NodeName, String), usize>,
    /// The sum of the jumps of each clock, in microseconds.
    jumps: BTreeMap<NodeName, i128>,
}

impl NodeFaults {
    fn read(&mut self, step: &Step) {
        match &step.what {
            StepKind::Died(how) => {
                self.end(step, "pause");
                if how == "crashed" {
                    self.end(step, "disk torn");
                }
                self.begin(step, "dead", &format!("is dead ({how})"));
            }
            StepKind::Started { .. } => self.end(step, "dead"),
            StepKind::Paused => self.begin(step, "pause", "is paused"),
            StepKind::Resumed => self.end(step, "pause"),
            StepKind::Fault(text) => self.read_disk_or_clock(step, text),
            StepKind::Init | StepKind::Message | StepKind::Timer(_) | StepKind::Control(_) => {}
        }
    }

    fn read_disk_or_clock(&mut self, step: &Step, text: &str) {
        match text.split(' ').collect::<Vec<_>>()[..] {
            ["disk", "heal"] => self.end(step, "disk"),
            ["disk", "slow", "0s" | "0ms" | "0us"] => self.end(step, "disk slow"),
            ["clock", "rate", "1"] => self.end(step, "clock rate"),
            // Both are done at once, and their events are marked at the node.
            ["disk", "flip" | "wipe", ..] => {}
            // Faults of different calls or files are in force together.
            ["disk", "fail", ..] => self.begin(step, text, text),
            ["clock", "jump", offset] => {
                let sum = self.jumps.entry(step.node).or_default();
                *sum += offset.parse().map_or(0, |offset| match offset {
                    Offset::Ahead(span) => i128::from(span.0),
                    // No clock goes back before 0.
                    Offset::Back(span) => -i128::from(span.0).min(i128::from(step.moment.at.0) + *sum),
                });
                if *sum == 0 { self.end(step, "clock jump") } else { self.begin(step, "clock jump", text) }
            }
            [part @ ("disk" | "clock"), fault, ..] => self.begin(step, &format!("{part} {fault}"), text),
            _ => {}
        }
    }

    /// Begins a fault, which replaces one of the same name.
    fn begin(&mut self, step: &Step, name: &str, text: &str) {
        self.end(step, name);
        self.in_force.insert((step.node, name.to_owned()), self.faults.len());
        let (kind, text) = (name.split(' ').next().unwrap_or(name).to_owned(), format!("{} {text}", step.node));
        let (links, node) = (LinkGroups::default(), Some(step.node));
        self.faults.push(DrawnFault { begun: step.moment, ended: None, kind, text, links, node });
    }

    /// Ends the faults of the step's node whose names begin with `name`.
    fn end(&mut self, step: &Step, name: &str) {
        self.in_force.retain(|(node, in_force), index| {
            let is_over = *node == step.node && in_force.starts_with(name);
            if is_over {
                self.faults[*index].ended = Some(step.moment);
            }
            !is_over
        });
    }
}
