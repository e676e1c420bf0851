//! `healthcheck`: the script's own check that its servers serve.

use splitbrain_core::base::Span;
use splitbrain_core::trace::Purpose;
use splitbrain_core::wording::CommandFailure;
use splitbrain_logs::last_output;
use splitbrain_orchestrator::{CommandKind, RunError};
use splitbrain_script::{CommandInfo, CommandLine, Diagnostic, Duration, Phase, SingleNode, SourceSpan, arguments};
use splitbrain_system::{CommandEnd, CommandSpec, EndedCommand, quoted};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::commands::intercepts::finish_intercepts;
use crate::commands::programs::run_at;
use crate::execution::wait;
use crate::judge::{CheckOutcome, FailureDetails};
use crate::placeholders::check_placeholder_spelling;
use crate::roles::resolve_targets;
use crate::state::{Experiment, HealthCheck};

/// After a long partition, TCP alone may wait for two minutes.
const DEFAULT_LIMIT: Span = Span::seconds(180);
/// An attempt that hangs must leave time for another.
const ATTEMPT_LIMIT: Span = Span::seconds(60);
const MIN_PAUSE: Span = Span::seconds(1);

arguments! {
    /// `healthcheck NODE "COMMAND" [within TIME]`
    pub struct AddHealthCheck { node: SingleNode, command: CommandLine, time: Option<Duration> => behind("within") }
}

impl Command for AddHealthCheck {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "healthcheck",
            phase: Phase::TakesTime,
            summary: "Wait until a command shows that the servers serve, now and after the faults of a search.",
            details: "COMMAND runs on NODE as with `exec`, and is retried until it exits with code 0. The run fails \
                      if it still fails after TIME (180s by default). One attempt may take 60s. Each later `probe` \
                      repeats all health checks. `master explore` adds a `probe` after its faults, and restarts no \
                      further server once a health check has failed.",
            example: "healthcheck c1 \"curl -fs http://s1/health\"",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let nodes = resolve_targets(experiment, statement, std::slice::from_ref(&self.node), |_, _| true)?;
        let Some(&node) = nodes.first() else { return Ok(()) };
        let limit = self.time.unwrap_or(DEFAULT_LIMIT);
        let check = HealthCheck { node, words: self.command.clone(), limit, origin: experiment.current().cloned() };
        experiment.health_checks_mut().add(check.clone());
        let outcome = await_health(experiment, &check)?;
        experiment.conclude("healthcheck", outcome)
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        check_placeholder_spelling(&self.command, place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            may_write_keys: true,
            adds_health_check: true,
            needs_own_line: Some("healthcheck"),
            ..CommandFacts::default()
        }
    }
}

/// Waits for the end of the faults at calls, and checks that the servers have recovered from them.
pub fn recover_from_intercepts(experiment: &mut Experiment) -> Result<(), RunError> {
    finish_intercepts(experiment)?;
    if !std::mem::take(&mut experiment.intercepts_mut().needs_health_check)
        || experiment.health_checks().all().is_empty()
    {
        return Ok(());
    }
    if experiment.current().is_some() {
        let outcome = repeat_health_checks(experiment, None)?;
        return experiment.conclude("probe", outcome);
    }
    // The end of the script has no line that a failure could name.
    for check in experiment.health_checks().all().to_vec() {
        experiment.on_behalf_of(check.origin.clone(), |experiment| {
            let outcome = await_health(experiment, &check)?;
            experiment.conclude("probe", outcome)
        })?;
    }
    Ok(())
}

/// Repeats the health checks of the script, until one does not pass. `limit` replaces their own limits.
pub fn repeat_health_checks(experiment: &mut Experiment, limit: Option<Span>) -> Result<CheckOutcome, RunError> {
    for check in experiment.health_checks().all().to_vec() {
        let outcome = await_health(experiment, &HealthCheck { limit: limit.unwrap_or(check.limit), ..check })?;
        let has_passed = matches!(outcome, CheckOutcome::Held(_));
        experiment.health_checks_mut().note_repetition(has_passed);
        if !has_passed {
            return Ok(outcome);
        }
    }
    Ok(CheckOutcome::held_for(experiment.health_checks().all().len(), "health check"))
}

fn await_health(experiment: &mut Experiment, check: &HealthCheck) -> Result<CheckOutcome, RunError> {
    let begin = experiment.cluster().now();

    loop {
        let spec = CommandSpec {
            words: &check.words,
            kind: CommandKind::Plain,
            purpose: Purpose::Probe,
            limit: ATTEMPT_LIMIT.min(check.limit),
        };
        let Some(ended) = run_at(experiment, check.node, spec)? else {
            return Ok(CheckOutcome::no_evidence("the health check could not run; run it on a client"));
        };
        if ended.end == CommandEnd::Exited(0) {
            return Ok(CheckOutcome::held_for(1, "health check"));
        }
        let now = experiment.cluster().now();
        let deadline = experiment.intercepts().postponed(begin, begin + check.limit);
        if now >= deadline || ended.was_not_found() {
            return Ok(failure(experiment, check, &ended).into());
        }
        // Each attempt starts a process, so the pauses grow. The last attempt begins at the deadline.
        wait(experiment, (now - begin).max(MIN_PAUSE).min(deadline - now))?;
    }
}

fn failure(experiment: &mut Experiment, check: &HealthCheck, ended: &EndedCommand) -> CommandFailure {
    let command = check.words.join(" ");
    let details = FailureDetails::of_command(&command, check.node, ended, &experiment.settings().services);
    experiment.set_failure_details(details);
    CommandFailure::Unhealthy(quoted(&command), check.node, check.limit, last_output(&ended.tail.text))
}
