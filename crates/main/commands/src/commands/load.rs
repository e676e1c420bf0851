//! `load` and `probe`: commands that steer the running workload, and check that servers serve it.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Span, beginning, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wording::CommandFailure;
use splitbrain_script::{
    Choice, Choices, CommandInfo, Decimal, Diagnostic, Duration, Phase, Programs, SourceSpan, Target, arguments,
};

use crate::command::{Command, Statement};
use crate::commands::health::repeat_health_checks;
use crate::commands::intercepts::finish_intercepts;
use crate::commands::workloads::{describe_open_line, longest_open_line, unproven_silence};
use crate::execution::advance_or_idle;
use crate::judge::{CheckOutcome, CheckViolation, RenderedViolation};
use crate::roles::resolve_members;
use crate::state::{
    EachServes, Experiment, LoadRequests, MAX_OF_ONE_KIND, MissingService, Pace, ProbePeriod, ServiceGoal,
};
use splitbrain_orchestrator::RunError;

/// The limit of `probe`, unless the script sets another or the system is slow.
const PROBE_LIMIT: Span = Span::seconds(60);
/// For how many requests in a row a slow system gets time.
const PROBE_TIMEOUTS: u64 = 6;
/// The shortest pause between two rounds of probes, and the shortest timeout of one.
const MIN_PAUSE: Span = Span::milliseconds(20);
const MIN_TIMEOUT: Span = Span::milliseconds(200);
/// How many requests a server gets in one round while they succeed. The workload chooses them, so it takes several to
/// get both a read and a write. The last one is certain to be of the missing kind.
const ROUND_REQUESTS: usize = MAX_OF_ONE_KIND + 1;

arguments! {
    /// `load [RATE] [of=SERVERS] [requests=all|writes]`
    pub struct SetLoad {
        rate: Option<Decimal>,
        servers: Option<Programs> => key_and_name("of", "SERVERS"),
        requests: Option<LoadRequests> => key_and_name("requests", "KIND"),
    }
}

impl Choices for LoadRequests {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("all", Self::All), Choice::word("writes", Self::Writes)]
    }
}

impl Command for SetLoad {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "load",
            summary: "Set the rate of the running workload, in requests per second.",
            details: "The workload keeps this rate even after its `time` is over, until the next `load` or until the \
                      script waits for the workload's end. Without RATE, the workload returns to its own rate and \
                      time. While a RATE is set, the servers get requests in turn, or only those that `of` names. \
                      Clients then do not wait for a server that is down, and a request is skipped if no client is \
                      free. With `requests=writes`, clients leave out reads as far as the workload allows, which fills \
                      a log sooner.",
            example: "load 100",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let servers = resolve_addressed(experiment, statement, self.servers.as_deref())?;
        // A search may have aimed its load at a server before that was removed.
        let names_nodes = self.servers.iter().flatten().all(|target| target.fixed_node().is_some());
        let servers = servers.filter(|servers| !servers.is_empty() || !names_nodes);
        if let Some(outcome) = obstacle(experiment, servers.as_deref()) {
            return experiment.report_outcome("load", outcome);
        }
        let now = experiment.cluster().now();
        let timeout = request_timeout(experiment);
        let workload = experiment.workloads_mut().running.as_mut().expect("it runs");
        workload.set_load(self.rate, servers, self.requests.unwrap_or_default(), timeout, now);
        Ok(())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.servers.is_some() && self.rate.is_none() {
            return Some(Diagnostic::new("`of` needs a rate", place).label("write `load 100 of=s1`"));
        }
        if self.requests.is_some() && self.rate.is_none() {
            return Some(Diagnostic::new("`requests` needs a rate", place).label("write `load 100 requests=writes`"));
        }
        None
    }
}

