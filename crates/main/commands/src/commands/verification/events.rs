//! Checks of the events of a run: who led, and what happened to each message.

use splitbrain_core::base::counted;
use splitbrain_protocols::multi_paxos;
use splitbrain_system::Evidence;

use crate::commands::verification::{PropertyOutcome, PropertyViolation};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, ServerProgram};

/// Returns whether a term can have at most one leader. This does not hold for Multi-Paxos: its ballots consist of a
/// number and a server, so two servers may lead under the same number.
pub(super) fn has_exclusive_terms(program: &ServerProgram) -> bool {
    !matches!(program, ServerProgram::Protocol(protocol) if protocol.name == multi_paxos::PROTOCOL.name)
}

pub(super) fn check_leaders(experiment: &mut Experiment, evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    if !has_exclusive_terms(&experiment.settings().server_program) {
        let text = "this check does not apply to Multi-Paxos, where two leaders can have the same ballot number";
        return Ok(PropertyOutcome::inconclusive(text));
    }
    let notes = evidence.notes();
    if let Some(rivals) = notes.rival_leaders() {
        let precedes_damage = rivals.at.is_some_and(|at| at < experiment.judge().disks_intact_at().at);
        return Ok(PropertyViolation { precedes_damage, ..PropertyViolation::of_problem(rivals) }.into());
    }
    let (terms, servers) = notes.leader_counts();
    if terms == 0 {
        return Ok(PropertyOutcome::no_evidence("no server reported being the leader of a term"));
    }
    let description = format!("{}, led by {}", counted(terms as u64, "term"), counted(servers as u64, "server"));
    Ok(PropertyOutcome::held_for(terms, "term").described_as(description))
}

pub(super) fn check_message_counts(
    experiment: &mut Experiment,
    evidence: &Evidence,
) -> Result<PropertyOutcome, RunError> {
    let counts = experiment.cluster().message_counts();
    let notes = evidence.notes();
    if let Some(violation) = notes.miscounted_messages(counts.in_flight + counts.held) {
        return Ok(PropertyViolation::new(violation).into());
    }
    Ok(match notes.messages() {
        0 => PropertyOutcome::no_evidence("no message was sent"),
        // This is evidence about the network, and not about the servers.
        messages => PropertyOutcome::held_for(messages as usize, "message").insufficient(),
    })
}
