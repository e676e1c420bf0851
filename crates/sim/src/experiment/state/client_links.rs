//! Records which servers each client may use.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;
use splitbrain_protocols::Consistency;

/// The servers of clients. Under gossip a client may use exactly the servers that it is joined to. Under consensus it
/// is joined to one, which it asks first, and may use every member to which its connection is not broken.
#[derive(Debug, Default)]
pub struct ClientLinks {
    joined: BTreeMap<NodeName, BTreeSet<NodeName>>,
    /// The server that each client had last, or was last meant to join.
    last_servers: BTreeMap<NodeName, NodeName>,
    /// Broken connections under consensus: a client and a member.
    broken: BTreeSet<(NodeName, NodeName)>,
    /// Clients that must be told that their server is dead, each with that server.
    pub lost_servers: Vec<(NodeName, NodeName)>,
}

impl ClientLinks {
    /// Returns the servers that a client is joined to, in ascending order.
    pub fn servers_of(&self, client: NodeName) -> Vec<NodeName> {
        self.joined.get(&client).into_iter().flatten().copied().collect()
    }

    /// Returns the members that a client may use under consensus. The first is the one that the client is joined to.
    pub fn members_of(&self, client: NodeName, members: &[NodeName]) -> Vec<NodeName> {
        let joined = self.servers_of(client);
        // A client that has left its server may use no member at all.
        if joined.is_empty() {
            return joined;
        }
        let others = members.iter().copied().filter(|member| !joined.contains(member));
        let all = joined.iter().copied().chain(others);
        all.filter(|&server| !self.broken.contains(&(client, server))).collect()
    }

    /// Joins a client to a server. Under gossip this is then its only server, under consensus the one that it asks
    /// first.
    pub fn join(&mut self, client: NodeName, server: NodeName) {
        self.joined.insert(client, BTreeSet::from([server]));
        self.note_server(client, server);
        self.restore(client, server);
    }

    /// Connects a client to a server in addition to those that it has.
    pub fn connect(&mut self, client: NodeName, server: NodeName, consistency: Consistency) {
        self.restore(client, server);
        let joined = self.joined.entry(client).or_default();
        // Under consensus a client that is joined to any member may use all of them.
        if consistency == Consistency::Eventual || joined.is_empty() {
            joined.insert(server);
            self.note_server(client, server);
        }
    }

    /// Breaks the connection of a client to a server.
    pub fn disconnect(&mut self, client: NodeName, server: NodeName, consistency: Consistency) {
        match consistency {
            Consistency::Eventual => self.joined.entry(client).or_default().remove(&server),
            Consistency::Consensus => self.broken.insert((client, server)),
        };
    }

    /// Takes all servers from a client.
    pub fn leave(&mut self, client: NodeName) {
        self.joined.remove(&client);
    }

    /// Removes a server from all clients. Returns the clients that were joined to it, in ascending order.
    pub fn remove_server(&mut self, server: NodeName) -> Vec<NodeName> {
        let had_it =
            |(client, servers): (&NodeName, &mut BTreeSet<NodeName>)| servers.remove(&server).then_some(*client);
        self.joined.iter_mut().filter_map(had_it).collect()
    }

    /// Returns the server that a client had last, or was last meant to join.
    pub fn last_server_of(&self, client: NodeName) -> Option<NodeName> {
        self.last_servers.get(&client).copied()
    }

    /// Notes the server that a client joins, or is meant to join.
    pub fn note_server(&mut self, client: NodeName, server: NodeName) {
        self.last_servers.insert(client, server);
    }

    /// Restores a broken connection.
    pub fn restore(&mut self, client: NodeName, server: NodeName) {
        self.broken.remove(&(client, server));
    }

    /// Returns all broken connections: a client and a member.
    pub fn broken(&self) -> Vec<(NodeName, NodeName)> {
        self.broken.iter().copied().collect()
    }
}
