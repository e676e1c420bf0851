//! `stabilize`: lets time pass until connected servers have the same state.

use splitbrain_core::base::Span;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wording::{CommandFailure, Disagreement};
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, Phase, arguments};

use crate::command::{Command, CommandFacts, Statement, SystemNeed};
use crate::dump_reliance::rely_on_dumps;
use crate::judge::CheckOutcome;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;
use splitbrain_system::{Component, Stabilized};

arguments! {
    /// `stabilize`
    pub struct Stabilize {}
}

impl Command for Stabilize {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "stabilize",
            phase: Phase::TakesTime,
            must_succeed: true,
            summary: "Wait until all connected servers have the same state.",
            details: "The time limit is 5 s of virtual time or 20 times the largest link delay, whichever is longer. \
                      If the servers still differ at that limit, the run fails (exit code 1). Under a consensus \
                      protocol, the command considers only the servers that can reach a majority. It waits until those \
                      servers have the same blockchain (committed log) and hold no uncommitted requests. The command \
                      fails if no majority of the servers is connected.\n\n\
                      Servers with sockets must show the same store and the same chain. They get three times the \
                      `timeout` of `run`, plus the duration of the run so far (at most 2 min), because TCP may wait that \
                      long after a partition.",
            example: "stabilize",
            scripts: &["gossip/stabilize-reaches-everyone-in-a-row", "consensus/a-server-that-was-cut-off-catches-up"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let limit = experiment.system().convergence_limit();
        let Stabilized { components, difference, .. } = experiment.client().let_servers_agree(limit)?;
        let outcome = match difference {
            Some(difference) => describe_failure(experiment, &components, limit, difference).into(),
            None => describe_agreement(experiment, &components),
        };
        if components.is_empty() && matches!(outcome, CheckOutcome::NotApplicable(_)) {
            let message = "`stabilize` had nothing to compare: no server is running";
            experiment.report(Finding::new(Code::NothingToStabilize, message))?;
        }
        if matches!(outcome, CheckOutcome::Held(_)) {
            rely_on_dumps(experiment, &experiment.system().compared_views())?;
        }
        experiment.conclude("stabilize", outcome)?;
        experiment.client().end_rounds(&components)
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::State.facts()
    }
}

fn describe_failure(
    experiment: &Experiment,
    components: &[Component],
    limit: Span,
    difference: Disagreement,
) -> CommandFailure {
    let mut servers = components.iter().flat_map(Component::servers);
    let lacks_digest =
        experiment.settings().has_own_machine() && servers.any(|server| experiment.cluster().digest(server).is_none());
    let hint = "\n  a server must report a `digest` of its state in `Machine::take_changes`, including at startup";
    CommandFailure::NotConverged(limit, difference, if lacks_digest { hint } else { "" })
}

/// Returns the result for components that agree. Under gossip, a server alone has been compared with nothing.
fn describe_agreement(experiment: &Experiment, components: &[Component]) -> CheckOutcome {
    let sizes = components.iter().map(|component| component.servers().len());
    let compared: usize = sizes.filter(|size| *size > 1 || experiment.consistency() == Consistency::Consensus).sum();
    if compared == 0 {
        return CheckOutcome::NotApplicable("no two running servers are connected".to_owned());
    }
    CheckOutcome::held_for(compared, "server")
}

/// Returns how a server reports its digest, as the end of a sentence.
pub fn how_to_report_digest(experiment: &Experiment) -> &'static str {
    if experiment.settings().has_own_machine() {
        "by reporting a `digest` in `Machine::take_changes`, including at startup"
    } else {
        "by including a `digest` in its `done` message (see `master help manual node-protocol`)"
    }
}
