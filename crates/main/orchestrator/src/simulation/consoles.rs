//! Types lines at programs with a network, and follows what they print.
//!
//! A terminal is read after each step of its node. Any other console is read only when the script asks for it.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::node_options::ConsoleKind;
use splitbrain_core::trace::{Event, NodeEvent};
use splitbrain_core::wire::supervisor::SupervisorOrder;

use crate::console::{AwaitedResponse, ConsoleOutput, NodeConsole, ResponseCause};
use crate::run_error::RunError;
use crate::runtime::Runtime;
use crate::simulation::state::SimulatedCluster;

/// The state of the wait for the responses of programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleWait {
    /// No response is incomplete.
    Over,
    /// The next wait ends at this time, unless a program does more.
    Until(Time),
    /// This node has not read its line in time, and is no longer awaited.
    Unread(NodeName),
}

impl SimulatedCluster {
    /// Returns whether the last program of a node had a terminal.
    #[must_use]
    pub fn has_terminal(&self, name: NodeName) -> bool {
        let console = self.nodes.get(name).and_then(|node| node.console.as_ref());
        console.is_some_and(|console| console.kind == ConsoleKind::Terminal)
    }

    /// Returns whether a running program has not come back for the line after the last typed one.
    #[must_use]
    pub fn is_handling_line(&self, name: NodeName) -> bool {
        let console = self.nodes.get(name).and_then(|node| node.console.as_ref());
        self.runs_program(name) && console.is_some_and(|console| console.status.is_handling_line)
    }

    /// Types a line at a running program. Returns whether the node has a console that takes lines.
    ///
    /// # Errors
    /// If the node broke the protocol, or its log cannot be read.
    pub fn type_line(&mut self, name: NodeName, text: &str) -> Result<bool, RunError> {
        let node = self.node(name);
        if node.runtime != Runtime::SupervisedSockets || node.console.is_none() {
            return Ok(false);
        }
        let now = self.now;
        for (other, node) in self.nodes.iter_mut() {
            let Some(console) = &mut node.console else { continue };
            console.output.note_other_line();
            if other == name {
                console.awaited = Some(AwaitedResponse { since: now, cause: ResponseCause::TypedLine });
                console.last_activity = now;
                console.is_affected = true;
            }
        }
        self.awaited_consoles.insert(name);
        self.order(name, &SupervisorOrder::Input { text: text.to_owned() })?;
        Ok(true)
    }

    /// Returns what the last program of a node has printed lately, or `None` if the node has no console.
    ///
    /// # Errors
    /// If its log cannot be read.
    pub fn console_output(&mut self, name: NodeName) -> Result<Option<&mut ConsoleOutput>, RunError> {
        if !self.has_terminal(name) {
            self.read_console(name)?;
        }
        Ok(self.nodes.get_mut(name).and_then(|node| node.console.as_mut()).map(|console| &mut console.output))
    }

    /// Ends the waits for responses that are complete, and returns what is left.
    pub fn console_wait(&mut self) -> ConsoleWait {
        let (now, mut wait) = (self.now, None);
        for name in self.awaited_consoles.clone() {
            let node = self.node(name);
            let can_respond = node.runs() && node.runs_program();
            let end = node.console.as_ref().and_then(NodeConsole::end_of_wait);
            if can_respond && let Some(end) = end.filter(|end| *end > now) {
                wait = Some(wait.map_or(end, |other| end.min(other)));
                continue;
            }
            let is_unread = node.console.as_mut().is_some_and(|console| {
                console.awaited = None;
                can_respond && console.status.has_unread_input
            });
            self.awaited_consoles.remove(&name);
            if is_unread {
                return ConsoleWait::Unread(name);
            }
        }
        wait.map_or(ConsoleWait::Over, ConsoleWait::Until)
    }

    /// Gives a node the console of the program that it has just spawned, if that has one.
    pub(super) fn open_console(&mut self, name: NodeName) {
        let now = self.now;
        let spec = self.spec_of(name).filter(|spec| !spec.words_of(name.kind).is_empty());
        let kind = spec.map(|spec| spec.options.console);
        let node = self.node(name);
        let start = node.probe().map(|probe| probe.log_start);
        let log = node.process().map(|process| process.log().to_owned()).zip(start);
        node.console = kind.zip(log).map(|(kind, (path, offset))| NodeConsole::new(kind, path, offset, now));
        if self.has_terminal(name) {
            self.awaited_consoles.insert(name);
        }
    }

    /// Takes note of what a step has done at the node's console.
    pub(super) fn follow_console(&mut self, name: NodeName) -> Result<(), RunError> {
        let now = self.now;
        let node = self.node(name);
        let status = node.supervisor().map(|supervisor| supervisor.console_status);
        let Some((console, status)) = node.console.as_mut().zip(status) else { return Ok(()) };
        console.set_status(status, now);
        if console.kind == ConsoleKind::Terminal || console.awaited.is_some() {
            self.read_console(name)?;
        }
        Ok(())
    }

    /// Returns whether a node is responding to a typed line.
    pub(super) fn responds_to_line(&mut self, name: NodeName) -> bool {
        let now = self.now;
        self.node(name).console.as_ref().is_some_and(|console| {
            console.awaited.is_some_and(|awaited| awaited.cause == ResponseCause::TypedLine)
                && console.end_of_wait().is_some_and(|end| now <= end)
        })
    }

    fn read_console(&mut self, name: NodeName) -> Result<(), RunError> {
        let now = self.now;
        let Some(console) = self.nodes.get_mut(name).and_then(|node| node.console.as_mut()) else { return Ok(()) };
        let lines = console.read(now)?;
        if std::mem::take(&mut console.has_skipped_output) && console.kind == ConsoleKind::Terminal {
            let message = self.services.render(format_args!(
                "{name} printed more than 16 MiB at once, and the transcript has only the end; print less"
            ));
            self.unreported_gaps.push(Gap::warning(GapKind::TruncatedOutput, message));
        }
        for text in &lines {
            self.record(Event::Node(name, NodeEvent::Printed { text }))?;
        }
        Ok(())
    }
}
