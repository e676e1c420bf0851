//! A call of a client, and what the end of a call proves about its effect.

use std::borrow::Cow;

use serde::Deserialize as _;
use serde_json::Value as Json;
use splitbrain_core::base::{NodeName, Time, user_json};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::WorkloadTag;
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::{Completion, ErrorCode, Stamp};

/// A call: one request of a client, from its invocation to its end.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The process, in Jepsen's sense, that makes the call. A process makes one call after the other, and none after a
    /// call whose outcome is unknown: that call may take effect at any later time. The client then continues as another
    /// process.
    pub process: i64,
    /// The client that makes the call.
    pub client: NodeName,
    /// The server that got the request. An operation may have asked several: then the one that answered, else the last
    /// one.
    pub server: Option<NodeName>,
    /// What the client asks for.
    pub request: Request,
    /// The number of the event of the trace in which the call began; 0 in histories of other tools.
    pub event: u64,
    /// When the call began.
    pub begun: Moment,
    /// When the client got the response, or gave up; `None` while the call is in progress.
    pub ended: Option<Moment>,
    /// What the end of the call proves. [`CallOutcome::Unknown`] while the call is in progress.
    pub outcome: CallOutcome,
    /// The workload that made the call, if one did and the history names it.
    pub workload: Option<WorkloadTag>,
    /// Whether this is one of the final requests of a workload: they read what servers hold after the cluster had time
    /// to recover.
    pub is_last: bool,
}

/// The position of an event in a history, with its time. Moments are ordered by position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// The position. In a saved history it is the number of the line, from 1; the header is line 1.
    pub number: u64,
    /// The virtual time; in histories of other tools, their time.
    pub at: Time,
}

/// The request of a call.
#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    /// An operation on a key of the store.
    Operation(Operation),
    /// A message to one server: its body without `msg_id`.
    Message(Json),
}

/// What the end of a call proves about its effect.
#[derive(Clone, Debug, PartialEq)]
pub enum CallOutcome {
    /// The call took effect, and had this response.
    Answered(Answer),
    /// The call took no effect, and never will.
    Refused(ErrorCode),
    /// The call may have taken effect, or may do so later.
    Unknown,
}

/// The errors by which a compare-and-set says that the key held another value, or none.
pub const MISMATCHES: [ErrorCode; 2] = [ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode::PRECONDITION_FAILED];

/// The response to a request that succeeded.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// The response to an operation on a key.
    Operation {
        /// The value that a `get` found; `None` if the key has no value, and for other operations.
        found: Option<Value>,
        /// The stamp of the write that was read or made, under gossip.
        stamp: Option<Stamp>,
    },
    /// The response to a message: its body.
    Message(Json),
}

impl CallOutcome {
    /// Returns the `type` of a completion with this outcome in a history.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Answered(_) => "ok",
            Self::Refused(_) => "fail",
            Self::Unknown => "info",
        }
    }

    /// Returns what the end of an operation proves. `requests` is how many requests the client sent for it.
    /// `deduplicates` says whether the server deduplicates retries, and repeats its first response to them.
    #[must_use]
    pub fn of_operation(operation: &Operation, completion: &Completion, requests: u64, deduplicates: bool) -> Self {
        let is_get = matches!(operation, Operation::Get { .. });
        match completion {
            Completion::Ok(InvokeOk { value, stamp, .. }) => {
                let found = if is_get { value.clone() } else { None };
                Self::Answered(Answer::Operation { found, stamp: *stamp })
            }
            // That a key has no value is the response to a `get`, and not a failure.
            Completion::Error(error) if is_get && error.code == ErrorCode::KEY_DOES_NOT_EXIST => {
                Self::Answered(Answer::Operation { found: None, stamp: None })
            }
            // With deduplication, a mismatch is the result of all attempts.
            Completion::Error(error) if deduplicates && MISMATCHES.contains(&error.code) => Self::Refused(error.code),
            // Any other refusal is about one request. An earlier request for the same operation may have taken effect,
            // except for a `get`, which has no effect.
            Completion::Error(error) if error.code.is_definite() && (is_get || requests <= 1) => {
                Self::Refused(error.code)
            }
            Completion::Error(_) => Self::Unknown,
        }
    }

    /// Returns what the response to a message proves. `None` means that no response came.
    #[must_use]
    pub fn of_message(answer: Option<Json>) -> Self {
        match answer {
            None => Self::Unknown,
            Some(body) if body["type"] != "error" => Self::Answered(Answer::Message(body)),
            // An error without a valid code does not say whether the request was executed.
            Some(body) => error_code(&body).map_or(Self::Unknown, Self::of_error),
        }
    }

    /// Returns what an error code in the response to a message proves.
    #[must_use]
    pub fn of_error(code: ErrorCode) -> Self {
        /// The first error code that Maelstrom leaves to programs. It treats the outcome of such errors as unknown.
        const FIRST_OWN_CODE: u32 = 1_000;
        if code.is_definite() && code.0 < FIRST_OWN_CODE { Self::Refused(code) } else { Self::Unknown }
    }
}

