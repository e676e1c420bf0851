//! The servers of a cluster: this one and the others.

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{Message, Outputs, Payload, Setup};

/// The members of a cluster, as one of them sees them.
#[derive(Clone, Debug)]
pub struct Members {
    /// This server.
    pub own: NodeName,
    /// The other servers, in ascending order.
    pub others: Vec<NodeName>,
}

impl Members {
    /// Reads the members from the setup of a server.
    pub fn new(setup: &Setup) -> Self {
        let others = setup.servers.iter().copied().filter(|&server| server != setup.name).collect();
        Self { own: setup.name, others }
    }

    /// Returns the number of servers, this one included.
    pub fn count(&self) -> usize {
        self.others.len() + 1
    }

    /// Returns the number of servers that form a majority.
    pub fn majority(&self) -> usize {
        self.count() / 2 + 1
    }

    /// Sends a message to all other servers.
    pub fn broadcast(&self, message: impl Message, outputs: &mut Outputs) {
        let payload = Payload::peer(message);
        for &other in &self.others {
            outputs.send(other, payload.clone());
        }
    }
}
