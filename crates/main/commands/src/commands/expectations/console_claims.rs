//! `expect output`, `expect outputs equal` and `expect exit`: what programs print, and whether they exit.

use splitbrain_core::base::{NodeName, Span, Time, counted, limits};
use splitbrain_core::finding::{Code, Finding, GapKind};
use splitbrain_core::trace::Death;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_script::{ClaimSense, TextCondition};
use splitbrain_system::quoted;

use crate::claims::{CheckResult, describe_death};
use crate::execution::{advance_or_idle, settle};
use crate::state::Experiment;
use splitbrain_orchestrator::{ConsoleOutput, OutputView, RunError, SimulatedCluster};

/// Lets time pass until the programs of all these nodes have printed what is wanted, at most until `deadline`. If they
/// must not print it, time passes until one does.
pub(super) fn check_output(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    wanted: &TextCondition,
    sense: ClaimSense,
    deadline: Option<Time>,
) -> Result<CheckResult, RunError> {
    // Old output must not satisfy a check, but must not hide a forbidden text either.
    let view = match sense {
        ClaimSense::Holds => ConsoleOutput::recent,
        ClaimSense::HoldsNot => ConsoleOutput::all,
    };
    let mut searches = vec![OutputSearch::default(); nodes.len()];
    let failure = await_each(experiment, nodes, sense, deadline, |cluster, index| {
        let Some(output) = cluster.console_output(nodes[index])? else { return Ok(None) };
        Ok(Some(searches[index].proceed(view(output), wanted)))
    })?;
    note_checked_outputs(experiment, nodes, sense)?;
    // A certain failure at one node outweighs truncated output at another.
    let undecided = nodes.iter().zip(&searches).find(|(_, search)| search.is_undecided());
    if let Some((node, _)) = undecided
        && !searches.iter().any(|search| search.has_failed(sense))
    {
        return Ok(experiment.settings().services.describe(|| too_much_output(*node)));
    }
    let Some(FailingNode { node, holds }) = failure else {
        if let Some((node, _)) = nodes.iter().zip(&searches).find(|(_, search)| search.lacks_number) {
            let found = format!("that the output of {node} is not a number");
            return Ok(CheckResult::unknown(experiment.render(found)));
        }
        return Ok(passed(nodes, sense));
    };
    if let Some(output) = experiment.cluster_mut().console_output(node)?
        && let TextCondition::Ambiguous { word, literal, .. } = wanted
        && !has_match(view(output), 0, literal)
    {
        return Ok(CheckResult::depending_on_quotes(word));
    }
    let services = experiment.settings().services.clone();
    let output = experiment.cluster_mut().console_output(node)?;
    Ok(services.describe(|| match output {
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

/// Marks the output of these nodes as seen. Warns if a forbidden text may only be absent because it is still buffered.
fn note_checked_outputs(experiment: &mut Experiment, nodes: &[NodeName], sense: ClaimSense) -> Result<(), RunError> {
    for node in nodes {
        // On a terminal, programs flush each line, so silence is evidence.
        let may_buffer = !experiment.cluster().has_terminal(*node);
        let Some(output) = experiment.cluster_mut().console_output(*node)? else { continue };
        output.note_check();
        if sense == ClaimSense::HoldsNot && may_buffer && output.all().end == 0 && !output.has_had_input() {
            let node = experiment.render(node);
            let message =
                format!("{node} has printed nothing at all; if it buffers its output, use `console=terminal`");
            experiment.report(Finding::new(Code::SilentProgram, message))?;
        }
    }
    Ok(())
}

/// The search in the output of one node. Later output may push a match out of view, or spoil an equality.
#[derive(Clone, Default)]
struct OutputSearch {
    /// How far the output has been searched.
    end: Option<usize>,
    has_matched: bool,
    /// Whether a match may have been in output that was out of view.
    has_missed_output: bool,
    /// Whether the condition is on a number, and the output is none.
    lacks_number: bool,
}

impl OutputSearch {
    /// Searches new output. Returns whether there has been a match.
    fn proceed(&mut self, output: OutputView<'_>, wanted: &TextCondition) -> bool {
        let before = self.end.replace(output.end);
        if !self.has_matched && before != Some(output.end) {
            let before = before.unwrap_or(0);
            self.has_matched = has_match(output, before, wanted);
            self.has_missed_output |= may_hide_match(output, before, wanted);
            if let TextCondition::Number(_) = wanted {
                self.lacks_number = wanted.decide(&without_sdk_banner(complete_lines(output.text))).is_none();
            }
        }
        self.has_matched
    }

    fn is_undecided(&self) -> bool {
        self.has_missed_output && !self.has_matched
    }

    /// Returns whether the expectation certainly fails at this node.
    fn has_failed(&self, sense: ClaimSense) -> bool {
        let has_console = self.end.is_some();
        let must_match = sense == ClaimSense::Holds;
        !has_console || (!self.is_undecided() && self.has_matched != must_match)
    }
}

/// Returns whether truncation may have removed a match since the last search, which ended at the offset `before`.
fn may_hide_match(output: OutputView<'_>, before: usize, wanted: &TextCondition) -> bool {
    if !output.is_truncated {
        return false;
    }
    match wanted {
        TextCondition::Equal(_) | TextCondition::Number(_) => false,
        TextCondition::Containing(text) => {
            // A match may begin in the output that was searched already.
            output.end.saturating_sub(before) + text.len() > output.text.len()
        }
        TextCondition::Matching(_) | TextCondition::Ambiguous { .. } => true,
    }
}

fn too_much_output(node: NodeName) -> CheckResult {
    let found =
        format!("more than 1 MiB of output on {node}, of which checks see only the end; print less, or check earlier");
    CheckResult::undecided(GapKind::TruncatedOutput, found)
}

/// Lets time pass until the programs of these servers have printed the same, or else something different, at most until
/// `deadline`.
pub(super) fn check_equal_outputs(
    experiment: &mut Experiment,
    servers: &[NodeName],
    sense: ClaimSense,
    deadline: Option<Time>,
) -> Result<CheckResult, RunError> {
    let wanted = Some(sense == ClaimSense::Holds);
    let mut result = CheckResult::unknown("fewer than two servers");
    if servers.len() > 1 {
        // One comparison covers all servers, so the wait is given only one of them.
        await_each(experiment, &servers[..1], ClaimSense::Holds, deadline, |cluster, _| {
            result = compare_outputs(cluster, servers)?;
            Ok(Some(result.holds == wanted))
        })?;
    }
    for server in servers {
        if let Some(output) = experiment.cluster_mut().console_output(*server)? {
            output.note_check();
        }
    }
    if result.holds == wanted && sense == ClaimSense::Holds {
        match experiment.consoles().differing_exec() {
            Some(line) => warn_of_differing_exec(experiment, line)?,
            None => warn_of_startup_output(experiment, servers)?,
        }
        experiment.watch_outputs(servers)?;
    }
    Ok(result)
}

/// Warns that the outputs that the user has just seen are not the ones that were compared.
fn warn_of_differing_exec(experiment: &mut Experiment, line: usize) -> Result<(), RunError> {
    let message = format!(
        "`expect outputs equal` compared what the servers themselves printed, and not the output of the `exec` in line \
         {line}, which differs between them; check that with `expect exec`"
    );
    experiment.report(Finding::new(Code::ComparedOtherOutput, message))
}

/// Warns if equal outputs are only banners, which a broken program prints as well.
fn warn_of_startup_output(experiment: &mut Experiment, servers: &[NodeName]) -> Result<(), RunError> {
    let mut have_all_printed_during_commands = true;
    for server in servers {
        let Some(output) = experiment.cluster_mut().console_output(*server)? else { continue };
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
    experiment.report(Finding::new(Code::ComparedStartupOutput, message))
}

/// Compares what servers have printed, and names the first line in which one differs from the first server.
fn compare_outputs(cluster: &mut SimulatedCluster, servers: &[NodeName]) -> Result<CheckResult, RunError> {
    let mut first = None;
    let mut response = String::new();
    let mut truncated = None;
    for &server in servers {
        let Some(output) = cluster.console_output(server)? else {
            return Ok(CheckResult::unknown(cluster.services().render(format_args!("that {server} has no console"))));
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
            let one = quote_line(expected, same);
            let other = quote_line(text, same);
            let found = cluster
                .services()
                .render(format_args!("that line {} is {one} on {reference}, but {other} on {server}", same + 1));
            return Ok(CheckResult::new(false, found));
        }
    }
    Ok(if let Some(server) = truncated {
        cluster.services().describe(|| too_much_output(server))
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

fn quote_line(text: &str, index: usize) -> String {
    match text.lines().nth(index) {
        Some(line) => format!("\"{}\"", quoted(line)),
        None => "missing".to_owned(),
    }
}

/// Returns whether a response is the usual one to a misspelled command.
fn rejects_command(response: &str) -> bool {
    const PHRASES: [&str; 4] = ["unknown command", "invalid command", "unrecognized command", "command not found"];
    let first = response.lines().next().unwrap_or_default().to_lowercase();
    PHRASES.iter().any(|phrase| first.contains(phrase))
}

/// Returns whether the output matches, given that it did not when it ended at `before`.
fn has_match(output: OutputView<'_>, before: usize, wanted: &TextCondition) -> bool {
    let text = match wanted {
        TextCondition::Ambiguous { literal, bare, .. } => {
            return has_match(output, before, literal) || has_match(output, before, bare);
        }
        TextCondition::Containing(text) => {
            let recent = output.after(before, text.len());
            return recent.contains(text) && without_sdk_banner(output.text).contains(text);
        }
        TextCondition::Equal(_) | TextCondition::Number(_) if output.is_truncated => return false,
        TextCondition::Equal(_) | TextCondition::Number(_) => complete_lines(output.text),
        // `^` must not match where a line was cut.
        TextCondition::Matching(_) if output.is_truncated => output.text.split_once('\n').map_or("", |(_, rest)| rest),
        TextCondition::Matching(_) => output.text,
    };
    wanted.fits(&without_sdk_banner(text))
}

/// Returns the text without the prompt or the half line at its end.
fn complete_lines(text: &str) -> &str {
    text.rsplit_once('\n').map_or("", |(lines, _)| lines)
}

/// Lets time pass until the programs of all these nodes have exited, at most until `deadline`. If they must not exit,
/// time passes until one does.
pub(super) fn check_exit(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    sense: ClaimSense,
    deadline: Option<Time>,
) -> Result<CheckResult, RunError> {
    // This check reports the exits, in either sense.
    experiment.consoles_mut().claim_exits(nodes);
    let before: Vec<_> = nodes.iter().map(|node| experiment.cluster_mut().expect_program_end(*node, true)).collect();
    let result = await_each(experiment, nodes, sense, deadline, |cluster, index| Ok(has_exited(cluster, nodes[index])));
    // This comes before an error is returned, because the prompt continues after a cancelled command.
    for (node, was_expected) in nodes.iter().zip(before) {
        experiment.cluster_mut().expect_program_end(*node, was_expected);
    }
    let Some(FailingNode { node, holds }) = result? else { return Ok(passed(nodes, sense)) };
    let state = if holds == Some(false) { "still running".to_owned() } else { describe_death(experiment, node) };
    let lines = experiment.cluster_mut().console_output(node)?.map(|output| last_lines(output.all().text));
    let found = experiment.render(format_args!("that {node} is {state}"));
    Ok(CheckResult { holds, found, state: lines.unwrap_or_default(), gap: None, subject: None })
}

/// Returns whether the program of a node has exited, or `None` if it has died in another way.
fn has_exited(cluster: &SimulatedCluster, node: NodeName) -> Option<bool> {
    if cluster.runs_program(node) {
        return Some(false);
    }
    match cluster.last_death(node) {
        Some((Death::Ended, _)) => Some(true),
        Some(_) | None => None,
    }
}

/// Returns the result of a check that has failed at none of these nodes.
fn passed(nodes: &[NodeName], sense: ClaimSense) -> CheckResult {
    if nodes.is_empty() {
        CheckResult::unknown("no node to check")
    } else {
        CheckResult::new(sense == ClaimSense::Holds, "")
    }
}

/// A node at which a claim does not have the wanted value.
struct FailingNode {
    node: NodeName,
    /// The value of the claim there, if it can be determined.
    holds: Option<bool>,
}

/// Lets time pass until a claim is decided for these nodes, at most until `deadline`. The claim must be one that stays
/// true once it is. `holds` gets the index of a node. Returns the first node at which the expectation fails.
fn await_each(
    experiment: &mut Experiment,
    nodes: &[NodeName],
    sense: ClaimSense,
    deadline: Option<Time>,
    mut holds: impl FnMut(&mut SimulatedCluster, usize) -> Result<Option<bool>, RunError>,
) -> Result<Option<FailingNode>, RunError> {
    /// In real time a program prints without an event.
    const POLL: Span = Span::milliseconds(1);
    let wanted = Some(sense == ClaimSense::Holds);
    loop {
        let mut failure = None;
        for (index, node) in nodes.iter().enumerate() {
            let value = holds(experiment.cluster_mut(), index)?;
            if failure.is_none() && value != wanted {
                failure = Some(FailingNode { node: *node, holds: value });
            }
        }
        let is_decided = match sense {
            ClaimSense::Holds => failure.is_none(),
            ClaimSense::HoldsNot => failure.is_some(),
        };
        let now = experiment.cluster().present();
        let Some(deadline) = deadline else { return Ok(failure) };
        if is_decided || now >= deadline {
            return Ok(failure);
        }
        let until = if experiment.cluster().goes_by_wall_clock() { deadline.min(now + POLL) } else { deadline };
        advance_or_idle(experiment, until)?;
        settle(experiment)?;
    }
}

/// Says where a program has printed what it should not.
fn describe_match(node: NodeName, output: OutputView<'_>, forbidden: &TextCondition) -> CheckResult {
    let all = describe_output(node, output);
    match output.text.lines().find(|line| forbidden.fits(line)) {
        Some(line) => CheckResult { found: format!("that {node} printed \"{}\"", quoted(line)), ..all },
        None => all,
    }
}

/// Says what a program has printed.
fn describe_output(node: NodeName, OutputView { text, is_truncated, .. }: OutputView<'_>) -> CheckResult {
    // An incomplete last line is usually a prompt, so it is quoted only if there is nothing else.
    let complete = complete_lines(text).trim_end();
    let shown = if complete.is_empty() { text.trim_end() } else { complete };
    let found = if is_truncated {
        format!("more than 1 MiB of output on {node}")
    } else if let Some(last) = shown.lines().next_back() {
        let count = shown.lines().count();
        format!("{} of new output on {node}, ending with \"{}\"", counted(count as u64, "line"), quoted(last))
    } else {
        format!("no new output on {node}")
    };
    let mut state = last_lines(text);
    if state.len() == 1 {
        // It would only repeat `found`.
        state.clear();
    }
    CheckResult { holds: None, found, state, gap: None, subject: None }
}

/// Returns the likely reason why the output had no match.
fn advice(output: &ConsoleOutput, wanted: &TextCondition, deadline: Option<Time>) -> Option<&'static str> {
    let TextCondition::Containing(text) = wanted else { return None };
    if output.all().text.contains(text) {
        Some("; the text is only in output that an earlier check has seen")
    } else if output.recent().text.to_lowercase().contains(&text.to_lowercase()) {
        Some("; the text is there in another case")
    } else if deadline.is_none() {
        Some("; to wait for the text, add `within TIME`")
    } else {
        None
    }
}

fn last_lines(text: &str) -> Vec<String> {
    let lines = text.trim_end().lines().rev().take(limits::STDERR_LINES_SHOWN);
    let mut lines: Vec<_> = lines.map(|line| format!("| {}", quoted(line)).trim_end().to_owned()).collect();
    lines.reverse();
    lines
}
