//! The faults of one kind on one link, indexed so that a message costs the same however many of them are pending.
//!
//! Faults that select the same messages and act alike form a stack. Only the newest of a stack can decide about a
//! message, and a message is selected by the stacks of at most three types.

use std::collections::BTreeMap;

use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::fault::{FaultRule, FilterAction, LinkFault, packet_protocol};

use crate::registry::FaultId;

/// The precedence of a fault within its kind: the greatest decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Precedence {
    /// `false` for the fault of the whole link, which decides only if no other does.
    is_selective: bool,
    /// The number of faults that were set before this one.
    serial: u64,
}

/// A fault in force on a link.
#[derive(Clone, Debug)]
pub(super) struct ActiveFault {
    pub id: FaultId,
    pub rule: FaultRule,
    /// The link, for the registry.
    pub ends: (NodeName, NodeName),
    pub precedence: Precedence,
    /// The part of the key that all draws of this fault on this link share.
    draw_key: Draw,
}

/// Faults with the same message type that [act alike](act_alike), the oldest first. Never empty.
type Stack = Vec<ActiveFault>;

/// The faults of one kind on one link.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultSet {
    /// The stacks for all message types.
    untyped: Vec<Stack>,
    /// The stacks for each message type. Types without faults are absent.
    typed: BTreeMap<String, Vec<Stack>>,
    /// The number of faults that were set.
    next_serial: u64,
    /// The random draws so far, by message type.
    draws: BTreeMap<String, DrawCounts>,
}

/// Counts the draws for one message type. One shared counter is cheaper than one for each fault.
#[derive(Clone, Debug, Default)]
struct DrawCounts {
    total: u64,
    /// One for each draw that was the first after new faults were set, the oldest first.
    checkpoints: Vec<DrawCheckpoint>,
}

#[derive(Clone, Debug)]
struct DrawCheckpoint {
    faults_set: u64,
    earlier_draws: u64,
}

impl DrawCounts {
    /// Counts a draw that happens after `faults_set` faults were set.
    fn count(&mut self, faults_set: u64) {
        let has_new_faults = self.checkpoints.last().is_none_or(|last| last.faults_set < faults_set);
        if has_new_faults {
            self.checkpoints.push(DrawCheckpoint { faults_set, earlier_draws: self.total });
        }
        self.total += 1;
    }

    /// Returns the number of draws since the fault with this serial was set. There must have been one.
    fn since_fault(&self, serial: u64) -> u64 {
        let first_after = self.checkpoints.partition_point(|checkpoint| checkpoint.faults_set <= serial);
        self.total - self.checkpoints[first_after].earlier_draws
    }
}

impl FaultSet {
    pub fn is_empty(&self) -> bool {
        self.untyped.is_empty() && self.typed.is_empty()
    }

    pub fn insert(&mut self, id: FaultId, ends: (NodeName, NodeName), rule: FaultRule, draw_key: Draw) {
        let precedence = Precedence { is_selective: !rule.is_for_whole_link(), serial: self.next_serial };
        self.next_serial += 1;
        let stacks = match &rule.filter.kind {
            Some(message_type) => self.typed.entry(message_type.clone()).or_default(),
            None => &mut self.untyped,
        };
        let new = ActiveFault { id, rule, ends, precedence, draw_key };
        match stacks.iter_mut().find(|stack| act_alike(&stack[0].rule, &new.rule)) {
            Some(stack) => stack.push(new),
            None => stacks.push(vec![new]),
        }
    }

