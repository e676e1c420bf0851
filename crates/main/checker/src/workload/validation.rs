//! Checks that a response has the form that Maelstrom requires. Its workload decides whether the result is correct.

use serde_json::Value as Json;
use splitbrain_core::base::text::is_digits;
use splitbrain_core::base::user_json::literal_of;

use crate::history::{CallOutcome, error_code, kind_of_body};
use crate::workload::Workload;

/// Why a message is not a valid response to its request.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidResponse(String);

/// Returns what the end of a request proves. `None` means that no response came in time.
///
/// # Errors
/// The body is not a valid response to the request. The outcome is then unknown.
pub fn outcome_of(
    workload: &dyn Workload,
    request: &Json,
    answer: Option<Json>,
) -> Result<CallOutcome, InvalidResponse> {
    if let Some(answer) = &answer {
        check_validity(workload, request, answer)?;
    }
    Ok(CallOutcome::of_message(answer))
}

/// Returns whether a value is an integer of any size.
pub(super) fn is_integer(value: &Json) -> bool {
    let is_large = |text: &str| is_digits(text.trim_start_matches('-'));
    value.is_i64() || value.is_u64() || literal_of(value).is_some_and(is_large)
}

/// Checks that a body is a valid response to a request, or a valid error.
pub(super) fn check_validity(workload: &dyn Workload, request: &Json, answer: &Json) -> Result<(), InvalidResponse> {
    if answer["type"] == "error" {
        return match error_code(answer) {
            Some(_) => Ok(()),
            None => Err(InvalidResponse(format!("an error must have an integer `code`, but got {answer}"))),
        };
    }
    let kind = kind_of_body(request);
    if kind_of_body(answer).strip_suffix("_ok") != Some(kind) {
        return Err(InvalidResponse(format!("expected a response of type `{kind}_ok`, but got {answer}")));
    }
    let invalid = |reason: String| InvalidResponse(format!("{reason}; the response was {answer}"));
    if answer.get("msg_id").is_some_and(|id| !is_integer(id)) {
        return Err(invalid("the field `msg_id` must be an integer, or absent".to_owned()));
    }
    let field = workload.result_field(request);
    // Our node protocol lets a server add the stamp of a write to these two responses.
    let is_stamp = |name: &str| name == "stamp" && ["read", "write"].contains(&kind);
    let is_allowed =
        |name: &str| ["type", "msg_id", "in_reply_to"].contains(&name) || field == Some(name) || is_stamp(name);
    if let Some(fields) = answer.as_object()
        && let Some(other) = fields.keys().find(|name| !is_allowed(name))
    {
        return Err(invalid(format!("Maelstrom does not allow the field `{other}`")));
    }
    let Some(field) = field else { return Ok(()) };
    let result = answer.get(field).ok_or_else(|| invalid(format!("the field `{field}` is missing")))?;
    let wrong_form = |form| invalid(format!("the field `{field}` must be {form}, but is {result}"));
    workload.check_form(request, result).map_err(wrong_form)
}
