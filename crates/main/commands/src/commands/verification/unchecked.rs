//! Judges what a run has seen and no command has checked: the responses to clients, and the leaders of terms.
//!
//! Deliberately missing: anything that needs a request or lets time pass. This also runs when a run has stopped early.

use std::collections::BTreeSet;

use splitbrain_checker::consistency::HistoryVerdict;
use splitbrain_checker::history::Call;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::store::Operation;
use splitbrain_orchestrator::RunError;
use splitbrain_system::Evidence;

use crate::commands::verification::answers::history_until;
use crate::commands::verification::{LEADERS, PropertyOutcome, PropertyViolation, conclude, promised_checks};
use crate::judge::{OtherWriter, ResponseCheck, by_key};
use crate::state::Experiment;

/// Reports a failure if the run so far has broken the servers' promise, and no command has said so.
pub fn check_the_unchecked(experiment: &mut Experiment) -> Result<(), RunError> {
    let Some(evidence) = experiment.system().evidence().cloned() else { return Ok(()) };
    experiment.on_behalf_of(None, |experiment| {
        check_leaders(experiment, &evidence)?;
        check_responses(experiment, &evidence)
    })
}

fn check_leaders(experiment: &mut Experiment, evidence: &Evidence) -> Result<(), RunError> {
    let Some(check) = promised_checks(experiment).into_iter().find(|check| check.name == LEADERS) else {
        return Ok(());
    };
    let judge = experiment.judge();
    let is_known = judge.expects_wrong_data() || judge.failures().iter().any(|failure| failure.check == LEADERS);
    if is_known || evidence.notes().rival_leaders().is_none() {
        return Ok(());
    }
    match check.evaluate(experiment, evidence)? {
        outcome @ PropertyOutcome::Violated(_) => conclude(experiment, LEADERS, outcome),
        // Damaged disks allow two leaders.
        PropertyOutcome::Held(_) | PropertyOutcome::Undecided(_) | PropertyOutcome::NotApplicable(_) => Ok(()),
    }
}

fn check_responses(experiment: &mut Experiment, evidence: &Evidence) -> Result<(), RunError> {
    let promised = ResponseCheck::promised_by(&experiment.settings().server_program);
    let has_sockets = experiment.settings().is_sampled();
    let is_switched_off = experiment.settings().promises.get(promised.name()) == Some(&false);
    // Servers with sockets promise nothing about responses under `agreement eventual`.
    let is_unpromised = has_sockets && promised == ResponseCheck::Sessions;
    if is_switched_off || is_unpromised || experiment.judge().has_checked_responses(evidence.position()) {
        return Ok(());
    }
    experiment.judge_mut().note_checked_responses(evidence.position());
    let calls = calls_to_judge(experiment, evidence);
    let has_other_writers = experiment.system().has_other_writers() || evidence.has_other_requests();
    let Some(mut violation) = promised.find_violation(&calls, has_other_writers) else { return Ok(()) };
    let writers = if has_sockets { experiment.judge().other_writers() } else { &[] };
    if !writers.is_empty() {
        match promised.find_violation(&beyond_reach_of(writers, &calls), true) {
            Some(proven) => violation = proven,
            None if writers.iter().any(|writer| writer.is_optional) => return Ok(()),
            None => return experiment.report(unexplained_change(writers, promised, &violation)),
        }
    }
    let HistoryVerdict { text, problems, .. } = violation;
    let kind = problems.first().and_then(|problem| problem.kind.clone());
    conclude(experiment, promised.name(), PropertyViolation { text, problems, kind, precedes_damage: true }.into())
}

/// Returns the history as long as the disks were intact, without the keys whose violation is already known.
fn calls_to_judge(experiment: &Experiment, evidence: &Evidence) -> Vec<Call> {
    let judge = experiment.judge();
    let end = if experiment.has_lost_disks() { judge.disks_intact_at().number } else { evidence.position() };
    let mut calls = history_until(&evidence.operations_outside_workloads(), end);
    let earlier = calls.iter().filter(|call| call.begun.number <= judge.violation_found_at());
    let known: BTreeSet<_> = earlier.map(|call| call.operation().key().clone()).collect();
    calls.retain(|call| !known.contains(call.operation().key()));
    calls
}

/// Returns the part of a history that other writers cannot have changed. For each key, that is its operations up to the
/// first writer that came after its first `put`, or that may still have been at work then.
fn beyond_reach_of(writers: &[OtherWriter], calls: &[Call]) -> Vec<Call> {
    let first_lasting = writers.iter().find(|writer| writer.outlasts_line).map_or(u64::MAX, |writer| writer.position);
    let mut safe = Vec::new();
    for calls in &by_key(calls) {
        let first = &calls[0];
        let replaces_any_value = matches!(first.operation(), Operation::Put { .. }) && first.succeeded().is_some();
        let harmless =
            if replaces_any_value { writers.partition_point(|it| it.position < first.begun.number) } else { 0 };
        let next_writer = writers.get(harmless).map_or(u64::MAX, |writer| writer.position);
        safe.extend(history_until(calls, next_writer.min(first_lasting)));
    }
    safe.sort_by_key(|call| call.begun);
    safe
}

/// Returns the gap of a violation that one of these writers may explain.
fn unexplained_change(writers: &[OtherWriter], promised: ResponseCheck, violation: &HistoryVerdict) -> Finding {
    let (_, evidence) = violation.text.split_once('\n').unwrap_or_default();
    let name = promised.name();
    let message = format!(
        "the responses are not {name}, unless this line or a later command has changed keys; if so, put \
         `may` before it, and if not, add `verify {name}`\n{evidence}"
    );
    Finding::new(Code::UnexplainedChange, message).at(writers[0].line)
}
