//! What a run has done with the links between clients, and with those to services. `topology.rs` keeps it up to date.

use splitbrain_core::fault::MessageFilter;
use splitbrain_proxy::{FaultId, LinkEnds};

#[derive(Default)]
pub(super) struct LinkUsage {
    /// Whether a client has sent to a client, or a fault was only for links between clients.
    pub uses_client_links: bool,
    /// The faults that no message has escaped yet.
    pub exemptions: Vec<Exemption>,
}

/// The links to services that a fault selects, but does not affect.
pub(super) struct Exemption {
    pub id: FaultId,
    pub links: Vec<LinkEnds>,
    pub filter: MessageFilter,
}
