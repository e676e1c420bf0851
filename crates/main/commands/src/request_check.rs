//! Refuses a command that sends requests which no server can take.
//!
//! A node keeps the program of the last `run` before its start, so one cluster may have servers that take all
//! requests, some, or none. The check follows a script line by line, and so serves the prompt too.

use std::collections::BTreeMap;

use splitbrain_core::base::{NamedServices, NodeName};
use splitbrain_core::gateway::Access;
use splitbrain_script::{Diagnostic, Target};
use splitbrain_system::Settings;

use crate::command::Statement;
use crate::system_check::SystemCheck;
use splitbrain_orchestrator::RequestKinds;

/// The requests that each node takes after the lines so far.
#[derive(Clone)]
pub struct RequestCheck {
    /// What the nodes take that start from now on.
    next: RequestKinds,
    servers: BTreeMap<NodeName, RequestKinds>,
    clients: BTreeMap<NodeName, RequestKinds>,
    /// The servers that have joined after a client node with adapters, which learns their commands when it starts. Each
    /// has the adapters of those clients.
    late_servers: BTreeMap<NodeName, Vec<Access>>,
    next_access: Option<Access>,
    adapters: BTreeMap<NodeName, Access>,
    services: NamedServices,
    pub(super) system: SystemCheck,
}

impl Default for RequestCheck {
    fn default() -> Self {
        Self {
            next: RequestKinds::NodeProtocol,
            servers: BTreeMap::new(),
            clients: BTreeMap::new(),
            late_servers: BTreeMap::new(),
            next_access: None,
            adapters: BTreeMap::new(),
            services: NamedServices::default(),
            system: SystemCheck::default(),
        }
    }
}

impl RequestCheck {
    /// Notes the program that a line chooses, and the nodes that it starts.
    pub fn note(&mut self, statement: &Statement) {
        self.system.note(statement);
        let mut joined = Settings::default();
        for one in statement.and_nested() {
            one.action.prepare(&mut joined);
        }
        if let Some(spec) = self.system.spec() {
            self.next = spec.request_kinds();
            self.next_access.clone_from(&spec.access);
        }
        for service in joined.services.all() {
            self.services.add(service);
        }
        for &server in &joined.members {
            let is_new = self.servers.insert(server, self.next).is_none();
            if is_new && self.has_client_adapters() {
                let adapters = self.clients.keys().filter_map(|client| self.adapters.get(client)).cloned().collect();
                self.late_servers.insert(server, adapters);
            }
        }
        for &client in &joined.clients {
            // `joinClient` mostly moves a client. Only a host can have died, and come back with an adapter.
            let kinds = self.clients.entry(client).or_insert(self.next);
            if self.next == RequestKinds::Any {
                *kinds = self.next.max(*kinds);
            }
        }
        if let Some(adapter @ Access::Adapter(_)) = &self.next_access {
            for node in joined.members.into_iter().chain(joined.clients) {
                self.adapters.entry(node).or_insert_with(|| adapter.clone());
            }
        }
    }

    /// Returns the error in the next line, if it has one.
    #[must_use]
    pub fn check(&self, statement: &Statement) -> Option<Diagnostic> {
        let error = statement.and_nested().find_map(|one| self.check_join(one).or_else(|| self.check_requests(one)));
        error.or_else(|| self.system.check(statement))
    }

    fn has_client_adapters(&self) -> bool {
        self.clients.values().any(|kinds| *kinds == RequestKinds::Any)
    }

    /// Refuses a built-in client for a server that would never answer it.
    fn check_join(&self, statement: &Statement) -> Option<Diagnostic> {
        let facts = statement.action.facts();
        let client = facts.joins?;
        let server = facts.needs.server?;
        let is_built_in = *self.clients.get(&client).unwrap_or(&self.next) == RequestKinds::NodeProtocol;
        let takes_nothing = self.servers.get(&server) == Some(&RequestKinds::Nothing);
        if is_built_in && takes_nothing { Some(refuse_server(statement, &self.services.name_of(server))) } else { None }
    }

