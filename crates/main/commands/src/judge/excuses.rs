//! Decides whether a fault could explain that servers did not respond, or did not converge.
//!
//! A fault qualifies only if it was in force during the check, and is large enough to matter compared with the timeout. A
//! scheduled fault that has not happened explains nothing, and neither do duplicated or reordered messages.
//!
//! Deliberately missing: the cluster, of which [`ActiveFaults`] has all that matters here.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use splitbrain_core::base::{ClockRate, NodeName, Span, Time};
use splitbrain_core::fault::{FilterAction, LinkFault, time_to_send};
use splitbrain_orchestrator::ClockError;

/// The size of a message by which the rate of a link is compared with a delay: one Ethernet frame.
const TYPICAL_MESSAGE_BYTES: u64 = 1_500;
/// The loss that retries overcome well within the time limit of a check, in millionths.
const TOLERATED_LOSS: u64 = 50_000;
/// The slowest and the fastest clock with which heartbeats still come well before election timeouts.
const SLOWEST_TOLERATED_CLOCK: ClockRate = ClockRate(800_000);
const FASTEST_TOLERATED_CLOCK: ClockRate = ClockRate(1_250_000);

/// A fault that could explain a violation of liveness.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excuse {
    NotRunning(NodeName),
    Link {
        from: NodeName,
        to: NodeName,
        fault: LinkFault,
    },
    LateMessages,
    Clock(NodeName),
    DamagedDisk(NodeName),
    /// The lookups of the node fail, or are slow.
    Lookups(NodeName),
    /// A `when` command has injected a fault during the check.
    TriggeredFault,
    PendingOperations,
    MissingMembers,
}

/// Writes a clause that can follow "because".
impl fmt::Display for Excuse {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRunning(node) => write!(formatter, "{node} is not running"),
            Self::Link { from, to, fault } => {
                write!(formatter, "`{}` is still active on the link from {from} to {to}", fault.name())
            }
            Self::LateMessages => formatter.write_str("messages are still in flight on slow links"),
            Self::Clock(node) => write!(formatter, "the clock of {node} is wrong"),
            Self::DamagedDisk(node) => write!(formatter, "the disk of {node} is damaged"),
            Self::Lookups(node) => write!(formatter, "`lookups` is still active on {node}"),
            Self::TriggeredFault => formatter.write_str("a `when` command injected a fault during the check"),
            Self::PendingOperations => formatter.write_str("operations are still pending"),
            Self::MissingMembers => formatter.write_str("some members have not joined the cluster"),
        }
    }
}

/// How often the servers have had to try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedAttempts {
    /// A single request has failed. One lost message can explain that, but a delay cannot: the client has waited for
    /// many times the largest one.
    One,
    /// They have had many timeouts. Rare losses explain nothing, but a delay that trips every timeout does.
    Many,
}

/// Tells whether a check depends on the link from one node to another.
pub type LinkFilter<'a> = &'a dyn Fn(NodeName, NodeName) -> bool;

/// What must work for a check to hold.
#[derive(Clone, Copy)]
pub struct CheckScope<'a> {
    pub nodes: &'a [NodeName],
    /// `None` if the nodes need no messages from each other.
    pub links: Option<LinkFilter<'a>>,
    /// The time from which on they had to work.
    pub since: Time,
    pub attempts: FailedAttempts,
}

/// The faults that are in force at one instant.
#[derive(Debug, Default)]
pub struct ActiveFaults {
    /// The nodes that are neither dead nor paused.
    pub running: BTreeSet<NodeName>,
    /// Each fault of a link, with the sender and the recipient.
    pub links: Vec<(NodeName, NodeName, LinkFault)>,
    pub clocks: BTreeMap<NodeName, ClockError>,
    /// No command undoes such damage.
    pub damaged_disks: BTreeSet<NodeName>,
    /// The nodes whose lookups fail, or are slow.
    pub failing_lookups: BTreeSet<NodeName>,
    /// Whether a message between servers arrives much later than the largest delay explains, for example because its
    /// link had a low rate. Later messages wait behind it, even if the link is fast again.
    pub has_late_messages: bool,
    /// The timeout that the servers are taken to have.
    pub timeout: Span,
    /// The longest delay that this timeout allows for.
    pub tolerated_delay: Span,
}

