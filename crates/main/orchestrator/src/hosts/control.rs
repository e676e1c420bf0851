//! The operations that only some runtimes have. To ask what a node supports, use its
//! [capabilities](crate::Capabilities), which outlive its process.

use nix::poll::PollFd;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use splitbrain_core::base::SystemError;
use splitbrain_core::finding::Finding;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::machine::Packet;
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::ports::LastPacket;
use splitbrain_core::wire::program_disk::{DiskLoss, DiskOrder};
use splitbrain_core::wire::supervisor::TimerOffer;
use splitbrain_protocols::node::{NodeOutput, StepInput};

use crate::hosts::mailbox::SupervisorMailbox;
use crate::hosts::networked::{CommandKind, NodeCommand, ProgramEnd, ReadinessProbe};
use crate::protocol_error::ProtocolError;

/// A process that works in steps of virtual time, with or without a supervisor.
pub trait SteppedProcess {
    /// Queues the input of a later step, which [`send_ahead`](Self::send_ahead) sends. The next steps must get the
    /// queued inputs in their order. Returns false if the node cannot have one more input ahead.
    fn give_ahead(&mut self, header: StepHeader, input: StepInput<'_>) -> bool;

    /// Sends the node its queued inputs, so that it may work on them while other nodes work.
    fn send_ahead(&mut self);

    /// Adds an input that a supervisor gets with its next step, and may go on with. The steps after that one must get
    /// these inputs, with nothing in between. Returns false if it takes no further offer.
    fn offer(&mut self, header: StepHeader, input: StepInput<'_>) -> bool;

    /// Lets a supervisor go on with later timers after its next step, which is that of a timer. If it does, these must be
    /// its next steps, with nothing in between.
    fn offer_timers(&mut self, offer: TimerOffer);

    /// Returns what the cluster exchanges with the supervisor, if the process has one.
    fn supervisor(&mut self) -> Option<&mut SupervisorMailbox>;

    /// Sends the supervisor a request for the disk, between two steps. The inner error is a failure of the host's files.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn order_disk(&mut self, order: &DiskOrder) -> Result<Result<DiskAnswer, SystemError>, ProtocolError>;

    /// Has the supervisor close all sockets before the node is killed, and returns the packets that tell its peers.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn close_sockets(&mut self) -> Result<Vec<LastPacket>, ProtocolError>;
}

/// What a power loss has done to the files of a supervised program.
#[derive(Debug, Default)]
pub struct DiskAnswer {
    /// The changes that were undone.
    pub losses: Vec<DiskLoss>,
    /// Whether anything was unsynced. After a torn crash, all of it may have survived.
    pub had_unsynced_changes: bool,
    /// What it could not test.
    pub gaps: Vec<Finding>,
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

    /// Returns its network device, if it has one.
    fn device(&mut self) -> Option<&mut dyn NetworkDevice> {
        None
    }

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
pub trait NetworkDevice {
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
    fn start_command(&self, number: u64, words: &[String], kind: CommandKind) -> Result<NodeCommand, SystemError>;

    /// Sends a signal to all processes of the program's group.
    fn signal_program(&self, signal: Signal);

    /// Returns the processes of the program's group. The first process of the node leads it, and is none of them.
    fn processes_of_program(&self) -> Vec<Pid>;

    /// Takes over the output of processes that a command has left in the background.
    fn keep_late_output(&mut self, output: LateOutput);

    /// Writes to the log of the node what such processes have written since the last call.
    fn log_late_output(&mut self);
}
