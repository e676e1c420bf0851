//! One direction of a link, with the faults in force on it.
//!
//! `message.rs` applies the faults to messages.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use splitbrain_core::base::{Draw, NodeKind, NodeName, Time};
use splitbrain_core::fault::{CutLayer, FaultRule, LinkFault, ProbePurpose};

use crate::faults::{ActiveFault, FaultSet};
use crate::registry::{FaultId, FaultRegistry, Transition};

/// The two ends of one direction of a link: sender and recipient.
pub type LinkEnds = (NodeName, NodeName);

/// Returns both directions between two nodes.
#[must_use]
pub fn both_ways(one: NodeName, other: NodeName) -> [LinkEnds; 2] {
    [(one, other), (other, one)]
}

/// Returns whether both ends of a link are clients.
#[must_use]
#[inline]
pub fn is_between_clients((from, to): LinkEnds) -> bool {
    from.kind == NodeKind::Client && to.kind == NodeKind::Client
}

/// One direction of a link.
///
/// Invariants:
/// 1. `epoch` grows with every cut; a message arrives only in the epoch of its send.
/// 2. `last_arrival` never goes back within an epoch: messages stay in order, except for those that `reorder` picks, or
///    whose delay has [`DeliveryOrder::ByDelay`](splitbrain_core::fault::DeliveryOrder::ByDelay).
/// 3. The registry counts each fault that is in force here.
#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    /// The faults in force. Kinds without faults are absent.
    pub faults: BTreeMap<FaultKind, FaultSet>,
    /// Whether a fault for a limited number of messages has applied to the last of them, and is to be cleared.
    pub has_used_up: bool,
    /// The number of cuts so far.
    pub epoch: u32,
    /// The time at which the last message has left the sender, if a rate is in force. The next message leaves after it.
    pub busy_until: Time,
    /// The latest arrival of a message, before which later ones do not arrive.
    pub last_arrival: Time,
}

/// The kinds of faults, in their order of precedence. If several faults of one kind apply to a message, the newest
/// decides; the fault of the whole link only decides if there is no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultKind {
    Cut(CutLayer),
    Filter,
    Loss,
    Duplicate,
    Reorder,
    Rate,
    Delay,
}

/// The kinds that cut a link.
const CUTS: [FaultKind; 2] = [FaultKind::Cut(CutLayer::Pair), FaultKind::Cut(CutLayer::Partition)];

impl FaultKind {
    pub(super) fn of(fault: LinkFault) -> Self {
        match fault {
            LinkFault::Cut(layer) => Self::Cut(layer),
            LinkFault::Filter(_) => Self::Filter,
            LinkFault::Loss(_) => Self::Loss,
            LinkFault::Duplicate { .. } => Self::Duplicate,
            LinkFault::Reorder(_) => Self::Reorder,
            LinkFault::Rate(_) => Self::Rate,
            LinkFault::Delay(_) => Self::Delay,
        }
    }
}

/// Setting, clearing and reading faults.
impl Link {
    /// Puts a fault in force, or clears faults if its probability or rate is 0. Returns whether that changes anything.
    pub fn set(
        &mut self,
        id: FaultId,
        ends: LinkEnds,
        rule: &FaultRule,
        draw_key: Draw,
        registry: &mut FaultRegistry,
    ) -> bool {
        let kind = FaultKind::of(rule.fault);
        let filter = &rule.filter;
        // A probability of 0 for the next few messages is a fault of its own instead, which exempts them.
        if rule.fault.is_nothing() && filter.next.is_none() {
            return self.clear_of_kind(kind, registry, |faults| match filter.kind.as_deref() {
                None => faults.remove(&|_| true),
                named => faults.remove_of_type(named, &|_| true),
            });
        }
        let is_for_whole_link = rule.is_for_whole_link();
        if rule.is_hold() && is_for_whole_link && self.is_held() {
            return false;
        }
        registry.add_link(id, filter.kind.as_deref());
        // A fault without an end replaces an earlier one for the same messages. One for the next few messages is only
        // added, so that the earlier fault applies again after them.
        if filter.next.is_none() {
            let is_replaced =
                |other: &FaultRule| other.is_for_whole_link() == is_for_whole_link && other.filter == *filter;
            self.clear_of_kind(kind, registry, |faults| faults.remove_of_type(filter.kind.as_deref(), &is_replaced));
        }
        registry.note_change(id, rule.fault, ends, Transition::Set);
        self.faults.entry(kind).or_default().insert(id, ends, rule.clone(), draw_key);
        true
    }

    /// Clears the faults that `which` selects by their kind, action or message type. Returns whether there were any.
    pub fn clear(&mut self, registry: &mut FaultRegistry, which: &dyn Fn(&FaultRule) -> bool) -> bool {
        let cleared = self.faults.values_mut().flat_map(|faults| faults.remove(which)).collect();
        self.note_cleared(cleared, registry)
    }

