//! Client requests that a server has not answered, and their way to the leader.
//!
//! The leader appends an operation to its log, and answers once that is decided. Any other server queues the operation,
//! forwards it to the leader, and forwards it again until it is in its own log. Gets may be answered
//! [without a block](PendingReads).

use std::collections::VecDeque;
use std::marker::PhantomData;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::ledger::RequestId;
use splitbrain_core::machine::{Outputs, Setup};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::ReadMode;

use crate::replicated::log::{ReplicatedLog, respond};
use crate::replicated::messages::{Forward, ReplicatedMessage};
use crate::replicated::pending_reads::PendingReads;
use crate::replicated::read_confirmations::Leadership;
use crate::replicated::request_table::Place;

/// Client requests that wait for an answer.
#[derive(Debug)]
pub struct ClientRequests<M> {
    own: NodeName,
    read_mode: ReadMode,
    /// Operations that were not in the log when they arrived, in order of arrival, at most one for each client.
    queue: VecDeque<(RequestId, Operation)>,
    /// Reads that are answered without a block.
    pub reads: PendingReads,
    messages: PhantomData<fn() -> M>,
}

impl<M: ReplicatedMessage> ClientRequests<M> {
    /// Creates the requests of one incarnation of a server. There are none yet.
    pub fn new(setup: &Setup) -> Self {
        Self {
            own: setup.name,
            read_mode: setup.protocol_options.reads,
            queue: VecDeque::new(),
            reads: PendingReads::new(setup.name, setup.incarnation),
            messages: PhantomData,
        }
    }

    /// Handles a request of a client.
    pub fn handle(
        &mut self,
        from: NodeName,
        request: &Request,
        log: &mut ReplicatedLog,
        leadership: &Leadership<'_>,
        outputs: &mut Outputs,
    ) {
        let id = request.id(from);
        match (request, self.read_mode) {
            (Request::Read(read), ReadMode::Index) if has_room(self.reads.iter()) => {
                self.reads.add(id, read.key.clone());
            }
            // Too many reads wait: this one is dropped, and its client asks again.
            (Request::Read(_), ReadMode::Index) => {}
            (Request::Read(_) | Request::Write(_) | Request::CompareAndSet(_), ReadMode::Chain | ReadMode::Index) => {
                let new = self.propose_or_queue(id, || request.operation(), log, leadership, outputs);
                if let Some(forward) = new {
                    self.forward(forward, leadership, outputs);
                }
            }
        }
    }

    /// Handles a request that another server has forwarded. The request is not forwarded further at once: two servers
    /// that take each other for the leader would send it back and forth without end.
    pub fn handle_forward(
        &mut self,
        forward: &Forward,
        log: &mut ReplicatedLog,
        leadership: &Leadership<'_>,
        outputs: &mut Outputs,
    ) {
        self.propose_or_queue(forward.request, || forward.operation.clone(), log, leadership, outputs);
    }

    /// Answers a request that is decided. Proposes a new one if this server leads, and queues it otherwise. Returns a
    /// queued request if it is to be forwarded now.
    fn propose_or_queue(
        &mut self,
        request: RequestId,
        operation: impl FnOnce() -> Operation,
        log: &mut ReplicatedLog,
        leadership: &Leadership<'_>,
        outputs: &mut Outputs,
    ) -> Option<Forward> {
        if let Leadership::Own(_) = leadership {
            propose(log, request, operation, outputs);
            return None;
        }
        match log.place(request) {
            // The client has sent a newer request since, and waits for no answer to this one.
            Place::Old => None,
            Place::At(height) => {
                respond_if_decided(log, request, height, outputs);
                None
            }
            Place::New => {
                let operation = operation();
                let is_new = self.enqueue(request, operation.clone());
                // A repeated request is forwarded at once only while the whole queue fits into one piece.
                // `forward_again` repeats a longer queue, one piece in a round.
                if is_new || self.fits_into_one_piece() { Some(Forward { request, operation }) } else { None }
            }
        }
    }

    /// Queues a request, unless the queue is full. A client has one request at a time, so a newer one replaces an older
    /// one. Returns whether the request was added.
    fn enqueue(&mut self, request: RequestId, operation: Operation) -> bool {
        if let Some((queued, queued_operation)) =
            self.queue.iter_mut().find(|(queued, _)| queued.client == request.client)
        {
            if !request.is_newer_than(queued) {
                return false;
            }
            *queued = request;
            *queued_operation = operation;
            return true;
        }
        if !has_room(self.queue.iter()) {
            return false;
        }
        self.queue.push_back((request, operation));
        true
    }

    /// Sends a request to the leader, if another server is known to lead.
    fn forward(&self, forward: Forward, leadership: &Leadership<'_>, outputs: &mut Outputs) {
        if let Leadership::Other(Some(leader)) = *leadership
            && leader != self.own
        {
            outputs.send_message(leader, M::from(Rc::new(forward)));
        }
    }

