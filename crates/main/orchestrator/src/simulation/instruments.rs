//! Lets commands set up and read what observes a cluster: counters, watches, traps and stalls.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NamedService, NamedServices, NodeName};
use splitbrain_core::fault::{AwaitedMessage, StallCommand};
use splitbrain_core::wording::CommandFailure;

use crate::hosts::{FailureMoment, StackDigest};
use crate::simulation::assertions::Assertions;
use crate::simulation::call_traps::{CallTrap, Interceptor, SeenCall};
use crate::simulation::conduct::Conduct;
use crate::simulation::sent_messages::SentMessages;
use crate::simulation::stall_log::StallLog;
use crate::simulation::state::SimulatedCluster;
use crate::simulation::watches::WatchId;

impl SimulatedCluster {
    /// Counts messages by link and type from now on.
    pub fn count_messages(&mut self) {
        self.sent_messages.get_or_insert_default();
    }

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

    /// Takes the watches that were triggered since the last call.
    pub fn take_triggered_watches(&mut self) -> Vec<WatchId> {
        std::mem::take(&mut self.watches.triggered)
    }

    /// Notes whether a check reads the state of nodes after every event, so that no node may get an input early.
    pub fn set_monitored(&mut self, is_monitored: bool) {
        self.is_monitored = is_monitored;
    }

    /// Finds out where the start-up output of programs ends.
    pub fn follow_startup_output(&mut self) {
        self.follows_startup_output = true;
    }

    /// Finds the calls in the connections that programs open from now on.
    pub fn follow_calls(&mut self) {
        self.calls.tracker.get_or_insert_default();
    }

    /// Keeps a [log](Interceptor::log) of the calls that are found.
    pub fn log_calls(&mut self) {
        self.calls.log = Some(Vec::new());
    }

    /// Returns the calls between programs, and the traps for them.
    #[must_use]
    pub fn calls(&self) -> &Interceptor {
        &self.calls
    }

    /// Takes the traps that were triggered in the last step, each with its call.
    pub fn take_trapped_calls(&mut self) -> Vec<(usize, SeenCall)> {
        std::mem::take(&mut self.calls.triggered)
    }

    /// Sets the trap of the `intercept` command with this index.
    pub fn set_call_trap(&mut self, index: usize, trap: CallTrap) {
        self.calls.traps.insert(index, trap);
    }

    /// Notes that a fault period begins, to which traps are limited.
    pub fn begin_fault_period(&mut self) {
        self.calls.is_in_period = true;
    }

    /// Ends a fault period. Removes and returns the traps whose calls have not come.
    pub fn end_fault_period(&mut self) -> BTreeMap<usize, CallTrap> {
        self.calls.is_in_period = false;
        std::mem::take(&mut self.calls.traps)
    }

    /// Returns whether a trap has caught a call.
    #[must_use]
    pub fn has_trapped_call(&self) -> bool {
        !self.calls.history.is_empty()
    }

    /// Notes that the `stall` of this line waits for its node to start.
    pub fn expect_stall(&mut self, command: StallCommand, line: usize, is_optional: bool) {
        if is_optional {
            self.stalls.optional.insert(command.clone());
        }
        self.stalls.pending.insert(command, line);
    }

    /// Returns the stalls of threads so far.
    #[must_use]
    pub fn stalls(&self) -> &StallLog {
        &self.stalls
    }

    /// Returns the assertions that programs have reported.
    #[must_use]
    pub fn assertions(&self) -> &Assertions {
        &self.assertions
    }

    /// Takes the failed assertions and the crashes since the last call.
    pub fn take_program_failures(&mut self) -> Vec<CommandFailure> {
        std::mem::take(&mut self.unreported_failures)
    }

    /// Returns the common errors that were noticed in users' programs.
    #[must_use]
    pub fn conduct(&self) -> &Conduct {
        &self.conduct
    }

    /// Saves the stacks of programs after a failure, and returns those that may explain it.
    #[must_use]
    pub fn save_stacks(&self, failure: &FailureMoment<'_>) -> StackDigest {
        self.spawner.save_stacks(failure)
    }

    /// Returns a word of a command at a node, with its placeholders filled in.
    #[must_use]
    pub fn fill_in(&self, word: &str, node: NodeName) -> String {
        self.spawner.fill_in(word, node)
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
        self.endpoints.used_before_rule = Some(self.services_used_by_default());
        self.endpoints.forbidden_services = services;
    }

    /// Returns why this host cannot supervise programs, if it cannot.
    #[must_use]
    pub fn missing_supervisor(&self) -> Option<String> {
        self.spawner.missing_supervisor()
    }
}
