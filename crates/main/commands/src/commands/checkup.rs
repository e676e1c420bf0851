//! `checkup`: tries each part of a system once, so that an error in its description is not taken for a bug in it.
//!
//! It stops at the first part that does not work. Each earlier part is then known to work, so the failure can name the
//! line to change.
//!
//! Deliberately missing: any claim about faults. A server that has lost its data in the restart passes.

mod description;

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Span, counted};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::Death;
use splitbrain_core::wire::{Completion, ErrorCode, ServerRole};
use splitbrain_core::wording::CommandFailure;
use splitbrain_orchestrator::{RunError, SystemPart};
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, Duration, Phase, arguments};
use splitbrain_system::{Inspected, PollPauses, Retries, Settings, States, names, quoted};

use crate::command::{Command, CommandFacts, Statement, SystemNeed};
use crate::commands::leaders::detect_leader;
use crate::commands::operations::submit;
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
/// How long servers may take to elect a leader.
const ELECTION_LIMIT: Span = Span::seconds(60);
/// The pauses between questions for the leader are a fraction of the time so far, which bounds the error of the result.
const ELECTION_POLL_DIVISOR: u64 = 8;
const MIN_ELECTION_POLL: Span = Span::milliseconds(200);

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
            details: "The first client writes the key `k7q`, which is then read at each server. The other steps are a \
                      missing key, `cas`, the stores, the chains, the leader, and the restart of one server. A part that \
                      the system lacks is left out. A failure shows what was sent, what came back, and the line to \
                      change. If the servers have a leader, that one is restarted, and the run is undecided if no other \
                      takes over within TIME although one does so later. `master doctor --system FILE` runs this command.",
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
        let mut trial = Trial { experiment, servers, client, failover: self.failover, first_dumps: BTreeMap::new() };
        let mut steps = 0;
        for (name, part, step) in STEPS {
            if part.is_some_and(|part| !trial.offers(part)) {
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

/// The steps in their order, each with the part that it tries.
const STEPS: [(&str, Option<SystemPart>, Step); 9] = [
    ("start", None, |trial| trial.start()),
    ("write", Some(SystemPart::Put), |trial| trial.write()),
    ("read", Some(SystemPart::Get), |trial| trial.read()),
    ("missing key", Some(SystemPart::Get), |trial| trial.read_missing()),
    ("store", Some(SystemPart::Store), |trial| trial.until_caught_up(|trial| trial.check_dump(SystemPart::Store))),
    ("chain", Some(SystemPart::Chain), |trial| trial.until_caught_up(|trial| trial.check_dump(SystemPart::Chain))),
    ("cas", Some(SystemPart::Cas), |trial| trial.compare_and_set()),
    ("leader", Some(SystemPart::Leader), |trial| trial.leader()),
    ("restart", None, |trial| trial.restart()),
];

/// One execution of the command.
struct Trial<'e> {
    experiment: &'e mut Experiment,
    servers: Vec<NodeName>,
    client: NodeName,
    failover: Option<Span>,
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

    fn perform(&mut self, operation: &Operation) -> Result<Completion, RunError> {
        let ticket = submit(self.experiment, self.client, operation.clone())?;
        let completion = self.experiment.client().await_answer(ticket)?;
        settle(self.experiment)?;
        Ok(completion)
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
            self.await_leader()?;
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
        Ok(match self.perform(&put)? {
            Completion::Ok(_) => Ok(put.to_string()),
            other @ Completion::Error(_) => Err(Problem::of_operation(&put, &other, "a success")),
        })
    }

    fn read(&mut self) -> Result<StepResult, RunError> {
        self.until_caught_up(|trial| {
            let get = Operation::Get { key: KEY.into() };
            let expected = format!("the value `{VALUE}`");
            let reads =
                trial.experiment.client().read_keys(&trial.servers, &[KEY.into()], Retries::None, |_, _| false)?;
            let mut serving = Vec::new();
            let mut first_error = None;
            for (server, mut results) in reads {
                match results.remove(0) {
                    Ok(Some(value)) if value.to_string() == VALUE => serving.push(server),
                    Ok(found) => return Ok(Err(Problem::of_read(&get, server, found.as_ref(), &expected))),
                    Err(error) => _ = first_error.get_or_insert((server, error)),
                }
            }
            Ok(match first_error {
                Some((server, error)) if serving.is_empty() => {
                    Err(Problem::new(Some(&get), format!("at {server}, {error}"), &expected))
                }
                Some((server, error)) => Ok(format!("at {}; {server} responds with {error}", names(&serving))),
                None => Ok(format!("at {}", names(&serving))),
            })
        })
    }

    fn read_missing(&mut self) -> Result<StepResult, RunError> {
        let get = Operation::Get { key: MISSING_KEY.into() };
        Ok(match self.perform(&get)? {
            Completion::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => Ok(get.to_string()),
            other => Err(Problem::of_operation(&get, &other, "a missing key").about_option("missing")),
        })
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

    /// Kills and restarts one server. If that is the leader, measures how long the others take to replace it.
    fn restart(&mut self) -> Result<StepResult, RunError> {
        let can_fail_over = self.experiment.consistency() == Consistency::Consensus && self.servers.len() > 2;
        let leader = if can_fail_over { self.experiment.cluster().leader() } else { None };
        let server = leader.unwrap_or(self.servers[self.servers.len() - 1]);
        self.experiment.cluster_mut().die(server, Death::Killed)?;
        handle_node_exits(self.experiment)?;
        let failover = if leader.is_some() { self.measure_failover()? } else { String::new() };
        self.experiment.restart(server)?;
        self.experiment.system_mut().sessions_mut().note_fault();
        await_readiness(self.experiment, None)?;
        await_consoles(self.experiment)?;
        type_start_lines(self.experiment)?;
        // A server that cannot read its own files exits soon after its start.
        wait(self.experiment, Span::seconds(1))?;
        Ok(Ok(format!("{server}{failover}")))
    }

    fn measure_failover(&mut self) -> Result<String, RunError> {
        let Some(time) = self.await_leader()? else {
            return Ok(format!("; no other server led within {ELECTION_LIMIT}"));
        };
        if let Some(allowed) = self.failover.filter(|allowed| time > *allowed) {
            // The next election may need a second round.
            let needed = Span::seconds(time.times(2).0.div_ceil(Span::seconds(1).0));
            let message = format!(
                "the servers took {time} to replace their leader, but the scenarios allow {allowed}; add `param failover \
                 = {needed}` to the system file"
            );
            self.experiment.report(Finding::new(Code::SlowFailover, message))?;
        }
        Ok(format!("; another server led within {time}"))
    }

    /// Returns how long it has taken until a server leads, if one does.
    fn await_leader(&mut self) -> Result<Option<Span>, RunError> {
        let mut waited = Span(0);
        while waited <= ELECTION_LIMIT {
            let begin = self.experiment.cluster().now();
            detect_leader(self.experiment)?;
            if self.experiment.cluster().leader().is_some() {
                return Ok(Some(waited));
            }
            wait(self.experiment, Span(waited.0 / ELECTION_POLL_DIVISOR).max(MIN_ELECTION_POLL))?;
            let tenth = Span::milliseconds(100).0;
            waited = Span((waited.0 + (self.experiment.cluster().now() - begin).0) / tenth * tenth);
        }
        Ok(None)
    }
}
