//! The commands that inject and heal faults of a server's process, clock and disk.
//!
//! This file has all that generators and shrinkers know about such a command: its text, its [facts](ServerFacts), its
//! heal and its simpler forms. The heals at the end of a schedule are derived from the facts.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::{ClockFault, DiskAccess, DiskFault, LookupFault};
use splitbrain_core::wire::program_disk::CrashOutcome;
use splitbrain_orchestrator::{EXIT_TIME, SimulatedCluster};

use crate::action::selection::SelectedNodes;
use crate::action::simpler::{fewer_nodes, shorter};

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
    /// `disk s1 flip 7 in "log"`, or `truncate`. The path needs no escapes.
    Damage(NodeName, DiskFault, Arc<str>),
    /// `lookups s1 fail`
    Lookups(SelectedNodes, LookupFault),
    /// `restart s1 wait=none address=new`
    Move(NodeName),
}

/// A state of a server that lasts until a command heals it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Impairment {
    PendingCrash,
    FaultyDisk,
    FaultyLookups,
    Paused,
}

impl Impairment {
    /// All impairments, in the order in which the end of a schedule heals them.
    pub const ALL: &[Self] = &[Self::PendingCrash, Self::FaultyDisk, Self::FaultyLookups, Self::Paused];

    /// Returns the action that ends the impairment.
    pub fn heal(self, servers: SelectedNodes) -> ServerAction {
        match self {
            Self::PendingCrash => ServerAction::CancelCrash(servers),
            Self::FaultyDisk => ServerAction::Disk(servers, DiskFault::Heal),
            Self::FaultyLookups => ServerAction::Lookups(servers, LookupFault::Heal),
            Self::Paused => ServerAction::Resume(servers),
        }
    }

    /// Returns whether a server of a running cluster has the impairment.
    pub fn affects(self, cluster: &SimulatedCluster, server: NodeName) -> bool {
        match self {
            Self::PendingCrash => cluster.has_pending_crash(server),
            Self::FaultyDisk => cluster.has_disk_fault(server),
            Self::FaultyLookups => cluster.has_lookup_fault(server),
            Self::Paused => cluster.is_paused(server),
        }
    }
}

/// What the reader of a script knows about a server's process after an action.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProcessAfter {
    Unchanged,
    /// It has ended at once.
    Dead,
    /// It may have ended, or may still be starting. A `restart` covers both cases.
    MaybeDown,
    Ready,
}

/// How generators and shrinkers treat a [`ServerAction`].
#[derive(Clone, Copy)]
pub(crate) struct ServerFacts {
    /// The name of the command.
    pub command: &'static str,
    /// The name under which a report counts the fault. `None` if the action is no fault.
    pub counted_as: Option<&'static str>,
    pub causes: Option<Impairment>,
    pub heals: Option<Impairment>,
    /// How long after the heal of its impairment a sync may still block, or a server may exit.
    pub aftermath: Span,
    pub process: ProcessAfter,
    /// Whether the fault excuses the end of a server, now or later. An episode restarts only such servers.
    pub may_end_server: bool,
    /// Whether a script with this command gets simulated disks.
    pub uses_disks: bool,
    /// Whether shrinking tries a schedule that has only this action.
    pub is_tried_alone: bool,
    /// Whether it only sets the speed of disks.
    pub only_slows_down: bool,
    /// The warning that goes with a finding, if a correct system may not survive the fault.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only searches of programs read it"))]
    pub caveat: Option<&'static str>,
}

impl ServerFacts {
    /// Describes a command that is no fault.
    fn plain(command: &'static str) -> Self {
        Self {
            command,
            counted_as: None,
            causes: None,
            heals: None,
            aftermath: Span(0),
            process: ProcessAfter::Unchanged,
            may_end_server: false,
            uses_disks: false,
            is_tried_alone: false,
            only_slows_down: false,
            caveat: None,
        }
    }

    /// Describes a fault under which a server must stay alive.
    fn fault(command: &'static str, counted_as: &'static str) -> Self {
        Self { counted_as: Some(counted_as), is_tried_alone: true, ..Self::plain(command) }
    }

    /// Describes a fault that may end a server.
    fn fatal(command: &'static str, counted_as: &'static str) -> Self {
        Self { may_end_server: true, ..Self::fault(command, counted_as) }
    }

    fn of_disk(fault: &DiskFault) -> Self {
        // The disk faults of programs matter only together with a crash.
        let one_time = |counted_as| Self { uses_disks: true, is_tried_alone: false, ..Self::fatal("disk", counted_as) };
        let lasting = |counted_as| Self { causes: Some(Impairment::FaultyDisk), ..one_time(counted_as) };
        let caveat = Some("a disk has lost data, which a correct system may not survive");
        match fault {
            DiskFault::Slow { by } | DiskFault::SlowCalls { by, .. } => Self {
                // The syncs of several threads may be queued.
                aftermath: by.times(3),
                may_end_server: false,
                only_slows_down: true,
                ..lasting("slow disks")
            },
            DiskFault::Full => Self { process: ProcessAfter::MaybeDown, aftermath: EXIT_TIME, ..lasting("full disks") },
            DiskFault::Lie => {
                Self { process: ProcessAfter::MaybeDown, aftermath: EXIT_TIME, caveat, ..lasting("lost disks") }
            }
            DiskFault::Fail(_) => lasting("failing disks"),
            DiskFault::Torn => one_time("failing disks"),
            DiskFault::Flip { .. } | DiskFault::Truncate { .. } => Self {
                process: ProcessAfter::MaybeDown,
                caveat: Some("a file has been damaged, which a correct system may not survive"),
                ..one_time("damaged files")
            },
            DiskFault::Wipe => Self { caveat, ..one_time("lost disks") },
            DiskFault::Heal => Self { heals: Some(Impairment::FaultyDisk), uses_disks: true, ..Self::plain("disk") },
        }
    }

