//! All faults that a script can order, and the warning about a fault that had no effect.
//!
//! To add a fault (paths are relative to `crates/main`):
//! 1. Add a variant to [`LinkFault`], [`DiskFault`], [`ClockFault`] or [`CrashPoint`].
//! 2. Complete each `match` that the compiler reports:
//!    - links: `proxy/src/link.rs`, and `commands/src/commands/networks.rs` for `printNetwork`;
//!    - disks: `orchestrator/src/disk/faults.rs`;
//!    - clocks: `orchestrator/src/clock.rs`;
//!    - crashes: `orchestrator/src/crash.rs`.
//!
//! The compiler does not report the remaining steps:
//!
//! 3. Add the effect of a link fault to `Link::transmit` in `proxy/src/message.rs`, and to `Proxy::picks_messages` if
//!    it picks single messages. A fault that changes a message does so in `orchestrator/src/simulation/messages.rs`.
//!    One that the transcript shows needs a `MessageEvent` in this crate's `trace/event.rs`.
//! 4. If the fault changes a node's files, add that to `disk_fault` in `orchestrator/src/replay/run.rs`, which repeats it
//!    from saved traces.
//! 5. Add the fault to its command in `commands/src/commands/`, and a script that shows it to the repository's
//!    `scripts/`. `CONTRIBUTING.md` says how to regenerate the table in `docs/writing/faults.md`.
//! 6. Add a case to `tests/trust/fault_matrix.rs`.
//!
//! Deliberately missing: `kill`, `crash` without a point, and `pause`. They have no parameters to describe, and are
//! functions of `SimulatedCluster` in splitbrain-orchestrator.

mod delay;
mod stalls;

pub use delay::time_to_send;
pub use delay::{Delay, DeliveryOrder, Distribution};
pub use stalls::{STALLED_SYSCALLS, SYSCALL_PREFIX, Stall, StallCommand, ThreadPlan};

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::{ClockRate, NodeName, Offset, Span};
use crate::finding::Finding;
use crate::wording::NoEffect;

/// A fault of one direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkFault {
    /// All messages are lost, also those in flight and those held.
    Cut(CutLayer),
    /// Messages are dropped, held or delivered.
    Filter(FilterAction),
    /// Each message is lost with this probability.
    Loss(Chance),
    /// Each message arrives twice with this probability.
    Duplicate {
        /// The probability of a copy.
        chance: Chance,
        /// How long after the message the copy arrives. Later messages overtake such a copy. With 0 the copy is sent
        /// like a message of its own.
        lag: Span,
    },
    /// With this probability a message arrives without delay, and overtakes those in flight.
    Reorder(Chance),
    /// The link carries this number of bits in a second.
    Rate(u64),
    /// Messages are in flight for this time.
    Delay(Delay),
}

/// The probability of a fault that applies to every message, in millionths.
pub const CERTAIN: u64 = 1_000_000;

impl LinkFault {
    /// Returns the probability that the fault applies to a message, in millionths.
    pub fn chance(self) -> u64 {
        match self {
            Self::Loss(chance) | Self::Duplicate { chance, .. } | Self::Reorder(chance) => chance.millionths,
            Self::Cut(_) | Self::Filter(_) | Self::Rate(_) | Self::Delay(_) => CERTAIN,
        }
    }

    /// Returns whether the fault has a probability or a rate of 0, and so clears faults of its kind.
    pub fn is_nothing(self) -> bool {
        self.chance() == 0 || self == Self::Rate(0)
    }

    /// Returns the name of the command that sets such a fault.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Cut(_) => "cut",
            Self::Filter(FilterAction::Drop) => "drop",
            Self::Filter(FilterAction::Hold) => "hold",
            Self::Filter(FilterAction::Deliver) => "deliver",
            Self::Loss(_) => "loss",
            Self::Duplicate { .. } => "duplicate",
            Self::Reorder(_) => "reorder",
            Self::Rate(_) => "rate",
            Self::Delay(_) => "delay",
        }
    }
}

/// The command that cut a link. A link with cuts in both layers is open again when both are cleared.
///
/// There are two layers because `joinServer` heals the cuts between a server that comes back and other nodes. It must
/// not put the server on the wrong side of a partition that is still in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CutLayer {
    /// A cut between two nodes, by `cut`, `isolate` or `breakConnection`.
    Pair,
    /// A cut by `partition`.
    Partition,
}

/// The action of a filter. If several filters include a message, the newest decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FilterAction {
    /// Messages are lost.
    Drop,
    /// Messages wait until they are released.
    Hold,
    /// Messages pass, though other faults would hold or lose them. Only a cut still stops them.
    Deliver,
}

/// The probability that a fault chooses a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chance {
    /// In millionths.
    pub millionths: u64,
}

