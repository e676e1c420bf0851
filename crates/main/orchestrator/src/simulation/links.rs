//! Sets and clears the faults of links, and handles the messages that are in flight or held at that moment.
//!
//! The [proxy](splitbrain_proxy::Proxy) decides about all messages that are sent later.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::{CutLayer, FaultRule, FilterAction, LinkFault, MessageFilter, ProbePurpose, UnusedFault};
use splitbrain_core::trace::{Event, Interest, LossReason, Measure, MessageEvent};
use splitbrain_proxy::{FaultId, HoldBypass, LinkEnds, Partition, SendKind, both_ways};

use crate::run_error::RunError;
use crate::simulation::held::HeldMessage;
use crate::simulation::state::SimulatedCluster;

/// The state of links.
impl SimulatedCluster {
    /// Registers a command as the cause of network faults, and returns the id that these faults carry.
    pub fn register_fault(&mut self, line: usize, command: &'static str, text: &str, is_optional: bool) -> FaultId {
        let mut id = self.proxy.registry.register(self.seed, line, command, text);
        id.is_optional = is_optional;
        id
    }

    /// Takes the faults of links that were cleared before they had an effect.
    pub fn take_unused_link_faults(&mut self) -> Vec<UnusedFault> {
        self.proxy.registry.take_unused()
    }

    /// Returns the lines whose link faults have had an effect.
    #[must_use]
    pub fn effective_link_faults(&self) -> &BTreeSet<usize> {
        self.proxy.registry.effective_lines()
    }

    /// Returns whether messages can pass between these nodes. Unlike [`Self::probe_link`], this is no effect of a fault.
    #[must_use]
    pub fn is_link_open(&self, one: NodeName, other: NodeName) -> bool {
        self.proxy.is_open(one, other)
    }

    /// Returns whether this direction is cut.
    #[must_use]
    pub fn is_cut_one_way(&self, ends: LinkEnds) -> bool {
        self.proxy.is_cut_one_way(ends)
    }

    /// Returns whether at least one direction between two nodes is cut.
    #[must_use]
    pub fn is_cut_either_way(&self, one: NodeName, other: NodeName) -> bool {
        self.proxy.is_cut_either_way(one, other)
    }

    /// Returns whether both directions between two nodes are cut.
    #[must_use]
    pub fn is_cut_both_ways(&self, one: NodeName, other: NodeName) -> bool {
        self.proxy.is_cut_both_ways(one, other)
    }

    /// Returns whether both directions between two nodes are open, for a command that does without the link otherwise.
    pub fn probe_link(&mut self, one: NodeName, other: NodeName, purpose: ProbePurpose) -> bool {
        self.proxy.probe(one, other, purpose)
    }

    /// Records an effect of a fault apart from its effects on messages.
    pub fn note_fault_effect(&mut self, id: FaultId) {
        self.proxy.registry.note_effect(id);
    }
}

/// Restoring links.
impl SimulatedCluster {
    /// Restores one direction. Returns whether it was cut.
    pub fn mend(&mut self, ends: LinkEnds) -> bool {
        self.proxy.mend(ends)
    }

    /// Restores both directions between two nodes. Returns whether one was cut.
    pub fn mend_both_ways(&mut self, one: NodeName, other: NodeName) -> bool {
        self.proxy.mend_both_ways(one, other)
    }

    /// Restores the links of a node, except those that a partition cuts.
    pub fn mend_links_of(&mut self, node: NodeName) {
        self.proxy.mend_links_of(node);
    }

    /// Clears the delays and rate limits of all links.
    pub fn reset_pace(&mut self) {
        self.proxy.reset_pace();
    }
}

/// Cuts and partitions.
impl SimulatedCluster {
    /// Cuts links, each in one direction. Messages in flight or held on them are lost. Returns how many of the links
    /// were not cut already. Links of services cannot be cut.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn cut(&mut self, links: &[LinkEnds], id: FaultId) -> Result<usize, RunError> {
        let links = self.admit_fault(links, id, &MessageFilter::everything(), false);
        self.cut_layer(&links, CutLayer::Pair, id)
    }

    fn cut_layer(&mut self, links: &[LinkEnds], layer: CutLayer, id: FaultId) -> Result<usize, RunError> {
        // For each link, the messages in flight that the cut stops. They stay in the queue, and are lost when they
        // arrive, because the link has a new epoch then. Those of an older epoch were stopped by an earlier cut.
        let mut in_flight: BTreeMap<LinkEnds, u64> = BTreeMap::new();
        for message in self.queue.messages().filter(|message| self.proxy.epoch(message.link()) == message.epoch) {
            *in_flight.entry(message.link()).or_default() += 1;
        }
        let mut changed = 0;
        for &link in links {
            let held = self.held.take(link, |_| true);
            let stopped = held.len() as u64 + in_flight.get(&link).copied().unwrap_or(0);
            let was_open = self.proxy.cut(link, id, layer, stopped);
            if was_open {
                changed += 1;
            }
            for held in &held {
                self.lose(&held.message, LossReason::Cut)?;
            }
        }
        Ok(changed)
    }

    /// Puts a partition in force, which replaces the last one.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn partition(&mut self, Partition { cuts, restores, sides }: &Partition, id: FaultId) -> Result<(), RunError> {
        self.proxy.begin_partition(id, |link| cuts.contains(&link));
        for &link in restores {
            self.proxy.mend(link);
        }
        self.cut_layer(&cuts.iter().copied().collect::<Vec<_>>(), CutLayer::Partition, id)?;
        let display = self.services.render(sides);
        self.record(Event::Partitioned { text: &sides.to_string(), display: &display })
    }

    /// Cuts a new server from all others if a partition is in force. Returns whether one is.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn isolate_new_server(&mut self, server: NodeName) -> Result<bool, RunError> {
        let Some(id) = self.proxy.partition else { return Ok(false) };
        // Clients that the partition does not name reach every server, including the new one.
        let is_apart = |other: &NodeName| *other != server && (other.is_server() || self.proxy.is_partitioned(*other));
        let others = self.nodes.keys().filter(is_apart);
        let links: Vec<_> = others.flat_map(|other| both_ways(server, other)).collect();
        self.cut_layer(&links, CutLayer::Partition, id)?;
        Ok(true)
    }
}

