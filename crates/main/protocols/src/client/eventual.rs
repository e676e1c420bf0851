//! The session of a client of an eventually consistent store.
//!
//! A session has one operation at a time. It is sent to one of the client's servers (a keyed draw), is repeated when no
//! answer arrives, and ends as answered, refused, or *unknown* at its limit. A put is repeated only at the server that
//! was asked first, because another server would give it a second stamp. A get is repeated at the next server. If the
//! client loses the server of a put, the put is unknown at once.
//!
//! The session carries the data for its guarantees. Its writes carry its Lamport clock. Its reads carry the stamp of
//! the newest write that the session has written or read for that key (read your writes, monotonic reads).
//!
//! # Deliberately missing
//! A queue of operations, which sessions with consensus have.

use std::collections::BTreeMap;
use std::convert::Infallible;

use splitbrain_core::base::{Draw, NodeName, Span, Time};
use splitbrain_core::machine::{Input, Machine, Outputs, Setup, Violation};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::control::{Control, Invoke, InvokeOk};
use splitbrain_core::wire::stamp::check_clock;
use splitbrain_core::wire::{Completion, ErrorBody, ErrorCode, Request, Response, Stamp};

/// The timer for the next repetition of a request, and for the limit of the operation.
const RETRY: &str = "retry";

/// A client session.
///
/// Invariants:
/// 1. Sequence numbers grow by one with each operation that is sent to a server, and are never used twice.
/// 2. `newest[key]` never decreases, and `clock` is not below any stamp in it.
/// 3. The timer is set exactly while an operation is pending.
#[derive(Debug)]
pub struct EventualSession {
    name: NodeName,
    session: u64,
    seed: u64,
    retry_after: Span,
    servers: Vec<NodeName>,
    sequence: u64,
    clock: u64,
    newest: BTreeMap<Value, Stamp>,
    pending: Option<Pending>,
}

/// The operation that is not answered yet.
#[derive(Debug)]
struct Pending {
    /// The `msg_id` of the operation's `invoke`.
    invocation: u64,
    operation: Operation,
    request: Request,
    server: NodeName,
    deadline: Time,
}

impl EventualSession {
    /// Creates a session without servers, which has seen no writes.
    pub fn new(setup: &Setup) -> Self {
        Self::numbered(setup, u64::from(setup.incarnation.0))
    }

    /// Creates a session with a number, which has to be greater than those of the client's earlier sessions.
    pub fn numbered(setup: &Setup, session: u64) -> Self {
        Self {
            name: setup.name,
            session,
            seed: setup.seed,
            retry_after: setup.timeouts.retry,
            servers: Vec::new(),
            sequence: 0,
            clock: 0,
            newest: BTreeMap::new(),
            pending: None,
        }
    }

    /// Starts an operation, or refuses it if the session is busy or has no server.
    fn invoke(&mut self, now: Time, invoke: &Invoke, outputs: &mut Outputs) {
        let refuse = |code, text| Completion::Error(ErrorBody::new(invoke.msg_id, code, text));
        if self.pending.is_some() {
            let text = "the client has an operation under way, and does one at a time";
            return outputs.complete(refuse(ErrorCode::TEMPORARILY_UNAVAILABLE, text));
        }
        let Some(server) = self.choose_server() else {
            return outputs.complete(refuse(ErrorCode::NO_SERVER, "the client is not connected to any server"));
        };
        self.sequence += 1;
        let operation = invoke.operation.clone();
        let request = self.request_for(&operation);
        let deadline = now + invoke.limit;
        let pending = Pending { invocation: invoke.msg_id, operation, request, server, deadline };
        self.send_request(now, pending, outputs);
    }

    /// Returns the server for the next operation. The draw depends only on the seed, the client, the session and the
    /// sequence number, and not on earlier results.
    fn choose_server(&self) -> Option<NodeName> {
        match self.servers.as_slice() {
            [] => None,
            [only] => Some(*only),
            several => {
                let draw = Draw::of(self.seed)
                    .named(&self.name.to_string())
                    .numbered(self.session)
                    .named("server")
                    .numbered(self.sequence + 1);
                let index = usize::try_from(draw.below(several.len() as u64)).expect("an index");
                Some(several[index])
            }
        }
    }

    /// Returns the request for an operation, with what its server needs to know about the writes that the session has
    /// seen.
    fn request_for(&self, operation: &Operation) -> Request {
        let mut request = Request::new(operation.clone(), self.session, self.sequence);
        match &mut request {
            Request::Read(read) => read.after = self.newest.get(&read.key).copied(),
            Request::Write(write) => write.clock = self.clock,
            Request::CompareAndSet(_) => {}
        }
        request
    }

