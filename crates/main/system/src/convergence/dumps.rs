//! Waits until connected servers show the same store and the same chain, by reading both again and again.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::wording::Disagreement;
use splitbrain_orchestrator::RunError;
use splitbrain_protocols::Consistency;

use super::{Component, Stabilized, components};
use crate::client::{SystemClient, Timekeeper};
use crate::differences::{differing_blocks, differing_keys};
use crate::inspection::{Inspected, first_lines, group_equal};
use crate::states::{PollPauses, States, WholeStates};

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Lets time pass until the servers of each component show the same state, at most `limit`.
    pub fn await_equal_dumps(&mut self, limit: Span) -> Result<Stabilized, RunError> {
        let deadline = self.cluster.now() + limit;
        let mut pauses = PollPauses::default();
        loop {
            let result = self.compare()?;
            let now = self.cluster.now();
            if result.difference.is_none() || now >= deadline {
                return Ok(result);
            }
            self.timekeeper.wait(pauses.next(now, deadline))?;
        }
    }

    fn compare(&mut self) -> Result<Stabilized, RunError> {
        let mut servers = self.replicas();
        servers.retain(|server| self.cluster.runs_program(*server));
        let mut components = components(&mut self.cluster, &servers, ProbePurpose::Comparison);
        if self.consistency() == Consistency::Consensus {
            let majority = self.majority();
            components.retain(|component| component.servers.len() >= majority);
            if components.is_empty() {
                return Ok(Stabilized::new(components, Some(Disagreement::NoMajority)));
            }
        }
        let servers: Vec<_> = components.iter().flat_map(Component::servers).collect();
        let dumps = WholeStates { stores: self.read_sorted_stores(&servers)?, chains: self.read_chains(&servers)? };
        let difference = self.settings.services.describe(|| find_disagreement(&dumps, &components));
        let are_dumps_empty = difference.is_none() && has_no_entry(&dumps.stores) && has_no_entry(&dumps.chains);
        Ok(Stabilized { components, difference, are_dumps_empty })
    }
}

fn find_disagreement(dumps: &WholeStates, components: &[Component]) -> Option<Disagreement> {
    if let Some(failure) = find_failure(&dumps.stores, "store").or_else(|| find_failure(&dumps.chains, "chain")) {
        return Some(failure);
    }
    components.iter().map(Component::servers).find_map(|servers| {
        let stores = find_difference(&dumps.stores, &servers, differing_keys, "key");
        stores.or_else(|| find_difference(&dumps.chains, &servers, differing_blocks, "line"))
    })
}

/// Returns the first server that offers a part, and has not shown it.
fn find_failure<T>(states: &States<T>, part: &str) -> Option<Disagreement> {
    states.iter().find_map(|(server, state)| {
        let reason = match state {
            Inspected::Shown(_) | Inspected::NotShown => return None,
            Inspected::Failed(reason) => format!("could not show its {part}: {reason}"),
            Inspected::Paused | Inspected::Dead => "has stopped meanwhile".to_owned(),
        };
        Some(Disagreement::DumpFailed(*server, reason))
    })
}

/// Compares what `servers` have shown. `describe` returns the differences, one `unit` per line.
fn find_difference<T: Clone + PartialEq>(
    states: &States<T>,
    servers: &[NodeName],
    describe: impl Fn(&[(Vec<NodeName>, T)]) -> Vec<String>,
    unit: &str,
) -> Option<Disagreement> {
    let of_servers = states.iter().filter(|(server, _)| servers.contains(server));
    let mut shown: Vec<_> =
        of_servers.filter_map(|(server, state)| Some((*server, state.clone().shown().ok()?))).collect();
    shown.sort_by_key(|(server, _)| *server);
    let groups = group_equal(shown);
    if groups.len() < 2 {
        return None;
    }
    let lines = describe(&groups);
    let count = lines.len();
    let groups = groups.into_iter().map(|(servers, _)| (servers, true)).collect();
    Some(Disagreement::Dumps(vec![groups], first_lines(lines, count, unit)))
}

fn has_no_entry<T>(states: &States<Vec<T>>) -> bool {
    !states.iter().any(|(_, state)| matches!(state, Inspected::Shown(entries) if !entries.is_empty()))
}
