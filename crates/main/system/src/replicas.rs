//! Says which servers are the replicas of the system under test, and what each of them offers.

use splitbrain_core::base::{NodeName, Span, SystemError, Time, limits};
use splitbrain_orchestrator::{RequestKinds, RunError, SystemPart};

use crate::system::System;

impl System {
    /// Returns the last server, if servers have sockets. Checks compare the servers of its service.
    fn last_sampled_server(&self) -> Option<NodeName> {
        if self.settings.is_sampled() { self.servers.last().copied() } else { None }
    }

    /// Returns whether a node offers a part. Built-in nodes, and members that have not started yet, offer all.
    pub fn offers(&self, node: NodeName, part: SystemPart) -> bool {
        self.cluster.spec_of(node).is_none_or(|spec| spec.offers(part))
    }

    /// Returns whether a server can be asked to write or to read.
    pub fn takes_operations(&self, server: NodeName) -> bool {
        self.offers(server, SystemPart::Put) || self.offers(server, SystemPart::Get)
    }

    /// Returns the servers whose state checks compare, dead ones too. Of several services, that is the last one.
    pub fn replicas(&self) -> Vec<NodeName> {
        let Some(last) = self.last_sampled_server() else {
            return self.servers_taking(RequestKinds::NodeProtocol);
        };
        let mut servers = self.servers();
        servers.retain(|server| self.are_of_one_service(*server, last) && self.cluster.capabilities(*server).network);
        servers
    }

    /// Returns how many replicas are a majority. Under consensus, some may not have joined yet.
    pub fn majority(&self) -> usize {
        let mut members = self.members();
        if let Some(last) = self.last_sampled_server() {
            members.retain(|member| self.are_of_one_service(*member, last));
        }
        members.len() / 2 + 1
    }

    /// Returns whether a server runs, and is connected to enough running replicas for a majority.
    pub fn reaches_majority(&self, server: NodeName) -> bool {
        let runs = |node: NodeName| self.cluster.is_running(node) && self.cluster.runs_program(node);
        let is_reached =
            |other: &NodeName| runs(*other) && (*other == server || self.cluster.is_link_open(server, *other));
        runs(server) && self.replicas().into_iter().filter(is_reached).count() >= self.majority()
    }

    /// Returns whether two servers belong to the same named service, or both to none.
    #[must_use]
    pub fn are_of_one_service(&self, one: NodeName, other: NodeName) -> bool {
        let service_of = |server| self.settings.services.of(server).map(|service| &service.name);
        service_of(one) == service_of(other)
    }

    /// Returns whether the replicas use sockets, and show a store or a chain.
    pub fn has_dumps(&self) -> bool {
        let spec = self.settings.server_program.networked();
        spec.is_some_and(|spec| spec.offers(SystemPart::Store) || spec.offers(SystemPart::Chain))
    }

    /// Returns how long connected servers may take to reach the same state.
    pub fn convergence_limit(&self) -> Span {
        if self.settings.is_sampled() {
            limits::convergence_limit(self.settings.operation_limit(), self.cluster.now() - Time(0))
        } else {
            limits::stabilize_limit(self.settings.largest_delay())
        }
    }

    /// Ends the run unless a node with a network runs under the supervisor, which `attempt` needs.
    pub fn require_supervisor(&self, node: NodeName, attempt: &str) -> Result<(), RunError> {
        if self.cluster.capabilities(node).supervisor {
            return Ok(());
        }
        let attempt = self.render(format_args!("{attempt} {node}"));
        self.cluster.check_host_supervises(node, &attempt)?;
        let source = std::io::Error::other("this needs virtual time; remove `--time wall` or `outside`, or use `exec`");
        Err(SystemError { attempt, source }.into())
    }
}