    fn of_clock(fault: ClockFault) -> Self {
        let wrong_clock = Self::fault("clock", "wrong clocks");
        let caveat = Some("a clock has drifted, which a correct system may not survive");
        match fault {
            ClockFault::Jump { .. } => wrong_clock,
            ClockFault::Rate { rate: ClockRate::TRUE } => Self { counted_as: None, caveat, ..wrong_clock },
            ClockFault::Rate { .. } => Self { caveat, ..wrong_clock },
        }
    }
}

impl ServerAction {
    pub(crate) fn facts(&self) -> ServerFacts {
        use Impairment::{Paused, PendingCrash};
        use ProcessAfter::{Dead, MaybeDown, Ready};
        match self {
            Self::Crash(_) => {
                ServerFacts { process: Dead, uses_disks: true, ..ServerFacts::fatal("crash", "power failures") }
            }
            Self::CrashAt(..) => ServerFacts {
                causes: Some(PendingCrash),
                uses_disks: true,
                ..ServerFacts::fatal("crash", "power failures")
            },
            // The crash may have happened already.
            Self::CancelCrash(_) => ServerFacts {
                heals: Some(PendingCrash),
                process: MaybeDown,
                uses_disks: true,
                ..ServerFacts::plain("crash")
            },
            Self::Kill(_) => ServerFacts { process: Dead, ..ServerFacts::fatal("kill", "kills") },
            Self::Stop { .. } => ServerFacts { process: MaybeDown, ..ServerFacts::fatal("stop", "stops") },
            Self::Restart(_) => ServerFacts { process: Ready, ..ServerFacts::plain("restart") },
            Self::RestartWithin(_) => {
                ServerFacts { process: Ready, is_tried_alone: true, ..ServerFacts::plain("restart") }
            }
            Self::RestartWithoutWait(_) => ServerFacts { process: MaybeDown, ..ServerFacts::plain("restart") },
            Self::Pause(_) => ServerFacts { causes: Some(Paused), ..ServerFacts::fault("pause", "suspensions") },
            Self::Resume(_) => ServerFacts { heals: Some(Paused), ..ServerFacts::plain("resume") },
            Self::Nominate(_) => ServerFacts { is_tried_alone: true, ..ServerFacts::plain("nominate") },
            Self::Clock(_, fault) => ServerFacts::of_clock(*fault),
            Self::Disk(_, fault) | Self::Damage(_, fault, _) => ServerFacts::of_disk(fault),
            Self::Lookups(_, LookupFault::Heal) => {
                ServerFacts { heals: Some(Impairment::FaultyLookups), ..ServerFacts::plain("lookups") }
            }
            Self::Lookups(..) => ServerFacts {
                causes: Some(Impairment::FaultyLookups),
                ..ServerFacts::fault("lookups", "faulty lookups")
            },
            Self::Move(_) => ServerFacts {
                process: MaybeDown,
                is_tried_alone: false,
                ..ServerFacts::fault("restart", "new addresses")
            },
            Self::FailFiles(_, access, _) => {
                ServerFacts { is_tried_alone: true, ..ServerFacts::of_disk(&DiskFault::Fail(*access)) }
            }
        }
    }

    /// Returns the action that heals this fault while a schedule goes on.
    pub(super) fn undo(&self) -> Option<Self> {
        match self {
            // The nemesis finds the dead server in the cluster, and would otherwise count the fault twice.
            Self::CrashAt(..) => None,
            Self::Clock(_, ClockFault::Rate { rate: ClockRate::TRUE }) => None,
            Self::Clock(node, fault) => Some(Self::Clock(*node, undo_clock_fault(*fault))),
            // It needs no heal at the end of a schedule, because it does nothing without a crash.
            Self::Disk(servers, DiskFault::Torn) => Some(Impairment::FaultyDisk.heal(servers.clone())),
            _ => {
                let impairment = self.facts().causes?;
                Some(impairment.heal(self.targets()))
            }
        }
    }

    /// Returns whether disk calls fail with `EIO` after this action.
    pub(crate) fn fails_disk_calls(&self) -> bool {
        matches!(self, Self::Disk(_, DiskFault::Fail(_)) | Self::FailFiles(..))
    }

    pub(crate) fn fills_disk(&self) -> bool {
        matches!(self, Self::Disk(_, DiskFault::Full))
    }

