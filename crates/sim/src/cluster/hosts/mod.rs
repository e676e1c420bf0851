//! Hosts: nodes as the cluster sees them.
//!
//! A [`Spawner`] starts a node and returns its [`Host`]. `memory.rs` keeps a built-in node in the master's memory. The
//! hosts of processes are in splitbrain-process. `networked` has what the cluster knows of a program with a network.
//!
//! `interruption.rs` stops a run early, `cancellation.rs` stops one command of the prompt, and `waits.rs` tells the user
//! what takes long.
//!
//! Deliberately missing: the event queue and the links between nodes. A host knows no other node.

mod cancellation;
mod interruption;
mod memory;
mod networked;
mod placeholders;
mod waits;
mod wall_clock;

pub use cancellation::Cancellation;
pub use interruption::{Interruption, SignalEffect};
pub use memory::InMemory;
#[cfg(test)]
pub use memory::MemoryHost;
pub use networked::{
    CommandResult, ErrorStream, ExitSlot, NetworkDevice, NodeCommand, Ports, ProgramEnd, ReadinessProbe,
    ReadinessSigns, SteppedNetwork, how_it_died,
};
pub use placeholders::{Servers, fill_in_with_network};
pub use splitbrain_core::base::placeholders::fill_in;
pub use waits::{OngoingWait, Waits};
pub use wall_clock::WallClock;

use std::any::Any;
use std::path::Path;

use nix::poll::PollFd;
use splitbrain_core::base::{Incarnation, NodeDate, NodeName, SystemError, Time};
use splitbrain_core::gap::Gap;
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::program_disk::{DiskCall, DiskLoss, DiskOrder, DiskSetup};
use splitbrain_core::wire::supervisor::Observation;
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput, refusal_of_message};
use splitbrain_protocols::{Consistency, Protocol};

use crate::cluster::disk::NodeFiles;
use crate::cluster::node_spec::ServerProgram;
use crate::cluster::protocol_error::{ProtocolError, Transport};

/// A node from its start to its end. `kill`, `close` and `wait` do nothing by default, because a node in memory ends
/// when it is dropped.
pub trait Host {
    /// Runs one step: gives the node an input, and collects everything that it outputs until it is done. Use
    /// `take_step`, which also runs the first one.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError>;

    /// Returns the host with which the node goes on after its first step, if that is another one: a program may turn
    /// out to run in another way than it was started.
    fn successor(&mut self) -> Option<Box<dyn Host>> {
        None
    }

    /// Queues the input of a later step, which [`send_ahead`](Self::send_ahead) sends. The next steps must get the
    /// queued inputs in their order. Returns false if the node cannot have one more input ahead.
    fn give_ahead(&mut self, _header: StepHeader, _input: StepInput<'_>) -> bool {
        false
    }

    /// Sends the node its queued inputs, so that it may work on them while other nodes work.
    fn send_ahead(&mut self) {}

