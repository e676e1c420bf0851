//! Hosts: nodes as the cluster sees them.
//!
//! A [`Spawner`] starts a node and returns its [`Host`]. `memory.rs` keeps a built-in node in the master's memory. The
//! hosts of processes are in splitbrain-process. `networked` has what the cluster knows of a program with a network,
//! and `control.rs` the operations that only some runtimes have.
//!
//! `interruption.rs` stops a run early, `cancellation.rs` stops one command of the prompt, and `waits.rs` tells the user
//! what takes long. `loops.rs` has the spin loops of which supervisors are told.
//!
//! Deliberately missing: the event queue and the links between nodes. A host knows no other node.

mod cancellation;
mod control;
mod interruption;
mod loops;
mod mailbox;
mod memory;
mod networked;
mod output_pipe;
mod placeholders;
mod waits;
mod wall_clock;

pub use cancellation::Cancellation;
pub use control::{DiskAnswer, NetworkDevice, ProgramOutput, SteppedProcess, WallClockProgram};
pub use interruption::{Interruption, SignalEffect};
pub use loops::{LoopDiscovery, RunLoops};
pub use mailbox::SupervisorMailbox;
pub use memory::InMemory;
#[cfg(test)]
pub use memory::MemoryHost;
pub use networked::{
    CommandResult, ErrorStream, NodeCommand, Ports, ProgramEnd, ReadinessProbe, ReadinessSigns, Startup, how_it_died,
};
pub use output_pipe::OutputPipe;
pub use placeholders::{Servers, fill_in_with_network, is_service_list};
pub use waits::{OngoingWait, RunPosition, Waits};
pub use wall_clock::WallClock;

use std::any::Any;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use splitbrain_core::base::placeholders::fill_in;
use splitbrain_core::base::{Incarnation, NamedServices, NodeDate, NodeName, SystemError, Time};
use splitbrain_core::gap::Gap;
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::program_disk::DiskSetup;
use splitbrain_protocols::Protocol;
use splitbrain_protocols::node::{StepInput, StepOutput};

use crate::disk::NodeFiles;
use crate::node_spec::ServerProgram;
use crate::protocol_error::{ProtocolError, Transport};
use crate::runtime::Runtime;

/// A node from its start to its end. `kill`, `close` and `wait` do nothing by default, because a node in memory ends
/// when it is dropped.
pub trait Host {
    /// Returns how the node runs. Its first step may change that.
    fn runtime(&self) -> Runtime;

    /// Runs one step: gives the node an input, and collects everything that it outputs until it is done. Use
    /// `take_step`, which also runs the first one.
    ///
    /// # Errors
    /// The node broke the protocol, or died.
    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError>;

    /// Returns the host with which the node continues after its first step, if that is another one: a program may turn
    /// out to run in another way than it was started.
    fn successor(&mut self) -> Option<Box<dyn Host>> {
        None
    }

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

    /// Returns whether the node is ready, and what it has said in `init_ok`.
    fn startup(&self) -> Startup {
        Startup::Ready { agreement: None }
    }

    /// Returns the node as a process that works in steps, if it is one.
    fn stepped(&mut self) -> Option<&mut dyn SteppedProcess> {
        None
    }

    /// Returns the node as a program in real time, if it is one.
    fn real_time(&mut self) -> Option<&mut dyn WallClockProgram> {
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

    /// Returns the cause and the remedy if only the host keeps programs from running under the supervisor.
    fn missing_supervisor(&self) -> Option<String> {
        None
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

    /// Replaces the placeholders in text from the script, such as `{name}`, by those of a server.
    fn fill_in(&self, word: &str, server: NodeName) -> String {
        fill_in(word, server)
    }

    /// Returns the protocol that a trace means by this name.
    fn protocol_named(&self, name: &str) -> Option<&'static Protocol> {
        Protocol::named(name)
    }

    /// Returns the location of a node's files. It is asked for once, and stays the same when the node starts again.
    fn files(&mut self, name: NodeName) -> NodeFiles;

    /// Returns the log of a node, if it is a process.
    fn log_of(&self, _name: NodeName) -> Option<PathBuf> {
        None
    }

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

    /// Saves the user's files in all directories of the nodes, which have ended. Returns the nodes that have moved any.
    fn save_all_user_files(&self) -> BTreeSet<NodeName> {
        BTreeSet::new()
    }

    /// Saves the stacks of programs at a failure. Returns the lines to print under it.
    fn save_stacks(&self, _failure: &FailureMoment<'_>) -> String {
        String::new()
    }

    /// Returns the spin loops of which supervisors are told, or `None` if the run can never start again.
    fn loops(&self) -> Option<&RunLoops> {
        None
    }

    /// Returns why the run cannot start again now. In an interactive run, the user may have edited files.
    fn obstacle_to_rerun(&self, _is_interactive: bool) -> Option<String> {
        None
    }

    /// Resets all files for another attempt at the run. All hosts have been dropped.
    ///
    /// # Errors
    /// A file cannot be removed or restored.
    fn reset(&mut self) -> Result<(), SystemError> {
        Ok(())
    }

    /// Starts a node that waits for `init`.
    ///
    /// # Errors
    /// The process cannot be started, or a node in memory cannot run the program.
    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError>;
}

/// What a spawner needs to know of a failure.
pub struct FailureMoment<'a> {
    /// The time of the run.
    pub now: Time,
    /// The command that was being executed.
    pub command: &'a str,
    /// The ids of the commands at nodes for which it has waited.
    pub awaited_commands: &'a [u64],
    /// The names that the script has given to servers.
    pub services: &'a NamedServices,
    /// The message for the user.
    pub text: &'a str,
    /// Whether the run has waited in vain, so that even a thread that looks idle may be the cause.
    pub is_hang: bool,
    /// Whether the run ends here.
    pub stops_run: bool,
    /// Converts a time on the clock of a node.
    pub time_of_run: &'a dyn Fn(NodeName, Time) -> Option<Time>,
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
