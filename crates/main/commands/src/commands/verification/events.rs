//! Checks of the events of a run: who led, and what happened to each message.

use splitbrain_core::base::counted;
use splitbrain_protocols::multi_paxos;

use crate::commands::verification::{Judgment, PropertyViolation};
use crate::state::{Evidence, Experiment};
use splitbrain_orchestrator::{RunError, ServerProgram};

/// Returns whether a term can have at most one leader. This does not hold for Multi-Paxos: its ballots consist of a
/// number and a server, so two servers may lead under the same number.
pub(super) fn has_exclusive_terms(program: &ServerProgram) -> bool {
    !matches!(program, ServerProgram::Protocol(protocol) if protocol.name == multi_paxos::PROTOCOL.name)
}

pub(super) fn judge_leaders(experiment: &mut Experiment, evidence: &Evidence) -> Result<Judgment, RunError> {
    if !has_exclusive_terms(&experiment.settings.server_program) {
        let text = "this check does not apply to Multi-Paxos, where two leaders can have the same ballot number";
        return Ok(Judgment::inconclusive(text));
    }
    let notes = evidence.notes();
    Ok(match (notes.rival_leaders(), notes.leader_counts()) {
        (Some(rivals), _) => {
            let precedes_damage = rivals.at.is_some_and(|at| at < experiment.disks_intact_at.at);
            PropertyViolation { precedes_damage, ..PropertyViolation::of_problem(rivals) }.into()
        }
        (None, (0, _)) => Judgment::no_evidence("no server reported being the leader of a term"),
        (None, (terms, servers)) => {
            let description =
                format!("{}, led by {}", counted(terms as u64, "term"), counted(servers as u64, "server"));
            Judgment::held_for(terms, "term").described_as(description)
        }
    })
}

pub(super) fn judge_messages(experiment: &mut Experiment, evidence: &Evidence) -> Result<Judgment, RunError> {
    let counts = experiment.cluster.message_counts();
    let notes = evidence.notes();
    Ok(match (notes.miscounted_messages(counts.in_flight + counts.held), notes.messages()) {
        (Some(violation), _) => PropertyViolation::new(violation).into(),
        (None, 0) => Judgment::no_evidence("no message was sent"),
        (None, messages) => Judgment::held_for(messages as usize, "message").insufficient(),
    })
}
