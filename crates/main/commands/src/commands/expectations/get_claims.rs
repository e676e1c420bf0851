//! `expect get`: reads a key through a client, and retries until it has the wanted value.

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_script::{TextCondition, without_punctuation};

use crate::claims::{CheckResult, has_written};
use crate::commands::operations::{misquoted_word, printed_value, submit};
use crate::execution::{settle, wait};
use crate::explanation::FailureSubject;
use crate::state::Experiment;
use splitbrain_orchestrator::{Quoted, RunError};

/// Lets a client ask for a key, and ask again after a wrong answer. The last attempt starts so late that its answer
/// arrives at the deadline if it takes as long as the one before.
pub(super) fn await_value(
    experiment: &mut Experiment,
    client: NodeName,
    key: &str,
    condition: &TextCondition,
    wanted: bool,
    deadline: Option<Time>,
    interval: Span,
) -> Result<CheckResult, RunError> {
    let mut wrong = None;
    loop {
        let asked = experiment.cluster().now();
        let purpose = if wrong.is_some() { Purpose::Retry } else { Purpose::Script };
        let ticket = submit(experiment, client, Operation::Get { key: Value::text(key) }, purpose)?;
        let completion = match deadline {
            None => Some(experiment.client().await_answer(ticket)?),
            Some(deadline) => experiment.client().await_answer_until(ticket, deadline)?,
        };
        let subject = Some(FailureSubject::Operation(ticket.index()));
        let Some(completion) = completion else {
            let silence = CheckResult::unknown("that no server responded within the time limit");
            return Ok(wrong.unwrap_or(CheckResult { subject, ..silence }));
        };
        let result = CheckResult { subject, ..check_response(experiment, &completion, key, condition, wanted) };
        if result.holds == Some(wanted) && !is_stale(experiment, key, &completion) {
            return Ok(result);
        }
        let Some(deadline) = deadline else { return Ok(result) };
        let now = experiment.cluster().now();
        // The next attempt may take as long as this one, so it must begin that much before `deadline`.
        let latest = asked + (deadline - now);
        let again = latest.min(now + interval);
        if again <= now {
            return Ok(result);
        }
        wrong = Some(result);
        wait(experiment, again - now)?;
        settle(experiment)?;
    }
}

/// Returns whether servers that may serve stale reads have certainly done so. Such a response proves nothing yet.
fn is_stale(experiment: &Experiment, key: &str, completion: &Completion) -> bool {
    let found = match completion {
        Completion::Ok(ok) => ok.value.as_ref(),
        Completion::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => None,
        Completion::Error(_) => return false,
    };
    experiment.settings().server_program.has_stale_reads()
        && experiment.system().evidence().is_some_and(|evidence| !evidence.may_be_current(&Value::text(key), found))
}

/// Checks the response to a get of `key`.
fn check_response(
    experiment: &Experiment,
    completion: &Completion,
    key: &str,
    condition: &TextCondition,
    wanted: bool,
) -> CheckResult {
    let found = printed_value(completion);
    let shown = match completion {
        Completion::Ok(ok) if ok.value.is_some() => format!("the value `{}`", Quoted::value(&found)),
        Completion::Ok(_) | Completion::Error(_) => format!("the error {found}"),
    };
    let TextCondition::Equal(value) = condition else {
        // Otherwise `matches .` would pass on a timeout.
        let has_value = matches!(completion, Completion::Ok(ok) if ok.value.is_some());
        return if has_value { CheckResult::of_text(condition, &found, shown) } else { CheckResult::unknown(shown) };
    };
    let is_equal = found == *value;
    if !is_equal && !rules_out(completion, value) {
        return CheckResult::unknown(shown);
    }
    // The check must not pass only because the script has quotes that are not part of the key or the value.
    if is_equal == wanted {
        if misquoted_word(experiment, &Operation::Get { key: Value::text(key) }).is_some() {
            return CheckResult::depending_on_quotes(key);
        }
        if wanted && matches!(completion, Completion::Error(_)) && has_written(experiment, key, value) {
            return CheckResult::depending_on_error_name(value);
        }
        if !wanted && found == without_punctuation(value) {
            return CheckResult::depending_on_quotes(value);
        }
    }
    CheckResult::new(is_equal, shown)
}

/// Returns whether a response other than `value` proves that a get does not return `value`. A timeout or an error
/// such as "temporarily unavailable" says nothing about the key, so it must not satisfy `expect not`.
fn rules_out(completion: &Completion, value: &str) -> bool {
    let Completion::Error(error) = completion else { return true };
    // With `ERR_DEP` a server rightly withholds a stale value.
    let is_about_key = [ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode::DEPENDENCIES_NOT_SATISFIED].contains(&error.code);
    let claims_silence = [ErrorCode::TIMEOUT, ErrorCode::NO_SERVER].iter().any(|code| code.err_name() == value);
    is_about_key || claims_silence && completion.is_answered()
}
