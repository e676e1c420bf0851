//! Checks whether the answers that clients got are possible.

use std::collections::BTreeSet;

use splitbrain_checker::consistency::{
    Budget, HistoryVerdict, Question, SHOW_ANY_SCRIPT, WHY_LABEL, has_only_justified_refusals, judge, judge_sessions,
};
use splitbrain_checker::history::{Call, CallOutcome};
use splitbrain_checker::workload::{NO_SUCCESSFUL_READ, has_only_failed_reads};
use splitbrain_core::base::Verdict;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_system::Evidence;

use crate::commands::verification::{PropertyOutcome, PropertyViolation, RunCheck};
use crate::judge::ResponseCheck;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// Checks whether the answers of clients have an order with this property.
pub(super) fn check_history(experiment: &Experiment, evidence: &Evidence, property: ResponseCheck) -> PropertyOutcome {
    check_calls(experiment, &evidence.operations(), property)
}

/// Judges a history again that `check` has seen up to `position`, with the reads of `verify all`.
pub(super) fn judge_later_responses(
    experiment: &mut Experiment,
    evidence: &Evidence,
    check: &RunCheck,
    position: u64,
) -> PropertyOutcome {
    let is_later = |call: &&Call| call.ended.is_some_and(|ended| ended.number > position);
    let property = ResponseCheck::named(check.name).expect("the check is about responses");
    let outcome = if property != ResponseCheck::Sessions {
        // A history is linearizable if that of each key is (Herlihy and Wing, 1990, section 3.1).
        let all = evidence.operations_with_read_back();
        let keys: BTreeSet<_> = all.iter().filter(is_later).map(|call| call.operation().key()).collect();
        let calls: Vec<_> = all.iter().filter(|call| keys.contains(call.operation().key())).cloned().collect();
        check_calls(experiment, &calls, property)
    } else if evidence.operations().iter().any(|call| is_later(&call)) {
        // Reading back goes from server to server outside of any session.
        check_sessions(experiment, evidence)
    } else {
        PropertyOutcome::no_evidence("there is no later response")
    };
    check.weigh(experiment, evidence, outcome)
}

fn check_calls(experiment: &Experiment, operations: &[Call], property: ResponseCheck) -> PropertyOutcome {
    if operations.is_empty() {
        return PropertyOutcome::no_evidence("no client has invoked an operation");
    }
    // A refused compare-and-set shows that the key held another value.
    let results = operations.iter().filter(|call| call.succeeded().is_some() || call.is_mismatch()).count();
    if results == 0 {
        return PropertyOutcome::no_evidence("no operation succeeded");
    }
    // The search for a possible order may take very long. It stops when the run is interrupted or reaches its time
    // limit.
    let must_end = || experiment.cluster().must_end();
    let question = Question { guarantee: property.guarantee(), ..Question::default() };
    let check = |calls: &[Call]| {
        judge(calls, &question, &Budget::until(&must_end)).expect("all of these are operations on keys")
    };
    let HistoryVerdict { verdict, mut text, mut problems } = check(operations);
    if experiment.settings().has_own_machine() {
        for problem in &mut problems {
            offer_drawing(&mut problem.text);
        }
        offer_drawing(&mut text);
    }
    match verdict {
        Verdict::Passed => PropertyOutcome::held_for(results, "response").described_as(text),
        Verdict::Failed => {
            let precedes_damage = fails_before_damage(experiment, operations, check);
            PropertyViolation { text, problems, kind: None, precedes_damage }.into()
        }
        _ => PropertyOutcome::inconclusive(text),
    }
}

/// Notes which responses need no further check, after the check `name`. A weaker or a stronger check than the promised
/// one says nothing about the promise.
pub(super) fn note_coverage(experiment: &mut Experiment, evidence: &Evidence, name: &str, outcome: &PropertyOutcome) {
    let promised = ResponseCheck::promised_by(&experiment.settings().server_program);
    let implies_promise_is_broken = name == promised.name() || promised == ResponseCheck::Linearizable;
    match outcome {
        PropertyOutcome::Violated(_) if ResponseCheck::named(name).is_some() && implies_promise_is_broken => {
            experiment.judge_mut().note_wrong_response(evidence.position());
        }
        _ if name == promised.name() => experiment.judge_mut().note_checked_responses(evidence.position()),
        _ => {}
    }
}

/// Returns whether the script has damaged disks, and the history had already failed `check` before that.
fn fails_before_damage(experiment: &Experiment, calls: &[Call], check: impl Fn(&[Call]) -> HistoryVerdict) -> bool {
    experiment.has_lost_disks()
        && check(&history_until(calls, experiment.judge().disks_intact_at().number)).verdict == Verdict::Failed
}

/// Returns the history as it was at the position `end`.
pub(super) fn history_until(calls: &[Call], end: u64) -> Vec<Call> {
    let mut earlier: Vec<_> = calls.iter().filter(|call| call.begun.number <= end).cloned().collect();
    for call in &mut earlier {
        if call.ended.is_some_and(|ended| ended.number > end) {
            call.ended = None;
            call.outcome = CallOutcome::Unknown;
        }
    }
    earlier
}

/// Replaces the offer of `master show`, which would run the script on other servers.
fn offer_drawing(text: &mut String) {
    let replaced = |line: &str| match line.split_once(&format!("{WHY_LABEL}: {SHOW_ANY_SCRIPT}")) {
        Some((margin, _)) if margin.trim().is_empty() => format!("{margin}{WHY_LABEL}: `.drawing().why()`"),
        Some(_) | None => line.to_owned(),
    };
    *text = text.lines().map(replaced).collect::<Vec<_>>().join("\n");
}

/// Returns whether the script has reads, and none has shown that the servers respond to one.
pub(super) fn lacks_successful_read(operations: &[Call]) -> bool {
    has_only_failed_reads(operations) && !has_only_justified_refusals(operations)
}

/// Reports a gap if `sessions` has held without a read. Returns whether it has.
pub(super) fn warn_of_failed_reads(experiment: &mut Experiment, evidence: &Evidence) -> Result<bool, RunError> {
    let lacks_read = lacks_successful_read(&evidence.operations());
    if lacks_read {
        experiment.report(failed_reads_gap())?;
    }
    Ok(lacks_read)
}

pub(super) fn failed_reads_gap() -> Finding {
    let message = format!("{NO_SUCCESSFUL_READ}; add a `get` that a correct server must answer");
    Finding::new(Code::NoSuccessfulRead, message)
}

pub(super) fn check_sessions(experiment: &Experiment, evidence: &Evidence) -> PropertyOutcome {
    let operations = evidence.operations();
    let HistoryVerdict { verdict, text, problems } = judge_sessions(&operations);
    match verdict {
        Verdict::Passed => {
            let responses = operations.iter().filter(|call| call.succeeded().is_some()).count();
            PropertyOutcome::held_for(responses, "response").described_as(text)
        }
        Verdict::Failed => {
            let kind = problems.first().and_then(|problem| problem.kind.clone());
            let precedes_damage = fails_before_damage(experiment, &operations, judge_sessions);
            PropertyViolation { text, problems, kind, precedes_damage }.into()
        }
        // This check has no limit, so it is undecided only if no response could be checked.
        _ => PropertyOutcome::no_evidence(text),
    }
}
