//! Shows what the future of a node depends on, to a search that has to recognize a state which it has seen before.

use std::any::Any;
use std::hash::{Hash as _, Hasher};

use splitbrain_core::base::{NodeName, Span};

use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns the machine of a node that runs in memory.
    #[must_use]
    pub fn machine(&self, name: NodeName) -> Option<&dyn Any> {
        self.nodes.get(name)?.host.as_ref()?.machine()
    }

    /// Returns how long it takes until the first timer of a node is due, if one is set.
    #[must_use]
    pub fn time_to_timer(&self, name: NodeName) -> Option<Span> {
        self.nodes.get(name)?.timers.values().map(|key| key.at() - self.now).min()
    }

    /// Hashes what a node has besides its machine: its incarnation, the time on its clock, its timers, and its files in
    /// memory with their synced lengths. Faults that are in force are left out.
    pub fn hash_surroundings(&self, name: NodeName, hasher: &mut impl Hasher) {
        let Some(node) = self.nodes.get(name) else { return };
        (node.incarnation.0, node.clock.reading(self.now).0, node.timers.len()).hash(hasher);
        for (id, key) in &node.timers {
            (id, key.at().0).hash(hasher);
        }
        node.disk.hash_contents(hasher);
    }
}
