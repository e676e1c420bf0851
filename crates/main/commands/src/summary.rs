//! Summarizes each command for the prompt, in a line or two, from the events that the transcript shows.
//!
//! ```text
//! > put c1 a 1
//! success
//! s1 leads; a:1 at s1 s2 s3
//! ```
//!
//! Deliberately missing: the output of commands, which another observer prints.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, SystemError, Time, counted};
use splitbrain_core::trace::{Death, Event, EventHeader, NodeEvent, Observer, ScriptEvent};
use splitbrain_core::wire::printed;
use splitbrain_core::wire::program_disk::{DiskLoss, DiskOperation};

use crate::changes::{ChangeCollector, Changes};
use splitbrain_proxy::LinkEnds;

/// The most characters of the line with changes.
const WIDTH: usize = 78;
/// The most characters in which the losses of a crash are named. Longer lists are only counted.
const LOSS_WIDTH: usize = 56;

/// The faults of each link that has any, in words.
pub type LinkFaults = BTreeMap<LinkEnds, String>;

/// Observes a run, and summarizes the effects of each command. Clones share one summary.
#[derive(Clone, Default)]
pub struct CommandSummary(Rc<RefCell<Events>>);

/// What happened since the last command.
#[derive(Default)]
struct Events {
    changes: ChangeCollector,
    links: LinkFaults,
    is_partitioned: bool,
    /// What happened to nodes, such as `crashed`, each with the nodes to which it happened.
    transitions: Vec<(String, Vec<NodeName>)>,
    /// What the roles of the command have stood for.
    choices: Vec<String>,
    /// What the disks of programs lost in crashes, in words.
    losses: Vec<String>,
    /// The answers that the command does not print, such as `success`.
    answers: Vec<String>,
    /// Whether the user has already seen output of the command, a warning or a finding.
    has_output: bool,
    now: Time,
    /// When the previous command ended.
    before: Time,
}

impl CommandSummary {
    /// Returns the summary of all events since the last call, line by line. `links` are the faults that are in force
    /// now.
    pub fn take(&self, links: LinkFaults) -> Vec<String> {
        let mut events = self.0.borrow_mut();
        let changes = events.changes.take();
        let links_before = std::mem::replace(&mut events.links, links);
        let services = events.changes.services().clone();
        let transitions = std::mem::take(&mut events.transitions).into_iter();
        let mut parts: Vec<_> = services
            .describe(|| transitions.map(|(transition, nodes)| format!("{transition} {}", listed(&nodes))).collect());
        parts.append(&mut events.losses);
        parts.extend(services.describe(|| describe_changes(&changes)));
        // After `partition`, one of the notes names its groups. A list of all links that it cuts would only repeat
        // them.
        if !std::mem::take(&mut events.is_partitioned) {
            parts.extend(services.describe(|| link_changes(&links_before, &events.links)));
        }
        parts.append(&mut events.choices);
        parts.extend(changes.notes());
        let mut lines = std::mem::take(&mut events.answers);
        let before = events.before;
        let now = events.now;
        events.before = now;
        let has_output = std::mem::take(&mut events.has_output);
        if !parts.is_empty() {
            lines.push(on_one_line(&parts));
        } else if lines.is_empty() && !has_output {
            // At the prompt, every command gets an answer.
            lines.push(if now > before { format!("the time is now {now} s") } else { "ok".to_owned() });
        }
        lines
    }
}

impl Observer for CommandSummary {
    fn observe(&mut self, EventHeader { at, .. }: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut events = self.0.borrow_mut();
        events.now = at;
        // The transcript's note comes after others and is long, so it would seldom fit into the line.
        if let Event::Node(node, NodeEvent::DiskLost(losses)) = event {
            let node = events.changes.services().name_of(*node);
            events.losses.push(format!("{node} lost {}", losses_in_brief(losses)));
            return Ok(());
        }
        // The note `leader: s1` would follow `crashed s1`, as if s1 still led.
        if let Event::Script(ScriptEvent::RoleResolved { role, servers }) = event {
            let chosen = events.changes.services().describe(|| format!("`{role}` was {}", listed(servers)));
            events.choices.push(chosen);
            return Ok(());
        }
        events.changes.observe(at, event);
        match event {
            Event::Script(ScriptEvent::Answered { text }) => events.answers.push((*text).to_owned()),
            Event::Script(
                ScriptEvent::Printed { .. }
                | ScriptEvent::Snapshot { .. }
                | ScriptEvent::Warning { .. }
                | ScriptEvent::Finding { .. },
            ) => events.has_output = true,
            Event::Node(_, NodeEvent::Printed { .. }) => events.has_output = true,
            Event::Partitioned { .. } => events.is_partitioned = true,
            Event::Node(node, event) => events.note_transition(*node, event),
            _ => {}
        }
        Ok(())
    }
}

