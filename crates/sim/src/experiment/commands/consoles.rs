//! `type`, which is usually written `s1: TEXT`, and the checks of what programs print and of their exits.

use splitbrain_core::base::{NodeName, Span, Time, counted, limits};
use splitbrain_core::trace::Death;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{ClaimSense, CommandInfo, Nodes, Text, WantedOutput, arguments};

use crate::cluster::{ConsoleOutput, OutputView, RunError, SimulatedCluster};
use crate::experiment::claims::{CheckResult, describe_death};
use crate::experiment::command::{Command, Statement};
use crate::experiment::execution::{advance, handle_node_exits, settle};
use crate::experiment::inspection::quoted;
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::Experiment;

/// The name of the command.
pub const TYPE: &str = "type";

arguments! {
    /// `type NODES "TEXT"`
    pub struct TypeLine { nodes: Nodes, text: Text }
}

impl Command for TypeLine {
    fn info() -> CommandInfo {
        CommandInfo {
            name: TYPE,
            summary: "Type a line at the standard input of your programs; `s1: TEXT` is short for this.",
            details: "The programs must have been started with the `network` option of `run`, in virtual time. The \
                      script continues when each program has read the line (within 10s), and has then printed nothing \
                      for 50ms (within 1s). Lines in a `par` block are typed at the same instant. The short form also \
                      takes several nodes, as in `s1,s2: TEXT` and `all: TEXT`. Without `console=terminal`, the short \
                      form of a built-in console command, such as `s1: failProcess`, runs that command instead. See \
                      `master help manual consoles`.",
            example: "type 0,1 \"printBlockchain\"",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for node in resolve_targets(experiment, statement, &self.nodes, SimulatedCluster::runs_program)? {
            // Even if the line is dropped, earlier output must not count as its response.
            experiment.cluster.console_output(node)?.into_iter().for_each(ConsoleOutput::note_own_line);
            if !experiment.cluster.runs_program(node) {
                experiment.refuse(&RunWarning::InputForExited(node))?;
            } else if experiment.cluster.is_paused(node) {
                experiment.refuse(&RunWarning::InputForPaused(node))?;
            } else if !experiment.cluster.type_line(node, &self.text)? {
                experiment.note_failure();
                experiment.report_finding(&CommandFailure::NoConsole(node))?;
            }
        }
        handle_node_exits(experiment)
    }

    fn needs_network(&self) -> bool {
        true
    }

    fn may_precede_expected_exit(&self) -> bool {
        true
    }
}

/// Lets time pass until the programs of all these nodes have printed what is wanted, at most until `deadline`. If they
/// must not print it, time passes until one does.
pub fn check_output(
    experiment: &mut Experiment,
    (nodes, wanted): (&[NodeName], &WantedOutput),
    (sense, deadline): (ClaimSense, Option<Time>),
) -> Result<CheckResult, RunError> {
    // Old output must not satisfy a check, but must not hide a forbidden text either.
    let view = match sense {
        ClaimSense::Holds => ConsoleOutput::recent,
        ClaimSense::HoldsNot => ConsoleOutput::all,
    };
    // How far each node's output was searched, and whether it had a match. Later output may push a match out of view, or
    // spoil an equality.
    let mut searched = vec![(None, false); nodes.len()];
    let result = await_each(experiment, nodes, (sense, deadline), |cluster, index| {
        let Some(output) = cluster.console_output(nodes[index])?.map(|output| view(output)) else { return Ok(None) };
        let (end, has_matched) = &mut searched[index];
        let before = end.replace(output.end);
        *has_matched = *has_matched || before != Some(output.end) && has_match(output, before.unwrap_or(0), wanted);
        let is_certain = *has_matched || sense == ClaimSense::Holds || !output.is_truncated;
        Ok(is_certain.then_some(*has_matched))
    })?;
    for node in nodes {
        experiment.cluster.console_output(*node)?.into_iter().for_each(ConsoleOutput::note_check);
    }
    let Some((node, holds)) = result else { return Ok(passed(nodes, sense)) };
    Ok(match experiment.cluster.console_output(node)? {
        Some(output) if holds == Some(true) => CheckResult { holds, ..describe_match(node, view(output), wanted) },
        Some(output) => {
            let mut result = CheckResult { holds, ..describe_output(node, view(output)) };
            result.found += advice(output, wanted, deadline).filter(|_| holds.is_some()).unwrap_or_default();
            result
        }
        None => CheckResult::unknown(format!("that {node} runs no program; `client=` on the `run` line gives it one")),
    })
}

/// Lets time pass until the programs of these servers have printed the same, or else something different, at most until
/// `deadline`.
pub fn check_equal_outputs(
    experiment: &mut Experiment,
    servers: &[NodeName],
    (sense, deadline): (ClaimSense, Option<Time>),
) -> Result<CheckResult, RunError> {
    let (wanted, mut result) = (Some(sense == ClaimSense::Holds), CheckResult::unknown("fewer than two servers"));
    if servers.len() > 1 {
        await_each(experiment, &servers[..1], (ClaimSense::Holds, deadline), |cluster, _| {
            result = compare_outputs(cluster, servers)?;
            Ok(Some(result.holds == wanted))
        })?;
    }
    for server in servers {
        experiment.cluster.console_output(*server)?.into_iter().for_each(ConsoleOutput::note_check);
    }
    Ok(result)
}

/// Compares what servers have printed, and names the first line in which one differs from the first server.
fn compare_outputs(cluster: &mut SimulatedCluster, servers: &[NodeName]) -> Result<CheckResult, RunError> {
    let mut first = None;
    for &server in servers {
        let Some(output) =
            cluster.console_output(server)?.map(|output| output.all()).filter(|output| !output.is_truncated)
        else {
            return Ok(CheckResult::unknown(format!("that {server} has no console, or more than 1 MiB of output")));
        };
        let text = output.text.trim_end();
        let expected: &String = first.get_or_insert_with(|| text.to_owned());
        if expected != text {
            let same = expected.lines().zip(text.lines()).take_while(|(one, other)| one == other).count();
            let [one, other] = [expected, text].map(|text| {
                text.lines().nth(same).map_or("missing".to_owned(), |line| format!("\"{}\"", quoted(line)))
            });
            let found = format!("that line {} is {one} on {}, but {other} on {server}", same + 1, servers[0]);
            return Ok(CheckResult::new(false, found));
        }
    }
    Ok(CheckResult::new(true, "the same output on all servers"))
}

/// Returns whether the output matches, given that it did not when it ended at `before`.
fn has_match(output: OutputView<'_>, before: usize, wanted: &WantedOutput) -> bool {
    wanted.fits(match wanted {
        WantedOutput::Containing(text) => output.after(before, text.len()),
        WantedOutput::Equal(_) => complete_lines(output.text),
        WantedOutput::Matching(_) => output.text,
    })
}

/// Returns the text without the prompt or the half line at its end.
fn complete_lines(text: &str) -> &str {
    text.rsplit_once('\n').map_or("", |(lines, _)| lines)
}

/// Lets time pass until the programs of all these nodes have exited, at most until `deadline`. If they must not exit,
/// time passes until one does.
pub fn check_exit(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    (sense, deadline): (ClaimSense, Option<Time>),
) -> Result<CheckResult, RunError> {
    // This check reports the exits, in either sense.
    experiment.held_exits.retain(|held| !nodes.contains(&held.node));
    let before: Vec<_> = nodes.iter().map(|node| experiment.cluster.expect_program_end(*node, true)).collect();
    let result = await_each(experiment, nodes, (sense, deadline), |cluster, index| {
        let has_exited = cluster.last_death(nodes[index]).is_some_and(|(death, _)| death == Death::Ended);
        Ok(if cluster.runs_program(nodes[index]) { Some(false) } else { has_exited.then_some(true) })
    });
    for (node, was_expected) in nodes.iter().zip(before) {
        experiment.cluster.expect_program_end(*node, was_expected);
    }
    let Some((node, holds)) = result? else { return Ok(passed(nodes, sense)) };
    let state = if holds == Some(false) { "still running".to_owned() } else { describe_death(experiment, node) };
    let lines = experiment.cluster.console_output(node)?.map(|output| last_lines(output.all().text));
    Ok(CheckResult { holds, found: format!("that {node} is {state}"), state: lines.unwrap_or_default() })
}

fn passed(nodes: &[NodeName], sense: ClaimSense) -> CheckResult {
    if nodes.is_empty() {
        CheckResult::unknown("no node to check")
    } else {
        CheckResult::new(sense == ClaimSense::Holds, "")
    }
}

/// Lets time pass until a claim that stays true, once it is, has been decided for the nodes. `holds` gets the index
/// of a node. Returns a node that lets the expectation fail, with the claim's value there.
fn await_each(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    (sense, deadline): (ClaimSense, Option<Time>),
    mut holds: impl FnMut(&mut SimulatedCluster, usize) -> Result<Option<bool>, RunError>,
) -> Result<Option<(NodeName, Option<bool>)>, RunError> {
    /// In real time a program prints without an event.
    const POLL: Span = Span::milliseconds(1);
    let wanted = Some(sense == ClaimSense::Holds);
    loop {
        let mut failure = None;
        for (index, node) in nodes.iter().enumerate() {
            let value = holds(&mut experiment.cluster, index)?;
            failure = failure.or((value != wanted).then_some((*node, value)));
        }
        let is_decided = failure.is_none() == (sense == ClaimSense::Holds);
        let now = experiment.cluster.present();
        let Some(deadline) = deadline.filter(|deadline| !is_decided && now < *deadline) else { return Ok(failure) };
        let until = if experiment.cluster.goes_by_wall_clock() { deadline.min(now + POLL) } else { deadline };
        if !advance(experiment, until)? {
            experiment.cluster.advance_time(until)?;
        }
        settle(experiment)?;
    }
}

/// Says where a program has printed what it should not.
fn describe_match(node: NodeName, output: OutputView<'_>, forbidden: &WantedOutput) -> CheckResult {
    let all = describe_output(node, output);
    match output.text.lines().find(|line| forbidden.fits(line)) {
        Some(line) => CheckResult { found: format!("that {node} printed \"{}\"", quoted(line)), ..all },
        None => all,
    }
}

/// Says what a program has printed.
fn describe_output(node: NodeName, OutputView { text, is_truncated, .. }: OutputView<'_>) -> CheckResult {
    let lines = Some(complete_lines(text).trim_end()).filter(|it| !it.is_empty()).unwrap_or(text.trim_end()).lines();
    let found = match (lines.clone().count(), lines.last()) {
        _ if is_truncated => format!("more than 1 MiB of output on {node}, of which only the end was searched"),
        (count, Some(last)) => {
            format!("{} of new output on {node}, ending with \"{}\"", counted(count as u64, "line"), quoted(last))
        }
        (_, None) => format!("no new output on {node}"),
    };
    let state = Some(last_lines(text)).filter(|lines| lines.len() > 1).unwrap_or_default();
    CheckResult { holds: None, found, state }
}

/// Returns the likely reason why the output had no match.
fn advice(output: &ConsoleOutput, wanted: &WantedOutput, deadline: Option<Time>) -> Option<&'static str> {
    let WantedOutput::Containing(text) = wanted else { return None };
    if output.all().text.contains(text) {
        Some("; the text is only in output that an earlier check has seen")
    } else if output.recent().text.to_lowercase().contains(&text.to_lowercase()) {
        Some("; the text is there in another case")
    } else {
        deadline.is_none().then_some("; to wait for the text, add `within TIME`")
    }
}

fn last_lines(text: &str) -> Vec<String> {
    let lines = text.trim_end().lines().rev().take(limits::STDERR_LINES_SHOWN);
    let mut lines: Vec<_> = lines.map(|line| format!("| {}", quoted(line)).trim_end().to_owned()).collect();
    lines.reverse();
    lines
}