    /// Returns a piece of the node's state, or `None` if the node does not show that part.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn inspect(&mut self, _question: &Inspect) -> Result<Option<InspectOk>, ProtocolError> {
        Ok(None)
    }

    /// Returns the machine of a server in memory: see [`AnyMachine::as_any`](splitbrain_core::machine::AnyMachine::as_any).
    fn machine(&self) -> Option<&dyn Any> {
        None
    }

    /// Returns whether the node speaks the node protocol itself. Programs for Maelstrom do not: they do not report
    /// their files, and carry out a request again that comes again.
    fn speaks_node_protocol(&self) -> bool {
        true
    }

    /// Returns whether the node runs under the supervisor, where it has a date beside its monotonic clock.
    fn is_supervised(&self) -> bool {
        false
    }

    /// Returns the observations that a supervisor has reported since the last call.
    fn take_observations(&mut self) -> Vec<Observation> {
        Vec::new()
    }

    /// Returns whether a supervisor simulates the node's disk.
    fn has_program_disk(&self) -> bool {
        false
    }

    /// Returns the disk calls that such a supervisor has reported since the last call.
    fn take_disk_calls(&mut self) -> Vec<DiskCall> {
        Vec::new()
    }

    /// Gives such a supervisor an order, between two steps. The inner error is a failure of the host's files.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn order_disk(&mut self, _order: &DiskOrder) -> Result<Result<DiskAnswer, SystemError>, ProtocolError> {
        Ok(Ok(DiskAnswer::default()))
    }

    /// Returns whether the node has answered `init`, or met its readiness conditions.
    fn is_ready(&self) -> bool {
        true
    }

    /// Returns how the servers with this program agree, if the program has said so in `init_ok`.
    fn agreement(&self) -> Option<Consistency> {
        None
    }

    /// Returns the program if it runs in real time. Other nodes only work in steps.
    fn as_wall_clock_program(&mut self) -> Option<&mut dyn WallClockProgram> {
        None
    }

    /// Returns the readiness probe of a node with its own network, in virtual or in real time. No other node has one.
    fn readiness_probe(&mut self) -> Option<&mut ReadinessProbe> {
        None
    }

    /// Returns the node if it has its own network in virtual time.
    fn as_stepped_network(&mut self) -> Option<&mut dyn SteppedNetwork> {
        None
    }

    /// Ends the node at once. It is dead when this returns.
    fn kill(&mut self) {}

    /// Ends the input of a user's program, so that the program can exit. Other nodes are killed.
    fn close(&mut self) {
        self.kill();
    }

    /// Waits until the node has exited after [`Host::close`].
    ///
    /// # Errors
    /// The program had died before, broke the protocol at the end, or had to be killed.
    fn wait(&mut self) -> Result<(), ProtocolError> {
        Ok(())
    }

    /// Ends the host after [`Host::wait`]. The process may stay for the next run.
    fn retire(self: Box<Self>) {}

    /// Returns the process of the node, unless the node is in memory.
    fn process(&self) -> Option<&dyn HostedProcess> {
        None
    }

    /// Returns the last lines of the node's standard error, which messages to the user call its log.
    fn last_stderr_lines(&self) -> Vec<String> {
        self.process().map(|process| process.last_log_lines(0)).unwrap_or_default()
    }

    /// Returns why the node refused a message of `from`, if the last line of its log says so. Clients exit after a message that
    /// they cannot read, and the fault is the sender's.
    fn refused_message(&self, from: NodeName) -> Option<String> {
        let last = self.last_stderr_lines().pop()?;
        last.strip_prefix(&refusal_of_message(from)).map(str::to_owned)
    }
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

/// The process of a node, as the cluster sees it.
pub trait HostedProcess {
    /// Returns the file with its standard error.
    fn log(&self) -> &Path;

    /// Returns the last lines of that file, ignoring its first `offset` bytes.
    fn last_log_lines(&self, offset: u64) -> Vec<String>;

    /// Returns the error of this machine if its disk is too full for the node's files. No node can work then.
    fn full_disk(&self) -> Option<SystemError>;

    /// Returns the socket on which a program listens that has not answered `init`.
    fn listener(&self) -> Option<Transport>;

    /// Returns whether this is a program under test that has got `init`, and has not answered it.
    fn owes_init_ok(&self) -> bool;

    /// Stops a user's program until [`resume`](Self::resume).
    fn pause(&self);

    /// Lets a stopped program continue.
    fn resume(&self);
}

/// Runs a step of a node. The first step may replace the host: see [`Host::successor`].
///
/// # Errors
/// The node broke the protocol, or died.
pub fn take_step(
    host: &mut Box<dyn Host>,
    header: StepHeader,
    input: StepInput<'_>,
    output: &mut StepOutput,
) -> Result<(), ProtocolError> {
    let result = host.step(header, input, output);
    if let StepInput::Init(_) = input
        && let Some(successor) = host.successor()
    {
        *host = successor;
    }
    result
}

