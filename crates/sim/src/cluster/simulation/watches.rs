//! Watches for the next message of a node, or for its next death. The command `when` sets them.
//!
//! A message triggers a watch when it is sent, even if the network loses it.

use std::collections::BTreeMap;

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
    /// The watches for messages, by the sender, the recipient if the script names one, and the type.
    messages: BTreeMap<(NodeName, Option<NodeName>), BTreeMap<String, Vec<WatchId>>>,
    /// The watches for deaths, by node.
    deaths: BTreeMap<NodeName, Vec<WatchId>>,
    /// The watches that were triggered, in the order of their events, until they are taken. Each triggers only once.
    pub(crate) triggered: Vec<WatchId>,
}

impl Watches {
    /// Returns whether no watch waits for its event.
    pub fn is_empty(&self) -> bool {
        self.deaths.is_empty() && self.messages.values().all(BTreeMap::is_empty)
    }

    /// Triggers the watches for a message that a node sends.
    pub fn note_send(&mut self, from: NodeName, to: NodeName, kind: &str) {
        if self.messages.is_empty() {
            return;
        }
        let mut triggered = Vec::new();
        // A watch without a recipient is triggered by a message to any node.
        for to in [None, Some(to)] {
            let watches = self
                .messages
                .get_mut(&(from, to))
                .and_then(|kinds| kinds.remove(kind).or_else(|| kinds.remove(packet_protocol(kind)?)));
            triggered.extend(watches.into_iter().flatten());
        }
        // Watches for the same message are triggered in the order in which they were set.
        triggered.sort_unstable();
        self.triggered.append(&mut triggered);
    }

    /// Triggers the watches for the death of a node. Returns whether there were any.
    pub fn note_death(&mut self, node: NodeName) -> bool {
        let watches = self.deaths.remove(&node);
        let were_any = watches.is_some();
        self.triggered.extend(watches.into_iter().flatten());
        were_any
    }

    /// Adds a watch for a message of a node, or for the death of the node if `message` is `None`.
    pub fn add(&mut self, node: NodeName, message: Option<AwaitedMessage>) -> WatchId {
        self.last += 1;
        let id = WatchId(self.last);
        let watches = match message {
            Some(AwaitedMessage { kind, to }) => self.messages.entry((node, to)).or_default().entry(kind).or_default(),
            None => self.deaths.entry(node).or_default(),
        };
        watches.push(id);
        id
    }
}
