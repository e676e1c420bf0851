//! Checks whether the answers that clients got are possible.

use splitbrain_checker::consistency::{
    Budget, Guarantee, HistoryVerdict, Question, SHOW_ANY_SCRIPT, WHY_LABEL, judge, judge_sessions,
};
use splitbrain_checker::history::Call;
use splitbrain_core::base::Verdict;

use crate::cluster::RunError;
use crate::experiment::commands::verification::RunVerdict;
use crate::experiment::state::{Evidence, Experiment};

/// Checks whether the answers of clients satisfy `guarantee`.
pub(super) fn judge_history(experiment: &mut Experiment, evidence: &Evidence, guarantee: Guarantee) -> RunVerdict {
    experiment.reports.has_judged_answers = true;
    let operations = evidence.operations();
    if operations.is_empty() {
        return RunVerdict::nothing("no client has invoked an operation");
    }
    // A refused compare-and-set shows that the key held another value.
    let shows = |call: &Call| call.succeeded().is_some() || call.is_mismatch();
    if !operations.iter().any(shows) {
        return RunVerdict::nothing("no operation succeeded");
    }
    // The search for a possible order may take very long. It stops when the run is interrupted or reaches its time
    // limit.
    let must_end = || experiment.cluster.must_end();
    let question = Question { guarantee, ..Question::default() };
    let judged = judge(&operations, &question, &Budget::until(&must_end));
    let HistoryVerdict { verdict, mut text, mut problems } = judged.expect("all of these are operations on keys");
    if experiment.settings.has_own_machine() {
        for problem in &mut problems {
            offer_drawing(&mut problem.text);
        }
        offer_drawing(&mut text);
    }
    RunVerdict { verdict: Some(verdict), text, problems, kind: None }
}

/// Replaces the offer of `master show`, which would run the script on other servers.
fn offer_drawing(text: &mut String) {
    let replaced = |line: &str| match line.split_once(&format!("{WHY_LABEL}: {SHOW_ANY_SCRIPT}")) {
        Some((margin, _)) if margin.trim().is_empty() => format!("{margin}{WHY_LABEL}: `.drawing().why()`"),
        Some(_) | None => line.to_owned(),
    };
    *text = text.lines().map(replaced).collect::<Vec<_>>().join("\n");
}

pub(super) fn judge_clients(experiment: &mut Experiment, evidence: &Evidence) -> Result<RunVerdict, RunError> {
    experiment.reports.has_judged_answers = true;
    let HistoryVerdict { verdict, text, problems } = judge_sessions(&evidence.operations());
    let kind = problems.first().and_then(|problem| problem.kind.clone());
    // Undecided means here that no answer could be checked, so there is no verdict.
    Ok(RunVerdict { verdict: Some(verdict).filter(|verdict| *verdict != Verdict::Undecided), text, problems, kind })
}