    /// Clears the faults that have applied to their last message, which had this type.
    pub fn clear_used_up(&mut self, message_type: &str, registry: &mut FaultRegistry) {
        if std::mem::take(&mut self.has_used_up) {
            let cleared = self.faults.values_mut().flat_map(|faults| faults.remove_used_up(message_type)).collect();
            self.note_cleared(cleared, registry);
        }
    }

    /// Clears the faults of one kind that `remove` takes out. Returns whether there were any.
    fn clear_of_kind(
        &mut self,
        kind: FaultKind,
        registry: &mut FaultRegistry,
        remove: impl FnOnce(&mut FaultSet) -> Vec<ActiveFault>,
    ) -> bool {
        let cleared = self.faults.get_mut(&kind).map(remove).unwrap_or_default();
        self.note_cleared(cleared, registry)
    }

    /// Records that these faults were removed. Returns whether there are any.
    fn note_cleared(&mut self, mut cleared: Vec<ActiveFault>, registry: &mut FaultRegistry) -> bool {
        self.faults.retain(|_, faults| !faults.is_empty());
        // If several faults of one script line had no effect, the warnings come in the order of this list: that of the
        // kinds, but the rate last.
        cleared.sort_by_key(|fault| {
            let kind = FaultKind::of(fault.rule.fault);
            (kind == FaultKind::Rate, kind, fault.precedence)
        });
        for fault in &cleared {
            registry.note_change(fault.id, fault.rule.fault, fault.ends, Transition::Cleared);
            registry.remove_link(fault.id);
        }
        if self.rate().is_none() {
            // Messages in flight keep the arrival that the old rate gave them. A later rate starts with an idle link.
            self.busy_until = Time(0);
        }
        !cleared.is_empty()
    }

    /// Begins a new epoch after the link was cut. `stopped` is the number of messages in flight and held that the cut
    /// stops.
    ///
    /// The messages are counted as an effect of the cut here, though those in flight are lost only when they would
    /// arrive: the cut may be cleared by then, and would be reported as unused.
    pub fn begin_epoch(&mut self, stopped: u64, registry: &mut FaultRegistry) {
        self.count_cut_effect(stopped, registry);
        self.epoch += 1;
        // The lost messages must not delay those of the new epoch.
        self.last_arrival = Time(0);
        self.busy_until = Time(0);
    }

    /// Tells each cut and hold of this link that something was done without the link.
    pub fn count_probe(&self, purpose: ProbePurpose, registry: &mut FaultRegistry) {
        let cuts = CUTS.iter().filter_map(|kind| self.faults.get(kind)).flat_map(FaultSet::iter);
        let hold = self.whole_hold().map(|hold| hold.id);
        for id in cuts.map(|cut| cut.id).chain(hold) {
            registry.count_probe(id, purpose);
        }
    }

    /// Counts the messages as an effect of every cut in force, since each cut alone would have stopped them.
    pub fn count_cut_effect(&self, messages: u64, registry: &mut FaultRegistry) {
        for fault in CUTS.iter().filter_map(|kind| self.faults.get(kind)).flat_map(FaultSet::iter) {
            registry.count_effect(fault.id, messages);
        }
    }

    pub fn is_cut(&self) -> bool {
        CUTS.iter().any(|kind| self.faults.contains_key(kind))
    }

    pub fn is_cut_by(&self, layer: CutLayer) -> bool {
        self.faults.contains_key(&FaultKind::Cut(layer))
    }

    /// Returns whether a hold applies to the whole link.
    pub fn is_held(&self) -> bool {
        self.whole_hold().is_some()
    }

    /// Returns the hold of the whole link.
    fn whole_hold(&self) -> Option<&ActiveFault> {
        self.faults.get(&FaultKind::Filter)?.for_whole_link().filter(|fault| fault.rule.is_hold())
    }

    /// Returns the rate in force, in bits per second, and its command.
    pub fn rate(&self) -> Option<(u64, FaultId)> {
        let fault = self.faults.get(&FaultKind::Rate)?.iter().min_by_key(|fault| fault.precedence)?;
        if let LinkFault::Rate(bits_per_second) = fault.rule.fault { Some((bits_per_second, fault.id)) } else { None }
    }

    /// Returns all faults in their order of precedence; within a kind from the newest to the oldest.
    pub fn status(&self) -> Vec<FaultRule> {
        let mut faults: Vec<_> = self.faults.values().flat_map(FaultSet::iter).collect();
        faults.sort_by_key(|fault| (FaultKind::of(fault.rule.fault), Reverse(fault.precedence)));
        faults.into_iter().map(|fault| fault.rule.clone()).collect()
    }
}
