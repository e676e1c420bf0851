//! `!` and `must`: run another command, which must fail or succeed.

use splitbrain_core::wording::CommandFailure;
use splitbrain_script::{CommandInfo, Nested, Phase, arguments};

use crate::command::{Command, Statement};
use crate::commands::verification::Verify;
use crate::execution::{execute, handle_node_exits};
use crate::inspection::{first_lines, quoted};
use crate::state::{CheckOutcome, ExpectedFailure, Experiment};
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
                      do not converge. When the command fails as expected, its output and its warning are suppressed. \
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
        // It has failed if it was refused, if a client got an `ERR_` or no answer, or if it led to a finding. Its later
        // effects, and those of other commands, do not count.
        experiment.reports.expected_failure =
            Some(ExpectedFailure { phase: command.command.phase, ..Default::default() });
        let result = execute(experiment, command).and_then(|()| handle_node_exits(experiment));
        // Taken even after an error, because later commands need not fail.
        let expected = experiment.reports.expected_failure.take().expect("set above");
        result?;
        let outcome = if expected.has_failed {
            CheckOutcome::held_for(1, "failed command")
        } else {
            describe_success(command, expected).into()
        };
        experiment.conclude("!", outcome)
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
                      applied. The command's output is printed as usual.",
            example: "must put c1 x 1",
            scripts: &["expectations/a-command-must-succeed"],
            nested: Some(Nested::Fallible),
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let command = statement.nested();
        // Forgets the failures of earlier commands.
        experiment.reports.has_failed = false;
        let earlier_results = experiment.reports.checks.results();
        execute(experiment, command)?;
        handle_node_exits(experiment)?;
        if std::mem::take(&mut experiment.reports.has_failed) {
            return experiment.conclude("must", CommandFailure::DidNotSucceed(quoted(&command.canonical())).into());
        }
        // A command such as `exec` is a check itself, and must not count twice.
        if experiment.reports.checks.results() > earlier_results {
            return Ok(());
        }
        experiment.conclude("must", CheckOutcome::held_for(1, "successful command"))
    }
}

/// Returns the finding that a command did not fail, with its output.
fn describe_success(command: &Statement, ExpectedFailure { shown, lines, .. }: ExpectedFailure) -> CommandFailure {
    let shown: Vec<_> = shown.iter().map(|line| quoted(line)).collect();
    CommandFailure::DidNotFail(quoted(&command.canonical()), first_lines(shown, lines, "line"))
}
