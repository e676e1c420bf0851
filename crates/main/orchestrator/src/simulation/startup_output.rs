//! Tells the responses of programs from their start-up output, which a broken program prints as well.
//!
//! A banner may come at any time, so a program's start-up output lasts until an action of the script reaches it: as a
//! typed line, as a request, or as data from a node that an action has affected. Typed lines and commands affect their
//! nodes, and faults affect all. Whether a command has reached the program on its own node is unknown.
//!
//! Deliberately missing: the content of packets. A heartbeat of an affected node counts like any other data.

use splitbrain_core::base::NodeName;
use splitbrain_core::ip::Segment;

use crate::console::NodeConsole;
use crate::queue::MessageDue;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Notes that the script injects or clears a fault, to which any program may react.
    pub fn note_fault_for_consoles(&mut self) {
        for console in self.nodes.values_mut().filter_map(|node| node.console.as_mut()) {
            console.is_affected = true;
        }
    }

    /// Returns whether the log of a node must be read when an action of the script reaches it.
    pub(super) fn awaits_end_of_startup(&self, name: NodeName) -> bool {
        self.follows_startup_output && self.console_of(name).is_some_and(|console| console.output.is_starting())
    }

    /// Ends the start-up output of a node that is about to get a message, if the script may have caused that.
    pub(super) fn note_arrival_for_console(&mut self, message: &MessageDue) -> Result<(), RunError> {
        if !self.awaits_end_of_startup(message.to) {
            return Ok(());
        }
        // A sender without a console is a client that the master runs for the script.
        let is_caused = self.console_of(message.from).is_none_or(|console| console.is_affected);
        let segment = message.ip_packet().and_then(Segment::parse);
        // A handshake or a bare ACK gives the program nothing to read.
        let is_readable = segment.is_none_or(|segment| !segment.data.is_empty() || segment.has(Segment::FIN));
        if is_caused && is_readable {
            self.update_console(message.to, |console| {
                console.is_affected = true;
                console.output.end_startup();
            })?;
        }
        Ok(())
    }

    pub(super) fn note_command_start(&mut self, name: NodeName) -> Result<(), RunError> {
        if !self.awaits_end_of_startup(name) {
            return Ok(());
        }
        self.update_console(name, |console| {
            console.is_affected = true;
            console.output.note_command_start();
        })
    }

    pub(super) fn note_command_end(&mut self, name: NodeName) -> Result<(), RunError> {
        // In real time, the program's response may not have reached its log yet.
        if !self.awaits_end_of_startup(name) || self.goes_by_wall_clock() {
            return Ok(());
        }
        self.update_console(name, |console| console.output.note_command_end())
    }

    /// Changes a console, after reading what its program has printed so far.
    fn update_console(&mut self, name: NodeName, change: impl FnOnce(&mut NodeConsole)) -> Result<(), RunError> {
        self.console_output(name)?;
        if let Some(console) = &mut self.node(name).console {
            change(console);
        }
        Ok(())
    }
}
