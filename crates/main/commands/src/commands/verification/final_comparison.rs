//! Compares a user's servers once more after the script, where `verify all` could not do so without later lines noticing.
//!
//! - Eventually consistent servers may differ, and their chains may fork, for as long as a fault lasts. `verify all` does
//!   not clear it.
//! - Under consensus, `progress` clears the faults and compares digests, but before its writes. Restarted servers may
//!   agree at that time only because none has committed anything yet.

use splitbrain_core::base::Span;
use splitbrain_core::wording::Disagreement;
use splitbrain_orchestrator::{RunError, ServerProgram};
use splitbrain_protocols::Consistency;

use crate::commands::stabilization::{Stabilized, await_equal_dumps, let_servers_agree};
use crate::commands::verification::chains::{has_opaque_blocks, shown_chains};
use crate::commands::verification::final_reads::AFTER_THE_SCRIPT;
use crate::commands::verification::recovery::{
    CONVERGED, PROGRESS, clear_faults, describe_divergence, progress_limit, unless_excused,
};
use crate::commands::verification::{PropertyOutcome, conclude};
use crate::state::Experiment;

/// Plans the comparison for the current `verify all`, in which the checks `held` have passed.
pub(super) fn plan_comparison(experiment: &mut Experiment, held: &[&str]) -> Result<(), RunError> {
    if matches!(experiment.settings.server_program, ServerProgram::Protocol(_)) {
        return Ok(());
    }
    let is_needed = match experiment.consistency() {
        // Servers that imitate the blocks of the built-in gossip servers each have a chain of their own.
        Consistency::Eventual => experiment.has_dumps() || has_opaque_blocks(&shown_chains(experiment)?),
        Consistency::Consensus => held.contains(&PROGRESS) && have_digests(experiment),
    };
    if is_needed {
        experiment.final_comparison = experiment.current().cloned();
    }
    Ok(())
}

fn have_digests(experiment: &Experiment) -> bool {
    !experiment.settings.is_sampled()
        && experiment.replicas().into_iter().all(|server| experiment.cluster.digest(server).is_some())
}

/// After the script, clears its faults, and requires that all servers come to show the same.
pub fn compare_recovered_servers(experiment: &mut Experiment) -> Result<(), RunError> {
    let Some(command) = experiment.final_comparison.take() else { return Ok(()) };
    if !experiment.judge.failures().is_empty() || experiment.judge.expects_wrong_data() {
        return Ok(());
    }
    if experiment.has_lost_disks() {
        experiment.judge.skip(CONVERGED, "the recovered servers were not compared, because the script damaged disks");
        return Ok(());
    }
    experiment.on_behalf_of(Some(command), |experiment| {
        let outcome = experiment.run_concealed(recover_and_compare)?;
        outcome.map_or(Ok(()), |outcome| conclude(experiment, CONVERGED, outcome))
    })
}

/// Returns the outcome of the comparison, unless the servers agree.
fn recover_and_compare(experiment: &mut Experiment) -> Result<Option<PropertyOutcome>, RunError> {
    let begin = experiment.cluster.now();
    clear_faults(experiment)?;
    experiment.cluster.reset_pace();
    let limit = match experiment.consistency() {
        Consistency::Eventual => experiment.convergence_limit(),
        Consistency::Consensus => progress_limit(experiment),
    };
    let Some(difference) = await_agreement(experiment, limit)? else { return Ok(None) };
    let mut violation = describe_divergence(limit, &difference);
    violation.text += &format!("\n{AFTER_THE_SCRIPT}");
    let evidence = experiment.evidence.clone().expect("`verify` has had evidence");
    Ok(Some(unless_excused(experiment, &evidence, begin, &experiment.replicas(), violation)))
}

/// Returns how the servers differ after `limit`, unless they agree before.
fn await_agreement(experiment: &mut Experiment, limit: Span) -> Result<Option<Disagreement>, RunError> {
    if experiment.settings.is_sampled() {
        return Ok(await_equal_dumps(experiment, limit)?.difference);
    }
    // Eventually consistent servers may exchange their data only in these rounds.
    let Stabilized { difference, .. } = let_servers_agree(experiment, limit)?;
    match experiment.consistency() {
        Consistency::Eventual => Ok(await_equal_dumps(experiment, limit)?.difference),
        // Requests that still wait to be decided are no difference.
        Consistency::Consensus => Ok(difference.filter(|it| matches!(it, Disagreement::Digests(_)))),
    }
}
