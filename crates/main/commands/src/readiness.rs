//! Waits until servers are ready: each has answered `init`, or has given the signs that `run` names.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::wording::CommandFailure;

use crate::execution::advance_or_idle;
use crate::state::Experiment;
use splitbrain_orchestrator::{ReadinessSigns, RunError};

/// Lets time pass until newly started servers are ready, if `run` says how they show it: with `port` they listen at
/// this port, with `ready` they have written this text.
pub fn await_readiness(experiment: &mut Experiment, limit: Option<Span>) -> Result<(), RunError> {
    if has_readiness_conditions(experiment) {
        return await_startup(experiment, limit);
    }
    Ok(())
}

/// Returns whether a server is still expected to show that it is ready.
fn has_readiness_conditions(experiment: &mut Experiment) -> bool {
    experiment.system().servers().into_iter().any(|server| experiment.cluster_mut().readiness(server).is_some())
}

/// Lets time pass until every node is ready: it has answered `init`, or has given the signs that `run` names. If a node
/// does not answer `init` in time, or does not give its signs, that is a failure. `limit` is the time that the script
/// gives them, if it does.
pub fn await_startup(experiment: &mut Experiment, limit: Option<Span>) -> Result<(), RunError> {
    let default_limit = if has_readiness_conditions(experiment) { limits::LISTENING } else { limits::INIT_TIMEOUT };
    let limit = limit.unwrap_or(default_limit);
    let deadline = experiment.cluster().now() + limit;
    let mut loopback_since = BTreeMap::new();
    // The node that progress notices name, with the guard that keeps it there.
    let mut awaited = None;
    let mut next_poll = experiment.cluster().now() + limits::LISTENER_POLL;
    loop {
        let next_report = report_loopback_listeners(experiment, &mut loopback_since)?;
        let mut until = next_report.unwrap_or(deadline).min(deadline);
        let Some(&node) = experiment.cluster().unready_nodes().first() else {
            return Ok(());
        };
        if awaited.as_ref().is_none_or(|(known, _)| *known != node) {
            let what =
                if experiment.cluster_mut().readiness(node).is_some() { "be ready" } else { "respond to `init`" };
            let waits = experiment.cluster().interruption().waits();
            awaited = Some((node, waits.begin(|| format!("{node} to {what}; the limit is {limit}"))));
        }
        // In virtual time the limit is reached at once.
        if experiment.cluster().goes_by_wall_clock() {
            if next_poll <= experiment.cluster().now() {
                experiment.cluster_mut().poll_listeners()?;
                next_poll = experiment.cluster().now() + limits::LISTENER_POLL;
            }
            until = until.min(next_poll);
        }
        let has_run = advance_or_idle(experiment, until)?;
        if has_run || until < deadline {
            continue;
        }
        if experiment.cluster_mut().readiness(node).is_none() {
            experiment.cluster().refuse_listeners()?;
            let silent = experiment.cluster().unready_nodes();
            return experiment.report_failure(&CommandFailure::InitUnanswered(limit, silent));
        }
        // A reported server counts as ready, so the loop ends.
        let late = format!(" within {limit}");
        for server in experiment.system().servers() {
            report_unready(experiment, server, &late)?;
        }
    }
}

/// Reports the servers that have listened only on the loopback device for [`limits::LISTENING_FOR_ITSELF`]. No other
/// node can reach them. `loopback_since` holds since when each does. Returns when the next one is to be reported.
fn report_loopback_listeners(
    experiment: &mut Experiment,
    loopback_since: &mut BTreeMap<NodeName, Time>,
) -> Result<Option<Time>, RunError> {
    let now = experiment.cluster().now();
    for server in experiment.system().servers() {
        if !experiment.cluster_mut().readiness(server).is_some_and(|readiness| readiness.listens_for_itself()) {
            loopback_since.remove(&server);
            continue;
        }
        let since = *loopback_since.entry(server).or_insert(now);
        if since + limits::LISTENING_FOR_ITSELF <= now {
            report_unready(experiment, server, "")?;
            loopback_since.remove(&server);
        }
    }
    Ok(loopback_since.values().min().map(|since| *since + limits::LISTENING_FOR_ITSELF))
}

/// Reports a failure if a server has not given all signs of being ready. The finding includes the end of the server's
/// log. The run fails at its end, and until then continues with the server as it is.
fn report_unready(experiment: &mut Experiment, server: NodeName, late: &str) -> Result<(), RunError> {
    let Some(readiness) = experiment.cluster_mut().readiness(server) else { return Ok(()) };
    readiness.check();
    if readiness.is_ready() {
        return Ok(());
    }
    let problem = readiness.problem(late);
    readiness.awaited = ReadinessSigns::default();
    if !experiment.system().owes_service(server) {
        return Ok(());
    }
    let log = experiment.cluster_mut().log_since_start(server);
    experiment.report_failure(&CommandFailure::NotReady(server, problem, log))
}
