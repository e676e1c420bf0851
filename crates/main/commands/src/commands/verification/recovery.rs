//! Checks that let time pass: whether connected servers reach the same state, and whether clients get answers once
//! faults are cleared.

use std::collections::BTreeMap;

use splitbrain_checker::history::{Call, CallOutcome, Moment};
use splitbrain_core::base::{NodeKind, NodeName, Span, Time, counted, limits};
use splitbrain_core::fault::{DiskFault, ProbePurpose};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::{FailureKind, Problem, Purpose};
use splitbrain_core::wire::{Completion, ErrorCode, Stamp};
use splitbrain_core::wording::Disagreement;
use splitbrain_protocols::Consistency;
use splitbrain_system::{Component, Evidence, Inspected, OperationTicket, PollPauses, Stabilized, quoted};

use crate::commands::actions::await_actions;
use crate::commands::operations::{printed_value, submit};
use crate::commands::stabilization::how_to_report_digest;
use crate::commands::verification::chains::{has_opaque_blocks, shown_chains};
use crate::commands::verification::lost_writes::describe_value;
use crate::commands::verification::{PropertyOutcome, PropertyViolation};
use crate::commands::workloads::describe_misunderstanding;
use crate::dump_reliance::rely_on_dumps;
use crate::execution::{await_consoles, restore_connections, settle, wait};
use crate::judge::{ActiveFaults, CheckScope, Excuse, FailedAttempts, ResponseCheck};
use crate::readiness::await_readiness;
use crate::start_lines::type_start_lines;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, ServerProgram, SimulatedCluster, SystemPart};

/// The name of the check that servers come to hold the same.
pub(super) const CONVERGED: &str = "converged";
/// The name of the check that clients get answers once faults are cleared.
pub(super) const PROGRESS: &str = "progress";

/// Returns whether any server reports a digest of its state, or shows dumps. User programs need not.
fn are_comparable(experiment: &Experiment) -> bool {
    experiment.system().has_dumps()
        || experiment.system().joined_servers().iter().any(|server| experiment.cluster().digest(*server).is_some())
}

pub(super) fn check_convergence(experiment: &mut Experiment, evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    if !experiment.system().joined_servers().iter().any(|server| experiment.cluster().is_alive(*server)) {
        return Ok(PropertyOutcome::no_evidence("no server is running"));
    }
    if !are_comparable(experiment) {
        let how = if experiment.settings().is_sampled() {
            "if `run` has the option `store` or `chain`"
        } else {
            how_to_report_digest(experiment)
        };
        return Ok(PropertyOutcome::no_evidence(format!(
            "no server reports its state for comparison; a server does so {how}"
        )));
    }
    let limit = experiment.system().convergence_limit();
    let begin = experiment.cluster().now();
    let Stabilized { components, difference, are_dumps_empty } = experiment.client().let_servers_agree(limit)?;
    experiment.client().end_rounds(&components)?;
    match difference {
        // Under consensus, servers promise nothing if no connected group has a majority.
        Some(difference) if components.is_empty() => return Ok(PropertyOutcome::NotApplicable(difference.to_string())),
        // Only different states are a violation. Operations that still wait to be decided are none.
        Some(difference)
            if experiment.system().has_dumps() || !components.iter().all(|it| it.agrees(experiment.cluster())) =>
        {
            let violation = describe_divergence(limit, &difference);
            let differing = components.iter().filter(|component| !component.agrees(experiment.cluster()));
            let servers: Vec<_> = differing.flat_map(Component::servers).collect();
            return Ok(unless_excused(experiment, evidence, begin, &servers, violation));
        }
        Some(_) | None => {}
    }
    let operations = evidence.operations();
    let writes: Vec<_> = operations.iter().filter(|operation| operation.written().is_some()).collect();
    rely_on_dumps(experiment, &experiment.system().compared_views())?;
    if are_dumps_empty {
        return Ok(PropertyOutcome::no_evidence("every server has shown an empty state"));
    }
    // A dump with entries shows that something has written, if only a command at a node.
    if !experiment.system().has_dumps() && !writes.iter().any(|write| write.succeeded().is_some()) {
        return Ok(PropertyOutcome::no_evidence("no write was acknowledged"));
    }
    if experiment.consistency() == Consistency::Eventual
        && let Some(violation) = lost_write(experiment, &components, &operations, &writes)?
    {
        return Ok(violation.into());
    }
    if components.is_empty() {
        return Ok(PropertyOutcome::no_evidence("no server is running"));
    }
    let sizes: Vec<_> = components.iter().map(|component| component.servers().len().to_string()).collect();
    let groups = counted(components.len() as u64, "connected group");
    let description = format!("{groups}, of {} servers", sizes.join(" and "));
    let held = PropertyOutcome::held_for(components.len(), "group").described_as(description);
    let are_all_apart =
        experiment.system().joined_servers().len() > 1 && components.iter().all(|group| group.servers().len() == 1);
    Ok(if are_all_apart { held.insufficient() } else { held })
}

