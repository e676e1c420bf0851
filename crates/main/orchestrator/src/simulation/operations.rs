//! The operations of clients, from invocation to their result or timeout, with the requests that were sent for each.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Event, OperationEvent, Requests};
use splitbrain_core::wire::control::{Control, Invoke};
use splitbrain_core::wire::{Completion, ErrorCode, Request};

use crate::protocol_error::ProtocolError;
use crate::queue::DeferredControl;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

/// How late a client may report a result in a real-time run. It shares the machine with other nodes and other programs.
const LATENESS_IN_REAL_TIME: Span = Span::milliseconds(30_000);

/// Identifies an operation of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationId {
    client: NodeName,
    msg_id: u64,
    /// When the client must have ended the operation, by its own clock. The script may change that clock in the
    /// meantime.
    deadline: Time,
}

/// The operations in progress, those whose results were not taken yet, and those that timed out. Only the last
/// operation of a client can be in progress.
#[derive(Default)]
pub(super) struct Operations {
    open: BTreeMap<(NodeName, u64), ClientOperation>,
    /// The number of operations that have ended and whose results were not taken yet.
    ended: usize,
    /// The new operations of clients with a network, which the script has to perform for them.
    unassigned: Vec<(OperationId, Operation)>,
}

impl OperationId {
    /// Returns the client of the operation.
    #[must_use]
    pub fn client(self) -> NodeName {
        self.client
    }

    /// Returns the number that the operation's result must have as `in_reply_to`.
    #[must_use]
    pub fn msg_id(self) -> u64 {
        self.msg_id
    }
}

struct ClientOperation {
    operation: Operation,
    state: OperationState,
    requests: Requests,
}

enum OperationState {
    InProgress,
    /// The operation has ended, and its result was not taken yet.
    Ended(Completion),
    /// The operation has timed out. The client may still report a late result.
    TimedOut,
}

impl Operations {
    /// Records that a node sends a message, which may be a request for an operation.
    pub fn note_send(&mut self, from: NodeName, to: NodeName, kind: &str) {
        if let Some(requests) = self.requests(from, kind) {
            requests.count += 1;
            requests.server = Some(to);
        }
    }

    /// Records that the network duplicates a message. The copy counts as a request of its own, because a server may
    /// refuse it after the original has taken effect, and then the refusal does not prove that the operation failed.
    ///
    /// If the message was held until its operation had ended, the copy counts for the next operation. Then the history
    /// can only claim less than is true.
    pub fn note_copy(&mut self, from: NodeName, kind: &str) {
        if let Some(requests) = self.requests(from, kind) {
            requests.count += 1;
        }
    }

    /// Records that a node has handled a message. If that has ended the operation of a client, the sender is the server
    /// that answered.
    pub fn note_taken(&mut self, from: NodeName, to: NodeName) {
        if to.is_server() {
            return;
        }
        if let Some(last) = self.last(to)
            && matches!(last.state, OperationState::Ended(_))
        {
            last.requests.server = Some(from);
        }
    }

    /// Returns the requests of the operation that a message belongs to, if the message is a request of a client.
    fn requests(&mut self, from: NodeName, kind: &str) -> Option<&mut Requests> {
        // Servers are excluded because some of their messages to each other have the types of requests. They are
        // checked first because they send most messages.
        if from.is_server() || !Request::is_kind(kind) {
            return None;
        }
        let last = self.last(from)?;
        match last.state {
            OperationState::InProgress | OperationState::Ended(_) => Some(&mut last.requests),
            OperationState::TimedOut => None,
        }
    }

    /// Returns the last operation of a client, unless its result was taken already and is final.
    fn last(&mut self, client: NodeName) -> Option<&mut ClientOperation> {
        self.open.range_mut((client, 0)..=(client, u64::MAX)).next_back().map(|(_, operation)| operation)
    }
}

impl SimulatedCluster {
    /// Lets a client begin an operation, which must end within `limit`. [`SimulatedCluster::take_completion`] returns
    /// the result.
    ///
    /// A client has one operation at a time. The node protocol allows no more, so that clients need not know of
    /// `async`. The caller must wait until the last operation has ended.
    ///
    /// # Errors
    /// If the node broke the protocol, or died.
    pub fn invoke(&mut self, client: NodeName, operation: Operation, limit: Span) -> Result<OperationId, RunError> {
        let now = self.now;
        let deadline = self.node(client).clock.reading(now) + limit;
        self.numbers.control += 1;
        let msg_id = self.numbers.control;
        self.record(Event::Operation(client, OperationEvent::Invoked(&operation)))?;
        let invoked = ClientOperation {
            operation: operation.clone(),
            state: OperationState::InProgress,
            requests: Requests::default(),
        };
        self.operations.open.insert((client, msg_id), invoked);
        let id = OperationId { client, msg_id, deadline };
        if self.capabilities(client).network {
            self.operations.unassigned.push((id, operation));
            return Ok(id);
        }
        let control = Control::Invoke(Invoke { msg_id, limit, operation });
        if self.wall_clock.is_some() {
            // The operation goes through the event queue, so that several clients can get theirs together.
            let incarnation = self.node(client).incarnation;
            self.queue.add_control(now, client, incarnation, DeferredControl::Control(Box::new(control)));
        } else {
            self.control(client, &control)?;
        }
        Ok(id)
    }