/// All other faults.
impl SimulatedCluster {
    /// Measures which directions between servers are cut or held, if the script may have changed that.
    pub(super) fn measure_links(&mut self) {
        if self.proxy.take_change() && self.trace.wants(Interest::Measures) {
            let closed = self.proxy.closed().filter(|(from, to)| from.is_server() && to.is_server());
            self.trace.measure(self.now, Measure::Closed { links: &closed.collect::<Vec<_>>() });
        }
    }

    /// Puts a fault of links in force or clears it, each in one direction. Returns the number of links on which that
    /// changes anything.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn set_link_fault(&mut self, links: &[LinkEnds], id: FaultId, rule: &FaultRule) -> Result<usize, RunError> {
        if rule.fault == LinkFault::Filter(FilterAction::Deliver) {
            let links: Vec<_> = links.iter().copied().filter(|link| self.is_configurable(*link)).collect();
            self.deliver_on(&links, id, &rule.filter)?;
            return Ok(links.len());
        }
        let links = self.admit_fault(links, id, &rule.filter, rule.is_pace());
        let mut changed = 0;
        for link in links {
            if self.proxy.set_fault(link, id, rule) {
                changed += 1;
            }
        }
        Ok(changed)
    }

    /// Delivers the held messages that the filter selects, and then those that are sent later. Held messages count
    /// towards [`MessageFilter::next`].
    fn deliver_on(&mut self, links: &[LinkEnds], id: FaultId, filter: &MessageFilter) -> Result<(), RunError> {
        let mut held = Vec::new();
        let mut counts = Vec::new();
        for &link in links {
            let mut left = filter.next.unwrap_or(u64::MAX);
            let of_link = self.held.take(link, |message| {
                let is_selected = filter.includes(message.payload.kind()) && left > 0;
                if is_selected {
                    left -= 1;
                }
                is_selected
            });
            counts.push((link, of_link.len() as u64));
            held.extend(of_link);
        }
        self.proxy.deliver(&counts, id, filter);
        self.send_on(held, SendKind::Delivered)
    }

    /// Releases the held messages of one direction: those of one type, or all without a type. Returns whether there
    /// were any, or a hold for them.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn release(&mut self, link: LinkEnds, kind: Option<&str>) -> Result<bool, RunError> {
        let was_held = self.proxy.release(link, kind);
        // The link as a whole may still be held, by a command without a type. Then no message is released yet.
        if self.proxy.is_held(link) {
            return Ok(was_held);
        }
        let filter = MessageFilter { kind: kind.map(str::to_owned), next: None };
        let held = self.held.take(link, |message| filter.includes(message.payload.kind()));
        let had_messages = !held.is_empty();
        self.send_on(held, SendKind::Released)?;
        Ok(was_held || had_messages)
    }

    /// Clears every fault of every link except delays and rates, and releases all held messages.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn heal(&mut self) -> Result<(), RunError> {
        self.proxy.heal();
        self.heal_lookups()?;
        for link in self.held.links() {
            let held = self.held.take(link, |_| true);
            self.send_on(held, SendKind::Released)?;
        }
        Ok(())
    }

    /// Sends on messages that were held.
    ///
    /// A message that was held when it was sent goes through the faults of its link now, except holds. One that was
    /// held when it arrived has passed the link already.
    pub(super) fn send_on(&mut self, held: Vec<HeldMessage>, send_kind: SendKind) -> Result<(), RunError> {
        for HeldMessage { mut message, has_arrived } in held {
            self.record_message(&message, MessageEvent::Released)?;
            if has_arrived {
                if send_kind == SendKind::Delivered {
                    // The link may still be held, which must not stop the message again.
                    message.hold_bypass = HoldBypass::Reported;
                }
                self.queue.add_message(self.now, message);
            } else if self.is_incarnation_alive(message.to, message.incarnation) {
                self.transmit(message, send_kind)?;
            } else {
                // A message to a dead node is lost at once, for the reason in `send_message`.
                self.lose(&message, LossReason::Dead)?;
            }
        }
        Ok(())
    }
}

/// The state of one direction of a link, for the user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkState {
    /// The faults in force, in their order of precedence.
    pub faults: Vec<FaultRule>,
    /// The number of messages in flight of each type, including those that wait for a paused node.
    pub in_flight: BTreeMap<String, u64>,
    /// The number of held messages of each type.
    pub held: BTreeMap<String, u64>,
}

impl SimulatedCluster {
    /// Returns the state of all listed links that have faults or messages, each in one direction.
    #[must_use]
    pub fn link_states(&self) -> BTreeMap<LinkEnds, LinkState> {
        let faults = self.proxy.status().filter(|(link, faults)| !faults.is_empty() && self.is_listed(*link));
        let mut links: BTreeMap<_, _> =
            faults.map(|(link, faults)| (link, LinkState { faults, ..LinkState::default() })).collect();
        for message in self.queue.messages() {
            let state: &mut LinkState = links.entry(message.link()).or_default();
            *state.in_flight.entry(message.payload.kind().to_owned()).or_default() += 1;
        }
        for message in self.held.all() {
            let state = links.entry(message.link()).or_default();
            *state.held.entry(message.payload.kind().to_owned()).or_default() += 1;
        }
        links
    }
}
