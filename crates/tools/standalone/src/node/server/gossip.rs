//! Makes the stores of servers under gossip equal. At an interval each server sends a digest of its store to the
//! others, and [pulls](super::pulls) from those whose digests differ.
//!
//! In the simulator the command `stabilize` begins exchanges.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::wire::state::Digest;
use splitbrain_protocols::Consistency;

use crate::node::bounds;
use crate::node::frame::Frame;
use crate::node::server::RunningServer;

/// The digests of the stores, and the times of the exchanges.
pub(super) struct Exchanges {
    pub(super) others: BTreeMap<NodeName, Digest>,
    /// The time of the next exchange. `None` under consensus, which needs no exchanges.
    pub(super) next: Option<Time>,
    pub(super) pause: Span,
}

impl Exchanges {
    pub(super) fn begin(consistency: Consistency, delay: Span) -> Self {
        Self {
            others: BTreeMap::new(),
            next: (consistency == Consistency::Eventual).then_some(Time(0)),
            pause: bounds::GOSSIP_EXCHANGE.max(delay.times(6)),
        }
    }
}

impl RunningServer {
    /// Sends a digest to all reachable servers, and pulls from those whose stores differ.
    pub(super) fn exchange_if_due(&mut self) {
        let now = self.clock.now();
        if self.engine.is_none() || self.exchanges.next.is_none_or(|next| now < next) {
            return;
        }
        self.exchanges.next = Some(now + self.exchanges.pause);
        let (own, servers) = (self.digest(), self.peers.reachable_servers().collect::<Vec<_>>());
        for server in &servers {
            self.peers.tell(*server, &Frame::Digest(own));
        }
        let differs = |server: &NodeName| self.exchanges.others.get(server).is_some_and(|digest| *digest != own);
        let differing = servers.into_iter().filter(differs).collect();
        self.begin_pulls(differing);
    }
}
