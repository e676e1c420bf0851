//! Finds the kinds of faults that a plan has. Shrinking turns one fault into another, so only its lines can tell.

use splitbrain_core::fault::{ClockFault, DiskFault};

use crate::action::{Action, LinkAction, OperatorAction, ServerAction};
use crate::faults::kinds::{
    ACTIONS, ADDRESSES, CLOCKS, DAMAGE, DATA_LOSS, DISKS, DRIFT, FaultKind, FaultKinds, MEMBERS, NAMES, NETWORK,
    PACKETS, POWER, PROCESSES, RESETS, STOPS, SYNCS, THREADS, UPGRADES,
};
use crate::faults::testbed::MAX_DELAY;
use crate::plan::{Origin, Plan};

/// Returns those of the selected kinds that have injected the faults of a plan, the milder ones first.
pub fn kinds_in(plan: &Plan, selected: &FaultKinds, has_packets: bool) -> Vec<&'static FaultKind> {
    let kinds = mildest_kinds_in(plan, has_packets);
    let injecting: Vec<_> = kinds.into_iter().filter_map(|kind| selected.iter().find(|it| it.covers(kind))).collect();
    selected.iter().filter(|kind| injecting.contains(kind)).collect()
}

/// Returns the mildest kind of each fault of a plan. A kind was tried only if it is among these: the kills that come
/// with `damage` have damaged nothing.
pub fn mildest_kinds_in(plan: &Plan, has_packets: bool) -> Vec<&'static FaultKind> {
    let faults = plan.lines.iter().filter(|line| line.origin == Origin::Fault);
    let mut kinds: Vec<_> = faults.filter_map(|line| kind_of(&line.action, has_packets)).collect();
    if plan.has_random_stalls() {
        kinds.push(&THREADS);
    }
    kinds
}

/// Returns the mildest kind that has this action, unless it is no fault.
fn kind_of(action: &Action, has_packets: bool) -> Option<&'static FaultKind> {
    match action {
        Action::Stall(_) => Some(&THREADS),
        _ if !action.is_fault() => None,
        Action::Link(action) => Some(kind_of_link_fault(action, has_packets)),
        Action::Server(action) => Some(kind_of_server_fault(action)),
        Action::Operator(OperatorAction::Add(_) | OperatorAction::Remove(_)) => Some(&MEMBERS),
        Action::Operator(OperatorAction::Upgrade(_)) => Some(&UPGRADES),
        Action::Operator(OperatorAction::Perform(..)) => Some(&ACTIONS),
        _ => None,
    }
}

fn kind_of_link_fault(action: &LinkAction, has_packets: bool) -> &'static FaultKind {
    use LinkAction::*;
    match action {
        ResetConnections(_) => &RESETS,
        // `network` has these for whole messages.
        Hold(_) | Duplicate { .. } | Rate { .. } | Delay { jitter: Some(_), .. } if has_packets => &PACKETS,
        _ => &NETWORK,
    }
}

fn kind_of_server_fault(action: &ServerAction) -> &'static FaultKind {
    use ServerAction::*;
    match action {
        _ if action.fails_syncs() => &SYNCS,
        Stop { .. } => &STOPS,
        Lookups(..) => &NAMES,
        Move(_) => &ADDRESSES,
        Damage(..) => &DAMAGE,
        Clock(_, ClockFault::Jump { .. }) => &CLOCKS,
        Clock(_, ClockFault::Rate { .. }) => &DRIFT,
        Disk(_, DiskFault::Slow { by }) if *by <= MAX_DELAY => &POWER,
        Crash(_) | CrashAt(..) | Disk(_, DiskFault::Torn) => &POWER,
        Disk(_, DiskFault::Lie | DiskFault::Wipe) => &DATA_LOSS,
        Disk(..) | FailFiles(..) => &DISKS,
        _ => &PROCESSES,
    }
}
