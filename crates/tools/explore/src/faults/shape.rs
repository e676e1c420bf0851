//! What a search knows about its cluster, and the conditions under which a fault applies to one.

use std::collections::BTreeSet;
use std::sync::Arc;

use splitbrain_core::base::{NamedServices, NodeName};

use crate::run::live::ServerSupport;
use crate::switches::SearchSwitches;

/// The cluster that a search injects faults into.
#[derive(Clone, Debug, Default)]
pub struct ClusterShape {
    pub servers: Vec<NodeName>,
    /// The named services. Each has its own leader and majority.
    pub services: NamedServices,
    /// The clients that get their operations from the nemesis. Empty beside a workload.
    pub clients: Vec<NodeName>,
    /// The clients whose links have faults, although the nemesis gives them no operations.
    pub client_hosts: Vec<NodeName>,
    /// The switches, if servers are state machines, whose disks and clocks the master simulates.
    pub machines: Option<SearchSwitches>,
    /// Whether the state machines decide by consensus, and have a leader.
    pub has_consensus: bool,
    /// Whether messages are IP packets, which have no types.
    pub has_packets: bool,
    pub support: ServerSupport,
    pub operations: Operations,
}

/// What the script lets a search do to the cluster, besides faults that need no description.
#[derive(Clone, Debug, Default)]
pub struct Operations {
    pub has_own_addresses: bool,
    pub has_changing_addresses: bool,
    pub can_add: bool,
    pub can_remove: bool,
    pub can_upgrade: bool,
    /// The names of the other actions.
    pub actions: Vec<Arc<str>>,
    /// The servers that the script names in or after its faults, which must stay members.
    pub named_servers: BTreeSet<NodeName>,
    /// The number of servers before the faults, and the greatest number in the name of any server of the script.
    pub size: usize,
    pub last_number: u32,
}

impl ClusterShape {
    /// Returns the servers of each service that keeps a majority without one of them.
    pub fn replica_groups(&self) -> Vec<Vec<NodeName>> {
        let mut groups = self.services.groups(self.servers.iter().copied());
        groups.retain(|group| group.len() >= 3);
        groups
    }

    /// Returns the other servers of a server's service.
    pub fn peers(&self, one: NodeName) -> Vec<NodeName> {
        let is_peer = |other: &NodeName| *other != one && self.services.of(*other) == self.services.of(one);
        self.servers.iter().copied().filter(is_peer).collect()
    }
}

pub fn always(_: &ClusterShape) -> bool {
    true
}

pub fn has_links(cluster: &ClusterShape) -> bool {
    cluster.servers.len() > 1
}

pub fn has_typed_messages(cluster: &ClusterShape) -> bool {
    has_links(cluster) && !cluster.has_packets
}

pub fn has_client_hosts(cluster: &ClusterShape) -> bool {
    !cluster.client_hosts.is_empty()
}

pub fn has_peers(cluster: &ClusterShape) -> bool {
    has_links(cluster) || has_client_hosts(cluster)
}

pub fn has_connections(cluster: &ClusterShape) -> bool {
    cluster.has_packets && has_peers(cluster)
}

pub fn has_packets(cluster: &ClusterShape) -> bool {
    cluster.has_packets
}

pub fn has_consensus(cluster: &ClusterShape) -> bool {
    cluster.has_consensus
}