    pub(crate) fn fails_syncs(&self) -> bool {
        matches!(self, Self::Disk(_, DiskFault::Fail(DiskAccess::Syncs)) | Self::FailFiles(_, DiskAccess::Syncs, _))
    }

    /// Returns the servers that the action applies to.
    pub(crate) fn targets(&self) -> SelectedNodes {
        use ServerAction::*;
        match self {
            CrashAt(node, _)
            | Nominate(node)
            | Clock(node, _)
            | FailFiles(node, ..)
            | Damage(node, ..)
            | Move(node) => (*node).into(),
            Crash(nodes) | CancelCrash(nodes) | Kill(nodes) | Stop { servers: nodes, .. } | Disk(nodes, _) => {
                nodes.clone()
            }
            Restart(nodes) | RestartWithoutWait(nodes) | Pause(nodes) | Resume(nodes) | Lookups(nodes, _) => {
                nodes.clone()
            }
            RestartWithin(_) => SelectedNodes::All,
        }
    }

    /// Returns the actions that do as much of this one as `dependencies` allow. They keep their data and their clocks, and
    /// even a kill would take what redis has not saved yet.
    pub(crate) fn sparing(self, dependencies: &BTreeSet<NodeName>, servers: &[NodeName]) -> Vec<Self> {
        use ServerAction::*;
        let targets = self.targets().among(servers);
        let (spared, others): (Vec<_>, Vec<_>) = targets.into_iter().partition(|server| dependencies.contains(server));
        if spared.is_empty() {
            return vec![self];
        }
        let stop = Stop { servers: spared.into(), is_graceful: true };
        let mut actions = match self {
            Crash(_) => vec![Crash(others.into()), stop],
            Kill(_) => vec![Kill(others.into()), stop],
            Stop { is_graceful: false, .. } => vec![Stop { servers: others.into(), is_graceful: false }, stop],
            Disk(_, DiskFault::Heal) => vec![self],
            Disk(_, fault) => vec![Disk(others.into(), fault)],
            CrashAt(..) | Clock(..) | FailFiles(..) | Damage(..) => Vec::new(),
            Stop { is_graceful: true, .. }
            | CancelCrash(_)
            | RestartWithin(_)
            | Restart(_)
            | RestartWithoutWait(_)
            | Pause(_)
            | Resume(_)
            | Lookups(..)
            | Move(_)
            | Nominate(_) => vec![self],
        };
        actions.retain(|action| !action.targets().among(servers).is_empty());
        actions
    }

    /// Returns what shrinking tries in place of the action, the simplest first.
    pub(crate) fn simpler(&self) -> Vec<Self> {
        use ServerAction::*;
        match self {
            Crash(servers) => fewer_nodes(servers).map(Crash).collect(),
            CancelCrash(servers) => fewer_nodes(servers).map(CancelCrash).collect(),
            Kill(servers) => fewer_nodes(servers).map(Kill).collect(),
            Restart(servers) => fewer_nodes(servers).map(Restart).collect(),
            RestartWithoutWait(servers) => fewer_nodes(servers).map(RestartWithoutWait).collect(),
            Pause(servers) => fewer_nodes(servers).map(Pause).collect(),
            Resume(servers) => fewer_nodes(servers).map(Resume).collect(),
            CrashAt(server, trigger) => {
                let mut simpler = vec![Crash((*server).into())];
                if let CrashTrigger::Sends { kind, to, is_before: true } = trigger {
                    let after = CrashTrigger::Sends { kind: kind.clone(), to: to.clone(), is_before: false };
                    simpler.push(CrashAt(*server, after));
                }
                simpler
            }
            Disk(servers, DiskFault::Slow { by }) => {
                shorter(*by).map(|by| Disk(servers.clone(), DiskFault::Slow { by })).collect()
            }
            Move(server) => vec![RestartWithoutWait((*server).into())],
            Disk(..)
            | FailFiles(..)
            | Damage(..)
            | Lookups(..)
            | Nominate(_)
            | Clock(..)
            | Stop { .. }
            | RestartWithin(_) => Vec::new(),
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
        let command = self.facts().command;
        match self.targets() {
            SelectedNodes::All => write!(f, "{command} all")?,
            servers @ SelectedNodes::Only(_) => write!(f, "{command} {servers}")?,
        }
        match self {
            Self::CrashAt(_, trigger) => write!(f, " {trigger}"),
            Self::Clock(_, fault) => write!(f, " {fault}"),
            Self::Stop { is_graceful: true, .. } => f.write_str(" timeout=kill"),
            Self::Stop { is_graceful: false, .. } => f.write_str(" signal=KILL"),
            Self::RestartWithoutWait(_) => f.write_str(" wait=none"),
            Self::RestartWithin(limit) => write!(f, " within {limit}"),
            Self::CancelCrash(_) => f.write_str(" off"),
            Self::Disk(_, fault) => write!(f, " {fault}"),
            Self::Damage(_, fault, file) => write!(f, " {fault} in \"{file}\""),
            Self::Lookups(_, fault) => write!(f, " {fault}"),
            Self::Move(_) => f.write_str(" wait=none address=new"),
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
