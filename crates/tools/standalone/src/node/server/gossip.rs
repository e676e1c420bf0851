//! Makes the stores of servers under gossip equal. At an interval each server sends a digest of its store to the
//! others, and [pulls](super::pulls) from those whose digests differ. With a server of an earlier release it exchanges
//! whole stores instead, which the one with the lesser number begins.
//!
//! In the simulator the command `stabilize` begins exchanges.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Span, SystemError, Time};
use splitbrain_core::wire::control::{Control, StabilizeRound};
use splitbrain_core::wire::state::Digest;
use splitbrain_protocols::Consistency;

use crate::node::engine::FatalError;
use crate::node::frame::Frame;
use crate::node::server::RunningServer;
use crate::node::{bounds, system};

/// The digests of the stores, and the times of the exchanges.
pub(super) struct Exchanges {
    pub(super) others: BTreeMap<NodeName, Digest>,
    /// The time of the next exchange. `None` under consensus, which needs no exchanges.
    pub(super) next: Option<Time>,
    pub(super) pause: Span,
    /// The time at which each other server last began an exchange with this one.
    joined: BTreeMap<NodeName, Time>,
    /// The number of the last exchange that this server began.
    round: u64,
}

impl Exchanges {
    pub(super) fn begin(consistency: Consistency, delay: Span) -> Result<Self, SystemError> {
        Ok(Self {
            others: BTreeMap::new(),
            next: (consistency == Consistency::Eventual).then_some(Time(0)),
            pause: bounds::GOSSIP_EXCHANGE.max(delay.times(6)),
            joined: BTreeMap::new(),
            // Messages of an earlier incarnation may still arrive. A random first number makes it unlikely that a round
            // number is used again.
            round: system::unique_number()? >> 16,
        })
    }
}

impl RunningServer {
    /// Sends a digest to all reachable servers, and turns to those whose stores differ.
    pub(super) fn exchange_if_due(&mut self) -> Result<(), FatalError> {
        let now = self.clock.now();
        if self.engine.is_none() || self.exchanges.next.is_none_or(|next| now < next) {
            return Ok(());
        }
        self.exchanges.next = Some(now + self.exchanges.pause);
        let (own, servers) = (self.digest(), self.peers.reachable_servers().collect::<Vec<_>>());
        for server in &servers {
            self.peers.tell(*server, &Frame::Digest(own));
        }
        let differs = |server: &NodeName| self.exchanges.others.get(server).is_some_and(|digest| *digest != own);
        let (extended, earlier): (Vec<_>, Vec<_>) =
            servers.into_iter().filter(differs).partition(|server| self.peers.is_extended(*server));
        self.begin_pulls(extended);
        let differing: Vec<_> = earlier.iter().filter(|server| **server > self.options.node).collect();
        let round = &mut self.exchanges.round;
        // The round number grows with each exchange, so the differing servers take turns.
        let Some(&&other) = differing.get(*round as usize % differing.len().max(1)) else { return Ok(()) };
        *round += 1;
        let round = *round;
        self.peers.tell(other, &Frame::Exchange(round));
        self.control(&Control::Stabilize(StabilizeRound { round, parent: None, children: vec![other] }))
    }

    /// Takes part in an exchange that another server begins. This server then sends its whole store, so further
    /// requests from the same server are ignored for a while.
    pub(super) fn join_exchange(&mut self, from: NodeName, round: u64) -> Result<(), FatalError> {
        if self.exchanges.next.is_none() || self.peers.is_cut(from) {
            return Ok(());
        }
        let (now, pause) = (self.clock.now(), Span(self.exchanges.pause.0 / 2));
        if self.exchanges.joined.get(&from).is_some_and(|last| now < *last + pause) {
            return Ok(());
        }
        self.exchanges.joined.insert(from, now);
        self.control(&Control::Stabilize(StabilizeRound { round, parent: Some(from), children: Vec::new() }))
    }
}
