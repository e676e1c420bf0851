//! Defines what a command is: a type whose fields are its arguments.
//!
//! `arguments!` declares the type and its syntax. [`Command::info`] returns its names and help, and [`Command::run`]
//! executes it. The other methods have defaults that fit most commands.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use splitbrain_core::base::{NamedService, NodeName, Span};
use splitbrain_core::store::Operation;
use splitbrain_protocols::Protocol;
use splitbrain_script as script;
use splitbrain_script::{Claim, CommandInfo, Diagnostic, LinkSelector, SourceSpan, Target};
use splitbrain_system::Settings;

use crate::state::Experiment;
use splitbrain_orchestrator::{ConsoleDescription, NodeSpec, RequestKinds, RunError, SystemPart};

/// A parsed and checked script.
pub type Script = script::Script<Arc<dyn Command>>;

/// A parsed line of a script.
pub type Statement = script::Statement<Arc<dyn Command>>;

/// A command of a script, with its arguments.
pub trait Command: Any + fmt::Debug + Send + Sync {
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

    /// Returns what the runner, checks and searches must know of the command.
    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts::default()
    }

    /// Returns the operation that the command gives to a client, with that client.
    fn operation(&self) -> Option<(NodeName, Operation)> {
        None
    }

    /// Returns what the nodes run that start after this command, if the command changes that.
    fn node_spec(&self) -> Option<NodeSpec> {
        None
    }

    /// Returns the error in a combination of arguments that are valid one by one. `place` locates the command.
    fn argument_error(&self, _place: SourceSpan) -> Option<Diagnostic> {
        None
    }

    /// Returns what the command asks of a standalone server or client, at whose console it was typed as
    /// `typed_name`. Returns `None` for operations, and for commands that consoles do not have.
    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        None
    }
}

impl dyn Command {
    /// Returns the command as a `C`, if it is one.
    pub(super) fn downcast<C: Command>(&self) -> Option<&C> {
        (self as &dyn Any).downcast_ref()
    }
}

/// The properties of a command. They are fields, because a default method is compiled once for each command.
#[derive(Default)]
pub struct CommandFacts<'c> {
    /// The node that it starts, unless that node has joined before.
    pub joins: Option<NodeName>,
    /// The name of the operation that it starts in the background.
    pub starts_operation: Option<&'c str>,
    /// The named service that it starts.
    pub service: Option<NamedService>,
    /// The duration of the workload that it begins, which continues alongside the commands that follow.
    pub workload_time: Option<Span>,
    /// Whether it waits for the end of the running workload, without beginning another.
    pub ends_workload: bool,
    /// The time that it lets pass, if it does nothing else.
    pub waits_for: Option<Span>,
    /// The fault that it injects, if a search must know of it.
    pub fault: Option<ScriptedFault>,
    /// Whether it brings servers into a state, such as dead or running, and leaves those alone that are in it.
    pub sets_state: bool,
    /// Whether it is no fault, although its command usually is.
    pub is_harmless: bool,
    /// The mark that it sets for a search.
    pub fault_mark: Option<FaultMark>,
    /// Whether the result of this check comes after the command: at the end of a workload, or from a golden file. Any
    /// other check is undecided if it ends without a result.
    pub is_decided_later: bool,
    /// The condition that it checks, if it is `expect`.
    pub claim: Option<&'c Claim>,
    /// The protocols for which it declares the script to be valid. Servers run the first one.
    pub protocols: &'c [&'static Protocol],
    /// The seed that it sets.
    pub seed: Option<u64>,
    /// The name of the snapshot that it takes.
    pub snapshot_name: Option<&'c str>,
    /// Whether it may come between a typed line that ends a program, and its `expect exit`.
    pub may_precede_expected_exit: bool,
    /// Whether it runs a test that orders further commands.
    pub takes_orders: bool,
    /// Whether it starts only clients, and leaves the servers to such a test.
    pub starts_no_server: bool,
    /// Whether it adds a check that `probe` repeats.
    pub adds_health_check: bool,
    /// Whether it fails the run unless a command of the user exits with 0.
    pub checks_exit_code: bool,
    /// Whether it types a line at programs.
    pub types_line: bool,
    /// Whether it runs a user's command or types a line, which may change keys.
    pub may_write_keys: bool,
    /// Whether it tells the master how to find the leader of servers that do not report their role.
    pub tells_leader: bool,
    /// The servers to which an option limits it, if it is `role` or `workload`.
    pub limited_to: Option<&'c [Target]>,
    /// Whether it divides the servers by their number, without naming them.
    pub divides_servers: bool,
    /// What it needs of the nodes.
    pub needs: NodeNeeds,
    /// What it needs of the system under test.
    pub system_need: SystemNeed,
    /// Whether the servers of an earlier `run` line may meet that need, because the command can select them.
    pub selects_servers: bool,
    /// The part of the system that it describes, if it is `console`.
    pub console_line: Option<ConsoleDescription>,
    /// The driver that it gives to clients, if it is `driver`.
    pub driver: Option<&'c [String]>,
    /// Whether it sends later requests to the drivers, if it is `route`.
    pub routes_to_drivers: Option<bool>,
    /// The name of the action that it declares.
    pub declares_action: Option<&'c str>,
    /// The name of the action that it performs.
    pub performs_action: Option<&'c str>,
    /// The words for which it cannot be part of another command, because it must be certain to run.
    pub needs_own_line: Option<&'static str>,
    /// Whether its arguments make it take time, although its phase does not say so.
    pub takes_time: bool,
    /// The part of it that needs a protocol with a leader.
    pub(super) leader_use: Option<LeaderUse>,
}