impl Events {
    fn note_transition(&mut self, node: NodeName, event: &NodeEvent<'_>) {
        let transition = match event {
            NodeEvent::Started { incarnation: Incarnation(0), .. } => "started".to_owned(),
            NodeEvent::Started { .. } => "restarted".to_owned(),
            NodeEvent::Died { death: Death::Killed, .. } => "killed".to_owned(),
            NodeEvent::Died { death: Death::Ended, .. } => "ended".to_owned(),
            NodeEvent::Died { death: Death::Refused, .. } => "exited:".to_owned(),
            NodeEvent::Died { .. } => "crashed".to_owned(),
            NodeEvent::Paused => "paused".to_owned(),
            NodeEvent::Resumed => "resumed".to_owned(),
            NodeEvent::DiskFault { fault, file: Some(file) } => format!("disk {fault} in \"{file}\":"),
            NodeEvent::DiskFault { fault, file: None } => format!("disk {fault}:"),
            NodeEvent::ClockFault(fault) => format!("clock {fault}:"),
            NodeEvent::TimerShifted { .. }
            | NodeEvent::InputDeferred { .. }
            | NodeEvent::CommandStarted { .. }
            | NodeEvent::CommandEnded { .. }
            | NodeEvent::Printed { .. }
            | NodeEvent::ThreadsPlanned(_)
            | NodeEvent::Stalled(_)
            | NodeEvent::DiskCall(_)
            | NodeEvent::DiskOrdered(_)
            | NodeEvent::DiskLost(_)
            | NodeEvent::Step { .. } => return,
        };
        match self.transitions.iter_mut().find(|(known, _)| *known == transition) {
            Some((_, nodes)) => nodes.push(node),
            None => self.transitions.push((transition, vec![node])),
        }
    }
}

/// Names the losses of a crash if that is short, and otherwise counts them: `3 writes and 2 other changes`.
fn losses_in_brief(losses: &[DiskLoss]) -> String {
    let named = DiskLoss::summary(losses);
    if named.chars().count() <= LOSS_WIDTH {
        return named;
    }
    let (writes, others): (Vec<_>, Vec<_>) = losses.iter().partition(|loss| loss.operation == DiskOperation::Write);
    let write_calls = writes.iter().map(|loss| loss.calls.len() as u64).sum();
    match (write_calls, others.len() as u64) {
        (0, others) => counted(others, "change"),
        (writes, 0) => counted(writes, "write"),
        (writes, others) => format!("{} and {}", counted(writes, "write"), counted(others, "other change")),
    }
}

/// Returns the changes of servers in words, such as who leads and which keys changed: `s1 leads`, `a:1 at s1 s2 s3`.
fn describe_changes(changes: &Changes) -> Vec<String> {
    let recovered = changes.recovered.iter().filter(|(_, blocks)| **blocks > 0);
    let mut parts: Vec<_> =
        recovered.map(|(node, blocks)| format!("{node} recovered {}", counted(*blocks, "block"))).collect();
    parts.extend(changes.roles.iter().map(|(node, role)| format!("{node} {role}")));
    let mut stores = BTreeMap::<_, Vec<_>>::new();
    for ((node, key), value) in &changes.stores {
        stores.entry(format!("{key}:{}", value.canonical())).or_default().push(*node);
    }
    parts.extend(stores.into_iter().map(|(entry, nodes)| format!("{entry} at {}", listed(&nodes))));
    parts
}

