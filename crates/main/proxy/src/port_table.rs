//! The ports that the nodes of `network=localhost` hold, and which changes each node has not seen yet.
//!
//! Deliberately missing: the rules for sharing a port, which the stack of each node applies.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::ports::{PortChange, PortClaim};

/// A node, and the number of one of its sockets.
type SocketKey = (NodeName, u64);

/// The ports of the machine that the nodes share.
#[derive(Debug, Default)]
pub struct PortTable {
    /// The claims, each with the time at which it expires.
    claims: BTreeMap<SocketKey, (PortClaim, Option<Time>)>,
    expiries: BTreeSet<(Time, SocketKey)>,
    /// For each live node, the sockets that have changed since its last step, and whether it knows an older claim of
    /// each. A socket that comes and goes in between leaves no entry, so an idle node costs no memory.
    unseen: BTreeMap<NodeName, BTreeMap<SocketKey, bool>>,
}

impl PortTable {
    /// Returns whether any live node shares its ports.
    #[must_use]
    #[inline]
    pub fn is_in_use(&self) -> bool {
        !self.unseen.is_empty()
    }

    /// Returns whether this node is alive and shares its ports.
    #[must_use]
    #[inline]
    pub fn has(&self, node: NodeName) -> bool {
        self.unseen.contains_key(&node)
    }

    /// Adds a node that starts.
    pub fn join(&mut self, node: NodeName) {
        self.unseen.insert(node, self.claims.keys().map(|key| (*key, false)).collect());
    }

    /// Removes a node that dies. All its ports are free at once.
    pub fn leave(&mut self, node: NodeName) {
        self.unseen.remove(&node);
        let keys: Vec<_> = self.claims.range((node, 0)..=(node, u64::MAX)).map(|(key, _)| *key).collect();
        for key in keys {
            self.replace(key, None);
        }
    }

    /// Records a change that a node has reported.
    pub fn record(&mut self, PortChange { node, socket, claim }: PortChange, now: Time) {
        let expiry = claim.as_ref().and_then(|claim| claim.expires_in).map(|span| now + span);
        self.replace((node, socket), claim.map(|claim| (claim, expiry)));
    }

    /// Returns the changes that a node has not seen yet.
    pub fn take_unseen(&mut self, node: NodeName, now: Time) -> Vec<PortChange> {
        self.expire_claims(now);
        let Some(unseen) = self.unseen.get_mut(&node) else { return Vec::new() };
        let sockets = std::mem::take(unseen).into_keys();
        sockets.map(|(node, socket)| PortChange { node, socket, claim: self.claim_at((node, socket), now) }).collect()
    }

    fn expire_claims(&mut self, now: Time) {
        while let Some(&(expiry, key)) = self.expiries.first()
            && expiry <= now
        {
            self.replace(key, None);
        }
    }

    /// Returns the claim of a socket, with its expiry relative to `now`.
    fn claim_at(&self, key: SocketKey, now: Time) -> Option<PortClaim> {
        let (claim, expiry) = self.claims.get(&key)?;
        Some(PortClaim { expires_in: expiry.map(|at| at - now), ..claim.clone() })
    }

    /// Replaces or removes the claim of a socket, and marks that as unseen for all other nodes.
    fn replace(&mut self, key: SocketKey, new: Option<(PortClaim, Option<Time>)>) {
        let old = self.claims.remove(&key);
        if let Some((_, Some(at))) = old {
            self.expiries.remove(&(at, key));
        }
        let (owner, _) = key;
        for (_, unseen) in self.unseen.iter_mut().filter(|(node, _)| **node != owner) {
            let is_known = *unseen.entry(key).or_insert(old.is_some());
            // A node that never saw the claim need not learn of its removal.
            if !is_known && new.is_none() {
                unseen.remove(&key);
            }
        }
        if let Some((claim, expiry)) = new {
            if let Some(at) = expiry {
                self.expiries.insert((at, key));
            }
            self.claims.insert(key, (claim, expiry));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use splitbrain_core::base::Span;

    use super::*;

    fn claim(binding: u64, expires_in: Option<Span>) -> PortClaim {
        PortClaim {
            is_tcp: true,
            is_ipv6: false,
            local: ([127, 0, 0, 1], 80).into(),
            peer: None,
            is_listening: false,
            is_port_fixed: true,
            is_v6_only: false,
            reuses_address: false,
            reuses_port: false,
            device: 0,
            binding,
            expires_in,
        }
    }

    proptest! {
        #[test]
        fn a_node_that_applies_its_changes_sees_the_live_claims_of_all_others(
            actions in vec((0..3_u32, 0..3_u64, 0..5_u8), 0..60),
        ) {
            let mut table = PortTable::default();
            for node in 0..3 {
                table.join(NodeName::server(node));
            }
            let mut views: [BTreeMap<SocketKey, u64>; 3] = Default::default();
            // The time at which each claim was made, and that at which it ends.
            let mut model: BTreeMap<SocketKey, (u64, u64)> = BTreeMap::new();
            for (now, (number, socket, action)) in (0..).zip(actions) {
                let (node, view) = (NodeName::server(number), &mut views[number as usize]);
                let change = |claim| PortChange { node, socket, claim };
                match action {
                    0 | 1 => {
                        let lifetime = (action == 1).then_some(Span(5));
                        table.record(change(Some(claim(now, lifetime))), Time(now));
                        model.insert((node, socket), (now, lifetime.map_or(u64::MAX, |span| now + span.0)));
                    }
                    2 => {
                        table.record(change(None), Time(now));
                        model.remove(&(node, socket));
                    }
                    3 => {
                        table.leave(node);
                        table.join(node);
                        view.clear();
                        model.retain(|key, _| key.0 != node);
                    }
                    _ => {
                        for PortChange { node, socket, claim } in table.take_unseen(node, Time(now)) {
                            match claim {
                                Some(claim) => _ = view.insert((node, socket), claim.binding),
                                None => prop_assert!(view.remove(&(node, socket)).is_some()),
                            }
                        }
                        let live = model.iter().filter(|(key, (_, end))| key.0 != node && *end > now);
                        prop_assert_eq!(&*view, &live.map(|(key, (made, _))| (*key, *made)).collect());
                    }
                }
            }
        }
    }
}
