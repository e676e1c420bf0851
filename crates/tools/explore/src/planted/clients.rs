//! Bugs of clients, which use wrong request numbers, or do not tell a server what their session has seen.

use std::rc::Rc;

use splitbrain_core::base::{NodeKind, NodeName};
use splitbrain_core::machine::{Payload, SessionResponse};
use splitbrain_core::wire::request::{CompareAndSet, CompareAndSetOk, Read, ReadOk, Write, WriteOk};
use splitbrain_core::wire::{ErrorBody, Request, Response};
use splitbrain_protocols::node::NodeOutput;

use crate::planted::nodes::NodeBug;

/// Repeats a request under a new number, so that servers take it for a new request.
#[derive(Default)]
pub struct RenumbersRetries {
    /// The greatest request number that was sent.
    last: u64,
    /// The number that the correct client gave the present request.
    correct: u64,
    /// The first number under which the present request was sent.
    first: u64,
}

impl NodeBug for RenumbersRetries {
    const KIND: NodeKind = NodeKind::Client;

    fn change_message(&mut self, _from: &mut NodeName, message: &mut Payload) -> bool {
        if let Payload::Response(answer) = message {
            // No request has the number 0, so that the client ignores answers to earlier requests.
            let number = if answer.response.in_reply_to() >= self.first { self.correct } else { 0 };
            *message = with_number(answer, number);
        }
        true
    }

    fn change_outputs(&mut self, outputs: &mut Vec<NodeOutput>) {
        for request in outputs.iter_mut().filter_map(request_in) {
            let number = number_of(request);
            self.last += 1;
            // The correct client repeats a request under its old number. A new number is a new request.
            if *number != self.correct {
                (self.correct, self.first) = (*number, self.last);
            }
            *number = self.last;
        }
    }
}

/// Takes the answer to an earlier request for the answer to the last one, if both are of the same type.
#[derive(Default)]
pub struct FollowsOldAnswers {
    /// The number and the type of the last request.
    last: Option<(u64, &'static str)>,
}

impl NodeBug for FollowsOldAnswers {
    const KIND: NodeKind = NodeKind::Client;

    fn change_message(&mut self, _from: &mut NodeName, message: &mut Payload) -> bool {
        if let (Payload::Response(answer), Some((number, kind))) = (&*message, self.last)
            && answer.response.kind().strip_suffix("_ok") == Some(kind)
        {
            *message = with_number(answer, number);
        }
        true
    }

    fn change_outputs(&mut self, outputs: &mut Vec<NodeOutput>) {
        if let Some(request) = outputs.iter_mut().filter_map(request_in).next_back() {
            self.last = Some((*number_of(request), request.kind()));
        }
    }
}

/// Sends the session's position with reads only, so that a write can be stamped before what the session has seen.
/// Source: after `mongodb/specifications#1930`.
#[derive(Default)]
pub struct WritesWithoutClock;

impl NodeBug for WritesWithoutClock {
    const KIND: NodeKind = NodeKind::Client;

    fn change_outputs(&mut self, outputs: &mut Vec<NodeOutput>) {
        for request in outputs.iter_mut().filter_map(request_in) {
            if let Request::Write(write) = request {
                write.clock = 0;
            }
        }
    }
}

fn request_in(output: &mut NodeOutput) -> Option<&mut Request> {
    match output {
        NodeOutput::Send { payload: Payload::Request(request), .. } => Some(Rc::make_mut(request)),
        _ => None,
    }
}

fn number_of(request: &mut Request) -> &mut u64 {
    match request {
        Request::Read(Read { msg_id, .. })
        | Request::Write(Write { msg_id, .. })
        | Request::CompareAndSet(CompareAndSet { msg_id, .. }) => msg_id,
    }
}

/// Returns the answer as if it were for the request with this number.
fn with_number(answer: &SessionResponse, number: u64) -> Payload {
    let SessionResponse { session, mut response } = answer.clone();
    match &mut response {
        Response::Read(ReadOk { in_reply_to, .. })
        | Response::Write(WriteOk { in_reply_to, .. })
        | Response::CompareAndSet(CompareAndSetOk { in_reply_to })
        | Response::Error(ErrorBody { in_reply_to, .. }) => *in_reply_to = number,
    }
    Payload::answer(session, response)
}
