//! Decides whether a failure is one that the script's comments allow: not offered, or known.
//!
//! An optional scenario allows a lack of service. It allows any other failure only if it names its code, because even an
//! unmet expectation may show lost data.

use std::slice;

use splitbrain_commands::ScriptOutcome;
use splitbrain_core::base::ToolError;
use splitbrain_core::finding::{Code, Finding};

use crate::case::Case;
use crate::cause::cause;
use crate::difference::visible;
use crate::outcome::{CaseOutcome, CaseStatus};
use crate::run::Suite;

const PASSES_AGAIN: &str = "this known failure passes; remove its comment `# master test: known failure`";

/// Gives an outcome the status that the comments of its script call for.
pub(super) fn apply_marks(suite: &Suite, outcome: &mut CaseOutcome) {
    if let Some(text) = outcome.case.marks.warning.clone() {
        add_warning(suite, outcome, Finding::new(Code::IgnoredMark, text));
    }
    if is_not_offered(suite, outcome) {
        let reason = visible(&cause(outcome).unwrap_or_default());
        return excuse(outcome, CaseStatus::NotOffered, reason);
    }
    let Some(reason) = outcome.case.marks.known_failure.clone() else { return };
    if has_failed(outcome) {
        // The cause shows whether this is still the failure that the comment means.
        let cause = visible(&cause(outcome).unwrap_or_default());
        excuse(outcome, CaseStatus::KnownFailure, format!("{reason} ({cause})"));
    } else if outcome.status.is_passed() {
        add_warning(suite, outcome, Finding::new(Code::KnownFailurePassed, PASSES_AGAIN));
    }
}

fn add_warning(suite: &Suite, outcome: &mut CaseOutcome, warning: Finding) {
    let status = CaseStatus::decided([&warning], None, suite.policy);
    if status.is_failure() && outcome.status.is_passed() {
        outcome.status = status;
    }
    outcome.gaps.push(warning);
}

fn has_failed(outcome: &CaseOutcome) -> bool {
    matches!(outcome.status, CaseStatus::Failed | CaseStatus::NodeFault | CaseStatus::Differs)
}

/// Returns whether a case has failed only because the system lacks what it tests.
pub(super) fn is_not_offered(suite: &Suite, outcome: &CaseOutcome) -> bool {
    let (Some(allowed), Some(run)) = (&outcome.case.marks.optional, &outcome.run) else { return false };
    has_failed(outcome) && !is_required(&outcome.case, &suite.required) && only_lacks(run, allowed)
}

/// Returns whether a case is an optional scenario that one of these values of `--require` selects.
pub(super) fn is_required(case: &Case, required: &[String]) -> bool {
    let path = case.script.to_string_lossy();
    case.marks.optional.is_some() && required.iter().any(|text| path.contains(text))
}

/// Refuses a value of `--require` that selects nothing, because a misspelled one would let a failure pass.
pub(super) fn check_required(suite: &Suite, cases: &[Case]) -> Result<(), ToolError> {
    let selects_nothing = |text: &&String| !cases.iter().any(|case| is_required(case, slice::from_ref(text)));
    match suite.required.iter().find(selects_nothing) {
        // Another shard may have the scenario.
        Some(text) if suite.selection.shard.is_none() => Err(ToolError::usage(format!(
            "--require {}: no selected optional scenario has this in its path",
            visible(text)
        ))),
        _ => Ok(()),
    }
}

/// Returns whether a run has failed, but only in ways that a correct store may.
fn only_lacks(run: &ScriptOutcome, allowed: &[Code]) -> bool {
    let is_allowed = |code: Code| code.is_lack_of_service() || allowed.contains(&code);
    run.stop.is_none() && !run.failures.is_empty() && run.failures.iter().all(|it| is_allowed(it.finding.code))
}

fn excuse(outcome: &mut CaseOutcome, status: CaseStatus, reason: String) {
    let repeat = outcome.repeat.clone();
    *outcome =
        CaseOutcome { end: outcome.end, reason: Some(reason), ..CaseOutcome::new(&outcome.case, status, repeat) };
}

/// Returns why a case is not run, if it is an optional search that was not asked for. Its faults may cause any failure,
/// so a run could not change the result of the suite.
pub(super) fn why_not_tried(suite: &Suite, case: &Case) -> Option<String> {
    if case.marks.search.is_none() || case.marks.optional.is_none() || is_required(case, &suite.required) {
        return None;
    }
    let name = case.script.file_stem().unwrap_or_default().to_string_lossy();
    Some(visible(&format!("not tried, because a correct store may fail it; if yours must not, pass --require {name}")))
}
