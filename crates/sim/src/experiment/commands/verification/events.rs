//! Checks of the events of a run: who led, and what happened to each message.

use splitbrain_core::base::counted;
use splitbrain_protocols::multi_paxos;

use crate::cluster::{RunError, ServerProgram};
use crate::experiment::commands::verification::RunVerdict;
use crate::experiment::state::{Evidence, Experiment};

/// Returns whether a term can have at most one leader. This does not hold for Multi-Paxos: its ballots consist of a
/// number and a server, so two servers may lead under the same number.
pub(super) fn has_exclusive_terms(program: &ServerProgram) -> bool {
    !matches!(program, ServerProgram::Protocol(protocol) if protocol.name == multi_paxos::PROTOCOL.name)
}

pub(super) fn judge_leaders(experiment: &mut Experiment, evidence: &Evidence) -> Result<RunVerdict, RunError> {
    if !has_exclusive_terms(&experiment.settings.server_program) {
        let text = "this check does not apply to Multi-Paxos, where two leaders can have the same ballot number";
        return Ok(RunVerdict::undecided(text));
    }
    let notes = evidence.notes();
    Ok(match (notes.rival_leaders(), notes.leader_counts()) {
        (Some(rivals), _) => RunVerdict::violated_by(rivals),
        (None, (0, _)) => RunVerdict::nothing("no server reported being the leader of a term"),
        (None, (terms, servers)) => {
            let (terms, servers) = (counted(terms as u64, "term"), counted(servers as u64, "server"));
            RunVerdict::holds(format!("{terms}, led by {servers}"))
        }
    })
}

pub(super) fn judge_messages(experiment: &mut Experiment, evidence: &Evidence) -> Result<RunVerdict, RunError> {
    let counts = experiment.cluster.message_counts();
    let notes = evidence.notes();
    Ok(match (notes.miscounted_messages(counts.in_flight + counts.held), notes.messages()) {
        (Some(violation), _) => RunVerdict::violated(violation),
        (None, 0) => RunVerdict::nothing("no message was sent"),
        (None, messages) => RunVerdict::holds(counted(messages, "message")),
    })
}
