//! Runs the `setup` command of a system, which forms its cluster once.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wording::CommandFailure;
use splitbrain_logs::last_output;
use splitbrain_orchestrator::{CommandKind, RunError};
use splitbrain_system::{CommandEnd, CommandSpec, PollPauses, quoted};

use crate::commands::programs::run_at;
use crate::execution::wait;
use crate::state::Experiment;

const DEFAULT_LIMIT: Span = Span::seconds(60);

/// Repeats the command at the first of these new servers until it succeeds. Then syncs their disks: an operator would
/// not expect a cluster to lose its configuration in a later power loss.
pub fn form_cluster(experiment: &mut Experiment, servers: &[NodeName], limit: Option<Span>) -> Result<(), RunError> {
    let Some(&first) = servers.first().filter(|first| experiment.cluster().runs_program(**first)) else {
        return Ok(());
    };
    let Some(words) = experiment.cluster().spec_of(first).and_then(|spec| spec.setup.clone()) else { return Ok(()) };
    let limit = limit.unwrap_or(DEFAULT_LIMIT);
    let deadline = experiment.cluster().now() + limit;
    let spec =
        CommandSpec { words: &words, kind: CommandKind::Plain.or_request_in(&words), purpose: Purpose::Script, limit };
    let mut pauses = PollPauses::default();
    loop {
        let Some(ended) = run_at(experiment, first, spec)? else { return Ok(()) };
        let now = experiment.cluster().now();
        match ended.end {
            CommandEnd::Exited(0) => break,
            CommandEnd::Exited(_) if now < deadline && !ended.was_not_found() => {
                wait(experiment, pauses.next(now, deadline))?;
            }
            CommandEnd::Exited(_) | CommandEnd::TimedOut(_) | CommandEnd::NodeDied => {
                let command = quoted(&words.join(" "));
                let output = last_output(&(ended.output + &ended.errors));
                return experiment.report_failure(&CommandFailure::SetupFailed(command, first, limit, output));
            }
        }
    }
    for &server in servers {
        if experiment.cluster().has_program_disk(server) && experiment.cluster().can_lose_power(server) {
            experiment.cluster_mut().sync_disk(server)?;
        }
    }
    Ok(())
}
