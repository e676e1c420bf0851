//! Checks that let time pass: whether connected servers reach the same state, and whether clients get answers once
//! faults are cleared.

use std::collections::BTreeMap;

use splitbrain_checker::history::{Call, CallOutcome, Moment};
use splitbrain_core::base::{NodeKind, NodeName, Span, Time, counted, limits};
use splitbrain_core::fault::DiskFault;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::{Completion, ErrorCode, Stamp};
use splitbrain_protocols::Consistency;

use crate::commands::operations::{await_answer_until, submit, value_in_words};
use crate::commands::stabilization::{Component, Stabilized, end_rounds, how_to_report_digest, let_servers_agree};
use crate::commands::verification::{Judgment, PropertyViolation};
use crate::excuses::{CheckScope, Excuse, FailedAttempts, find_excuse};
use crate::execution::{restore_connections, settle};
use crate::inspection::{Inspected, inspect, quoted};
use crate::state::{Evidence, Experiment};
use splitbrain_orchestrator::{RequestKinds, RunError, ServerProgram, SimulatedCluster};

/// The name of the check that servers come to hold the same.
pub(super) const CONVERGED: &str = "converged";
/// The name of the check that clients get answers once faults are cleared.
pub(super) const PROGRESS: &str = "progress";

/// Returns whether any server reports a digest of its state. User programs need not report one.
fn are_comparable(experiment: &Experiment) -> bool {
    experiment.servers.iter().any(|server| experiment.cluster.digest(*server).is_some())
}

pub(super) fn judge_convergence(experiment: &mut Experiment, evidence: &Evidence) -> Result<Judgment, RunError> {
    if !are_comparable(experiment) {
        let how = how_to_report_digest(experiment);
        return Ok(Judgment::no_evidence(format!(
            "no server reports its state for comparison; a server does so {how}"
        )));
    }
    let limit = limits::stabilize_limit(experiment.settings.largest_delay());
    let begin = experiment.cluster.now();
    let Stabilized { components, difference } = let_servers_agree(experiment, limit)?;
    end_rounds(experiment, &components)?;
    match difference {
        // Under consensus, servers promise nothing if no connected group has a majority.
        Some(difference) if components.is_empty() => return Ok(Judgment::NotApplicable(difference.to_string())),
        // Only different states are a violation. Operations that still wait to be decided are none.
        Some(difference) if !components.iter().all(|component| component.agrees(&experiment.cluster)) => {
            let text = format!("the servers did not converge within {limit}: {difference}");
            let kind = FailureKind::Divergence { difference: difference.to_string() };
            let violation = PropertyViolation::of_kind(text, |_| kind);
            let differing = components.iter().filter(|component| !component.agrees(&experiment.cluster));
            let servers: Vec<_> = differing.flat_map(Component::servers).collect();
            return Ok(unless_excused(experiment, evidence, begin, &servers, violation));
        }
        Some(_) | None => {}
    }
    let operations = evidence.operations();
    let writes: Vec<_> = operations.iter().filter(|operation| operation.written().is_some()).collect();
    if !writes.iter().any(|write| write.succeeded().is_some()) {
        return Ok(Judgment::no_evidence("no write was acknowledged"));
    }
    if experiment.consistency() == Consistency::Eventual {
        for component in &components {
            if let Some(violation) = older_value(experiment, component, &writes)? {
                return Ok(PropertyViolation::of_problem(violation).into());
            }
        }
        // A user's own program may order writes by other rules.
        let is_built_in = matches!(experiment.settings.server_program, ServerProgram::Protocol(_));
        if let Some(violation) = lost_to_older(experiment, &operations)
            && is_built_in
        {
            return Ok(PropertyViolation::new(violation).into());
        }
    }
    if components.is_empty() {
        return Ok(Judgment::no_evidence("no server is running"));
    }
    let sizes: Vec<_> = components.iter().map(|component| component.servers().len().to_string()).collect();
    let groups = counted(components.len() as u64, "connected group");
    let description = format!("{groups}, of {} servers", sizes.join(" and "));
    let held = Judgment::held_for(components.len(), "group").described_as(description);
    let are_all_apart = experiment.servers.len() > 1 && components.iter().all(|group| group.servers().len() == 1);
    Ok(if are_all_apart { held.insufficient() } else { held })
}

