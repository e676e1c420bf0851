//! `checkup`: tries each part of a system once, so that an error in its description is not taken for a bug in it.
//!
//! It stops at the first part that does not work. Each earlier part is then known to work, so the failure can name the
//! line to change.
//!
//! Deliberately missing: any claim about faults. A server that has lost its data in the restart passes, and so does a
//! cluster that never fails over.

mod description;
mod failover;

use std::collections::BTreeMap;

use serde_json::json;
use splitbrain_core::base::{NodeName, Span, counted, user_json};
use splitbrain_core::gateway::Access;
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Death, Purpose};
use splitbrain_core::wire::{Completion, ErrorCode, ServerRole};
use splitbrain_core::wording::CommandFailure;
use splitbrain_orchestrator::{PartSource, RunError, SystemPart};
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, Duration, Phase, arguments};
use splitbrain_system::{Inspected, PollPauses, Retries, Settings, States, names, quoted};

use crate::command::{Command, CommandFacts, Statement, SystemNeed};
use crate::commands::leaders::detect_leader;
use crate::commands::operations::submit;
use crate::commands::workloads::ask;
use crate::execution::{await_consoles, handle_node_exits, settle, wait};
use crate::judge::CheckOutcome;
use crate::readiness::await_readiness;
use crate::start_lines::type_start_lines;
use crate::state::Experiment;
use description::Problem;

/// Texts that no program prints by chance, and that one which takes only letters and digits accepts.
const KEY: &str = "k7q";
const MISSING_KEY: &str = "m5w";
const VALUE: &str = "4711";
const NEXT_VALUE: &str = "4712";
const LAST_VALUE: &str = "4714";
const NUMBER_KEY: u64 = 7351;
const NUMBER_VALUE: u64 = 4713;

arguments! {
    /// `checkup [failover=TIME]`
    pub struct Checkup { failover: Option<Duration> => key_and_name("failover", "TIME") }
}

/// What a step has found, in words.
type StepResult = Result<String, Problem>;

impl Command for Checkup {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "checkup",
            phase: Phase::TakesTime,
            summary: "Try each part of the system once, and stop at the first one that does not work.",
            details: "The first client writes the key `k7q` at each server, and reads it there. The other steps are a \
                      missing key, the other client programs, `cas`, a second write, the stores, the chains, the leader, and the restart of one server. A part that \
                      the system lacks is left out. A failure shows what was sent, what came back, and the line to \
                      change. With `failover`, the command also measures how long the servers take to start, and to \
                      replace one of them. If that is over half of TIME, a note names the time that scenarios need. \
                      `master doctor --system FILE` runs this command.",
            example: "checkup failover=4s",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let earlier_failures = experiment.judge().failures().len();
        let servers = experiment.system().replicas();
        let client = experiment.cluster().node_names().into_iter().find(|node| !node.is_server());
        let (Some(client), false) = (client, servers.is_empty()) else {
            return experiment.conclude("checkup", CheckOutcome::no_evidence("`checkup` needs a server and a client"));
        };
        if earlier_failures > 0 {
            return experiment
                .conclude("checkup", CheckOutcome::NotApplicable("the run has failed already".to_owned()));
        }
        let mut trial = Trial {
            experiment,
            servers,
            client,
            allowed_failover: self.failover,
            slowest_recovery: Span(0),
            first_dumps: BTreeMap::new(),
            unreadable: Vec::new(),
            writable: None,
        };
        let mut steps = 0;
        for (name, part, step) in STEPS {
            if !trial.applies(name) || part.is_some_and(|part| !trial.offers(part)) {
                continue;
            }
            let result = step(&mut trial)?;
            let experiment = &mut *trial.experiment;
            match result {
                // A server has exited, or has not become ready, and that has its own report.
                _ if experiment.judge().failures().len() > earlier_failures => return Ok(()),
                Ok(found) => experiment.print(&experiment.render(format_args!("ok       {name}: {found}")))?,
                Err(problem) => {
                    let evidence = problem.evidence(experiment, client, part);
                    return experiment.conclude("checkup", CommandFailure::CheckupFailed(name, evidence).into());
                }
            }
            steps += 1;
        }
        trial.report_needed_failover()?;
        trial.experiment.conclude("checkup", CheckOutcome::held_for(steps, "part"))
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_evidence = true;
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs_own_line: Some("checkup"), ..SystemNeed::Part(SystemPart::Put).facts() }
    }
}

