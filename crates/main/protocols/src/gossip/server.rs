//! A gossip server: answers clients, and exchanges writes with the other servers.

mod bugs;
mod recovery;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Time, limits};
use splitbrain_core::ledger::{ChainError, Hash, Nonce, RequestId};
use splitbrain_core::machine::{Input, Machine, Outputs, Payload, Setup, StandaloneMachine, Violation};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::control::{Control, Inspect, InspectOk};
use splitbrain_core::wire::request::{CompareAndSet, Read, ReadOk, Request, Response, Write, WriteOk};
use splitbrain_core::wire::stamp::check_clock;
use splitbrain_core::wire::{ErrorBody, ErrorCode, Stamp, StateChange};

use crate::gossip::messages::{GossipMessage, GossipWrite, Replicated, StorePiece};
use crate::gossip::record::GossipRecord;
use crate::gossip::replica::Replica;
pub use crate::gossip::server::bugs::GossipBug;
use crate::gossip::stabilization::{PIECES, Stabilization};

/// A gossip server.
///
/// Invariants:
/// 1. Its clock is not below any clock that it has seen in a write. A write that it accepts from a client therefore
///    wins on this server.
/// 2. A request of a client's session is applied at most once, and never after a later one of that session.
/// 3. Its incarnation is greater than every earlier one that its disk records.
#[derive(Debug)]
pub struct GossipServer {
    name: NodeName,
    incarnation: Incarnation,
    servers: Vec<NodeName>,
    clock: u64,
    replica: Replica,
    /// The last write that this server has accepted from each client, with its stamp.
    answered: BTreeMap<NodeName, (RequestId, Stamp)>,
    stabilization: Stabilization,
}

impl GossipServer {
    /// Creates a server without data. Its first input brings the records of earlier incarnations.
    pub fn new(setup: &Setup) -> Self {
        Self {
            name: setup.name,
            incarnation: setup.incarnation,
            servers: setup.servers.clone(),
            clock: 0,
            replica: Replica::default(),
            answered: BTreeMap::new(),
            stabilization: Stabilization::default(),
        }
    }

