//! Types the `console start` lines at programs that have started, and waits for their responses.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wording::CommandFailure;
use splitbrain_logs::last_output;
use splitbrain_orchestrator::{RunError, StartLine};
use splitbrain_script::OutputPattern;
use splitbrain_system::quoted;

use crate::execution::{advance_or_idle, await_consoles};
use crate::state::Experiment;

/// Types the lines at the programs that have started since the last call. Servers get theirs first.
pub fn type_start_lines(experiment: &mut Experiment) -> Result<(), RunError> {
    if !experiment.settings().has_console_lines {
        return Ok(());
    }
    let mut nodes = experiment.cluster().node_names();
    nodes.retain(|node| experiment.cluster().runs_program(*node) && !experiment.cluster().is_paused(*node));
    nodes.sort_by_key(|node| !node.is_server());
    let mut typed_at = Vec::new();
    let mut awaited = Vec::new();
    for node in nodes {
        let Some(kind) = experiment.system_mut().note_greeting(node) else { continue };
        let mut lines = experiment.cluster().spec_of(node).map(|spec| spec.start_lines.clone()).unwrap_or_default();
        lines.retain(|line| line.is_for_clients != node.is_server() && line.after.is_none_or(|after| after == kind));
        for line in lines {
            // The response of one server may depend on the lines of the others, but a client needs all servers.
            let is_earlier = |other: &mut AwaitedResponse| other.node == node || other.node.kind != node.kind;
            for response in awaited.extract_if(.., is_earlier).collect::<Vec<_>>() {
                response.await_it(experiment)?;
            }
            if experiment.cluster().runs_program(node) {
                typed_at.push(node);
                awaited.extend(type_start_line(experiment, node, &line)?);
            }
        }
    }
    for response in awaited {
        response.await_it(experiment)?;
    }
    // What they print in response must not count for the next operation.
    let deadline = experiment.cluster().now() + experiment.settings().operation_limit();
    while typed_at.iter().any(|node| experiment.cluster().is_handling_line(*node))
        && advance_or_idle(experiment, deadline)?
    {}
    experiment.system_mut().sessions_mut().note_ready_consoles();
    Ok(())
}

/// The response that a line with `ok` must get.
struct AwaitedResponse {
    node: NodeName,
    typed: String,
    pattern: String,
    /// The offset of the output after the line.
    offset: usize,
    deadline: Time,
}

fn type_start_line(
    experiment: &mut Experiment,
    node: NodeName,
    line: &StartLine,
) -> Result<Option<AwaitedResponse>, RunError> {
    let limit = line.within.unwrap_or(experiment.settings().operation_limit());
    let cluster = experiment.cluster_mut();
    let typed = cluster.fill_in(&line.text, node);
    let pattern = line.ok.as_ref().map(|ok| cluster.fill_in(ok, node));
    let offset = cluster.console_output(node)?.map_or(0, |output| output.all().end);
    let deadline = cluster.now() + limit;
    cluster.type_line(node, &typed)?;
    await_consoles(experiment)?;
    Ok(pattern.map(|pattern| AwaitedResponse { node, typed, pattern, offset, deadline }))
}

impl AwaitedResponse {
    /// Lets time pass until the response has come. Its absence is a failure, unless a fault may explain it.
    fn await_it(self, experiment: &mut Experiment) -> Result<(), RunError> {
        let Self { node, typed, pattern, offset, deadline } = self;
        // `console` has checked the pattern, but not with the `{id}` of every server.
        let compiled = OutputPattern::new(&pattern).ok();
        let mut has_time = true;
        while experiment.cluster().runs_program(node) {
            let output = experiment.cluster_mut().console_output(node)?;
            let printed = output.map(|output| output.lines_since(offset)).unwrap_or_default();
            if compiled.as_ref().is_some_and(|pattern| pattern.is_match(&printed)) {
                break;
            }
            if !has_time && experiment.faults().last_change.is_some() {
                break;
            }
            if !has_time {
                let failure =
                    CommandFailure::StartUnanswered(node, quoted(&typed), quoted(&pattern), last_output(&printed));
                return experiment.report_failure(&failure);
            }
            has_time = advance_or_idle(experiment, deadline.max(experiment.cluster().now()))?;
        }
        Ok(())
    }
}
