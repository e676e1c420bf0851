//! `expect exec`: runs a command at nodes, and retries it until it has the wanted output.

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::finding::GapKind;
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_script::TextCondition;
use splitbrain_system::{CommandEnd, CommandSpec, EndedCommand, quoted};

use crate::claims::CheckResult;
use crate::commands::programs::{SHORTEN_OUTPUT, run_at};
use crate::execution::{settle, wait};
use crate::judge::FailureDetails;
use crate::state::Experiment;
use splitbrain_orchestrator::{CommandKind, RunError};

/// Runs a command at one node after the other, until it has the wanted output at each of them, at most until `deadline`.
/// Returns the result of the first node where it has another one.
pub(super) fn await_outputs(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    words: &[String],
    output: &TextCondition,
    wanted: bool,
    deadline: Option<Time>,
    interval: Span,
) -> Result<CheckResult, RunError> {
    let mut last = CheckResult::unknown("no node on which to run the command");
    let mut undecided = None;
    for &node in nodes {
        last = await_output(experiment, node, words, output, wanted, deadline, interval)?;
        // A later node may still refute the claim.
        if last.gap.is_some() {
            undecided = Some(last.clone());
        } else if last.holds != Some(wanted) {
            if nodes.len() > 1 {
                last.found = experiment.render(format_args!("{} on {node}", last.found));
            }
            return Ok(last);
        }
    }
    Ok(undecided.unwrap_or(last))
}

/// Runs a command at a node, and runs it again after a wrong output, until `deadline`.
fn await_output(
    experiment: &mut Experiment,
    node: NodeName,
    words: &[String],
    output: &TextCondition,
    wanted: bool,
    deadline: Option<Time>,
    interval: Span,
) -> Result<CheckResult, RunError> {
    let mut wrong = None;
    let begin = experiment.cluster().now();
    let postponed =
        |experiment: &Experiment| deadline.map(|deadline| experiment.intercepts().postponed(begin, deadline));
    loop {
        let start = experiment.cluster().now();
        let limit = match postponed(experiment) {
            Some(deadline) => deadline.max(start) - start,
            None => limits::COMMAND,
        };
        let purpose = if wrong.is_some() { Purpose::Retry } else { Purpose::Script };
        let spec = CommandSpec { words, kind: CommandKind::Query, purpose, limit };
        let Some(mut command) = run_at(experiment, node, spec)? else {
            return Ok(CheckResult::unknown("that the command cannot run"));
        };
        // The deadline has ended this attempt, so its output is incomplete. The result is that of the attempt before.
        if matches!(command.end, CommandEnd::TimedOut(_))
            && let Some(wrong) = wrong
        {
            return Ok(wrong);
        }
        command.output = without_sdk_banner(&command.output);
        // The output of a command that failed, or did not end, proves neither the claim nor its negation.
        let result = match command.end {
            CommandEnd::Exited(0) => check_command_output(&command, output),
            _ => CheckResult::unknown(describe_output(&command)),
        };
        if result.holds != Some(wanted) {
            let line = experiment.current().map_or("", |(_, line)| line);
            let details = FailureDetails::of_command(line, node, &command, &experiment.settings().services);
            experiment.set_failure_details(details);
        }
        let interval = pause_before_retry(interval, limit, experiment.cluster().now() - start);
        // Attempts during an outage of an hour would only cost time.
        let interval = interval.max(experiment.intercepts().recovered_at - experiment.cluster().now());
        let again = experiment.cluster().now() + interval;
        if result.holds == Some(wanted) || postponed(experiment).is_none_or(|deadline| again >= deadline) {
            return Ok(result);
        }
        wrong = Some(result);
        wait(experiment, interval)?;
        settle(experiment)?;
    }
}

/// Shortens an `interval` that would skip the last attempt before the deadline. `time_left` counts from the start of
/// the failed attempt, and the next one is assumed to take as long as that one `took`.
fn pause_before_retry(interval: Span, time_left: Span, took: Span) -> Span {
    let needed = 2 * took.0 + limits::EXPECTED_GET_AGAIN.0;
    let spare = Span(time_left.0.saturating_sub(needed));
    interval.min(spare.max(limits::EXPECTED_GET_AGAIN))
}

/// Checks the output of a command that has succeeded.
fn check_command_output(command: &EndedCommand, wanted: &TextCondition) -> CheckResult {
    let output = &command.output;
    if !command.is_truncated {
        return CheckResult::of_text(wanted, output, describe_output(command));
    }
    match wanted.fits_beginning(output) {
        Some(fits) => CheckResult::new(fits, describe_output(command)),
        None => {
            let found = format!("more than 1 MiB of output, of which checks see only the beginning; {SHORTEN_OUTPUT}");
            CheckResult::undecided(GapKind::TruncatedOutput, found)
        }
    }
}

/// Describes the output of a command, and how it failed. Standard error is included only if the command failed, or
/// printed nothing else.
fn describe_output(command: &EndedCommand) -> String {
    let output = command.output.trim_end();
    let errors = command.errors.trim_end();
    let shown = if output.is_empty() { "no output".to_owned() } else { format!("the output \"{}\"", quoted(output)) };
    let errors = if errors.is_empty() { String::new() } else { format!(" (standard error: \"{}\")", quoted(errors)) };
    match command.end {
        CommandEnd::Exited(0) if output.is_empty() => format!("{shown}{errors}"),
        CommandEnd::Exited(0) => shown,
        CommandEnd::Exited(code) => format!("that the command exited with code {code}, with {shown}{errors}"),
        CommandEnd::TimedOut(_) => format!("that the command timed out, with {shown}{errors}"),
        CommandEnd::NodeDied => format!("that the node died during the command, with {shown}{errors}"),
    }
}
