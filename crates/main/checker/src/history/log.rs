//! Builds the history of a run from its events: in memory, or as `history.jsonl` in Jepsen's format.
//!
//! `docs/reference/formats.md` describes the file. Its first line is a header. Then each call has two lines:
//! `invoke`, and `ok`, `fail` or `info`. Checkers read the file, so it never claims more than is known:
//! 1. `fail` is written only for a call that certainly took no effect, and never will.
//! 2. A process has one call in progress at a time, and none after an `info`: its client continues as a new process.
//! 3. Every `invoke` is followed by an end. A call that is in progress when the run stops ends with `info`.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use serde_json::Value as Json;
use splitbrain_core::base::{NodeKind, NodeName, SystemError, user_json};
use splitbrain_core::gateway::SERVER_FIELD;
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{
    Event, EventHeader, JsonLine, MessageEnd, MessageName, NodeEvent, NodeProgram, Observer, OperationEvent, Requests,
    Sink, WorkloadTag, packet_in_body,
};
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::{Completion, ErrorCode};

use crate::history::call::{Answer, Call, CallOutcome, Moment, Request, error_code};
use crate::history::error::HISTORY_VERSION;
use crate::history::pairing::NANOSECONDS_PER_MICROSECOND;

/// The calls of a run so far, in the order of their invocations.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CallLog {
    /// The calls, without the elements that reads of sets have found: the workload checks those as they come.
    pub calls: Vec<Call>,
    /// The [`Moment::number`] of the last invocation or end.
    pub last: u64,
}

/// Observes a run, and writes its history.
#[derive(Default)]
pub struct History {
    /// The stream, if the history is written as text, with the buffer for its next line.
    file: Option<(Sink, JsonLine)>,
    /// The log, if the history is in memory: a check during the run would spend most of its time on parsing text.
    memory: Option<Rc<RefCell<CallLog>>>,
    /// How many lines the file has after its header.
    lines: u64,
    /// How many processes there were, which is also the number of the next one.
    processes: i64,
    /// The current process of each client. A client has none before its first call, and after a call of unknown
    /// outcome.
    process_of: BTreeMap<NodeName, i64>,
    /// The call in progress of each client.
    open: BTreeMap<NodeName, OpenCall>,
    /// The servers that run a built-in protocol. They execute each request once, and give its response again if the
    /// request is repeated. Not every program of a user does.
    builtin_servers: BTreeSet<NodeName>,
    /// The clients that are nodes. Their messages belong to their operations, and are no calls of their own.
    client_nodes: BTreeSet<NodeName>,
    /// The operations of each client that timed out, in the order of their invocations: a response may still come.
    timed_out: BTreeMap<NodeName, VecDeque<Call>>,
}

/// A call in progress.
struct OpenCall {
    call: Call,
    /// The `msg_id` of a message, by which its response is recognized; `null` for an operation.
    msg_id: Json,
    /// The index of the call in [`CallLog::calls`]; 0 if the history is written as text.
    index: usize,
}

/// Why a call did not succeed: the field `error` of its last line.
#[derive(Clone, Copy, serde::Serialize)]
struct Error<'c> {
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<ErrorCode>,
    text: &'c str,
}

impl History {
    /// Starts a history that is written to `sink`, which should be buffered.
    ///
    /// # Errors
    /// The stream is closed, or full.
    pub fn new(sink: Sink) -> Result<Self, SystemError> {
        let mut line = JsonLine::default();
        sink.bytes(line.begin().field("format", "splitbrain history").field("version", HISTORY_VERSION).end())?;
        Ok(Self { file: Some((sink, line)), ..Self::default() })
    }

    /// Starts a history in memory, and returns its log as well.
    #[must_use]
    pub fn in_memory() -> (Self, Rc<RefCell<CallLog>>) {
        let log = Rc::<RefCell<CallLog>>::default();
        (Self { memory: Some(Rc::clone(&log)), ..Self::default() }, log)
    }

