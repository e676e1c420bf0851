//! Tells a search what the load and the faults of a run have done, as far as the events of the trace do not.

use std::collections::BTreeSet;

use crate::run::Runner;
use crate::state::NamedOperation;

impl Runner {
    /// Returns the lines of the `async` commands that no line has awaited yet.
    pub fn unawaited_lines(&self) -> impl Iterator<Item = usize> {
        self.experiment.operations.named.values().filter_map(|operation| match operation {
            NamedOperation::Pending(_, command) => Some(command.line),
            NamedOperation::AtNodes(started) => Some(started.source.0),
            NamedOperation::Awaited(_) | NamedOperation::AwaitedAtNodes => None,
        })
    }

    /// Returns how many commands at nodes have ended, but are checked only when a later line collects their results.
    #[must_use]
    pub fn uncollected_commands(&self) -> u64 {
        self.experiment.node_commands.uncollected()
    }

    /// Returns the lines whose link faults have had an effect.
    #[must_use]
    pub fn effective_link_faults(&self) -> &BTreeSet<usize> {
        self.experiment.cluster.proxy.registry.effective_lines()
    }
}