/// The part of a command that is about the leader.
pub(super) enum LeaderUse {
    WholeCommand,
    ClusterOptions,
    Expectation,
    /// An expectation with `for`, which must see every change of the leader.
    LastingExpectation,
    /// `expect term`, for which only servers with leaders have a value.
    Term,
}

/// A fault in a script that a search treats specially.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptedFault {
    /// `crash s1`, without a later point.
    CrashNow,
    /// `disk s1 torn`, for this server alone.
    TornDisk(NodeName),
    /// `duplicate * …`, for all senders and message types, and without an end.
    DuplicateEverything,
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

/// What a command needs of the nodes. Scripts are checked against this before they run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeNeeds {
    /// Whether nodes must have a network of their own.
    pub network: bool,
    /// The requests that servers must take.
    pub requests: RequestKinds,
    /// The server that gets requests, if the command names one.
    pub server: Option<NodeName>,
    /// Whether client nodes must run adapters.
    pub client_adapters: bool,
}

impl NodeNeeds {
    pub(super) const NONE: Self =
        Self { network: false, requests: RequestKinds::Nothing, server: None, client_adapters: false };
    pub(super) const NETWORK: Self = Self { network: true, ..Self::NONE };
}

/// What a command needs of the system under test. A script whose system lacks it is refused before it runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SystemNeed {
    /// It works with every system.
    #[default]
    Nothing,
    /// This part.
    Part(SystemPart),
    /// Both the store and the chain.
    StoreAndChain,
    /// The store or the chain.
    State,
    /// The store, the chain, or what programs print on terminals.
    StateOrOutput,
    /// A way to write or to read.
    Operations,
    /// A declared `agreement`, and anything to check.
    Promises,
    /// The node protocol. The text says what programs with sockets do not do.
    NodeProtocol(&'static str),
    /// The logs of the built-in servers.
    BuiltInLogs,
    /// An address for each node, which `network=localhost` lacks.
    OwnAddresses,
    /// The option `addresses=changing`.
    ChangingAddresses,
}

impl SystemNeed {
    /// Returns the facts of a command that has no others.
    pub(super) fn facts(self) -> CommandFacts<'static> {
        CommandFacts { system_need: self, ..CommandFacts::default() }
    }

    /// Returns those facts for a command that needs this only of the servers that it selects.
    pub(super) fn of_selected_servers(self) -> CommandFacts<'static> {
        CommandFacts { selects_servers: true, ..self.facts() }
    }
}

/// A request that a line at a console makes to a standalone server or client.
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
    /// For a server: restore links to others.
    Mend(&'c LinkSelector),
    /// For a server: restore the links to all others except these.
    Connect(&'c [Target]),
}

/// The part of its state that a standalone server prints.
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
