//! Requests of clients and answers of servers: Maelstrom's lin-kv, with additional fields for causal sessions.
//!
//! A client repeats a request with the same `msg_id`, which is the operation's sequence number in the client's session.
//! So (client, session, `msg_id`) identifies a request, and a server executes it once. All additional fields are
//! optional, since clients and servers for Maelstrom do not have them.

use serde::{Deserialize, Serialize};

use crate::base::NodeName;
use crate::ledger::RequestId;
use crate::store::{Operation, Value};
use crate::wire::control::{Completion, InvokeOk};
use crate::wire::error::ErrorBody;
use crate::wire::stamp::Stamp;

/// Defines an enum of message bodies from a list, with its `TYPES`, `kind` and `decode`.
macro_rules! typed_bodies {
    (
        $(#[$attribute:meta])*
        pub enum $name:ident {
            $($(#[$of_variant:meta])* $variant:ident($body:ty) = $kind:literal,)+
        }
    ) => {
        $(#[$attribute])*
        pub enum $name {
            $($(#[$of_variant])* $variant($body),)+
        }

        impl $name {
            /// The `type` of each body.
            pub const TYPES: &[&str] = &[$($kind),+];

            /// Returns the `type` of the body.
            pub fn kind(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $kind,)+
                }
            }

            /// Decodes a body of the type `kind`. Returns `None` if `kind` is none of [`Self::TYPES`].
            ///
            /// # Errors
            /// If the body does not have the fields of its type.
            pub fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
                match kind {
                    $($kind => Some(serde_json::from_str(body).map(Self::$variant)),)+
                    _ => None,
                }
            }
        }
    };
}

/// The request `read`, for the value of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "read")]
pub struct Read {
    /// The operation's sequence number.
    pub msg_id: u64,
    /// The client's session.
    #[serde(default)]
    pub session: u64,
    /// The key.
    pub key: Value,
    /// The newest write of this key that the session has written or read. A server without this write must not answer
    /// with a value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Stamp>,
}

/// The request `write`, which sets the value of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "write")]
pub struct Write {
    /// The operation's sequence number.
    pub msg_id: u64,
    /// The client's session.
    #[serde(default)]
    pub session: u64,
    /// The key.
    pub key: Value,
    /// The value.
    pub value: Value,
    /// The greatest Lamport clock that the session has seen.
    #[serde(default)]
    pub clock: u64,
}

/// The request `cas`, which sets the value of a key if it has an expected value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "cas")]
pub struct CompareAndSet {
    /// The operation's sequence number.
    pub msg_id: u64,
    /// The client's session.
    #[serde(default)]
    pub session: u64,
    /// The key.
    pub key: Value,
    /// The expected value of the key.
    pub from: Value,
    /// The new value of the key.
    pub to: Value,
}

typed_bodies! {
    /// A client's request.
    #[derive(Clone, Debug, PartialEq, Eq, Serialize)]
    #[serde(untagged)]
    pub enum Request {
        /// See [`Read`].
        Read(Read) = "read",
        /// See [`Write`].
        Write(Write) = "write",
        /// See [`CompareAndSet`].
        CompareAndSet(CompareAndSet) = "cas",
    }
}

impl Request {
    /// Returns the request for an operation with this sequence number, in a session that has not seen any writes.
    pub fn new(operation: Operation, session: u64, msg_id: u64) -> Self {
        match operation {
            Operation::Get { key } => Self::Read(Read { msg_id, session, key, after: None }),
            Operation::Put { key, value } => Self::Write(Write { msg_id, session, key, value, clock: 0 }),
            Operation::Cas { key, from, to } => Self::CompareAndSet(CompareAndSet { msg_id, session, key, from, to }),
        }
    }

    /// Returns whether `kind` is the `type` of a request.
    pub fn is_kind(kind: &str) -> bool {
        Self::TYPES.contains(&kind)
    }

    /// Returns the operation's sequence number, which the answer repeats.
    pub fn msg_id(&self) -> u64 {
        match self {
            Self::Read(Read { msg_id, .. })
            | Self::Write(Write { msg_id, .. })
            | Self::CompareAndSet(CompareAndSet { msg_id, .. }) => *msg_id,
        }
    }

    /// Returns the identifier of the request, by which servers recognize its repetitions and execute it once.
    pub fn id(&self, client: NodeName) -> RequestId {
        let (session, sequence) = match self {
            Self::Read(Read { msg_id, session, .. })
            | Self::Write(Write { msg_id, session, .. })
            | Self::CompareAndSet(CompareAndSet { msg_id, session, .. }) => (*session, *msg_id),
        };
        RequestId { client, session, sequence }
    }

    /// Returns the operation on the store that the client requests.
    pub fn operation(&self) -> Operation {
        match self {
            Self::Read(Read { key, .. }) => Operation::Get { key: key.clone() },
            Self::Write(Write { key, value, .. }) => Operation::Put { key: key.clone(), value: value.clone() },
            Self::CompareAndSet(CompareAndSet { key, from, to, .. }) => {
                Operation::Cas { key: key.clone(), from: from.clone(), to: to.clone() }
            }
        }
    }
}

/// The answer `read_ok`, with the value of the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "read_ok")]
pub struct ReadOk {
    /// The `msg_id` of the request.
    pub in_reply_to: u64,
    /// The value.
    pub value: Value,
    /// The stamp of the write that set the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamp: Option<Stamp>,
}

/// The answer `write_ok`: the server has accepted the write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "write_ok")]
pub struct WriteOk {
    /// The `msg_id` of the request.
    pub in_reply_to: u64,
    /// The stamp that the server gave the write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamp: Option<Stamp>,
}

/// The answer `cas_ok`: the key had the expected value, and has the new one now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "cas_ok")]
pub struct CompareAndSetOk {
    /// The `msg_id` of the request.
    pub in_reply_to: u64,
}

typed_bodies! {
    /// A server's answer.
    #[derive(Clone, Debug, PartialEq, Eq, Serialize)]
    #[serde(untagged)]
    pub enum Response {
        /// See [`ReadOk`].
        Read(ReadOk) = "read_ok",
        /// See [`WriteOk`].
        Write(WriteOk) = "write_ok",
        /// See [`CompareAndSetOk`].
        CompareAndSet(CompareAndSetOk) = "cas_ok",
        /// See [`ErrorBody`].
        Error(ErrorBody) = "error",
    }
}

impl Response {
    /// Returns the completion of the operation that `invoke` ordered with the `msg_id` `in_reply_to`. Returns `None` if
    /// this answer belongs to another kind of operation.
    pub fn completion(&self, operation: &Operation, in_reply_to: u64) -> Option<Completion> {
        let (value, stamp) = match (operation, self) {
            (Operation::Get { .. }, Self::Read(ReadOk { value, stamp, .. })) => (Some(value.clone()), *stamp),
            (Operation::Put { .. }, Self::Write(WriteOk { stamp, .. })) => (None, *stamp),
            (Operation::Cas { .. }, Self::CompareAndSet(_)) => (None, None),
            // The error answers the client's request, and the completion answers the master's `invoke`.
            (_, Self::Error(error)) => return Some(Completion::Error(ErrorBody { in_reply_to, ..error.clone() })),
            (_, Self::Read(_) | Self::Write(_) | Self::CompareAndSet(_)) => return None,
        };
        Some(Completion::Ok(InvokeOk { in_reply_to, value, stamp }))
    }

    /// Returns the `msg_id` of the request that this answers.
    pub fn in_reply_to(&self) -> u64 {
        match self {
            Self::Read(ReadOk { in_reply_to, .. })
            | Self::Write(WriteOk { in_reply_to, .. })
            | Self::CompareAndSet(CompareAndSetOk { in_reply_to })
            | Self::Error(ErrorBody { in_reply_to, .. }) => *in_reply_to,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_adds_session_and_clock_to_the_maelstrom_format() {
        let write = Write { msg_id: 3, session: 1, key: Value::text("a"), value: Value::text("1"), clock: 5 };
        let json = serde_json::to_string(&Request::Write(write.clone())).unwrap();
        assert_eq!(json, r#"{"type":"write","msg_id":3,"session":1,"key":"a","value":"1","clock":5}"#);
        assert_eq!(Request::decode("write", &json).unwrap().unwrap(), Request::Write(write));
    }

    #[test]
    fn plain_maelstrom_request_is_accepted() {
        let body = r#"{"type":"write","key":7,"value":3,"msg_id":1}"#;
        let Request::Write(write) = Request::decode("write", body).unwrap().unwrap() else { panic!("a write") };
        assert_eq!((write.key, write.value, write.session), (Value::Integer(7), Value::Integer(3), 0));
    }

    #[test]
    fn an_unknown_type_is_no_request_and_a_bad_shape_is_an_error() {
        assert!(Request::decode("txn", "{}").is_none());
        assert!(Request::decode("read", r#"{"type":"read"}"#).unwrap().is_err());
        assert!(Response::decode("error", r#"{"in_reply_to":1,"code":-1}"#).unwrap().is_err());
    }
}