    /// Returns all faults, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &ActiveFault> {
        self.untyped.iter().chain(self.typed.values().flatten()).flatten()
    }

    /// Returns the fault of the whole link.
    pub fn for_whole_link(&self) -> Option<&ActiveFault> {
        self.untyped.iter().map(|stack| &stack[0]).find(|fault| !fault.precedence.is_selective)
    }

    /// Returns the fault that decides about a message among those that `which` selects. `which` must give the same
    /// result for all faults of a stack.
    pub fn deciding(&self, message_type: &str, which: impl Fn(&FaultRule) -> bool) -> Option<&ActiveFault> {
        let typed = selectors(message_type).flatten().filter_map(|selector| self.typed.get(selector));
        let newest = self.untyped.iter().chain(typed.flatten()).filter_map(|stack| stack.last());
        newest.filter(|fault| which(&fault.rule)).max_by_key(|fault| fault.precedence)
    }

    /// Draws for a message, and returns the fault that decides with its draw.
    ///
    /// The draw depends on how many messages of the type the fault has seen, also those about which a newer fault
    /// decided. So a fault that takes a message from another changes no later draw of the other, and a message of one
    /// type changes no draw of another type.
    pub fn draw(&mut self, message_type: &str) -> Option<(&ActiveFault, Draw)> {
        let serial = self.deciding(message_type, |_| true)?.precedence.serial;
        let counts = self.draws.entry(message_type.to_owned()).or_default();
        counts.count(self.next_serial);
        let seen = counts.since_fault(serial);
        let fault = self.deciding(message_type, |_| true)?;
        Some((fault, fault.draw_key.named(message_type).numbered(seen)))
    }

    /// Counts a message against the limit of the fault that decided about it. Returns whether that was its last one.
    pub fn count_down(&mut self, message_type: &str, precedence: Precedence) -> bool {
        let mut is_used_up = false;
        for selector in selectors(message_type) {
            let Some(stacks) = self.stacks_mut(selector) else { continue };
            let newest = stacks.iter_mut().filter_map(|stack| stack.last_mut());
            for fault in newest.filter(|fault| fault.precedence == precedence) {
                if let Some(remaining) = &mut fault.rule.filter.next {
                    *remaining -= 1;
                    is_used_up = *remaining == 0;
                }
            }
        }
        is_used_up
    }

    /// Removes the faults that have applied to their last message, which had this type.
    pub fn remove_used_up(&mut self, message_type: &str) -> Vec<ActiveFault> {
        let pop = |stack: &mut Stack| stack.pop_if(|fault| fault.rule.filter.next == Some(0)).into_iter().collect();
        selectors(message_type).flat_map(|selector| self.remove_from(selector, pop)).collect()
    }

    /// Removes the faults for exactly this message type that `which` selects; see [`FaultSet::deciding`].
    pub fn remove_of_type(&mut self, selector: Option<&str>, which: &dyn Fn(&FaultRule) -> bool) -> Vec<ActiveFault> {
        self.remove_from(selector, |stack| if which(&stack[0].rule) { std::mem::take(stack) } else { Vec::new() })
    }

    /// Removes the faults that `which` selects; see [`FaultSet::deciding`].
    pub fn remove(&mut self, which: &dyn Fn(&FaultRule) -> bool) -> Vec<ActiveFault> {
        let mut removed = Vec::new();
        for stacks in std::iter::once(&mut self.untyped).chain(self.typed.values_mut()) {
            removed.extend(stacks.extract_if(.., |stack| which(&stack[0].rule)).flatten());
        }
        self.typed.retain(|_, stacks| !stacks.is_empty());
        removed
    }

    /// Calls `take` on each stack of one message type, and returns the faults that it has removed.
    fn remove_from(&mut self, selector: Option<&str>, take: impl Fn(&mut Stack) -> Stack) -> Vec<ActiveFault> {
        let Some(stacks) = self.stacks_mut(selector) else { return Vec::new() };
        let removed = stacks.iter_mut().flat_map(take).collect();
        stacks.retain(|stack| !stack.is_empty());
        if stacks.is_empty()
            && let Some(message_type) = selector
        {
            self.typed.remove(message_type);
        }
        removed
    }

    fn stacks_mut(&mut self, selector: Option<&str>) -> Option<&mut Vec<Stack>> {
        match selector {
            Some(message_type) => self.typed.get_mut(message_type),
            None => Some(&mut self.untyped),
        }
    }
}

/// Returns whether two faults have the same filter action, and both or neither are limited by `next`.
fn act_alike(one: &FaultRule, other: &FaultRule) -> bool {
    filter_action(one) == filter_action(other) && one.filter.next.is_some() == other.filter.next.is_some()
}

/// Returns the action of a `drop`, `hold` or `deliver` fault.
pub(super) fn filter_action(rule: &FaultRule) -> Option<FilterAction> {
    if let LinkFault::Filter(action) = rule.fault { Some(action) } else { None }
}

/// Returns the types of the filters that [include](splitbrain_core::fault::MessageFilter::includes) a message of this type.
fn selectors(message_type: &str) -> impl Iterator<Item = Option<&str>> {
    [None, Some(message_type)].into_iter().chain(packet_protocol(message_type).map(Some))
}