/// Returns the servers of the option `of`, without those that have not been added yet, or have been removed.
fn resolve_addressed(
    experiment: &mut Experiment,
    statement: &Statement,
    targets: Option<&[Target]>,
) -> Result<Option<Vec<NodeName>>, RunError> {
    let Some(targets) = targets else { return Ok(None) };
    let mut servers = resolve_members(experiment, statement, targets, |_, _| true)?;
    servers.retain(|server| !server.is_server() || experiment.system().joined_servers().contains(server));
    Ok(Some(servers))
}

/// Returns why no requests can be sent, unless a workload runs and has clients of the servers that `of` selects.
fn obstacle(experiment: &Experiment, servers: Option<&[NodeName]>) -> Option<CheckOutcome> {
    let Some(addressed) = experiment.workloads().running.as_ref().map(|run| run.servers()) else {
        return Some(CommandFailure::NoRunningWorkload.into());
    };
    if addressed.is_empty() {
        return Some(CheckOutcome::no_evidence(
            "all servers of the workload have been removed; start another workload",
        ));
    }
    let servers = servers?;
    if servers.is_empty() {
        return Some(CheckOutcome::no_evidence("`of` selects no server; name other servers"));
    }
    let other = servers.iter().find(|server| !addressed.contains(server))?;
    Some(CommandFailure::NotInWorkload(*other).into())
}

/// Returns how long a client waits for a response. Slow disks do not count, because a search does not know its later
/// lines.
fn request_timeout(experiment: &Experiment) -> Span {
    match &experiment.workloads().running {
        Some(run) if run.pace.is_timeout_stated => run.pace.timeout,
        Some(_) | None => Pace::timeout_for(experiment.settings(), experiment.settings().largest_link_delay),
    }
}

arguments! {
    /// `probe [within TIME] [of=SERVERS] [each=responds|reads|all] [timeout=fail|continue]`
    pub struct ProbeService {
        time: Option<Duration> => behind("within"),
        servers: Option<Programs> => key_and_name("of", "SERVERS"),
        each: Option<EachServes> => key_and_name("each", "REQUESTS"),
        timeout: Option<ProbeTimeout> => key_and_name("timeout", "ACTION"),
    }
}

/// What happens to the run if a health check does not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeTimeout {
    Fail,
    Continue,
}

impl Choices for ProbeTimeout {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("fail", Self::Fail), Choice::word("continue", Self::Continue)]
    }
}

impl Choices for EachServes {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        Self::VALUES.map(|each| Choice::word(each.word(), each)).into()
    }
}

impl Command for ProbeService {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "probe",
            phase: Phase::TakesTime,
            summary: "Send requests of the running workload until a write and a read succeed, or fail the run.",
            details: "This checks liveness. The requests go to SERVERS (all servers of the workload by default), and \
                      must succeed within TIME (60s by default, and more for a system with a long `timeout`). One server is enough, unless `each` says that \
                      every one must serve all requests, serve reads, or at least respond with a rejection. \
                      With a `driver`, every client must be served, or those that `of` names. A workload without reads needs only a write. The \
                      requests are part of the workload's history, and are sent even after its `time` is over. \
                      If requests succeed, but no read or no write could be sent in time, the check is undecided. A request \
                      that is still open counts only if it was sent in the first half of TIME.\n\n\
                      Without `of`, each `healthcheck` of the script must pass first, and then no workload is needed. \
                      With `timeout=continue`, the command only waits for the health checks, and cannot fail.",
            example: "probe within 30s each=all",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        finish_intercepts(experiment)?;
        if self.timeout == Some(ProbeTimeout::Continue) {
            let outcome = match repeat_health_checks(experiment, self.time)? {
                CheckOutcome::Violated(_) => {
                    CheckOutcome::NotApplicable("the script continues after a timeout".to_owned())
                }
                outcome => outcome.insufficient(),
            };
            return experiment.conclude("probe", outcome);
        }
        if !experiment.health_checks().all().is_empty() && self.servers.is_none() {
            experiment.intercepts_mut().needs_health_check = false;
            let outcome = repeat_health_checks(experiment, self.time)?;
            experiment.conclude("probe", outcome)?;
            if experiment.workloads().running.is_none() && self.each.is_none() {
                return Ok(());
            }
        }
        self.probe_workload(experiment, statement)
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.timeout != Some(ProbeTimeout::Continue) || self.servers.is_none() && self.each.is_none() {
            return None;
        }
        Some(Diagnostic::new("`timeout=continue` waits only for health checks", place).label("remove `of` and `each`"))
    }
}

