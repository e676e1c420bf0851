//! The lines of a schedule as values. [`Display`] writes an action as a line of a script.
//!
//! Code that treats faults differently matches on them without a wildcard arm, so the compiler names every place that
//! must handle a new one.
//!
//! Deliberately missing: commands and options that no search generates. A user's lines stay
//! [statements](Action::User).

mod network;
mod server;
#[cfg(test)]
mod tests;

use std::fmt::{self, Display, Formatter};

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::StallCommand;
use splitbrain_sim::experiment::{Statement, joined_nodes};

use crate::switches::ScheduleCheck;

pub use network::{LinkAction, SelectedLinks, SelectedMessages, SelectedNodes};
pub use server::{CrashTrigger, SelectedServers, ServerAction};

/// One line of a schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Setup(SetupAction),
    /// `wait 10ms`
    Wait(Span),
    Client(ClientAction),
    /// A network fault, or the end of one.
    Link(LinkAction),
    /// A fault of a server's process, clock or disk, or the end of one.
    Server(ServerAction),
    Check(CheckAction),
    /// A line that a user wrote. It is executed as it is, and never simplified.
    User(UserCommand),
}

/// A statement of a user's script.
#[derive(Clone, Debug)]
pub struct UserCommand(pub Statement);

impl PartialEq for UserCommand {
    fn eq(&self, other: &Self) -> bool {
        self.0.canonical() == other.0.canonical()
    }
}

impl Eq for UserCommand {}

impl Action {
    /// The last line of most schedules.
    pub const VERIFY_ALL: Self = Self::Check(CheckAction::VerifyAll);
    /// The line that heals all network faults.
    pub const RESET_NETWORK: Self = Self::Link(LinkAction::Reset);

    /// Returns the action that heals this fault. `None` if it is not a fault, or ends without help.
    pub fn undo(&self) -> Option<Self> {
        match self {
            Self::Link(action) => action.undo().map(Self::Link),
            Self::Server(action) => action.undo().map(Self::Server),
            Self::Setup(_) | Self::Wait(_) | Self::Client(_) | Self::Check(_) | Self::User(_) => None,
        }
    }

    /// Returns the name of the command.
    pub fn command(&self) -> &str {
        match self {
            Self::Setup(action) => action.command(),
            Self::Wait(_) => "wait",
            Self::Client(action) => action.command(),
            Self::Link(action) => action.command(),
            Self::Server(action) => action.command(),
            Self::Check(action) => action.command(),
            Self::User(UserCommand(statement)) => statement.typed_name,
        }
    }

    /// Returns the duration of a `wait`.
    pub fn wait_time(&self) -> Option<Span> {
        match self {
            Self::Wait(time) => Some(*time),
            Self::User(UserCommand(statement)) => statement.action.waits_for(),
            _ => None,
        }
    }

    /// Returns the duration of a `workload`.
    pub fn workload_time(&self) -> Option<Span> {
        match self {
            Self::Setup(SetupAction::Workload(workload)) => Some(workload.time),
            Self::User(UserCommand(statement)) => statement.action.workload_time(),
            _ => None,
        }
    }

    /// Returns the nodes that the line adds to the cluster.
    pub fn joined_nodes(&self) -> Vec<NodeName> {
        match self {
            Self::Setup(SetupAction::Cluster(ClusterSetup { servers, clients, .. })) => {
                (1..=*servers).map(NodeName::server).chain((1..=clients.unwrap_or(0)).map(NodeName::client)).collect()
            }
            Self::Setup(SetupAction::Nodes(count)) => (0..*count).map(NodeName::node).collect(),
            Self::User(UserCommand(statement)) => joined_nodes(std::slice::from_ref(statement)),
            _ => Vec::new(),
        }
    }

    /// Returns whether the line is a `verify`.
    pub fn is_verify(&self) -> bool {
        matches!(self, Self::Check(CheckAction::Verify(_) | CheckAction::VerifyAll))
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Setup(action) => action.fmt(f),
            Self::Wait(time) => write!(f, "wait {time}"),
            Self::Client(action) => action.fmt(f),
            Self::Link(action) => action.fmt(f),
            Self::Server(action) => action.fmt(f),
            Self::Check(action) => action.fmt(f),
            Self::User(UserCommand(statement)) => f.write_str(&statement.canonical()),
        }
    }
}

/// Returns the script that has one line for each action.
pub fn script_of<'a>(actions: impl IntoIterator<Item = &'a Action>) -> String {
    actions.into_iter().map(|action| format!("{action}\n")).collect()
}

/// Returns the sum of the waits among these actions, or `None` if there are none.
pub fn total_wait<'a>(actions: impl IntoIterator<Item = &'a Action>) -> Option<Span> {
    actions.into_iter().filter_map(Action::wait_time).reduce(|sum, time| sum + time)
}

/// A line that configures or structures a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetupAction {
    /// `seed 7`
    Seed(u64),
    Cluster(ClusterSetup),
    /// `nodes 3`
    Nodes(u32),
    Workload(WorkloadSetup),
    /// `stall s1 for 1ms at "main"`
    Stall(Box<StallCommand>),
    /// `nemesis begin`
    BeginPeriod,
    /// `nemesis end`
    EndPeriod,
}

