//! `workload` with `require`, and `call`: requests of clients that the master itself runs.

use serde_json::Value as Json;
use splitbrain_checker::history::{Call, CallOutcome, Moment};
use splitbrain_checker::workload::{
    ConsistencyModel, FIGURES, Figure, NO_ACKNOWLEDGED_WRITE, NO_SUCCESSFUL_READ, Topology, WORKLOADS, Workload,
    WorkloadKind, WorkloadOptions, WriteEvidence, common_figures, has_only_failed_reads, is_conclusive, number_above,
    what_never_succeeded, workload_of_request,
};
use splitbrain_core::base::{NodeName, Span, Time, beginning, counted, limits};
use splitbrain_core::gap::{Gap, GapKind, Impact, REMEDIES};
use splitbrain_core::gateway::Access;
use splitbrain_core::trace::{FailureKind, Problem, WorkloadTag};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{
    Choice, Choices, CommandInfo, Count, Decimal, Duration, Object, Phase, Server, Servers, arguments,
};

use crate::cluster::{RequestKinds, RunError, SimulatedCluster};
use crate::experiment::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::experiment::excuses::{
    Excuse, FailedAttempts, has_distorted_timers, has_late_messages, has_wrong_time, link_excuse,
};
use crate::experiment::execution::{advance, advance_or_idle, wait};
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::{
    CheckOutcome, CheckViolation, Evidence, Experiment, FinishedWorkload, Pace, PlannedRead, ReadBack, Settings,
    UndecidedCause, WorkloadClient, WorkloadRun,
};

/// The duration of a workload, unless the script sets another.
const TIME: Span = Span::seconds(10);
/// The number of requests per second, in thousandths, unless the script sets another.
const RATE: u64 = 5_000;
/// The time in which the cluster can recover before the final requests.
const RECOVERY: Span = Span::seconds(10);
/// How often a final request is repeated if its adapter fails, which may only have had a broken connection.
const ADAPTER_RETRIES: usize = 3;
/// How many clients read back from each server at once, unless the workload has more.
const READERS: usize = 4;
/// What to do about a workload that had too little to check.
const MORE_REQUESTS: &str = "increase `rate` or `time`";
const MORE_SUCCESSES: &str = "increase `rate` or `time`, and check that the servers respond once the faults are over";

arguments! {
    /// `workload NAME [rate=RATE] [time=TIME] [clients=CLIENTS] …`
    pub struct BeginWorkload {
        name: WorkloadKindChoice,
        rate: Option<Decimal> => key_and_name("rate", "RATE"),
        time: Option<Duration> => key_and_name("time", "TIME"),
        clients: Option<Count> => key_and_name("clients", "CLIENTS"),
        topology: Option<TopologyChoice> => key_and_name("topology", "TOPOLOGY"),
        model: Option<ConsistencyModelChoice> => key_and_name("model", "MODEL"),
        keys: Option<Count> => key_and_name("keys", "KEYS"),
        length: Option<Count> => key_and_name("length", "LENGTH"),
        writes: Option<Count> => key_and_name("writes", "WRITES"),
        at: Option<AdapterPlace> => key_and_name("at", "PLACE"),
        servers: Option<Servers> => key_and_name("servers", "SERVERS"),
    }
}

/// The nodes at which the adapters of a workload run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdapterPlace {
    Servers,
    Clients,
}

impl Choices for AdapterPlace {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("servers", Self::Servers), Choice::word("clients", Self::Clients)]
    }
}

/// The words for a [`WorkloadKind`].
pub struct WorkloadKindChoice;

impl Choices for WorkloadKindChoice {
    type Chosen = &'static WorkloadKind;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        WORKLOADS.iter().map(|kind| Choice::word(kind.name, kind)).collect()
    }
}

/// The words for a [`Topology`].
pub struct TopologyChoice;

impl Choices for TopologyChoice {
    type Chosen = Topology;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        Topology::ALL.iter().map(|(name, topology)| Choice::word(name, *topology)).collect()
    }
}

/// The words for a [`ConsistencyModel`].
pub struct ConsistencyModelChoice;

impl Choices for ConsistencyModelChoice {
    type Chosen = ConsistencyModel;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        ConsistencyModel::ALL.into_iter().map(|model| Choice::word(model.name, model)).collect()
    }
}

