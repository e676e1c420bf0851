//! Tells a search and the prompt what the clients, the load and the faults of a run are doing, as far as the events of
//! the trace do not.

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;

use crate::commands::networks::describe_faults;
use crate::run::Runner;
use crate::state::{NamedOperation, WorkloadRun};
use crate::summary::LinkFaults;

impl Runner {
    /// Returns the number of events that nodes have handled so far: control messages, messages and timers. All outputs
    /// of a node in response to an event belong to that event.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.experiment.cluster().step_count()
    }

    /// Returns the faults that are in force on links.
    #[must_use]
    pub fn link_faults(&self) -> LinkFaults {
        let links = self.experiment.cluster().link_states();
        let in_words = links.into_iter().map(|(ends, state)| (ends, describe_faults(&state)));
        in_words.filter(|(_, faults)| !faults.is_empty()).collect()
    }

    /// Returns whether a client has an operation that has not ended.
    #[must_use]
    pub fn is_busy(&self, client: NodeName) -> bool {
        self.experiment.system().operations().is_busy(client)
    }

    /// Returns whether a client may ask any server.
    #[must_use]
    pub fn has_server(&self, client: NodeName) -> bool {
        !self.experiment.system().servers_of(client).is_empty()
    }

    /// Returns the running workload.
    #[must_use]
    pub fn workload(&self) -> Option<&WorkloadRun> {
        self.experiment.workloads().running.as_ref()
    }

    /// Returns the lines of the `async` commands that no line has awaited yet.
    pub fn unawaited_lines(&self) -> impl Iterator<Item = usize> {
        self.experiment.operations().named.values().filter_map(|operation| match operation {
            NamedOperation::Pending(_, command) => Some(command.line),
            NamedOperation::AtNodes(started) => Some(started.source.0),
            NamedOperation::Awaited(_) | NamedOperation::AwaitedAtNodes => None,
        })
    }

    /// Returns how many commands at nodes have ended, but are checked only when a later line collects their results.
    #[must_use]
    pub fn uncollected_commands(&self) -> u64 {
        self.experiment.system().node_commands().uncollected()
    }

    /// Returns the lines whose link faults have had an effect.
    #[must_use]
    pub fn effective_link_faults(&self) -> &BTreeSet<usize> {
        self.experiment.cluster().effective_link_faults()
    }
}