impl ActiveFaults {
    /// Returns a fault that could explain why something in `scope` did not work.
    pub(super) fn find_excuse(&self, scope: CheckScope<'_>) -> Option<Excuse> {
        let node = || scope.nodes.iter().find_map(|node| self.node_excuse(scope, *node));
        let link = || self.link_excuse(scope.attempts, scope.links?);
        let late = || (scope.links.is_some() && self.has_late_messages).then_some(Excuse::LateMessages);
        let disk = || self.damaged_disk(scope.nodes).map(Excuse::DamagedDisk);
        // The likeliest cause comes first.
        match scope.attempts {
            FailedAttempts::One => node().or_else(link).or_else(late).or_else(disk),
            FailedAttempts::Many => late().or_else(link).or_else(node).or_else(disk),
        }
    }

    /// Returns whether the fault of a link may keep a server from reaching other nodes.
    pub fn hinders_servers(&self) -> bool {
        let link = self.link_excuse(FailedAttempts::Many, &|from, to| from.is_server() || to.is_server());
        link.is_some() || !self.failing_lookups.is_empty()
    }

    /// Returns whether a fault may lose or hold a message between two nodes.
    pub fn separates(&self, one: NodeName, other: NodeName) -> bool {
        self.link_excuse(FailedAttempts::One, &|from, to| [(one, other), (other, one)].contains(&(from, to))).is_some()
    }

    /// Returns a fault that may lose or hold a message between two servers.
    pub fn separation_of_servers(&self) -> Option<Excuse> {
        self.link_excuse(FailedAttempts::One, &|from, to| from.is_server() && to.is_server())
    }

    /// Returns a fault that may keep the adapters at these client nodes from responding.
    pub fn adapter_excuse(&self, nodes: &[NodeName]) -> Option<Excuse> {
        if let Some(node) = nodes.iter().find(|node| !self.running.contains(node)) {
            return Some(Excuse::NotRunning(*node));
        }
        self.link_excuse(FailedAttempts::One, &|from, to| nodes.contains(&from) || nodes.contains(&to))
    }

    /// Returns the first of these nodes that has a damaged disk.
    pub fn damaged_disk(&self, nodes: &[NodeName]) -> Option<NodeName> {
        nodes.iter().copied().find(|node| self.damaged_disks.contains(node))
    }

    fn node_excuse(&self, scope: CheckScope<'_>, node: NodeName) -> Option<Excuse> {
        // With many attempts, the others have had time to replace a node, or to renew a lease.
        let is_single_attempt = scope.attempts == FailedAttempts::One;
        if is_single_attempt && !self.running.contains(&node) {
            return Some(Excuse::NotRunning(node));
        }
        if self.failing_lookups.contains(&node) {
            return Some(Excuse::Lookups(node));
        }
        let clock = self.clocks.get(&node)?;
        let is_rate_tolerated = (SLOWEST_TOLERATED_CLOCK..=FASTEST_TOLERATED_CLOCK).contains(&clock.rate);
        let has_distorted_timers = !is_rate_tolerated || clock.timers_delayed_until > scope.since + self.timeout;
        // After such a jump, leases or certificates may have expired.
        let has_wrong_time = clock.offset > self.timeout;
        let is_clock_wrong = has_distorted_timers || is_single_attempt && has_wrong_time;
        if is_clock_wrong { Some(Excuse::Clock(node)) } else { None }
    }

    /// Returns a fault that stops or slows the messages of a link that `is_needed`.
    fn link_excuse(&self, attempts: FailedAttempts, is_needed: LinkFilter<'_>) -> Option<Excuse> {
        for &(from, to, fault) in &self.links {
            if is_needed(from, to) && hinders(fault, attempts, self.tolerated_delay) {
                return Some(Excuse::Link { from, to, fault });
            }
        }
        None
    }
}