/// Compares the servers after `progress`, or after a recovery that `has_changed` them. Returns the outcome unless they
/// agree.
pub(super) fn compare_recovered(
    experiment: &mut Experiment,
    evidence: &Evidence,
    has_changed: bool,
) -> Result<Option<PropertyOutcome>, RunError> {
    let is_eventual = experiment.consistency() == Consistency::Eventual;
    // `converged` and `progress` have compared dumps last. But `progress` has compared digests before its writes, when
    // restarted servers may agree only because none has committed anything yet.
    let is_piped = experiment.settings().server_program.piped().is_some();
    if !has_changed && !is_piped || Reach::now(experiment).obstacle.is_some() {
        return Ok(None);
    }
    // Servers that imitate the blocks of the built-in gossip servers each have a chain of their own.
    let compares_chains = is_eventual && is_piped && has_opaque_blocks(&shown_chains(experiment)?);
    let compares_state = are_comparable(experiment) && (has_changed || !is_eventual);
    if !compares_chains && !compares_state {
        return Ok(None);
    }
    experiment.begin_stage("compare the servers")?;
    experiment.judge_mut().begin_check();
    let begin = experiment.cluster().now();
    let limit = if is_eventual { experiment.system().convergence_limit() } else { progress_limit(experiment) };
    let Stabilized { components, mut difference, .. } = experiment.client().let_servers_agree(limit)?;
    experiment.client().end_rounds(&components)?;
    // Requests that still wait to be decided are no difference.
    difference.take_if(|it| !experiment.settings().is_sampled() && !matches!(it, Disagreement::Digests(_)));
    difference.take_if(|_| !compares_state);
    if compares_chains && difference.is_none() {
        difference = experiment.client().await_equal_dumps(limit)?.difference;
    }
    let Some(difference) = difference else {
        rely_on_dumps(experiment, &experiment.system().compared_views())?;
        return Ok(None);
    };
    let violation = describe_divergence(limit, &difference);
    Ok(Some(unless_excused(experiment, evidence, begin, &experiment.system().replicas(), violation)))
}

fn describe_divergence(limit: Span, difference: &Disagreement) -> PropertyViolation {
    let kind = FailureKind::Divergence { difference: difference.to_string() };
    PropertyViolation::of_kind(format!("the servers did not converge within {limit}: {difference}"), |_| kind)
}

/// Under gossip, returns a violation if the servers agree, but on a value that should have lost to a later write.
fn lost_write(
    experiment: &mut Experiment,
    components: &[Component],
    operations: &[Call],
    writes: &[&Call],
) -> Result<Option<PropertyViolation>, RunError> {
    for component in components {
        if let Some(problem) = stale_value(experiment, component, writes)? {
            return Ok(Some(PropertyViolation::of_problem(problem)));
        }
    }
    // A user's own program may order writes by other rules.
    if !matches!(experiment.settings().server_program, ServerProgram::Protocol(_)) {
        return Ok(None);
    }
    Ok(misordered_write(experiment, operations).map(PropertyViolation::new))
}

