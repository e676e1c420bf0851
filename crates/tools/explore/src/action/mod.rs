//! The lines of a schedule as values. [`Display`] writes an action as a line of a script.
//!
//! Deliberately missing: commands and options that no search generates. A user's lines stay
//! [statements](Action::User).

pub mod intercept;
mod network;
mod operator;
mod selection;
mod server;
pub mod simpler;
#[cfg(test)]
pub mod tests;

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_commands::{EachServes, LoadRequests, ServiceGoal, Statement, joined_nodes};
use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::StallCommand;
use splitbrain_orchestrator::NodeSpec;

use crate::action::intercept::InterceptAction;
use crate::switches::ScheduleCheck;

pub use network::LinkAction;
pub use operator::OperatorAction;
pub use selection::{SelectedLinks, SelectedMessages, SelectedNodes};
pub use server::{CrashTrigger, ServerAction};
pub(crate) use server::{Impairment, ProcessAfter};

/// One line of a schedule.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// `seed 7`
    Seed(u64),
    Cluster(ClusterSetup),
    /// `nodes 3`
    Nodes(u32),
    Workload(WorkloadSetup),
    /// `None` returns to the workload's own rate.
    Load(Option<LoadSetting>),
    /// `probe within 60s each=all`
    Probe(ServiceGoal, Span),
    /// `probe`, for the health checks of the script.
    CheckHealth,
    /// `probe timeout=continue`, which stays valid whichever heals shrinking removes.
    AwaitHealth,
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs have calls"))]
    Intercept(Box<InterceptAction>),
    /// `disk all sync`
    SyncDisks(SelectedNodes),
    /// `printLeader`, which runs the command of `role`.
    PrintLeader,
    /// `stall s1 for 1ms at "main"`
    Stall(Box<StallCommand>),
    /// `nemesis begin`
    BeginPeriod,
    /// `nemesis end`
    EndPeriod,
    /// `wait 10ms`
    Wait(Span),
    Operation(KeyOperation),
    /// `joinClient c1 s2`: the server replaces those that the client had.
    Join(NodeName, NodeName),
    /// `createConnection c1 s2`: the client gets an additional server.
    Connect(NodeName, NodeName),
    /// A network fault, or the end of one.
    Link(LinkAction),
    /// A fault of a server's process, clock or disk, or the end of one.
    Server(ServerAction),
    /// What an operator does.
    Operator(OperatorAction),
    /// `awaitActions within 180s`
    AwaitActions(Span),
    /// `verify durable`
    Verify(ScheduleCheck),
    /// `verify all`
    VerifyAll,
    /// `stabilize`
    Stabilize,
    /// A line that a user wrote. It is executed as it is, and never simplified.
    User(UserCommand),
}

/// A statement of a user's script.
#[derive(Clone, Debug)]
pub struct UserCommand {
    pub statement: Statement,
    /// What nodes run from here on, if the statement is a `run`.
    pub spec: Option<Arc<NodeSpec>>,
}

impl PartialEq for UserCommand {
    fn eq(&self, other: &Self) -> bool {
        self.statement.canonical() == other.statement.canonical()
    }
}

impl Action {
    /// The line that heals all network faults.
    pub const RESET_NETWORK: Self = Self::Link(LinkAction::Reset);

    /// Returns the action that heals this fault. `None` if it is not a fault, or ends without help.
    pub fn undo(&self) -> Option<Self> {
        match self {
            Self::Link(action) => action.undo().map(Self::Link),
            Self::Server(action) => action.undo().map(Self::Server),
            _ => None,
        }
    }

    /// Returns whether the search injects a fault with this action.
    pub fn is_fault(&self) -> bool {
        self.counted_as().is_some()
    }

    /// Returns the name under which a report counts this fault. `None` if the action is no fault.
    pub fn counted_as(&self) -> Option<&'static str> {
        match self {
            Self::Link(action) => action.facts().counted_as,
            Self::Server(action) => action.facts().counted_as,
            Self::Operator(action) => Some(action.counted_as()),
            Self::Intercept(_) => Some("faults at calls"),
            _ => None,
        }
    }

    /// Returns whether the action sets the speed of links or disks.
    pub fn only_slows_down(&self) -> bool {
        match self {
            Self::Link(action) => action.facts().only_slows_down,
            Self::Server(action) => action.facts().only_slows_down,
            _ => false,
        }
    }

    /// Returns whether shrinking tries a schedule that has only this action.
    pub fn is_tried_alone(&self) -> bool {
        match self {
            Self::Link(action) => action.facts().is_tried_alone,
            Self::Server(action) => action.facts().is_tried_alone,
            Self::Operator(_) => true,
            _ => false,
        }
    }

    /// Returns the name of the command.
    pub fn command(&self) -> &str {
        match self {
            Self::Seed(_) => "seed",
            Self::Cluster(_) => "cluster",
            Self::Nodes(_) => "nodes",
            Self::Workload(_) => "workload",
            Self::Load(_) => "load",
            Self::Probe(..) | Self::CheckHealth | Self::AwaitHealth => "probe",
            Self::Intercept(_) => "intercept",
            Self::SyncDisks(_) => "disk",
            Self::PrintLeader => "printLeader",
            Self::Stall(_) => "stall",
            Self::BeginPeriod | Self::EndPeriod => "nemesis",
            Self::Wait(_) => "wait",
            Self::Operation(KeyOperation { async_id: Some(_), .. }) => "async",
            Self::Operation(operation) => operation.request.command(),
            Self::Join(..) => "joinClient",
            Self::Connect(..) => "createConnection",
            Self::Link(action) => action.facts().command,
            Self::Server(action) => action.facts().command,
            Self::Operator(action) => action.command(),
            Self::AwaitActions(_) => "awaitActions",
            Self::Verify(_) | Self::VerifyAll => "verify",
            Self::Stabilize => "stabilize",
            Self::User(user) => user.statement.typed_name,
        }
    }

    /// Returns the duration of a `wait`.
    pub fn wait_time(&self) -> Option<Span> {
        match self {
            Self::Wait(time) => Some(*time),
            Self::User(user) => user.statement.action.facts().waits_for,
            _ => None,
        }
    }

    /// Returns the duration of a `workload`.
    pub fn workload_time(&self) -> Option<Span> {
        match self {
            Self::Workload(workload) => Some(workload.time),
            Self::User(user) => user.statement.action.facts().workload_time,
            _ => None,
        }
    }

    /// Returns the nodes that the line adds to the cluster.
    pub fn joined_nodes(&self) -> Vec<NodeName> {
        match self {
            Self::Cluster(ClusterSetup { servers, clients, .. }) => {
                let servers = (1..=*servers).map(NodeName::server);
                let clients = (1..=clients.unwrap_or(0)).map(NodeName::client);
                servers.chain(clients).collect()
            }
            Self::Nodes(count) => (0..*count).map(NodeName::node).collect(),
            Self::User(user) => joined_nodes(std::slice::from_ref(&user.statement)),
            _ => Vec::new(),
        }
    }

    /// Returns whether the line is a `verify`.
    pub fn is_verify(&self) -> bool {
        matches!(self, Self::Verify(_) | Self::VerifyAll)
    }
}