/// Returns the links whose faults changed, grouped by the faults that are in force on them now: `cut: s1 s2, s1 s3`.
fn link_changes(before: &LinkFaults, now: &LinkFaults) -> Vec<String> {
    let ends: BTreeSet<_> = before.keys().chain(now.keys()).filter(|ends| before.get(ends) != now.get(ends)).collect();
    if now.is_empty() && !ends.is_empty() {
        return vec!["all links are open".to_owned()];
    }
    let mut changed = BTreeMap::<_, BTreeSet<_>>::new();
    for ends in ends {
        changed.entry(now.get(ends).map_or("open", String::as_str)).or_default().insert(*ends);
    }
    let in_words = |links: &BTreeSet<LinkEnds>| {
        let mut names = Vec::new();
        for &(from, to) in links {
            if !links.contains(&(to, from)) {
                names.push(format!("{from} -> {to}"));
            } else if from < to {
                // A link with equal faults in both directions is named once, without an arrow.
                names.push(format!("{from} {to}"));
            }
        }
        names.join(", ")
    };
    changed.iter().map(|(faults, links)| format!("{faults}: {}", in_words(links))).collect()
}

fn listed(nodes: &[NodeName]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

/// Joins the parts to one line. Leaves out the last ones if the line would be longer than [`WIDTH`].
fn on_one_line(parts: &[String]) -> String {
    let text = parts.join("; ");
    let text = printed::on_one_line(&text);
    if text.chars().count() <= WIDTH {
        return text.into_owned();
    }
    let shown: String = text.chars().take(WIDTH - 1).collect();
    // A truncated part is of little use, so it is left out unless it is the only one.
    let shown = shown.rsplit_once("; ").map_or(shown.as_str(), |(whole, _)| whole);
    format!("{shown}…")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_links_are_grouped_by_fault() {
        let [one, two, three] = [1, 2, 3].map(NodeName::server);
        let faults = |links: &[(LinkEnds, &str)]| -> LinkFaults {
            links.iter().map(|(ends, faults)| (*ends, (*faults).to_owned())).collect()
        };
        let cut = faults(&[((one, two), "cut"), ((two, one), "cut"), ((three, one), "cut")]);
        assert_eq!(link_changes(&LinkFaults::new(), &cut), ["cut: s1 s2, s3 -> s1"]);
        let held = faults(&[((one, two), "cut"), ((two, one), "cut"), ((one, three), "held")]);
        assert_eq!(link_changes(&cut, &held), ["held: s1 -> s3", "open: s3 -> s1"]);
        assert_eq!(link_changes(&held, &LinkFaults::new()), ["all links are open"]);
        assert!(link_changes(&held, &held).is_empty());
    }

    #[test]
    fn long_list_of_crash_losses_is_counted() {
        let summarize = |losses: &[DiskLoss]| {
            let mut summary = CommandSummary::default();
            let event = Event::Node(NodeName::server(1), NodeEvent::DiskLost(losses));
            summary.observe(EventHeader { event: 1, at: Time(0) }, &event).unwrap();
            summary.take(LinkFaults::new())
        };
        let loss = |operation, calls: &[u64]| {
            let file = "appendonly.aof".to_owned();
            DiskLoss { operation, file, calls: calls.to_vec(), bytes: Some(9), is_torn: false }
        };
        let losses = [loss(DiskOperation::Write, &[2, 3]), loss(DiskOperation::Create, &[1])];
        assert_eq!(summarize(&[]), ["s1 lost nothing"]);
        assert_eq!(summarize(&losses[..1]), ["s1 lost 2 writes to appendonly.aof (9 B)"]);
        assert_eq!(summarize(&losses), ["s1 lost 2 writes and 1 other change"]);
    }

    #[test]
    fn long_summary_is_truncated() {
        let parts = |count: usize| (0..count).map(|number| format!("part {number}")).collect::<Vec<_>>();
        assert_eq!(on_one_line(&parts(2)), "part 0; part 1");
        assert_eq!(on_one_line(&parts(20)), format!("{}…", parts(9).join("; ")));
        assert_eq!(on_one_line(&["a".repeat(100)]), format!("{}…", "a".repeat(WIDTH - 1)));
    }
}