impl Command for BeginWorkload {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "workload",
            phase: Phase::TakesTime,
            summary: "Start a workload that runs during the next commands, and check its results.",
            details: "The workload creates its own clients. The script continues while the workload runs, so `wait`, \
                      faults and other commands run concurrently with the requests. RATE is the number of requests per \
                      second (5 by default), TIME is the duration (10s by default), and CLIENTS is the number of \
                      clients (one per server by default). If the script ends or reaches a `require` command before \
                      TIME has passed, the script waits for the workload to finish. Some workloads check the servers' \
                      final state. Their clients wait ten more seconds for the servers to settle, and then read that \
                      state. Then the verdict and the metrics are printed. TOPOLOGY is the topology that the broadcast \
                      workload sends to the servers. MODEL is the consistency model that transactions must satisfy \
                      (strict-serializable by default). The transaction workloads and the kafka workload use KEYS keys \
                      at a time. Once a key has been written WRITES times, they replace it with a new key. A \
                      transaction has at most LENGTH micro-operations. If the `run` line has an `adapter`, PLACE says where the \
                      adapters run: at their servers (by default), or at the client nodes, where network faults can \
                      separate them from their servers. With SERVERS, such as a named service, only those servers get \
                      requests.",
            glossary: WORKLOADS.iter().map(|kind| (kind.name, kind.summary)).collect(),
            example: "workload lin-kv rate=10 time=20s",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn prepare(&self, settings: &mut Settings) {
        // What joined clients write is no invention of the servers.
        settings.wants_evidence |= !settings.clients.is_empty();
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        // Only one workload runs at a time.
        finish_workload(experiment)?;
        let resolve = |targets| resolve_targets(experiment, statement, targets, |_, _| true);
        let targets = self.servers.as_deref().map(resolve).transpose()?;
        let NodeNeeds { requests, client_adapters: at_clients, .. } = self.facts().needs;
        let access_of = |node: &NodeName| experiment.cluster.spec_of(*node)?.access.as_ref();
        let has_adapter = |node: &NodeName| matches!(access_of(node), Some(Access::Adapter(_)));
        // If only client nodes have an adapter, it is meant for all servers.
        let is_for_all = at_clients && !experiment.servers.iter().any(has_adapter);
        let request_kinds = if is_for_all { RequestKinds::Nothing } else { requests };
        let servers = addressed_servers(experiment, request_kinds, at_clients, targets.as_deref());
        if let Some(&server) = targets.iter().flatten().find(|target| !servers.contains(target)) {
            return report_unreachable(experiment, server);
        }
        if let Some(failure) = obstacle(&experiment.cluster, &servers) {
            return experiment.report_finding(&failure);
        }
        let has_adapters = at_clients || servers.iter().any(has_adapter);
        // The commands `read` and `write` cannot express compare-and-set.
        let has_cas =
            at_clients || !servers.iter().any(|server| matches!(access_of(server), Some(Access::Commands(_))));
        // The clients of another service have that service's adapter.
        let fits = |client: &NodeName| {
            targets.is_none() || is_for_all || servers.iter().any(|server| access_of(server) == access_of(client))
        };
        let client_nodes = experiment.settings.clients.iter().copied().filter(has_adapter).filter(fits);
        let client_nodes: Vec<_> =
            client_nodes.filter(|node| at_clients && experiment.cluster.is_alive(*node)).collect();
        if at_clients && client_nodes.is_empty() {
            return experiment.report_finding(&CommandFailure::NoClientNodes);
        }
        let clients = self.clients.map_or(servers.len(), |clients| usize::try_from(clients).unwrap_or(usize::MAX));
        let clients = clients.clamp(1, limits::CLUSTER_CLIENTS as usize);
        let pace = Pace {
            rate: self.rate.unwrap_or(RATE),
            clients,
            time: self.time.unwrap_or(TIME),
            timeout: Pace::timeout_for(experiment.settings.largest_delay()),
        };
        let options = WorkloadOptions {
            servers,
            topology: self.topology.unwrap_or_default(),
            consistency: self.model.unwrap_or_default(),
            has_cas,
            keys: self.keys.unwrap_or(10),
            transaction_length: self.length.unwrap_or(4),
            writes_to_a_key: self.writes.unwrap_or(16),
            first_number: number_above(experiment.workloads.other_calls.iter().map(Call::body)),
            initial: Json::Null,
        };
        let mut workload = (self.name.make)(&options);
        for option in self.given_options().filter(|option| !workload.used_options().contains(option)) {
            let text = format!("the option `{option}` has no effect on the {} workload", self.name.name);
            experiment.report_gap(Gap::warning(GapKind::NoEffect, text))?;
        }
        experiment.reports.tested_workloads.insert(self.name.name);
        workload.note_others(&experiment.workloads.other_calls);
        if let Some(introduction) = workload.introduction() {
            for &server in &options.servers {
                if ask(experiment, server, &introduction)?.is_none() {
                    let what = introduction["type"].as_str().unwrap_or_default();
                    experiment.warn(&RunWarning::NoResponse(server, what.to_owned()))?;
                }
            }
        }
        experiment.workloads.started += 1;
        let (run, name) = (experiment.workloads.started, self.name.name.to_owned());
        let model = options.consistency.name.to_owned();
        let tag = WorkloadTag { run, name, model, is_last: false, timeout: None };
        let reserved = &experiment.settings.clients;
        let mut run =
            WorkloadRun::new(&mut experiment.cluster, self.name, workload, tag, &options.servers, reserved, pace);
        run.command = experiment.current().cloned();
        run.client_nodes = client_nodes;
        run.has_adapters = has_adapters;
        run.request_kinds = request_kinds;
        run.targets = targets;
        experiment.workloads.running = Some(run);
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        let client_adapters = self.at == Some(AdapterPlace::Clients);
        let is_key_value = matches!(self.name.name, "lin-kv" | "durable" | "register") && !client_adapters;
        let requests = if is_key_value { RequestKinds::KeyValue } else { RequestKinds::Any };
        CommandFacts {
            limited_to: self.servers.as_deref(),
            workload_time: Some(self.time.unwrap_or(TIME)),
            is_decided_later: true,
            needs: NodeNeeds { network: self.at.is_some(), requests, server: None, client_adapters },
            ..CommandFacts::default()
        }
    }
}