/// Returns a key whose value at a connected group of servers is older than a write that one of them has acknowledged.
fn stale_value(
    experiment: &mut Experiment,
    component: &Component,
    writes: &[&Call],
) -> Result<Option<Problem>, RunError> {
    let servers = component.servers();
    // The servers of the group agree, so it is enough to read the store of one.
    let Some(&first) = servers.first() else { return Ok(None) };
    let Inspected::Shown(store) = experiment.system_mut().inspect(first, SimulatedCluster::inspect_store)? else {
        return Ok(None);
    };
    let held: BTreeMap<_, _> = store.into_iter().map(|(key, value)| (key.canonical().to_string(), value)).collect();
    // A damaged disk may have lost writes that its server had acknowledged, so these prove nothing.
    let is_intact = |server: &NodeName| servers.contains(server) && !experiment.cluster().has_damaged_disk(*server);
    let key_of = |write: &Call| write.operation().key().canonical().to_string();
    let mut newest: BTreeMap<String, (Stamp, &Call)> = BTreeMap::new();
    for write in writes {
        if write.succeeded().is_none() || !write.server.as_ref().is_some_and(is_intact) {
            continue;
        }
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
        let explains_value = |write: &Call| {
            let is_newer = match write.outcome {
                CallOutcome::Answered(_) => write.stamp().is_none_or(|other| other >= stamp),
                CallOutcome::Refused(_) => false,
                CallOutcome::Unknown => true,
            };
            is_newer && key_of(write) == key && write.written() == found
        };
        if !writes.iter().copied().any(explains_value) {
            let found = describe_value(found);
            let text = format!(
                "on {first}, key `{}` has {found}, although the newer write `{}` was acknowledged at {}",
                quoted(&key),
                quoted(&acknowledged.command()),
                acknowledged.ended.expect("the write succeeded").at.in_words()
            );
            return Ok(Some(Problem::from(text).against([acknowledged.event])));
        }
    }
    Ok(None)
}

/// A successful operation, with the logical timestamp that its server gave it.
struct StampedCall<'c> {
    call: &'c Call,
    answered: Moment,
    server: NodeName,
    stamp: Stamp,
}

impl<'c> StampedCall<'c> {
    fn of(call: &'c Call) -> Option<Self> {
        Some(Self { call, server: call.server?, answered: call.succeeded()?, stamp: call.stamp()? })
    }
}

/// Returns a write that its server considers older than an operation that it had answered before the write began, in
/// words. The server's logical clock has then not followed the stamps that the server has seen.
fn misordered_write(experiment: &Experiment, calls: &[Call]) -> Option<String> {
    let mut responses: Vec<_> = calls.iter().filter_map(StampedCall::of).collect();
    // A server with a damaged disk may have forgotten its clock.
    responses.retain(|response| !experiment.cluster().has_damaged_disk(response.server));
    responses.sort_by_key(|response| response.answered);
    // The newest stamp that each server had answered for each key, with an entry for each time at which it changed. The
    // entries are in the order of time, which the binary search below needs.
    let mut newest: BTreeMap<_, Vec<&StampedCall<'_>>> = BTreeMap::new();
    for response in &responses {
        let of_key = newest.entry((response.server, response.call.operation().key())).or_default();
        if of_key.last().is_none_or(|last| last.stamp < response.stamp) {
            of_key.push(response);
        }
    }
    for write in responses.iter().filter(|response| response.call.written().is_some()) {
        let server = write.server;
        let of_key = &newest[&(server, write.call.operation().key())];
        let before = of_key.partition_point(|earlier| earlier.answered < write.call.begun);
        if let Some(earlier) = of_key[..before].last()
            && earlier.stamp >= write.stamp
        {
            return Some(format!(
                "{server} ordered the write `{}` before an operation that it had already completed at {} s: `{}`",
                quoted(&write.call.command()),
                earlier.answered.at,
                quoted(&earlier.call.command())
            ));
        }
    }
    None
}

/// The number of election timeouts within which clients must get answers.
const ELECTIONS: u64 = 20;

