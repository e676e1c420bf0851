//! Records which servers each client may use.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;
use splitbrain_protocols::Consistency;

/// The servers of clients. Under gossip a client may use exactly the servers that it is joined to. Under consensus it
/// is joined to one, which it asks first, and may use every member to which its connection is not broken.
#[derive(Debug, Default)]
pub struct ClientLinks {
    /// The servers that each client is joined to.
    pub joined: BTreeMap<NodeName, BTreeSet<NodeName>>,
    /// The server that each client had last, or was last meant to join.
    pub last_servers: BTreeMap<NodeName, NodeName>,
    /// Broken connections under consensus: a client and a member.
    pub broken: BTreeSet<(NodeName, NodeName)>,
    /// Clients that must be told that their server is dead, each with that server.
    pub lost_servers: Vec<(NodeName, NodeName)>,
    /// Under gossip, the clients that return to a dead server at its `restart`, each with that server.
    pub waiting: BTreeSet<(NodeName, NodeName)>,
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
        self.last_servers.insert(client, server);
        self.broken.remove(&(client, server));
        self.waiting.retain(|(other, _)| *other != client);
    }

    /// Returns whether a client would return to a server at its restart.
    pub fn is_waiting(&self, client: NodeName) -> bool {
        self.waiting.iter().any(|(other, _)| *other == client)
    }

    /// Disconnects a client from all servers. Returns whether it had any, if only a dead one.
    pub fn leave(&mut self, client: NodeName) -> bool {
        let was_waiting = self.is_waiting(client);
        self.waiting.retain(|(other, _)| *other != client);
        let joined = self.joined.remove(&client).unwrap_or_default();
        was_waiting || !joined.is_empty()
    }

    /// Connects a client to a server in addition to those that it has.
    pub fn connect(&mut self, client: NodeName, server: NodeName, consistency: Consistency) {
        self.broken.remove(&(client, server));
        self.waiting.retain(|(other, _)| *other != client);
        let joined = self.joined.entry(client).or_default();
        // Under consensus a client that is joined to any member may use all of them.
        if consistency == Consistency::Eventual || joined.is_empty() {
            joined.insert(server);
            self.last_servers.insert(client, server);
        }
    }

    /// Breaks the connection of a client to a server.
    pub fn disconnect(&mut self, client: NodeName, server: NodeName, consistency: Consistency) {
        match consistency {
            Consistency::Eventual => self.joined.entry(client).or_default().remove(&server),
            Consistency::Consensus => self.broken.insert((client, server)),
        };
    }

    /// Removes a dead server from its clients, which then wait for its restart.
    pub fn lose_server(&mut self, server: NodeName) {
        for client in self.remove_server(server) {
            self.lost_servers.push((client, server));
            self.waiting.insert((client, server));
        }
    }

    /// Returns the clients that have waited for a server, in ascending order. They wait no longer.
    pub fn take_waiting(&mut self, server: NodeName) -> Vec<NodeName> {
        let clients = self.waiting.iter().filter(|(_, other)| *other == server).map(|(client, _)| *client).collect();
        self.stop_waiting_for(server);
        clients
    }

    /// Keeps the clients of a dead server from returning to it.
    pub fn stop_waiting_for(&mut self, server: NodeName) {
        self.waiting.retain(|(_, other)| *other != server);
    }

    /// Removes a server from all clients. Returns the clients that were joined to it, in ascending order.
    pub fn remove_server(&mut self, server: NodeName) -> Vec<NodeName> {
        let mut clients = Vec::new();
        for (client, servers) in &mut self.joined {
            if servers.remove(&server) {
                clients.push(*client);
            }
        }
        clients
    }
}