impl BeginWorkload {
    /// Returns the names of the options that are given, and that only some workloads use.
    fn given_options(&self) -> impl Iterator<Item = &'static str> {
        let options = [
            ("topology", self.topology.is_some()),
            ("model", self.model.is_some()),
            ("keys", self.keys.is_some()),
            ("length", self.length.is_some()),
            ("writes", self.writes.is_some()),
        ];
        options.into_iter().filter_map(|(name, is_given)| is_given.then_some(name))
    }
}

/// Tells a restarted server what the running workload has told all servers at its beginning, such as the topology. The
/// server may have been dead then. Nobody waits for the answer, because `restart` may stand where no time can pass.
pub fn introduce_again(experiment: &mut Experiment, server: NodeName) -> Result<(), RunError> {
    if let Some(run) = &experiment.workloads.running
        && run.clients.iter().any(|client| client.server == server)
        && has_lost_access(experiment, run, server)
    {
        let server = experiment.render(server);
        let message = format!(
            "the running workload cannot reach the new program of {server}; repeat `adapter=`, `gateway=`, or `read=` \
             and `write=` on its `run` line"
        );
        return experiment.report_gap(Gap::new(GapKind::NoEvidence, Impact::Undecided, message));
    }
    let workloads = &mut experiment.workloads;
    let run = workloads.running.as_ref().filter(|run| run.clients.iter().any(|client| client.server == server));
    let Some((mut body, caller)) = run.and_then(|run| run.workload.introduction()).zip(workloads.caller) else {
        return Ok(());
    };
    workloads.caller_messages += 1;
    body["msg_id"] = workloads.caller_messages.into();
    experiment.cluster.call(caller, server, &body, None)
}

/// Returns the servers that a workload with these requests can address. Adapters at client nodes reach only hosts.
fn addressed_servers(
    experiment: &Experiment,
    kinds: RequestKinds,
    at_clients: bool,
    targets: Option<&[NodeName]>,
) -> Vec<NodeName> {
    let mut servers = experiment.servers_taking(kinds);
    if let Some(targets) = targets {
        servers.retain(|server| targets.contains(server));
    }
    if at_clients {
        servers.retain(|server| experiment.cluster.capabilities(*server).network);
    }
    servers
}

/// Reports a server in the option `servers` that cannot take the requests of the workload.
fn report_unreachable(experiment: &mut Experiment, server: NodeName) -> Result<(), RunError> {
    let name = experiment.settings.services.name_of(server);
    let message = format!("the workload cannot reach {name}; name other servers, or add `adapter=` to its `run` line");
    experiment.report_gap(Gap::new(GapKind::NoEvidence, Impact::Undecided, message))
}

/// Returns whether a server of the workload has changed to a program that its requests do not reach.
fn has_lost_access(experiment: &Experiment, run: &WorkloadRun, server: NodeName) -> bool {
    run.client_nodes.is_empty() && !experiment.takes(server, run.request_kinds)
}

/// Returns why these servers cannot get requests. In real time nothing passes them to a program that uses TCP.
fn obstacle(cluster: &SimulatedCluster, servers: &[NodeName]) -> Option<CommandFailure> {
    if servers.is_empty() {
        return Some(CommandFailure::NoServers);
    }
    let has_hosts = servers.iter().any(|server| cluster.capabilities(*server).network);
    (has_hosts && cluster.goes_by_wall_clock()).then_some(CommandFailure::RequestsInRealTime)
}