type Step = fn(&mut Trial<'_>) -> Result<StepResult, RunError>;

const WRITE_AT_EACH: &str = "write at each server";
const OTHER_CLIENTS: &str = "other clients";
const NUMBERS: &str = "numbers";

/// The steps in their order, each with the part that it tries.
const STEPS: [(&str, Option<SystemPart>, Step); 13] = [
    ("start", None, |trial| trial.start()),
    ("write", Some(SystemPart::Put), |trial| trial.write()),
    ("read", Some(SystemPart::Get), |trial| trial.read()),
    ("missing key", Some(SystemPart::Get), |trial| trial.read_missing()),
    (OTHER_CLIENTS, Some(SystemPart::Get), |trial| trial.until_caught_up(|trial| trial.read_at_other_clients())),
    (WRITE_AT_EACH, Some(SystemPart::Put), |trial| trial.write_at_each()),
    (NUMBERS, Some(SystemPart::Get), |trial| trial.until_caught_up(|trial| trial.numbers())),
    ("store", Some(SystemPart::Store), |trial| trial.until_caught_up(|trial| trial.check_dump(SystemPart::Store))),
    ("chain", Some(SystemPart::Chain), |trial| trial.until_caught_up(|trial| trial.check_dump(SystemPart::Chain))),
    ("cas", Some(SystemPart::Cas), |trial| trial.compare_and_set()),
    ("second write", Some(SystemPart::Get), |trial| trial.overwrite()),
    ("leader", Some(SystemPart::Leader), |trial| trial.leader()),
    ("restart", None, |trial| trial.restart()),
];

/// One execution of the command.
struct Trial<'e> {
    experiment: &'e mut Experiment,
    servers: Vec<NodeName>,
    client: NodeName,
    allowed_failover: Option<Span>,
    /// The longest time that the servers have needed to start or to fail over.
    slowest_recovery: Span,
    /// The servers that have served no read.
    unreadable: Vec<NodeName>,
    /// A server that has performed a write.
    writable: Option<NodeName>,
    /// The stores and chains before the write.
    first_dumps: BTreeMap<(SystemPart, NodeName), Vec<String>>,
}

