//! Decides whether a fault of the search has had an effect. The faults of the user's own lines do not count.

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;
use splitbrain_core::trace::{Event, MessageEvent, NodeEvent, ScriptEvent};
use splitbrain_script::Topic;

use crate::action::{Action, LinkAction};
use crate::plan::{Origin, PlanLine};
use crate::run::live::LiveRun;

/// The effects of all faults of a run.
#[derive(Default)]
pub struct FaultEffects {
    /// The last line that has begun, from 1.
    line: usize,
    is_line_running: bool,
    hits: BTreeSet<NodeHit>,
    has_hit_message: bool,
    has_reset_connection: bool,
    has_random_stall: bool,
}

/// A node has died or was paused, or a fault has met its clock or its disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct NodeHit {
    node: NodeName,
    line: usize,
    /// Whether it happened in that line, and not in a wait after it.
    is_in_line: bool,
}

impl FaultEffects {
    pub fn note(&mut self, event: &Event<'_>) {
        match event {
            Event::Script(ScriptEvent::Command { line, .. }) => {
                self.line = *line;
                self.is_line_running = true;
            }
            Event::Script(ScriptEvent::Settled) => self.is_line_running = false,
            Event::Message(_, MessageEvent::Injected) => self.has_reset_connection = true,
            Event::Message(..) => self.has_hit_message = true,
            Event::Node(_, NodeEvent::Stalled(stall)) => self.has_random_stall |= stall.is_random,
            Event::Node(node, NodeEvent::Died { .. } | NodeEvent::Paused | NodeEvent::ClockFault(_)) => self.hit(*node),
            Event::Node(node, NodeEvent::DiskCall(call)) if call.fault.is_some() => self.hit(*node),
            _ => {}
        }
    }

    fn hit(&mut self, node: NodeName) {
        self.hits.insert(NodeHit { node, line: self.line, is_in_line: self.is_line_running });
    }

    /// Returns whether one of the effects is due to a fault that the search has added to this run.
    pub fn include_one_of_search(&self, run: &LiveRun) -> bool {
        let lines = &run.plan.lines;
        let mut faults = (1..).zip(lines).filter(|(_, line)| line.origin != Origin::User && line.action.is_fault());
        let has_effect = |(number, line): (usize, &PlanLine)| match &line.action {
            Action::Link(LinkAction::ResetConnections(_)) => self.has_reset_connection,
            Action::Intercept(_) => run.cluster().has_trapped_call(),
            Action::Server(action) => self.hits.iter().any(|hit| {
                let is_target = action.targets().among(&[hit.node]).contains(&hit.node);
                is_target && hit.line >= number && !hit.is_caused_by_user(lines)
            }),
            _ => self.has_hit_message && run.runner.effective_link_faults().contains(&number),
        };
        run.has_stalls && self.has_random_stall || faults.any(has_effect)
    }
}

impl NodeHit {
    fn is_caused_by_user(self, lines: &[PlanLine]) -> bool {
        let statement = lines.get(self.line - 1).and_then(PlanLine::statement);
        self.is_in_line && statement.is_some_and(|it| it.and_nested().any(|it| it.command.topic == Topic::Servers))
    }
}
