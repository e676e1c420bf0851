//! Describes a failure and the totals of a suite in words, for all reports that people read.
//!
//! Nothing here contains a wall time or the path of a record, so that equal suites have equal descriptions. Each report
//! escapes the texts for its own format.

use std::collections::BTreeMap;
use std::path::PathBuf;

use splitbrain_core::base::limits::UNREFERENCED_SHOWN;
use splitbrain_core::base::{Shard, ShellCommand, Verdict, counted, shell_word};

use crate::case::TestedServers;
use crate::cause::cause;
use crate::difference::{DiffSide, visible, visible_text};
use crate::divergence::Section;
use crate::evidence::{CommandLabel, LabelledCommand};
use crate::ignore_file::IGNORE_FILE;
use crate::outcome::{
    CaseOutcome, CaseStatus, DENIED_WARNINGS, GoldenDifference, NO_TRANSCRIPT, UNANSWERED, UNREFERENCED,
};
use crate::suite::Summary;

/// How many lines of standard error are shown, from its beginning and from its end. A run shortens its failure itself, so
/// only a verbose run or a long list of errors in a script has more.
const STDERR_LINES_SHOWN: usize = 75;

/// The heading of [`left_out_scripts`].
pub(super) const LEFT_OUT: &str = "not run";

/// A part of the description of a failure.
#[derive(PartialEq, Eq)]
pub(super) enum Detail {
    /// The lines of the run's standard error, or the last lines of its servers' logs.
    Output(Vec<String>),
    /// A sentence about a golden file or a run.
    Sentence(String),
    /// The rows of the diff that the sentence before announces, each with its mark.
    Difference(Vec<(DiffSide, String)>),
}

/// Returns the details of a failure: its cause, the failed checks, the diffs, and then the logs.
pub(super) fn details(outcome: &CaseOutcome) -> Vec<Detail> {
    let CaseOutcome { stderr, evidence, .. } = outcome;
    // The ends of the logs say less than their lines at the first difference.
    let is_located = outcome.status == CaseStatus::NotDeterministic
        && evidence.records.is_some()
        && evidence.divergence.as_ref().is_some_and(|divergence| divergence.origin.is_some());
    let logs = if is_located { Vec::new() } else { visible_text(&evidence.logs) };
    let messages = without_middle(visible_text(stderr));
    let mut details = Vec::new();
    // Warnings may precede the failure, and the log of a server that died may name the cause.
    if let Some(cause) = cause(outcome).map(|cause| visible(&cause))
        && messages.first().map_or(outcome.status == CaseStatus::Undecided, |first| !first.contains(&cause))
    {
        details.push(Detail::Sentence(cause));
    }
    if !messages.is_empty() {
        details.push(Detail::Output(messages));
    }
    for GoldenDifference { path, what } in outcome.differences_snapshots_first() {
        if what.is_change() {
            continue;
        }
        details.push(Detail::Sentence(format!("{}: {}", path.display(), what.sentence())));
        if let Some(diff) = what.diff() {
            details.push(Detail::Difference(diff.rows()));
        }
    }
    // The standard error of a run that did not pass mentions unanswered operations itself.
    if stderr.is_empty()
        && let Some(unanswered) = outcome.unanswered()
    {
        details.push(Detail::Sentence(format!("{UNANSWERED}{unanswered}")));
    }
    for Section { sentence, rows } in evidence.divergence.iter().flat_map(|divergence| &divergence.sections) {
        details.push(Detail::Sentence(sentence.clone()));
        if !rows.is_empty() {
            details.push(Detail::Difference(rows.clone()));
        }
    }
    if !logs.is_empty() {
        details.push(Detail::Output(logs));
    }
    details
}

/// Replaces the lines in the middle of a long text by their number.
fn without_middle(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(2 * STDERR_LINES_SHOWN);
    // Replacing a single line would save nothing.
    if more > 1 {
        lines.splice(STDERR_LINES_SHOWN..STDERR_LINES_SHOWN + more, [format!("… {more} more lines")]);
    }
    lines
}

/// Returns the commands that accept, repeat and explain a case, each with its label. `shows` follow the one that
/// repeats it.
pub(super) fn commands(outcome: &CaseOutcome, shows: &[LabelledCommand]) -> Vec<LabelledCommand> {
    let mut commands = Vec::new();
    if let Some(accept) = &outcome.accept {
        commands.push((CommandLabel::Accept, accept.clone()));
    }
    commands.push((CommandLabel::Repeat, outcome.repeat.clone()));
    if let Some(debug) = &outcome.debug {
        commands.push((CommandLabel::Debug, debug.clone()));
    }
    commands.extend_from_slice(shows);
    if outcome.evidence.divergence.is_some() {
        commands.push((
            CommandLabel::Help,
            "master help manual virtual-time # see \"What is not deterministic\"".to_owned(),
        ));
    }
    commands
}