    /// Returns the moment of the next line, and counts that line.
    fn next_moment(&mut self, header: EventHeader) -> Moment {
        self.lines += 1;
        // Lines are numbered from 1, and the first one is the header.
        Moment { number: self.lines + 1, at: header.at }
    }

    /// Writes the invocation of a call. `msg_id` is `null` for an operation.
    fn begin(
        &mut self,
        header: EventHeader,
        client: NodeName,
        server: Option<NodeName>,
        request: Request,
        msg_id: Json,
        workload: Option<&WorkloadTag>,
    ) -> Result<(), SystemError> {
        let process = *self.process_of.entry(client).or_insert_with(|| {
            self.processes += 1;
            self.processes - 1
        });
        let begun = self.next_moment(header);
        let call = Call {
            process,
            client,
            server,
            request,
            event: header.event,
            begun,
            ended: None,
            outcome: CallOutcome::Unknown,
            workload: workload.cloned(),
            is_last: workload.is_some_and(|workload| workload.is_last),
        };
        self.write(header, &call, "invoke", None)?;
        let mut index = 0;
        if let Some(log) = &self.memory {
            let mut log = log.borrow_mut();
            log.last = begun.number;
            index = log.calls.len();
            log.calls.push(call.clone());
        }
        self.open.insert(client, OpenCall { call, msg_id, index });
        Ok(())
    }

    /// Writes the end of the client's call in progress. `server` is the one that answered, if that is known.
    fn end(
        &mut self,
        header: EventHeader,
        client: NodeName,
        outcome: CallOutcome,
        server: Option<NodeName>,
        error: Option<Error<'_>>,
    ) -> Result<(), SystemError> {
        let OpenCall { mut call, index, .. } = self.open.remove(&client).expect("a call that ends was begun");
        let ended = self.next_moment(header);
        call.ended = Some(ended);
        call.outcome = outcome;
        call.server = server.or(call.server);
        // The call may take effect at any later time, so its process makes no further one.
        if call.outcome == CallOutcome::Unknown {
            self.process_of.remove(&client);
        }
        self.write(header, &call, call.outcome.name(), error)?;
        // Only after a timeout a response may still come. Any other error was the response, even if it does not prove
        // that the operation had no effect.
        let may_be_answered = matches!(call.request, Request::Operation(_))
            && error.is_some_and(|error| error.code == Some(ErrorCode::TIMEOUT));
        if may_be_answered {
            self.timed_out.entry(client).or_default().push_back(call.clone());
        }
        if let Some(log) = &self.memory {
            let mut log = log.borrow_mut();
            log.last = ended.number;
            call.forget_elements();
            log.calls[index] = call;
        }
        Ok(())
    }

    /// Writes the end of an operation, with the outcome that its completion proves.
    fn end_operation(
        &mut self,
        header: EventHeader,
        client: NodeName,
        completion: &Completion,
        requests: Requests,
    ) -> Result<(), SystemError> {
        let operation = self.open.get(&client).expect("an operation that ends was begun").call.operation();
        let deduplicates = requests.server.is_some_and(|server| self.builtin_servers.contains(&server));
        let outcome = match CallOutcome::of_operation(operation, completion, requests.count, deduplicates) {
            // A program for Maelstrom may mean anything by the codes that splitbrain has defined for itself.
            CallOutcome::Refused(code) if requests.server.is_some_and(|server| server.kind == NodeKind::Node) => {
                CallOutcome::of_error(code)
            }
            outcome => outcome,
        };
        let error = match (completion, &outcome) {
            (Completion::Ok(_), _) | (_, CallOutcome::Answered(_)) => None,
            (Completion::Error(error), _) => Some(Error { code: Some(error.code), text: &error.text }),
        };
        self.end(header, client, outcome, requests.server, error)
    }

