//! Executes an `expect`: passes its claim to the check of that kind, and describes the result.

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Exhibit, FailureKind, Problem};
use splitbrain_core::wording::CommandFailure;
use splitbrain_protocols::Consistency;
use splitbrain_script::{Claim, ClaimSense, Expectation, MessageCountClaim, Target, TextCondition};
use splitbrain_system::quoted;

use crate::claims::CheckResult;
use crate::command::Statement;
use crate::commands::expectations::console_claims::{check_equal_outputs, check_exit, check_output};
use crate::commands::expectations::exec_claims::await_outputs;
use crate::commands::expectations::get_claims::await_value;
use crate::commands::expectations::state_claims::{check_state, describe_held_claim, servers_of_claim};
use crate::commands::expectations::{Expect, lasting, message_counts};
use crate::execution::report_held_exits;
use crate::explanation::FailureSubject;
use crate::judge::{CheckOutcome, CheckViolation, RenderedViolation, UndecidedCause};
use crate::leaderless::note_missing_roles;
use crate::roles::{Eligible, resolve_targets};
use crate::state::{Experiment, NamedOperation};
use splitbrain_orchestrator::{RunError, SimulatedCluster};

/// Checks a claim now, or repeatedly until the time `within` is over, and then during the time after `for`.
pub(super) fn evaluate(
    experiment: &mut Experiment,
    statement: &Statement,
    command: &Expect,
) -> Result<CheckOutcome, RunError> {
    if let Some(name) = empty_name(experiment, &command.that.claim) {
        return Ok(CheckOutcome::no_evidence(format!("`expect` checks nothing, because `{name}` names no server")));
    }
    let forbids_response =
        command.that.sense == ClaimSense::HoldsNot && matches!(command.that.claim, Claim::Answered(_));
    if forbids_response && command.time.is_some_and(|time| time > Span::milliseconds(0)) {
        // This reads as "for that long", but an operation that has just begun passes at once.
        let text = "`not answered` with `within` checks only this instant; write `for` in place of `within`";
        experiment.report(Finding::new(Code::InstantNotAnswered, text))?;
    }
    // A wait for the first election counts toward `within`.
    let began = experiment.roles().election_wait.began.unwrap_or(experiment.cluster().now());
    let evaluation = Evaluation {
        statement,
        command,
        wanted: command.that.sense == ClaimSense::Holds,
        deadline: command.time.map(|within| began + within),
        interval: command.interval.unwrap_or(limits::EXPECTED_GET_AGAIN),
    };
    match &command.that.claim {
        Claim::Get { client, key, wanted } => evaluation.get(experiment, client.name, key, wanted),
        Claim::Exec { nodes, command: (_, words), wanted } => evaluation.exec(experiment, nodes, words, wanted),
        Claim::Output(nodes, output) => evaluation.output(experiment, nodes, output),
        Claim::OutputsEqual(servers) => evaluation.equal_outputs(experiment, servers),
        Claim::Exit(nodes) => evaluation.exit(experiment, nodes),
        Claim::Messages(messages) => evaluation.messages(experiment, messages),
        claim => evaluation.state(experiment, claim),
    }
}

/// One execution of an `expect`. It has a method for each kind of claim.
struct Evaluation<'s> {
    statement: &'s Statement,
    command: &'s Expect,
    /// The value that the claim must have: `false` after `not`.
    wanted: bool,
    /// The end of the time after `within`.
    deadline: Option<Time>,
    /// The pause between two attempts of a `get` or an `exec`.
    interval: Span,
}