/// Sends a server a request that belongs to no workload, and waits for the answer. Returns `None` if the answer does
/// not arrive in time.
fn ask(experiment: &mut Experiment, server: NodeName, request: &Json) -> Result<Option<Json>, RunError> {
    let client = match experiment.workloads.caller {
        Some(client) => client,
        None => *experiment.workloads.caller.insert(experiment.cluster.add_caller(&experiment.settings.clients)),
    };
    experiment.workloads.caller_messages += 1;
    let msg_id = experiment.workloads.caller_messages;
    let mut body = request.clone();
    body["msg_id"] = msg_id.into();
    // No check depends on the order of these calls, so they need no numbers.
    let begun = Moment { number: 0, at: experiment.cluster.now() };
    let event = experiment.cluster.trace.next_event();
    experiment.cluster.call(client, server, &body, None)?;
    let answer = await_answer(experiment, client, msg_id)?;
    let ended = Some(Moment { number: 0, at: experiment.cluster.now() });
    let outcome = CallOutcome::of_message(answer.clone());
    let call = Call { event, ended, outcome, ..Call::of_message(client, server, request.clone(), begun) };
    experiment.workloads.other_calls.push(call);
    Ok(answer)
}

/// Waits for the answer to a message of the master. Returns `None` if the answer does not arrive in time.
fn await_answer(experiment: &mut Experiment, client: NodeName, msg_id: u64) -> Result<Option<Json>, RunError> {
    let deadline = experiment.cluster.now() + limits::operation_limit(experiment.settings.largest_delay());
    loop {
        let answers = experiment.cluster.take_answers(client);
        let answer = answers.into_iter().map(|(_, body)| body).find(|body| body["in_reply_to"] == msg_id);
        if answer.is_some() {
            return Ok(answer);
        }
        if !advance_or_idle(experiment, deadline)? {
            return Ok(None);
        }
    }
}

