//! Translates a workload's operations for servers that have their own protocol, and translates the responses back.
//!
//! Deliberately missing: connections and processes, which `requests.rs` manages.

mod etcd;
mod redis;

use splitbrain_core::gateway::{ClientCommands, Gateway};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::request::{CompareAndSetOk, ReadOk, WriteOk};
use splitbrain_core::wire::{ErrorBody, ErrorCode, Response};

/// Returns the bytes that ask a server to execute an operation.
pub fn request(gateway: Gateway, operation: &Operation) -> Vec<u8> {
    match gateway {
        Gateway::Etcd => etcd::request(operation),
        Gateway::Redis => redis::request(operation),
    }
}

/// Parses what the server has sent. Returns `None` if the response is incomplete.
pub fn answer(gateway: Gateway, operation: &Operation, received: Received<'_>) -> Option<GatewayAnswer> {
    match gateway {
        Gateway::Etcd => etcd::answer(operation, received),
        Gateway::Redis => redis::answer(operation, received),
    }
}

/// Returns the command for an operation, or `None` if there is none.
#[must_use]
pub fn command(commands: &ClientCommands, operation: &Operation) -> Option<Vec<String>> {
    let (words, value) = match operation {
        Operation::Get { .. } => (&commands.read, String::new()),
        Operation::Put { value, .. } => (&commands.write, value.to_string()),
        Operation::Cas { .. } => return None,
    };
    let key = operation.key().to_string();
    Some(words.iter().map(|word| word.replace("{key}", &key).replace("{value}", &value)).collect())
}

/// Returns the answer that the end of a command gives. A write that has failed may still have taken effect.
pub fn command_answer(code: i32, output: &str) -> GatewayAnswer {
    let output = output.trim();
    match code {
        0 if output.is_empty() => Ok(None),
        0 => Ok(Some(output.parse().map_or_else(|_| Value::text(output), Value::Integer))),
        code => Err(Failure::unknown(format!("exit code {code}: {output}"))),
    }
}

/// What a server has sent so far.
#[derive(Clone, Copy, Debug)]
pub struct Received<'a> {
    /// The bytes.
    pub bytes: &'a [u8],
    /// Whether the server has ended the connection, so that nothing follows.
    pub is_all: bool,
}

/// The answer to an operation: the value that a read has found, or why the operation failed.
pub type GatewayAnswer = Result<Option<Value>, Failure>;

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
}

/// Returns the message that answers the request `in_reply_to`.
#[must_use]
pub fn response(operation: &Operation, answer: GatewayAnswer, in_reply_to: u64) -> Response {
    match (operation, answer) {
        (Operation::Get { .. }, Ok(Some(value))) => Response::Read(ReadOk { in_reply_to, value, stamp: None }),
        (Operation::Get { .. }, Ok(None)) => {
            Response::Error(ErrorBody::new(in_reply_to, ErrorCode::KEY_DOES_NOT_EXIST, "the key has no value"))
        }
        (Operation::Put { .. }, Ok(_)) => Response::Write(WriteOk { in_reply_to, stamp: None }),
        (Operation::Cas { .. }, Ok(_)) => Response::CompareAndSet(CompareAndSetOk { in_reply_to }),
        (_, Err(Failure { code, text })) => Response::Error(ErrorBody::new(in_reply_to, code, text)),
    }
}

/// Returns the text under which servers keep a key or a value.
fn text_of(value: &Value) -> String {
    serde_json::to_string(value).expect("a value can be written as JSON")
}

/// Reads what [`text_of`] has written. Text that is no JSON comes from another client, and is taken as a string.
fn value_of(text: &[u8]) -> Value {
    serde_json::from_slice(text).unwrap_or_else(|_| Value::text(&String::from_utf8_lossy(text)))
}
