//! Lets commands set up and read what observes a cluster: counters, watches, traps and stalls.

use std::collections::BTreeSet;

use splitbrain_core::base::{NamedService, NamedServices, NodeName};
use splitbrain_core::fault::AwaitedMessage;
use splitbrain_core::fault::StallCommand;

use crate::simulation::call_traps::CallTrap;
use crate::simulation::sent_messages::SentMessages;
use crate::simulation::state::SimulatedCluster;
use crate::simulation::watches::WatchId;

impl SimulatedCluster {
    /// Returns the counts of messages by link and type, if a check has asked for them.
    #[must_use]
    pub fn sent_messages(&self) -> Option<&SentMessages> {
        self.sent_messages.as_ref()
    }

    /// Returns the number of messages among servers and services.
    #[must_use]
    pub fn server_messages(&self) -> u64 {
        self.endpoints.server_messages
    }

    /// Returns the number of messages and packets that a client has sent to servers.
    #[must_use]
    pub fn messages_to_servers(&self, client: NodeName) -> u64 {
        self.counted.to_servers.get(&client).copied().unwrap_or_default()
    }

    /// Returns the number that the next event of the trace gets.
    #[must_use]
    pub fn next_event_number(&self) -> u64 {
        self.trace.next_event()
    }

    /// Watches for the next of these messages from one of these senders.
    pub fn watch_messages(&mut self, senders: &[NodeName], messages: &[AwaitedMessage]) -> WatchId {
        self.watches.await_message(senders, messages)
    }

    /// Watches for the next death of one of these nodes.
    pub fn watch_deaths(&mut self, nodes: &[NodeName]) -> WatchId {
        self.watches.await_death(nodes)
    }

    /// Sets the trap of the `intercept` command with this index.
    pub fn set_call_trap(&mut self, index: usize, trap: CallTrap) {
        self.calls.traps.insert(index, trap);
    }

    /// Notes that a fault period begins, to which traps are limited.
    pub fn begin_fault_period(&mut self) {
        self.calls.is_in_period = true;
    }

    /// Returns whether a trap has caught a call.
    #[must_use]
    pub fn has_trapped_call(&self) -> bool {
        !self.calls.history.is_empty()
    }

    /// Notes that the `stall` of this line waits for its node to start.
    pub fn expect_stall(&mut self, command: StallCommand, line: usize) {
        self.stalls.pending.insert(command, line);
    }

    /// Returns the services that have started.
    #[must_use]
    pub fn services(&self) -> &NamedServices {
        &self.services
    }

    /// Notes that a service starts.
    pub fn add_service(&mut self, service: &NamedService) {
        self.services.add(service);
    }

    /// Sets the built-in services that servers must not use.
    pub fn forbid_services(&mut self, services: BTreeSet<NodeName>) {
        self.endpoints.forbidden_services = services;
    }

    /// Returns why this host cannot supervise programs, if it cannot.
    #[must_use]
    pub fn missing_supervisor(&self) -> Option<String> {
        self.spawner.missing_supervisor()
    }
}
