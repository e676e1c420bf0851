//! Makes the reads that a [`ReadBack`] plans, for workloads and for `verify all`.

mod keys;
mod plan;

pub use keys::{KeyReads, ReadError};
use plan::PlannedRead;
pub use plan::{ReadBack, Retries};
use splitbrain_core::base::{NodeName, Time};
use splitbrain_orchestrator::RunError;

use crate::client::{SystemClient, Timekeeper};

/// Clients that each make one read at a time. They are known by their indices.
pub trait Readers<K> {
    /// Lets a reader ask a server for the key with this index.
    fn begin(&mut self, timekeeper: &mut K, reader: usize, server: NodeName, key: usize) -> Result<(), RunError>;

    /// Once the read of a reader has ended, returns whether its result is final.
    fn take_end(&mut self, timekeeper: &mut K, reader: usize) -> Option<bool>;

    /// Returns when a read ends although no event says so.
    fn next_due(&self, timekeeper: &K) -> Option<Time>;
}

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Lets time pass until a plan has no read left. `routes` has the servers of each reader.
    pub fn read_back(
        &mut self,
        mut plan: ReadBack,
        routes: &[Vec<NodeName>],
        readers: &mut impl Readers<K>,
    ) -> Result<(), RunError> {
        let mut routes = routes.to_vec();
        let mut open: Vec<Option<(NodeName, PlannedRead)>> = vec![None; routes.len()];
        loop {
            let now = self.cluster.now();
            for (reader, (open, servers)) in open.iter_mut().zip(&mut routes).enumerate() {
                if let Some((server, read)) = *open {
                    match readers.take_end(self.timekeeper, reader) {
                        Some(true) => plan.note_success(server, read, now),
                        Some(false) => plan.note_failure(server, read, now),
                        None => continue,
                    }
                    // The servers of a reader take turns.
                    servers.rotate_left(1);
                }
                *open = servers.iter().find_map(|server| Some((*server, plan.take(*server, now)?)));
                if let Some((server, read)) = *open {
                    readers.begin(self.timekeeper, reader, server, read.key)?;
                }
            }
            let idle = routes.iter().zip(&open).filter(|(_, open)| open.is_none());
            let planned = idle.flat_map(|(servers, _)| servers).filter_map(|server| plan.next_due(*server));
            let until = match planned.chain(readers.next_due(self.timekeeper)).min() {
                Some(due) => due.max(self.cluster.now()),
                // A response or a timeout ends this wait.
                None if open.iter().any(Option::is_some) => Time(u64::MAX),
                None => return Ok(()),
            };
            self.advance_or_idle(until)?;
        }
    }
}
