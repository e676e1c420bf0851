//! `verify all`: checks every property that the servers promise.
//!
//! A check that has nothing to examine is skipped, and named in the outcome of the run. A violation fails or is a gap,
//! except that servers may differ under a fault if they converge once it is cleared.
//!
//! The order is the same for all servers: the checks, of which the last lets the servers recover; `review.rs`, which
//! judges the whole run again; and `final_reads.rs`, which looks for lost writes.

use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::finding::{Code, Finding, GapKind};
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::Consistency;

use crate::commands::verification::answers::warn_of_failed_reads;
use crate::commands::verification::final_comparison::plan_comparison;
use crate::commands::verification::final_reads::inspect_writes;
use crate::commands::verification::recovery::{CONVERGED, PROGRESS};
use crate::commands::verification::review::review;
use crate::commands::verification::{
    ALL, DURABLE, LINEARIZABLE, MESSAGES, PropertyOutcome, RunCheck, SESSIONS, cause_with_remedy, conclude,
    promised_checks, verdict_line,
};
use crate::judge::{CheckOutcome, UndecidedCause};
use crate::state::{Evidence, Experiment};
use splitbrain_orchestrator::{RunError, ServerProgram};

/// The results of the checks of one `verify all`.
#[derive(Default)]
struct Results {
    held: Vec<&'static str>,
    has_evidence_about_servers: bool,
    /// Whether a check has failed, or is undecided.
    has_problem: bool,
    skipped: Vec<&'static str>,
}

pub(super) fn verify_all(experiment: &mut Experiment, evidence: &Evidence) -> Result<(), RunError> {
    let program = experiment.settings.server_program.clone();
    let promises = &experiment.settings.promises;
    let checks = promised_checks(experiment);
    // The network delivers messages even if servers never respond. Checking it is enough only if the user asked for that.
    let wants_servers_checked =
        promises.get(MESSAGES) != Some(&true) && (checks.len() > 1 || experiment.settings.is_sampled());
    // This is noted before `progress` adds operations of its own.
    let had_no_success = evidence.operations().is_empty() || has_only_failures(evidence);

    let position = evidence.position();
    let mut results = run_checks(experiment, evidence, &checks)?;
    if !results.has_problem
        && let Some((name, outcome)) = review(experiment, evidence, &checks, position)?
    {
        results.has_problem = true;
        conclude(experiment, name, outcome)?;
    }
    let is_read_back =
        !results.has_problem && promises_final_values(experiment, &checks) && inspect_writes(experiment, evidence)?;
    results.has_evidence_about_servers |= is_read_back;
    if !results.has_problem && checks.iter().any(|check| check.name == CONVERGED) {
        plan_comparison(experiment, &results.held)?;
    }
    if experiment.consistency() == Consistency::Eventual && experiment.settings.is_sampled() {
        experiment.judge.skip(SESSIONS, "servers with sockets do not stamp their writes");
    }
    // The reads after the script show whether the servers respond.
    if results.held.contains(&SESSIONS) && !is_read_back {
        warn_of_failed_reads(experiment, evidence)?;
    }
    if experiment.consistency() == Consistency::Consensus && matches!(program, ServerProgram::User(_)) {
        let reason = "the servers do not show their disks, so only a crash in the script can reveal a lost write";
        experiment.judge.skip(DURABLE, reason);
    }
    let has_only_checked_network = wants_servers_checked && !results.has_evidence_about_servers;
    if results.has_problem {
        // Each problem has been reported.
    } else if results.held.is_empty() && !(is_read_back && experiment.settings.is_sampled()) {
        conclude(experiment, ALL, PropertyOutcome::no_evidence("nothing happened that could be checked"))?;
    } else if has_only_checked_network && has_only_failures(evidence) {
        conclude(
            experiment,
            ALL,
            PropertyOutcome::no_evidence("no operation succeeded, so only the network was checked"),
        )?;
    } else {
        // The reads after the script may be all that these servers allow.
        let count = counted(results.held.len().max(1) as u64, "check");
        let summary = format!("{count}; the run had {}", evidence.notes().exercised());
        experiment.print(&verdict_line(ALL, Verdict::Passed, &summary))?;
        // Commands at nodes can have made the state that servers with sockets show.
        let is_tested_otherwise = experiment.has_other_writers && evidence.operations().is_empty();
        if had_no_success && !(is_tested_otherwise && results.has_evidence_about_servers) {
            warn_of_skipped(experiment, "no operation in the script succeeded, so", &results.skipped)?;
        } else if has_only_checked_network {
            warn_of_skipped(experiment, "only the network was checked, because", &results.skipped)?;
        }
    }
    if program.has_unknown_agreement() {
        experiment.warn(&RunWarning::AgreementUnknown)?;
    }
    Ok(())
}

