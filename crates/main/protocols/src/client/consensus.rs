//! The session of a client whose servers decide by consensus.
//!
//! Operations wait in a queue, and only the first one has been sent. A request keeps its sequence number until it is
//! answered, whichever server is asked, so it is executed only once. The session asks the server that answered last,
//! and the next one after each timeout. If an operation is not answered by its limit, the session reports it to the
//! master as *unknown*, and continues to ask. It reports the late answer, too.
//!
//! A request that is repeated while the first copy is in transit delays its own answer. Therefore a long request is
//! repeated later, and each time later again. In real time nobody knows how long answers take, so the session measures
//! them.
//!
//! Deliberately missing: persistence. A restarted client is a new session.

use std::collections::VecDeque;
use std::convert::Infallible;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::machine::{Input, Machine, Outputs, Setup, Violation};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::control::{Control, Invoke};
use splitbrain_core::wire::{Completion, ErrorBody, ErrorCode, Request, Response};

/// The timer for the next repetition of a request, and for the limits of operations.
const RETRY: &str = "retry";
/// The first retry of a request waits this much longer for every full [`BYTES_PER_DELAY`] of its operation.
const DELAY_BY_LENGTH: Span = Span::milliseconds(50);
const BYTES_PER_DELAY: usize = 50_000;
/// How often the delay of a long request is doubled at most.
const MAX_DOUBLINGS: u32 = 3;
/// How many times as long as the last answer the next one may take.
const ANSWER_TIME_FACTOR: u64 = 2;
/// Caps the measured response time, as a multiple of the retry timeout. A response that was late because of a
/// failover says little about the next one.
const MAX_USUAL_WAITS: u64 = 8;

/// A client session.
///
/// Invariants:
/// 1. Only the first operation of the queue was sent to a server, with the sequence number `sequence`.
/// 2. The timer is set exactly while the queue is not empty.
#[derive(Debug, Default)]
pub struct ConsensusSession {
    session: u64,
    retry_after: Span,
    servers: Vec<NodeName>,
    /// The server that is asked now.
    server: Option<NodeName>,
    sequence: u64,
    queue: VecDeque<PendingOperation>,
    /// When the first operation was first sent.
    began: Time,
    /// How often the first operation was sent.
    attempts: u32,
    /// When the first operation is sent again.
    next_attempt: Time,
    /// A decaying maximum of recent response times. `None` in virtual time, where the configured timeout is enough.
    answer_time: Option<Span>,
}

/// If a server says that it cannot answer now, the next one is asked after the usual wait divided by this.
const UNAVAILABLE_WAIT_DIVISOR: u64 = 10;

/// An operation that is not answered.
#[derive(Debug)]
struct PendingOperation {
    /// The `msg_id` of the operation's `invoke`.
    invocation: u64,
    operation: Operation,
    deadline: Time,
    /// Whether the result was reported as unknown.
    is_reported_unknown: bool,
}

impl ConsensusSession {
    /// Creates a session without servers.
    pub fn new(setup: &Setup) -> Self {
        Self { answer_time: None, ..Self::numbered(setup, u64::from(setup.incarnation.0)) }
    }

    /// Creates a session in real time. Its number has to be greater than those of the client's earlier sessions.
    pub fn numbered(setup: &Setup, session: u64) -> Self {
        Self { session, retry_after: setup.timeouts.retry, answer_time: Some(Span(0)), ..Self::default() }
    }

    fn invoke(&mut self, now: Time, invoke: &Invoke, outputs: &mut Outputs) {
        let Invoke { msg_id, limit, operation } = invoke.clone();
        if self.server.is_none() {
            let refusal = ErrorBody::new(msg_id, ErrorCode::NO_SERVER, "the client is not connected to any server");
            return outputs.complete(Completion::Error(refusal));
        }
        self.queue.push_back(PendingOperation {
            invocation: msg_id,
            operation,
            deadline: now + limit,
            is_reported_unknown: false,
        });
        if self.queue.len() == 1 {
            self.send_first(now, outputs);
        } else {
            // The operation has to wait, but its limit counts from now.
            self.set_timer(now, outputs);
        }
    }

    /// Sends the first operation of the queue for the first time.
    fn send_first(&mut self, now: Time, outputs: &mut Outputs) {
        self.sequence += 1;
        self.began = now;
        self.attempts = 0;
        self.send_request(now, outputs);
    }