/// Returns a line for each command of a case, for CI systems. Those that show its records come first.
pub(super) fn command_lines(outcome: &CaseOutcome) -> String {
    let all = outcome.evidence.show_commands().into_iter().chain(commands(outcome, &[]));
    all.map(|(label, command)| format!("{label}: {command}")).collect::<Vec<_>>().join("\n")
}

/// Returns the verdict of a suite with its mark: `✗ 2 of 37 cases did not pass (shard 1/4)`.
pub(super) fn headline(summary: &Summary, shard: Option<Shard>) -> String {
    let cases = counted(summary.cases as u64, "case");
    let finished: usize = summary.counts.values().sum();
    let failed: usize = summary.counts.iter().filter(|(status, _)| status.is_failure()).map(|(_, count)| count).sum();
    let skipped = summary.skipped();
    let verdict = match (summary.verdict(), failed) {
        (Verdict::Interrupted, _) => format!("✗ Interrupted after {finished} of {cases}"),
        (Verdict::Passed, _) if finished == 0 => "✓ No cases to run".to_owned(),
        (Verdict::Passed, _) if summary.passed() < finished => {
            let others = summary.counts.iter().filter(|(status, _)| !status.is_passed());
            let others: Vec<_> = others.map(|(status, count)| status.of_cases(*count)).collect();
            format!("✓ {} of {cases} passed, {}", summary.passed(), others.join(", "))
        }
        (Verdict::Undecided, 0) if skipped == summary.cases && skipped > 0 => {
            format!("✗ {cases} skipped, so nothing was tested")
        }
        (Verdict::Undecided, 0) => "✗ Undecided: see the gaps".to_owned(),
        (Verdict::Passed, _) => format!("✓ {cases} passed"),
        (_, 0) if summary.unreferenced.is_empty() => format!("✗ Failed: {DENIED_WARNINGS}"),
        (_, 0) => format!("✗ {}", unreferenced_count(summary)),
        (_, _) => format!("✗ {failed} of {cases} did not pass"),
    };
    match shard {
        Some(shard) => format!("{verdict} (shard {shard})"),
        None => verdict,
    }
}

/// Returns the totals: `37 scripts: 35 passed, 1 new, 1 failed`, or `37 scripts, 40 cases: …` if scripts are for
/// several protocols.
pub(super) fn totals(summary: &Summary) -> String {
    let Summary { scripts, cases, counts, unreferenced, .. } = summary;
    let mut parts: Vec<_> = counts.iter().map(|(status, count)| status.of_cases(*count)).collect();
    let finished: usize = counts.values().sum();
    let is_incomplete = summary.is_interrupted || finished < *cases;
    if is_incomplete {
        let reason = if summary.is_interrupted { "was interrupted" } else { "stopped early" };
        parts.push(format!("{} did not finish because the suite {reason}", cases - finished));
    } else if finished > 0 && summary.skipped() == finished {
        parts.push("so nothing was tested".to_owned());
    } else if parts.is_empty() {
        parts.push("nothing to do".to_owned());
    }
    if !unreferenced.is_empty() {
        parts.push(unreferenced_count(summary));
    }
    let cases = if cases == scripts { String::new() } else { format!(", {cases} cases") };
    format!("{}{cases}: {}", counted(*scripts as u64, "script"), parts.join(", "))
}

fn subject_in_words(subject: &TestedServers) -> String {
    match subject {
        TestedServers::System(path) => visible(&path.display().to_string()),
        TestedServers::OwnProgram => "the programs of `run` lines".to_owned(),
        TestedServers::BuiltIn => "the built-in servers".to_owned(),
    }
}

/// Returns what the verdict of a suite rests on: `evidence: 5 checks held; 3 golden files compared; 2 cases run`.
pub(super) fn basis(summary: &Summary) -> String {
    let mut line = format!("evidence: {}; {}", summary.basis, counted(summary.cases_run() as u64, "case"));
    if summary.extra_seeds > 0 {
        line += &format!(" and {}", counted(summary.extra_seeds, "extra seed"));
    }
    line += " run";
    let subjects: Vec<_> = summary.subjects.iter().map(subject_in_words).collect();
    if !subjects.is_empty() {
        line += &format!(" on {}", subjects.join(" and "));
    }
    if summary.without_transcript > 0 {
        line += &format!("; {NO_TRANSCRIPT} in {}", counted(summary.without_transcript as u64, "case"));
    }
    if summary.ignored_files > 0 {
        line += &format!("; {} excluded by {IGNORE_FILE}", counted(summary.ignored_files as u64, "file"));
    }
    line
}