/// Ends the running workload, if there is one: waits until its time is over, makes the final requests, checks all
/// answers, and prints the result.
pub fn finish_workload(experiment: &mut Experiment) -> Result<(), RunError> {
    let Some(run) = &mut experiment.workloads.running else { return Ok(()) };
    run.end_load(experiment.cluster.now());
    // Servers that have just passed a probe have recovered, but may not have converged.
    let has_recovered = run.served_at == Some(experiment.cluster.now()) && !run.workload.measures_the_end();
    let recovery = if has_recovered { Span(0) } else { RECOVERY };
    let (until, command) = (run.until, run.command.clone());
    experiment.reports.has_judged_answers = true;
    // Until the end of this function, output and findings belong to the `workload` command.
    let interrupted = experiment.set_current(command);
    wait(experiment, until - experiment.cluster.now())?;
    await_answers(experiment)?;
    let messages_before = experiment.cluster.endpoints.server_messages;
    for round in 0.. {
        let first = experiment.workloads.running.as_ref().map_or(0, |run| run.operations.len());
        if !ask_last(experiment, round, recovery)? {
            break;
        }
        await_answers(experiment)?;
        for _ in 0..ADAPTER_RETRIES {
            let run = experiment.workloads.running.as_mut().expect("nothing else ends it");
            if !run.repeat_failed(&mut experiment.cluster, first)? {
                break;
            }
            await_answers(experiment)?;
        }
    }
    read_back(experiment, recovery)?;
    let mut run = experiment.workloads.running.take().expect("nothing else ends it");
    let messages =
        if run.workload.measures_the_end() { experiment.cluster.endpoints.server_messages } else { messages_before };
    let messages = messages - run.earlier_messages;
    let others = calls_of_others(experiment);
    run.workload.note_others(&others);
    let services = experiment.settings.services.clone();
    let mut report = services.describe(|| run.workload.check(&run.operations));
    let figures = common_figures(&*run.workload, &run.operations, messages)
        .into_iter()
        .chain(std::mem::take(&mut report.figures))
        .collect();
    let name = run.kind.name;
    // The first wrong answers were reported when they arrived.
    if run.wrong_count > 0 {
        let text = format!("{} invalid; the first is reported above", counted_answers(run.wrong_count));
        let answers = if run.wrong_count == 1 { "answer was" } else { "answers were" };
        let frozen = format!("{} {answers} wrong, the first as told above", run.wrong_count);
        report.problems.insert(0, Problem::from(text).identified_as(frozen));
    }
    // An adapter that has never had an answer for us may be broken itself, so it proves nothing about the servers.
    let adapter_excuse = hindrance_of_adapters(experiment, &run.client_nodes);
    let is_silence_unproven = adapter_excuse.is_some()
        || run.clients.iter().any(|client| has_lost_access(experiment, &run, client.server))
        || run.has_adapters && run.operations.iter().all(|call| call.outcome == CallOutcome::Unknown);
    if is_silence_unproven {
        report.excuse_final_silence();
    }
    // The reasons that follow only say that too few requests succeeded.
    let is_inconclusive = !report.unknown.is_empty();
    let excuse_of = |server: NodeName| {
        let damaged = || damaged_disk(experiment, &*run.workload, server).map(Excuse::DamagedDisk);
        hindrance(experiment, &run, server).or_else(damaged).or(adapter_excuse)
    };
    let is_excused = |server: &NodeName| is_silence_unproven || excuse_of(*server).is_some();
    if report.problems.is_empty() {
        let never = services.describe(|| what_never_succeeded(&run.operations));
        let are_excused = run.clients.iter().all(|client| is_excused(&client.server));
        report.unknown.extend(never.in_outage);
        if are_excused {
            report.unknown.extend(never.problems.into_iter().map(|problem| problem.text));
        } else {
            report.problems.extend(never.problems);
        }
    }
    let mut silence_gaps = Vec::new();
    if report.problems.is_empty() {
        let (excused, silent): (Vec<_>, Vec<_>) = run.silent_servers().into_iter().partition(is_excused);
        // Nobody expects a response from a dead or paused server.
        let running = excused.into_iter().filter(|server| experiment.cluster.is_running(*server));
        silence_gaps.extend(running.map(|server| services.describe(|| excused_silence(server, excuse_of(server)))));
        report.problems.extend(silent.into_iter().map(|server| {
            let last = run.operations.iter().filter(|call| call.asked() == server).filter_map(Call::succeeded).max();
            let frozen_last = last.map(|last| format!("; its last answer came at {}", last.at)).unwrap_or_default();
            let last = last.map(|last| format!("; a request last succeeded at {}", last.at)).unwrap_or_default();
            let unanswered = run.operations.iter().rfind(|call| call.asked() == server).map(|call| call.event);
            Problem::of(
                unanswered,
                services.render(format_args!("{server} stopped responding, and no active fault explains it{last}")),
            )
            .identified_as(format!("{server} answers no more, and no fault is left that explains it{frozen_last}"))
        }));
    }
    if !report.problems.is_empty() {
        report.problems.extend(possible_causes(experiment, &run).map(Problem::from));
        report.problems.extend(services.describe(|| last_adapter_failure(&run)).map(Problem::from));
    } else if !report.unknown.is_empty() {
        report.unknown.extend(services.describe(|| last_adapter_failure(&run)));
    }
    let writes = WriteEvidence::of(&*run.workload, &run.operations, &others);
    if report.unknown.is_empty() && writes == WriteEvidence::NoneAcknowledged {
        report.unknown.push(NO_ACKNOWLEDGED_WRITE.to_owned());
        experiment.reports.unacknowledged_workloads += 1;
    }
    if report.unknown.is_empty() && has_only_failed_reads(&run.operations) {
        report.unknown.push(NO_SUCCESSFUL_READ.to_owned());
    }
    let is_idle = run.operations.iter().all(|call| call.is_last);
    let responses = count_responses(&run.operations);
    experiment.workloads.other_calls.append(&mut run.operations);
    let verdict = match (report.problems.is_empty(), report.unknown.is_empty()) {
        (false, _) => "not valid",
        (true, false) => "undecided",
        (true, true) => "valid",
    };
    experiment.print(&format!("{name}: {verdict}"))?;
    let finished = FinishedWorkload { name, figures };
    for (name, figure) in &finished.figures {
        experiment.print(&format!("  {name:<20} {figure}"))?;
    }
    experiment.workloads.finished = Some(finished);
    for warning in &report.warnings {
        experiment.warn(warning)?;
    }
    if !report.problems.is_empty() {
        experiment.conclude(name, describe_problems(name, report.problems))?;
    } else if !report.unknown.is_empty() {
        let (kind, remedy) =
            if is_inconclusive { (GapKind::Inconclusive, REMEDIES) } else { (GapKind::NoEvidence, MORE_SUCCESSES) };
        let first = report.unknown.remove(0);
        experiment.conclude(name, CheckOutcome::Undecided(UndecidedCause::new(kind, first).in_transcript(remedy)))?;
        for reason in report.unknown {
            experiment.warn(&RunWarning::Undecided(kind, reason))?;
        }
    } else {
        experiment.reports.passed_checks.insert(name);
        let held = CheckOutcome::held_for(responses, "response");
        experiment.conclude(name, if writes == WriteEvidence::Acknowledged { held } else { held.insufficient() })?;
        for gap in silence_gaps {
            experiment.report_gap(gap)?;
        }
        if is_idle || writes == WriteEvidence::NoneRequested {
            let what = if is_idle { "sent only its final requests" } else { "sent no write that could succeed" };
            // Not an event, so that transcripts do not depend on it.
            let text = format!("the {name} workload {what}, so it proves little; {MORE_REQUESTS}");
            experiment.report_gap(Gap::warning(GapKind::NoEvidence, text))?;
        }
    }
    experiment.set_current(interrupted);
    Ok(())
}