    /// Returns the server's data.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    fn handle_request(&mut self, from: NodeName, request: &Request, outputs: &mut Outputs) -> Result<(), Violation> {
        match request {
            Request::Read(read) => outputs.respond_in(read.session, from, self.answer_read(read)),
            Request::Write(write) => {
                check_clock(write.clock).map_err(|why| Violation(format!("invalid write from {from}: {why}")))?;
                self.handle_write(from, write, outputs);
            }
            Request::CompareAndSet(CompareAndSet { msg_id, session, .. }) => {
                let text = "cas needs consensus, which gossip does not have";
                outputs.respond_in(*session, from, refuse(*msg_id, ErrorCode::NOT_SUPPORTED, text));
            }
        }
        Ok(())
    }

    /// Answers a get. A missing dependency is reported before a missing key: a server that lacks a write on which the
    /// session depends cannot know whether the key has a value.
    fn answer_read(&self, read: &Read) -> Response {
        let present = self.replica.get(&read.key);
        let stored_stamp = present.map(|entry| entry.stamp);
        // `None` is below every stamp: a missing key satisfies only a read without a dependency.
        if stored_stamp < read.after {
            let text = "this server has not seen what the session depends on";
            return refuse(read.msg_id, ErrorCode::DEPENDENCIES_NOT_SATISFIED, text);
        }
        match present {
            Some(GossipWrite { value, stamp, .. }) => {
                Response::Read(ReadOk { in_reply_to: read.msg_id, value: value.clone(), stamp: Some(*stamp) })
            }
            None => refuse(read.msg_id, ErrorCode::KEY_DOES_NOT_EXIST, "the key has no value"),
        }
    }

    /// Applies a client's put at most once, and responds with its stamp.
    fn handle_write(&mut self, from: NodeName, write: &Write, outputs: &mut Outputs) {
        let request = RequestId { client: from, session: write.session, sequence: write.msg_id };
        let stamp = match self.answered.get(&from) {
            // The client repeats its last request.
            Some((last, stamp)) if *last == request => *stamp,
            // This is a late copy of an older request. The session has sent a newer one since, so nobody waits for the
            // answer. Applying the write now would order it after later writes of the session.
            Some((last, _)) if last.is_newer_than(&request) => return,
            Some(_) | None if self.clock.max(write.clock) >= limits::GREATEST_CLOCK => {
                // A client that sends the greatest clock may end all writes on this server, but must not end the
                // server: the other servers, and this one's next incarnation, would refuse a greater stamp.
                let text = "no greater Lamport clock is left for a write";
                return outputs.respond(from, refuse(write.msg_id, ErrorCode::NOT_SUPPORTED, text));
            }
            Some(_) | None => self.issue(request, write, outputs),
        };
        let response = Response::Write(WriteOk { in_reply_to: write.msg_id, stamp: Some(stamp) });
        outputs.respond_in(write.session, from, response);
    }

    /// Stamps a new write, applies and persists it, and sends it once to each neighbour.
    fn issue(&mut self, request: RequestId, write: &Write, outputs: &mut Outputs) -> Stamp {
        self.clock = self.clock.max(write.clock) + 1;
        let stamp = Stamp { clock: self.clock, server: self.name, incarnation: self.incarnation };
        let key = write.key.clone();
        let value = write.value.clone();
        let operation = Operation::Put { key: key.clone(), value: value.clone() };
        let nonce = Nonce::search(&operation.to_string());
        let entry = GossipWrite { key, value, stamp, request, nonce };
        self.apply_and_persist(&entry, outputs).expect("the search finds nonces that the rule accepts");
        let payload = Payload::peer(GossipMessage::Write(Replicated { entry }));
        // The write may leave before it is durable: if it is lost here, its stamp is never issued again.
        for &neighbour in self.servers.iter().filter(|server| **server != self.name) {
            outputs.send_early(neighbour, payload.clone());
        }
        stamp
    }

    /// Applies a write that another server has accepted from a client.
    fn merge(&mut self, from: NodeName, entry: &GossipWrite, outputs: &mut Outputs) -> Result<(), Violation> {
        check_clock(entry.stamp.clock)
            .map_err(|why| Violation(format!("a write from {from} has an invalid stamp: {why}")))?;
        self.apply_and_persist(entry, outputs)
            .map_err(|error| Violation(format!("a write from {from} does not form a valid block: {error}")))
    }

    /// Applies a write, and persists it if it wins.
    fn apply_and_persist(&mut self, entry: &GossipWrite, outputs: &mut Outputs) -> Result<(), ChainError> {
        if let Some(hash) = self.apply(entry)? {
            outputs.persist(GossipRecord::Write { entry: Cow::Borrowed(entry), hash }.encode());
        }
        Ok(())
    }

    /// Applies a write. If this server has issued it, in this incarnation or an earlier one, also notes it as answered,
    /// so that a repeated request gets the same stamp.
    fn apply(&mut self, entry: &GossipWrite) -> Result<Option<Hash>, ChainError> {
        let hash = self.replica.apply(entry)?;
        let GossipWrite { stamp, request, .. } = *entry;
        self.clock = self.clock.max(stamp.clock);
        if stamp.server == self.name {
            let (last_request, last_stamp) = self.answered.entry(request.client).or_insert((request, stamp));
            // Other servers may return an older write of the client after a newer one.
            if request.is_newer_than(last_request) {
                *last_request = request;
                *last_stamp = stamp;
            }
        }
        Ok(hash)
    }

    /// Merges a piece of another server's store, and advances the round of `stabilize`.
    fn merge_piece(&mut self, from: NodeName, piece: &Rc<StorePiece>, outputs: &mut Outputs) -> Result<(), Violation> {
        for entry in &piece.entries {
            self.merge(from, entry, outputs)?;
        }
        self.stabilization.handle_piece(from, piece, &self.replica, outputs);
        Ok(())
    }
}

fn refuse(in_reply_to: u64, code: ErrorCode, text: &str) -> Response {
    Response::Error(ErrorBody::new(in_reply_to, code, text))
}

impl Machine for GossipServer {
    type Peer = GossipMessage;

    fn step(&mut self, _now: Time, input: Input<'_, GossipMessage>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            Input::Start { records } => self.start(records, outputs)?,
            Input::Request { from, request } => self.handle_request(from, request, outputs)?,
            Input::Peer { from, message: GossipMessage::Write(Replicated { entry }) } => {
                self.merge(from, entry, outputs)?;
            }
            Input::Peer { from, message: GossipMessage::Stabilize(piece) } => self.merge_piece(from, piece, outputs)?,
            Input::Timer { id: PIECES } => self.stabilization.send_some(outputs),
            Input::Control(Control::Members { servers }) => self.servers.clone_from(servers),
            Input::Control(Control::Stabilize(round)) => self.stabilization.begin(round, &self.replica, outputs),
            // Gossip has no leader.
            Input::Control(Control::Nominate) => {}
            Input::Timer { .. }
            | Input::Response { .. }
            | Input::Control(Control::Invoke(_) | Control::Attach { .. }) => {
                return Err(input.refuse("is only supported by clients, but this node is a server"));
            }
        }
        Ok(())
    }

    fn take_changes(&mut self) -> StateChange {
        self.replica.take_changes()
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.replica.inspect(question)
    }

    fn standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        Some(self)
    }
}

#[cfg(test)]
mod tests;
