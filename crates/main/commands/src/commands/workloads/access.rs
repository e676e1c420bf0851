//! Tells which servers the requests of a workload can reach.

use splitbrain_core::base::NodeName;
use splitbrain_core::gateway::Access;

use crate::command::NodeNeeds;
use crate::commands::workloads::consoles::{client_programs, clients_with_drivers};
use crate::state::{Experiment, WorkloadRun};
use splitbrain_orchestrator::{NodeSpec, RequestKinds, SystemPart};

/// How the requests of a workload reach its servers.
pub(super) struct WorkloadRoute {
    /// The servers that the script names, if it does.
    pub targets: Option<Vec<NodeName>>,
    /// What a server must take to be addressed.
    pub request_kinds: RequestKinds,
    /// The servers that get requests. If client programs take them, the server that each of these has joined.
    pub servers: Vec<NodeName>,
    /// The live client nodes that run the adapters or the client programs. Empty if requests go to the servers.
    pub client_nodes: Vec<NodeName>,
    /// The nodes at whose consoles the requests are typed, one for each entry of `servers`. Empty if none is typed.
    pub consoles: Vec<NodeName>,
    pub has_adapters: bool,
    /// Whether compare-and-set requests can reach all servers.
    pub has_cas: bool,
}

impl WorkloadRoute {
    pub fn new(experiment: &Experiment, needs: NodeNeeds, targets: Option<Vec<NodeName>>) -> Self {
        let NodeNeeds { requests, client_adapters: at_clients, .. } = needs;
        let access_of = |node: &NodeName| experiment.cluster().spec_of(*node)?.access.as_ref();
        let has_adapter = |node: &NodeName| matches!(access_of(node), Some(Access::Adapter(_)));
        // If only client nodes have an adapter, it is meant for all servers.
        let is_for_all = at_clients && !experiment.system().joined_servers().iter().any(has_adapter);
        let request_kinds = if is_for_all { RequestKinds::Nothing } else { requests };
        let servers = addressed_servers(experiment, request_kinds, at_clients, targets.as_deref());
        let specs = || servers.iter().map(|server| experiment.cluster().spec_of(*server));
        if !servers.is_empty() && specs().all(|spec| spec.is_some_and(NodeSpec::types_requests)) {
            return Self::at_consoles(experiment, servers, targets);
        }
        let has_adapters = at_clients || servers.iter().any(has_adapter);
        let lacks_command =
            |server| matches!(access_of(server), Some(Access::Commands(commands)) if commands.cas.is_none());
        let lacks_cas = |server: &NodeName| experiment.cluster().spec_of(*server).is_some_and(|spec| spec.lacks_cas);
        let has_cas = !servers.iter().any(|server| lacks_cas(server) || !at_clients && lacks_command(server));
        // The clients of another service have that service's adapter.
        let fits = |client: &NodeName| {
            targets.is_none() || is_for_all || servers.iter().any(|server| access_of(server) == access_of(client))
        };
        let mut client_nodes = Vec::new();
        if at_clients {
            client_nodes.extend(&experiment.settings().clients);
            client_nodes.retain(|node| has_adapter(node) && fits(node) && experiment.cluster().is_alive(*node));
        }
        Self { targets, request_kinds, servers, client_nodes, consoles: Vec::new(), has_adapters, has_cas }
    }

    /// Returns the route to the drivers of the clients, which then stand for the servers.
    pub fn to_drivers(experiment: &Experiment) -> Self {
        let servers = clients_with_drivers(experiment);
        let has_cas =
            servers.iter().all(|client| experiment.cluster().spec_of(*client).is_some_and(|it| !it.lacks_cas));
        let request_kinds = RequestKinds::Nothing;
        Self {
            targets: None,
            request_kinds,
            servers,
            client_nodes: Vec::new(),
            consoles: Vec::new(),
            has_adapters: true,
            has_cas,
        }
    }

    fn at_consoles(experiment: &Experiment, mut servers: Vec<NodeName>, targets: Option<Vec<NodeName>>) -> Self {
        let has_cas = servers.iter().all(|server| experiment.system().offers(*server, SystemPart::Cas));
        let mut client_nodes = Vec::new();
        let mut consoles = servers.clone();
        if experiment.system().has_client_console(servers[0], SystemPart::Put) {
            let mut programs = client_programs(experiment);
            programs.retain(|(_, server)| servers.contains(server));
            (client_nodes, servers) = programs.into_iter().unzip();
            consoles.clone_from(&client_nodes);
        }
        let request_kinds = RequestKinds::KeyValue;
        Self { targets, request_kinds, servers, client_nodes, consoles, has_adapters: true, has_cas }
    }

    /// Returns a server that the script names, but that cannot take the requests.
    pub fn unreachable_target(&self) -> Option<NodeName> {
        self.targets.as_ref()?.iter().copied().find(|target| !self.servers.contains(target))
    }
}

/// Returns the servers that a workload with these requests can address. Adapters at client nodes reach only hosts.
pub(super) fn addressed_servers(
    experiment: &Experiment,
    kinds: RequestKinds,
    at_clients: bool,
    targets: Option<&[NodeName]>,
) -> Vec<NodeName> {
    let mut servers = experiment.system().servers_taking(kinds);
    if let Some(targets) = targets {
        servers.retain(|server| targets.contains(server));
    }
    if at_clients {
        servers.retain(|server| experiment.cluster().capabilities(*server).network);
    }
    servers
}

/// Returns whether a server of the workload has changed to a program that its requests do not reach.
pub(super) fn has_lost_access(experiment: &Experiment, run: &WorkloadRun, server: NodeName) -> bool {
    run.client_nodes.is_empty() && !experiment.system().takes(server, run.request_kinds)
}
