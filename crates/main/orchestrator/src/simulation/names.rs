//! The names and addresses of nodes with a network: faults of lookups, new addresses, and servers that have left.

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::{LookupFault, TrackedFault};
use splitbrain_core::wire::supervisor::SupervisorOrder;
use splitbrain_core::wording::NoEffect;

use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Sets or clears the fault of a supervised node's lookups. An earlier fault that had no effect is reported.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn set_lookup_fault(&mut self, name: NodeName, fault: LookupFault, line: usize) -> Result<(), RunError> {
        let new = (fault != LookupFault::Heal).then_some((fault, TrackedFault::new(line)));
        let earlier = std::mem::replace(&mut self.node(name).lookups, new);
        let unused = earlier.and_then(|(_, earlier)| earlier.unused("lookups", NoEffect::NoLookup));
        self.unreported_gaps.extend(unused.map(|unused| unused.of(name).finding()));
        if self.is_alive(name) { self.order(name, &SupervisorOrder::Lookups { fault }) } else { Ok(()) }
    }

    /// Returns whether the lookups of a node fail, or are slow.
    #[must_use]
    pub fn has_lookup_fault(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.lookups.is_some())
    }

    pub(super) fn heal_lookups(&mut self) -> Result<(), RunError> {
        for name in self.node_names() {
            if self.has_lookup_fault(name) {
                self.set_lookup_fault(name, LookupFault::Heal, 0)?;
            }
        }
        Ok(())
    }

    pub(super) fn note_lookup_hit(&mut self, name: NodeName) {
        if let Some((_, fault)) = &mut self.node(name).lookups {
            fault.has_effect = true;
        }
    }

    /// Gives a server that does not run a new address for its next start. Returns whether it can have one.
    pub fn move_server(&mut self, server: NodeName) -> bool {
        self.spawner.move_server(server)
    }

    /// Notes that a server counts toward no majority any more, and is in no list of servers.
    pub fn note_removal(&mut self, server: NodeName) {
        self.members.remove(&server);
        self.spawner.note_removal(server);
    }
}
