//! What a server knows about the chains of the others.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Time};

use crate::node::frame::ChainHead;

#[derive(Default)]
pub struct Histories {
    pub connected: BTreeMap<NodeName, PeerHistory>,
    /// How many committed blocks each server is known to have had on its disk.
    pub durable: BTreeMap<NodeName, u64>,
    pub next_check: Time,
}

#[derive(Default)]
pub struct PeerHistory {
    pub head: Option<ChainHead>,
    pub is_compared: bool,
    pub fork: Option<ForkState>,
    /// Whether a head has arrived since the last periodic check.
    pub has_fresh_head: bool,
    /// At how many checks in a row it has claimed to lead without all the blocks that this server has committed.
    pub short_checks: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ForkState {
    Searching,
    Reported,
}

impl Histories {
    /// Forgets what holds only for one connection. The server may return with other data.
    pub fn forget(&mut self, server: NodeName) {
        self.connected.remove(&server);
    }

    pub fn has_forked(&self, server: NodeName) -> bool {
        self.connected.get(&server).is_some_and(|peer| peer.fork.is_some())
    }

    pub fn of(&mut self, server: NodeName) -> &mut PeerHistory {
        self.connected.entry(server).or_default()
    }
}
