//! `type`, which is usually written `s1: TEXT`, and the checks of what programs print and of their exits.

use splitbrain_core::base::{NodeName, Span, Time, counted, limits};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::trace::Death;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{ClaimSense, CommandInfo, Nodes, Text, WantedOutput, arguments};

use crate::claims::{CheckResult, describe_death};
use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::execution::{advance_or_idle, handle_node_exits, settle};
use crate::inspection::quoted;
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::{ConsoleOutput, OutputView, RunError, SimulatedCluster};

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
            example: "type s1,s2 \"printBlockchain\"",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        experiment.recheck_outputs()?;
        for node in resolve_targets(experiment, statement, &self.nodes, SimulatedCluster::runs_program)? {
            // Even if the line is dropped, earlier output must not count as its response.
            if let Some(output) = experiment.cluster.console_output(node)? {
                output.note_own_line();
            }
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

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            may_precede_expected_exit: true,
            types_line: true,
            ..CommandFacts::default()
        }
    }
}

/// Lets time pass until the programs of all these nodes have printed what is wanted, at most until `deadline`. If they
/// must not print it, time passes until one does.
pub fn check_output(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    wanted: &WantedOutput,
    sense: ClaimSense,
    deadline: Option<Time>,
) -> Result<CheckResult, RunError> {
    // Old output must not satisfy a check, but must not hide a forbidden text either.
    let view = match sense {
        ClaimSense::Holds => ConsoleOutput::recent,
        ClaimSense::HoldsNot => ConsoleOutput::all,
    };
    let mut searches = vec![OutputSearch::default(); nodes.len()];
    let result = await_each(experiment, nodes, sense, deadline, |cluster, index| {
        Ok(cluster.console_output(nodes[index])?.map(|output| searches[index].proceed(view(output), wanted)))
    })?;
    for node in nodes {
        // On a terminal, programs flush each line, so silence is evidence.
        let may_buffer = !experiment.cluster.has_terminal(*node);
        let Some(output) = experiment.cluster.console_output(*node)? else { continue };
        output.note_check();
        if sense == ClaimSense::HoldsNot && may_buffer && output.all().end == 0 && !output.has_had_input() {
            let node = experiment.render(node);
            let message =
                format!("{node} has printed nothing at all; if it buffers its output, use `console=terminal`");
            experiment.report_gap(Gap::warning(GapKind::NoEvidence, message))?;
        }
    }
    let undecided = nodes.iter().zip(&searches).find(|(_, search)| search.is_undecided());
    let has_failed = |search: &OutputSearch| {
        search.end.is_none() || !search.is_undecided() && search.has_matched != (sense == ClaimSense::Holds)
    };
    if let Some((node, _)) = undecided
        && !searches.iter().any(has_failed)
    {
        return Ok(experiment.settings.services.describe(|| too_much_output(*node)));
    }
    let Some((node, holds)) = result else { return Ok(passed(nodes, sense)) };
    if let Some(output) = experiment.cluster.console_output(node)?
        && let WantedOutput::Ambiguous { word, literal, .. } = wanted
        && !has_match(view(output), 0, literal)
    {
        return Ok(CheckResult::depending_on_quotes(word));
    }
    let output = experiment.cluster.console_output(node)?;
    Ok(experiment.settings.services.describe(|| match output {
        Some(output) if holds == Some(true) => CheckResult { holds, ..describe_match(node, view(output), wanted) },
        Some(output) => {
            let mut result = CheckResult { holds, ..describe_output(node, view(output)) };
            if holds.is_some()
                && let Some(advice) = advice(output, wanted, deadline)
            {
                result.found += advice;
            }
            result
        }
        None => CheckResult::unknown(format!("that {node} runs no program; `client=` on the `run` line gives it one")),
    }))
}

/// The search in the output of one node. Later output may push a match out of view, or spoil an equality.
#[derive(Clone, Default)]
struct OutputSearch {
    /// How far the output has been searched.
    end: Option<usize>,
    has_matched: bool,
    /// Whether a match may have been in output that was out of view.
    has_missed_output: bool,
}