impl Trial<'_> {
    fn offers(&self, part: SystemPart) -> bool {
        let settings = self.experiment.settings();
        match part {
            SystemPart::Leader if settings.is_sampled() => settings.polls_leader(),
            SystemPart::Leader => self.experiment.cluster().leader().is_some(),
            _ => self.experiment.system().offers(self.servers[0], part),
        }
    }

    /// Returns whether a step can fail with this kind of system.
    fn applies(&self, step: &str) -> bool {
        let spec = self.experiment.settings().server_program.networked();
        match step {
            WRITE_AT_EACH => spec.is_some() && !self.has_client_program(),
            NUMBERS => spec.is_some_and(|spec| matches!(spec.access, Some(Access::Adapter(_)))),
            OTHER_CLIENTS => self.has_client_program() && !self.other_clients().is_empty(),
            _ => true,
        }
    }

    fn has_client_program(&self) -> bool {
        self.experiment.system().has_client_console(self.client, SystemPart::Put)
    }

    fn other_clients(&self) -> Vec<NodeName> {
        let nodes = self.experiment.cluster().node_names();
        nodes.into_iter().filter(|node| !node.is_server() && *node != self.client).collect()
    }

    fn is_typed(&self, part: SystemPart) -> bool {
        let spec = self.experiment.cluster().spec_of(self.client);
        matches!(spec.and_then(|spec| spec.source_of(part)), Some(PartSource::Console(_)))
    }

    fn perform(&mut self, operation: &Operation) -> Result<Completion, RunError> {
        self.perform_by(self.client, operation)
    }

    fn perform_by(&mut self, client: NodeName, operation: &Operation) -> Result<Completion, RunError> {
        let ticket = submit(self.experiment, client, operation.clone(), Purpose::Script)?;
        let completion = self.experiment.client().await_answer(ticket)?;
        settle(self.experiment)?;
        Ok(completion)
    }

    /// Sends an operation to this server alone, and only once.
    fn perform_at(&mut self, server: NodeName, operation: &Operation) -> Result<Completion, RunError> {
        self.experiment.system_mut().sessions_mut().direct_next_operation(self.client, server);
        self.perform(operation)
    }

    /// Repeats a step while servers may still be catching up.
    fn until_caught_up(&mut self, step: Step) -> Result<StepResult, RunError> {
        let deadline = self.experiment.cluster().now() + self.experiment.system().convergence_limit();
        let mut pauses = PollPauses::default();
        loop {
            let result = step(self)?;
            let now = self.experiment.cluster().now();
            if now >= deadline || !result.as_ref().is_err_and(|problem| problem.may_pass) {
                return Ok(result);
            }
            wait(self.experiment, pauses.next(now, deadline))?;
        }
    }

    fn start(&mut self) -> Result<StepResult, RunError> {
        // A slow first election is no reason for the write to fail.
        if self.experiment.consistency() == Consistency::Consensus && self.experiment.settings().polls_leader() {
            let waited = self.await_leader()?;
            self.note_late_start(waited.unwrap_or_default());
        }
        for part in [SystemPart::Store, SystemPart::Chain] {
            for (server, dump) in if self.offers(part) { self.dump(part)? } else { Vec::new() } {
                self.first_dumps.extend(dump.shown().ok().map(|entries| ((part, server), entries)));
            }
        }
        Ok(Ok(counted(self.servers.len() as u64, "server")))
    }

    fn write(&mut self) -> Result<StepResult, RunError> {
        let put = Operation::Put { key: KEY.into(), value: VALUE.into() };
        let begin = self.experiment.cluster().now();
        let mut completion = self.perform(&put)?;
        // The servers may not have elected a leader yet. A console may still owe its response.
        if is_unknown(&completion) && !self.is_typed(SystemPart::Put) {
            completion = self.await_first_write(&put, begin)?;
        }
        Ok(match completion {
            Completion::Ok(_) => Ok(put.to_string()),
            other @ Completion::Error(_) => Err(Problem::of_operation(&put, &other, "a success")),
        })
    }

    /// Requires that each server performs a write or refuses it. Otherwise a client that has chosen it could not go on.
    fn write_at_each(&mut self) -> Result<StepResult, RunError> {
        let put = Operation::Put { key: KEY.into(), value: VALUE.into() };
        let mut results = Vec::new();
        for server in self.servers.clone() {
            let result = match self.perform_at(server, &put)? {
                Completion::Ok(_) => {
                    self.writable = Some(server);
                    "succeeds"
                }
                Completion::Error(error) if error.code == ErrorCode::TEMPORARILY_UNAVAILABLE => "refuses",
                // A client reads before it writes, and so passes this server by.
                Completion::Error(_) if self.unreadable.contains(&server) && !self.is_typed(SystemPart::Put) => {
                    "fails, so `refused=` should match its error"
                }
                other @ Completion::Error(_) => {
                    let problem = Problem::of_operation(&put, &other, "a success, or a refusal that proves no effect");
                    return Ok(Err(problem.about_option("refused")));
                }
            };
            results.push(format!("{server} {result}"));
        }
        Ok(Ok(results.join("; ")))
    }

    /// Requires that an adapter takes the numbers of a workload, and does not turn them into strings.
    fn numbers(&mut self) -> Result<StepResult, RunError> {
        let Some(server) = self.writable else { return Ok(Ok("not tried, because no server took a write".to_owned())) };
        let write = json!({"type": "write", "key": NUMBER_KEY, "value": NUMBER_VALUE});
        let read = json!({"type": "read", "key": NUMBER_KEY});
        for (request, expected) in
            [(write, json!({"type": "write_ok"})), (read, json!({"type": "read_ok", "value": NUMBER_VALUE}))]
        {
            let response = ask(self.experiment, server, &request)?.unwrap_or_default();
            if response["type"] != expected["type"] || request["type"] == "read" && response["value"] != NUMBER_VALUE {
                let found = if response.is_null() { "no response".to_owned() } else { user_json::to_text(&response) };
                let expected = format!("{expected}, because workloads use numbers as keys and values");
                let may_pass = response["code"] == ErrorCode::KEY_DOES_NOT_EXIST.0;
                return Ok(Err(Problem { may_pass, request: Some(request), ..Problem::new(None, found, &expected) }));
            }
        }
        Ok(Ok(format!("at {server}, as workloads send them")))
    }

    fn read(&mut self) -> Result<StepResult, RunError> {
        self.until_caught_up(|trial| {
            let get = Operation::Get { key: KEY.into() };
            let expected = format!("the value `{VALUE}`");
            // Several client programs at once could provoke a race, which is for the scenarios to find.
            let only_reader = trial.has_client_program().then_some(trial.client);
            let is_left_out = |reader, _| only_reader.is_some_and(|only| reader != only);
            let reads =
                trial.experiment.client().read_keys(&trial.servers, &[KEY.into()], Retries::None, is_left_out)?;
            let mut serving = Vec::new();
            let mut first_error = None;
            for (server, mut results) in reads {
                match results.remove(0) {
                    Ok(Some(value)) if value.to_string() == VALUE => serving.push(server),
                    Ok(found) => return Ok(Err(Problem::of_read(&get, server, found.as_ref(), &expected))),
                    Err(error) => _ = first_error.get_or_insert((server, error)),
                }
            }
            trial.unreadable = trial.servers.iter().copied().filter(|server| !serving.contains(server)).collect();
            // Under eventual agreement a client stays with its server.
            let needs_all = trial.experiment.consistency() == Consistency::Eventual;
            Ok(match first_error {
                Some((server, error)) if serving.is_empty() || needs_all => {
                    let may_pass = error.code == ErrorCode::TEMPORARILY_UNAVAILABLE;
                    Err(Problem { may_pass, ..Problem::new(Some(&get), format!("at {server}, {error}"), &expected) })
                }
                Some((server, error)) if error.code == ErrorCode::TEMPORARILY_UNAVAILABLE => {
                    Ok(format!("at {}; not at {server}: {}", names(&serving), quoted(&error.text)))
                }
                Some((server, error)) => Ok(format!("at {}; {server} responds with {error}", names(&serving))),
                None if trial.has_client_program() => Ok(format!("through the program of {}", trial.client)),
                None => Ok(format!("at {}", names(&serving))),
            })
        })
    }

    fn read_missing(&mut self) -> Result<StepResult, RunError> {
        let get = Operation::Get { key: MISSING_KEY.into() };
        let completion = self.perform(&get)?;
        if matches!(&completion, Completion::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST) {
            return Ok(Ok(get.to_string()));
        }
        let unmatched = Problem::of_operation(&get, &completion, "a missing key").about_option("missing");
        if self.is_typed(SystemPart::Get) {
            return Ok(Err(unmatched));
        }
        // The last response that the client has got may be that of a server which serves no read.
        let serving = self.servers.iter().copied().find(|server| !self.unreadable.contains(server));
        let Some(server) = serving else { return Ok(Err(unmatched)) };
        let Completion::Error(error) = self.perform_at(server, &get)? else { return Ok(Err(unmatched)) };
        let found = format!("at {server}, {}", quoted(&error.text));
        for other in self.unreadable.clone() {
            let existing = self.perform_at(other, &Operation::Get { key: KEY.into() })?;
            if matches!(existing, Completion::Error(same) if same.text == error.text) {
                let expected = format!(
                    "a response that only a missing key gets, but {other} gives this one for a key that exists; no \
                     pattern can tell them apart, so change the server or write an adapter"
                );
                return Ok(Err(Problem::new(Some(&get), found, &expected)));
            }
        }
        Ok(Err(Problem::new(Some(&get), found, "a missing key").about_option("missing")))
    }

    /// Requires that the programs of the other clients work too. Each may have ports or servers of its own.
    fn read_at_other_clients(&mut self) -> Result<StepResult, RunError> {
        let others = self.other_clients();
        for &client in &others {
            if let Err(problem) = self.read_by(client, VALUE)? {
                return Ok(Err(problem));
            }
        }
        Ok(Ok(names(&others)))
    }

    fn compare_and_set(&mut self) -> Result<StepResult, RunError> {
        let cas = Operation::Cas { key: KEY.into(), from: VALUE.into(), to: NEXT_VALUE.into() };
        match self.perform(&cas)? {
            Completion::Ok(_) => {}
            // Only a server with the node protocol has no line that could say so.
            Completion::Error(error)
                if error.code == ErrorCode::NOT_SUPPORTED && !self.experiment.settings().is_sampled() =>
            {
                return Ok(Ok("not supported".to_owned()));
            }
            other @ Completion::Error(_) => return Ok(Err(Problem::of_operation(&cas, &other, "a success"))),
        }
        Ok(match self.perform(&cas)? {
            Completion::Error(error) if error.code == ErrorCode::PRECONDITION_FAILED => Ok(cas.to_string()),
            other => Err(Problem::of_operation(&cas, &other, "a mismatch, the second time").about_option("mismatch")),
        })
    }

    /// Requires that a read shows a later value, and not one from a cache or the oldest version.
    fn overwrite(&mut self) -> Result<StepResult, RunError> {
        let put = Operation::Put { key: KEY.into(), value: LAST_VALUE.into() };
        if let other @ Completion::Error(_) = self.perform(&put)? {
            return Ok(Err(Problem::of_operation(&put, &other, "a success")));
        }
        self.until_caught_up(|trial| {
            Ok(trial.read_by(trial.client, LAST_VALUE)?.map(|()| format!("read {LAST_VALUE}")))
        })
    }

    fn read_by(&mut self, client: NodeName, value: &str) -> Result<Result<(), Problem>, RunError> {
        let get = Operation::Get { key: KEY.into() };
        let completion = self.perform_by(client, &get)?;
        if matches!(&completion, Completion::Ok(ok) if ok.value.as_ref().is_some_and(|it| it.to_string() == value)) {
            return Ok(Ok(()));
        }
        let problem = Problem::of_operation(&get, &completion, &format!("the value `{value}`"));
        let found = format!("at {client}, {}", problem.found);
        Ok(Err(Problem { may_pass: completion.is_answered(), found, ..problem }))
    }

    /// Returns the entries of the store or the chain at each server.
    fn dump(&mut self, part: SystemPart) -> Result<States<Vec<String>>, RunError> {
        fn as_texts<T>(dumps: States<Vec<T>>, text_of: fn(&T) -> String) -> States<Vec<String>> {
            dumps.into_iter().map(|(server, dump)| (server, dump.map(|it| it.iter().map(text_of).collect()))).collect()
        }
        let mut client = self.experiment.client();
        Ok(if part == SystemPart::Store {
            as_texts(client.read_stores(&self.servers)?, |(key, value)| format!("{key}: {value}"))
        } else {
            as_texts(client.read_chains(&self.servers)?, ToString::to_string)
        })
    }

    /// Requires that the write has changed a part at each server. It may be shown in any form, such as hashes.
    fn check_dump(&mut self, part: SystemPart) -> Result<StepResult, RunError> {
        let written = format!("{KEY}: {VALUE}");
        let expected = "an entry for the write";
        let mut showing = Vec::new();
        let mut remark = String::new();
        for (server, dump) in self.dump(part)? {
            if dump == Inspected::NotShown {
                continue;
            }
            let entries = match dump.shown() {
                Ok(entries) => entries,
                Err(reason) => return Ok(Err(Problem::new(None, format!("{server} {reason}"), expected))),
            };
            let shown = quoted(&entries.join("; "));
            let has_key = entries.contains(&written);
            if !has_key && self.first_dumps.get(&(part, server)).map_or(entries.is_empty(), |first| *first == entries) {
                let found =
                    if entries.is_empty() { "no entry".to_owned() } else { format!("`{shown}`, as before the write") };
                return Ok(Err(Problem {
                    may_pass: true,
                    ..Problem::new(None, format!("at {server}, {found}"), expected)
                }));
            }
            if part == SystemPart::Store && !has_key {
                remark = format!("; `expect store` needs `{written}`, but {server} shows `{shown}`");
            }
            showing.push(server);
        }
        Ok(Ok(if showing.is_empty() { "not supported".to_owned() } else { format!("at {}{remark}", names(&showing)) }))
    }

    fn leader(&mut self) -> Result<StepResult, RunError> {
        self.until_caught_up(|trial| {
            detect_leader(trial.experiment)?;
            let cluster = trial.experiment.cluster();
            let mut leaders = trial.servers.clone();
            leaders.retain(|server| cluster.reported_status(*server).role == Some(ServerRole::Leader));
            let is_optional = trial.experiment.consistency() != Consistency::Consensus
                || trial.experiment.settings().leader_command.is_none() && leaders.is_empty();
            let found = if leaders.is_empty() { "none".to_owned() } else { names(&leaders) };
            if leaders.len() == 1 || is_optional {
                return Ok(Ok(found));
            }
            Ok(Err(Problem { may_pass: true, ..Problem::new(None, format!("the leaders {found}"), "one leader") }))
        })
    }

    /// Measures the failover, and kills and restarts one server: the leader, if that is known.
    fn restart(&mut self) -> Result<StepResult, RunError> {
        let is_measured = self.allowed_failover.is_some()
            && self.experiment.consistency() == Consistency::Consensus
            && self.servers.len() > 2;
        let leader = self.experiment.cluster().leader();
        let mut failover = if is_measured && leader.is_none() { self.measure_with_pauses()? } else { String::new() };
        let server = leader.unwrap_or(self.servers[self.servers.len() - 1]);
        if self.experiment.cluster().runs_program(server) {
            self.experiment.cluster_mut().die(server, Death::Killed)?;
        }
        handle_node_exits(self.experiment)?;
        if is_measured && leader.is_some() {
            failover = self.measure_election()?;
        }
        self.experiment.restart(server)?;
        self.experiment.system_mut().sessions_mut().note_fault();
        await_readiness(self.experiment, None)?;
        await_consoles(self.experiment)?;
        type_start_lines(self.experiment)?;
        // A server that cannot read its own files exits soon after its start.
        wait(self.experiment, Span::seconds(1))?;
        Ok(Ok(format!("{server}{failover}")))
    }
}

fn is_unknown(completion: &Completion) -> bool {
    matches!(completion, Completion::Error(error) if error.code == ErrorCode::TIMEOUT)
}