/// Returns the `type` of the body of a message.
#[must_use]
pub fn kind_of_body(body: &Json) -> &str {
    body["type"].as_str().unwrap_or_default()
}

/// Returns the code of a response that is an error, if it has a valid one.
#[must_use]
pub fn error_code(body: &Json) -> Option<ErrorCode> {
    let code = body["code"].as_u64()?;
    u32::try_from(code).ok().map(ErrorCode)
}

impl Call {
    /// Returns the call of a client that sends this body to a server, without an end.
    #[must_use]
    pub fn of_message(client: NodeName, server: NodeName, body: Json, begun: Moment) -> Self {
        Self {
            process: 0,
            client,
            server: Some(server),
            request: Request::Message(body),
            event: 0,
            begun,
            ended: None,
            outcome: CallOutcome::Unknown,
            workload: None,
            is_last: false,
        }
    }

    /// Returns the body of the message that was sent; `null` for an operation.
    #[must_use]
    pub fn body(&self) -> &Json {
        if let Request::Message(body) = &self.request { body } else { &Json::Null }
    }

    /// Returns the `type` of the message that was sent; empty for an operation.
    #[must_use]
    pub fn kind(&self) -> &str {
        kind_of_body(self.body())
    }

    /// Returns the body of the response to a message, if the call succeeded.
    #[must_use]
    pub fn answer(&self) -> Option<&Json> {
        if let CallOutcome::Answered(Answer::Message(answer)) = &self.outcome { Some(answer) } else { None }
    }

    /// Returns the body of the response to a message, to be changed.
    pub fn answer_mut(&mut self) -> Option<&mut Json> {
        if let CallOutcome::Answered(Answer::Message(answer)) = &mut self.outcome { Some(answer) } else { None }
    }

    /// Empties the lists in the response to a `read` without a key. Each such response has all elements of a set, so
    /// together they take memory that grows with the square of the run.
    pub fn forget_elements(&mut self) {
        if self.kind() == "read"
            && self.body().get("key").is_none()
            && let Some(Json::Object(fields)) = self.answer_mut()
        {
            for list in fields.values_mut().filter_map(Json::as_array_mut) {
                *list = Vec::new();
            }
        }
    }

    /// Returns the server to which the message was sent.
    ///
    /// # Panics
    /// For an operation that asked no server.
    #[must_use]
    pub fn asked(&self) -> NodeName {
        self.server.expect("a message is for one server")
    }

    /// Returns when the call was answered with success, if it was.
    #[must_use]
    pub fn succeeded(&self) -> Option<Moment> {
        if matches!(self.outcome, CallOutcome::Answered(_)) { self.ended } else { None }
    }

    /// Returns whether this is a compare-and-set that was refused because the key held another value, or none. Like a
    /// read, such a refusal proves something about the value of the key.
    #[must_use]
    pub fn is_mismatch(&self) -> bool {
        let is_cas = matches!(self.request, Request::Operation(Operation::Cas { .. })) || self.kind() == "cas";
        is_cas && matches!(self.outcome, CallOutcome::Refused(code) if MISMATCHES.contains(&code))
    }

