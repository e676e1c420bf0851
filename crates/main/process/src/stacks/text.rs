//! Formats stacks. Threads with equal stacks share one, and so do the calls of a recursion.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use splitbrain_container::{NamedFrame, Suspicion, ThreadStack};
use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_orchestrator::FailureMoment;

/// A thread of a node, with its names and times in those of the run.
pub(super) struct NodeThread {
    pub node: NodeName,
    node_name: String,
    pub stack: ThreadStack,
    deadline: Option<Time>,
    pub ended: Option<Time>,
}

impl NodeThread {
    pub fn new(node: NodeName, stack: ThreadStack, failure: &FailureMoment<'_>) -> Self {
        let [deadline, ended] = [stack.deadline, stack.ended].map(|time| (failure.time_of_run)(node, time?));
        Self { node, node_name: failure.services.name_of(node), stack, deadline, ended }
    }

    /// Returns the line above its frames.
    pub fn heading(&self) -> String {
        let ThreadStack { name, state, suspicion, .. } = &self.stack;
        let deadlock = if *suspicion == Suspicion::Deadlocked { "is deadlocked: it " } else { "" };
        let deadline = self.deadline.map(|time| format!(" until {time} s")).unwrap_or_default();
        let at = self.ended.map(|time| format!(" at {time} s")).unwrap_or_default();
        let has_ended_itself = matches!(suspicion, Suspicion::Crashed | Suspicion::Refused);
        let end = if self.stack.ended.is_some() && !has_ended_itself { "; killed" } else { "" };
        on_one_line(&format!("{} {name} {deadlock}{state}{deadline}{end}{at}", self.node_name)).into_owned()
    }
}

/// Returns the section that a failure adds to the file of a node.
pub(super) fn full_text(node: NodeName, threads: &[NodeThread], failure: &FailureMoment<'_>) -> String {
    let node = failure.services.label_of(node);
    let mut lines = vec![format!("# {node} at {} s, in `{}`", failure.now, on_one_line(failure.command))];
    for group in grouped(threads) {
        lines.push(String::new());
        lines.extend(without_repeats(group.iter().map(|thread| thread.heading())));
        lines.extend(frame_lines(&group[0].stack.frames));
    }
    lines.join("\n") + "\n\n"
}

/// Groups threads with equal stacks, the most suspicious first.
pub(super) fn grouped<'t>(threads: impl IntoIterator<Item = &'t NodeThread>) -> Vec<Vec<&'t NodeThread>> {
    let mut groups = Vec::new();
    let mut indexes = BTreeMap::new();
    for thread in threads {
        let index = *indexes.entry((thread.stack.suspicion, &thread.stack.frames)).or_insert(groups.len());
        if index == groups.len() {
            groups.push(Vec::new());
        }
        groups[index].push(thread);
    }
    // The latest crash is closest to the failure.
    groups.sort_by_key(|group| Reverse(group.iter().map(|thread| (thread.stack.suspicion, thread.ended)).max()));
    groups
}

pub(super) fn frame_lines<'f>(frames: impl IntoIterator<Item = &'f NamedFrame>) -> Vec<String> {
    without_repeats(frames.into_iter().map(|NamedFrame { function, place, .. }| {
        on_one_line(format!("  {} {place}", function.as_deref().unwrap_or("?")).trim_end()).into_owned()
    }))
}

fn without_repeats(lines: impl Iterator<Item = String>) -> Vec<String> {
    let lines: Vec<_> = lines.collect();
    let once = |equal: &[String]| match equal {
        [line] => line.clone(),
        _ => format!("{} ({} times)", equal[0], equal.len()),
    };
    lines.chunk_by(String::eq).map(once).collect()
}