/// Selects the messages of a link that a fault applies to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageFilter {
    /// The type of the messages. `None` selects all types.
    pub kind: Option<String>,
    /// The number of further messages that the fault applies to. `None` means that it has no end.
    pub next: Option<u64>,
}

impl MessageFilter {
    /// Returns whether a command that names this message type applies to this filter. A command without a type applies
    /// to all.
    pub fn is_meant_by(&self, named: Option<&str>) -> bool {
        named.is_none() || self.kind.as_deref() == named
    }

    /// Returns a filter that selects all messages, without an end.
    #[must_use]
    pub fn everything() -> Self {
        Self::default()
    }

    /// Returns whether the filter selects messages of the type `kind`. The type of a packet also has a port, so that
    /// `tcp` selects `tcp:80` too.
    #[must_use]
    pub fn includes(&self, kind: &str) -> bool {
        let Some(selected) = self.kind.as_deref() else { return true };
        selected == kind || packet_protocol(kind) == Some(selected)
    }
}

/// Returns the protocol of a packet's type: `tcp` of `tcp:80`. `None` if the type is not that of a packet.
#[must_use]
pub fn packet_protocol(kind: &str) -> Option<&str> {
    match kind.split_once(':')? {
        (protocol @ ("tcp" | "udp"), _port) => Some(protocol),
        _ => None,
    }
}

/// A fault with the messages that it applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultRule {
    /// The fault. A probability or a rate of 0 clears faults of its kind that are in force. Together with
    /// [`MessageFilter::next`], a probability of 0 instead exempts the next messages from them.
    pub fault: LinkFault,
    /// The messages that the fault applies to.
    pub filter: MessageFilter,
}

impl FaultRule {
    /// Returns whether this is the fault of the whole link, which any other fault of its kind takes precedence over.
    /// `drop` and `deliver` never are: even if they select all messages, they take precedence over older filters.
    pub fn is_for_whole_link(&self) -> bool {
        let competes = matches!(self.fault, LinkFault::Filter(FilterAction::Drop | FilterAction::Deliver));
        self.filter == MessageFilter::everything() && !competes
    }

    /// Returns whether the fault holds messages until they are released.
    pub fn is_hold(&self) -> bool {
        self.fault == LinkFault::Filter(FilterAction::Hold)
    }

    /// Returns whether the fault cuts the link.
    pub fn is_cut(&self) -> bool {
        matches!(self.fault, LinkFault::Cut(_))
    }

    /// Returns whether the fault sets the speed of the link: its delay or its rate.
    pub fn is_pace(&self) -> bool {
        matches!(self.fault, LinkFault::Delay(_) | LinkFault::Rate(_))
    }
}

/// A kind of call that can fail with `EIO`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskAccess {
    /// Reads of data.
    Reads,
    /// Writes of data.
    Writes,
    /// Syncs that have something to save.
    Syncs,
}

impl fmt::Display for DiskAccess {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Reads => "reads",
            Self::Writes => "writes",
            Self::Syncs => "syncs",
        })
    }
}

/// A fault of a node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFault {
    /// Syncs are reported as done but have no effect: what they should have saved is lost at the next crash.
    Lie,
    /// At the next crash, only half of the last append that was not synced survives.
    Torn,
    /// A bit of the byte at this offset of the log is flipped.
    Flip {
        /// The offset in bytes from the beginning of the file.
        offset: u64,
    },
    /// A file loses its end. Only supervised programs have this fault.
    Truncate {
        /// The number of bytes that stay.
        length: u64,
    },
    /// These calls fail with `EIO`. Only supervised programs have this fault.
    Fail(DiskAccess),
    /// Appends fail.
    Full,
    /// Each sync takes this time.
    Slow {
        /// The duration of a sync.
        by: Span,
    },
    /// Each read, or each write, takes this time. Only supervised programs have this fault.
    SlowCalls {
        /// Reads or writes.
        access: DiskAccess,
        /// The duration of a call.
        by: Span,
    },
    /// All files are deleted.
    Wipe,
    /// The disk faults in force are cleared.
    Heal,
}

/// Writes the fault as scripts do: `slow 50ms`.
impl fmt::Display for DiskFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lie => formatter.write_str("lie"),
            Self::Torn => formatter.write_str("torn"),
            Self::Flip { offset } => write!(formatter, "flip {offset}"),
            Self::Truncate { length } => write!(formatter, "truncate {length}"),
            Self::SlowCalls { access, by } => write!(formatter, "slow {by} calls={access}"),
            Self::Fail(access) => write!(formatter, "fail {access}"),
            Self::Full => formatter.write_str("full"),
            Self::Slow { by } => write!(formatter, "slow {by}"),
            Self::Wipe => formatter.write_str("wipe"),
            Self::Heal => formatter.write_str("heal"),
        }
    }
}

