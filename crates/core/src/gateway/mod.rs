//! Gateways: how the requests of a workload reach a server that talks a protocol of its own over TCP, such as redis.
//!
//! The supervisor of the server's node gets a request as a message of the node protocol, sends it to the server in the
//! server's own protocol, and answers the client. To add a gateway, write a file with its two functions, and add it to
//! [`GATEWAYS`].
//!
//! Deliberately missing: connections, which splitbrain-supervisor opens.

mod etcd;
mod redis;

use crate::store::{Operation, Value};
use crate::wire::request::{CompareAndSetOk, ReadOk, WriteOk};
use crate::wire::{ErrorBody, ErrorCode, Response};

/// The protocol of a known server.
#[derive(Debug)]
pub struct Gateway {
    /// The name in scripts.
    pub name: &'static str,
    /// What the help says of its requests.
    pub summary: &'static str,
    /// The TCP port at which such servers usually listen.
    pub port: u16,
    /// Returns the bytes that ask a server to carry out an operation.
    pub request: fn(&Operation) -> Vec<u8>,
    /// Reads the answer from the bytes that the server has sent. Returns `None` if further bytes have to come.
    pub answer: fn(&Operation, Received<'_>) -> Option<GatewayAnswer>,
}

/// All gateways.
pub static GATEWAYS: &[Gateway] = &[etcd::ETCD, redis::REDIS];

impl PartialEq for Gateway {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Gateway {}

impl Gateway {
    /// Returns the gateway with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        GATEWAYS.iter().find(|gateway| gateway.name == name)
    }
}

/// How requests of a workload reach a program that talks TCP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// By a gateway, which asks at this port.
    Gateway(&'static Gateway, u16),
    /// By commands of the user's, which run at the server's node.
    Commands(ClientCommands),
    /// By a long-lived user program for each client, which has this command line.
    Adapter(Vec<String>),
}

/// The field of a request that names its server, if the adapter runs at a client node.
pub const SERVER_FIELD: &str = "adapter_server";

/// The commands that read and write a key. In them `{key}` and `{value}` stand for those of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCommands {
    /// The command that prints the value of a key, and nothing if the key has none.
    pub read: Vec<String>,
    /// The command that gives a key a value.
    pub write: Vec<String>,
}

impl ClientCommands {
    /// Returns the command for an operation, or `None` if there is none.
    #[must_use]
    pub fn command(&self, operation: &Operation) -> Option<Vec<String>> {
        let (words, value) = match operation {
            Operation::Get { .. } => (&self.read, String::new()),
            Operation::Put { value, .. } => (&self.write, value.to_string()),
            Operation::Cas { .. } => return None,
        };
        let key = operation.key().to_string();
        Some(words.iter().map(|word| word.replace("{key}", &key).replace("{value}", &value)).collect())
    }

    /// Returns the answer that the end of a command gives. A write that has failed may still have taken effect.
    pub fn answer(code: i32, output: &str) -> GatewayAnswer {
        let output = output.trim();
        match code {
            0 if output.is_empty() => Ok(None),
            0 => Ok(Some(output.parse().map_or_else(|_| Value::text(output), Value::Integer))),
            code => Err(Failure::unknown(format!("exit code {code}: {output}"))),
        }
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
