//! Types lines at programs with a network, and follows what they print.
//!
//! A terminal is read after each step of its node. Any other console is read only when the script asks for it.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::node_options::ConsoleKind;
use splitbrain_core::trace::{Event, NodeEvent};
use splitbrain_core::wire::supervisor::{ConsoleStatus, SupervisorOrder};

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
        let console = self.console_of(name);
        console.is_some_and(|console| console.kind == ConsoleKind::Terminal)
    }

    /// Returns whether a running program has not come back for the line after the last typed one.
    #[must_use]
    pub fn is_handling_line(&self, name: NodeName) -> bool {
        let console = self.console_of(name);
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

    /// Types a line at a running program on a terminal, without making the script wait for the response. Returns the
    /// offset at which the program's further output begins.
    ///
    /// # Errors
    /// If the node broke the protocol, or its log cannot be read.
    ///
    /// # Panics
    /// If the node has no console.
    pub fn type_query(&mut self, name: NodeName, text: &str) -> Result<usize, RunError> {
        let now = self.now;
        let console = self.console_mut(name).expect("a `console` line requires a terminal");
        console.is_affected = true;
        console.last_activity = now;
        let offset = console.output.note_query();
        self.order(name, &SupervisorOrder::Input { text: text.to_owned() })?;
        Ok(offset)
    }

    /// Returns what a program does with typed lines, and when it last printed, read a line or was busy.
    #[must_use]
    pub fn console_activity(&self, name: NodeName) -> Option<(ConsoleStatus, Time)> {
        self.console_of(name).map(|console| (console.status, console.last_activity))
    }

    /// Returns what the last program of a node has printed lately, or `None` if the node has no console.
    ///
    /// # Errors
    /// If its log cannot be read.
    pub fn console_output(&mut self, name: NodeName) -> Result<Option<&mut ConsoleOutput>, RunError> {
        if !self.has_terminal(name) {
            self.read_console(name)?;
        }
        Ok(self.console_mut(name).map(|console| &mut console.output))
    }

    /// Ends the waits for responses that are complete, and returns what is left.
    pub fn console_wait(&mut self) -> ConsoleWait {
        let now = self.now;
        let mut earliest_end = None;
        for name in self.awaited_consoles.clone() {
            let node = self.node(name);
            let can_respond = node.runs() && node.runs_program();
            let end = node.console.as_ref().and_then(NodeConsole::end_of_wait);
            if can_respond
                && let Some(end) = end
                && end > now
            {
                if earliest_end.is_none_or(|earliest| end < earliest) {
                    earliest_end = Some(end);
                }
                continue;
            }
            let mut is_unread = false;
            if let Some(console) = &mut node.console {
                console.awaited = None;
                is_unread = can_respond && console.status.has_unread_input;
            }
            self.awaited_consoles.remove(&name);
            if is_unread {
                return ConsoleWait::Unread(name);
            }
        }
        match earliest_end {
            Some(end) => ConsoleWait::Until(end),
            None => ConsoleWait::Over,
        }
    }

    /// Gives a node the console of the program that it has just spawned, if that has one.
    pub(super) fn open_console(&mut self, name: NodeName) {
        let console = self.new_console(name);
        self.node(name).console = console;
        if self.has_terminal(name) {
            self.awaited_consoles.insert(name);
        }
    }

    /// Returns `None` unless the node runs a program with a network.
    fn new_console(&mut self, name: NodeName) -> Option<NodeConsole> {
        let spec = self.spec_of(name)?;
        if spec.words_of(name.kind).is_empty() {
            return None;
        }
        let kind = spec.options.console;
        let node = self.node(name);
        let log_start = node.probe()?.log_start;
        let log = node.process()?.log().to_owned();
        Some(NodeConsole::new(kind, log, log_start, self.now))
    }

    /// Records what a step has done at the node's console.
    pub(super) fn follow_console(&mut self, name: NodeName) -> Result<(), RunError> {
        let now = self.now;
        let node = self.node(name);
        let Some(supervisor) = node.supervisor() else { return Ok(()) };
        let status = supervisor.console_status;
        let Some(console) = &mut node.console else { return Ok(()) };
        console.set_status(status, now);
        if console.kind == ConsoleKind::Terminal || console.awaited.is_some() {
            self.read_console(name)?;
        }
        Ok(())
    }

    /// Returns whether a node is responding to a typed line.
    pub(super) fn responds_to_line(&mut self, name: NodeName) -> bool {
        let now = self.now;
        let Some(console) = &self.node(name).console else { return false };
        let is_for_line = console.awaited.is_some_and(|awaited| awaited.cause == ResponseCause::TypedLine);
        is_for_line && console.end_of_wait().is_some_and(|end| now <= end)
    }

    pub(super) fn console_of(&self, name: NodeName) -> Option<&NodeConsole> {
        self.nodes.get(name)?.console.as_ref()
    }

    fn console_mut(&mut self, name: NodeName) -> Option<&mut NodeConsole> {
        self.nodes.get_mut(name)?.console.as_mut()
    }

    /// Reads a node's new output, and records the lines of a terminal in the trace.
    fn read_console(&mut self, name: NodeName) -> Result<(), RunError> {
        let now = self.now;
        let Some(console) = self.console_mut(name) else { return Ok(()) };
        let lines = console.read(now)?;
        let has_skipped_output = std::mem::take(&mut console.has_skipped_output);
        if has_skipped_output && console.kind == ConsoleKind::Terminal {
            let message = self.services.render(format_args!(
                "{name} printed more than 16 MiB at once, and the transcript has only the end; print less"
            ));
            self.unreported_gaps.push(Finding::new(Code::TruncatedOutput, message));
        }
        for text in &lines {
            self.record(Event::Node(name, NodeEvent::Printed { text }))?;
        }
        Ok(())
    }
}
