//! `wait TIME until served`: ends a wait for a start or a recovery as soon as the servers serve.
//!
//! A server that serves a read which cannot be stale knows the leader. A store may serve stale reads by error, so a write
//! must succeed too. Servers that never meet this condition, such as backups that reject requests, get the whole time.
//!
//! Deliberately missing: a failure. The lines that follow check what the servers must do by then.

use std::slice;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::Completion;
use splitbrain_orchestrator::{PartSource, RunError, SystemPart};
use splitbrain_protocols::Consistency;
use splitbrain_system::Retries;

use crate::commands::load::await_service;
use crate::commands::operations::submit;
use crate::commands::verification::{can_probe, next_probe};
use crate::execution::{settle, wait};
use crate::state::{EachServes, Experiment, ServiceGoal};

/// The pause before the first attempt. Each later one is twice as long, so that few attempts fail.
const FIRST_PAUSE: Span = Span::milliseconds(250);

/// Waits until every running server serves, or until `limit` has passed.
pub(super) fn wait_until_served(experiment: &mut Experiment, limit: Span) -> Result<(), RunError> {
    let deadline = experiment.cluster().now() + limit;
    let mut servers = experiment.system().replicas();
    servers.retain(|server| experiment.cluster().is_running(*server) && experiment.cluster().runs_program(*server));
    if servers.is_empty() || !can_ask(experiment, &servers) {
        return wait(experiment, limit);
    }
    let mut pause = FIRST_PAUSE;
    loop {
        wait(experiment, pause.min(time_until(experiment, deadline)))?;
        if time_until(experiment, deadline) == Span(0) || is_served(experiment, &servers)? {
            return Ok(());
        }
        pause = pause.times(2);
    }
}

fn time_until(experiment: &Experiment, deadline: Time) -> Span {
    let now = experiment.cluster().now();
    deadline.max(now) - now
}

/// Returns whether requests show that these servers have recovered, and cost less than idle time does.
fn can_ask(experiment: &Experiment, servers: &[NodeName]) -> bool {
    let is_cheap = |server: &NodeName, part| {
        let source = experiment.cluster().spec_of(*server).map(|spec| spec.source_of(part));
        matches!(source, None | Some(Some(PartSource::NodeProtocol | PartSource::Translator)))
    };
    experiment.consistency() == Consistency::Consensus
        && !experiment.settings().server_program.has_stale_reads()
        && servers.iter().all(|server| is_cheap(server, SystemPart::Get) && is_cheap(server, SystemPart::Put))
}

/// Makes one attempt to get a read from each server, and a write.
fn is_served(experiment: &mut Experiment, servers: &[NodeName]) -> Result<bool, RunError> {
    if let Some(addressed) = experiment.workloads().running.as_ref().map(|run| run.servers()) {
        if !servers.iter().all(|server| addressed.contains(server)) {
            return Ok(false);
        }
        let goal = ServiceGoal { servers: Some(servers.to_vec()), each: Some(EachServes::All) };
        return Ok(await_service(experiment, &goal, FIRST_PAUSE)?.is_empty());
    }
    let nodes = experiment.cluster().node_names();
    let is_free = |node: &NodeName| can_probe(experiment, *node) && !experiment.system().operations().is_busy(*node);
    let Some(client) = nodes.into_iter().find(is_free) else { return Ok(false) };
    let key = experiment.settings().probe_key(client);
    // One at a time, so that at most one timeout extends the wait.
    for server in servers {
        let reads = experiment.client().read_keys(&[*server], slice::from_ref(&key), Retries::None, |_, _| false)?;
        if reads.is_empty() || reads.values().flatten().any(Result::is_err) {
            return Ok(false);
        }
    }
    let write = next_probe(experiment, client);
    let ticket = submit(experiment, client, write, Purpose::Probe)?;
    let completion = experiment.client().await_answer(ticket)?;
    settle(experiment)?;
    Ok(matches!(completion, Completion::Ok(_)))
}