/// Returns whether these checks imply that every acknowledged write can be read after a recovery.
fn promises_final_values(experiment: &Experiment, checks: &[&RunCheck]) -> bool {
    if experiment.settings.promises.get(DURABLE) == Some(&false) {
        return false;
    }
    let has = |name| checks.iter().any(|check| check.name == name);
    match experiment.consistency() {
        Consistency::Consensus => has(LINEARIZABLE) && has(PROGRESS),
        Consistency::Eventual => has(CONVERGED),
    }
}

fn run_checks(experiment: &mut Experiment, evidence: &Evidence, checks: &[&RunCheck]) -> Result<Results, RunError> {
    let mut results = Results::default();
    // `progress` clears the faults that may have kept the servers apart, and compares the servers again.
    let compares_again = checks.iter().any(|check| check.name == PROGRESS);
    let mut excused_divergence = None;
    for check in checks {
        let outcome = match check.evaluate(experiment, evidence)? {
            PropertyOutcome::Undecided(cause) if cause.kind == GapKind::NoEvidence => {
                PropertyOutcome::NotApplicable(cause.text)
            }
            PropertyOutcome::Undecided(cause)
                if check.name == CONVERGED && compares_again && !experiment.has_lost_disks() =>
            {
                excused_divergence = Some(cause);
                continue;
            }
            PropertyOutcome::NotApplicable(reason) if check.name == CONVERGED && compares_again => {
                PropertyOutcome::NotApplicable(format!("{reason}; `{PROGRESS}` compares them after their recovery"))
            }
            other => other,
        };
        match &outcome {
            PropertyOutcome::Held(examined) => {
                results.held.push(check.name);
                results.has_evidence_about_servers |= examined.is_sufficient();
            }
            PropertyOutcome::Violated(_) | PropertyOutcome::Undecided(_) => results.has_problem = true,
            PropertyOutcome::NotApplicable(reason) => {
                results.skipped.push(check.name);
                experiment.judge.note_omission(check.name, reason);
            }
        }
        conclude(experiment, check.name, outcome)?;
    }
    if let Some(cause) = excused_divergence {
        if results.held.contains(&PROGRESS) {
            note_late_convergence(experiment, cause)?;
        } else {
            results.has_problem = true;
            experiment.conclude(CONVERGED, CheckOutcome::Undecided(cause_with_remedy(CONVERGED, &cause)))?;
        }
    }
    Ok(results)
}

/// Notes that the servers differed while a fault was active, although they converged once it was cleared.
fn note_late_convergence(experiment: &mut Experiment, cause: UndecidedCause) -> Result<(), RunError> {
    let reason = format!("{}; they converged once `{PROGRESS}` had cleared the faults", cause.text);
    experiment.judge.note_omission(CONVERGED, &reason);
    experiment.conclude(CONVERGED, CheckOutcome::NotApplicable(cause.text))
}

/// Reports that the skipped checks leave too little.
fn warn_of_skipped(experiment: &mut Experiment, introduction: &str, skipped: &[&str]) -> Result<(), RunError> {
    if skipped.is_empty() {
        return Ok(());
    }
    let names: Vec<_> = skipped.iter().map(|name| format!("`{name}`")).collect();
    let message = format!("{ALL}: {introduction} `verify` skipped {}", names.join(", "));
    experiment.report(Finding::new(Code::ChecksSkipped, message))
}

/// Returns whether clients have invoked operations, and none of them has shown anything about a key.
fn has_only_failures(evidence: &Evidence) -> bool {
    let operations = evidence.operations();
    !operations.is_empty() && operations.iter().all(|call| call.succeeded().is_none() && !call.is_mismatch())
}