impl Display for Action {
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
            Self::Workload(WorkloadSetup { name, rate, time, clients }) => {
                write!(f, "{command} {name} rate={rate} time={time}")?;
                write_option(f, "clients", *clients)
            }
            Self::Stall(stall) => stall.fmt(f),
            Self::BeginPeriod => write!(f, "{command} begin"),
            Self::EndPeriod => write!(f, "{command} end"),
            Self::Wait(time) => write!(f, "{command} {time}"),
            Self::Operation(operation) => operation.fmt(f),
            Self::Join(client, server) | Self::Connect(client, server) => write!(f, "{command} {client} {server}"),
            Self::Link(action) => action.fmt(f),
            Self::Server(action) => action.fmt(f),
            Self::Operator(action) => action.fmt(f),
            Self::AwaitActions(limit) => write!(f, "{command} within {limit}"),
            Self::Verify(check) => write!(f, "{command} {}", check.name()),
            Self::VerifyAll => write!(f, "{command} all"),
            Self::Intercept(action) => action.fmt(f),
            Self::SyncDisks(SelectedNodes::All) => write!(f, "{command} all sync"),
            Self::SyncDisks(servers) => write!(f, "{command} {servers} sync"),
            Self::AwaitHealth => write!(f, "{command} timeout=continue"),
            Self::CheckHealth | Self::Stabilize | Self::PrintLeader | Self::Load(None) => f.write_str(command),
            Self::Load(Some(LoadSetting { rate, servers, requests })) => {
                write!(f, "{command} {}", *rate as f64 / 1_000.0)?;
                write_option(f, "of", servers.clone().map(SelectedNodes::Only))?;
                write_option(f, "requests", (*requests == LoadRequests::Writes).then_some("writes"))
            }
            Self::Probe(ServiceGoal { servers, each }, limit) => {
                write!(f, "{command} within {limit}")?;
                write_option(f, "of", servers.clone().map(SelectedNodes::Only))?;
                write_option(f, "each", each.map(EachServes::word))
            }
            Self::User(user) => f.write_str(&user.statement.canonical()),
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

/// `cluster servers=3 clients=2 protocol=raft reads=index prevote=off`
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterSetup {
    pub servers: u32,
    pub clients: Option<u32>,
    /// `None` for a user's own servers, which have no name in scripts.
    pub protocol: Option<&'static str>,
    pub reads_by_index: bool,
    pub lacks_prevotes: bool,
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

/// `load 0.5 of=s1,s2`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadSetting {
    /// Thousandths of a request per second.
    pub rate: u64,
    /// `None` for all servers of the workload.
    pub servers: Option<Vec<NodeName>>,
    /// Whether reads are left out.
    pub requests: LoadRequests,
}

fn write_option(f: &mut Formatter<'_>, key: &str, value: Option<impl Display>) -> fmt::Result {
    match value {
        Some(value) => write!(f, " {key}={value}"),
        None => Ok(()),
    }
}

/// An operation of a client on one key: `put c1 x v7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyOperation {
    pub client: NodeName,
    pub key: char,
    pub request: KeyRequest,
    /// The 7 of `async o7 = …`. Without it the script waits for the response.
    pub async_id: Option<u64>,
}

/// What an operation asks for. Values are numbered: 7 is written as `v7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRequest {
    Get,
    Put(u64),
    Cas { from: u64, to: u64 },
}

impl KeyRequest {
    fn command(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Put(_) => "put",
            Self::Cas { .. } => "cas",
        }
    }
}

impl Display for KeyOperation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(id) = self.async_id {
            write!(f, "async o{id} = ")?;
        }
        write!(f, "{} {} {}", self.request.command(), self.client, self.key)?;
        match self.request {
            KeyRequest::Get => Ok(()),
            KeyRequest::Put(value) => write!(f, " v{value}"),
            KeyRequest::Cas { from, to } => write!(f, " v{from} v{to}"),
        }
    }
}

impl From<LinkAction> for Action {
    fn from(action: LinkAction) -> Self {
        Self::Link(action)
    }
}

impl From<OperatorAction> for Action {
    fn from(action: OperatorAction) -> Self {
        Self::Operator(action)
    }
}

impl From<ServerAction> for Action {
    fn from(action: ServerAction) -> Self {
        Self::Server(action)
    }
}