/// Returns a key whose value at a connected group of servers is older than a write that one of them has acknowledged.
fn older_value(
    experiment: &mut Experiment,
    component: &Component,
    writes: &[&Call],
) -> Result<Option<Problem>, RunError> {
    let servers = component.servers();
    // The servers of the group agree, so it is enough to read the store of one.
    let Some(&first) = servers.first() else { return Ok(None) };
    let Inspected::Shown(store) = inspect(experiment, first, SimulatedCluster::inspect_store)? else { return Ok(None) };
    let held: BTreeMap<_, _> = store.into_iter().map(|(key, value)| (key.canonical().to_string(), value)).collect();
    // A damaged disk may have lost writes that its server had acknowledged, so these prove nothing.
    let is_intact = |server: &NodeName| servers.contains(server) && !experiment.cluster.has_damaged_disk(*server);
    let key_of = |write: &Call| write.operation().key().canonical().to_string();
    let mut newest: BTreeMap<String, (Stamp, &Call)> = BTreeMap::new();
    let is_acknowledged = |write: &&&Call| write.succeeded().is_some() && write.server.as_ref().is_some_and(is_intact);
    for write in writes.iter().filter(is_acknowledged) {
        let Some(stamp) = write.stamp() else { continue };
        let known = newest.entry(key_of(write)).or_insert((stamp, write));
        if stamp > known.0 {
            *known = (stamp, write);
        }
    }
    for (key, (stamp, acknowledged)) in newest {
        let found = held.get(&key);
        // The value that was found may come from this write or from a newer one, at any server. A write with an unknown
        // outcome has no stamp, and may be newer too.
        let may_be = |write: &&&Call| {
            let is_newer = match write.outcome {
                CallOutcome::Answered(_) => write.stamp().is_none_or(|other| other >= stamp),
                CallOutcome::Refused(_) => false,
                CallOutcome::Unknown => true,
            };
            is_newer && key_of(write) == key && write.written() == found
        };
        if !writes.iter().any(|write| may_be(&write)) {
            let found = found.map(|value| quoted(&value.canonical().to_string()));
            let found = found.map_or_else(|| "no value".to_owned(), |value| format!("the value `{value}`"));
            let text = format!(
                "on {first}, key `{}` has {found}, although the newer write `{}` was acknowledged at {} s",
                quoted(&key),
                quoted(&acknowledged.command()),
                acknowledged.ended.expect("the write succeeded").at
            );
            return Ok(Some(Problem::from(text).against([acknowledged.event])));
        }
    }
    Ok(None)
}

/// Returns a write that its server considers older than an operation that it had answered before the write began, in
/// words. The server's logical clock has then not followed the stamps that the server has seen.
fn lost_to_older(experiment: &Experiment, calls: &[Call]) -> Option<String> {
    let mut answers: Vec<_> = calls
        .iter()
        .filter_map(|call| {
            let server = call.server.filter(|server| !experiment.cluster.has_damaged_disk(*server))?;
            Some((call, call.succeeded()?, server, call.stamp()?))
        })
        .collect();
    answers.sort_by_key(|(_, answered, ..)| *answered);
    // The newest stamp that each server had answered for each key, with an entry for each time at which it changed. The
    // entries are in the order of time, which the binary search below needs.
    let mut newest: BTreeMap<_, Vec<(Stamp, Moment, &Call)>> = BTreeMap::new();
    for (call, answered, server, stamp) in &answers {
        let of_key = newest.entry((*server, call.operation().key())).or_default();
        if of_key.last().is_none_or(|(last, ..)| last < stamp) {
            of_key.push((*stamp, *answered, call));
        }
    }
    answers.iter().filter(|(call, ..)| call.written().is_some()).find_map(|(call, _, server, stamp)| {
        let of_key = &newest[&(*server, call.operation().key())];
        let before = of_key.partition_point(|(_, answered, _)| *answered < call.begun);
        let (_, answered, known) = of_key[..before].last().filter(|(known, ..)| known >= stamp)?;
        Some(format!(
            "{server} ordered the write `{}` before an operation that it had already completed at {} s: `{}`",
            quoted(&call.command()),
            answered.at,
            quoted(&known.command())
        ))
    })
}