impl OutputSearch {
    /// Searches new output. Returns whether there has been a match.
    fn proceed(&mut self, output: OutputView<'_>, wanted: &WantedOutput) -> bool {
        let before = self.end.replace(output.end);
        if !self.has_matched && before != Some(output.end) {
            let before = before.unwrap_or(0);
            self.has_matched = has_match(output, before, wanted);
            self.has_missed_output |= output.is_truncated
                && match wanted {
                    WantedOutput::Equal(_) => false,
                    WantedOutput::Containing(text) => {
                        output.end.saturating_sub(before) + text.len() > output.text.len()
                    }
                    WantedOutput::Matching(_) | WantedOutput::Ambiguous { .. } => true,
                };
        }
        self.has_matched
    }

    fn is_undecided(&self) -> bool {
        self.has_missed_output && !self.has_matched
    }
}

fn too_much_output(node: NodeName) -> CheckResult {
    let found =
        format!("more than 1 MiB of output on {node}, of which checks see only the end; print less, or check earlier");
    CheckResult::undecided(GapKind::TruncatedOutput, found)
}

/// Lets time pass until the programs of these servers have printed the same, or else something different, at most until
/// `deadline`.
pub fn check_equal_outputs(
    experiment: &mut Experiment,
    servers: &[NodeName],
    sense: ClaimSense,
    deadline: Option<Time>,
) -> Result<CheckResult, RunError> {
    let (wanted, mut result) = (Some(sense == ClaimSense::Holds), CheckResult::unknown("fewer than two servers"));
    if servers.len() > 1 {
        await_each(experiment, &servers[..1], ClaimSense::Holds, deadline, |cluster, _| {
            result = compare_outputs(cluster, servers)?;
            Ok(Some(result.holds == wanted))
        })?;
    }
    for server in servers {
        if let Some(output) = experiment.cluster.console_output(*server)? {
            output.note_check();
        }
    }
    if result.holds == wanted && sense == ClaimSense::Holds {
        warn_of_startup_output(experiment, servers)?;
        experiment.watch_outputs(servers)?;
    }
    Ok(result)
}

/// Warns if equal outputs are only banners, which a broken program prints as well.
fn warn_of_startup_output(experiment: &mut Experiment, servers: &[NodeName]) -> Result<(), RunError> {
    let mut have_all_printed_during_commands = true;
    for server in servers {
        let Some(output) = experiment.cluster.console_output(*server)? else { continue };
        if output.has_responded() {
            return Ok(());
        }
        have_all_printed_during_commands &= output.has_printed_during_command();
    }
    // A command may have nothing to do with the program on its node, so one such server is not enough.
    if have_all_printed_during_commands {
        return Ok(());
    }
    let message = "`expect outputs equal` compared only what the servers printed when they started; first make them \
                   print their state, as with `all: COMMAND`";
    experiment.report_gap(Gap::warning(GapKind::NoEvidence, message))
}

/// Compares what servers have printed, and names the first line in which one differs from the first server.
fn compare_outputs(cluster: &mut SimulatedCluster, servers: &[NodeName]) -> Result<CheckResult, RunError> {
    let (mut first, mut response, mut truncated) = (None, String::new(), None);
    for &server in servers {
        let Some(output) = cluster.console_output(server)? else {
            return Ok(CheckResult::unknown(cluster.services.render(format_args!("that {server} has no console"))));
        };
        if output.all().is_truncated {
            truncated = Some(server);
            continue;
        }
        response = output.response();
        let text = without_sdk_banner(output.all().text);
        let text = text.trim_end();
        let (reference, expected) = &*first.get_or_insert_with(|| (server, text.to_owned()));
        if expected != text {
            let same = expected.lines().zip(text.lines()).take_while(|(one, other)| one == other).count();
            let [one, other] = [expected, text].map(|text| {
                text.lines().nth(same).map_or("missing".to_owned(), |line| format!("\"{}\"", quoted(line)))
            });
            let found = cluster
                .services
                .render(format_args!("that line {} is {one} on {reference}, but {other} on {server}", same + 1));
            return Ok(CheckResult::new(false, found));
        }
    }
    Ok(if let Some(server) = truncated {
        cluster.services.describe(|| too_much_output(server))
    } else if response.is_empty() {
        let found =
            "no output to compare; check the typed command, and wait for the response with `wait` or `within TIME`";
        CheckResult::undecided(GapKind::NoEvidence, found)
    } else if rejects_command(&response) {
        let found = format!("only \"{}\" on all servers; check the typed command", quoted(&response));
        CheckResult::undecided(GapKind::NoEvidence, found)
    } else {
        CheckResult::new(true, "the same output on all servers")
    })
}

