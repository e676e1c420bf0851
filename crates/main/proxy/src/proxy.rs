//! The proxy: all links between nodes, with the faults on them.
//!
//! The proxy does no I/O and reads no clock. Links are directed and initially open; every fault is set for one
//! direction. The key of a draw consists of the seed, the command and its occurrence, the link, the message type, and
//! the number of the message: so one more message on a link changes no draw on another.

use splitbrain_core::base::{NodeMap, NodeName};
use splitbrain_core::fault::{CutLayer, FaultRule, FilterAction, LinkFault, MessageFilter, ProbePurpose};

use crate::link::{FaultKind, Link, LinkEnds, both_ways, is_between_clients};
use crate::registry::{FaultId, FaultRegistry};

/// The proxy between all nodes: their links, with the faults on them.
#[derive(Clone, Debug, Default)]
pub struct Proxy {
    pub(super) links: Links,
    /// The commands that have set faults, and the effects of each.
    pub registry: FaultRegistry,
    /// The partition in force. It is kept even if it cuts no link now, since it may cut those of servers that join
    /// later.
    pub partition: Option<FaultId>,
    /// Whether a fault may have been set or cleared since the last [`Proxy::take_change`].
    has_changed: bool,
}

/// All links that have carried a message or had a fault, by sender and recipient. A link that is absent is open.
#[derive(Clone, Debug, Default)]
pub(super) struct Links(NodeMap<NodeMap<Link>>);

impl Links {
    #[inline]
    pub(super) fn get(&self, (from, to): LinkEnds) -> Option<&Link> {
        self.0.get(from)?.get(to)
    }

    #[inline]
    pub(super) fn get_mut(&mut self, (from, to): LinkEnds) -> Option<&mut Link> {
        self.0.get_mut(from)?.get_mut(to)
    }

    #[inline]
    pub(super) fn get_or_default(&mut self, (from, to): LinkEnds) -> &mut Link {
        self.0.get_or_default(from).get_or_default(to)
    }

    fn iter(&self) -> impl Iterator<Item = (LinkEnds, &Link)> {
        self.0.iter().flat_map(|(from, links)| links.iter().map(move |(to, link)| ((from, to), link)))
    }

    fn iter_mut(&mut self) -> impl Iterator<Item = (LinkEnds, &mut Link)> {
        self.0.iter_mut().flat_map(|(from, links)| links.iter_mut().map(move |(to, link)| ((from, to), link)))
    }
}

/// Cuts.
impl Proxy {
    /// Cuts one direction in one layer. Returns whether it was open in that layer. An earlier cut between the two nodes
    /// stays in force, and keeps its command. `stopped` is the number of messages in flight or held that the cut stops.
    pub fn cut(&mut self, ends: LinkEnds, id: FaultId, layer: CutLayer, stopped: u64) -> bool {
        self.has_changed = true;
        let link = self.links.get_or_default(ends);
        let was_open = !link.is_cut_by(layer);
        // The cuts of a new partition replace those of the last one even where both cut the link, since only the new
        // partition is in force and counts their effects.
        if was_open || layer == CutLayer::Partition {
            let rule = FaultRule { fault: LinkFault::Cut(layer), filter: MessageFilter::everything() };
            link.set(id, ends, &rule, id.draw, &mut self.registry);
            link.begin_epoch(stopped, &mut self.registry);
        }
        was_open
    }

    /// Clears the cuts of one direction, in both layers. Returns whether there were any.
    pub fn mend(&mut self, ends: LinkEnds) -> bool {
        self.clear(ends, FaultRule::is_cut)
    }

    /// Clears the cuts between two nodes, in both directions and layers. Returns whether there were any.
    pub fn mend_both_ways(&mut self, one: NodeName, other: NodeName) -> bool {
        let was_cut_forward = self.mend((one, other));
        let was_cut_backward = self.mend((other, one));
        was_cut_forward || was_cut_backward
    }

    /// Clears all cuts between this node and others, except those by a partition.
    pub fn mend_links_of(&mut self, node: NodeName) {
        self.clear_everywhere(|(from, to), rule| {
            [from, to].contains(&node) && rule.fault == LinkFault::Cut(CutLayer::Pair)
        });
    }

    /// Begins a partition, which replaces the last one. Clears the cuts of the last partition except where the new one
    /// has a cut too; the caller then makes the new cuts with [`Proxy::cut`].
    pub fn begin_partition(&mut self, id: FaultId, is_cut: impl Fn(LinkEnds) -> bool) {
        // The partition itself counts as one link, so that it is not over while it cuts no link.
        self.registry.add_link(id, None);
        self.end_partition();
        self.partition = Some(id);
        self.clear_everywhere(|ends, rule| rule.fault == LinkFault::Cut(CutLayer::Partition) && !is_cut(ends));
    }

    /// Clears the partition itself, but none of its cuts.
    fn end_partition(&mut self) {
        if let Some(last) = self.partition.take() {
            self.registry.remove_link(last);
        }
    }

    /// Returns whether the partition in force separates this node from a server.
    #[must_use]
    pub fn is_partitioned(&self, node: NodeName) -> bool {
        let mut links = self.links.iter().filter(|((from, to), _)| [from, to].contains(&&node));
        links.any(|(ends, link)| link.is_cut_by(CutLayer::Partition) && !is_between_clients(ends))
    }
}

/// All other faults.
impl Proxy {
    /// Puts a fault of one direction in force, or clears faults if its probability or rate is 0. Returns whether that
    /// changes anything.
    pub fn set_fault(&mut self, ends: LinkEnds, id: FaultId, rule: &FaultRule) -> bool {
        let (from, to) = ends;
        self.has_changed = true;
        let draw_key = id.draw.named(&format!("{from}->{to}"));
        self.links.get_or_default(ends).set(id, ends, rule, draw_key, &mut self.registry)
    }

