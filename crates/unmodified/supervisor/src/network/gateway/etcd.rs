//! etcd, by the JSON that its members speak over HTTP.
//!
//! Source: the documentation of etcd, "gRPC gateway".

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use httparse::{EMPTY_HEADER, Response, Status};
use serde_json::{Value as Json, json};
use splitbrain_core::http::BodyReader;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::ErrorCode;
use splitbrain_core::wire::supervisor::StatePart;

use super::{Encoding, Failure, GatewayAnswer, Received, role_name};

const MAX_HEADERS: usize = 100;

pub(super) fn request(operation: &Operation, encoding: Encoding) -> Vec<u8> {
    let encoded = |value: &Value| STANDARD.encode(encoding.text_of(value));
    let key = encoded(operation.key());
    let (path, body) = match operation {
        Operation::Get { .. } => ("range", json!({"key": key})),
        Operation::Put { value, .. } => ("put", json!({"key": key, "value": encoded(value)})),
        Operation::Cas { from, to, .. } => {
            let compare = json!([{"key": key, "target": "VALUE", "result": "EQUAL", "value": encoded(from)}]);
            let (success, failure) =
                (json!([{"requestPut": {"key": key, "value": encoded(to)}}]), json!([{"requestRange": {"key": key}}]));
            ("txn", json!({"compare": compare, "success": success, "failure": failure}))
        }
    };
    post(&format!("kv/{path}"), &body)
}

pub(super) fn local_read(key: &str) -> Vec<u8> {
    post("kv/range", &json!({"key": STANDARD.encode(key), "serializable": true}))
}

pub(super) fn state_request(part: StatePart) -> Vec<u8> {
    if part == StatePart::Role {
        return post("maintenance/status", &json!({}));
    }
    // This range has all keys. A serializable read asks no other member, so it also works in a minority.
    let zero = STANDARD.encode([0]);
    post("kv/range", &json!({"key": zero, "range_end": zero, "serializable": true}))
}

