//! Compares eventually consistent servers once more after the script, when all faults are cleared.
//!
//! Such servers may differ, and their chains may fork, for as long as a fault lasts. `verify all` cannot clear it, because
//! later lines would notice. Under consensus this step is not needed: `progress` clears the faults.

use splitbrain_core::trace::FailureKind;
use splitbrain_orchestrator::{RunError, ServerProgram};
use splitbrain_protocols::Consistency;

use crate::commands::stabilization::{await_equal_dumps, let_servers_agree};
use crate::commands::verification::chains::{has_opaque_blocks, shown_chains};
use crate::commands::verification::final_reads::AFTER_THE_SCRIPT;
use crate::commands::verification::recovery::{CONVERGED, clear_faults, unless_excused};
use crate::commands::verification::{PropertyOutcome, PropertyViolation, conclude};
use crate::state::Experiment;

/// Plans the comparison for the current `verify all`, if the servers show dumps or opaque blocks. The built-in gossip
/// servers, and those that imitate their blocks, each have a chain of their own.
pub(super) fn plan_comparison(experiment: &mut Experiment) -> Result<(), RunError> {
    let is_built_in = matches!(experiment.settings.server_program, ServerProgram::Protocol(_));
    if is_built_in || experiment.consistency() != Consistency::Eventual {
        return Ok(());
    }
    if experiment.has_dumps() || has_opaque_blocks(&shown_chains(experiment)?) {
        experiment.final_comparison = experiment.current().cloned();
    }
    Ok(())
}

/// After the script, clears its faults, and requires that all servers come to show the same.
pub fn compare_recovered_servers(experiment: &mut Experiment) -> Result<(), RunError> {
    let Some(command) = experiment.final_comparison.take() else { return Ok(()) };
    if !experiment.judge.findings().is_empty() || experiment.judge.expects_wrong_data() {
        return Ok(());
    }
    if experiment.has_lost_disks() {
        experiment.judge.skip(CONVERGED, "the recovered servers were not compared, because the script damaged disks");
        return Ok(());
    }
    experiment.on_behalf_of(Some(command), |experiment| {
        experiment.cluster.conceal_trace();
        experiment.conditions.clear();
        experiment.judge.begin_check();
        experiment.judge.ignore_gaps(true);
        let outcome = recover_and_compare(experiment);
        experiment.judge.ignore_gaps(false);
        outcome?.map_or(Ok(()), |outcome| conclude(experiment, CONVERGED, outcome))
    })
}

/// Returns the outcome of the comparison, unless the servers agree.
fn recover_and_compare(experiment: &mut Experiment) -> Result<Option<PropertyOutcome>, RunError> {
    let begin = experiment.cluster.now();
    clear_faults(experiment)?;
    experiment.cluster.reset_pace();
    let limit = experiment.convergence_limit();
    if !experiment.settings.is_sampled() {
        // These servers may exchange their data only in the rounds of `stabilize`.
        let_servers_agree(experiment, limit)?;
    }
    let Some(difference) = await_equal_dumps(experiment, limit)?.difference else { return Ok(None) };
    let text = format!("the servers did not converge within {limit}: {difference}\n{AFTER_THE_SCRIPT}");
    let kind = FailureKind::Divergence { difference: difference.to_string() };
    let evidence = experiment.evidence.clone().expect("`verify` has had evidence");
    let violation = PropertyViolation::of_kind(text, |_| kind);
    Ok(Some(unless_excused(experiment, &evidence, begin, &experiment.replicas(), violation)))
}