    /// Writes the response to an operation that had timed out. The outcome of the call stays unknown: its process ended
    /// with the timeout, and has no later results. So the log in memory, and readers of the file, ignore late
    /// responses.
    fn add_late_answer(
        &mut self,
        header: EventHeader,
        client: NodeName,
        operation: &Operation,
        completion: &Completion,
    ) -> Result<(), SystemError> {
        // An earlier operation may never be answered.
        let timed_out = self.timed_out.get_mut(&client).and_then(|calls| {
            let index = calls.iter().position(|call| call.operation() == operation)?;
            calls.remove(index)
        });
        let mut call = timed_out.expect("only an operation that timed out is answered late");
        call.ended = Some(self.next_moment(header));
        // The call has the last server that was asked. Another one may have answered, and the event does not say which.
        call.server = None;
        let error = match completion {
            Completion::Ok(InvokeOk { value, .. }) => {
                call.outcome = CallOutcome::Answered(Answer::Operation { found: value.clone(), stamp: None });
                None
            }
            Completion::Error(error) => Some(Error { code: Some(error.code), text: &error.text }),
        };
        self.write(header, &call, "late", error)
    }

    /// Writes the invocation of the request that a client sends in a message.
    fn begin_message(
        &mut self,
        header: EventHeader,
        client: NodeName,
        to: NodeName,
        mut body: Json,
        workload: Option<&WorkloadTag>,
    ) -> Result<(), SystemError> {
        // The trace has no event for the timeout of a message. So a call stays open until its client sends the next.
        self.end_message(header, client, None)?;
        let mut msg_id = Json::Null;
        let mut server = to;
        if let Some(fields) = body.as_object_mut() {
            msg_id = fields.remove("msg_id").unwrap_or_default();
            // A request to an adapter or a console at a client node names its server in the body.
            if !to.is_server()
                && let Some(Json::String(name)) = fields.remove(SERVER_FIELD)
            {
                server = name.parse().unwrap_or(to);
            }
        }
        self.begin(header, client, Some(server), Request::Message(body), msg_id, workload)
    }

    /// Writes the end of the client's request in progress, if `answer` replies to it. `None` means that the client
    /// waits no longer: the outcome is then unknown.
    fn end_message(&mut self, header: EventHeader, client: NodeName, answer: Option<Json>) -> Result<(), SystemError> {
        let Some(open) = self.open.get(&client) else { return Ok(()) };
        let Some(answer) = answer else {
            let error = Error { code: None, text: "no answer" };
            return self.end(header, client, CallOutcome::Unknown, None, Some(error));
        };
        if answer["in_reply_to"] != open.msg_id {
            return Ok(());
        }
        if answer["type"] != "error" {
            return self.end(header, client, CallOutcome::of_message(Some(answer)), None, None);
        }
        let text = answer["text"].as_str().unwrap_or_default().to_owned();
        let error = Error { code: error_code(&answer), text: &text };
        self.end(header, client, CallOutcome::of_message(Some(answer)), None, Some(error))
    }

    /// Writes the end of all calls in progress when the run is over. Their outcomes stay unknown.
    fn abandon(&mut self, header: EventHeader) -> Result<(), SystemError> {
        let is_message = |open: &OpenCall| matches!(open.call.request, Request::Message(_));
        // Operations end before messages.
        let open: BTreeSet<_> = self.open.iter().map(|(client, open)| (is_message(open), *client)).collect();
        for (is_message, client) in open {
            let text = if is_message { "no answer" } else { "the run stopped" };
            self.end(header, client, CallOutcome::Unknown, None, Some(Error { code: None, text }))?;
        }
        if let Some((sink, _)) = &self.file {
            sink.flush()?;
        }
        Ok(())
    }

