//! Decides what the response of a gateway, an adapter or a command says about its operation.

use serde_json::Value as Json;
use splitbrain_core::base::user_json;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::{Completion, ErrorBody, ErrorCode, Response};
use splitbrain_script::OutputPattern;

/// Maelstrom's code for a request that no server could understand.
const MALFORMED_REQUEST: ErrorCode = ErrorCode(12);
/// The errors that another attempt at a read would get too.
const FINAL_FOR_READS: [ErrorCode; 4] =
    [ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode::NOT_SUPPORTED, MALFORMED_REQUEST, ErrorCode::DEPENDENCIES_NOT_SATISFIED];

/// How a request to one node has ended.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AttemptEnd {
    /// With the result of the operation, which may be an error.
    Answered(Completion),
    /// It certainly had no effect, for this reason. Another server may take it.
    Refused(String),
    /// It may have had an effect, or may still have one.
    Unknown(String),
}

impl AttemptEnd {
    /// Reads a response. `refusal` is the option `refused` of `run`.
    pub fn of_response(body: &Json, operation: &Operation, refusal: Option<&str>, in_reply_to: u64) -> Self {
        let kind = body["type"].as_str().unwrap_or_default();
        let text = user_json::to_text(body);
        let response = Response::decode(kind, &text).and_then(Result::ok);
        match response.and_then(|response| response.completion(operation, in_reply_to)) {
            Some(Completion::Ok(mut ok)) => {
                // A driver may return the text `1` as a number.
                ok.value = ok.value.map(|value| Value::text(&value.to_string()));
                Self::Answered(Completion::Ok(ok))
            }
            Some(Completion::Error(error)) => Self::of_error(error, operation, refusal),
            None => Self::Unknown(format!("its response does not fit the request: {text}")),
        }
    }

    fn of_error(error: ErrorBody, operation: &Operation, refusal: Option<&str>) -> Self {
        let is_final = match operation {
            Operation::Get { .. } => FINAL_FOR_READS.contains(&error.code),
            Operation::Put { .. } | Operation::Cas { .. } => {
                error.code.is_definite() && error.code != ErrorCode::TEMPORARILY_UNAVAILABLE
            }
        };
        if is_final {
            return Self::Answered(Completion::Error(error));
        }
        let pattern = refusal.map(|text| OutputPattern::new(text).expect("`run` has checked it"));
        let is_refused = error.code.is_definite() || pattern.is_some_and(|pattern| pattern.is_match(&error.text));
        let reason = if error.text.is_empty() { format!("error {}", error.code.0) } else { error.text };
        if is_refused { Self::Refused(reason) } else { Self::Unknown(reason) }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn end_of(operation: &Operation, code: u32, text: &str) -> &'static str {
        let body = json!({"type": "error", "in_reply_to": 1, "code": code, "text": text});
        match AttemptEnd::of_response(&body, operation, Some("not the leader"), 1) {
            AttemptEnd::Answered(_) => "answered",
            AttemptEnd::Refused(_) => "refused",
            AttemptEnd::Unknown(_) => "unknown",
        }
    }

    #[test]
    fn only_a_definite_refusal_lets_a_write_be_repeated() {
        let put = Operation::Put { key: "a".into(), value: "1".into() };
        let get = Operation::Get { key: "a".into() };
        let table = [
            (0, "", "unknown", "unknown"),
            (10, "", "answered", "answered"),
            (11, "", "refused", "refused"),
            (13, "exit code 1: timeout", "unknown", "unknown"),
            (13, "exit code 1: not the leader", "refused", "refused"),
            (14, "", "answered", "refused"),
            (20, "", "answered", "answered"),
            (1234, "", "unknown", "unknown"),
        ];
        for (code, text, of_put, of_get) in table {
            assert_eq!([end_of(&put, code, text), end_of(&get, code, text)], [of_put, of_get], "{code} {text}");
        }
    }

    #[test]
    fn a_response_of_another_kind_is_no_success() {
        let put = Operation::Put { key: "a".into(), value: "1".into() };
        let body = json!({"type": "read_ok", "in_reply_to": 1, "value": 1});
        assert!(matches!(AttemptEnd::of_response(&body, &put, None, 1), AttemptEnd::Unknown(_)));
    }
}