impl ProbeService {
    fn probe_workload(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let servers = resolve_addressed(experiment, statement, self.servers.as_deref())?;
        let goal = ServiceGoal { servers, each: self.each };
        if let Some(outcome) = obstacle(experiment, goal.servers.as_deref()) {
            return experiment.conclude("probe", outcome);
        }
        let limit = self.time.unwrap_or_else(|| default_limit(experiment));
        let earlier_requests = count_ended(experiment);
        let first = experiment.workloads().running.as_ref().expect("there is no obstacle").operations.len();
        let period = ProbePeriod { first, halfway: experiment.cluster().now() + Span(limit.0 / 2) };
        let missing = await_service(experiment, &goal, limit)?;
        let outcome = if missing.is_empty() {
            experiment.judge_mut().note_pass("liveness");
            // The end of the workload decides whether the responses were right.
            CheckOutcome::held_for(count_ended(experiment) - earlier_requests, "request").insufficient()
        } else {
            let reasons = missing.into_iter().map(|service| (service, why_untried(experiment, period, &goal, service)));
            // A service that was not tried must not hide one that has failed.
            match reasons.min_by_key(|(_, reason)| reason.is_some()).expect("one is missing") {
                (service, None) => CheckOutcome::Violated(describe_outage(experiment, &goal, service, limit)),
                (service, Some(reason)) => CheckOutcome::inconclusive(
                    experiment.render(format_args!("{service} within {limit}, but {reason}")),
                ),
            }
        };
        experiment.conclude("probe", outcome)
    }
}

fn default_limit(experiment: &Experiment) -> Span {
    let run = experiment.workloads().running.as_ref().expect("the caller has checked it");
    let stated = experiment.settings().server_program.spec().and_then(|spec| spec.operation_limit).unwrap_or_default();
    // A console may lose one line to the fault, and the next one to the recovery.
    PROBE_LIMIT.max(stated.times(PROBE_TIMEOUTS)) + longest_open_line(experiment, run).times(2)
}

/// Returns why a probe has not put the missing service to the test, if that is so.
fn why_untried(
    experiment: &Experiment,
    period: ProbePeriod,
    goal: &ServiceGoal,
    missing: MissingService,
) -> Option<String> {
    let run = experiment.workloads().running.as_ref().expect("it still runs");
    let mut clients = run.clients.iter().filter(|client| goal.could_give(client.server, missing));
    if let Some(reason) = clients.find_map(|client| unproven_silence(experiment, client)) {
        return Some(reason);
    }
    let reason = "none was sent in time, and other requests succeeded; raise `within`, or end the `load` first";
    run.is_untried(period, goal, missing).then(|| reason.to_owned())
}

/// Returns how many requests of the running workload have ended.
fn count_ended(experiment: &Experiment) -> usize {
    let calls = experiment.workloads().running.iter().flat_map(|run| &run.operations);
    calls.filter(|call| call.ended.is_some()).count()
}