/// Returns a line for each warning that concerns no single case.
pub(super) fn suite_warnings(summary: &Summary) -> Vec<String> {
    summary.gaps.iter().map(|gap| format!("{}: {gap}", gap.label())).collect()
}

fn unreferenced_count(summary: &Summary) -> String {
    format!("{} that no script produces", counted(summary.unreferenced.len() as u64, "golden file"))
}

/// Returns the first warnings of a suite with their heading, or `None` if there are none.
pub(super) fn warning_list(summary: &Summary, of_cases: &[String]) -> Option<(&'static str, Vec<String>)> {
    const MAX_LINES: usize = 200;
    let mut lines = suite_warnings(summary);
    let mut counts = BTreeMap::<&String, usize>::new();
    for line in of_cases {
        *counts.entry(line).or_default() += 1;
    }
    let distinct = counts.len();
    // Removing each count lists its warning once, at its first appearance.
    let folded = of_cases.iter().filter_map(|line| match counts.remove(line)? {
        1 => Some(line.clone()),
        count => Some(format!("{line} (in {count} cases)")),
    });
    lines.extend(folded.take(MAX_LINES));
    if distinct > MAX_LINES {
        lines.push("… see the output of `master test` for the rest".to_owned());
    }
    if lines.is_empty() { None } else { Some(("warnings", lines)) }
}

/// Returns the cases without a result, the running ones first, with a heading. `None` if there are none.
pub(super) fn unfinished_list(summary: &Summary) -> Option<(&'static str, Vec<String>)> {
    let (running, waiting): (Vec<_>, Vec<_>) = summary.unfinished.iter().partition(|unfinished| unfinished.was_running);
    let mut lines: Vec<_> = running.iter().map(|it| format!("{} (was running)", visible(&it.case.shown()))).collect();
    lines.extend(waiting.iter().map(|it| visible(&it.case.shown())));
    if lines.is_empty() { None } else { Some(("did not finish", lines)) }
}

/// Returns the first lines of a list, and the number of the others.
pub(super) fn first_of(mut lines: Vec<String>) -> Vec<String> {
    const MAX_LINES: usize = 10;
    let more = lines.len().saturating_sub(MAX_LINES);
    if more > 1 {
        lines.truncate(MAX_LINES);
        lines.push(format!("… and {more} more"));
    }
    lines
}

/// Returns the lists of files that belong to no case, each with its heading.
pub(super) fn stray_files(summary: &Summary) -> Vec<(&'static str, Vec<String>)> {
    let mut lists = Vec::new();
    if let Some(lines) = unreferenced_goldens(&summary.unreferenced) {
        lists.push((UNREFERENCED, lines));
    }
    if let Some(line) = left_out_scripts(&summary.left_out) {
        lists.push((LEFT_OUT, vec![line]));
    }
    lists
}

/// Lists the golden files that no script makes, with the command that removes them. `None` if there are none.
pub(super) fn unreferenced_goldens(unreferenced: &[PathBuf]) -> Option<Vec<String>> {
    if unreferenced.is_empty() {
        return None;
    }
    let mut lines = Vec::new();
    let mut remove = ShellCommand::new("rm");
    for path in unreferenced.iter().take(UNREFERENCED_SHOWN) {
        lines.push(path.display().to_string());
        remove = remove.path(path);
    }
    let more = unreferenced.len() - lines.len();
    if more == 0 {
        lines.push(format!("remove: {remove}"));
    } else {
        lines.push(format!("… and {more} more"));
        // The rest is a shell comment, so that the whole line can be copied as a command.
        lines.push(format!("remove: {remove} # and {more} more"));
    }
    Some(lines)
}

/// Lists the scripts that were not run because of their extensions. `None` if there are none.
pub(super) fn left_out_scripts(left_out: &[PathBuf]) -> Option<String> {
    const RULE: &str = "a file that does not end in .txt, .yaml or .yml runs only if it is named on the command line \
        or has a golden file";
    if left_out.is_empty() {
        return None;
    }
    let shown: Vec<_> = left_out.iter().take(UNREFERENCED_SHOWN).map(shell_word).collect();
    let more = left_out.len() - shown.len();
    let rest = if more > 0 { format!(" and {more} more") } else { String::new() };
    Some(format!("{}{rest}; {RULE}", shown.join(" ")))
}
