//! The spin loops that attempts at a run have found, and from which step on each node knows them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::wire::loops::{KnownLoop, LoopLocation};

/// A loop, and how far the run had come when a node found it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoopDiscovery {
    pub(crate) seed: u64,
    pub(crate) finder: NodeName,
    pub(crate) place: LoopLocation,
    /// For each node that had started: its latest incarnation, and the first step of that which was not recorded.
    pub(crate) next_steps: BTreeMap<NodeName, (Incarnation, u64)>,
}

impl LoopDiscovery {
    /// Returns the loop as one incarnation knows it: only from the discovery on, so that earlier steps repeat exactly.
    fn for_node(&self, node: NodeName, incarnation: Incarnation) -> Option<KnownLoop> {
        let (from_step, is_expected) = match self.next_steps.get(&node) {
            Some(&(latest, _)) if incarnation < latest => return None,
            Some(&(latest, step)) if incarnation == latest => (step, node == self.finder),
            Some(_) | None => (1, false),
        };
        Some(KnownLoop { place: self.place.clone(), from_step, is_expected })
    }
}

/// The discoveries of a run, in their order. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct RunLoops(Arc<Mutex<Vec<LoopDiscovery>>>);

impl RunLoops {
    /// Returns the list.
    pub fn discoveries(&self) -> MutexGuard<'_, Vec<LoopDiscovery>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns what a supervisor is told. The loops of a saved run do not count in a run with another seed.
    #[must_use]
    pub fn for_node(&self, seed: u64, node: NodeName, incarnation: Incarnation) -> Vec<KnownLoop> {
        let mut loops = Vec::new();
        for discovery in self.discoveries().iter().filter(|discovery| discovery.seed == seed) {
            if let Some(known) = discovery.for_node(node, incarnation)
                && !loops.contains(&known)
            {
                loops.push(known);
            }
        }
        loops
    }
}
