//! The interface through which the orchestrator starts nodes, and finds their files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use splitbrain_core::base::placeholders::fill_in;
use splitbrain_core::base::{Incarnation, NamedServices, NodeDate, NodeName, SystemError, Time};
use splitbrain_core::fault::LookupFault;
use splitbrain_core::finding::Finding;
use splitbrain_core::wire::program_disk::DiskSetup;
use splitbrain_protocols::Protocol;

use crate::disk::NodeFiles;
use crate::hosts::host::Host;
use crate::hosts::loops::RunLoops;
use crate::node_spec::ServerProgram;
use crate::protocol_error::Transport;

/// Starts nodes.
pub trait Spawner {
    /// Returns whether the run is in real time from the beginning.
    fn run_begins_by_wall_clock(&self) -> bool {
        false
    }

    /// Returns the fallbacks that the host has forced so far.
    fn fallbacks(&self) -> Vec<Finding> {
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

    /// Leaves a server out of the lists of servers in later commands, until it starts again.
    fn note_removal(&mut self, _server: NodeName) {}

    /// Gives a dead server a new address for its next start. Returns whether it can have one.
    fn move_server(&mut self, _server: NodeName) -> bool {
        false
    }

    /// Notes that the disk of a dead server is wiped.
    fn note_wipe(&mut self, _name: NodeName) {}

    /// Returns the gap of a wiped server without a supervisor, if it may have read its old data.
    fn gap_after_wipe(&self, _name: NodeName) -> Option<Finding> {
        None
    }

    /// Returns the files that a dead server keeps through a wipe, and could read again unnoticed.
    /// The paths are for messages, and do not depend on the host.
    fn files_surviving_wipe(&self, _name: NodeName) -> BTreeSet<PathBuf> {
        BTreeSet::new()
    }

    /// Returns notes on writes that were refused, and on files that one node has written and another has missed.
    fn file_hints(&self) -> Vec<Finding> {
        Vec::new()
    }

    /// Saves the stacks of programs at a failure.
    fn save_stacks(&self, _failure: &FailureMoment<'_>) -> StackDigest {
        StackDigest::default()
    }

    /// Returns the spin loops of which supervisors are told, or `None` if the run can never start again.
    fn loops(&self) -> Option<&RunLoops> {
        None
    }

    /// Returns why the run cannot start again now.
    fn obstacle_to_rerun(&self) -> Option<String> {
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
    /// Whether a wait has timed out, so that even a thread that looks idle may be the cause.
    pub is_hang: bool,
    /// When a fault last began or ended.
    pub last_fault: Option<Time>,
    /// Whether the run ends here.
    pub stops_run: bool,
    /// Converts a time on the clock of a node.
    pub time_of_run: &'a dyn Fn(NodeName, Time) -> Option<Time>,
}

/// What the stacks of programs say about a failure.
#[derive(Default)]
pub struct StackDigest {
    /// The lines to print under the failure.
    pub text: String,
    /// The threads that hang, the latest first.
    pub hung: Vec<HungThread>,
}

/// A thread that has waited for another node since a fault, without a deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HungThread {
    /// Its node.
    pub node: NodeName,
    /// Its name and its wait, in one line.
    pub description: String,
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
    /// The last incarnation before the latest wipe of its data directory.
    pub wiped_after: Option<Incarnation>,
    /// Whether the run simulates the disks of supervised programs.
    pub may_have_disk: bool,
    /// Whether a later command may wipe the disk of a server.
    pub may_be_wiped: bool,
    /// What happens to the lookups of the node.
    pub lookups: LookupFault,
}

/// Whether an observer of the run reads the lines of steps as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineCapture {
    /// An observer reads them.
    Wanted,
    /// Nobody reads them.
    Unwanted,
}