/// `cluster servers=3 clients=2 protocol=raft reads=index prevote=off`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterSetup {
    pub servers: u32,
    pub clients: Option<u32>,
    /// `None` for a user's own servers, which have no name in scripts.
    pub protocol: Option<&'static str>,
    pub reads_by_index: bool,
    pub lacks_prevotes: bool,
}

impl ClusterSetup {
    /// Returns the line that sets only the number of servers.
    pub fn with_servers(servers: u32) -> Self {
        Self { servers, clients: None, protocol: None, reads_by_index: false, lacks_prevotes: false }
    }
}

/// `workload lin-kv rate=20 time=16s clients=9`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadSetup {
    pub name: String,
    /// Requests per second.
    pub rate: u32,
    pub time: Span,
    pub clients: Option<u32>,
}

impl SetupAction {
    pub fn command(&self) -> &'static str {
        match self {
            Self::Seed(_) => "seed",
            Self::Cluster(_) => "cluster",
            Self::Nodes(_) => "nodes",
            Self::Workload(_) => "workload",
            Self::Stall(_) => "stall",
            Self::BeginPeriod | Self::EndPeriod => "nemesis",
        }
    }
}

impl Display for SetupAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let command = self.command();
        match self {
            Self::Seed(seed) => write!(f, "{command} {seed}"),
            Self::Cluster(ClusterSetup { servers, clients, protocol, reads_by_index, lacks_prevotes }) => {
                write!(f, "{command} servers={servers}")?;
                write_option(f, "clients", *clients)?;
                write_option(f, "protocol", *protocol)?;
                write_option(f, "reads", reads_by_index.then_some("index"))?;
                write_option(f, "prevote", lacks_prevotes.then_some("off"))
            }
            Self::Nodes(count) => write!(f, "{command} {count}"),
            Self::Stall(stall) => stall.fmt(f),
            Self::BeginPeriod => write!(f, "{command} begin"),
            Self::EndPeriod => write!(f, "{command} end"),
            Self::Workload(WorkloadSetup { name, rate, time, clients }) => {
                write!(f, "{command} {name} rate={rate} time={time}")?;
                write_option(f, "clients", *clients)
            }
        }
    }
}

fn write_option(f: &mut Formatter<'_>, key: &str, value: Option<impl Display>) -> fmt::Result {
    value.map_or(Ok(()), |value| write!(f, " {key}={value}"))
}

/// A line that tells a client what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAction {
    /// `put c1 x v7`: the script waits for the answer.
    Call(KeyOperation),
    /// `async o7 = put c1 x v7`: the script continues at once.
    Async { number: u64, operation: KeyOperation },
    /// `joinClient c1 s2`: the server replaces those that the client had.
    Join { client: NodeName, server: NodeName },
    /// `createConnection c1 s2`: the client gets an additional server.
    Connect { client: NodeName, server: NodeName },
}

/// An operation of a client on one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyOperation {
    pub client: NodeName,
    pub key: char,
    pub request: KeyRequest,
}

/// What an operation asks for. Values are numbered: 7 is written as `v7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRequest {
    Get,
    Put(u64),
    Cas { from: u64, to: u64 },
}

impl ClientAction {
    fn command(&self) -> &'static str {
        match self {
            Self::Call(operation) => operation.command(),
            Self::Async { .. } => "async",
            Self::Join { .. } => "joinClient",
            Self::Connect { .. } => "createConnection",
        }
    }
}

impl Display for ClientAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let command = self.command();
        match self {
            Self::Call(operation) => operation.fmt(f),
            Self::Async { number, operation } => write!(f, "{command} o{number} = {operation}"),
            Self::Join { client, server } | Self::Connect { client, server } => {
                write!(f, "{command} {client} {server}")
            }
        }
    }
}

impl KeyOperation {
    fn command(&self) -> &'static str {
        match self.request {
            KeyRequest::Get => "get",
            KeyRequest::Put(_) => "put",
            KeyRequest::Cas { .. } => "cas",
        }
    }
}

impl Display for KeyOperation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.command(), self.client, self.key)?;
        match self.request {
            KeyRequest::Get => Ok(()),
            KeyRequest::Put(value) => write!(f, " v{value}"),
            KeyRequest::Cas { from, to } => write!(f, " v{from} v{to}"),
        }
    }
}

/// A line that checks the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckAction {
    /// `verify durable`
    Verify(ScheduleCheck),
    /// `verify all`
    VerifyAll,
    /// `stabilize`
    Stabilize,
}

impl CheckAction {
    fn command(self) -> &'static str {
        match self {
            Self::Verify(_) | Self::VerifyAll => "verify",
            Self::Stabilize => "stabilize",
        }
    }
}

impl Display for CheckAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.command())?;
        match self {
            Self::Verify(check) => write!(f, " {}", check.name()),
            Self::VerifyAll => f.write_str(" all"),
            Self::Stabilize => Ok(()),
        }
    }
}

impl From<SetupAction> for Action {
    fn from(action: SetupAction) -> Self {
        Self::Setup(action)
    }
}

impl From<ClientAction> for Action {
    fn from(action: ClientAction) -> Self {
        Self::Client(action)
    }
}

impl From<LinkAction> for Action {
    fn from(action: LinkAction) -> Self {
        Self::Link(action)
    }
}

impl From<ServerAction> for Action {
    fn from(action: ServerAction) -> Self {
        Self::Server(action)
    }
}

impl From<CheckAction> for Action {
    fn from(action: CheckAction) -> Self {
        Self::Check(action)
    }
}
