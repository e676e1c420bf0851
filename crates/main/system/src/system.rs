//! A system under test: its cluster, its members, and what its clients and checks know of it.
//!
//! Deliberately missing: anything that lets time pass. That needs a `SystemClient`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::Control;
use splitbrain_orchestrator::{RequestKinds, RunError, SimulatedCluster, StartKind};
use splitbrain_protocols::Consistency;

use crate::client_links::ClientLinks;
use crate::dump_facts::DumpFacts;
use crate::evidence::Evidence;
use crate::member_change::MemberChange;
use crate::node_commands::{CommandSpec, CommandTicket, NodeCommands};
use crate::operations::PendingOperations;
use crate::sessions::Sessions;
use crate::settings::Settings;

/// A system under test.
#[derive(Default)]
pub struct System {
    pub(crate) cluster: SimulatedCluster,
    pub(crate) settings: Settings,
    /// The servers that have joined and have not been removed, dead ones too.
    pub(crate) servers: BTreeSet<NodeName>,
    /// The servers that are not, or not certainly, members.
    pub(crate) changes: BTreeMap<NodeName, MemberChange>,
    /// When each server has last joined, and when it was removed.
    pub(crate) joined_at: BTreeMap<NodeName, Time>,
    pub(crate) removed_at: BTreeMap<NodeName, Time>,
    pub(crate) client_links: ClientLinks,
    pub(crate) operations: PendingOperations,
    pub(crate) sessions: Sessions,
    pub(crate) node_commands: NodeCommands,
    pub(crate) evidence: Option<Evidence>,
    pub(crate) dumps: DumpFacts,
    /// The caller that reads back from servers without sockets, and the number of its requests.
    pub(crate) reader: Option<(NodeName, u64)>,
    /// The number of commands and typed lines, which may have written what the history does not show.
    pub(crate) other_writes: u64,
    /// The number of rounds in which servers have exchanged their stores. It identifies each round.
    pub(crate) stabilize_rounds: u64,
    /// The number of values that probes have written.
    probes: u64,
    /// The line of the script that is executed.
    pub(crate) line: usize,
}

/// The parts.
impl System {
    /// Returns a system without nodes.
    pub fn new(cluster: SimulatedCluster, settings: Settings) -> Self {
        Self { cluster, settings, ..Self::default() }
    }

    /// Gives up all but the cluster.
    pub fn into_cluster(self) -> SimulatedCluster {
        self.cluster
    }

    /// Returns the cluster.
    pub fn cluster(&self) -> &SimulatedCluster {
        &self.cluster
    }

    /// Returns the cluster for a change.
    pub fn cluster_mut(&mut self) -> &mut SimulatedCluster {
        &mut self.cluster
    }

    /// Returns the settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the settings for a change.
    pub fn settings_mut(&mut self) -> &mut Settings {
        &mut self.settings
    }

    /// Returns the servers of the clients.
    pub fn client_links(&self) -> &ClientLinks {
        &self.client_links
    }

    /// Returns the servers of the clients for a change.
    pub fn client_links_mut(&mut self) -> &mut ClientLinks {
        &mut self.client_links
    }

    /// Returns the pending operations.
    pub fn operations(&self) -> &PendingOperations {
        &self.operations
    }

    /// Returns the sessions of clients with a network.
    pub fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Returns the sessions of clients with a network for a change.
    pub fn sessions_mut(&mut self) -> &mut Sessions {
        &mut self.sessions
    }

    /// Returns the commands at nodes.
    pub fn node_commands(&self) -> &NodeCommands {
        &self.node_commands
    }

    /// Returns the commands at nodes for a change.
    pub fn node_commands_mut(&mut self) -> &mut NodeCommands {
        &mut self.node_commands
    }

    /// Returns what is known of the dumps.
    pub fn dumps(&self) -> &DumpFacts {
        &self.dumps
    }

    /// Returns what is known of the dumps for a change.
    pub fn dumps_mut(&mut self) -> &mut DumpFacts {
        &mut self.dumps
    }

    /// Returns the evidence of the run so far, if it is collected.
    pub fn evidence(&self) -> Option<&Evidence> {
        self.evidence.as_ref()
    }

    /// Collects evidence from now on. It proves something only if no node has started yet.
    pub fn begin_evidence(&mut self) {
        self.evidence.get_or_insert_with(|| Evidence::begin(&mut self.cluster));
    }

    /// Notes the line of the script that is executed, or 0 for none.
    pub fn note_line(&mut self, line: usize) {
        self.line = line;
        self.cluster.note_line(line);
    }

    /// Calls a function that has the cluster build messages, in which nodes have their service names.
    pub fn with_service_names<T>(&mut self, build: impl FnOnce(&mut SimulatedCluster) -> T) -> T {
        self.settings.services.describe(|| build(&mut self.cluster))
    }

    /// Renders a message for people, in which nodes have their service names.
    pub(crate) fn render(&self, message: impl fmt::Display) -> String {
        self.settings.services.render(message)
    }
}

