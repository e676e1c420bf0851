//! `breakConnection` and `createConnection`: unlike `cut` and `mend`, they tell clients which servers are left.

use splitbrain_core::base::NodeName;
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, ConnectionEnd, arguments};

use crate::cluster::RunError;
use crate::experiment::command::{Command, Statement};
use crate::experiment::state::Experiment;
use crate::network::both_ways;

arguments! {
    /// `breakConnection A B`
    pub struct BreakConnection { a: ConnectionEnd, b: ConnectionEnd }
}

impl Command for BreakConnection {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "breakConnection",
            summary: "Break the connection between two servers, or between a client and a server.",
            details: "Messages on the link are lost. If one end is a client, that client is notified and stops using \
                      the server. Servers are never notified. Under a consensus protocol, the client keeps using any \
                      other server to which it is still connected.",
            example: "breakConnection 0 1",
            scripts: &["cs380d/partition", "consensus/a-client-has-all-servers-but-those-it-is-broken-off-from"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let link = NamedLink::between(self.a, self.b);
        let has_dead_server = warn_of_dead_server(experiment, &link)?;
        let (one, other) = link.ends;
        let was_open = !experiment.cluster.switch().is_cut_either_way(one, other);
        let fault_id = experiment.fault_id(statement);
        experiment.cluster.cut(&both_ways(one, other), fault_id)?;
        let was_connected = match link.client {
            Some(client) => experiment.servers_of(client).contains(&link.server),
            None => was_open,
        };
        if was_connected && let Some(client) = link.client {
            experiment.client_links.disconnect(client, link.server, experiment.consistency());
            experiment.send_servers(client)?;
            // The client has lost a server, so the command had an effect even if it stops no message.
            experiment.cluster.switch().note_effect(fault_id);
        }
        if was_connected || has_dead_server {
            Ok(())
        } else {
            experiment.refuse_fault(fault_id, &RunWarning::NotConnected(one, other))
        }
    }
}

arguments! {
    /// `createConnection A B`
    pub struct CreateConnection { a: ConnectionEnd, b: ConnectionEnd }
}

impl Command for CreateConnection {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "createConnection",
            summary: "Create or restore a connection between two servers, or between a client and a server.",
            details: "Under the gossip protocol, a client may be connected to several servers, and picks one for each \
                      operation. Under a consensus protocol, a client may use any server unless its connection to that \
                      server is broken. If A or B is a dead server, the command restores the link and prints a \
                      warning, and the server stays dead.",
            example: "createConnection 0 1",
            scripts: &["cs380d/partition"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let link = NamedLink::between(self.a, self.b);
        let (one, other) = link.ends;
        let was_cut = experiment.cluster.switch().mend_both_ways(one, other);
        let has_dead_server = warn_of_dead_server(experiment, &link)?;
        // Under gossip a client cannot be joined to a dead server.
        if has_dead_server && experiment.consistency() == Consistency::Eventual {
            return Ok(());
        }
        let was_connected = match link.client {
            Some(client) => experiment.servers_of(client).contains(&link.server),
            // Between two servers or two clients there is only the link, so `was_cut` decides.
            None => true,
        };
        if !was_connected && let Some(client) = link.client {
            experiment.client_links.connect(client, link.server, experiment.consistency());
            experiment.send_servers(client)?;
        }
        if has_dead_server || !was_connected || was_cut {
            Ok(())
        } else {
            experiment.refuse(&RunWarning::AlreadyConnected(one, other))
        }
    }
}

/// The link between the two nodes that a command names.
struct NamedLink {
    ends: (NodeName, NodeName),
    /// The client, if the other end is a server.
    client: Option<NodeName>,
    /// The server at the other end from the client. Without such a client, the first node.
    server: NodeName,
}

impl NamedLink {
    fn between(one: NodeName, other: NodeName) -> Self {
        let (client, server) = match (one.is_server(), other.is_server()) {
            (false, true) => (Some(one), other),
            (true, false) => (Some(other), one),
            (true, true) | (false, false) => (None, one),
        };
        Self { ends: (one, other), client, server }
    }
}

/// Warns if a server of the link is dead, because then only the link is changed. Returns whether there is one.
fn warn_of_dead_server(experiment: &mut Experiment, link: &NamedLink) -> Result<bool, RunError> {
    let mut servers = [link.ends.0, link.ends.1].into_iter().filter(|node| node.is_server());
    let dead = servers.find(|&server| !experiment.cluster.is_alive(server));
    if let Some(server) = dead {
        experiment.warn(&RunWarning::ConnectionOfDead(server))?;
    }
    Ok(dead.is_some())
}
