//! `workload` with `require`, and `call`: requests of clients that the master itself runs.

mod access;
mod consoles;
mod final_requests;
mod verdict;

pub use consoles::{describe_misunderstanding, describe_open_line, longest_open_line, unproven_silence};
pub use verdict::check_so_far;

use serde_json::Value as Json;
use splitbrain_checker::consistency::ORDERED;
use splitbrain_checker::history::{Call, CallOutcome, Moment};
use splitbrain_checker::workload::{
    ConsistencyModel, FIGURES, Figure, Topology, WORKLOADS, Workload, WorkloadKind, WorkloadOptions, number_above,
    outcome_of, workload_of_request,
};
use splitbrain_core::base::{NodeKind, NodeName, Span, limits, user_json};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::WorkloadTag;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{
    Choice, Choices, CommandInfo, Count, Decimal, Duration, Object, Phase, Server, Servers, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::commands::workloads::access::{WorkloadRoute, has_lost_access};
use crate::commands::workloads::consoles::start_client_programs;
use crate::commands::workloads::final_requests::run_to_end;
use crate::commands::workloads::verdict::check_workload;
use crate::execution::advance_or_idle;
use crate::judge::CheckOutcome;
use crate::roles::{resolve_option, resolve_roles};
use crate::state::{Experiment, FinishedWorkload, Pace, WorkloadConsole, WorkloadRun};
use splitbrain_orchestrator::{RequestKinds, RunError, SimulatedCluster};

/// The duration of a workload, unless the script sets another.
const DEFAULT_TIME: Span = Span::seconds(10);
/// The number of requests per second, in thousandths, unless the script sets another.
const DEFAULT_RATE: u64 = 5_000;

arguments! {
    /// `workload NAME [rate=RATE] [time=TIME] [clients=CLIENTS] …`
    pub struct BeginWorkload {
        name: WorkloadKindChoice,
        rate: Option<Decimal> => key_and_name("rate", "RATE"),
        time: Option<Duration> => key_and_name("time", "TIME"),
        clients: Option<Count> => key_and_name("clients", "CLIENTS"),
        timeout: Option<Duration> => key_and_name("timeout", "TIMEOUT"),
        topology: Option<TopologyChoice> => key_and_name("topology", "TOPOLOGY"),
        model: Option<ConsistencyModelChoice> => key_and_name("model", "MODEL"),
        keys: Option<Count> => key_and_name("keys", "KEYS"),
        length: Option<Count> => key_and_name("length", "LENGTH"),
        writes: Option<Count> => key_and_name("writes", "WRITES"),
        at: Option<AdapterLocation> => key_and_name("at", "PLACE"),
        servers: Option<Servers> => key_and_name("servers", "SERVERS"),
    }
}

/// The nodes at which the adapters of a workload run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdapterLocation {
    Servers,
    Clients,
}

