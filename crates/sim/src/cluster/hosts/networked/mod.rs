//! A program that talks TCP or UDP. In virtual time its supervisor sends packets as messages (`stepped.rs`). By the wall clock
//! it has a network device, whose packets the master reads and writes.
//!
//! The program does not know the node protocol. By the wall clock `container/namespaces.rs` starts it.
//!
//! - `addresses.rs` writes the file with the names and addresses of all nodes.
//! - `device.rs` gets the network device of a node from the node's guard, and `device_host.rs` is its host.
//! - `readiness.rs` finds out when a program is ready for the script to go on.
//! - `command.rs` runs commands in the network of a node.
//! - `program_end.rs` says how a program has ended.
//! - `stepped.rs` is the host of such a program in virtual time.

#[cfg(feature = "programs")]
mod addresses;
mod command;
#[cfg(feature = "programs")]
mod device;
#[cfg(feature = "programs")]
mod device_host;
mod program_end;
mod readiness;
#[cfg(feature = "programs")]
mod stepped;

#[cfg(feature = "programs")]
pub use addresses::HostsFile;
pub use command::{CommandResult, ErrorStream, NodeCommand};
#[cfg(feature = "programs")]
pub use device::StartedNode;
#[cfg(feature = "programs")]
pub use device_host::NetworkedHost;
pub use program_end::ProgramEnd;
#[cfg(feature = "programs")]
pub use program_end::how_it_died;
#[cfg(feature = "programs")]
pub use readiness::Ports;
pub use readiness::{ReadinessProbe, ReadinessSigns};
#[cfg(feature = "programs")]
pub use stepped::SteppedHost;

use std::path::Path;

use nix::sys::signal::Signal;
use nix::unistd::Pid;

use crate::base::{OutsideService, SystemError};
use crate::container::LateOutput;
use crate::gateway::Access;
use crate::machine::Packet;

/// A program with a network of its own, as a script describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkedProgram {
    /// The program and its arguments.
    pub words: Vec<String>,
    /// Names and values of environment variables that are set in addition to those of all programs.
    pub environment: Vec<(String, String)>,
    /// The working directory at the start. `None` is that of the master.
    pub folder: Option<String>,
    /// The signs by which the script sees that the program is ready.
    pub signs: ReadinessSigns,
    /// The services outside of the run that the program may use.
    pub outside: Vec<OutsideService>,
    /// How requests of workloads reach the program, if they do.
    pub access: Option<Access>,
    /// The names by which other nodes find its servers, beside `s1` and so on.
    pub names: Vec<String>,
    /// Whether the names of nodes stand for addresses of IPv6, too.
    pub is_dual: bool,
}

/// A node with a network device, by the wall clock.
pub trait NetworkDevice {
    /// Gives the node a packet.
    fn take_packet(&mut self, packet: &[u8]);

    /// Cuts a packet of the node into those that a real network would carry.
    fn cut(&self, packet: &Packet) -> Vec<Packet>;

    /// Returns the probe for the signs that the node has not given yet, or `None` if the node is ready.
    fn readiness(&mut self) -> Option<&mut ReadinessProbe>;

    /// Returns the last lines that the program has written to its log since this start.
    fn log_since_start(&self) -> Vec<String>;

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

/// A node with a network of its own in virtual time.
pub trait SteppedNetwork {
    /// Returns the probe for the signs that the node has not given yet, or `None` if the node is ready.
    fn readiness(&mut self) -> Option<&mut ReadinessProbe>;

    /// Returns the last lines that the program has written to its log since this start.
    fn log_since_start(&self) -> Vec<String>;

    /// Returns how the program has ended, if it has since the last call. The supervisor writes that down.
    fn take_program_end(&self) -> Option<ProgramEnd>;

    /// Returns the folder for what commands print, and how they end.
    fn commands(&self) -> &Path;
}