/// Reports a finding if the running workload has got an answer that is impossible whatever follows. Requests without an
/// answer may have taken effect or not.
pub fn judge_so_far(experiment: &mut Experiment) -> Result<(), RunError> {
    let others = calls_of_others(experiment);
    let running = experiment.workloads.running.as_mut();
    let Some(run) = running.filter(|run| !run.workload.measures_the_end()) else { return Ok(()) };
    run.workload.note_others(&others);
    let name = run.kind.name;
    let problems = experiment.settings.services.describe(|| run.workload.check(&run.operations).problems);
    if !problems.is_empty() {
        return experiment.conclude(name, describe_problems(name, problems));
    }
    if run.operations.iter().any(|call| call.succeeded().is_some()) {
        experiment.reports.passed_checks.insert(name);
    }
    // The end of the workload would be no judgment without both of these.
    if WriteEvidence::of(&*run.workload, &run.operations, &others) == WriteEvidence::Acknowledged
        && what_never_succeeded(&run.operations).is_empty()
        && !has_only_failed_reads(&run.operations)
    {
        let responses = count_responses(&run.operations);
        experiment.conclude(name, CheckOutcome::held_for(responses, "response"))?;
    }
    Ok(())
}

fn count_responses(calls: &[Call]) -> usize {
    calls.iter().filter(|call| call.outcome != CallOutcome::Unknown).count()
}

/// Returns the gap for a running server that has stopped responding. Without an `excuse`, its adapter may be the cause.
fn excused_silence(server: NodeName, excuse: Option<Excuse>) -> Gap {
    let cause = excuse.map_or_else(|| "its adapter may not have reached it".to_owned(), |excuse| excuse.to_string());
    let message = format!(
        "{server} did not respond to the last requests of the workload, which is inconclusive because {cause}; \
         {REMEDIES}"
    );
    Gap::warning(GapKind::Inconclusive, message)
}

/// Returns the calls that are not those of the running workload.
fn calls_of_others(experiment: &Experiment) -> Vec<Call> {
    let mut others = experiment.evidence.as_ref().map(Evidence::operations_of_joined_clients).unwrap_or_default();
    others.extend_from_slice(&experiment.workloads.other_calls);
    others
}

/// Returns something that the script has left in force, and that may keep a server from answering this workload.
fn hindrance(experiment: &Experiment, run: &WorkloadRun, server: NodeName) -> Option<Excuse> {
    let disturbance = |server: NodeName| {
        if !experiment.cluster.is_running(server) {
            Some(Excuse::NotRunning(server))
        } else if has_distorted_timers(experiment, server, run.until) || has_wrong_time(experiment, server) {
            Some(Excuse::Clock(server))
        } else {
            None
        }
    };
    if let Some(excuse) = disturbance(server) {
        return Some(excuse);
    }
    if run.workload.is_answered_alone() {
        return None;
    }
    // A server may wait for any other one.
    let of_others = experiment.servers.iter().copied().find_map(disturbance);
    of_others
        .or_else(|| link_excuse(experiment, FailedAttempts::One, |from, to| from.is_server() && to.is_server()))
        .or_else(|| has_late_messages(experiment).then_some(Excuse::LateMessages))
}

/// Returns a fault that may keep the adapters at these client nodes from answering.
fn hindrance_of_adapters(experiment: &Experiment, nodes: &[NodeName]) -> Option<Excuse> {
    if let Some(node) = nodes.iter().find(|node| !experiment.cluster.is_running(**node)) {
        return Some(Excuse::NotRunning(*node));
    }
    link_excuse(experiment, FailedAttempts::One, |from, to| nodes.contains(&from) || nodes.contains(&to))
}

/// Returns a server whose damaged disk may keep `server` from answering this workload. No command undoes such damage.
fn damaged_disk(experiment: &Experiment, workload: &dyn Workload, server: NodeName) -> Option<NodeName> {
    let mut needed =
        experiment.servers.iter().copied().filter(|other| *other == server || !workload.is_answered_alone());
    needed.find(|needed| experiment.cluster.has_damaged_disk(*needed))
}

/// Returns what the script has done that may explain the violations of a workload.
fn possible_causes(experiment: &Experiment, run: &WorkloadRun) -> impl Iterator<Item = String> {
    let servers = || run.clients.iter().map(|client| client.server);
    let has_faults = hindrance_of_adapters(experiment, &run.client_nodes).is_some()
        || servers().any(|server| hindrance(experiment, run, server).is_some());
    let faults = has_faults
        .then(|| "faults were still active when the workload ended; clear them earlier, then `wait`".to_owned());
    let damaged = servers().find_map(|server| damaged_disk(experiment, &*run.workload, server));
    faults.into_iter().chain(
        damaged.map(|server| experiment.render(format_args!("the script destroyed data on the disk of {server}"))),
    )
}

fn last_adapter_failure(run: &WorkloadRun) -> Option<String> {
    let (server, (_, text)) =
        run.clients.iter().find_map(|client| Some((client.server, client.adapter_failure.as_ref()?)))?;
    let text = on_one_line(&beginning(text, 2 * limits::QUOTED_BYTES)).into_owned();
    Some(format!("the last request for {server} failed in its adapter: {text}"))
}