impl Evaluation<'_> {
    fn get(
        &self,
        experiment: &mut Experiment,
        client: NodeName,
        key: &str,
        value: &TextCondition,
    ) -> Result<CheckOutcome, RunError> {
        // A read that may be stale must become current in the time that servers have to converge.
        let may_be_stale = experiment.settings().server_program.has_stale_reads();
        let converged_at = experiment.cluster().now() + experiment.system().convergence_limit();
        let deadline = self.deadline.or(may_be_stale.then_some(converged_at));
        let result = await_value(experiment, client, key, value, self.wanted, deadline, self.interval)?;
        self.outcome(experiment, result, 1, None)
    }

    fn exec(
        &self,
        experiment: &mut Experiment,
        targets: &[Target],
        words: &[String],
        output: &TextCondition,
    ) -> Result<CheckOutcome, RunError> {
        let nodes = resolve_targets(experiment, self.statement, targets, SimulatedCluster::is_alive)?;
        let paused = first_paused(experiment, &nodes);
        let result = await_outputs(experiment, &nodes, words, output, self.wanted, self.deadline, self.interval)?;
        self.outcome(experiment, result, nodes.len(), paused)
    }

    fn output(
        &self,
        experiment: &mut Experiment,
        targets: &[Target],
        output: &TextCondition,
    ) -> Result<CheckOutcome, RunError> {
        // A dead server prints nothing more, but what it has printed still counts against it.
        let is_eligible: Eligible = if self.wanted { SimulatedCluster::runs_program } else { |_, _| true };
        let nodes = resolve_targets(experiment, self.statement, targets, is_eligible)?;
        let paused = first_paused(experiment, &nodes);
        let begin = experiment.cluster().now();
        // A forbidden output is watched until the deadline in any case.
        let end = self.command.duration.map(|duration| begin + duration).or(self.deadline);
        let mut result = check_output(experiment, &nodes, output, self.command.that.sense, end)?;
        if self.command.duration.is_some() {
            result = lasting::with_time(result, begin, experiment.cluster().now());
        }
        self.outcome(experiment, result, nodes.len(), paused)
    }

    fn equal_outputs(&self, experiment: &mut Experiment, targets: &[Target]) -> Result<CheckOutcome, RunError> {
        let mut servers = resolve_targets(experiment, self.statement, targets, SimulatedCluster::runs_program)?;
        if targets.is_empty() {
            servers = experiment.system().servers();
            servers.retain(|server| experiment.cluster().runs_program(*server));
        }
        let result = check_equal_outputs(experiment, &servers, self.command.that.sense, self.deadline)?;
        self.outcome(experiment, result, servers.len(), None)
    }

    fn exit(&self, experiment: &mut Experiment, targets: &[Target]) -> Result<CheckOutcome, RunError> {
        let nodes = resolve_targets(experiment, self.statement, targets, |_, _| true)?;
        let result = match self.command.duration {
            Some(duration) => lasting::watch_programs(experiment, &nodes, duration)?,
            None => check_exit(experiment, &nodes, self.command.that.sense, self.deadline)?,
        };
        self.outcome(experiment, result, nodes.len(), None)
    }

    fn messages(&self, experiment: &mut Experiment, claim: &MessageCountClaim) -> Result<CheckOutcome, RunError> {
        let examined_nodes = experiment.system().joined_servers().len();
        let duration = self.command.duration;
        let result =
            message_counts::check_messages(experiment, self.statement, claim, self.wanted, self.deadline, duration)?;
        self.outcome(experiment, result, examined_nodes, None)
    }

    fn state(&self, experiment: &mut Experiment, claim: &Claim) -> Result<CheckOutcome, RunError> {
        let named = servers_of_claim(experiment, self.statement, claim)?;
        let named = named.as_deref();
        let refutation = check_state(experiment, claim, named, self.wanted, self.deadline, self.command.duration)?;
        let Some(mut result) = refutation else {
            // The script expects that this operation has no answer, so the end of the run does not report it.
            if !self.wanted
                && let Claim::Answered(name) = claim
            {
                experiment.operations_mut().expect_timeout(name);
            }
            return describe_held_claim(experiment, claim, named);
        };
        if let Claim::Answered(name) = claim
            && let Some(NamedOperation::Pending(ticket, _)) = experiment.operations().named.get(name)
        {
            result.subject = Some(FailureSubject::Operation(ticket.index()));
        }
        let examined_nodes = named.map_or(experiment.system().joined_servers().len(), <[_]>::len);
        let paused = match claim {
            // A paused server is alive, so its pause does not explain this failure.
            Claim::Alive(_) => None,
            _ => first_paused(experiment, named.unwrap_or_default()),
        };
        self.outcome(experiment, result, examined_nodes, paused)
    }

    /// Turns the last result of the claim into the outcome of the command. `paused` is a paused node that it names.
    fn outcome(
        &self,
        experiment: &mut Experiment,
        result: CheckResult,
        examined_nodes: usize,
        paused: Option<NodeName>,
    ) -> Result<CheckOutcome, RunError> {
        if result.holds == Some(self.wanted) {
            return Ok(CheckOutcome::held_for(examined_nodes, "node"));
        }
        describe_failure(experiment, self.command, result, paused)
    }
}

