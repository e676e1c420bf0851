//! The last step of `verify all`: judges what the servers did and hold after its checks have let them recover.
//!
//! The checks print their results as they were before the recovery, because golden files have those lines. This step
//! prints nothing unless it finds a violation. It treats all servers alike, and depends only on what they show.

use splitbrain_protocols::Consistency;

use crate::commands::verification::chains::{find_fork, shown_chains};
use crate::commands::verification::recovery::is_probe_key;
use crate::commands::verification::{
    CHAINS, LEADERS, LINEARIZABLE, PropertyOutcome, RunCheck, SESSIONS, excuse_by_damaged_disks,
};
use crate::judge::CheckOutcome;
use crate::state::{Evidence, Experiment};
use splitbrain_core::finding::GapKind;
use splitbrain_orchestrator::RunError;

/// Returns the first check that does not hold any more. `checks` have held when the history ended at `position`.
pub(super) fn review(
    experiment: &mut Experiment,
    evidence: &Evidence,
    checks: &[&RunCheck],
    position: u64,
) -> Result<Option<(&'static str, PropertyOutcome)>, RunError> {
    if let Some(fork) = compare_chains(experiment)? {
        return Ok(Some((CHAINS, fork)));
    }
    // `progress` has checked the responses to its own operations.
    let operations = evidence.operations();
    let mut later = operations.iter().filter(|call| call.ended.is_some_and(|ended| ended.number > position));
    let has_new_responses = later.any(|call| !is_probe_key(call.operation().key()));
    for check in checks {
        let is_about_responses = [LINEARIZABLE, SESSIONS].contains(&check.name);
        if is_about_responses && !has_new_responses {
            experiment.judge.note_checked_responses(evidence.position());
        } else if is_about_responses || check.name == LEADERS {
            let outcome = check.evaluate(experiment, evidence)?;
            let is_problem = match &outcome {
                CheckOutcome::Violated(_) => true,
                CheckOutcome::Undecided(cause) => cause.kind != GapKind::NoEvidence,
                CheckOutcome::Held(_) | CheckOutcome::NotApplicable(_) => false,
            };
            if is_problem {
                return Ok(Some((check.name, outcome)));
            }
        }
    }
    Ok(None)
}

/// Under consensus, looks for a fork. A user's blocks need not have the proof of work of the built-in ones.
fn compare_chains(experiment: &mut Experiment) -> Result<Option<PropertyOutcome>, RunError> {
    let is_switched_off = experiment.settings.promises.get(CHAINS) == Some(&false);
    if experiment.consistency() != Consistency::Consensus || is_switched_off {
        return Ok(None);
    }
    let chains = shown_chains(experiment)?;
    if chains.is_empty() {
        experiment.judge.skip(CHAINS, "no server reports its blockchain");
    }
    let Some(fork) = find_fork(&chains) else { return Ok(None) };
    if experiment.has_lost_disks() {
        return Ok(Some(excuse_by_damaged_disks(&fork)));
    }
    Ok(Some(fork.into()))
}
