//! Defines what a command is: a type whose fields are its arguments.
//!
//! `arguments!` declares the type and its syntax. [`Command::info`] returns its names and help, and [`Command::run`]
//! executes it. The other methods have defaults that fit most commands.

use std::fmt;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::StallCommand;
use splitbrain_core::store::Operation;
use splitbrain_protocols::Protocol;
use splitbrain_script as script;
use splitbrain_script::{CommandInfo, Consoles, Diagnostic, LinkSelector, SourceSpan, Target};

use crate::cluster::{RequestKinds, RunError};
use crate::experiment::state::{Experiment, Settings, StartedCommands};

/// A parsed and checked script.
pub type Script = script::Script<Rc<dyn Command>>;

/// A parsed line of a script.
pub type Statement = script::Statement<Rc<dyn Command>>;

/// A command of a script, with its arguments.
pub trait Command: fmt::Debug {
    /// Returns the names and the help of the command, and where in a script it is allowed.
    fn info() -> CommandInfo
    where
        Self: Sized;

    /// Executes the command. `statement` is its line of the script.
    ///
    /// # Errors
    /// If the run cannot continue.
    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError>;

    /// Adds to the settings what must be known before the first command runs: the servers that the command joins, and
    /// the delays that it sets.
    fn prepare(&self, _settings: &mut Settings) {}

    /// Returns the node that the command starts, unless that node has joined before.
    fn joins(&self) -> Option<NodeName> {
        None
    }

    /// Returns the operation that the command gives to a client, with that client.
    fn operation(&self) -> Option<(NodeName, Operation)> {
        None
    }

    /// Returns whether the command begins a workload, which goes on beside the commands that follow.
    fn begins_workload(&self) -> bool {
        self.workload_time().is_some()
    }

    /// Returns the duration of the workload that the command begins.
    fn workload_time(&self) -> Option<Span> {
        None
    }

    /// Returns the time that the command lets pass, if it does nothing else.
    fn waits_for(&self) -> Option<Span> {
        None
    }

    /// Returns the mark that the command sets for a search.
    fn fault_mark(&self) -> Option<FaultMark> {
        None
    }

    /// Returns whether this check can run without judging anything. It then counts its own
    /// [judgments](crate::experiment::Runner::judgments); any other check is one whenever it runs.
    fn may_lack_evidence(&self) -> bool {
        false
    }

    /// Starts the commands that this one runs at nodes, and does not wait for them. Returns `None` if it runs none.
    ///
    /// # Errors
    /// If the run cannot continue.
    fn start_at_nodes(
        &self,
        _experiment: &mut Experiment,
        _statement: &Statement,
    ) -> Result<Option<StartedCommands>, RunError> {
        Ok(None)
    }

    /// Returns the protocols for which the command declares the script to be valid. Servers run the first one.
    fn protocols(&self) -> &[&'static Protocol] {
        &[]
    }

    /// Returns the seed that the command sets.
    fn seed(&self) -> Option<u64> {
        None
    }

    /// Returns the name of the snapshot that this command takes.
    fn snapshot_name(&self) -> Option<&str> {
        None
    }

    /// Returns whether servers that start after this command run a user's own program.
    fn chooses_own_program(&self) -> bool {
        false
    }

    /// Returns whether servers that start after this command run a program that talks TCP or UDP.
    fn chooses_network(&self) -> bool {
        false
    }

    /// Returns whether nodes that start after this command can have stalls.
    fn stalls_threads(&self) -> bool {
        false
    }

    /// Returns the stall that the command causes.
    fn stall_command(&self) -> Option<StallCommand> {
        None
    }

    /// Returns who reads lines such as `s1: TEXT` after this command, if it changes that.
    fn consoles(&self) -> Option<Consoles> {
        None
    }

    /// Returns whether the command may stand between a typed line that ends a program, and its `expect exit`.
    fn may_precede_expected_exit(&self) -> bool {
        false
    }

    /// Returns the words of the program that clients run if they start after this command.
    fn client_program(&self) -> Option<&[String]> {
        None
    }

    /// Returns which requests reach the program that the command chooses, if it chooses one.
    fn takes_requests(&self) -> Option<RequestKinds> {
        None
    }

    /// Returns whether the command tells the master how to find the leader of servers that do not report their role.
    fn tells_leader(&self) -> bool {
        false
    }

    /// Returns whether the command needs nodes with a network of their own.
    fn needs_network(&self) -> bool {
        false
    }

    /// Returns whether the command runs adapters at client nodes.
    fn needs_client_nodes(&self) -> bool {
        false
    }

    /// Returns whether the master or one of its clients sends requests to servers, which must then speak the node
    /// protocol.
    fn asks_servers(&self) -> bool {
        self.operation().is_some()
    }

    /// Returns the server that gets the requests, if the command names one.
    fn addressed_server(&self) -> Option<NodeName> {
        None
    }

    /// Returns what servers that do not speak the node protocol must take, if the command can work with them.
    fn asks_by_requests(&self) -> Option<RequestKinds> {
        None
    }

    /// Returns the words for which the command cannot be part of another, because it must be certain to run.
    fn needs_own_line(&self) -> Option<&'static str> {
        None
    }

    /// Returns the error in a combination of arguments that are valid one by one. `place` is the place of the
    /// command.
    fn argument_error(&self, _place: SourceSpan) -> Option<Diagnostic> {
        None
    }

    /// Returns the error of using the command under `protocol`, which has no leader.
    fn error_without_leader(&self, _protocol: &str) -> Option<String> {
        None
    }

    /// Returns what the command asks of a server or client that was started by hand, at whose console it was typed as
    /// `typed_name`. Returns `None` for operations, and for commands that consoles do not have.
    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        None
    }
}

/// A line that tells a search when to inject faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultMark {
    /// A whole period, in which the script only waits.
    For(Span),
    /// The beginning of a period, in which the following lines run.
    Begin,
    /// The end of that period.
    End,
}

/// A request that a line at a console makes to a server or client started by hand.
#[derive(Clone, Copy, Debug)]
pub enum ConsoleRequest<'c> {
    /// For a client: ask this server first.
    Attach(NodeName),
    /// Ask a server to become leader.
    Nominate(&'c [Target]),
    /// For a server: crash at once.
    Fail,
    /// Exit.
    Leave,
    /// For a server: print a part of its state.
    Show(ShownState),
    /// For a server: cut links to others.
    Cut(&'c LinkSelector),
    /// For a server: mend links to others.
    Mend(&'c LinkSelector),
    /// For a server: mend the links to all others except these.
    Connect(&'c [Target]),
}

/// The part of its state that a server started by hand prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShownState {
    /// The decided blocks.
    Blockchain,
    /// The number of decided blocks.
    Depth,
    /// The store.
    Store,
    /// The requests that wait to be decided.
    Queue,
    /// The accepted blocks, decided or not.
    Log,
    /// The role, such as leader or follower.
    Role,
    /// The links that are cut.
    BrokenLinks,
}