/// Returns the time within which clients must get answers.
pub(super) fn progress_limit(experiment: &Experiment) -> Span {
    if experiment.settings().is_sampled() {
        // Their election timeouts are unknown.
        return experiment.system().convergence_limit();
    }
    limits::election_after(experiment.settings().largest_delay()).times(ELECTIONS)
}

pub(super) fn check_progress(experiment: &mut Experiment, evidence: &Evidence) -> Result<PropertyOutcome, RunError> {
    let limit = progress_limit(experiment);
    let begin = experiment.cluster().now();
    clear_faults(experiment)?;
    // This wait would demand again what the user has switched off.
    let may_differ = experiment.settings().promises.get(CONVERGED) == Some(&false);
    if are_comparable(experiment)
        && !may_differ
        && let Some(violation) = find_divergence(experiment, limit)?
    {
        return Ok(unless_excused(experiment, evidence, begin, &experiment.system().servers(), violation));
    }
    let nodes = experiment.cluster().node_names();
    let clients: Vec<_> = nodes.into_iter().filter(|node| can_probe(experiment, *node)).collect();
    if clients.is_empty() {
        return Ok(PropertyOutcome::no_evidence("there is no client to send requests"));
    }
    if let Some(FailedProbe { operation, text, has_wrong_value }) = probe_clients(experiment, &clients, begin + limit)?
    {
        let reason = format!("{text} (time limit: {limit})");
        let violation = PropertyViolation::of_kind(reason.clone(), |_| FailureKind::FailedProbe { reason, operation });
        // Faults can delay a response, but must not falsify it.
        let promised = ResponseCheck::promised_by(&experiment.settings().server_program);
        if has_wrong_value && promised == ResponseCheck::Linearizable {
            return Ok(violation.into());
        }
        if let Some(doubt) = doubt_about_responses(experiment) {
            return Ok(PropertyOutcome::inconclusive(doubt));
        }
        return Ok(unless_excused(experiment, evidence, begin, &experiment.cluster().node_names(), violation));
    }
    let took = (Time(0) + (experiment.cluster().now() - begin)).in_words();
    // These operations may have been the first of their kind.
    if experiment.system().has_dumps()
        && !may_differ
        && let Some(mut violation) = find_divergence(experiment, limit)?
    {
        violation.text += "\nthey agreed until each client wrote and read a key for this check";
        return Ok(unless_excused(experiment, evidence, begin, &experiment.system().servers(), violation));
    }
    let description =
        format!("{} answered {took} after all faults were cleared", counted(clients.len() as u64, "client"));
    Ok(PropertyOutcome::held_for(clients.len(), "client").described_as(description))
}

/// Lets the servers agree, and returns a violation if they do not within `limit`.
fn find_divergence(experiment: &mut Experiment, limit: Span) -> Result<Option<PropertyViolation>, RunError> {
    let Stabilized { components, difference, .. } = experiment.client().let_servers_agree(limit)?;
    experiment.client().end_rounds(&components)?;
    Ok(difference.map(|difference| describe_divergence(limit, &difference)))
}

/// Returns a violation by these nodes, which is inconclusive if a fault could explain it. `begin` is the time at which
/// the check began.
pub(super) fn unless_excused(
    experiment: &Experiment,
    evidence: &Evidence,
    begin: Time,
    nodes: &[NodeName],
    violation: PropertyViolation,
) -> PropertyOutcome {
    let links = |from, to| is_link_needed(experiment.cluster(), nodes, from, to);
    let scope = CheckScope { nodes, links: Some(&links), since: begin, attempts: FailedAttempts::Many };
    match experiment.find_excuse(scope).or_else(|| unfinished_work(experiment, evidence, begin)) {
        Some(excuse) => {
            PropertyOutcome::inconclusive(format!("{}; this is inconclusive because {excuse}", violation.text))
        }
        None => violation.into(),
    }
}

/// Returns why an operation without a result proves nothing: a node has responded, but was not understood.
pub(super) fn doubt_about_responses(experiment: &Experiment) -> Option<String> {
    let mut nodes = experiment.cluster().node_names().into_iter();
    nodes.find_map(|node| describe_misunderstanding(experiment, node))
}

