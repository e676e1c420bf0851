//! Lets the running workload follow the members: new servers get requests, and removed ones get no more.

use splitbrain_orchestrator::RequestKinds;
use splitbrain_system::MemberChange;

use crate::state::Experiment;

impl Experiment {
    /// Tells the running workload which servers have joined, have left, or owe no service.
    pub fn update_workload_servers(&mut self) {
        let Some(run) = &mut self.workloads.running else { return };
        let system = &mut self.system;
        // Other workloads have told their servers of each other, or have one client for each console or driver. An
        // adapter at a client node knows only the servers that have joined before it.
        let takes_new_servers = run.workload.introduction().is_none()
            && run.request_kinds != RequestKinds::Nothing
            && run.targets.is_none()
            && run.client_nodes.is_empty()
            && !run.has_consoles()
            && !run.has_drivers();
        let reserved = system.settings().clients.clone();
        for server in system.servers_taking(run.request_kinds) {
            if takes_new_servers && run.known_servers.insert(server) {
                run.add_server(system.cluster_mut(), server, &reserved);
            }
        }
        let servers = run.clients.iter().map(|client| client.server);
        run.optional_servers = servers.clone().filter(|server| !system.owes_service(*server)).collect();
        run.removed_servers = servers.filter(|it| system.change_of(*it) == Some(MemberChange::Removed)).collect();
    }
}
