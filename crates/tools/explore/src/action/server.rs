//! The actions that inject and heal faults of a server's process, clock and disk.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::{ClockFault, DiskAccess, DiskFault};
use splitbrain_core::wire::program_disk::CrashOutcome;

use crate::action::network::SelectedNodes;

/// A fault of a server's process, clock or disk, or the end of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerAction {
    /// `crash s1`: a power loss.
    Crash(SelectedNodes),
    /// `crash s1 after 2 outputs`: a power loss within a later step.
    CrashAt(NodeName, CrashTrigger),
    /// `crash s1 off`: cancels a [`Self::CrashAt`] that has not triggered yet.
    CancelCrash(SelectedNodes),
    /// `kill s1`
    Kill(SelectedNodes),
    /// `stop s1 timeout=kill`, or `stop s1 signal=KILL`
    Stop {
        /// The servers.
        servers: SelectedNodes,
        /// Whether they get SIGTERM.
        is_graceful: bool,
    },
    /// `restart all within 60s`
    RestartWithin(Span),
    /// `restart s1`
    Restart(SelectedNodes),
    /// `restart s1 wait=none`
    RestartWithoutWait(SelectedNodes),
    /// `pause s1`
    Pause(SelectedNodes),
    /// `resume s1`
    Resume(SelectedNodes),
    /// `nominate s1`
    Nominate(NodeName),
    /// `clock s1 jump +1s`. In a scope search the node may be a client.
    Clock(NodeName, ClockFault),
    /// `disk s1 full`
    Disk(SelectedNodes, DiskFault),
    /// `disk s1 fail syncs in "wal/*"`. The pattern needs no escapes.
    FailFiles(NodeName, DiskAccess, Arc<str>),
}

impl ServerAction {
    pub(super) fn undo(&self) -> Option<Self> {
        match self {
            // The nemesis finds dead and doomed servers in the cluster, and would otherwise count them twice.
            Self::Crash(_) | Self::Kill(_) | Self::CrashAt(..) | Self::Stop { .. } => None,
            Self::Pause(servers) => Some(Self::Resume(servers.clone())),
            Self::Clock(_, ClockFault::Rate { rate: ClockRate::TRUE }) => None,
            Self::Clock(node, fault) => Some(Self::Clock(*node, undo_clock_fault(*fault))),
            // Nothing restores lost data.
            Self::Disk(_, DiskFault::Flip { .. } | DiskFault::Wipe | DiskFault::Heal) | Self::Nominate(_) => None,
            Self::Disk(..) | Self::FailFiles(..) => Some(Self::Disk(self.targets(), DiskFault::Heal)),
            Self::CancelCrash(_)
            | Self::Restart(_)
            | Self::RestartWithoutWait(_)
            | Self::RestartWithin(_)
            | Self::Resume(_) => None,
        }
    }

    pub(crate) fn fails_syncs(&self) -> bool {
        matches!(self, Self::Disk(_, DiskFault::Fail(DiskAccess::Syncs)) | Self::FailFiles(_, DiskAccess::Syncs, _))
    }

    /// Returns the servers that the action applies to.
    pub(crate) fn targets(&self) -> SelectedNodes {
        use ServerAction::*;
        match self {
            CrashAt(node, _) | Nominate(node) | Clock(node, _) | FailFiles(node, ..) => (*node).into(),
            Crash(nodes) | CancelCrash(nodes) | Kill(nodes) | Stop { servers: nodes, .. } | Disk(nodes, _) => {
                nodes.clone()
            }
            Restart(nodes) | RestartWithoutWait(nodes) | Pause(nodes) | Resume(nodes) => nodes.clone(),
            RestartWithin(_) => SelectedNodes::All,
        }
    }

    pub(super) fn command(&self) -> &'static str {
        match self {
            Self::Crash(_) | Self::CrashAt(..) | Self::CancelCrash(_) => "crash",
            Self::Kill(_) => "kill",
            Self::Restart(_) | Self::RestartWithoutWait(_) | Self::RestartWithin(_) => "restart",
            Self::Stop { .. } => "stop",
            Self::Pause(_) => "pause",
            Self::Resume(_) => "resume",
            Self::Nominate(_) => "nominate",
            Self::Clock(..) => "clock",
            Self::Disk(..) | Self::FailFiles(..) => "disk",
        }
    }
}

fn undo_clock_fault(fault: ClockFault) -> ClockFault {
    match fault {
        ClockFault::Jump { offset: Offset::Ahead(span) } => ClockFault::Jump { offset: Offset::Back(span) },
        ClockFault::Jump { offset: Offset::Back(span) } => ClockFault::Jump { offset: Offset::Ahead(span) },
        ClockFault::Rate { .. } => ClockFault::Rate { rate: ClockRate::TRUE },
    }
}

impl Display for ServerAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.targets() {
            SelectedNodes::All => write!(f, "{} all", self.command())?,
            servers @ SelectedNodes::Only(_) => write!(f, "{} {servers}", self.command())?,
        }
        match self {
            Self::CrashAt(_, trigger) => write!(f, " {trigger}"),
            Self::Clock(_, fault) => write!(f, " {fault}"),
            Self::Stop { is_graceful, .. } => f.write_str(if *is_graceful { " timeout=kill" } else { " signal=KILL" }),
            Self::RestartWithoutWait(_) => f.write_str(" wait=none"),
            Self::RestartWithin(limit) => write!(f, " within {limit}"),
            Self::CancelCrash(_) => f.write_str(" off"),
            Self::Disk(_, fault) => write!(f, " {fault}"),
            Self::FailFiles(_, access, files) => write!(f, " fail {access} in \"{files}\""),
            _ => Ok(()),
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