/// Sends requests of the running workload until a goal is met. Returns what is missing when `limit` has passed.
pub fn await_service(
    experiment: &mut Experiment,
    goal: &ServiceGoal,
    limit: Span,
) -> Result<Vec<MissingService>, RunError> {
    let begin = experiment.cluster().now();
    let longest_timeout = request_timeout(experiment);
    let run = experiment.workloads().running.as_ref().expect("the caller has checked it");
    let first = run.operations.len();
    // For each server, the index of its last request, and the number of its requests in this round.
    let mut probes = BTreeMap::<_, (usize, usize)>::new();
    let mut next_round = begin;
    let mut seen_moments = None;
    loop {
        let (run, cluster) = experiment.workload_and_cluster().expect("it still runs");
        let now = cluster.now();
        let elapsed = now - begin;
        let is_new_round = now >= next_round;
        // Most events end no request.
        let has_history_grown = seen_moments != Some(run.moments);
        seen_moments = Some(run.moments);
        if has_history_grown || is_new_round {
            let missing = run.missing_service(first, goal);
            if missing.is_empty() || elapsed >= limit {
                run.served_at = missing.is_empty().then_some(now);
                return Ok(missing);
            }
            // A request that an outage has swallowed must not hide the end of that outage for long.
            let timeout = elapsed.clamp(MIN_TIMEOUT, longest_timeout);
            for server in goal.servers.clone().unwrap_or_else(|| Vec::from_iter(run.servers())) {
                // Within a round, a server gets its next request only after it has served the last one.
                let sent = match probes.get(&server) {
                    _ if is_new_round => 0,
                    Some(&(last, sent)) if sent < ROUND_REQUESTS && run.operations[last].shows_state() => sent,
                    _ => continue,
                };
                let needed = missing.iter().find(|service| service.server.is_none_or(|owing| owing == server));
                if let Some(service) = needed
                    && let Some(index) = run.probe(cluster, server, service.is_read, timeout)?
                {
                    probes.insert(server, (index, sent + 1));
                }
            }
        }
        if is_new_round {
            // Rounds back off as the outage lasts, up to a twentieth of the limit.
            let pause = Span((elapsed.0 / 5).min(limit.0 / 20)).max(MIN_PAUSE);
            next_round = (now + pause).min(begin + limit);
        }
        advance_or_idle(experiment, next_round)?;
    }
}

/// Describes an outage, with the last error and the last log lines of each server that is to blame.
fn describe_outage(
    experiment: &mut Experiment,
    goal: &ServiceGoal,
    missing: MissingService,
    limit: Span,
) -> CheckViolation {
    const LOG_LINES: usize = 3;
    let run = experiment.workloads().running.as_ref().expect("it still runs");
    let servers = match (missing.server, &goal.servers) {
        (Some(server), _) => vec![server],
        (None, Some(servers)) => servers.clone(),
        (None, None) => Vec::from_iter(run.servers()),
    };
    let among = match &goal.servers {
        Some(servers) if missing.server.is_none() => {
            format!(" of {}", Vec::from_iter(servers.iter().map(|server| experiment.render(server))).join(","))
        }
        _ => String::new(),
    };
    let mut text = experiment.render(format_args!("{missing}{among} within {limit}"));
    let mut evidence = String::new();
    let mut events = Vec::new();
    let mut has_cause = false;
    for server in servers {
        let log = experiment.cluster_mut().log_since_start(server);
        let run = experiment.workloads().running.as_ref().expect("it still runs");
        let state = match run.last_errors.get(&server) {
            _ if !experiment.cluster().runs_program(server) => "is down".to_owned(),
            Some(error) => format!("responds `{}`", on_one_line(&beginning(error, limits::QUOTED_BYTES))),
            None => "does not respond".to_owned(),
        };
        if !has_cause && run.last_errors.contains_key(&server) {
            text += &experiment.render(format_args!(": {server} {state}"));
            has_cause = true;
        }
        evidence += &experiment.render(format_args!("\n  {server} {state}"));
        for client in run.clients.iter().filter(|client| client.server == server) {
            if let Some(line) = describe_open_line(experiment, client) {
                evidence += &format!("\n    {line}");
            }
        }
        for line in &log[log.len().saturating_sub(LOG_LINES)..] {
            evidence += &format!("\n    | {line}");
        }
        if let Some(last_request) = run.operations.iter().rfind(|call| call.asked() == server) {
            events.push(last_request.event);
        }
    }
    let problems = vec![Problem::of(events, text.clone())];
    let finding = Finding::new(Code::NoService, text + &evidence);
    CheckViolation::Property(RenderedViolation { finding, kind: FailureKind::Command, problems })
}