impl Choices for AdapterLocation {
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
                      clients (one per server by default). A client waits for a response for TIMEOUT (by default 5s, or \
                      more for slow links and systems). If the script ends or reaches a `require` command before \
                      TIME has passed, the script waits for the workload to finish. Some workloads check the servers' \
                      final state. Their clients wait ten more seconds for the servers to settle, and then read that \
                      state. Then the verdict and the metrics are printed. TOPOLOGY is the topology that the broadcast \
                      workload sends to the servers. MODEL is the consistency model that transactions must satisfy \
                      (strict-serializable by default). The transaction workloads and the kafka workload use KEYS keys \
                      at a time. Once a key has been written WRITES times, they replace it with a new key. A \
                      transaction has at most LENGTH micro-operations. If the `run` line has an `adapter`, PLACE says where the \
                      adapters run: at their servers (by default), or at the client nodes, where network faults can \
                      separate them from their servers. With SERVERS, such as a named service, only those servers get \
                      requests. A system with only `console` lines has one client for each console, whatever CLIENTS is. A \
                      system with a `driver` has one for each client node, unless SERVERS or `at=servers` is given.",
            glossary: WORKLOADS.iter().map(|kind| (kind.name, kind.summary)).collect(),
            example: "workload lin-kv rate=10 time=20s",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn prepare(&self, settings: &mut Settings) {
        // The check must know the writes of joined clients, or it would take their values for invented ones.
        settings.wants_evidence |= !settings.clients.is_empty();
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        // Only one workload runs at a time.
        finish_workload(experiment)?;
        let targets = resolve_option(experiment, statement, self.servers.as_deref())?;
        let has_driver = experiment.settings().server_program.spec().is_some_and(|spec| spec.driver.is_some());
        let is_for_servers = targets.is_some() || self.at == Some(AdapterLocation::Servers);
        let uses_drivers = has_driver && !is_for_servers && !experiment.settings().bypasses_drivers;
        start_client_programs(experiment, targets.as_deref(), uses_drivers)?;
        let needs = self.facts().needs;
        let route = if uses_drivers {
            WorkloadRoute::to_drivers(experiment)
        } else {
            WorkloadRoute::new(experiment, needs, targets)
        };
        if uses_drivers && route.servers.is_empty() {
            return experiment.report_failure(&CommandFailure::NoClientNodes);
        }
        if let Some(server) = route.unreachable_target() {
            return report_unreachable(experiment, server);
        }
        if let Some(failure) = obstacle(experiment.cluster(), &route.servers) {
            return experiment.report_failure(&failure);
        }
        if needs.client_adapters && !uses_drivers && route.client_nodes.is_empty() {
            return experiment.report_failure(&CommandFailure::NoClientNodes);
        }
        self.start(experiment, route)
    }

    fn facts(&self) -> CommandFacts<'_> {
        let client_adapters = self.at == Some(AdapterLocation::Clients);
        let requests = if self.is_key_value() && !client_adapters { RequestKinds::KeyValue } else { RequestKinds::Any };
        CommandFacts {
            limited_to: self.servers.as_deref(),
            workload_time: Some(self.time.unwrap_or(DEFAULT_TIME)),
            is_decided_later: true,
            needs: NodeNeeds { network: self.at.is_some(), requests, server: None, client_adapters },
            ..CommandFacts::default()
        }
    }
}

impl BeginWorkload {
    fn is_key_value(&self) -> bool {
        matches!(self.name.name, "lin-kv" | "durable" | "register")
    }

    /// Starts the workload. Its requests are sent while later commands let time pass.
    fn start(&self, experiment: &mut Experiment, route: WorkloadRoute) -> Result<(), RunError> {
        let pace = self.pace(experiment.settings(), &route);
        let options = self.options(experiment, route.servers, route.has_cas);
        let mut workload = (self.name.make)(&options);
        for option in self.given_options().filter(|option| !workload.used_options().contains(option)) {
            let text = format!("the option `{option}` has no effect on the {} workload", self.name.name);
            experiment.report(Finding::new(Code::OptionIgnored, text))?;
        }
        experiment.note_tested_workload(self.name.name);
        workload.note_others(&experiment.workloads().other_calls);
        if let Some(introduction) = workload.introduction() {
            introduce(experiment, &*workload, &options.servers, &introduction)?;
        }
        experiment.workloads_mut().started += 1;
        let tag = WorkloadTag {
            run: experiment.workloads().started,
            name: self.name.name.to_owned(),
            model: if options.has_stale_reads { ORDERED } else { options.consistency.name }.to_owned(),
            is_last: false,
            timeout: None,
        };
        let reserved = &experiment.settings().clients.clone();
        let mut run =
            WorkloadRun::new(experiment.cluster_mut(), self.name, workload, tag, &options.servers, reserved, pace);
        run.command = experiment.current().cloned();
        for (client, node) in run.clients.iter_mut().zip(route.consoles) {
            client.console = Some(WorkloadConsole::new(node));
        }
        run.client_nodes = route.client_nodes;
        run.has_adapters = route.has_adapters;
        run.request_kinds = route.request_kinds;
        run.targets = route.targets;
        run.known_servers.extend(experiment.system().servers());
        experiment.workloads_mut().running = Some(run);
        experiment.update_workload_servers();
        Ok(())
    }