    /// Sends the request, and sets the timer to the next repetition or the limit, whichever is earlier.
    fn send_request(&mut self, now: Time, pending: Pending, outputs: &mut Outputs) {
        outputs.request(pending.server, pending.request.clone());
        outputs.set_timer(RETRY, self.retry_after.min(pending.deadline - now));
        self.pending = Some(pending);
    }

    fn handle_response(&mut self, from: NodeName, response: &Response, outputs: &mut Outputs) -> Result<(), Violation> {
        // A late answer does not change the result that was reported.
        if response.in_reply_to() != self.sequence {
            return Ok(());
        }
        let Some(pending) = self.pending.take() else { return Ok(()) };
        let completion = response.completion(&pending.operation, pending.invocation).ok_or_else(|| {
            Violation(format!("{from} answered a `{}` with `{}`", pending.request.kind(), response.kind()))
        })?;
        if let Completion::Ok(InvokeOk { stamp, .. }) = completion {
            self.remember(pending.operation.key(), stamp)?;
        }
        outputs.cancel_timer(RETRY);
        outputs.complete(completion);
        Ok(())
    }

    /// Notes the stamp of a write that the session has written or read.
    fn remember(&mut self, key: &Value, stamp: Option<Stamp>) -> Result<(), Violation> {
        let Some(stamp) = stamp else { return Ok(()) };
        check_clock(stamp.clock).map_err(|error| Violation(error.to_string()))?;
        self.clock = self.clock.max(stamp.clock);
        let newest = self.newest.entry(key.clone()).or_insert(stamp);
        *newest = stamp.max(*newest);
        Ok(())
    }

    /// Retries the pending operation, or reports it as unknown at its deadline.
    fn handle_timer(&mut self, now: Time, outputs: &mut Outputs) {
        let Some(mut pending) = self.pending.take() else { return };
        if now >= pending.deadline {
            let text = format!("{} did not respond", pending.server);
            return outputs.complete(unknown(&pending, text));
        }
        // Another server would give a put a second stamp.
        if matches!(pending.operation, Operation::Get { .. }) {
            pending.server = self.server_after(pending.server);
        }
        self.send_request(now, pending, outputs);
    }

    /// Returns the next of the client's servers in ascending order, and the first one after the last.
    fn server_after(&self, server: NodeName) -> NodeName {
        let later = self.servers.iter().find(|&&other| other > server);
        later.or_else(|| self.servers.first()).copied().unwrap_or(server)
    }

    /// Replaces the client's servers.
    fn attach(&mut self, now: Time, servers: &[NodeName], outputs: &mut Outputs) {
        self.servers = servers.to_vec();
        if let Some(pending) = self.pending.take_if(|pending| !servers.contains(&pending.server)) {
            self.leave_server(now, pending, outputs);
        }
    }

    /// Handles the loss of the server that was asked. A get is sent to another server. The result of any other
    /// operation is unknown.
    fn leave_server(&mut self, now: Time, mut pending: Pending, outputs: &mut Outputs) {
        if matches!(pending.operation, Operation::Get { .. }) && !self.servers.is_empty() {
            pending.server = self.server_after(pending.server);
            self.send_request(now, pending, outputs);
        } else {
            outputs.cancel_timer(RETRY);
            let text = format!("{} died or was disconnected before it answered", pending.server);
            outputs.complete(unknown(&pending, text));
        }
    }
}

/// Returns the result of an operation of which nobody knows whether it took effect.
fn unknown(pending: &Pending, text: String) -> Completion {
    Completion::Error(ErrorBody::new(pending.invocation, ErrorCode::TIMEOUT, text))
}

impl Machine for EventualSession {
    type Peer = Infallible;

    fn step(&mut self, now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            // A session persists nothing: a restarted client is a new session.
            Input::Start { records: _ } => {}
            Input::Response { from, response } => self.handle_response(from, response, outputs)?,
            Input::Timer { id: RETRY } => self.handle_timer(now, outputs),
            Input::Control(Control::Invoke(invoke)) => self.invoke(now, invoke, outputs),
            Input::Control(Control::Attach { servers }) => self.attach(now, servers, outputs),
            Input::Timer { .. }
            | Input::Control(Control::Members { .. } | Control::Stabilize(_) | Control::Nominate)
            | Input::Request { .. }
            | Input::Peer { .. } => return Err(input.refuse("is for servers, and this is a client")),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