    /// Returns the operations that clients with a network have got since the last call. The caller performs each, and
    /// ends it with [`SimulatedCluster::end_operation`].
    pub fn take_unassigned_operations(&mut self) -> Vec<(OperationId, Operation)> {
        std::mem::take(&mut self.operations.unassigned)
    }

    /// Returns whether there are such operations.
    #[must_use]
    pub fn has_unassigned_operations(&self) -> bool {
        !self.operations.unassigned.is_empty()
    }

    /// Ends such an operation. At most one of its requests may have had an effect, and that went to `server`.
    /// `is_server_assumed` is as in [`Requests`].
    ///
    /// # Errors
    /// If an observer fails.
    pub fn end_operation(
        &mut self,
        id: OperationId,
        completion: Completion,
        server: Option<NodeName>,
        is_server_assumed: bool,
    ) -> Result<(), RunError> {
        if let Some(open) = self.operations.open.get_mut(&(id.client, id.msg_id)) {
            open.requests = Requests { count: 1, server, is_server_assumed };
        }
        self.complete(id.client, completion).map(|_| ())
    }

    /// Returns whether any operation has ended whose result was not taken yet.
    #[must_use]
    pub fn has_completions(&self) -> bool {
        self.operations.ended > 0
    }

    /// Returns the result of an operation, if it has ended. Each result is returned once.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn take_completion(&mut self, id: OperationId) -> Result<Option<Completion>, RunError> {
        let OperationId { client, msg_id, .. } = id;
        let Entry::Occupied(mut open) = self.operations.open.entry((client, msg_id)) else { return Ok(None) };
        let OperationState::Ended(completion) = &open.get().state else { return Ok(None) };
        let completion = completion.clone();
        let requests = open.get().requests;
        self.operations.ended -= 1;
        // The client may still report what became of the operation, and then the history has to say so.
        if matches!(&completion, Completion::Error(error) if error.code == ErrorCode::TIMEOUT) {
            open.get_mut().state = OperationState::TimedOut;
        } else {
            open.remove();
        }
        self.record(Event::Operation(client, OperationEvent::Completed { completion: &completion, requests }))?;
        Ok(Some(completion))
    }

    /// Records the result that a client reports. Returns false if the client has no such operation, which is a breach
    /// of the protocol.
    pub(super) fn complete(&mut self, client: NodeName, completion: Completion) -> Result<bool, RunError> {
        let Entry::Occupied(mut open) = self.operations.open.entry((client, completion.in_reply_to())) else {
            return Ok(false);
        };
        match open.get().state {
            OperationState::InProgress => {
                open.get_mut().state = OperationState::Ended(completion);
                self.operations.ended += 1;
            }
            OperationState::Ended(_) => return Ok(false),
            OperationState::TimedOut => {
                let ClientOperation { operation, .. } = open.remove();
                let event = OperationEvent::AnsweredLate { operation: &operation, completion: &completion };
                self.record(Event::Operation(client, event))?;
            }
        }
        Ok(true)
    }

    /// Returns when a client must have ended an operation, by the master's clock. This changes only when the script
    /// changes the clock of the client.
    ///
    /// # Panics
    /// If the operation is not one of this cluster's.
    #[must_use]
    pub fn operation_deadline(&self, id: OperationId) -> Time {
        // A client that keeps the limit may report a timeout exactly at the deadline, so it counts as late only after
        // that. In real time, many other events may be due before the client gets its turn.
        let slack = if self.wall_clock.is_some() { LATENESS_IN_REAL_TIME } else { limits::DEFAULT_DELAY };
        self.operation_timeout(id) + slack
    }

    /// Returns when an operation times out, by the master's clock.
    ///
    /// # Panics
    /// If the operation is not one of this cluster's.
    #[must_use]
    pub fn operation_timeout(&self, id: OperationId) -> Time {
        let client = self.nodes.get(id.client).expect("only nodes that were started perform operations");
        client.clock.when(id.deadline)
    }

    /// Returns the error for a client that has not ended an operation by its deadline.
    #[must_use]
    pub fn never_completed(&self, id: OperationId) -> RunError {
        self.node_failure(id.client, ProtocolError::NeverCompleted { msg_id: id.msg_id })
    }
}
