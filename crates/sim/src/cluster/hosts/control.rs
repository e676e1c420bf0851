//! The operations that only some runtimes have. To ask what a node supports, use its
//! [capabilities](crate::cluster::Capabilities), which outlive its process.

use nix::poll::PollFd;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use splitbrain_core::base::SystemError;
use splitbrain_core::gap::Gap;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::machine::Packet;
use splitbrain_core::wire::ports::{LastPacket, PortChange};
use splitbrain_core::wire::program_disk::{DiskCall, DiskLoss, DiskOrder};
use splitbrain_core::wire::supervisor::{ConsoleStatus, Observation};
use splitbrain_protocols::node::NodeOutput;

use crate::cluster::hosts::networked::{ErrorStream, NodeCommand, ProgramEnd, ReadinessProbe};
use crate::cluster::protocol_error::ProtocolError;

/// The handle for the operations of a live node's runtime.
pub enum HostControl<'a> {
    /// The node only takes steps.
    StepsOnly,
    /// A Maelstrom program under the supervisor.
    Supervised(&'a mut dyn SupervisorControl),
    /// A TCP or UDP program under the supervisor.
    SupervisedSockets(&'a mut dyn SteppedNetwork),
    /// A Maelstrom program in real time.
    RealTime(&'a mut dyn WallClockProgram),
    /// A TCP or UDP program in real time.
    TunDevice(&'a mut dyn NetworkDevice),
}

impl<'a> HostControl<'a> {
    pub(crate) fn supervisor(self) -> Option<&'a mut dyn SupervisorControl> {
        match self {
            Self::Supervised(supervisor) => Some(supervisor),
            Self::SupervisedSockets(network) => Some(network.supervisor()),
            Self::StepsOnly | Self::RealTime(_) | Self::TunDevice(_) => None,
        }
    }

    pub(crate) fn real_time(self) -> Option<&'a mut dyn WallClockProgram> {
        match self {
            Self::RealTime(program) => Some(program),
            Self::TunDevice(device) => Some(device),
            Self::StepsOnly | Self::Supervised(_) | Self::SupervisedSockets(_) => None,
        }
    }

    pub(crate) fn readiness_probe(self) -> Option<&'a mut ReadinessProbe> {
        match self {
            Self::SupervisedSockets(network) => Some(network.readiness_probe()),
            Self::TunDevice(device) => Some(device.readiness_probe()),
            Self::StepsOnly | Self::Supervised(_) | Self::RealTime(_) => None,
        }
    }

    pub(crate) fn sockets(self) -> Option<&'a mut dyn SteppedNetwork> {
        if let Self::SupervisedSockets(network) = self { Some(network) } else { None }
    }

    pub(crate) fn device(self) -> Option<&'a mut dyn NetworkDevice> {
        if let Self::TunDevice(device) = self { Some(device) } else { None }
    }
}

/// What every supervisor can do.
pub trait SupervisorControl {
    /// Returns the observations since the last call.
    fn take_observations(&mut self) -> Vec<Observation>;

    /// Returns the disk calls since the last call.
    fn take_disk_calls(&mut self) -> Vec<DiskCall>;

    /// Sends a request for the simulated disk, between two steps. The inner error is a failure of the host's files.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn order_disk(&mut self, order: &DiskOrder) -> Result<Result<DiskAnswer, SystemError>, ProtocolError>;
}

/// What a power loss has done to the files of a supervised program.
#[derive(Debug, Default)]
pub struct DiskAnswer {
    /// The changes that were undone.
    pub losses: Vec<DiskLoss>,
    /// Whether anything was unsynced. After a torn crash, all of it may have survived.
    pub had_unsynced_changes: bool,
    /// What it could not test.
    pub gaps: Vec<Gap>,
}

/// What only a supervised node with its own network can do. It runs in virtual time.
pub trait SteppedNetwork {
    /// Returns its supervisor.
    fn supervisor(&mut self) -> &mut dyn SupervisorControl;

    /// Returns the probe that checks whether the program is ready.
    fn readiness_probe(&mut self) -> &mut ReadinessProbe;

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

/// A program that runs in real time: it works whenever it wants to, and the master reads its output when there is
/// some.
pub trait WallClockProgram {
    /// Reads the next output of the program, if there is one.
    ///
    /// # Errors
    /// The program broke the protocol, or died.
    fn read_output(&mut self) -> Result<Option<ProgramOutput>, ProtocolError>;

    /// Returns the file descriptors that are ready when the program has output, or can take more input that
    /// waits for it.
    fn poll_fds(&self) -> Vec<PollFd<'_>>;

    /// Polls a program that has not answered `init` for a listening socket, every [`LISTENER_POLL`].
    ///
    /// [`LISTENER_POLL`]: splitbrain_core::base::limits::LISTENER_POLL
    ///
    /// # Errors
    /// The program listens instead of reading `init`.
    fn poll_listener(&mut self) -> Result<(), ProtocolError> {
        Ok(())
    }

    /// Waits at the end of a run until the program has shown that it could start, at most until [`START_GRACE`] after its
    /// start. Returns whether it has. The output that shows it is no part of the run.
    ///
    /// [`START_GRACE`]: splitbrain_core::base::limits::START_GRACE
    ///
    /// # Errors
    /// The program broke the protocol, or died.
    fn confirm_start(&mut self) -> Result<bool, ProtocolError> {
        Ok(true)
    }
}

/// An output of a program that runs in real time.
#[derive(Debug)]
pub enum ProgramOutput {
    /// The answer to `init`.
    InitOk,
    /// A message or a packet.
    Message(NodeOutput),
    /// The end of a program whose machine lives on.
    Ended(ProgramEnd),
}

/// What only a node with a network device can do. It runs in real time.
pub trait NetworkDevice: WallClockProgram {
    /// Returns the probe that checks whether the program is ready.
    fn readiness_probe(&mut self) -> &mut ReadinessProbe;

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
