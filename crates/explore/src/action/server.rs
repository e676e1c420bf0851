//! The actions that inject and heal faults of a server's process, clock and disk.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_core::base::{ClockRate, NodeName, Offset};
use splitbrain_core::fault::{ClockFault, DiskFault};
use splitbrain_core::wire::program_disk::CrashOutcome;

use crate::action::network::{SelectedNodes, write_nodes};

/// A fault of a server's process, clock or disk, or the end of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerAction {
    /// `crash s1`: a power loss.
    Crash(SelectedServers),
    /// `crash s1 after 2 outputs`: a power loss within a later step.
    CrashAt(NodeName, CrashTrigger),
    /// `crash s1 off`: cancels a [`Self::CrashAt`] that has not triggered yet.
    CancelCrash(SelectedServers),
    /// `kill s1`
    Kill(SelectedServers),
    /// `restart s1`
    Restart(SelectedServers),
    /// `restart s1 wait=none`
    RestartWithoutWait(SelectedServers),
    /// `pause s1`
    Pause(SelectedServers),
    /// `resume s1`
    Resume(SelectedServers),
    /// `nominate s1`
    Nominate(NodeName),
    /// `clock s1 jump +1s`. In a scope search the node may be a client.
    Clock(NodeName, ClockFault),
    /// `disk s1 full`
    Disk(SelectedServers, DiskFault),
}

impl ServerAction {
    pub(super) fn undo(&self) -> Option<Self> {
        match self {
            // The nemesis finds dead and doomed servers in the cluster, and would otherwise count them twice.
            Self::Crash(_) | Self::Kill(_) | Self::CrashAt(..) => None,
            Self::Pause(servers) => Some(Self::Resume(servers.clone())),
            Self::Clock(node, fault) => undo_clock_fault(*fault).map(|undo| Self::Clock(*node, undo)),
            Self::Disk(servers, fault) => match fault {
                DiskFault::Lie | DiskFault::Torn | DiskFault::Full | DiskFault::Fail(_) | DiskFault::Slow { .. } => {
                    Some(Self::Disk(servers.clone(), DiskFault::Heal))
                }
                // Nothing restores lost data.
                DiskFault::Flip { .. } | DiskFault::Wipe | DiskFault::Heal => None,
            },
            Self::CancelCrash(_)
            | Self::Restart(_)
            | Self::RestartWithoutWait(_)
            | Self::Resume(_)
            | Self::Nominate(_) => None,
        }
    }

    pub(super) fn command(&self) -> &'static str {
        match self {
            Self::Crash(_) | Self::CrashAt(..) | Self::CancelCrash(_) => "crash",
            Self::Kill(_) => "kill",
            Self::Restart(_) | Self::RestartWithoutWait(_) => "restart",
            Self::Pause(_) => "pause",
            Self::Resume(_) => "resume",
            Self::Nominate(_) => "nominate",
            Self::Clock(..) => "clock",
            Self::Disk(..) => "disk",
        }
    }
}

fn undo_clock_fault(fault: ClockFault) -> Option<ClockFault> {
    match fault {
        ClockFault::Jump { offset: Offset::Ahead(span) } => Some(ClockFault::Jump { offset: Offset::Back(span) }),
        ClockFault::Jump { offset: Offset::Back(span) } => Some(ClockFault::Jump { offset: Offset::Ahead(span) }),
        ClockFault::Rate { rate } => (rate != ClockRate::TRUE).then_some(ClockFault::Rate { rate: ClockRate::TRUE }),
    }
}

impl Display for ServerAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.command())?;
        match self {
            Self::Crash(servers)
            | Self::Kill(servers)
            | Self::Restart(servers)
            | Self::Pause(servers)
            | Self::Resume(servers) => write!(f, " {servers}"),
            Self::RestartWithoutWait(servers) => write!(f, " {servers} wait=none"),
            Self::CrashAt(server, trigger) => write!(f, " {server} {trigger}"),
            Self::CancelCrash(servers) => write!(f, " {servers} off"),
            Self::Nominate(server) => write!(f, " {server}"),
            Self::Clock(node, fault) => write!(f, " {node} {fault}"),
            Self::Disk(servers, fault) => write!(f, " {servers} {fault}"),
        }
    }
}

/// The point within a step at which a server crashes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CrashTrigger {
    /// `after 2 outputs`
    AfterOutputs(u64),
    /// `after 1 output`. It has the effect of `AfterOutputs(1)`, but the script of a seed must keep its spelling.
    AfterFirstOutput,
    /// `after 2 calls`, for a program whose disk calls a supervisor sees.
    AfterCalls(u64),
    /// `at call 7 torn`, where calls are counted from the server's first start.
    AtCall(u64, Option<CrashOutcome>),
    /// `when sends vote to s2`
    Sends {
        /// The message type.
        kind: Arc<str>,
        /// The recipients.
        to: SelectedNodes,
        /// Whether the server crashes before the message leaves.
        is_before: bool,
    },
}

impl Display for CrashTrigger {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::AfterOutputs(count) => write!(f, "after {count} outputs"),
            Self::AfterFirstOutput => f.write_str("after 1 output"),
            Self::AfterCalls(count) => write!(f, "after {count} calls"),
            Self::AtCall(call, None) => write!(f, "at call {call}"),
            Self::AtCall(call, Some(outcome)) => write!(f, "at call {call} {}", outcome.word()),
            Self::Sends { kind, to, is_before } => {
                write!(f, "when sends {kind} to {to}{}", if *is_before { " before" } else { "" })
            }
        }
    }
}

/// The servers that an action applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SelectedServers {
    /// `all`
    All,
    /// `s1,s3`
    Only(Vec<NodeName>),
}

impl From<NodeName> for SelectedServers {
    fn from(server: NodeName) -> Self {
        Self::Only(vec![server])
    }
}

impl Display for SelectedServers {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Only(servers) => write_nodes(f, servers),
        }
    }
}