/// What happens when a node looks up the name of another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LookupFault {
    /// It gets the address at once.
    #[default]
    Heal,
    /// The name server reports a temporary failure.
    Fail,
    /// The name server responds after this time.
    Slow(Span),
}

/// Writes the fault as scripts do: `slow 2s`.
impl fmt::Display for LookupFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Heal => formatter.write_str("heal"),
            Self::Fail => formatter.write_str("fail"),
            Self::Slow(by) => write!(formatter, "slow {by}"),
        }
    }
}

/// A fault of a node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockFault {
    /// The clock runs at this rate from now on.
    Rate {
        /// The new rate.
        rate: ClockRate,
    },
    /// The clock is set to another time, and keeps its rate.
    Jump {
        /// The distance from the time that the clock shows.
        offset: Offset,
    },
}

/// Writes the fault as scripts do: `rate 1.5`.
impl fmt::Display for ClockFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rate { rate } => write!(formatter, "rate {rate}"),
            Self::Jump { offset } => write!(formatter, "jump {offset}"),
        }
    }
}

/// The point between two outputs of a node at which the node crashes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CrashPoint {
    /// The node crashes after this number of further outputs. With 0 it crashes before the next one.
    AfterOutputs(u64),
    /// A supervised program makes this number of further disk calls, and crashes before the next one.
    AfterCalls(u64),
    /// The node crashes at the next message that matches.
    AtMessage {
        /// The message that the crash waits for.
        message: AwaitedMessage,
        /// Whether the message is still sent, so that the node crashes after it and not before it.
        is_sent: bool,
    },
}

/// Selects the message at which a node crashes: the next one of this type that it sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AwaitedMessage {
    /// The type of the message.
    pub kind: String,
    /// The recipient of the message. `None` stands for any recipient.
    pub to: Option<NodeName>,
}

impl AwaitedMessage {
    /// Returns whether a message of the type `kind` to the node `to` matches.
    #[must_use]
    pub fn matches(&self, kind: &str, to: NodeName) -> bool {
        self.kind == kind && self.to.is_none_or(|awaited| awaited == to)
    }
}

/// A fault that had no effect while it was in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnusedFault {
    /// The line of the script that ordered the fault.
    pub line: usize,
    /// The name of that command.
    pub command: String,
    /// What the fault was for, and did not do.
    pub reason: NoEffect,
    /// The node, if the command may have ordered faults of several.
    pub node: Option<NodeName>,
    /// Whether a check has seen the fault, and has done without its node or link.
    pub was_probed: bool,
    /// Whether the command has the prefix `may`.
    pub is_optional: bool,
}

impl UnusedFault {
    /// Returns the fact that the `command` in this line had no effect.
    #[must_use]
    pub fn new(line: usize, command: &str, reason: NoEffect) -> Self {
        Self { line, command: command.to_owned(), reason, node: None, was_probed: false, is_optional: false }
    }

    /// Adds the node.
    #[must_use]
    pub fn of(self, node: NodeName) -> Self {
        Self { node: Some(node), ..self }
    }

    /// Returns the finding, at the line of the command.
    #[must_use]
    pub fn finding(&self) -> Finding {
        let mut finding = self.reason.finding();
        let place = self.node.map(|node| format!(" on {node}")).unwrap_or_default();
        finding.message = format!("`{}` had no effect{place}: {}", self.command, finding.message);
        finding.operands.insert(0, self.command.clone());
        finding.operands.extend(self.node.map(|node| node.to_string()));
        if self.was_probed {
            finding = finding.with_details("let time pass before the check, as with `wait 1s`");
        }
        finding.at(self.line).excused_if(self.is_optional)
    }
}

/// Why a command asks whether a node or link works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbePurpose {
    /// It would move data. A fault that prevents this has had an effect.
    Transfer,
    /// It only chooses the servers to compare, which is no effect of a fault.
    Comparison,
}

/// A fault in force on a node, which records whether it has had any effect.
#[derive(Clone, Copy, Debug)]
pub struct TrackedFault {
    /// The line of the script that ordered the fault.
    pub line: usize,
    /// Whether the fault has changed anything so far.
    pub has_effect: bool,
    /// See [`UnusedFault::was_probed`].
    pub was_probed: bool,
}

impl TrackedFault {
    /// Returns a fault that this line has ordered.
    pub fn new(line: usize) -> Self {
        Self { line, has_effect: false, was_probed: false }
    }

    /// Returns the warning about `command` if the fault had no effect.
    pub fn unused(self, command: &str, reason: NoEffect) -> Option<UnusedFault> {
        if self.has_effect {
            return None;
        }
        Some(UnusedFault { was_probed: self.was_probed, ..UnusedFault::new(self.line, command, reason) })
    }
}