/// Returns `1 response was`, `7 responses were` and so on.
fn counted_answers(count: u64) -> String {
    format!("{} {}", counted(count, "response"), if count == 1 { "was" } else { "were" })
}

/// Returns the violation of a workload, which has at least one problem.
fn describe_problems(name: &str, problems: Vec<Problem>) -> CheckOutcome {
    // Frozen: the identifier of the finding is derived from these words.
    let frozen = format!("{name} is not valid:\n{}", problems[0].frozen.as_ref().unwrap_or(&problems[0].text));
    let text = in_lines(name, &problems);
    CheckOutcome::Violated(CheckViolation::Property { kind: FailureKind::InvalidWorkload, text, frozen, problems })
}

/// Returns the text of the finding for these problems, of which only the first are shown.
fn in_lines(name: &str, problems: &[Problem]) -> String {
    let shown =
        problems.iter().take(Problem::MAX_SHOWN).map(|problem| format!("\n  {}", problem.text.replace('\n', "\n  ")));
    let more = problems.len().saturating_sub(Problem::MAX_SHOWN);
    let more = if more > 0 { format!("\n  and {more} more") } else { String::new() };
    format!("{name} is not valid:{}{more}", shown.collect::<String>())
}

/// Lets time pass until no client of the workload waits for an answer. This ends, because every request has a timeout.
fn await_answers(experiment: &mut Experiment) -> Result<(), RunError> {
    while experiment.workloads.running.as_ref().is_some_and(WorkloadRun::is_waiting) {
        advance(experiment, Time(u64::MAX))?;
    }
    Ok(())
}

/// Lets each client make its final request of this round. Returns whether any client made one.
fn ask_last(experiment: &mut Experiment, round: u32, recovery: Span) -> Result<bool, RunError> {
    let Some(run) = &mut experiment.workloads.running else { return Ok(false) };
    // A server that did not answer in the last round would cost a timeout in each.
    let cluster = &experiment.cluster;
    let may_answer = |client: &WorkloadClient| cluster.is_running(client.server) && (round == 0 || client.is_answered);
    let asking = (0..run.clients.len()).filter(|client| may_answer(&run.clients[*client]));
    let requests: Vec<_> = asking.filter_map(|client| Some((client, run.workload.last(client, round)?))).collect();
    if requests.is_empty() {
        return Ok(false);
    }
    if round == 0 {
        wait(experiment, recovery)?;
    }
    let run = experiment.workloads.running.as_mut().expect("nothing has ended it");
    for (client, request) in requests {
        run.ask(&mut experiment.cluster, client, request, true)?;
    }
    Ok(true)
}

/// Makes the [reads](Workload::reads_back) that every running server of the workload must answer, as [`ReadBack`] plans them.
fn read_back(experiment: &mut Experiment, recovery: Span) -> Result<(), RunError> {
    let Some(run) = &experiment.workloads.running else { return Ok(()) };
    let requests = run.workload.reads_back(&run.operations);
    if requests.is_empty() {
        return Ok(());
    }
    wait(experiment, recovery)?;
    let run = experiment.workloads.running.as_ref().expect("it still runs");
    let mut servers =
        addressed_servers(experiment, run.request_kinds, !run.client_nodes.is_empty(), run.targets.as_deref());
    // An adapter at a client node still reaches a server whose program has changed.
    servers.extend(run.clients.iter().map(|client| client.server).filter(|it| !has_lost_access(experiment, run, *it)));
    servers.sort_unstable();
    servers.dedup();
    servers.retain(|server| experiment.cluster.is_running(*server));
    let mut plan = ReadBack::new(&servers, requests.len(), experiment.cluster.now());
    plan.waits_for_every_server = run.workload.waits_for_every_server();
    // For each client, its read and the index of that read among the operations.
    let mut open: Vec<Option<(PlannedRead, usize)>> = vec![None; add_readers(experiment, &servers)];
    loop {
        let (run, now) = (experiment.workloads.running.as_mut().expect("it still runs"), experiment.cluster.now());
        for (client, open) in open.iter_mut().enumerate() {
            let server = run.clients[client].server;
            match open.take_if(|(_, index)| run.operations[*index].ended.is_some()) {
                Some((read, index)) if is_conclusive(&run.operations[index]) => plan.note_success(server, read, now),
                Some((read, _)) => plan.note_failure(server, read, now),
                None => {}
            }
            if open.is_none()
                && let Some(read) = plan.take(server, now)
            {
                *open = Some((read, run.read_back(&mut experiment.cluster, client, requests[read.key].clone())?));
            }
        }
        let idle = run.clients.iter().zip(&open).filter(|(_, open)| open.is_none());
        let until = match idle.filter_map(|(client, _)| plan.next_due(client.server)).min() {
            Some(due) => due,
            None if run.is_waiting() => Time(u64::MAX),
            None => return Ok(()),
        };
        advance_or_idle(experiment, until)?;
    }
}

