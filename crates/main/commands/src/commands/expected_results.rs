//! `!` and `must`: run another command, which must fail or succeed.

use splitbrain_core::wording::CommandFailure;
use splitbrain_script::{CommandInfo, Nested, Phase, arguments};
use splitbrain_system::{first_lines, quoted};

use crate::command::{Command, Statement};
use crate::commands::verification::Verify;
use crate::execution::{execute, handle_node_exits};
use crate::judge::CheckOutcome;
use crate::state::{ExpectedFailure, Experiment, Requirement};
use splitbrain_orchestrator::RunError;

arguments! {
    /// `! COMMAND`
    pub struct MustFail {}
}

impl Command for MustFail {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "!",
            phase: Phase::TakesTime,
            summary: "Run a command that is expected to fail; fail the run (exit code 1) if it succeeds.",
            details: "A command fails if it returns an error such as ERR_KEY, times out, or cannot be applied. For \
                      example, you cannot kill a dead server or cut a link that is already cut. A command that names \
                      several servers fails unless it can be applied to all of them. `stabilize` fails if the servers \
                      do not converge. When the command fails as expected, its output and its message are suppressed. \
                      The result appears only in the transcript (the run's event log).\n\n\
                      `! verify CHECK` passes only if the check finds a violation, and `! verify all` if one of its \
                      checks does. If there is nothing to check, or a fault could explain the violation, the run is \
                      undecided (exit code 5).",
            example: "! put c1 x 1",
            scripts: &["expectations/a-command-must-fail-each-in-its-way", "verify/gossip-is-not-linearizable"],
            nested: Some(Nested::Fallible),
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let command = statement.nested();
        if let Some(verify) = command.action.downcast::<Verify>() {
            return verify.expect_violation(experiment, command);
        }
        run_required(experiment, statement)
    }
}

arguments! {
    /// `must COMMAND`
    pub struct MustSucceed {}
}

impl Command for MustSucceed {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "must",
            phase: Phase::TakesTime,
            summary: "Run a command that is expected to succeed; fail the run (exit code 1) if it fails.",
            details: "As with `!`, a command fails if it returns an error such as ERR_KEY, times out, or cannot be \
                      applied. The command's output is printed as usual. With `async` and in `par`, the result is checked \
                      when the operation has ended.",
            example: "must put c1 x 1",
            scripts: &["expectations/a-command-must-succeed"],
            nested: Some(Nested::Fallible),
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        run_required(experiment, statement)
    }
}

/// Returns what a `must` or `!` asks of its command, or `None` for any other statement.
pub fn requirement_of(statement: &Statement) -> Option<Requirement> {
    let must_succeed = statement.action.downcast::<MustSucceed>().is_some();
    if !must_succeed && statement.action.downcast::<MustFail>().is_none() {
        return None;
    }
    let command = statement.nested();
    // After `async`, the result is that of its operation.
    let operation = if command.command.nested == Some(Nested::Operation) { command.nested() } else { command };
    Some(Requirement { must_succeed, command: operation.canonical_without_may(), phase: operation.command.phase })
}

/// Executes the command of a `must` or `!`.
fn run_required(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let requirement = requirement_of(statement).expect("only `must` and `!` call this");
    let command = statement.nested();
    if let Some(name) = command.action.facts().starts_operation {
        execute(experiment, command)?;
        experiment.operations_mut().requirements.insert(name.to_owned(), requirement);
        return Ok(());
    }
    require(experiment, Some(&requirement), |experiment| execute(experiment, command))
}

/// Calls `report`, which reports the result of a command. Checks that against a requirement, if there is one.
///
/// A command has failed if it was refused, if a client got an `ERR_` or no answer, or if it led to a finding. Its later
/// effects, and those of other commands, do not count.
pub fn require(
    experiment: &mut Experiment,
    requirement: Option<&Requirement>,
    report: impl FnOnce(&mut Experiment) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let Some(requirement) = requirement else { return report(experiment) };
    let report = |experiment: &mut Experiment| report(experiment).and_then(|()| handle_node_exits(experiment));
    // `! await` may report an operation that has a requirement of its own.
    experiment.outside_negation(|experiment| {
        if requirement.must_succeed {
            require_success(experiment, requirement, report)
        } else {
            require_failure(experiment, requirement, report)
        }
    })
}

fn require_success(
    experiment: &mut Experiment,
    requirement: &Requirement,
    report: impl FnOnce(&mut Experiment) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let earlier_results = experiment.judge().results();
    if experiment.expecting_success(report)? {
        return experiment.conclude("must", CommandFailure::DidNotSucceed(quoted(&requirement.command)).into());
    }
    // A command such as `exec` is a check itself, and must not count twice.
    if experiment.judge().results() > earlier_results {
        return Ok(());
    }
    experiment.conclude("must", CheckOutcome::held_for(1, "successful command"))
}

fn require_failure(
    experiment: &mut Experiment,
    requirement: &Requirement,
    report: impl FnOnce(&mut Experiment) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let ExpectedFailure { has_failed, shown, lines, .. } = experiment.expecting_failure(requirement.phase, report)?;
    if has_failed {
        return experiment.conclude("!", CheckOutcome::held_for(1, "failed command"));
    }
    let shown: Vec<_> = shown.iter().map(|line| quoted(line)).collect();
    let failure = CommandFailure::DidNotFail(quoted(&requirement.command), first_lines(shown, lines, "line"));
    experiment.conclude("!", failure.into())
}
