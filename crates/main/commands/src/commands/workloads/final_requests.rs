//! Runs a workload to its end: awaits the last responses, makes the final requests, and reads back what was written.
//!
//! Deliberately missing: the check of the responses, which is in `verdict.rs`.

use splitbrain_checker::workload::{is_conclusive, what_never_succeeded};
use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_system::{ReadBack, Readers, Retries};

use crate::commands::actions::await_actions;
use crate::commands::workloads::access::{addressed_servers, has_lost_access};
use crate::execution::{advance, wait};
use crate::state::{Experiment, WorkloadClient, WorkloadRun};
use splitbrain_orchestrator::RunError;

/// The time in which the cluster can recover before the final requests.
const RECOVERY: Span = Span::seconds(10);
/// How often a final request is repeated if its adapter fails, which may only have had a broken connection.
const ADAPTER_RETRIES: usize = 3;
/// How many clients read back from each server at once, unless the workload has more.
const READERS: usize = 4;
/// The most rounds of further requests, for a kind that has met only outages.
const MAX_FURTHER_ROUNDS: usize = 64;

/// Completes the running workload. Returns it, with the number of messages between servers that its metrics count.
pub(super) fn run_to_end(experiment: &mut Experiment) -> Result<(WorkloadRun, u64), RunError> {
    let now = experiment.cluster().now();
    let has_stale_reads = experiment.settings().server_program.has_stale_reads();
    let catching_up = if has_stale_reads { experiment.settings().operation_limit() } else { Span(0) };
    let run = experiment.workloads_mut().running.as_mut().expect("the caller has checked it");
    run.end_load(now);
    // Servers that have just passed a probe have recovered, but may not have converged.
    let is_serving = run.served_at == Some(now);
    let has_recovered = is_serving && !run.workload.measures_the_end() && !has_stale_reads;
    let recovery = if has_recovered { Span(0) } else { RECOVERY.max(catching_up) };
    let remaining = run.until - now;
    wait(experiment, remaining)?;
    await_actions(experiment)?;
    await_answers(experiment)?;
    if is_serving {
        try_untested_kinds(experiment)?;
    }
    let messages_before = experiment.cluster().server_messages();
    make_final_requests(experiment, recovery)?;
    read_back(experiment, recovery)?;
    let run = experiment.workloads_mut().running.take().expect("nothing else ends it");
    let messages =
        if run.workload.measures_the_end() { experiment.cluster().server_messages() } else { messages_before };
    let messages = messages - run.earlier_messages;
    Ok((run, messages))
}

/// Sends further requests while some kind has met only outages. A probe ends at its first read and write, so it may have
/// left out another kind, such as `cas`.
fn try_untested_kinds(experiment: &mut Experiment) -> Result<(), RunError> {
    for _ in 0..MAX_FURTHER_ROUNDS {
        let (run, cluster) = experiment.workload_and_cluster().expect("nothing else ends it");
        let never = what_never_succeeded(&run.operations);
        let lacks_rare_kind = run.needs_each_kind() && !never.rare.is_empty();
        if never.in_outage.is_empty() && !lacks_rare_kind {
            break;
        }
        for server in run.servers() {
            run.probe(cluster, server, None, run.pace.timeout)?;
        }
        await_answers(experiment)?;
    }
    Ok(())
}

/// Makes rounds of final requests, until the workload has no more.
fn make_final_requests(experiment: &mut Experiment, recovery: Span) -> Result<(), RunError> {
    for round in 0.. {
        let first = experiment.workloads().running.as_ref().map_or(0, |run| run.operations.len());
        if !send_final_round(experiment, round, recovery)? {
            break;
        }
        await_answers(experiment)?;
        for _ in 0..ADAPTER_RETRIES {
            let (run, cluster) = experiment.workload_and_cluster().expect("nothing else ends it");
            if !run.repeat_failed(cluster, first)? {
                break;
            }
            await_answers(experiment)?;
        }
    }
    Ok(())
}

/// Lets time pass until no client of the workload waits for an answer. This ends, because every request has a timeout.
fn await_answers(experiment: &mut Experiment) -> Result<(), RunError> {
    while experiment.workloads().running.as_ref().is_some_and(WorkloadRun::is_waiting) {
        advance(experiment, Time(u64::MAX))?;
    }
    Ok(())
}

/// Lets each client make its final request of this round. Returns whether any client made one.
fn send_final_round(experiment: &mut Experiment, round: u32, recovery: Span) -> Result<bool, RunError> {
    let lagging = lagging_servers(experiment);
    let Some((run, cluster)) = experiment.workload_and_cluster() else { return Ok(false) };
    // A server that did not answer in the last round would cost a timeout in each.
    let may_answer = |client: &WorkloadClient| {
        let is_member = !run.removed_servers.contains(&client.server);
        is_member && cluster.is_running(client.server) && client.is_free() && (round == 0 || client.is_answered)
    };
    let mut requests = Vec::new();
    for (index, client) in run.clients.iter().enumerate() {
        if may_answer(client)
            && !lagging.contains(&client.server)
            && let Some(request) = run.workload.last(index, round)
        {
            requests.push((index, request));
        }
    }
    if requests.is_empty() {
        return Ok(false);
    }
    if round == 0 {
        wait(experiment, recovery)?;
    }
    let (run, cluster) = experiment.workload_and_cluster().expect("nothing has ended it");
    for (client, request) in requests {
        run.ask(cluster, client, request, true)?;
    }
    Ok(true)
}

