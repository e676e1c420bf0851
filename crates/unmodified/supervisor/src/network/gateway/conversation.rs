//! What all gateways share: the turns of a conversation with a server, and its results.

use serde_json::Value as Json;
use splitbrain_core::base::byte_text::text_of_bytes;
use splitbrain_core::base::{beginning, limits};
use splitbrain_core::store::Value;
use splitbrain_core::wire::ErrorCode;

/// The requests to a server on one connection that lead to one answer. Each waits for the response to the previous one.
pub trait Conversation {
    /// Returns the current request.
    fn request(&self) -> Vec<u8>;

    /// Consumes what it can use of the received bytes. `is_all` says that the server has ended the connection.
    fn read(&mut self, received: &mut Vec<u8>, is_all: bool) -> Result<Turn, Failure>;

    /// Returns whether the next conversation may use the same connection.
    fn keeps_connection(&self) -> bool {
        true
    }
}

/// How a conversation goes on.
#[derive(Debug, PartialEq, Eq)]
pub enum Turn {
    /// The response is incomplete.
    Wait,
    /// There is another request.
    Continue,
    /// The server has closed the connection, and the current request needs a new one.
    Reconnect,
    Done(GatewayAnswer),
}

/// The result of a conversation.
#[derive(Debug, PartialEq, Eq)]
pub enum GatewayAnswer {
    /// An operation has succeeded. This is what a read has found.
    Value(Option<Value>),
    /// The fields of `inspect_ok`.
    State(Json),
    /// What a command would have printed.
    Output(String),
}

/// How a server keeps keys and values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// As JSON, so that the numbers of a workload come back as numbers.
    Json,
    /// As the script has written them, so that the server's own tools find them.
    Text,
}

impl Encoding {
    /// Returns the text under which servers keep a key or a value.
    pub(super) fn text_of(self, value: &Value) -> String {
        match self {
            Self::Json => serde_json::to_string(value).expect("a value can be written as JSON"),
            Self::Text => value.to_string(),
        }
    }

    /// Reads what [`Self::text_of`] has written. Text that is no JSON comes from another client, and is taken as a string.
    pub(super) fn value_of(self, bytes: &[u8]) -> Value {
        let text = || Value::text(&text_of_bytes(bytes));
        match self {
            Self::Json => serde_json::from_slice(bytes).unwrap_or_else(|_| text()),
            Self::Text => text(),
        }
    }
}

pub(super) fn role_name(is_leader: bool) -> &'static str {
    if is_leader { "leader" } else { "follower" }
}

/// Why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The reason as a code, which says whether the operation may have taken effect.
    pub code: ErrorCode,
    /// The reason in the words of the server.
    pub text: String,
}

impl Failure {
    /// A refusal: the operation took no effect, and never will.
    pub fn refused(text: impl Into<String>) -> Self {
        Self { code: ErrorCode::TEMPORARILY_UNAVAILABLE, text: text.into() }
    }

    /// An operation that may have taken effect.
    pub fn unknown(text: impl Into<String>) -> Self {
        Self { code: ErrorCode::CRASH, text: text.into() }
    }

    /// A response that says nothing about the operation, because it has this defect.
    pub(super) fn not_understood(defect: &str, response: &[u8]) -> Self {
        let response = text_of_bytes(response);
        let text = format!("its response {defect}: {}", beginning(response.trim(), limits::QUOTED_BYTES));
        Self { code: ErrorCode::NOT_UNDERSTOOD, text }
    }
}