/// Returns whether a response is the usual one to a misspelled command.
fn rejects_command(response: &str) -> bool {
    const PHRASES: [&str; 4] = ["unknown command", "invalid command", "unrecognized command", "command not found"];
    let first = response.lines().next().unwrap_or_default().to_lowercase();
    PHRASES.iter().any(|phrase| first.contains(phrase))
}

/// Returns whether the output matches, given that it did not when it ended at `before`.
fn has_match(output: OutputView<'_>, before: usize, wanted: &WantedOutput) -> bool {
    let text = match wanted {
        WantedOutput::Ambiguous { literal, bare, .. } => {
            return has_match(output, before, literal) || has_match(output, before, bare);
        }
        WantedOutput::Containing(text) => {
            let recent = output.after(before, text.len());
            return recent.contains(text) && without_sdk_banner(output.text).contains(text);
        }
        WantedOutput::Equal(_) if output.is_truncated => return false,
        WantedOutput::Equal(_) => complete_lines(output.text),
        // `^` must not match where a line was cut.
        WantedOutput::Matching(_) if output.is_truncated => output.text.split_once('\n').map_or("", |(_, rest)| rest),
        WantedOutput::Matching(_) => output.text,
    };
    wanted.fits(&without_sdk_banner(text))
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
    sense: ClaimSense,
    deadline: Option<Time>,
) -> Result<CheckResult, RunError> {
    // This check reports the exits, in either sense.
    experiment.held_exits.retain(|held| !nodes.contains(&held.node));
    let before: Vec<_> = nodes.iter().map(|node| experiment.cluster.expect_program_end(*node, true)).collect();
    let result = await_each(experiment, nodes, sense, deadline, |cluster, index| {
        let has_exited = cluster.last_death(nodes[index]).is_some_and(|(death, _)| death == Death::Ended);
        Ok(if cluster.runs_program(nodes[index]) { Some(false) } else { has_exited.then_some(true) })
    });
    for (node, was_expected) in nodes.iter().zip(before) {
        experiment.cluster.expect_program_end(*node, was_expected);
    }
    let Some((node, holds)) = result? else { return Ok(passed(nodes, sense)) };
    let state = if holds == Some(false) { "still running".to_owned() } else { describe_death(experiment, node) };
    let lines = experiment.cluster.console_output(node)?.map(|output| last_lines(output.all().text));
    let found = experiment.render(format_args!("that {node} is {state}"));
    Ok(CheckResult { holds, found, state: lines.unwrap_or_default(), gap: None })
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
    sense: ClaimSense,
    deadline: Option<Time>,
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
        advance_or_idle(experiment, until)?;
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
        _ if is_truncated => format!("more than 1 MiB of output on {node}"),
        (count, Some(last)) => {
            format!("{} of new output on {node}, ending with \"{}\"", counted(count as u64, "line"), quoted(last))
        }
        (_, None) => format!("no new output on {node}"),
    };
    let state = Some(last_lines(text)).filter(|lines| lines.len() > 1).unwrap_or_default();
    CheckResult { holds: None, found, state, gap: None }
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
