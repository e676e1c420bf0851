//! Translates operations and questions about state for servers that have their own protocol, and translates the
//! responses back.
//!
//! Deliberately missing: connections and processes, which `requests.rs` manages.

mod client_commands;
mod conversation;
mod etcd;
mod http;
mod redis;
mod redis_dump;
mod resp;

use serde_json::json;
use splitbrain_core::gateway::Gateway;
use splitbrain_core::http_request::HttpRequest;
use splitbrain_core::store::Operation;
use splitbrain_core::wire::request::{CompareAndSetOk, ReadOk, WriteOk};
use splitbrain_core::wire::supervisor::StatePart;
use splitbrain_core::wire::{ErrorBody, ErrorCode, Response};

pub use client_commands::ResultPatterns;
pub use conversation::{Conversation, Encoding, Failure, GatewayAnswer, Turn};
use etcd::{EtcdCall, EtcdQuery};
use http::{HttpCall, Purpose};
use redis::{RedisOperation, RedisRole};
use redis_dump::RedisDump;

/// Returns the conversation for an operation. With `is_local`, a read takes the server's own value, which may be old.
pub fn for_operation(
    gateway: Gateway,
    operation: Operation,
    encoding: Encoding,
    is_local: bool,
) -> Box<dyn Conversation> {
    match gateway {
        Gateway::Etcd => Box::new(EtcdCall::new(EtcdQuery::Operation { operation, encoding, is_local })),
        Gateway::Redis => Box::new(RedisOperation::new(operation, encoding, is_local)),
    }
}

/// Returns the conversation that asks a server for its role, or else for its own store.
pub fn for_state(gateway: Gateway, part: StatePart) -> Box<dyn Conversation> {
    match (gateway, part == StatePart::Role) {
        (Gateway::Etcd, true) => Box::new(EtcdCall::new(EtcdQuery::Role)),
        (Gateway::Etcd, false) => Box::new(EtcdCall::new(EtcdQuery::Store)),
        (Gateway::Redis, true) => Box::new(RedisRole),
        (Gateway::Redis, false) => Box::<RedisDump>::default(),
    }
}

/// Returns the conversation that performs an operation with a user's request.
pub fn for_http_operation(
    request: HttpRequest,
    operation: Operation,
    encoding: Encoding,
    patterns: ResultPatterns,
) -> Box<dyn Conversation> {
    Box::new(HttpCall::new(request, Purpose::Operation(operation, encoding, patterns)))
}

/// Returns the conversation for a user's request that stands for a command.
pub fn for_http_output(request: HttpRequest) -> Box<dyn Conversation> {
    Box::new(HttpCall::new(request, Purpose::Output))
}

/// Returns the body that answers the question `in_reply_to`.
pub fn state_response(answer: Result<GatewayAnswer, Failure>, in_reply_to: u64) -> String {
    let mut body = match answer {
        Ok(GatewayAnswer::State(mut fields)) => {
            fields["type"] = "inspect_ok".into();
            fields
        }
        Ok(GatewayAnswer::Value(_) | GatewayAnswer::Output(_)) => unreachable!("the question was about state"),
        Err(Failure { code, text }) => json!({"type": "error", "code": code, "text": text}),
    };
    body["in_reply_to"] = in_reply_to.into();
    body.to_string()
}

/// Returns the message that answers the request `in_reply_to`.
#[must_use]
pub fn response(operation: &Operation, answer: Result<GatewayAnswer, Failure>, in_reply_to: u64) -> Response {
    match (operation, answer) {
        (Operation::Get { .. }, Ok(GatewayAnswer::Value(Some(value)))) => {
            Response::Read(ReadOk { in_reply_to, value, stamp: None })
        }
        (Operation::Get { .. }, Ok(_)) => {
            Response::Error(ErrorBody::new(in_reply_to, ErrorCode::KEY_DOES_NOT_EXIST, "the key has no value"))
        }
        (Operation::Put { .. }, Ok(_)) => Response::Write(WriteOk { in_reply_to, stamp: None }),
        (Operation::Cas { .. }, Ok(_)) => Response::CompareAndSet(CompareAndSetOk { in_reply_to }),
        (_, Err(Failure { code, text })) => Response::Error(ErrorBody::new(in_reply_to, code, text)),
    }
}
