//! `breakConnection` and `createConnection`: unlike `cut` and `mend`, they tell clients which servers are left.

use splitbrain_core::base::NodeName;
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, ConnectionEnd, Target, arguments};

use crate::command::{Command, Statement};
use crate::roles::resolve_roles;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;
use splitbrain_proxy::both_ways;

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
            example: "breakConnection s1 s2",
            scripts: &["cs380d/partition", "consensus/a-client-has-all-servers-but-those-it-is-broken-off-from"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let Some([one, other]) = resolve_ends(experiment, statement, [&self.a, &self.b])? else { return Ok(()) };
        let has_dead_server = warn_of_dead_server(experiment, [one, other])?;
        let was_open = !experiment.cluster().is_cut_either_way(one, other);
        let fault_id = experiment.fault_id(statement);
        experiment.cluster_mut().cut(&both_ways(one, other), fault_id)?;
        let was_connected = match client_and_server(one, other) {
            Some((client, server)) => experiment.system().servers_of(client).contains(&server),
            None => was_open,
        };
        if let Some(link) = client_and_server(one, other) {
            experiment.system_mut().client_links_mut().waiting.remove(&link);
        }
        if was_connected && let Some((client, server)) = client_and_server(one, other) {
            let consistency = experiment.consistency();
            experiment.system_mut().client_links_mut().disconnect(client, server, consistency);
            experiment.system_mut().send_servers(client)?;
            // The client has lost a server, so the command had an effect even if it stops no message.
            experiment.cluster_mut().note_fault_effect(fault_id);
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
                      note, and the server stays dead.",
            example: "createConnection s1 s2",
            scripts: &["cs380d/partition"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let Some([one, other]) = resolve_ends(experiment, statement, [&self.a, &self.b])? else { return Ok(()) };
        let was_cut = experiment.cluster_mut().mend_both_ways(one, other);
        let has_dead_server = warn_of_dead_server(experiment, [one, other])?;
        // Under gossip a client cannot be joined to a dead server.
        if has_dead_server && experiment.consistency() == Consistency::Eventual {
            return Ok(());
        }
        let was_connected = match client_and_server(one, other) {
            Some((client, server)) => experiment.system().servers_of(client).contains(&server),
            // Between two servers or two clients there is only the link, so `was_cut` decides.
            None => true,
        };
        if !was_connected && let Some((client, server)) = client_and_server(one, other) {
            let consistency = experiment.consistency();
            experiment.system_mut().client_links_mut().connect(client, server, consistency);
            experiment.system_mut().send_servers(client)?;
        }
        if has_dead_server || !was_connected || was_cut {
            Ok(())
        } else {
            experiment.refuse(&RunWarning::AlreadyConnected(one, other))
        }
    }
}

/// Returns the two ends of a connection. If there are not two, the command is refused.
fn resolve_ends(
    experiment: &mut Experiment,
    statement: &Statement,
    ends: [&Target; 2],
) -> Result<Option<[NodeName; 2]>, RunError> {
    let roles = resolve_roles(experiment, statement, |_, _| true)?;
    let [Some(one), Some(other)] = ends.map(|end| roles.node_of(end)) else { return Ok(None) };
    if one == other {
        experiment.refuse(&RunWarning::NoSuchLink)?;
        return Ok(None);
    }
    Ok(Some([one, other]))
}

/// Returns the client and the server among two nodes, if there is one of each.
fn client_and_server(one: NodeName, other: NodeName) -> Option<(NodeName, NodeName)> {
    match (one.is_server(), other.is_server()) {
        (false, true) => Some((one, other)),
        (true, false) => Some((other, one)),
        (true, true) | (false, false) => None,
    }
}

/// Warns if a server of the link is dead, because then only the link is changed. Returns whether there is one.
fn warn_of_dead_server(experiment: &mut Experiment, ends: [NodeName; 2]) -> Result<bool, RunError> {
    let dead = ends.into_iter().find(|node| node.is_server() && !experiment.cluster().is_alive(*node));
    if let Some(server) = dead {
        experiment.warn(&RunWarning::ConnectionOfDead(server))?;
    }
    Ok(dead.is_some())
}