/// The number of election timeouts within which clients must get answers.
const ELECTIONS: u64 = 20;

/// Returns the time within which clients must get answers.
pub(super) fn limit_of_elections(experiment: &Experiment) -> Span {
    limits::election_after(experiment.settings.largest_delay()).times(ELECTIONS)
}

pub(super) fn judge_progress(experiment: &mut Experiment, evidence: &Evidence) -> Result<Judgment, RunError> {
    let limit = limit_of_elections(experiment);
    let begin = experiment.cluster.now();
    clear_faults(experiment)?;
    // This wait would demand again what the user has switched off.
    let may_differ = experiment.settings.promises.get(CONVERGED) == Some(&false);
    if are_comparable(experiment) && !may_differ {
        let Stabilized { components, difference } = let_servers_agree(experiment, limit)?;
        end_rounds(experiment, &components)?;
        if let Some(difference) = difference {
            let text = format!("the servers did not converge within {limit}: {difference}");
            return Ok(unless_excused(
                experiment,
                evidence,
                begin,
                &experiment.servers(),
                PropertyViolation::new(text),
            ));
        }
    }
    let nodes = experiment.cluster.node_names();
    let clients: Vec<_> = nodes.into_iter().filter(|node| node.kind == NodeKind::Client).collect();
    if clients.is_empty() {
        return Ok(Judgment::no_evidence("there is no client to send requests"));
    }
    if let Some(FailedProbe { operation, text, has_wrong_value }) = ask_clients(experiment, &clients, begin + limit)? {
        let reason = format!("{text} (time limit: {limit})");
        let violation = PropertyViolation::of_kind(reason.clone(), |_| FailureKind::FailedProbe { reason, operation });
        // Faults can delay a response, but must not falsify it.
        if has_wrong_value && experiment.consistency() == Consistency::Consensus {
            return Ok(violation.into());
        }
        return Ok(unless_excused(experiment, evidence, begin, &experiment.cluster.node_names(), violation));
    }
    let took = Time(0) + (experiment.cluster.now() - begin);
    let description =
        format!("{} answered {took} s after all faults were lifted", counted(clients.len() as u64, "client"));
    Ok(Judgment::held_for(clients.len(), "client").described_as(description))
}

/// Returns a violation by these nodes, which is inconclusive if a fault could explain it. `begin` is the time at which
/// the check began.
fn unless_excused(
    experiment: &Experiment,
    evidence: &Evidence,
    begin: Time,
    nodes: &[NodeName],
    violation: PropertyViolation,
) -> Judgment {
    let links = |from, to| is_link_needed(&experiment.cluster, nodes, from, to);
    let scope = CheckScope { nodes, links: Some(&links), since: begin, attempts: FailedAttempts::Many };
    match find_excuse(experiment, scope).or_else(|| unfinished_work(experiment, evidence, begin)) {
        Some(excuse) => Judgment::inconclusive(format!("{}; this is inconclusive because {excuse}", violation.text)),
        None => violation.into(),
    }
}

/// Returns whether a fault of a link can disturb these nodes.
fn is_link_needed(cluster: &SimulatedCluster, nodes: &[NodeName], from: NodeName, to: NodeName) -> bool {
    // A server outside can still disturb the others, unless no message passes between them.
    let is_apart = |outsider: NodeName, insider: NodeName| {
        !outsider.is_server() || !cluster.is_running(outsider) || cluster.proxy.is_cut_both_ways(outsider, insider)
    };
    match [from, to].map(|node| nodes.contains(&node)) {
        [true, true] => true,
        [true, false] => !is_apart(to, from),
        [false, true] => !is_apart(from, to),
        [false, false] => false,
    }
}

