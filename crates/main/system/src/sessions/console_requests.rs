//! Performs the requests of workloads and of `call` at consoles, as a gateway does at a server with a protocol.
//!
//! A request is answered only when its console owes no further line for it. So a caller that waits for each answer
//! never has two lines open, and a response cannot count for the wrong one.
//!
//! Deliberately missing: retries, and an answer for a program that has died. The caller sees that death itself.

use serde_json::{Value as Json, json};
use splitbrain_core::base::{Incarnation, NodeName, Time, user_json};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::{Completion, ErrorCode, Request};
use splitbrain_orchestrator::{PartSource, RequestAtConsole, RunError, SystemPart};

use crate::sessions::outcomes::AttemptEnd;
use crate::system::System;

/// A request that has reached a console, and has no answer yet.
pub(super) struct OpenRequest {
    caller: NodeName,
    node: NodeName,
    incarnation: Option<Incarnation>,
    request: Request,
    /// `None` while the program has not had its start lines.
    typed: Option<TypedLine>,
}

#[derive(Clone, Copy)]
struct TypedLine {
    number: u64,
    /// When its response can no longer come.
    expires_at: Option<Time>,
}

impl OpenRequest {
    pub fn next_due(&self) -> Option<Time> {
        self.typed?.expires_at
    }
}

impl System {
    /// Types the requests that have arrived, and answers those that are complete. Returns whether there were any.
    pub(crate) fn serve_console_requests(&mut self) -> Result<bool, RunError> {
        let mut has_acted = false;
        for arrived in self.cluster.take_console_requests() {
            self.open_request(arrived)?;
            has_acted = true;
        }
        for mut open in std::mem::take(&mut self.sessions.console_requests) {
            let OpenRequest { caller, node, incarnation, .. } = open;
            if self.cluster.incarnation(node) != incarnation || !self.cluster.runs_program(node) {
                continue;
            }
            let is_ready = self.sessions.ready_consoles.get(&node) == Some(&incarnation);
            if open.typed.is_none() && is_ready && !self.cluster.is_paused(node) {
                open.typed = Some(self.type_request(&open)?);
                has_acted = true;
            }
            match self.take_answer(&open)? {
                Some(body) => {
                    self.cluster.call(node, caller, &body, None)?;
                    has_acted = true;
                }
                None => self.sessions.console_requests.push(open),
            }
        }
        Ok(has_acted)
    }

    /// Says what the console of a node has done in place of answering a caller, if it owes a response.
    pub fn describe_open_request(&self, caller: NodeName) -> Option<String> {
        let open = self.sessions.console_requests.iter().find(|open| open.caller == caller)?;
        self.sessions.dialogs.describe_open(open.node, open.typed?.number)
    }

    /// Returns the kind of the operation that a caller waits for at a console.
    pub fn part_of_open_request(&self, caller: NodeName) -> Option<SystemPart> {
        let open = self.sessions.console_requests.iter().find(|open| open.caller == caller)?;
        Some(SystemPart::of(&open.request.operation()))
    }

    fn open_request(&mut self, RequestAtConsole { caller, node, body }: RequestAtConsole) -> Result<(), RunError> {
        // The caller has given up its earlier request.
        self.sessions.console_requests.retain(|open| open.caller != caller);
        let kind = body["type"].as_str().unwrap_or_default();
        let request = Request::decode(kind, &user_json::to_text(&body)).and_then(Result::ok);
        let Some(request) = request.filter(|request| self.offers(node, SystemPart::of(&request.operation()))) else {
            let mut refusal = error(ErrorCode::NOT_SUPPORTED, &format!("no `console` line describes this `{kind}`"));
            refusal["in_reply_to"] = body["msg_id"].clone();
            return self.cluster.call(node, caller, &refusal, None);
        };
        let incarnation = self.cluster.incarnation(node);
        self.sessions.console_requests.push(OpenRequest { caller, node, incarnation, request, typed: None });
        Ok(())
    }

    fn type_request(&mut self, open: &OpenRequest) -> Result<TypedLine, RunError> {
        let operation = open.request.operation();
        let source = self.cluster.spec_of(open.node).and_then(|spec| spec.source_of(SystemPart::of(&operation)));
        let Some(PartSource::Console(line)) = source else { unreachable!("the node offers nothing but its console") };
        let line = line.filled(|text| self.cluster.fill_in(text, open.node));
        self.sessions.requests += 1;
        let number = self.sessions.requests;
        self.sessions.dialogs.begin(&mut self.cluster, open.node, number, &line, &operation)?;
        Ok(TypedLine { number, expires_at: line.within.map(|span| self.cluster.now() + span) })
    }

    /// Returns the body that answers a request, once its line has all responses or has expired.
    fn take_answer(&mut self, open: &OpenRequest) -> Result<Option<Json>, RunError> {
        let Some(TypedLine { number, expires_at }) = open.typed else { return Ok(None) };
        let dialogs = &mut self.sessions.dialogs;
        let response = dialogs.response(&mut self.cluster, open.node, number)?;
        let has_expired = expires_at.is_some_and(|time| time <= self.cluster.now());
        if dialogs.is_open(open.node, number) && !has_expired {
            return Ok(None);
        }
        let msg_id = open.request.msg_id();
        let end = match response {
            Some(response) => response.into_attempt_end(msg_id),
            None => AttemptEnd::Unknown(dialogs.describe_open(open.node, number).unwrap_or_default()),
        };
        let mut body = body_of(end, &open.request.operation());
        body["in_reply_to"] = msg_id.into();
        Ok(Some(body))
    }
}

fn body_of(end: AttemptEnd, operation: &Operation) -> Json {
    match (end, operation) {
        (AttemptEnd::Answered(Completion::Ok(ok)), Operation::Get { .. }) => {
            // A workload writes integers, which a console prints as text.
            let text = ok.value.map(|value| value.to_string()).unwrap_or_default();
            let number = text.trim().parse::<i64>().ok().filter(|number| number.to_string() == text.trim());
            let value = number.map_or_else(|| Json::from(text.as_str()), Json::from);
            json!({"type": "read_ok", "value": value})
        }
        (AttemptEnd::Answered(Completion::Ok(_)), Operation::Put { .. }) => json!({"type": "write_ok"}),
        (AttemptEnd::Answered(Completion::Ok(_)), Operation::Cas { .. }) => json!({"type": "cas_ok"}),
        (AttemptEnd::Answered(Completion::Error(answer)), _) => error(answer.code, &answer.text),
        (AttemptEnd::Refused(text), _) => error(ErrorCode::TEMPORARILY_UNAVAILABLE, &text),
        (AttemptEnd::Unknown(text), _) => error(ErrorCode::CRASH, &text),
    }
}

fn error(code: ErrorCode, text: &str) -> Json {
    json!({"type": "error", "code": code, "text": text})
}