    fn check_requests(&self, statement: &Statement) -> Option<Diagnostic> {
        let needs = statement.action.facts().needs;
        if needs.requests == RequestKinds::Nothing {
            return None;
        }
        let has_driver = self.system.spec().is_some_and(|spec| spec.driver.is_some());
        let best = if has_driver { RequestKinds::Any } else { self.best_of_servers() };
        if best < needs.requests && !(needs.client_adapters && self.has_client_adapters()) {
            let has_terminals = self.system.spec().is_some_and(|spec| !spec.consoles.is_empty());
            return Some(refuse_command(statement, has_terminals));
        }
        if let Some(server) = needs.server
            && self.servers.get(&server).is_some_and(|kinds| *kinds < needs.requests)
        {
            return Some(refuse_server(statement, &self.services.name_of(server)));
        }
        if needs.client_adapters { self.check_client_nodes(statement) } else { None }
    }

    /// Returns the widest range of requests that any server takes.
    fn best_of_servers(&self) -> RequestKinds {
        self.servers.values().copied().max().unwrap_or(self.next)
    }

    /// Returns the servers to which a workload is limited, if they are known before the run.
    fn fixed_targets(&self, statement: &Statement) -> Option<Vec<NodeName>> {
        let mut servers = Vec::new();
        for target in statement.action.facts().limited_to? {
            match target {
                Target::Node(node) => servers.push(node.name),
                Target::Named(named) => servers.extend(self.services.named(&named.name)?.servers()),
                Target::Role(_) | Target::Except(_) => return None,
            }
        }
        Some(servers)
    }

    fn check_client_nodes(&self, statement: &Statement) -> Option<Diagnostic> {
        if self.system.spec().is_some_and(|spec| spec.driver.is_some()) {
            return None;
        }
        if self.clients.is_empty() {
            let error = Diagnostic::new("`at=clients` needs a client node", statement.place);
            return Some(error.label("no client has joined here").help("add `clients=1` to the `cluster` line"));
        }
        if !self.has_client_adapters() {
            let error = Diagnostic::new("`at=clients` needs a client node with an adapter", statement.place);
            let help = "join a client after the `run` line that has `adapter=`, and before the next `run`";
            return Some(error.label("no client has an adapter here").help(help));
        }
        let server = self.services.name_of(self.server_unknown_to_clients(statement)?);
        let error = Diagnostic::new(format!("client nodes have no adapter for {server}"), statement.place);
        let label = format!("{server} has joined after a client node");
        Some(error.label(label).help("join all servers before the first client"))
    }

    /// Returns a server of the workload that has joined after the client nodes that must reach it.
    fn server_unknown_to_clients(&self, statement: &Statement) -> Option<NodeName> {
        let has_server_adapters = self.servers.values().any(|kinds| *kinds == RequestKinds::Any);
        let is_addressed = |server: &&NodeName| !has_server_adapters || self.servers[*server] == RequestKinds::Any;
        let targets = self.fixed_targets(statement);
        // A workload with targets uses only the clients that have the adapter of a target.
        let is_affected = |server: &&NodeName| {
            let Some(targets) = &targets else { return true };
            if !targets.contains(server) {
                return false;
            }
            let mut adapters = targets.iter().filter_map(|target| self.adapters.get(target));
            !has_server_adapters || adapters.any(|adapter| self.late_servers[*server].contains(adapter))
        };
        self.late_servers.keys().filter(is_addressed).find(is_affected).copied()
    }
}

fn refuse_server(statement: &Statement, server: &str) -> Diagnostic {
    Diagnostic::new(format!("{server} takes no requests"), statement.place)
        .label(format!("{server} uses TCP or UDP"))
        .help("name another server, or add `adapter=`, `gateway=`, or both `read=` and `write=` to its `run` line")
}

/// Returns the error for a command whose requests no server takes.
fn refuse_command(statement: &Statement, has_terminals: bool) -> Diagnostic {
    let help = if statement.action.facts().needs.requests == RequestKinds::Any {
        "add `adapter=\"COMMAND\"` to the `run` line; see `master help manual workloads`"
    } else if has_terminals {
        "add the lines `console put` and `console get`; see `master help manual system-files`"
    } else {
        "specify how requests reach your servers: on the `run` line, add `adapter=`, `gateway=`, or both `read=` and \
         `write=`; see `master help manual servers`"
    };
    let message = format!("this `{}` command cannot be used with these servers", statement.typed_name);
    Diagnostic::new(message, statement.place).label("the servers in this script use TCP or UDP").help(help)
}
