//! Translates operations and questions about state for servers that have their own protocol, and translates the
//! responses back.
//!
//! Deliberately missing: connections and processes, which `requests.rs` manages.

mod etcd;
mod redis;

use serde_json::{Value as Json, json};
use splitbrain_core::base::byte_text::text_of_bytes;
use splitbrain_core::gateway::{ClientCommands, Gateway};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::request::{CompareAndSetOk, ReadOk, WriteOk};
use splitbrain_core::wire::supervisor::StatePart;
use splitbrain_core::wire::{ErrorBody, ErrorCode, Response};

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
    fn text_of(self, value: &Value) -> String {
        match self {
            Self::Json => serde_json::to_string(value).expect("a value can be written as JSON"),
            Self::Text => value.to_string(),
        }
    }

    /// Reads what [`Self::text_of`] has written. Text that is no JSON comes from another client, and is taken as a string.
    fn value_of(self, bytes: &[u8]) -> Value {
        let text = || Value::text(&text_of_bytes(bytes));
        match self {
            Self::Json => serde_json::from_slice(bytes).unwrap_or_else(|_| text()),
            Self::Text => text(),
        }
    }
}

/// Returns the bytes that ask a server to execute an operation.
pub fn request(gateway: Gateway, operation: &Operation, encoding: Encoding) -> Vec<u8> {
    match gateway {
        Gateway::Etcd => etcd::request(operation, encoding),
        Gateway::Redis => redis::request(operation, encoding),
    }
}

/// Returns the bytes that ask a server for its own value of a key, which may be old.
pub fn local_read(gateway: Gateway, key: &Value, encoding: Encoding) -> Vec<u8> {
    let key = encoding.text_of(key);
    match gateway {
        Gateway::Etcd => etcd::local_read(&key),
        Gateway::Redis => redis::local_read(&key),
    }
}

/// Parses what the server has sent. Returns `None` if the response is incomplete.
pub fn answer(
    gateway: Gateway,
    operation: &Operation,
    encoding: Encoding,
    received: Received<'_>,
) -> Option<GatewayAnswer> {
    match gateway {
        Gateway::Etcd => etcd::answer(operation, encoding, received),
        Gateway::Redis => redis::answer(operation, encoding, received),
    }
}

/// Returns the bytes that ask a server for its role, or else for its own store.
pub fn state_request(gateway: Gateway, part: StatePart) -> Vec<u8> {
    match gateway {
        Gateway::Etcd => etcd::state_request(part),
        Gateway::Redis => redis::state_request(part),
    }
}

/// Parses the response to [`state_request`] into the fields of `inspect_ok`. Returns `None` if it is incomplete.
pub fn state_answer(gateway: Gateway, part: StatePart, received: Received<'_>) -> Option<Result<Json, Failure>> {
    match gateway {
        Gateway::Etcd => etcd::state_answer(part, received),
        Gateway::Redis => redis::state_answer(part, received),
    }
}

/// Returns the body that answers the question `in_reply_to`.
pub fn state_response(answer: Result<Json, Failure>, in_reply_to: u64) -> String {
    let mut body = match answer {
        Ok(mut fields) => {
            fields["type"] = "inspect_ok".into();
            fields
        }
        Err(Failure { code, text }) => json!({"type": "error", "code": code, "text": text}),
    };
    body["in_reply_to"] = in_reply_to.into();
    body.to_string()
}

fn role_name(is_leader: bool) -> &'static str {
    if is_leader { "leader" } else { "follower" }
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
    // A key that contains `{value}` stays as it is.
    let fill_in =
        |word: &String| Vec::from_iter(word.split("{key}").map(|it| it.replace("{value}", &value))).join(&key);
    Some(words.iter().map(fill_in).collect())
}

/// Returns the answer that the end of a command gives. A write that has failed may still have taken effect.
pub fn command_answer(code: i32, output: &str, encoding: Encoding) -> GatewayAnswer {
    if code != 0 {
        return Err(Failure::unknown(format!("exit code {code}: {}", output.trim())));
    }
    let output = match encoding {
        Encoding::Json => output.trim(),
        Encoding::Text => output.trim_matches(['\n', '\r']),
    };
    if output.is_empty() {
        return Ok(None);
    }
    Ok(Some(match (encoding, output.parse()) {
        (Encoding::Json, Ok(number)) => Value::Integer(number),
        (Encoding::Json, Err(_)) | (Encoding::Text, _) => Value::text(output),
    }))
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