    /// Puts `deliver` in force on links. Each link comes with the number of its held messages that the caller delivers
    /// at once. They count towards `next`; the rest of it applies to messages that are sent from now on.
    pub fn deliver(&mut self, links: &[(LinkEnds, u64)], id: FaultId, filter: &MessageFilter) {
        let MessageFilter { kind, next } = filter;
        // Counts the command as one more link until all links are done. Otherwise the command would be over as soon as
        // its fault has ended on the first link.
        self.registry.add_link(id, kind.as_deref());
        for &(ends, held) in links {
            self.registry.count_effect(id, held);
            let next = next.map(|next| next - held);
            if next != Some(0) {
                let filter = MessageFilter { kind: kind.clone(), next };
                self.set_fault(ends, id, &FaultRule { fault: LinkFault::Filter(FilterAction::Deliver), filter });
            }
        }
        self.registry.remove_link(id);
    }

    /// Clears the holds of one direction that select this message type, or all holds without a type. Returns whether
    /// there were any.
    pub fn release(&mut self, ends: LinkEnds, kind: Option<&str>) -> bool {
        self.clear(ends, |rule| rule.is_hold() && rule.filter.is_meant_by(kind))
    }

    /// Clears every fault of every link except delays and rates.
    pub fn heal(&mut self) {
        self.end_partition();
        self.clear_everywhere(|_, rule| !rule.is_pace());
    }

    /// Clears the delays and rates of every link.
    pub fn reset_pace(&mut self) {
        self.clear_everywhere(|_, rule| rule.is_pace());
    }

    /// Clears the faults of one direction that `which` selects. Returns whether there were any.
    fn clear(&mut self, ends: LinkEnds, which: impl Fn(&FaultRule) -> bool) -> bool {
        self.has_changed = true;
        let Some(link) = self.links.get_mut(ends) else { return false };
        link.clear(&mut self.registry, &which)
    }

    fn clear_everywhere(&mut self, which: impl Fn(LinkEnds, &FaultRule) -> bool) {
        self.has_changed = true;
        for (ends, link) in self.links.iter_mut() {
            link.clear(&mut self.registry, &|rule| which(ends, rule));
        }
    }
}

/// Reading the faults in force.
impl Proxy {
    /// Returns the faults of each link in their order of precedence. Links that have only carried messages have none.
    pub fn status(&self) -> impl Iterator<Item = (LinkEnds, Vec<FaultRule>)> {
        self.links.iter().map(|(ends, link)| (ends, link.status()))
    }

    /// Returns whether a fault may have been set or cleared since the last call.
    #[inline]
    pub fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    /// Returns the directions that are cut, or held as a whole, in ascending order.
    pub fn closed(&self) -> impl Iterator<Item = LinkEnds> {
        self.links.iter().filter(|(_, link)| link.is_cut() || link.is_held()).map(|(ends, _)| ends)
    }

    /// Returns whether at least one direction between two nodes is cut.
    #[must_use]
    pub fn is_cut_either_way(&self, one: NodeName, other: NodeName) -> bool {
        both_ways(one, other).into_iter().any(|ends| self.is_cut_one_way(ends))
    }

    /// Returns whether both directions between two nodes are cut.
    #[must_use]
    pub fn is_cut_both_ways(&self, one: NodeName, other: NodeName) -> bool {
        both_ways(one, other).into_iter().all(|ends| self.is_cut_one_way(ends))
    }

    /// Returns whether a fault of this direction may treat messages differently: by their type, at random, or by their
    /// length.
    #[must_use]
    pub fn picks_messages(&self, ends: LinkEnds) -> bool {
        let kinds = [FaultKind::Filter, FaultKind::Loss, FaultKind::Duplicate, FaultKind::Reorder, FaultKind::Rate];
        self.links.get(ends).is_some_and(|link| kinds.iter().any(|kind| link.faults.contains_key(kind)))
    }

    /// Returns whether this direction has a rate.
    #[must_use]
    #[inline]
    pub fn has_rate(&self, ends: LinkEnds) -> bool {
        self.links.get(ends).is_some_and(|link| link.rate().is_some())
    }

    /// Returns whether this direction is cut.
    #[must_use]
    pub fn is_cut_one_way(&self, ends: LinkEnds) -> bool {
        self.links.get(ends).is_some_and(Link::is_cut)
    }

    /// Returns the epoch of this direction: the number of its cuts so far.
    #[must_use]
    #[inline]
    pub fn epoch(&self, ends: LinkEnds) -> u32 {
        self.links.get(ends).map_or(0, |link| link.epoch)
    }

    /// Returns whether this direction is held as a whole.
    #[must_use]
    pub fn is_held(&self, ends: LinkEnds) -> bool {
        self.links.get(ends).is_some_and(Link::is_held)
    }

    /// Returns whether both directions between two nodes are open: neither cut nor held. The check does not count as an
    /// effect of a fault; see [`Proxy::probe`].
    #[must_use]
    pub fn is_open(&self, one: NodeName, other: NodeName) -> bool {
        both_ways(one, other).into_iter().all(|ends| !self.is_cut_one_way(ends) && !self.is_held(ends))
    }

    /// Returns whether both directions between two nodes are open, for a caller that needs the link and does without it
    /// if it is not open. The cut or the hold is told of that.
    pub fn probe(&mut self, one: NodeName, other: NodeName, purpose: ProbePurpose) -> bool {
        for link in both_ways(one, other).iter().filter_map(|ends| self.links.get(*ends)) {
            link.count_probe(purpose, &mut self.registry);
        }
        self.is_open(one, other)
    }
}

#[cfg(test)]
mod tests;