    /// Sends the first operation, if there is a server, and schedules its next repetition.
    fn send_request(&mut self, now: Time, outputs: &mut Outputs) {
        let Some(first) = self.queue.front() else { return };
        if let Some(server) = self.server {
            outputs.request(server, Request::new(first.operation.clone(), self.session, self.sequence));
        }
        self.next_attempt = now + self.retry_timeout(&first.operation);
        self.attempts += 1;
        self.set_timer(now, outputs);
    }

    /// Returns how long to wait for the next answer to this operation before it is sent again.
    fn retry_timeout(&self, operation: &Operation) -> Span {
        let expected = self.answer_time.unwrap_or_default().times(ANSWER_TIME_FACTOR);
        let timeout = self.retry_after.max(expected);
        // Only long requests back off, because their copies can congest a link.
        let delays = (operation.encoded_bytes() / BYTES_PER_DELAY) as u64;
        let doublings = self.attempts.min(MAX_DOUBLINGS);
        timeout + DELAY_BY_LENGTH.times(delays << doublings)
    }

    /// Measures how long the first operation took, which has just been answered.
    fn measure(&mut self, now: Time) {
        let Some(estimate) = self.answer_time else { return };
        // Slow answers are forgotten gradually, because a single fast one may be an exception.
        let decayed = Span(estimate.0 / 4 * 3);
        let elapsed = now - self.began;
        let limit = self.retry_after.times(MAX_USUAL_WAITS);
        self.answer_time = Some(decayed.max(elapsed).min(limit));
    }

    /// Sets the timer to the next repetition or the next limit, whichever is earlier.
    fn set_timer(&self, now: Time, outputs: &mut Outputs) {
        let limits = self.queue.iter().filter(|waiting| !waiting.is_reported_unknown).map(|waiting| waiting.deadline);
        let next = limits.fold(self.next_attempt, Time::min);
        outputs.set_timer(RETRY, next - now);
    }

    /// Reports overdue operations, and retries at the next server if that is due. One timer serves both.
    fn handle_timer(&mut self, now: Time, outputs: &mut Outputs) {
        self.report_timeouts(now, outputs);
        if now >= self.next_attempt {
            self.server = self.server.map(|server| self.server_after(server));
            self.send_request(now, outputs);
        } else {
            self.set_timer(now, outputs);
        }
    }

    /// Reports each operation past its deadline as unknown, once. It stays queued, and may still take effect.
    fn report_timeouts(&mut self, now: Time, outputs: &mut Outputs) {
        let last = match self.server {
            Some(server) => format!("the client last tried {server} and keeps retrying"),
            None => "the client is no longer connected to any server".to_owned(),
        };
        for waiting in self.queue.iter_mut().filter(|waiting| !waiting.is_reported_unknown && waiting.deadline <= now) {
            waiting.is_reported_unknown = true;
            let text = format!("no server responded in time; {last}");
            outputs.complete(Completion::Error(ErrorBody::new(waiting.invocation, ErrorCode::TIMEOUT, text)));
        }
    }

    /// Returns the server after this one in the client's list, and the first one after the last.
    fn server_after(&self, server: NodeName) -> NodeName {
        let next = match self.servers.iter().position(|other| *other == server) {
            Some(index) => (index + 1) % self.servers.len(),
            None => 0,
        };
        self.servers.get(next).copied().unwrap_or(server)
    }

    /// Completes the first operation with its response, and sends the next operation.
    fn handle_response(
        &mut self,
        now: Time,
        from: NodeName,
        response: &Response,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        // Retries cause duplicate responses, which may arrive after their operation has completed.
        let Some(PendingOperation { invocation, operation, .. }) = self.queue.front() else { return Ok(()) };
        if response.in_reply_to() != self.sequence {
            return Ok(());
        }
        let completion = response
            .completion(operation, *invocation)
            .ok_or_else(|| Violation(format!("{from} answered a `{operation}` with `{}`", response.kind())))?;
        if matches!(&completion, Completion::Error(error) if error.code == ErrorCode::TEMPORARILY_UNAVAILABLE) {
            // The server does not lead, or cannot answer now. The next one is asked soon.
            self.next_attempt = now + Span(self.retry_after.0 / UNAVAILABLE_WAIT_DIVISOR);
            self.set_timer(now, outputs);
            return Ok(());
        }
        // The server that responded probably leads, so it gets the next request.
        self.server = Some(from);
        self.queue.pop_front();
        self.measure(now);
        outputs.complete(completion);
        if self.queue.is_empty() {
            outputs.cancel_timer(RETRY);
        } else {
            self.send_first(now, outputs);
        }
        Ok(())
    }