/// Returns whether a fault is large enough to explain that these attempts have failed.
fn hinders(fault: LinkFault, attempts: FailedAttempts, tolerated_delay: Span) -> bool {
    match fault {
        LinkFault::Cut(_) | LinkFault::Filter(FilterAction::Drop | FilterAction::Hold) => true,
        LinkFault::Loss(chance) => attempts == FailedAttempts::One || chance.millionths > TOLERATED_LOSS,
        LinkFault::Delay(delay) => attempts == FailedAttempts::Many && delay.longest() > tolerated_delay,
        LinkFault::Rate(bits) => {
            attempts == FailedAttempts::Many && bits > 0 && time_to_send(TYPICAL_MESSAGE_BYTES, bits) > tolerated_delay
        }
        LinkFault::Filter(FilterAction::Deliver) | LinkFault::Duplicate { .. } | LinkFault::Reorder(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::fault::{Chance, CutLayer, Delay, DeliveryOrder, Distribution};

    use super::*;

    fn delay(milliseconds: u64) -> LinkFault {
        let base = Span::milliseconds(milliseconds);
        LinkFault::Delay(Delay {
            base,
            jitter: Span(0),
            distribution: Distribution::Uniform,
            order: DeliveryOrder::AsSent,
        })
    }

    #[test]
    fn only_large_faults_excuse_liveness_violations() {
        let percent = |percent: u64| Chance { millionths: percent * 10_000 };
        for (fault, of_one, of_many) in [
            (LinkFault::Cut(CutLayer::Pair), true, true),
            (LinkFault::Filter(FilterAction::Hold), true, true),
            (LinkFault::Filter(FilterAction::Deliver), false, false),
            (LinkFault::Loss(percent(1)), true, false),
            (LinkFault::Loss(percent(50)), true, true),
            (LinkFault::Reorder(percent(100)), false, false),
            (LinkFault::Duplicate { chance: percent(100), lag: Span(0) }, false, false),
            (LinkFault::Rate(1_000_000), false, false),
            (LinkFault::Rate(10_000), false, true),
            (delay(5), false, false),
            (delay(2_000), false, true),
        ] {
            let excuses = |attempts| hinders(fault, attempts, Span::milliseconds(50));
            assert_eq!([excuses(FailedAttempts::One), excuses(FailedAttempts::Many)], [of_one, of_many], "{fault:?}");
        }
    }

    #[test]
    fn only_a_fault_of_what_a_check_needs_is_an_excuse() {
        let [s1, s2, s3] = [1, 2, 3].map(NodeName::server);
        let healthy = || ActiveFaults { running: [s1, s2, s3].into(), timeout: Span(300), ..ActiveFaults::default() };
        let cut = |to| ActiveFaults { links: vec![(s1, to, LinkFault::Cut(CutLayer::Pair))], ..healthy() };
        let clock = |rate, offset| {
            let error = ClockError { rate: ClockRate(rate), offset: Span(offset), timers_delayed_until: Time(0) };
            ActiveFaults { clocks: [(s1, error)].into(), ..healthy() }
        };
        for (faults, of_one, of_many) in [
            (healthy(), false, false),
            (cut(s2), true, true),
            (cut(s3), false, false),
            (ActiveFaults { running: [s1, s3].into(), ..healthy() }, true, false),
            (ActiveFaults { running: [s1, s2].into(), ..healthy() }, false, false),
            (ActiveFaults { damaged_disks: [s2].into(), ..healthy() }, true, true),
            (ActiveFaults { damaged_disks: [s3].into(), ..healthy() }, false, false),
            (ActiveFaults { has_late_messages: true, ..healthy() }, true, true),
            (clock(1_100_000, 300), false, false),
            (clock(2_000_000, 0), true, true),
            (clock(1_000_000, 301), true, false),
        ] {
            let nodes = [s1, s2];
            let links = |from, to| from != s3 && to != s3;
            let scope = |attempts| CheckScope { nodes: &nodes, links: Some(&links), since: Time(0), attempts };
            let excuses = |attempts| faults.find_excuse(scope(attempts)).is_some();
            assert_eq!([excuses(FailedAttempts::One), excuses(FailedAttempts::Many)], [of_one, of_many], "{faults:?}");
        }
    }
}