/// Members and clients.
impl System {
    /// Adds a server, which need not have started yet. Returns whether it is new.
    pub fn add_server(&mut self, server: NodeName) -> bool {
        self.changes.retain(|other, change| *other != server || *change != MemberChange::Removed);
        let is_new = self.servers.insert(server);
        if is_new {
            self.joined_at.insert(server, self.cluster.now());
            self.removed_at.remove(&server);
        }
        is_new
    }

    /// Starts the processes of nodes that are about to join, all at once.
    pub fn prepare_nodes(&mut self, nodes: &[NodeName]) -> Result<(), RunError> {
        self.cluster.prepare(nodes, &self.settings.server_program)
    }

    /// Notes that the `console start` lines are typed at a node. Returns whether its incarnation has not had them yet.
    pub fn note_greeting(&mut self, node: NodeName) -> Option<StartKind> {
        self.sessions.note_start(node, self.cluster.incarnation(node))
    }

    /// Returns the servers that have joined and have not been removed, without a copy.
    pub fn joined_servers(&self) -> &BTreeSet<NodeName> {
        &self.servers
    }

    /// Returns the servers that have joined and have not been removed, in ascending order.
    pub fn servers(&self) -> Vec<NodeName> {
        self.servers.iter().copied().collect()
    }

    /// Returns the servers that take these requests, dead ones too, in ascending order.
    pub fn servers_taking(&self, kinds: RequestKinds) -> Vec<NodeName> {
        self.servers.iter().copied().filter(|server| self.takes(*server, kinds)).collect()
    }

    /// Returns whether a server takes these requests. A member that has not started yet may.
    pub fn takes(&self, server: NodeName, kinds: RequestKinds) -> bool {
        self.cluster.spec_of(server).is_none_or(|spec| spec.request_kinds() >= kinds)
    }

    /// Returns the consistency model of servers that start from now on.
    pub fn consistency(&self) -> Consistency {
        self.settings.server_program.consistency()
    }

    /// Returns the servers that a client may use. Under consensus, the first is the one that the client asks first.
    pub fn servers_of(&self, client: NodeName) -> Vec<NodeName> {
        match self.consistency() {
            Consistency::Eventual => self.client_links.servers_of(client),
            Consistency::Consensus => {
                let mut members = self.members();
                members.retain(|member| self.takes_operations(*member));
                self.client_links.members_of(client, &members)
            }
        }
    }

    /// Joins a client to a server, and tells the client.
    pub fn join(&mut self, client: NodeName, server: NodeName) -> Result<(), RunError> {
        self.client_links.join(client, server);
        self.sessions.forget_server_of(client);
        self.send_servers(client)
    }

    /// Connects the clients again that have lost a server through its death.
    pub fn reconnect_clients(&mut self, server: NodeName) -> Result<(), RunError> {
        for client in self.client_links.take_waiting(server) {
            self.client_links.joined.entry(client).or_default().insert(server);
            self.send_servers(client)?;
        }
        Ok(())
    }

    /// Tells a client which servers it may use.
    pub fn send_servers(&mut self, client: NodeName) -> Result<(), RunError> {
        let servers = self.servers_of(client);
        // A client that runs a user program may have been killed.
        if self.cluster.is_alive(client) { self.cluster.control(client, &Control::Attach { servers }) } else { Ok(()) }
    }
}

/// Operations and commands.
impl System {
    /// Returns when an operation or a command needs attention without an event.
    pub fn next_due(&self) -> Option<Time> {
        self.node_commands.next_deadline().into_iter().chain(self.sessions.next_due(&self.cluster)).min()
    }

    /// Collects the answers that have arrived, and starts the next operations. Returns whether there were any.
    pub fn collect_answers(&mut self) -> Result<bool, RunError> {
        self.operations.collect(&mut self.cluster, self.settings.operation_limit())
    }

    /// Starts a command at a live node. Returns `None` if the node has no network of its own.
    pub fn start_command(&mut self, node: NodeName, spec: CommandSpec<'_>) -> Result<Option<CommandTicket>, RunError> {
        self.start_command_about(node, node, spec)
    }

    /// Does the same, but the placeholders in the command refer to `subject`.
    pub fn start_command_about(
        &mut self,
        node: NodeName,
        subject: NodeName,
        spec: CommandSpec<'_>,
    ) -> Result<Option<CommandTicket>, RunError> {
        self.node_commands.start(&mut self.cluster, node, subject, spec)
    }

    /// Notes which commands have ended, and ends those that take too long. Returns whether there were any.
    pub fn update_commands(&mut self) -> Result<bool, RunError> {
        self.node_commands.update(&mut self.cluster)
    }

    /// Kills a command, and discards its result.
    pub fn abort_command(&mut self, ticket: CommandTicket) -> Result<(), RunError> {
        self.node_commands.abort(&mut self.cluster, ticket)
    }

    /// Notes a command or a typed line that may write what the history does not show.
    pub fn note_other_write(&mut self) {
        self.other_writes += 1;
    }

    /// Returns whether the history may lack writes.
    pub fn has_other_writers(&self) -> bool {
        self.other_writes > 0
    }

    /// Returns a value that no probe has written yet.
    pub fn next_probe_value(&mut self) -> Value {
        self.probes += 1;
        Value::text(&self.probes.to_string())
    }
}