/// Returns whether a fault of a link can disturb these nodes.
fn is_link_needed(cluster: &SimulatedCluster, nodes: &[NodeName], from: NodeName, to: NodeName) -> bool {
    // A server outside can still disturb the others, unless no message passes between them.
    let is_apart = |outsider: NodeName, insider: NodeName| {
        !outsider.is_server() || !cluster.is_running(outsider) || cluster.is_cut_both_ways(outsider, insider)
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
    // The operations of the check itself excuse nothing.
    let operations = evidence.operations_of_joined_clients();
    let is_pending = |call: &Call| call.ended.is_none() && !experiment.settings().is_probe_key(call.operation().key());
    if operations.iter().any(is_pending) && last_answer_to_script(experiment, evidence).is_some_and(|at| at > begin) {
        return Some(Excuse::PendingOperations);
    }
    if experiment.system().members().len() > experiment.system().joined_servers().len() {
        Some(Excuse::MissingMembers)
    } else {
        None
    }
}

/// Returns when an operation other than a probe has last succeeded.
fn last_answer_to_script(experiment: &Experiment, evidence: &Evidence) -> Option<Time> {
    let operations = evidence.operations();
    let of_script = operations.iter().filter(|call| !experiment.settings().is_probe_key(call.operation().key()));
    of_script.filter_map(|call| Some(call.succeeded()?.at)).max()
}

/// Returns a write of a new value to the key that a client has for probes.
pub fn next_probe(experiment: &mut Experiment, client: NodeName) -> Operation {
    Operation::Put { key: experiment.settings().probe_key(client), value: experiment.system_mut().next_probe_value() }
}

/// An operation of [`probe_clients`] that did not get the right response.
pub(super) struct FailedProbe {
    pub operation: String,
    /// The operation, and what is wrong with its response.
    pub text: String,
    pub has_wrong_value: bool,
}

/// Returns whether a node is a client that can write.
pub fn can_probe(experiment: &Experiment, node: NodeName) -> bool {
    node.kind == NodeKind::Client
        && experiment.cluster().runs_program(node)
        && experiment.system().offers(node, SystemPart::Put)
}

/// Lets each client put a new value, and get it again. Returns the first operation whose answer is wrong, or missing at
/// `deadline`.
pub(super) fn probe_clients(
    experiment: &mut Experiment,
    clients: &[NodeName],
    deadline: Time,
) -> Result<Option<FailedProbe>, RunError> {
    let value = experiment.system_mut().next_probe_value();
    let keys: BTreeMap<_, _> =
        clients.iter().map(|client| (*client, experiment.settings().probe_key(*client))).collect();
    let key = |client: &NodeName| keys[client].clone();
    let put = |client: &NodeName| Operation::Put { key: key(client), value: value.clone() };
    let get = |client: &NodeName| Operation::Get { key: key(client) };
    for operation in [&put as &dyn Fn(&NodeName) -> Operation, &get] {
        let mut tickets = Vec::new();
        for client in clients {
            if !experiment.system().offers(*client, SystemPart::of(&operation(client))) {
                continue;
            }
            tickets.push((client, submit(experiment, *client, operation(client), Purpose::Probe)?));
        }
        for (client, ticket) in tickets {
            let completion = await_probe(experiment, *client, &operation(client), &value, ticket, deadline)?;
            if let Some(violation) = probe_violation(completion.as_ref(), &value, experiment.consistency()) {
                let operation = operation(client).to_string();
                let mut text = format!("`{operation}` from {client} {violation}");
                if let Some(cause) = experiment.system().sessions().last_timeout_of(*client) {
                    text += &format!("; the last attempt: {cause}");
                }
                experiment.set_failed_client(*client);
                let has_wrong_value = completion.as_ref().is_some_and(claims_other_state);
                return Ok(Some(FailedProbe { operation, text, has_wrong_value }));
            }
        }
    }
    Ok(None)
}

/// Waits for an operation of [`probe_clients`]. A client with a network gives up a write whose result is unknown, as
/// during an election. Writing the same value again does no harm, so it does that until `deadline`. A read that may be
/// stale is repeated too, until it finds `value`.
fn await_probe(
    experiment: &mut Experiment,
    client: NodeName,
    operation: &Operation,
    value: &Value,
    mut ticket: OperationTicket,
    mut deadline: Time,
) -> Result<Option<Completion>, RunError> {
    let limit = progress_limit(experiment);
    let begin = experiment.cluster().now();
    let mut pauses = PollPauses::default();
    let mut stale = None;
    let uses_driver = experiment.system().uses_driver(client);
    loop {
        let completion = experiment.client().await_answer_until(ticket, deadline)?;
        // A probe that has waited behind operations of the script gets its time after the last of them.
        if completion.is_none()
            && let Some(evidence) = experiment.system().evidence().filter(|_| experiment.workloads().running.is_none())
            && let Some(last) = last_answer_to_script(experiment, evidence).filter(|last| *last > begin)
            && last + limit > deadline
        {
            deadline = last + limit;
            continue;
        }
        // Nobody repeats what a driver has refused.
        let is_transient =
            |code| code == ErrorCode::TIMEOUT || uses_driver && code == ErrorCode::TEMPORARILY_UNAVAILABLE;
        let is_unknown = matches!(&completion, Some(Completion::Error(error)) if is_transient(error.code));
        let now = experiment.cluster().now();
        let is_stale = experiment.settings().server_program.has_stale_reads()
            && completion.as_ref().is_some_and(claims_other_state)
            && probe_violation(completion.as_ref(), value, Consistency::Consensus).is_some();
        let is_repeated = is_stale || is_unknown && experiment.cluster().capabilities(client).network;
        if !is_repeated || now >= deadline {
            // The last read may have begun just before the deadline.
            return Ok(completion.or(stale));
        }
        stale = if is_stale { completion } else { None };
        wait(experiment, pauses.next(now, deadline))?;
        ticket = submit(experiment, client, operation.clone(), Purpose::Probe)?;
    }
}

/// Returns whether a wrong response says something about the server's state, and not only that it cannot respond.
fn claims_other_state(completion: &Completion) -> bool {
    match completion {
        Completion::Ok(_) => true,
        Completion::Error(error) => {
            [ErrorCode::DEPENDENCIES_NOT_SATISFIED, ErrorCode::KEY_DOES_NOT_EXIST].contains(&error.code)
        }
    }
}

/// Returns what is wrong with the response to a put or a get of `value`.
fn probe_violation(completion: Option<&Completion>, value: &Value, consistency: Consistency) -> Option<String> {
    let is_eventual = consistency == Consistency::Eventual;
    match completion {
        None => Some("got no response".to_owned()),
        // Under gossip a server may lack a write that the client has seen at another one. It reports this,
        // which is a correct answer.
        Some(Completion::Error(error)) if is_eventual && error.code == ErrorCode::DEPENDENCIES_NOT_SATISFIED => None,
        Some(completion @ Completion::Error(_)) => Some(format!("failed: {}", printed_value(completion))),
        Some(Completion::Ok(ok)) => {
            // The response to a put has no value.
            let read = ok.value.as_ref()?;
            if read == value {
                return None;
            }
            Some(format!("returned the wrong value {}", quoted(&read.canonical().to_string())))
        }
    }
}

/// The servers that the faults in force leave to a check.
pub(super) struct Reach {
    /// Those that run, and have no fault that work could set off.
    pub servers: Vec<NodeName>,
    /// A fault that keeps servers away or apart, as a clause that can follow "because".
    pub obstacle: Option<String>,
    faults: ActiveFaults,
}

impl Reach {
    /// Returns all replicas, whatever their links do.
    pub fn whole(experiment: &Experiment) -> Self {
        Self { servers: experiment.system().replicas(), obstacle: None, faults: ActiveFaults::default() }
    }

    pub fn now(experiment: &Experiment) -> Self {
        let cluster = experiment.cluster();
        let fault_of = |server: NodeName| {
            if !cluster.is_running(server) || !cluster.runs_program(server) {
                Some(experiment.render(Excuse::NotRunning(server)))
            } else if cluster.has_pending_crash(server) {
                Some(experiment.render(format_args!("a crash of {server} is scheduled")))
            } else if cluster.has_disk_fault(server) {
                Some(experiment.render(format_args!("the disk of {server} has a fault")))
            } else {
                None
            }
        };
        let faults = experiment.active_faults();
        let mut servers = experiment.system().replicas();
        // Servers of other services may be what the replicas keep their data in.
        let obstacle = experiment.system().servers().into_iter().find_map(fault_of);
        let obstacle = obstacle.or_else(|| Some(experiment.render(faults.separation_of_servers()?)));
        servers.retain(|server| fault_of(*server).is_none());
        Self { servers, obstacle, faults }
    }

    /// Returns whether a fault may lose or hold a message between two nodes.
    pub fn separates(&self, one: NodeName, other: NodeName) -> bool {
        self.faults.separates(one, other)
    }

    /// Returns whether the writes that `other` has acknowledged can reach a server.
    pub fn connects(&self, server: NodeName, other: NodeName) -> bool {
        self.servers.contains(&other) && !self.faults.separates(server, other)
    }
}

/// Ends all faults, when nothing of the script follows. Returns whether a fault had kept servers away or apart.
pub(super) fn recover_for_good(experiment: &mut Experiment) -> Result<bool, RunError> {
    // What the script has begun must end under the script's faults.
    experiment.client().await_pending_operations()?;
    while let Some(due) = experiment.intercepts().next_due() {
        wait(experiment, due.max(experiment.cluster().now()) - experiment.cluster().now())?;
    }
    // The work of a check must not count as the event that the script has waited for.
    let unused = experiment.take_unused_conditions();
    experiment.warn_of_unused(unused)?;
    let had_obstacle = Reach::now(experiment).obstacle.is_some();
    let faults = experiment.active_faults();
    if had_obstacle || !faults.links.is_empty() || !faults.failing_lookups.is_empty() {
        experiment.begin_stage("end all faults")?;
        clear_faults(experiment)?;
        experiment.cluster_mut().reset_pace();
    }
    await_actions(experiment)?;
    Ok(had_obstacle)
}

/// Heals the links and disks, cancels crashes, restarts dead servers and resumes paused ones. Delays, rates and
/// clocks stay as they are.
fn clear_faults(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.cluster_mut().heal()?;
    experiment.cluster_mut().call_off_crashes();
    restore_connections(experiment)?;
    let line = experiment.current_line();
    for server in experiment.system().servers() {
        if experiment.cluster().has_disk_fault(server) {
            experiment.cluster_mut().set_disk_fault(server, DiskFault::Heal, line)?;
        }
        if experiment.cluster().is_paused(server) {
            experiment.cluster_mut().probe_node(server, ProbePurpose::Comparison);
            let unused = experiment.cluster_mut().resume(server)?;
            experiment.warn_of_unused(unused)?;
        }
        if !experiment.cluster().runs_program(server) {
            experiment.restart(server)?;
        }
    }
    for client in experiment.cluster().node_names() {
        if experiment.system().uses_driver(client) && experiment.cluster().is_paused(client) {
            let unused = experiment.cluster_mut().resume(client)?;
            experiment.warn_of_unused(unused)?;
        }
    }
    experiment.system_mut().sessions_mut().note_fault();
    await_actions(experiment)?;
    await_readiness(experiment, None)?;
    await_consoles(experiment)?;
    type_start_lines(experiment)?;
    // Under gossip a client may still lack a server, as after `killServer` and `joinServer`.
    let servers = experiment.system().replicas();
    let mut clients = experiment.cluster().node_names();
    clients.retain(|node| node.kind == NodeKind::Client);
    for (client, server) in clients.into_iter().zip(servers.iter().cycle()) {
        if experiment.system().servers_of(client).is_empty() {
            experiment.system_mut().join(client, *server)?;
        }
    }
    settle(experiment)
}
