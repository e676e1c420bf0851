//! Adds the states that were read from a user's servers to the saved trace, for the HTML report.
//!
//! The states of built-in servers are left out, because a run directory has them for every step.

use splitbrain_core::store::Value;
use splitbrain_core::trace::{Annotation, ReadPart, ServerDump, StateRead};
use splitbrain_orchestrator::ShownBlock;

use super::States;
use crate::inspection::Inspected;
use crate::system::System;

impl System {
    pub(super) fn annotate_stores(&mut self, stores: &States<Vec<(Value, Value)>>) {
        self.annotate_read(ReadPart::Store, stores, |store| {
            let mut entries: Vec<_> = store.iter().map(|(key, value)| canonical_entry(key, value)).collect();
            entries.sort();
            entries
        });
    }

    pub(super) fn annotate_chains(&mut self, chains: &States<Vec<ShownBlock>>) {
        let entry = |(index, block): (usize, &ShownBlock)| (block.height(index).to_string(), block.to_string());
        self.annotate_read(ReadPart::Chain, chains, |chain| chain.iter().enumerate().map(entry).collect());
    }

    fn annotate_read<T>(
        &mut self,
        part: ReadPart,
        states: &States<Vec<T>>,
        entries_of: impl Fn(&[T]) -> Vec<(String, String)>,
    ) {
        if self.has_built_in_servers() || !self.cluster.wants_annotations() {
            return;
        }
        let mut servers = Vec::new();
        for (server, state) in states {
            if let Inspected::Shown(state) = state {
                servers.push(ServerDump::new(*server, entries_of(state)));
            }
        }
        if !servers.is_empty() {
            let at = self.cluster.now();
            self.cluster.annotate(&Annotation::StateRead(StateRead { at, part, servers }));
        }
    }
}

/// In canonical form, values that only look alike differ, as they do for checks.
fn canonical_entry(key: &Value, value: &Value) -> (String, String) {
    (key.canonical().to_string(), value.canonical().to_string())
}