    /// Returns the oldest queued requests, as many as are forwarded again in one round, and whether there are more. A
    /// leader that received a long queue again and again would have no time left to decide it.
    fn next_piece(&self) -> (Vec<&(RequestId, Operation)>, bool) {
        limits::piece(self.queue.iter(), |(_, operation)| operation.encoded_bytes())
    }

    fn fits_into_one_piece(&self) -> bool {
        let (_, has_more) = self.next_piece();
        !has_more
    }

    /// Forwards again the oldest queued requests that are not in the log by now, and asks again about reads.
    pub fn forward_again(&mut self, log: &ReplicatedLog, leadership: Leadership<'_>, outputs: &mut Outputs) {
        // The leader has received the requests that are in the log by now.
        self.queue.retain(|(request, _)| log.place(*request) == Place::New);
        let (piece, _) = self.next_piece();
        for (request, operation) in piece {
            self.forward(Forward { request: *request, operation: operation.clone() }, &leadership, outputs);
        }
        self.reads.ask_again::<M>(leadership, outputs);
    }

    /// Proposes all queued requests. Only a leader may call this.
    pub fn propose_queued(&mut self, log: &mut ReplicatedLog, outputs: &mut Outputs) {
        for (request, operation) in self.queue.drain(..) {
            propose(log, request, || operation, outputs);
        }
    }

    /// Returns whether no operation is queued.
    pub fn is_queue_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Returns how many requests wait that are not in the log, reads included.
    pub fn count(&self, log: &ReplicatedLog) -> u64 {
        let not_in_log = self.queue.iter().filter(|(request, _)| log.place(*request) == Place::New);
        not_in_log.count() as u64 + self.reads.count()
    }

    /// Returns all waiting requests: first operations, then reads without a block, each in order of arrival.
    pub fn iter(&self) -> impl Iterator<Item = &(RequestId, Operation)> {
        self.queue.iter().chain(self.reads.iter())
    }
}

/// Returns whether one more request may wait with these.
fn has_room<'r>(waiting: impl Iterator<Item = &'r (RequestId, Operation)>) -> bool {
    let mut bytes = 0;
    for (index, (_, operation)) in waiting.enumerate() {
        let count = index + 1;
        bytes += operation.encoded_bytes();
        if count >= limits::WAITING_REQUESTS || bytes >= limits::WAITING_BYTES {
            return false;
        }
    }
    true
}

/// Answers a request that is decided, and appends a block for one that is new. Only the leader may call this.
fn propose(log: &mut ReplicatedLog, request: RequestId, operation: impl FnOnce() -> Operation, outputs: &mut Outputs) {
    if let Place::At(height) = log.propose(request, operation) {
        respond_if_decided(log, request, height, outputs);
    }
}

/// Answers a request if its block is decided. Otherwise the leader answers when it decides the block.
fn respond_if_decided(log: &ReplicatedLog, request: RequestId, height: u64, outputs: &mut Outputs) {
    if let Some(result) = log.outcome(height) {
        respond(request, result, outputs);
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::{Incarnation, Span};
    use splitbrain_core::machine::Output;
    use splitbrain_core::store::Value;
    use splitbrain_core::wire::control::{ProtocolOptions, Timeouts};
    use splitbrain_core::wire::request::Write;

    use super::*;
    use crate::raft::messages::RaftMessage;

    const CLIENTS: u32 = 24;

    /// Returns how many requests a follower forwards if each of [`CLIENTS`] clients sends one with a value of
    /// `value_bytes` bytes: when they first arrive, when the clients ask again, and in each later round.
    fn forwarded(value_bytes: usize) -> [usize; 3] {
        let (own, leader) = (NodeName::server(1), Leadership::Other(Some(NodeName::server(2))));
        let setup = Setup {
            name: own,
            servers: vec![own, NodeName::server(2)],
            seed: 0,
            incarnation: Incarnation(0),
            timeouts: Timeouts::for_delay(Span(0)),
            protocol_options: ProtocolOptions::default(),
        };
        let mut requests = ClientRequests::<RaftMessage>::new(&setup);
        let (mut log, mut outputs) = (ReplicatedLog::default(), Outputs::default());
        let (key, value) = (Value::text("k"), Value::text(&"v".repeat(value_bytes)));
        let request = Request::Write(Write { msg_id: 1, session: 0, key, value, clock: 0 });
        let count = |outputs: &mut Outputs| {
            let is_forward =
                |output: &Output| matches!(output, Output::Send { payload, .. } if payload.kind() == "forward");
            outputs.drain().filter(is_forward).count()
        };
        let asked = [(); 2].map(|()| {
            for client in (1..=CLIENTS).map(NodeName::client) {
                requests.handle(client, &request, &mut log, &leader, &mut outputs);
            }
            count(&mut outputs)
        });
        requests.forward_again(&log, leader, &mut outputs);
        [asked[0], asked[1], count(&mut outputs)]
    }

    #[test]
    fn forwarding_retries_are_limited_to_one_piece() {
        assert_eq!(forwarded(10), [24, 24, 24]);
        assert_eq!(forwarded(limits::CHUNK_BYTES), [24, 0, 1]);
    }
}