    /// Returns whether the call succeeded, or was refused because of what its key held.
    #[must_use]
    pub fn shows_state(&self) -> bool {
        matches!(self.outcome, CallOutcome::Answered(_) | CallOutcome::Refused(ErrorCode::KEY_DOES_NOT_EXIST))
            || self.is_mismatch()
    }

    /// Returns when it became known whether the call took effect; `None` if that is unknown.
    #[must_use]
    pub fn decided(&self) -> Option<Moment> {
        if self.outcome != CallOutcome::Unknown { self.ended } else { None }
    }

    /// Returns the operation on a key.
    ///
    /// # Panics
    /// For a message: see [`Call::on_key`].
    #[must_use]
    pub fn operation(&self) -> &Operation {
        let Request::Operation(operation) = &self.request else { panic!("a message is no operation") };
        operation
    }

    /// Returns the value that a successful `get` found.
    #[must_use]
    pub fn found(&self) -> Option<&Value> {
        if let CallOutcome::Answered(Answer::Operation { found, .. }) = &self.outcome { found.as_ref() } else { None }
    }

    /// Returns the stamp of the write that was read or made, under gossip.
    #[must_use]
    pub fn stamp(&self) -> Option<Stamp> {
        if let CallOutcome::Answered(Answer::Operation { stamp, .. }) = self.outcome { stamp } else { None }
    }

    /// Returns the value that the operation gives its key if it takes effect; `None` for a `get`.
    #[must_use]
    pub fn written(&self) -> Option<&Value> {
        match self.operation() {
            Operation::Put { value, .. } | Operation::Cas { to: value, .. } => Some(value),
            Operation::Get { .. } => None,
        }
    }

    /// Returns the value of a write that has taken effect, or may have.
    #[must_use]
    pub fn possibly_written(&self) -> Option<&Value> {
        match self.outcome {
            CallOutcome::Refused(_) => None,
            _ => self.written(),
        }
    }

    /// Returns the command of a script that invokes this operation: `put c1 x 1`.
    #[must_use]
    pub fn command(&self) -> String {
        let text = self.operation().to_string();
        let (name, words) = text.split_once(' ').expect("an operation has a key");
        format!("{name} {} {words}", self.client)
    }

    /// Returns the call as an operation on a key, if it is one: a message `read`, `write` or `cas` with a key does what
    /// `get`, `put` and `cas` do.
    #[must_use]
    pub fn on_key(&self) -> Option<Cow<'_, Self>> {
        let Request::Message(body) = &self.request else { return Some(Cow::Borrowed(self)) };
        let key = field(body, "key")?;
        let operation = match kind_of_body(body) {
            "read" => Operation::Get { key },
            "write" => Operation::Put { key, value: field(body, "value")? },
            "cas" => Operation::Cas { key, from: field(body, "from")?, to: field(body, "to")? },
            _ => return None,
        };
        let is_get = matches!(operation, Operation::Get { .. });
        let outcome = match &self.outcome {
            CallOutcome::Answered(Answer::Message(answer)) => CallOutcome::Answered(Answer::Operation {
                found: if is_get { field(answer, "value") } else { None },
                stamp: answer.get("stamp").and_then(|stamp| serde_json::from_value(stamp.clone()).ok()),
            }),
            // That a key has no value is the response to a read, as in [`CallOutcome::of_operation`].
            CallOutcome::Refused(ErrorCode::KEY_DOES_NOT_EXIST) if is_get => {
                CallOutcome::Answered(Answer::Operation { found: None, stamp: None })
            }
            other => other.clone(),
        };
        let request = Request::Operation(operation);
        let workload = self.workload.clone();
        Some(Cow::Owned(Self { request, outcome, workload, ..*self }))
    }
}

/// Returns a field of a message as a value of the store; `None` if it is missing or `null`.
fn field(body: &Json, name: &str) -> Option<Value> {
    let json = body.get(name)?;
    if json.is_null() {
        return None;
    }
    match Value::deserialize(json) {
        Ok(value) if user_json::literal_of(json).is_none() => Some(value),
        // A server may respond with any JSON, which must not pass for a valid value or for a missing one.
        Ok(_) | Err(_) => Some(Value::Literal(user_json::to_text(&user_json::canonical(json)).into())),
    }
}
