//! One request of a client to one node: relayed to a gateway, an adapter or a command, or typed at a console.

use serde_json::Value as Json;
use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::gateway::{LOCAL_FIELD, TEXT_FIELD};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::ErrorCode;
use splitbrain_core::wire::Request;
use splitbrain_orchestrator::{PartSource, RelayNews, RunError, SystemPart};
use splitbrain_protocols::Consistency;

use crate::sessions::Session;
use crate::sessions::outcomes::AttemptEnd;
use crate::system::System;

/// The time after which a lost response is sent again. It is the shortest retransmission timeout of TCP on Linux.
const RETRANSMISSION: Span = Span::milliseconds(200);

/// A request that has been sent.
pub(super) struct Attempt {
    pub node: NodeName,
    incarnation: Option<Incarnation>,
    /// Its `msg_id`.
    pub number: u64,
    /// The operation of its session, or the read before that.
    operation: Operation,
    /// When the client stops waiting. Only a read can be given up.
    gives_up_at: Option<Time>,
    state: AttemptState,
}

enum AttemptState {
    Relayed,
    /// This response is sent again at this time.
    ResponseLost(Time, Json),
    ResponseArrived(Json),
    Typed,
    /// A driver has got it as the question with this number.
    AtDriver(u64),
    /// The request has not reached the node, for this reason.
    NotDelivered(&'static str),
}

impl Attempt {
    pub fn next_due(&self) -> Option<Time> {
        let resend = if let AttemptState::ResponseLost(at, _) = self.state { Some(at) } else { None };
        resend.into_iter().chain(self.gives_up_at).min()
    }

    pub fn has_response(&self) -> bool {
        matches!(self.state, AttemptState::ResponseArrived(_))
    }

    /// Notes what has become of a message, unless that belongs to an earlier attempt.
    pub fn note(&mut self, news: RelayNews, now: Time) {
        self.state = match news {
            RelayNews::Response(_, body) if body["in_reply_to"] == self.number => AttemptState::ResponseArrived(body),
            RelayNews::LostResponse(_, body) if body["in_reply_to"] == self.number => {
                AttemptState::ResponseLost(now + RETRANSMISSION, body)
            }
            RelayNews::LostRequest(_, body) if body["msg_id"] == self.number => {
                AttemptState::NotDelivered("it cannot be reached")
            }
            RelayNews::Response(..) | RelayNews::LostResponse(..) | RelayNews::LostRequest(..) => return,
        };
    }
}

impl System {
    /// Sends the operation of a session to a node, or the read before it.
    pub(super) fn begin_attempt(
        &mut self,
        session: &Session,
        node: NodeName,
        gives_up_at: Option<Time>,
    ) -> Result<Attempt, RunError> {
        let operation = match session.probe_until {
            Some(_) => Operation::Get { key: session.operation.key().clone() },
            None => session.operation.clone(),
        };
        self.sessions.requests += 1;
        let number = self.sessions.requests;
        let incarnation = self.cluster.incarnation(node);
        let state = if session.uses_driver {
            AttemptState::AtDriver(self.cluster.ask_driver(node, operation.clone())?)
        } else {
            self.send_request(session.client(), node, number, &operation)?
        };
        Ok(Attempt { node, incarnation, number, operation, gives_up_at, state })
    }

    fn send_request(
        &mut self,
        client: NodeName,
        node: NodeName,
        number: u64,
        operation: &Operation,
    ) -> Result<AttemptState, RunError> {
        if !self.cluster.runs_program(node) {
            return Ok(AttemptState::NotDelivered("it is dead"));
        }
        let source = self.cluster.spec_of(node).and_then(|spec| spec.source_of(SystemPart::of(operation)));
        let Some(PartSource::Console(line)) = source else {
            let mut body = serde_json::json!(Request::new(operation.clone(), 0, number));
            body[TEXT_FIELD] = true.into();
            if self.agreement_of(client) == Some(Consistency::Eventual) {
                body[LOCAL_FIELD] = true.into();
            }
            self.cluster.relay(client, node, &body)?;
            return Ok(AttemptState::Relayed);
        };
        let line = line.filled(|text| self.cluster.fill_in(text, node));
        if !self.cluster.probe_node(node, ProbePurpose::Transfer) {
            return Ok(AttemptState::NotDelivered("it is paused"));
        }
        if !self.reaches_console(client, node) {
            return Ok(AttemptState::NotDelivered("it cannot be reached"));
        }
        self.sessions.dialogs.begin(&mut self.cluster, node, number, &line, operation)?;
        Ok(AttemptState::Typed)
    }

    fn reaches_console(&mut self, client: NodeName, node: NodeName) -> bool {
        node == client || self.cluster.probe_link(client, node, ProbePurpose::Transfer)
    }

    /// Returns how the attempt of a session has ended, if it has.
    pub(super) fn poll_attempt(&mut self, session: &mut Session) -> Result<Option<AttemptEnd>, RunError> {
        let client = session.client();
        let in_reply_to = session.id.msg_id();
        let Some(attempt) = &mut session.attempt else { return Ok(None) };
        let node = attempt.node;
        let now = self.cluster.now();
        let has_died = self.cluster.incarnation(node) != attempt.incarnation || !self.cluster.runs_program(node);
        if let AttemptState::AtDriver(question) = attempt.state
            && let Some(body) = self.cluster.take_inspection(node, question)
        {
            attempt.state = AttemptState::ResponseArrived(body);
        }
        match &attempt.state {
            AttemptState::NotDelivered(reason) => return Ok(Some(AttemptEnd::Refused((*reason).to_owned()))),
            AttemptState::ResponseArrived(body) => {
                let refusal = self.cluster.spec_of(node).and_then(|spec| spec.refusal.as_deref());
                let end = AttemptEnd::of_response(body, &attempt.operation, refusal, in_reply_to);
                match &end {
                    AttemptEnd::Unknown(reason) if body["code"] == ErrorCode::NOT_UNDERSTOOD.0 => {
                        self.sessions.not_understood.insert(node, reason.clone());
                    }
                    _ => _ = self.sessions.not_understood.remove(&node),
                }
                return Ok(Some(end));
            }
            AttemptState::ResponseLost(due, body) if *due <= now && !has_died => {
                self.cluster.relay(node, client, body)?;
                attempt.state = AttemptState::Relayed;
            }
            AttemptState::Typed => {
                let dialogs = &mut self.sessions.dialogs;
                if let Some(response) = dialogs.response(&mut self.cluster, node, attempt.number)?
                    && self.reaches_console(client, node)
                {
                    return Ok(Some(response.into_attempt_end(in_reply_to)));
                }
            }
            AttemptState::Relayed | AttemptState::AtDriver(_) | AttemptState::ResponseLost(..) => {}
        }
        // A response that was sent before the death still arrives.
        let may_respond = || matches!(attempt.state, AttemptState::Relayed) && self.cluster.is_in_flight(node, client);
        if has_died && !may_respond() {
            return Ok(Some(AttemptEnd::Unknown("it died before it responded".to_owned())));
        }
        let is_late = attempt.gives_up_at.is_some_and(|time| time <= now);
        Ok(is_late.then(|| AttemptEnd::Unknown("it did not respond".to_owned())))
    }
}
