//! etcd, by the JSON that its members speak over HTTP.
//!
//! Source: the documentation of etcd, "gRPC gateway".

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};
use splitbrain_core::base::byte_text::text_of_bytes;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::ErrorCode;

use super::conversation::{Conversation, Encoding, Failure, GatewayAnswer, Turn, role_name};
use super::http::{HttpResponse, ResponseReader};

/// What a member is asked.
pub(super) enum EtcdQuery {
    Operation { operation: Operation, encoding: Encoding, is_local: bool },
    Role,
    Store,
}

/// A request to a member.
pub(super) struct EtcdCall {
    query: EtcdQuery,
    reader: ResponseReader,
}

impl EtcdCall {
    pub fn new(query: EtcdQuery) -> Self {
        Self { query, reader: ResponseReader::default() }
    }
}

impl Conversation for EtcdCall {
    fn request(&self) -> Vec<u8> {
        match &self.query {
            EtcdQuery::Operation { operation, encoding, is_local } => request(operation, *encoding, *is_local),
            EtcdQuery::Role => post("maintenance/status", &json!({})),
            EtcdQuery::Store => {
                // This range has all keys. A serializable read asks no other member, so it also works in a minority.
                let zero = STANDARD.encode([0]);
                post("kv/range", &json!({"key": zero, "range_end": zero, "serializable": true}))
            }
        }
    }

    fn read(&mut self, received: &mut Vec<u8>, is_all: bool) -> Result<Turn, Failure> {
        let Some(response) = self.reader.read(received, is_all)? else { return Ok(Turn::Wait) };
        let body = body_of(&response)?;
        Ok(Turn::Done(match &self.query {
            EtcdQuery::Operation { operation, encoding, .. } => {
                GatewayAnswer::Value(answer(operation, *encoding, &body)?)
            }
            EtcdQuery::Role => {
                let term = body["raftTerm"].as_str().and_then(|term| term.parse::<u64>().ok());
                GatewayAnswer::State(json!({"role": role_name(body["leader"] == *member_in(&body)?), "term": term}))
            }
            EtcdQuery::Store => {
                member_in(&body)?;
                let text = |field: &Json| text_of_bytes(&bytes_of(field));
                let entries = body["kvs"].as_array().into_iter().flatten();
                let store: Vec<_> = entries.map(|entry| [text(&entry["key"]), text(&entry["value"])]).collect();
                GatewayAnswer::State(json!({"store": store}))
            }
        }))
    }
}

fn request(operation: &Operation, encoding: Encoding, is_local: bool) -> Vec<u8> {
    let encoded = |value: &Value| STANDARD.encode(encoding.text_of(value));
    let key = encoded(operation.key());
    let (path, body) = match operation {
        Operation::Get { .. } if is_local => ("range", json!({"key": key, "serializable": true})),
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

fn post(path: &str, body: &Json) -> Vec<u8> {
    let body = body.to_string();
    // This version of HTTP has no chunks: an answer has a length, or ends with the connection.
    let headers = format!("Connection: keep-alive\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    format!("POST /v3/{path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").into_bytes()
}

/// Returns the body of a successful response.
fn body_of(response: &HttpResponse) -> Result<Json, Failure> {
    let Ok(body) = serde_json::from_slice::<Json>(&response.body) else {
        if response.status == 404 {
            let text = "it has no JSON interface; enable that with `--enable-grpc-gateway`, or with \
                        `enable-grpc-gateway: true` in its configuration file";
            return Err(Failure::refused(text));
        }
        return Err(Failure::not_understood("is not JSON", &response.body));
    };
    if response.status != 200 || !body.is_object() || body.get("error").is_some() {
        return Err(failure(&body));
    }
    Ok(body)
}

/// Decodes a field of bytes. etcd omits one that is empty.
fn bytes_of(field: &Json) -> Vec<u8> {
    STANDARD.decode(field.as_str().unwrap_or_default()).unwrap_or_default()
}

/// Returns the ID of the member that has responded.
fn member_in(body: &Json) -> Result<&Json, Failure> {
    let member = body.pointer("/header/member_id");
    member.ok_or_else(|| Failure::not_understood("has no header", body.to_string().as_bytes()))
}

fn answer(operation: &Operation, encoding: Encoding, body: &Json) -> Result<Option<Value>, Failure> {
    let found = |range: &Json| Some(encoding.value_of(&bytes_of(&range["kvs"].get(0)?["value"])));
    match operation {
        Operation::Get { .. } => Ok(found(body)),
        Operation::Cas { .. } if body["succeeded"] != true => {
            // etcd omits `succeeded` if it is false, so only the result of the other branch proves a mismatch.
            let range = &body["responses"][0]["response_range"];
            if !range.is_object() {
                return Err(Failure::not_understood(
                    "lacks the result of the transaction",
                    body.to_string().as_bytes(),
                ));
            }
            let code = match found(range) {
                Some(_) => ErrorCode::PRECONDITION_FAILED,
                None => ErrorCode::KEY_DOES_NOT_EXIST,
            };
            Err(Failure { code, text: "the transaction has not succeeded".to_owned() })
        }
        Operation::Put { .. } | Operation::Cas { .. } => Ok(None),
    }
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

    fn read(operation: Operation, status: u16, body: &str) -> Result<Turn, Failure> {
        let mut call = EtcdCall::new(EtcdQuery::Operation { operation, encoding: Encoding::Json, is_local: false });
        call.read(&mut format!("HTTP/1.0 {status} X\r\n\r\n{body}").into(), true)
    }

    #[test]
    fn a_read_has_a_value_or_the_error_of_the_member() {
        let get = || Operation::Get { key: Value::Integer(1) };
        let value = GatewayAnswer::Value(Some(Value::Integer(17)));
        assert_eq!(read(get(), 200, r#"{"kvs":[{"value":"MTc="}]}"#), Ok(Turn::Done(value)));
        let timeout = Failure::unknown("etcdserver: request timed out");
        assert_eq!(read(get(), 503, r#"{"error":"etcdserver: request timed out"}"#), Err(timeout));
        assert!(read(get(), 404, "404 page not found").unwrap_err().text.contains("--enable-grpc-gateway"));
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
            (200, "{}", ErrorCode::NOT_UNDERSTOOD),
        ] {
            assert_eq!(read(cas.clone(), status, body).unwrap_err().code, code, "{body}");
        }
    }
}