    fn pace(&self, settings: &Settings, route: &WorkloadRoute) -> Pace {
        let clients = match self.clients {
            Some(clients) if route.consoles.is_empty() && route.servers[0].is_server() => {
                usize::try_from(clients).unwrap_or(usize::MAX)
            }
            Some(_) | None => route.servers.len(),
        };
        Pace {
            rate: self.rate.unwrap_or(DEFAULT_RATE),
            clients: clients.clamp(1, limits::CLUSTER_CLIENTS as usize),
            time: self.time.unwrap_or(DEFAULT_TIME),
            timeout: self.timeout.unwrap_or_else(|| Pace::timeout_for(settings, settings.largest_delay())),
            is_timeout_stated: self.timeout.is_some(),
        }
    }

    fn options(&self, experiment: &Experiment, servers: Vec<NodeName>, has_cas: bool) -> WorkloadOptions {
        WorkloadOptions {
            servers,
            topology: self.topology.unwrap_or_default(),
            consistency: self.model.unwrap_or_default(),
            has_cas,
            has_stale_reads: self.is_key_value() && experiment.settings().server_program.has_stale_reads(),
            keys: self.keys.unwrap_or(10),
            transaction_length: self.length.unwrap_or(4),
            writes_to_a_key: self.writes.unwrap_or(16),
            // The servers may still hold what earlier requests wrote.
            first_number: number_above(experiment.workloads().other_calls.iter().map(Call::body)),
            initial: Json::Null,
        }
    }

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

/// Sends each server the request with which a workload begins, such as the topology.
fn introduce(
    experiment: &mut Experiment,
    workload: &dyn Workload,
    servers: &[NodeName],
    introduction: &Json,
) -> Result<(), RunError> {
    let what = introduction["type"].as_str().unwrap_or_default();
    for &server in servers {
        let Some(response) = ask(experiment, server, introduction)? else {
            let finding = experiment.describe(|| RunWarning::NoResponse(server, what.to_owned()).finding());
            // A dead or paused server gets the request when it runs again.
            let is_down = !experiment.cluster().is_running(server);
            experiment.report(finding.excused_if(is_down))?;
            continue;
        };
        // An adapter need not know this request, but Maelstrom ends its test here.
        if server.kind != NodeKind::Node {
            continue;
        }
        let problem = match outcome_of(workload, introduction, Some(response.clone())) {
            Ok(CallOutcome::Answered(_)) => continue,
            Ok(CallOutcome::Refused(_) | CallOutcome::Unknown) => format!("expected `{what}_ok`, but got {response}"),
            Err(invalid) => invalid.to_string(),
        };
        let text = format!("{server} sent an invalid response to `{what}`: {problem}");
        experiment.report(Finding::new(Code::WrongResponse, text))?;
    }
    Ok(())
}

/// Tells a restarted server what the running workload has told all servers at its beginning, such as the topology. The
/// server may have been dead then. Nobody waits for the answer, because `restart` may appear where no time can pass.
pub fn introduce_again(experiment: &mut Experiment, server: NodeName) -> Result<(), RunError> {
    let Some(run) = &experiment.workloads().running else { return Ok(()) };
    if !run.clients.iter().any(|client| client.server == server) {
        return Ok(());
    }
    if has_lost_access(experiment, run, server) {
        let server = experiment.render(server);
        let message = format!(
            "the running workload cannot reach the new program of {server}; repeat `adapter=`, `gateway=`, or `read=` \
             and `write=` on its `run` line"
        );
        return experiment.report(Finding::new(Code::WorkloadCannotReach, message));
    }
    experiment.repeat_introduction(server)
}

/// Reports a server in the option `servers` that cannot take the requests of the workload.
fn report_unreachable(experiment: &mut Experiment, server: NodeName) -> Result<(), RunError> {
    let name = experiment.settings().services.name_of(server);
    let message = format!("the workload cannot reach {name}; name other servers, or add `adapter=` to its `run` line");
    experiment.report(Finding::new(Code::WorkloadCannotReach, message))
}

/// Returns why these servers cannot get requests. In real time nothing passes them to a program that uses TCP.
fn obstacle(cluster: &SimulatedCluster, servers: &[NodeName]) -> Option<CommandFailure> {
    if servers.is_empty() {
        return Some(CommandFailure::NoServers);
    }
    let has_hosts = servers.iter().any(|server| cluster.capabilities(*server).network);
    if has_hosts && cluster.goes_by_wall_clock() { Some(CommandFailure::RequestsInRealTime) } else { None }
}

/// Sends a server a request that belongs to no workload, and waits for the answer. Returns `None` if the answer does
/// not arrive in time.
pub fn ask(experiment: &mut Experiment, server: NodeName, request: &Json) -> Result<Option<Json>, RunError> {
    let client = match experiment.workloads().caller {
        Some(client) => client,
        None => {
            let reserved = experiment.settings().clients.clone();
            let caller = experiment.cluster_mut().add_caller(&reserved);
            *experiment.workloads_mut().caller.insert(caller)
        }
    };
    experiment.workloads_mut().caller_messages += 1;
    let msg_id = experiment.workloads().caller_messages;
    let mut body = request.clone();
    body["msg_id"] = msg_id.into();
    // No check depends on the order of these calls, so they need no numbers.
    let begun = Moment { number: 0, at: experiment.cluster().now() };
    let event = experiment.cluster().next_event_number();
    experiment.cluster_mut().call(client, server, &body, None)?;
    let answer = await_response(experiment, client, msg_id)?;
    let ended = Some(Moment { number: 0, at: experiment.cluster().now() });
    let outcome = CallOutcome::of_message(answer.clone());
    let call = Call { event, ended, outcome, ..Call::of_message(client, server, request.clone(), begun) };
    experiment.workloads_mut().other_calls.push(call);
    Ok(answer)
}

/// Waits for the answer to a message of the master. Returns `None` if the answer does not arrive in time.
fn await_response(experiment: &mut Experiment, client: NodeName, msg_id: u64) -> Result<Option<Json>, RunError> {
    let deadline = experiment.cluster().now() + experiment.settings().operation_limit();
    loop {
        let answers = experiment.cluster_mut().take_answers(client);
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
/// responses, and prints the result.
pub fn finish_workload(experiment: &mut Experiment) -> Result<(), RunError> {
    let Some(run) = &experiment.workloads().running else { return Ok(()) };
    let command = run.command.clone();
    // Until the end of this function, output and failures belong to the `workload` command.
    let interrupted = experiment.set_current(command);
    let (run, messages) = run_to_end(experiment)?;
    check_workload(experiment, run, messages)?;
    experiment.set_current(interrupted);
    Ok(())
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
        let Some(FinishedWorkload { name, figures }) = &experiment.workloads().finished else {
            return experiment.conclude("require", CommandFailure::NoWorkload.into());
        };
        let found = figures.iter().find(|(name, _)| *name == self.figure.0).map(|(_, figure)| *figure);
        let finding = match found {
            Some(figure) if (self.comparison.0)(&figure, &Figure(self.value)) => {
                return experiment.conclude("require", CheckOutcome::held_for(1, "metric"));
            }
            Some(figure) => {
                let required = statement.canonical_without_may();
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
            example: "call s1 {\"type\":\"echo\",\"echo\":1}",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let roles = resolve_roles(experiment, statement, SimulatedCluster::is_alive)?;
        let Some(server) = roles.node_of(&self.server) else { return Ok(()) };
        if let Some(failure) = obstacle(experiment.cluster(), &[server]) {
            return experiment.report_failure(&failure);
        }
        if let Some(workload) = workload_of_request(&self.body) {
            experiment.note_tested_workload(workload);
        }
        let Some(mut answer) = ask(experiment, server, &self.body)? else {
            experiment.note_unanswered(statement.place.line);
            experiment.report_unless_explained(
                "`call` got no response",
                statement.place.line,
                experiment.is_optional(),
            )?;
            experiment.note_failure();
            return experiment.print("ERR_TIMEOUT");
        };
        if answer["type"] == "error" {
            experiment.note_failure();
        }
        // Message ids depend on earlier requests, so they would make golden files brittle.
        if let Some(fields) = answer.as_object_mut() {
            fields.remove("in_reply_to");
            fields.remove("msg_id");
        }
        experiment.print(&user_json::to_text(&answer))
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds { requests: RequestKinds::KeyValue, server: self.server.fixed_node(), ..NodeNeeds::NONE },
            ..CommandFacts::default()
        }
    }
}
