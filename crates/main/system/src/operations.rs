//! Pending operations of clients. The node protocol allows a client one operation at a time, so later ones wait here.
//!
//! A command that submits an operation gets an [`OperationTicket`], and takes the answer with it later.

use std::collections::{BTreeMap, VecDeque};

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Annotation, Purpose};
use splitbrain_core::wire::Completion;
use splitbrain_orchestrator::{OperationId, RunError, SimulatedCluster};

/// Identifies a submitted operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OperationTicket {
    number: u64,
    client: NodeName,
}

impl OperationTicket {
    /// Returns how many operations were submitted before this one.
    pub fn index(self) -> usize {
        self.number as usize - 1
    }
}

/// The operations of clients that wait or are executed, and the answers that no command has taken yet.
#[derive(Debug, Default)]
pub struct PendingOperations {
    submitted: u64,
    clients: BTreeMap<NodeName, ClientQueue>,
    completed: BTreeMap<OperationTicket, Completion>,
}

/// The operation that a client executes, and those that wait for it.
#[derive(Debug)]
struct ClientQueue {
    current_ticket: OperationTicket,
    current_id: OperationId,
    waiting: VecDeque<(OperationTicket, Operation, Purpose)>,
}

impl PendingOperations {
    /// Submits an operation. It starts at once, or when the earlier ones of its client have ended. `limit` counts from
    /// its start.
    pub(crate) fn submit(
        &mut self,
        cluster: &mut SimulatedCluster,
        client: NodeName,
        operation: Operation,
        purpose: Purpose,
        limit: Span,
    ) -> Result<OperationTicket, RunError> {
        self.submitted += 1;
        let ticket = OperationTicket { number: self.submitted, client };
        match self.clients.get_mut(&client) {
            Some(queue) => queue.waiting.push_back((ticket, operation, purpose)),
            None => {
                cluster.annotate(&Annotation::Purpose(purpose));
                let current_id = cluster.invoke(client, operation, limit)?;
                let queue = ClientQueue { current_ticket: ticket, current_id, waiting: VecDeque::new() };
                self.clients.insert(client, queue);
            }
        }
        Ok(ticket)
    }

    /// Collects the answers that have arrived, and starts the next operations of those clients. Returns whether there
    /// were any.
    pub(crate) fn collect(&mut self, cluster: &mut SimulatedCluster, limit: Span) -> Result<bool, RunError> {
        if !cluster.has_completions() {
            return Ok(false);
        }
        let before = self.completed.len();
        let mut idle = Vec::new();
        for (&client, queue) in &mut self.clients {
            // An operation can end in the same step in which it starts, and so can the next one.
            while let Some(completion) = cluster.take_completion(queue.current_id)? {
                self.completed.insert(queue.current_ticket, completion);
                let Some((ticket, operation, purpose)) = queue.waiting.pop_front() else {
                    idle.push(client);
                    break;
                };
                cluster.annotate(&Annotation::Purpose(purpose));
                queue.current_id = cluster.invoke(client, operation, limit)?;
                queue.current_ticket = ticket;
            }
        }
        for client in idle {
            self.clients.remove(&client);
        }
        Ok(self.completed.len() > before)
    }

    /// Returns the answer to an operation, if it has arrived and no command has taken it.
    pub fn answer(&self, ticket: OperationTicket) -> Option<&Completion> {
        self.completed.get(&ticket)
    }

    /// Takes the answer to an operation, if it has arrived.
    pub(crate) fn take_answer(&mut self, ticket: OperationTicket) -> Option<Completion> {
        self.completed.remove(&ticket)
    }

    /// Returns the operation that the client of a pending operation executes now: that one, or an earlier one.
    pub(crate) fn current_of(&self, ticket: OperationTicket) -> OperationId {
        self.clients.get(&ticket.client).expect("it is under way or waits").current_id
    }

    /// Returns whether a client executes an operation.
    pub fn is_busy(&self, client: NodeName) -> bool {
        self.clients.contains_key(&client)
    }

    /// Returns the last pending operation of the first client that has any.
    pub fn last_of_first_client(&self) -> Option<OperationTicket> {
        let queue = self.clients.values().next()?;
        match queue.waiting.back() {
            Some((ticket, ..)) => Some(*ticket),
            None => Some(queue.current_ticket),
        }
    }
}