/// Gives each of these servers at least [`READERS`] clients, also one that has joined during the workload. Returns the
/// number of all clients.
fn add_readers(experiment: &mut Experiment, servers: &[NodeName]) -> usize {
    let clients = &mut experiment.workloads.running.as_mut().expect("it still runs").clients;
    for &server in servers {
        for _ in clients.iter().filter(|client| client.server == server).count()..READERS {
            clients.push(WorkloadClient::new(experiment.cluster.add_caller(&experiment.settings.clients), server));
        }
    }
    // A client that gets nothing to read must not vouch for a server that has stopped responding.
    for client in clients.iter_mut().filter(|client| servers.contains(&client.server)) {
        client.is_answered = false;
    }
    clients.len()
}

arguments! {
    /// `require FIGURE COMPARISON VALUE`
    pub struct Require { figure: FigureName, comparison: FigureComparison, value: Decimal }
}

/// The name of a metric of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FigureName(&'static str);

impl Choices for FigureName {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        FIGURES.iter().map(|(name, _)| Choice::word(name, Self(name))).collect()
    }
}

/// The relation that a metric must have to a value.
#[derive(Clone, Copy, Debug)]
pub struct FigureComparison(fn(&Figure, &Figure) -> bool);

impl Choices for FigureComparison {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::word("<", Self(Figure::lt)),
            Choice::word("<=", Self(Figure::le)),
            Choice::word("==", Self(Figure::eq)),
            Choice::word(">=", Self(Figure::ge)),
            Choice::word(">", Self(Figure::gt)),
        ]
    }
}

impl Command for Require {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "require",
            phase: Phase::TakesTime,
            summary: "Fail the run (exit code 1) unless a metric of the last workload satisfies a comparison.",
            details: "The command first waits for the workload to finish. You can compare any metric that the workload \
                      prints. Latencies are in milliseconds. Some metrics refer to elements. An element is a value \
                      that a client added, such as a broadcast message or a set member. An element's stable latency \
                      measures how long reads kept missing the element. It starts when the element is first \
                      acknowledged or read, and ends at the last read that did not return the element.",
            glossary: FIGURES.to_vec(),
            example: "require msgs-per-op < 30",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        finish_workload(experiment)?;
        let Some(FinishedWorkload { name, figures }) = &experiment.workloads.finished else {
            return experiment.conclude("require", CommandFailure::NoWorkload.into());
        };
        let found = figures.iter().find(|(name, _)| *name == self.figure.0).map(|(_, figure)| *figure);
        let finding = match found {
            Some(figure) if (self.comparison.0)(&figure, &Figure(self.value)) => {
                return experiment.conclude("require", CheckOutcome::held_for(1, "metric"));
            }
            Some(figure) => {
                let required = statement.canonical();
                let expected = required.strip_prefix("require ").unwrap_or(&required).to_owned();
                CommandFailure::UnmetRequirement(expected, figure.to_string())
            }
            None => {
                let names = figures.iter().map(|(name, _)| name.clone()).collect();
                CommandFailure::UnknownMetric(name, self.figure.0.to_string(), names)
            }
        };
        experiment.conclude("require", finding.into())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { ends_workload: true, ..CommandFacts::default() }
    }
}

arguments! {
    /// `call SERVER BODY`
    pub struct CallServer { server: Server, body: Object }
}

impl Command for CallServer {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "call",
            phase: Phase::TakesTime,
            summary: "Send a request (a JSON object with a `type`) to a server, and print the response body.",
            details: "The command adds a `msg_id` field to the request, and omits `in_reply_to` from the printed \
                      response. If the request times out, ERR_TIMEOUT is printed.",
            example: "call 0 {\"type\":\"echo\",\"echo\":1}",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        if let Some(failure) = obstacle(&experiment.cluster, &[self.server]) {
            return experiment.report_finding(&failure);
        }
        experiment.reports.tested_workloads.extend(workload_of_request(&self.body));
        match ask(experiment, self.server, &self.body)? {
            Some(mut answer) => {
                if answer["type"] == "error" {
                    experiment.note_failure();
                }
                if let Some(fields) = answer.as_object_mut() {
                    fields.remove("in_reply_to");
                    fields.remove("msg_id");
                }
                experiment.print(&answer.to_string())
            }
            None => {
                experiment.note_unanswered(statement.place.line);
                experiment.note_failure();
                experiment.print("ERR_TIMEOUT")
            }
        }
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds { requests: RequestKinds::KeyValue, server: Some(self.server), ..NodeNeeds::NONE },
            ..CommandFacts::default()
        }
    }
}