    /// Replaces the client's servers. The first one is asked from now on, at once if an operation was sent to another
    /// one.
    fn attach(&mut self, now: Time, servers: &[NodeName], outputs: &mut Outputs) {
        self.servers = servers.to_vec();
        let before = std::mem::replace(&mut self.server, servers.first().copied());
        if self.server != before && !self.queue.is_empty() {
            self.send_request(now, outputs);
        }
    }
}

impl Machine for ConsensusSession {
    type Peer = Infallible;

    fn step(&mut self, now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
        match input {
            // A session persists nothing: a restarted client is a new session.
            Input::Start { records: _ } => {}
            Input::Response { from, response } => self.handle_response(now, from, response, outputs)?,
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
mod tests {
    use splitbrain_core::base::Incarnation;
    use splitbrain_core::machine::{Output, Payload};
    use splitbrain_core::store::Value;
    use splitbrain_core::wire::control::{ProtocolOptions, Timeouts};
    use splitbrain_core::wire::request::WriteOk;

    use super::*;

    const RETRY_MS: u64 = 300;
    const SERVER: NodeName = NodeName::server(1);

    fn setup() -> Setup {
        Setup {
            name: NodeName::client(1),
            servers: vec![SERVER],
            seed: 1,
            incarnation: Incarnation(0),
            timeouts: Timeouts::for_delay(Span(0)),
            protocol_options: ProtocolOptions::default(),
        }
    }

    /// Returns a session that has sent a put of `bytes` bytes at time 0.
    fn putting(mut session: ConsensusSession, bytes: usize) -> ConsensusSession {
        session.attach(Time(0), &[SERVER], &mut Outputs::default());
        invoke_put(&mut session, Time(0), bytes);
        session
    }

    fn invoke_put(session: &mut ConsensusSession, now: Time, bytes: usize) {
        let operation = Operation::Put { key: Value::text("a"), value: Value::text(&"x".repeat(bytes)) };
        let invoke = Invoke { msg_id: 1, limit: Span::seconds(1000), operation };
        session.invoke(now, &invoke, &mut Outputs::default());
    }

    /// Returns how long the session waits after each of the first five requests, in milliseconds.
    fn waits_ms(session: &mut ConsensusSession) -> Vec<u64> {
        let mut now = session.began;
        let mut next = || {
            let wait = session.next_attempt - now;
            now = session.next_attempt;
            let mut outputs = Outputs::default();
            session.handle_timer(now, &mut outputs);
            let is_request = |output| matches!(output, Output::Send { payload: Payload::Request(_), .. });
            assert!(outputs.drain().any(is_request), "it asks again");
            wait.0 / 1000
        };
        [next(), next(), next(), next(), next()].to_vec()
    }

    #[test]
    fn only_long_requests_back_off() {
        let waits = |bytes| waits_ms(&mut putting(ConsensusSession::new(&setup()), bytes));
        assert_eq!(waits(49_000), [RETRY_MS; 5]);
        assert_eq!(waits(100_000), [400, 500, 700, 1100, 1100]);
    }

    #[test]
    fn retry_timeout_adapts_to_slow_responses_in_real_time() {
        let answered_after = |ms: u64, mut session: ConsensusSession| {
            let now = session.began + Span::milliseconds(ms);
            let response = Response::Write(WriteOk { in_reply_to: session.sequence, stamp: None });
            session.handle_response(now, SERVER, &response, &mut Outputs::default()).unwrap();
            invoke_put(&mut session, now, 10);
            session
        };
        let begun = |session| putting(session, 10);
        let mut simulated = answered_after(1000, begun(ConsensusSession::new(&setup())));
        assert_eq!(waits_ms(&mut simulated)[0], RETRY_MS);
        let slow = answered_after(1000, begun(ConsensusSession::numbered(&setup(), 7)));
        assert_eq!(slow.next_attempt - slow.began, Span::seconds(2));
        let mut faster = answered_after(10, slow);
        assert_eq!(waits_ms(&mut faster)[0], 1500);
        let late = answered_after(60_000, begun(ConsensusSession::numbered(&setup(), 7)));
        assert_eq!(late.next_attempt - late.began, Span::milliseconds(ANSWER_TIME_FACTOR * MAX_USUAL_WAITS * RETRY_MS));
    }
}