    /// Writes the line of a call's invocation or end, if the history is written as text.
    fn write(
        &mut self,
        header: EventHeader,
        call: &Call,
        kind: &str,
        error: Option<Error<'_>>,
    ) -> Result<(), SystemError> {
        let Some((sink, line)) = &mut self.file else { return Ok(()) };
        let Call { process, client, server, request, begun, ended, workload, .. } = call;
        line.begin()
            // Indices are numbered from 0, and the header has none: line 2 has index 0.
            .field("index", ended.unwrap_or(*begun).number - 2)
            .field("event", header.event)
            .field("time", header.at.0 * NANOSECONDS_PER_MICROSECOND)
            .field("process", process)
            .field("client", client)
            .field("type", kind);
        match request {
            Request::Operation(operation) => {
                match operation {
                    Operation::Put { key, value } => line.field("f", "put").field("key", key).field("value", value),
                    Operation::Get { key } => line.field("f", "get").field("key", key).field("value", call.found()),
                    Operation::Cas { key, from, to } => {
                        line.field("f", "cas").field("key", key).field("value", [from, to])
                    }
                };
                line.field_if_any("server", *server).field_if_any("stamp", call.stamp());
            }
            Request::Message(body) => {
                line.field("f", call.kind()).user_json("value", &without_envelope(call.answer().unwrap_or(body)));
                line.field("server", server);
                if ended.is_none() {
                    line.field_if_any("workload", workload.as_ref());
                }
            }
        }
        sink.bytes(line.field_if_any("error", error).end())
    }
}

/// Returns a body without the fields that every message has. The line has the type as `f`, and other fields pair
/// requests with responses.
fn without_envelope(body: &Json) -> Json {
    let mut body = body.clone();
    if let Some(fields) = body.as_object_mut() {
        for name in ["type", "msg_id", "in_reply_to"] {
            fields.remove(name);
        }
    }
    body
}

impl Observer for History {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Operation(client, event) => match event {
                OperationEvent::Invoked(operation) => {
                    assert!(!self.open.contains_key(client), "{client} has two operations under way");
                    let request = Request::Operation((*operation).clone());
                    self.begin(header, *client, None, request, Json::Null, None)
                }
                OperationEvent::Completed { completion, requests } => {
                    self.end_operation(header, *client, completion, *requests)
                }
                OperationEvent::AnsweredLate { operation, completion } => {
                    self.add_late_answer(header, *client, operation, completion)
                }
            },
            // Under `network=localhost` the master sends packets to close a dead node's connections. They are not
            // calls.
            Event::Outside { message, body, .. }
                if str::from_utf8(body).is_ok_and(|body| packet_in_body(message.kind, body).is_some()) =>
            {
                Ok(())
            }
            Event::Outside { message: MessageName { from, to, .. }, end, body, workload, .. } => {
                // A body that exceeds the limits of the parser becomes `null`, which answers no request.
                let read = || user_json::parse_bytes(body).unwrap_or_default();
                let is_caller = |node: &NodeName| node.kind == NodeKind::Client && !self.client_nodes.contains(node);
                match end {
                    MessageEnd::Departure if is_caller(from) => {
                        self.begin_message(header, *from, *to, read(), *workload)
                    }
                    MessageEnd::Arrival if is_caller(to) => self.end_message(header, *to, Some(read())),
                    // Messages among nodes and services are not calls.
                    MessageEnd::Departure | MessageEnd::Arrival => Ok(()),
                }
            }
            Event::Node(node, NodeEvent::Started { program, .. }) => {
                if !node.is_server() {
                    self.client_nodes.insert(*node);
                }
                match program {
                    NodeProgram::Protocol(_) => self.builtin_servers.insert(*node),
                    NodeProgram::Command { .. } | NodeProgram::Session(_) => self.builtin_servers.remove(node),
                };
                Ok(())
            }
            Event::Stopped { .. } | Event::End { .. } => self.abandon(header),
            Event::Begun { .. }
            | Event::Script(_)
            | Event::Node(..)
            | Event::Message(..)
            | Event::Connection(..)
            | Event::Partitioned { .. } => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