/// Returns the outcome of a claim that does not have the wanted value. `paused` is a paused node that it names.
fn describe_failure(
    experiment: &mut Experiment,
    Expect { that: expectation, time: within, duration, message, .. }: &Expect,
    result: CheckResult,
    paused: Option<NodeName>,
) -> Result<CheckOutcome, RunError> {
    // An exit is the more likely cause, so it comes first.
    report_held_exits(experiment)?;
    if let Some(kind) = result.gap
        && !experiment.cluster().has_crashed_early()
    {
        let message = format!("`expect {}` found {}", quoted(&expectation.to_string()), result.found);
        return Ok(CheckOutcome::Undecided(UndecidedCause::new(kind, message)));
    }
    experiment.explanations_mut().subject = result.subject;
    if expectation.claim.is_about_leaders() {
        note_missing_roles(experiment);
    }
    let within = within.map_or_else(String::new, |within| format!(" within {within}"));
    let duration = duration.map_or_else(String::new, |duration| format!(" for {duration}"));
    let state: String = result.state.iter().map(|line| format!("\n  {line}")).collect();
    let found = result.found;
    // Only a plain command failure can be excused by a crash at a disk call.
    if experiment.cluster().has_crashed_early() {
        let expected = experiment.render(format_args!("{expectation}{within}{duration}"));
        return Ok(CommandFailure::Unexpected(message.clone(), expected, found).into());
    }
    let expected = format!("{expectation}{within}{duration}");
    let failure = CommandFailure::Unexpected(message.clone(), expected.clone(), found.clone());
    let exhibit = Some(Exhibit::Expectation { expected, found, message: message.clone() });
    let has_elections = expectation.claim.is_about_leaders() && !experiment.settings().polls_leader();
    let hint = if has_elections {
        experiment.settings().timeout_hint().unwrap_or_default()
    } else if let Some(node) = paused {
        experiment
            .render(format_args!("\n  a paused node cannot respond; `resume {node}` first, or check only the others"))
    } else if compares_data(expectation) && is_undisturbed_gossip(experiment) {
        "\n  gossip sends each write once; only `stabilize` makes servers exchange what they have missed".to_owned()
    } else {
        String::new()
    };
    let text = format!("{failure}{state}{hint}");
    let mut finding = Finding::new(Code::Unexpected, &text);
    finding.operands = failure.finding().operands;
    let problems = vec![Problem { exhibit, ..text.into() }];
    Ok(CheckOutcome::Violated(CheckViolation::Property(RenderedViolation {
        finding,
        kind: FailureKind::Command,
        problems,
    })))
}

/// Returns whether the built-in gossip servers run, and no link has a fault or a message.
fn is_undisturbed_gossip(experiment: &Experiment) -> bool {
    let is_built_in = experiment.system().has_built_in_servers();
    is_built_in && experiment.consistency() == Consistency::Eventual && experiment.cluster().link_states().is_empty()
}

/// Returns whether an expectation requires that servers have the same data.
fn compares_data(expectation: &Expectation) -> bool {
    expectation.sense == ClaimSense::Holds && matches!(expectation.claim, Claim::StoresEqual(_) | Claim::ChainsEqual(_))
}

fn first_paused(experiment: &Experiment, nodes: &[NodeName]) -> Option<NodeName> {
    nodes.iter().copied().find(|node| experiment.cluster().is_paused(*node))
}

/// Returns a name in the claim for which `let` has found no server. The servers are not to blame for that.
fn empty_name<'c>(experiment: &Experiment, claim: &'c Claim) -> Option<&'c str> {
    let targets = match claim {
        Claim::Exec { nodes, .. } | Claim::Output(nodes, _) | Claim::OutputsEqual(nodes) | Claim::Exit(nodes) => nodes,
        _ => claim.targets(),
    };
    targets.iter().find_map(|target| match target {
        Target::Named(named) if experiment.roles().names.get(&named.name).is_none_or(Vec::is_empty) => {
            Some(&*named.name)
        }
        _ => None,
    })
}