/// A program that runs in real time: it works whenever it wants to, and the master reads its output when there is
/// some.
pub trait WallClockProgram: Host {
    /// Reads the next output of the program, if there is one.
    ///
    /// # Errors
    /// The program broke the protocol, or died.
    fn read_output(&mut self) -> Result<Option<ProgramOutput>, ProtocolError>;

    /// Returns the file descriptors that are ready when the program has output, or can take more input that
    /// waits for it.
    fn poll_fds(&self) -> Vec<PollFd<'_>>;

    /// Returns the program if it has its own network.
    fn as_networked(&mut self) -> Option<&mut dyn NetworkDevice> {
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

/// Starts nodes.
pub trait Spawner {
    /// Returns whether the run is in real time from the beginning.
    fn run_begins_by_wall_clock(&self) -> bool {
        false
    }

    /// Returns the fallbacks that the host has forced so far.
    fn fallbacks(&self) -> Vec<Gap> {
        Vec::new()
    }

    /// Returns whether nodes work in parallel with the master.
    fn runs_nodes_in_parallel(&self) -> bool {
        false
    }

    /// Starts the processes of these nodes together, if that is possible. Each node must be spawned afterwards.
    ///
    /// # Errors
    /// A process cannot be started.
    fn prepare(
        &mut self,
        _names: &[NodeName],
        _program: &ServerProgram,
        _beginning: Beginning,
    ) -> Result<(), SystemError> {
        Ok(())
    }

    /// Replaces the placeholders in a text of the user's, such as `{name}`, by those of a server.
    fn fill_in(&self, word: &str, server: NodeName) -> String {
        fill_in(word, server)
    }

    /// Returns the protocol that a trace means by this name.
    fn protocol_named(&self, name: &str) -> Option<&'static Protocol> {
        Protocol::named(name)
    }

    /// Returns the location of a node's files. It is asked for once, and stays the same when the node starts again.
    fn files(&mut self, name: NodeName) -> NodeFiles;

    /// Returns the `{data}` directory that a node has if it runs a program with sockets.
    fn files_of_socket_program(&self, _name: NodeName) -> Option<NodeFiles> {
        None
    }

    /// Returns a node that listens on a socket, and that was prepared but not yet spawned.
    fn prepared_listener(&self) -> Option<(NodeName, Transport)> {
        None
    }

    /// Notes a command line before a node runs it, because the command may move the user's files.
    fn before_command(&self, _words: &[String]) {}

    /// Saves the user's files that a node has moved to its disk, before a fault changes what is there.
    fn save_user_files(&self, _name: NodeName) {}

    /// Starts a node that waits for `init`.
    ///
    /// # Errors
    /// The process cannot be started, or a node in memory cannot run the program.
    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError>;
}

/// What a spawner needs to know of a node.
#[derive(Clone, Copy, Debug)]
pub struct NodeStart<'a> {
    /// The name of the node.
    pub name: NodeName,
    /// The program of the servers, which also decides what a client runs.
    pub program: &'a ServerProgram,
    /// The location of the node's files: that of [`Spawner::files`].
    pub files: &'a NodeFiles,
    /// Whether the lines of its steps are needed as text.
    pub lines: LineCapture,
    /// What the program can observe before `init`.
    pub beginning: Beginning,
    /// The simulated disk that the node gets if it runs under the supervisor.
    pub disk: Option<&'a DiskSetup>,
}

/// What a program can find out before it gets `init`.
#[derive(Clone, Copy, Debug)]
pub struct Beginning {
    /// What the node's clock shows when the program starts.
    pub now: Time,
    /// The node's date, if it runs under the supervisor.
    pub date: NodeDate,
    /// The seed of all randomness in the program.
    pub seed: u64,
    /// How often the node was started before.
    pub incarnation: Incarnation,
    /// Whether the run simulates the disks of supervised programs.
    pub may_have_disk: bool,
}

/// Whether an observer of the run reads the lines of steps as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineCapture {
    /// An observer reads them.
    Wanted,
    /// Nobody reads them.
    Unwanted,
}
