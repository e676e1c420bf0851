//! What the cluster knows of a program that uses TCP or UDP. Its hosts are in splitbrain-process.
//!
//! - `readiness.rs` finds out when the program is ready for the script to continue.
//! - `command.rs` has the commands that a script runs in the network of a node.
//! - `program_end.rs` says how the program has exited.

mod command;
mod program_end;
mod readiness;

pub use command::{CommandResult, ErrorStream, ExitSlot, NodeCommand};
pub use program_end::{ProgramEnd, how_it_died};
pub use readiness::{Ports, ReadinessProbe, ReadinessSigns};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use splitbrain_core::base::SystemError;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::machine::Packet;
use splitbrain_core::wire::ports::{LastPacket, PortChange};
use splitbrain_core::wire::supervisor::ConsoleStatus;

use crate::cluster::protocol_error::ProtocolError;

/// What only a node with a network device can do. It runs in real time.
pub trait NetworkDevice {
    /// Gives the node a packet.
    fn take_packet(&mut self, packet: &[u8]);

    /// Returns an IP packet of this message type in the form that the device takes.
    fn frame(&self, kind: &str, ip_packet: &[u8]) -> Packet;

    /// Splits a packet of the node into those that a real network would carry.
    fn segment(&self, packet: &Packet) -> Vec<Packet>;

    /// Starts a command in the node.
    ///
    /// # Errors
    /// The process cannot be started.
    fn start_command(&self, words: &[String], errors: ErrorStream) -> Result<NodeCommand, SystemError>;

    /// Sends a signal to all processes of the program's group.
    fn signal_program(&self, signal: Signal);

    /// Returns the processes of the program's group. The first process of the node leads it, and is none of them.
    fn processes_of_program(&self) -> Vec<Pid>;

    /// Takes over the output of processes that a command has left in the background.
    fn keep_late_output(&mut self, output: LateOutput);

    /// Writes to the log of the node what such processes have written since the last call.
    fn log_late_output(&mut self);
}

/// What only a supervised node with its own network can do. It runs in virtual time.
pub trait SteppedNetwork {
    /// Returns how the program has ended, if its supervisor has reported that since the last call.
    fn take_program_end(&mut self) -> Option<ProgramEnd>;

    /// Returns the status of the console after the last step.
    fn console_status(&self) -> ConsoleStatus;

    /// Returns the handle of the command with this number. Call this before the supervisor is told to start the
    /// command, which may exit in that same step.
    fn expect_command(&mut self, number: u64) -> NodeCommand;

    /// Gives the node, before its next step, the changes of other nodes' ports under `network=localhost`.
    fn queue_port_changes(&mut self, changes: Vec<PortChange>);

    /// Returns the changes of its own ports since the last call.
    fn take_port_changes(&mut self) -> Vec<PortChange>;

    /// Closes all its sockets before it is killed, and returns the packets that tell its peers.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn close_sockets(&mut self) -> Result<Vec<LastPacket>, ProtocolError>;
}
