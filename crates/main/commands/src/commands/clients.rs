//! Commands of clients: `joinClient` and `leave`.

use splitbrain_core::base::{NodeKind, NodeName};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::Consistency;
use splitbrain_script::{Client, CommandInfo, ConsoleForm, ConsoleShape, NewClient, Server, arguments};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, ConsoleRequest, NodeNeeds, Statement};
use crate::roles::resolve_roles;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster, SystemPart};

arguments! {
    /// `joinClient CLIENT SERVER`
    pub struct JoinClient { client: NewClient, server: Server }
}

impl Command for JoinClient {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "joinClient",
            aliases: &["reconnect"],
            consoles: &[ConsoleForm {
                of: NodeKind::Client,
                names: &["reconnect", "joinClient"],
                shape: ConsoleShape::Own,
                example: "c1: reconnect s2",
                summary: "Send requests to SERVER first, and to the other servers if it does not respond.",
            }],
            summary: "Start a client and connect it to SERVER, or move an existing client to SERVER.",
            details: "A client that moves keeps its session, which tracks its earlier reads and writes. Under the \
                      gossip protocol, SERVER becomes the client's only server. If SERVER is dead, the command prints \
                      a warning but still restores the network link to SERVER. A gossip client does not switch to the \
                      dead server. Under a consensus protocol, the client tries SERVER first, but can use any server.",
            example: "joinClient c2 s1",
            scripts: &["consensus/a-client-that-joins-a-dead-server-goes-on-to-the-others"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let client = self.client;
        if experiment.cluster().is_caller(client) {
            return experiment.refuse(&RunWarning::ClientIdInUse(client));
        }
        let is_new = !experiment.cluster().runs_program(client);
        if is_new {
            experiment.start(client)?;
        }
        let roles = resolve_roles(experiment, statement, SimulatedCluster::is_alive)?;
        let Some(server) = roles.node_of(&self.server) else { return Ok(()) };
        let is_moved = !is_new && experiment.system().client_links().last_servers.get(&client) != Some(&server);
        if is_moved && has_typed_operations(experiment, client) {
            let message =
                format!("`joinClient` cannot move {client}, whose program chooses its server; type a line at it");
            experiment.report(Finding::new(Code::CommandIgnored, message))?;
        }
        // The cut is cleared even if the server is dead, so that the link is open when the server restarts.
        let was_cut = experiment.cluster_mut().mend_both_ways(client, server);
        if !experiment.cluster().is_alive(server) {
            return join_dead_server(experiment, client, server);
        }
        let links = experiment.system().client_links();
        if !was_cut && links.servers_of(client) == [server] && !links.is_waiting(client) {
            return experiment.refuse(&RunWarning::AlreadyJoined(client, server));
        }
        experiment.system_mut().join(client, server)
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.clients.insert(self.client);
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        self.server.fixed_node().map(ConsoleRequest::Attach)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds { server: self.server.fixed_node(), ..NodeNeeds::NONE },
            joins: Some(self.client),
            ..CommandFacts::default()
        }
    }
}

/// Returns whether the master chooses the server for the operations of a client with a network.
fn has_session(experiment: &Experiment, client: NodeName) -> bool {
    experiment.system().takes_operations(client) && !has_typed_operations(experiment, client)
}

fn has_typed_operations(experiment: &Experiment, client: NodeName) -> bool {
    [SystemPart::Put, SystemPart::Get].into_iter().any(|part| experiment.system().has_client_console(client, part))
}

/// Handles `joinClient` with a dead server. Under gossip the client would have no other server, so it is not joined.
/// Under consensus it can use the others.
fn join_dead_server(experiment: &mut Experiment, client: NodeName, server: NodeName) -> Result<(), RunError> {
    experiment.system_mut().client_links_mut().last_servers.insert(client, server);
    match experiment.consistency() {
        Consistency::Eventual if experiment.system().client_links().waiting.contains(&(client, server)) => {
            experiment.refuse(&RunWarning::AlreadyJoined(client, server))
        }
        Consistency::Eventual => experiment.refuse(&RunWarning::JoinOfDead(client, server)),
        Consistency::Consensus => {
            experiment.warn(&RunWarning::FirstChoiceDead(client, server))?;
            experiment.system_mut().join(client, server)
        }
    }
}

arguments! {
    /// `leave CLIENT`
    pub struct Leave { client: Client }
}

impl Command for Leave {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "leave",
            consoles: &[ConsoleForm {
                of: NodeKind::Client,
                names: &["exit", "quit", "e", "leave"],
                shape: ConsoleShape::Own,
                example: "c1: e",
                summary: "Exit the client.",
            }],
            summary: "Disconnect a client from all servers.",
            details: "The client keeps its session, which tracks its earlier reads and writes. The session continues \
                      when the client joins a server again.",
            example: "leave c1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        if !experiment.system_mut().client_links_mut().leave(self.client) {
            return experiment.refuse(&RunWarning::NothingToLeave(self.client));
        }
        if experiment.cluster().capabilities(self.client).network && !has_session(experiment, self.client) {
            let client = self.client;
            let message =
                format!("`leave` had no effect: {client} opens its own connections; use `isolate {client}` instead");
            experiment.report(Finding::new(Code::CommandIgnored, message))?;
        }
        // The client's process stays alive. If it ended, an operation in progress could not be told from one that is
        // never answered.
        experiment.system_mut().send_servers(self.client)
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Leave)
    }
}