/// Returns the servers whose final reads would prove nothing: these may be stale, and a fault may keep them so.
fn lagging_servers(experiment: &Experiment) -> Vec<NodeName> {
    if !experiment.settings().server_program.has_stale_reads() {
        return Vec::new();
    }
    let are_apart = experiment.active_faults().separation_of_servers().is_some();
    let mut servers = experiment.system().replicas();
    servers.retain(|server| are_apart || !experiment.system().reaches_majority(*server));
    servers
}

/// Makes the reads that every running server of the workload must answer, as [`ReadBack`] plans them.
fn read_back(experiment: &mut Experiment, recovery: Span) -> Result<(), RunError> {
    let Some(run) = &experiment.workloads().running else { return Ok(()) };
    let requests = run.workload.reads_back(&run.operations);
    if requests.is_empty() {
        return Ok(());
    }
    wait(experiment, recovery)?;
    let run = experiment.workloads().running.as_ref().expect("it still runs");
    let lagging = lagging_servers(experiment);
    let mut servers = servers_to_read(experiment, run);
    servers.retain(|server| !lagging.contains(server));
    let retries = if run.workload.waits_for_every_server() { Retries::AtEveryServer } else { Retries::UntilOneAnswers };
    let plan = ReadBack::new(&servers, requests.len(), retries, experiment.cluster().now());
    let routes = add_readers(experiment, &servers);
    experiment.client().read_back(plan, &routes, &mut WorkloadReaders { requests, open: vec![0; routes.len()] })
}

/// The clients of the running workload, while they read back.
struct WorkloadReaders {
    /// The request for each key.
    requests: Vec<serde_json::Value>,
    /// For each client, the index of its last read among the operations.
    open: Vec<usize>,
}

impl Readers<Experiment> for WorkloadReaders {
    fn begin(&mut self, experiment: &mut Experiment, reader: usize, _: NodeName, key: usize) -> Result<(), RunError> {
        let (run, cluster) = experiment.workload_and_cluster().expect("it still runs");
        self.open[reader] = run.read_back(cluster, reader, self.requests[key].clone())?;
        Ok(())
    }

    fn take_end(&mut self, experiment: &mut Experiment, reader: usize) -> Option<bool> {
        let read = &experiment.workloads().running.as_ref().expect("it still runs").operations[self.open[reader]];
        read.ended.map(|_| is_conclusive(read))
    }

    /// The workload itself ends the requests that time out.
    fn next_due(&self, _: &Experiment) -> Option<Time> {
        None
    }
}

/// Returns the running servers that the workload can reach now, including those that have joined since it began.
fn servers_to_read(experiment: &Experiment, run: &WorkloadRun) -> Vec<NodeName> {
    if run.has_consoles() || run.has_drivers() {
        let readers = run.clients.iter().filter(|client| client.is_free());
        return readers.map(|client| client.server).filter(|server| experiment.cluster().is_running(*server)).collect();
    }
    let at_clients = !run.client_nodes.is_empty();
    let mut servers = addressed_servers(experiment, run.request_kinds, at_clients, run.targets.as_deref());
    // An adapter at a client node still reaches a server whose program has changed.
    for client in &run.clients {
        if !has_lost_access(experiment, run, client.server) {
            servers.push(client.server);
        }
    }
    servers.sort_unstable();
    servers.dedup();
    servers
        .retain(|server| experiment.cluster().is_running(*server) && experiment.system().change_of(*server).is_none());
    servers
}

/// Gives each of these servers at least [`READERS`] clients, also one that has joined during the workload. Returns the
/// server of each client. A console or a driver keeps its one client.
fn add_readers(experiment: &mut Experiment, servers: &[NodeName]) -> Vec<Vec<NodeName>> {
    let reserved = experiment.settings().clients.clone();
    let (run, cluster) = experiment.workload_and_cluster().expect("it still runs");
    let readers = if run.has_consoles() || run.has_drivers() { 1 } else { READERS };
    let clients = &mut run.clients;
    for &server in servers {
        let existing = clients.iter().filter(|client| client.server == server).count();
        for _ in existing..readers {
            clients.push(WorkloadClient::new(cluster.add_caller(&reserved), server));
        }
    }
    // A client that gets nothing to read must not vouch for a server that has stopped responding.
    for client in clients.iter_mut().filter(|client| servers.contains(&client.server)) {
        client.is_answered = false;
    }
    clients.iter().map(|client| Vec::from_iter(client.is_free().then_some(client.server))).collect()
}
