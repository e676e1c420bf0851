//! Watches for the next message or the next death among some nodes. The command `when` sets them.
//!
//! A message triggers a watch when it is sent, even if the network loses it.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::{AwaitedMessage, packet_protocol};

/// The id of a watch. Later watches have greater ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WatchId(u64);

/// All watches. They are sorted, so that the cost of a message does not grow with the number of watches for others.
#[derive(Debug, Default)]
pub struct Watches {
    /// The last id that was assigned.
    last: u64,
    /// The watches that were not triggered yet. One for several nodes stays in the lists below until each has its event.
    waiting: BTreeSet<WatchId>,
    /// The watches for messages, by the sender, the recipient if the script names one, and the type.
    messages: BTreeMap<(NodeName, Option<NodeName>), BTreeMap<String, Vec<WatchId>>>,
    /// The watches for deaths, by node.
    deaths: BTreeMap<NodeName, Vec<WatchId>>,
    /// The watches that were triggered, in the order of their events, until they are taken. Each triggers only once.
    pub triggered: Vec<WatchId>,
}

impl Watches {
    /// Returns whether no watch waits for its event.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Triggers the watches for a message that a node sends.
    pub(crate) fn note_send(&mut self, from: NodeName, to: NodeName, kind: &str) {
        if self.messages.is_empty() {
            return;
        }
        let mut triggered = Vec::new();
        // A watch without a recipient is triggered by a message to any node.
        for to in [None, Some(to)] {
            let Some(by_type) = self.messages.get_mut(&(from, to)) else { continue };
            // A watch for `tcp` matches `tcp:2380`, unless there is one for exactly that type.
            if let Some(watches) = by_type.remove(kind) {
                triggered.extend(watches);
            } else if let Some(protocol) = packet_protocol(kind)
                && let Some(watches) = by_type.remove(protocol)
            {
                triggered.extend(watches);
            }
        }
        // Watches for the same message are triggered in the order in which they were set.
        triggered.sort_unstable();
        self.trigger(triggered);
    }

    /// Triggers the watches for the death of a node. Returns whether there were any.
    pub fn note_death(&mut self, node: NodeName) -> bool {
        let watches = self.deaths.remove(&node).unwrap_or_default();
        self.trigger(watches)
    }

    /// Triggers those of the watches that still wait. Returns whether there were any.
    fn trigger(&mut self, mut watches: Vec<WatchId>) -> bool {
        watches.retain(|watch| self.waiting.remove(watch));
        self.triggered.extend(&watches);
        !watches.is_empty()
    }

    /// Adds a watch for the first of these messages that any of the `senders` sends.
    pub fn await_message(&mut self, senders: &[NodeName], messages: &[AwaitedMessage]) -> WatchId {
        let id = self.new_watch();
        for &sender in senders {
            for AwaitedMessage { kind, to } in messages {
                let by_type = self.messages.entry((sender, *to)).or_default();
                by_type.entry(kind.clone()).or_default().push(id);
            }
        }
        id
    }

    /// Adds a watch for the first death among `nodes`.
    pub fn await_death(&mut self, nodes: &[NodeName]) -> WatchId {
        let id = self.new_watch();
        for &node in nodes {
            self.deaths.entry(node).or_default().push(id);
        }
        id
    }

    fn new_watch(&mut self) -> WatchId {
        self.last += 1;
        let id = WatchId(self.last);
        self.waiting.insert(id);
        id
    }
}