/// Returns what the script has not let the cluster finish.
fn unfinished_work(experiment: &Experiment, evidence: &Evidence, begin: Time) -> Option<Excuse> {
    // Pending operations excuse servers only if some were answered during the check. Otherwise the servers are not
    // busy, but stuck.
    let is_answered = |call: &Call| call.succeeded().is_some_and(|answered| answered.at > begin);
    if experiment.operations.last_of_first_client().is_some() && evidence.operations().iter().any(is_answered) {
        return Some(Excuse::PendingOperations);
    }
    (experiment.members().len() > experiment.servers.len()).then_some(Excuse::MissingMembers)
}

/// An operation of [`ask_clients`] that did not get the right response.
pub(super) struct FailedProbe {
    pub operation: String,
    /// The operation, and what is wrong with its response.
    pub text: String,
    pub has_wrong_value: bool,
}

/// Lets each client put a new value, and get it again. Returns the first operation whose answer is wrong, or missing at
/// `deadline`.
pub(super) fn ask_clients(
    experiment: &mut Experiment,
    clients: &[NodeName],
    deadline: Time,
) -> Result<Option<FailedProbe>, RunError> {
    experiment.repetitions.progress_checks += 1;
    let value = Value::text(&experiment.repetitions.progress_checks.to_string());
    let key = |client: &NodeName| Value::text(&format!("verify/{client}"));
    let put = |client: &NodeName| Operation::Put { key: key(client), value: value.clone() };
    let get = |client: &NodeName| Operation::Get { key: key(client) };
    for operation in [&put as &dyn Fn(&NodeName) -> Operation, &get] {
        let mut tickets = Vec::new();
        for client in clients {
            tickets.push((client, submit(experiment, *client, operation(client))?));
        }
        for (client, ticket) in tickets {
            let completion = await_answer_until(experiment, ticket, deadline)?;
            let violation = match &completion {
                None => Some("got no response".to_owned()),
                // Under gossip a server may lack a write that the client has seen at another one. It reports this,
                // which is a correct answer.
                Some(Completion::Error(error)) if error.code == ErrorCode::DEPENDENCIES_NOT_SATISFIED => None,
                Some(completion @ Completion::Error(_)) => Some(format!("failed: {}", value_in_words(completion))),
                Some(Completion::Ok(ok)) => {
                    let wrong = ok.value.as_ref().filter(|read| **read != value);
                    wrong.map(|read| format!("returned the wrong value {}", quoted(&read.canonical().to_string())))
                }
            };
            if let Some(violation) = violation {
                let operation = operation(client).to_string();
                let text = format!("`{operation}` from {client} {violation}");
                let has_wrong_value = matches!(completion, Some(Completion::Ok(_)));
                return Ok(Some(FailedProbe { operation, text, has_wrong_value }));
            }
        }
    }
    Ok(None)
}

/// Heals the links and disks, calls off crashes, restarts dead servers and resumes paused ones. Delays, rates and
/// clocks stay as they are.
fn clear_faults(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.cluster.heal()?;
    experiment.cluster.call_off_crashes();
    restore_connections(experiment)?;
    let line = experiment.current_line();
    for server in experiment.servers() {
        if experiment.cluster.has_disk_fault(server) {
            experiment.cluster.set_disk_fault(server, DiskFault::Heal, line)?;
        }
        if experiment.cluster.is_paused(server) {
            experiment.cluster.resume(server)?;
        }
        if !experiment.cluster.is_alive(server) {
            experiment.restart(server)?;
        }
    }
    // Under gossip a client loses its server when the server dies, and does not get it back when the server restarts.
    let servers = experiment.servers_taking(RequestKinds::NodeProtocol);
    let clients = experiment.cluster.node_names().into_iter().filter(|node| node.kind == NodeKind::Client);
    for (client, server) in clients.collect::<Vec<_>>().into_iter().zip(servers.iter().cycle()) {
        if experiment.servers_of(client).is_empty() {
            experiment.join(client, *server)?;
        }
    }
    settle(experiment)
}
