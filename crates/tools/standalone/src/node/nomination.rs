//! Decides whether a node can pass on `nominate 2`, which a user types at a console to make a server lead.

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::ServerRole;
use splitbrain_protocols::{Consistency, Protocol};

/// The nominated server, as it is known to the node at whose console the command was typed.
#[derive(Clone, Copy, Debug)]
pub struct Nominee {
    /// The name of the server.
    pub server: NodeName,
    /// Whether the server is connected.
    pub is_connected: bool,
    /// Whether the link to the server is cut.
    pub is_cut: bool,
    /// Whether the cluster is founded.
    pub is_founded: bool,
    /// The role of the server, if it is known.
    pub role: Option<ServerRole>,
}

impl Nominee {
    /// Returns the reason for which the server cannot be asked to lead, or `None` if it can. The other servers then
    /// decide whether it becomes the leader.
    #[must_use]
    pub fn objection(&self, protocol: &Protocol) -> Option<String> {
        let name = self.server.in_words();
        if protocol.consistency == Consistency::Eventual {
            Some(format!("cannot nominate {name}: this protocol has no leader"))
        } else if !self.is_connected {
            Some(format!("cannot nominate {name}: it is not connected"))
        } else if self.is_cut {
            Some(format!("cannot nominate {name}: the link to it is cut"))
        } else if !self.is_founded {
            Some(format!("cannot nominate {name}: the cluster is not bootstrapped yet"))
        } else if self.role == Some(ServerRole::Learner) {
            Some(format!("cannot nominate {name}: it is a non-voting learner"))
        } else {
            None
        }
    }
}
