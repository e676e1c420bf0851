//! Decides whether a fault could explain that servers did not respond, or did not converge.
//!
//! A fault qualifies only if it was in force during the check, and is large enough to matter compared with the timeout. A
//! scheduled fault that has not happened explains nothing, and neither do duplicated or reordered messages.
//!
//! Deliberately missing: the verdict. A check turns an excused violation into a gap.

use std::fmt;

use splitbrain_core::base::{ClockRate, NodeName, Span, Time, limits};
use splitbrain_core::fault::{FilterAction, LinkFault, time_to_send};

use crate::state::{DELAYS_IN_A_TIMEOUT, Experiment};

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

/// Returns a fault that could explain why something in `scope` did not work.
pub fn find_excuse(experiment: &Experiment, scope: CheckScope<'_>) -> Option<Excuse> {
    let node = || scope.nodes.iter().find_map(|node| node_excuse(experiment, scope, *node));
    let link = || link_excuse(experiment, scope.attempts, scope.links?);
    let late = || (scope.links.is_some() && has_late_messages(experiment)).then_some(Excuse::LateMessages);
    let disk = || damaged_disk(experiment, scope.nodes).map(Excuse::DamagedDisk);
    let triggered = || experiment.has_triggered_fault.then_some(Excuse::TriggeredFault);
    // The likeliest cause comes first.
    match scope.attempts {
        FailedAttempts::One => node().or_else(link).or_else(late).or_else(disk),
        FailedAttempts::Many => late().or_else(link).or_else(node).or_else(disk).or_else(triggered),
    }
}

/// Returns whether a fault may keep a server from reaching the others. Servers that exit on their own do not excuse each
/// other.
pub fn has_active_fault(experiment: &Experiment) -> bool {
    let cluster = &experiment.cluster;
    let is_away = |server: &NodeName| !cluster.is_running(*server) || cluster.was_asked_to_exit(*server);
    experiment.intercepts.next_due().is_some()
        || experiment.servers.iter().any(is_away)
        || link_excuse(experiment, FailedAttempts::Many, &|from, to| from.is_server() || to.is_server()).is_some()
}

/// Returns a fault that may keep the adapters at these client nodes from responding.
pub fn adapter_excuse(experiment: &Experiment, nodes: &[NodeName]) -> Option<Excuse> {
    if let Some(node) = nodes.iter().find(|node| !experiment.cluster.is_running(**node)) {
        return Some(Excuse::NotRunning(*node));
    }
    link_excuse(experiment, FailedAttempts::One, &|from, to| nodes.contains(&from) || nodes.contains(&to))
}

/// Returns the first of these nodes that has a damaged disk. No command undoes such damage.
pub fn damaged_disk(experiment: &Experiment, nodes: &[NodeName]) -> Option<NodeName> {
    nodes.iter().copied().find(|node| experiment.cluster.has_damaged_disk(*node))
}

fn node_excuse(experiment: &Experiment, scope: CheckScope<'_>, node: NodeName) -> Option<Excuse> {
    // With many attempts, the others have had time to replace a node, or to renew a lease.
    let is_single_attempt = scope.attempts == FailedAttempts::One;
    if is_single_attempt && !experiment.cluster.is_running(node) {
        return Some(Excuse::NotRunning(node));
    }
    let is_clock_wrong =
        has_distorted_timers(experiment, node, scope.since) || is_single_attempt && has_wrong_time(experiment, node);
    if is_clock_wrong { Some(Excuse::Clock(node)) } else { None }
}

/// Returns a fault that stops or slows the messages of a link that `is_needed`.
fn link_excuse(experiment: &Experiment, attempts: FailedAttempts, is_needed: LinkFilter<'_>) -> Option<Excuse> {
    let tolerated_delay = tolerated_delay(experiment);
    for ((from, to), state) in experiment.cluster.link_states() {
        if !is_needed(from, to) {
            continue;
        }
        if let Some(rule) = state.faults.iter().find(|rule| hinders(rule.fault, attempts, tolerated_delay)) {
            return Some(Excuse::Link { from, to, fault: rule.fault });
        }
    }
    None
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

/// Returns whether a message between servers arrives much later than the largest delay explains, for example because
/// its link had a low rate. Later messages wait behind it, even if the link is fast again.
pub fn has_late_messages(experiment: &Experiment) -> bool {
    let usual = experiment.cluster.now() + experiment.settings.largest_delay() + tolerated_delay(experiment);
    experiment.cluster.last_arrival_between_servers().is_some_and(|last| last > usual)
}

/// Returns whether the clock of a node has made its timers much too early or too late, at any time `since`.
fn has_distorted_timers(experiment: &Experiment, node: NodeName, since: Time) -> bool {
    let Some(error) = experiment.cluster.clock_error(node) else { return false };
    let is_rate_tolerated = (SLOWEST_TOLERATED_CLOCK..=FASTEST_TOLERATED_CLOCK).contains(&error.rate);
    !is_rate_tolerated || error.timers_delayed_until > since + timeout(experiment)
}

/// Returns whether the clock of a node has jumped so far that leases or certificates may have expired.
fn has_wrong_time(experiment: &Experiment, node: NodeName) -> bool {
    experiment.cluster.clock_error(node).is_some_and(|error| error.offset > timeout(experiment))
}

/// Returns the timeout that the servers are taken to have. It does not grow with the script's delays, because a
/// user's program may have a fixed one.
fn timeout(experiment: &Experiment) -> Span {
    experiment.settings.timeout.unwrap_or(limits::election_after(limits::DEFAULT_DELAY))
}

fn tolerated_delay(experiment: &Experiment) -> Span {
    Span(timeout(experiment).0 / DELAYS_IN_A_TIMEOUT)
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
}