fn post(path: &str, body: &Json) -> Vec<u8> {
    let body = body.to_string();
    // This version of HTTP has no chunks: an answer has a length, or ends with the connection.
    let headers = format!("Connection: keep-alive\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    format!("POST /v3/{path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").into_bytes()
}

/// Returns the body of a successful response, or `None` if the response is incomplete.
fn body_of(received: Received<'_>) -> Option<Result<Json, Failure>> {
    let unknown = |what| Some(Err(Failure::unknown(format!("{what}: {}", String::from_utf8_lossy(received.bytes)))));
    let Some((status, body)) = parse_response(received) else {
        // While the connection is open, the next request would get the rest of this response.
        let has_failed = received.is_all && !received.bytes.is_empty();
        return if has_failed { unknown("an incomplete or invalid HTTP response") } else { None };
    };
    let Ok(body) = serde_json::from_slice::<Json>(&body) else { return unknown("an answer that is no JSON") };
    if status != 200 || !body.is_object() || body.get("error").is_some() {
        return Some(Err(failure(&body)));
    }
    Some(Ok(body))
}

/// Returns the status and the body of a response, if it is complete and valid.
fn parse_response(received: Received<'_>) -> Option<(u16, Vec<u8>)> {
    let mut headers = [EMPTY_HEADER; MAX_HEADERS];
    let mut response = Response::new(&mut headers);
    let Ok(Status::Complete(head_length)) = response.parse(received.bytes) else { return None };
    let mut reader = BodyReader::until_close();
    response.headers.iter().try_for_each(|header| reader.note_header(header)).ok()?;
    if reader.lasts_until_close() && !received.is_all {
        return None;
    }
    let mut body = Vec::new();
    reader.read(&mut &received.bytes[head_length..], |content| body.extend_from_slice(content)).ok()?;
    (reader.is_complete() || reader.lasts_until_close()).then_some((response.code?, body))
}

/// Decodes a field of bytes. etcd omits one that is empty.
fn bytes_of(field: &Json) -> Vec<u8> {
    STANDARD.decode(field.as_str().unwrap_or_default()).unwrap_or_default()
}

pub(super) fn state_answer(part: StatePart, received: Received<'_>) -> Option<Result<Json, Failure>> {
    Some(body_of(received)?.and_then(|body| state_in(&body, part)))
}

fn state_in(body: &Json, part: StatePart) -> Result<Json, Failure> {
    let member = &body["header"]["member_id"];
    if member.is_null() {
        return Err(Failure::unknown(format!("a response without a header: {body}")));
    }
    if part == StatePart::Role {
        let term = body["raftTerm"].as_str().and_then(|term| term.parse::<u64>().ok());
        return Ok(json!({"role": role_name(body["leader"] == *member), "term": term}));
    }
    let text = |field: &Json| Encoding::Text.value_of(&bytes_of(field));
    let entries = body["kvs"].as_array().into_iter().flatten();
    Ok(json!({"store": Vec::from_iter(entries.map(|entry| [text(&entry["key"]), text(&entry["value"])]))}))
}

pub(super) fn answer(operation: &Operation, encoding: Encoding, received: Received<'_>) -> Option<GatewayAnswer> {
    let body = match body_of(received)? {
        Ok(body) => body,
        Err(failure) => return Some(Err(failure)),
    };
    let found = |range: &Json| Some(encoding.value_of(&bytes_of(&range["kvs"].get(0)?["value"])));
    Some(match operation {
        Operation::Get { .. } => Ok(found(&body)),
        Operation::Cas { .. } if body["succeeded"] != true => {
            // etcd omits `succeeded` if it is false, so only the result of the other branch proves a mismatch.
            let range = &body["responses"][0]["response_range"];
            if !range.is_object() {
                return Some(Err(Failure::unknown(format!("a response without the result of a transaction: {body}"))));
            }
            let code = match found(range) {
                Some(_) => ErrorCode::PRECONDITION_FAILED,
                None => ErrorCode::KEY_DOES_NOT_EXIST,
            };
            Err(Failure { code, text: "the transaction has not succeeded".to_owned() })
        }
        Operation::Put { .. } | Operation::Cas { .. } => Ok(None),
    })
}

/// Returns why a member has not answered. After a time-out a write may still happen.
fn failure(body: &Json) -> Failure {
    /// What a member says before it has proposed anything.
    const REFUSALS: [&str; 3] = ["etcdserver: no leader", "etcdserver: too many requests", "etcdserver: not capable"];
    let text = body["error"].as_str().or_else(|| body["message"].as_str()).unwrap_or_default();
    if REFUSALS.contains(&text) { Failure::refused(text) } else { Failure::unknown(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_body_of_an_answer_counts_when_the_connection_has_ended() {
        let get = Operation::Get { key: Value::Integer(1) };
        let bytes = b"HTTP/1.0 200 OK\r\nA: b\r\n\r\n{\"kvs\":[{\"value\":\"MTc=\"}]}";
        assert_eq!(answer(&get, Encoding::Json, Received { bytes, is_all: false }), None);
        assert_eq!(answer(&get, Encoding::Json, Received { bytes, is_all: true }), Some(Ok(Some(Value::Integer(17)))));
        let bytes = b"HTTP/1.0 503 Unavailable\r\n\r\n{\"error\":\"etcdserver: request timed out\"}";
        let timeout = Failure::unknown("etcdserver: request timed out");
        assert_eq!(answer(&get, Encoding::Json, Received { bytes, is_all: true }), Some(Err(timeout)));
    }

    #[test]
    fn an_answer_with_a_length_is_complete_without_the_end_of_the_connection() {
        let get = Operation::Get { key: Value::Integer(1) };
        let bytes = b"HTTP/1.0 200 OK\r\ncontent-length: 26\r\n\r\n{\"kvs\":[{\"value\":\"MTc=\"}]}";
        assert!(
            (0..bytes.len())
                .all(|end| answer(&get, Encoding::Json, Received { bytes: &bytes[..end], is_all: false }).is_none())
        );
        assert_eq!(answer(&get, Encoding::Json, Received { bytes, is_all: false }), Some(Ok(Some(Value::Integer(17)))));
    }

    #[test]
    fn a_truncated_or_invalid_response_fails_when_the_connection_has_ended() {
        let get = Operation::Get { key: Value::Integer(1) };
        for bytes in [&b"HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\n{}"[..], b"HTTP/1.0 200 OK\r\n", b"-ERR\r\n"] {
            assert_eq!(answer(&get, Encoding::Json, Received { bytes, is_all: false }), None);
            let failure = answer(&get, Encoding::Json, Received { bytes, is_all: true }).unwrap().unwrap_err();
            assert_eq!(failure.code, ErrorCode::CRASH, "{}", bytes.escape_ascii());
        }
    }

    #[test]
    fn only_a_rejection_or_a_mismatch_proves_that_a_transaction_had_no_effect() {
        let cas = Operation::Cas { key: Value::Integer(1), from: Value::Integer(1), to: Value::Integer(2) };
        for (status, body, code) in [
            (200, r#"{"responses":[{"response_range":{}}]}"#, ErrorCode::KEY_DOES_NOT_EXIST),
            (200, r#"{"responses":[{"response_range":{"kvs":[{"value":"Mw=="}]}}]}"#, ErrorCode::PRECONDITION_FAILED),
            (429, r#"{"message":"etcdserver: too many requests"}"#, ErrorCode::TEMPORARILY_UNAVAILABLE),
            (503, r#"{"error":"etcdserver: leader changed"}"#, ErrorCode::CRASH),
            (200, r#"{"error":"stream closed"}"#, ErrorCode::CRASH),
            (200, "{}", ErrorCode::CRASH),
        ] {
            let bytes = format!("HTTP/1.0 {status} X\r\n\r\n{body}").into_bytes();
            let failure = answer(&cas, Encoding::Json, Received { bytes: &bytes, is_all: true }).unwrap().unwrap_err();
            assert_eq!(failure.code, code, "{body}");
        }
    }
}
